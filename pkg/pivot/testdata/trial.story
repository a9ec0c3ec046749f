# A member that serves after a roll is on trial until it has taken a write.

state
want cp-1 cp-2 cp-3
grant held
cp-1 answers member=running/serving:101,outdated=x proxy=routed
cp-2 answers member=running/serving:102,on-trial proxy=routed
cp-3 answers member=running/serving:103,outdated=x proxy=routed
member 101 voter on cp-1/member serves atindex leader
member 102 voter on cp-2/member serves atindex
member 103 voter on cp-3/member serves atindex
----

next
----
wait RollMember cp-2: NotServing: it has not taken a write since its restart; a write that it takes

# One that refuses it goes back.
also
cp-1 answers member=running/serving:101,outdated=x proxy=routed
cp-2 answers member=running/serving:102,can-roll-back,harms=too~large proxy=routed
cp-3 answers member=running/serving:103,outdated=x proxy=routed
----

next
----
RollBackMember cp-2/member 102: it refuses writes: too large

# If it cannot, the roll stops all the same.
also
cp-1 answers member=running/serving:101,outdated=x proxy=routed
cp-2 answers member=running/serving:102,harms=too~large proxy=routed
cp-3 answers member=running/serving:103,outdated=x proxy=routed
----

next
----
refuse RollMember cp-2: RollFailed: it refuses writes, and cannot go back: too large; another version or other settings

# A lower quota that is reached during the roll goes back too.
also
cp-1 answers member=running/serving:101,outdated=x proxy=routed
cp-2 answers member=running/serving:102,cramped proxy=routed
cp-3 answers member=running/serving:103,outdated=x proxy=routed
----

next
----
RollBackMember cp-2/member 102: the database has reached its lower quota, and etcd has raised NOSPACE

# After the roll it stays.
also
cp-1 answers member=running/serving:101 proxy=routed
cp-2 answers member=running/serving:102,cramped proxy=routed
cp-3 answers member=running/serving:103 proxy=routed
----

next
----
Done: every named node has a voter that serves, and no seed is left

# Going back is a restart, and must not cost the quorum (I2).
also
cp-1 answers member=running/serving:101,outdated=x proxy=routed
cp-2 answers member=running/serving:102,can-roll-back,harms=too~large proxy=routed
cp-3 answers member=running/serving:103,outdated=x proxy=routed
member 103 voter on cp-3/member notserving
----

next
----
wait Done cp-3: NotServing: voter 103 does not answer on its client port; an answer there

check
RollBackMember cp-2/member 102
----
refuse RollBackMember cp-2: RollBack: the member serves, or is not in the list; a member that was restarted and does not come up (I9)
