# The last node with the CA's key hands it over before it goes.
state
want cp-2 cp-3 leave=cp-1
grant held
cp-1 answers member=running/serving:101
cp-2 answers member=running/serving:102
cp-3 answers member=running/serving:103
cakey cp-1 has
cakey cp-3 takes
member 101 voter on cp-1/member serves atindex
member 102 voter on cp-2/member serves atindex leader
member 103 voter on cp-3/member serves atindex
----

route
----
HandOverCAKey cp-1: it leaves, and no node that stays has the CA's key
ProveHashes: all voters must hold the same data before one of them is removed
RouteProxies: the proxy of cp-2 does not use a member that stays yet
WriteTombstone cp-1/member 101: the member is going to be removed, and must not start again after that
StopMember cp-1/member 101: 2 of 3 voters serve without it
RemoveMember cp-1/member 101: the spec no longer names its node, every proxy uses a member that stays, and all hold the same data
FinishTombstone 101: it is no longer in the member list
RouteProxies: the proxy of cp-2 has other targets than the members in the list, or can use none of them
RetireDirectory cp-1/member 101: its member is removed, and all voters hold the same data
Done: every named node has a voter that serves, and no seed is left

# One node declines it, and the other's agent does not say.
state
want cp-2 cp-3 leave=cp-1
grant held
cp-1 answers member=running/serving:101
cp-2 answers member=running/serving:102
cp-3 answers member=running/serving:103
cakey cp-1 has
cakey cp-3 declines
member 101 voter on cp-1/member serves atindex
member 102 voter on cp-2/member serves atindex leader
member 103 voter on cp-3/member serves atindex
----

next
----
refuse RemoveMember cp-1: LastCAKey: no node that stays is known to have the key or to take it; `bootstrap pki share-key cp-3` on cp-1

# A holder whose member is down does not block the repair.
state
want cp-2 cp-3 leave=cp-1
grant held
cp-1 answers member=part/down:101
cp-2 answers member=running/serving:102
cp-3 answers member=running/serving:103
cakey cp-1 has
cakey cp-3 declines
member 101 voter on cp-1/member notserving
member 102 voter on cp-2/member serves atindex leader
member 103 voter on cp-3/member serves atindex
----

route
----
ProveHashes: all voters must hold the same data before one of them is removed
RouteProxies: the proxy of cp-2 does not use a member that stays yet
WriteTombstone cp-1/member 101: the member is going to be removed, and must not start again after that
RemoveMember cp-1/member 101: its directory cannot be used: damaged
FinishTombstone 101: it is no longer in the member list
RouteProxies: the proxy of cp-2 has other targets than the members in the list, or can use none of them
RetireDirectory cp-1/member 101: its member is removed, and all voters hold the same data
Done: every named node has a voter that serves, and no seed is left

# Under a company's CA nobody has it.
state
want cp-2 cp-3 leave=cp-1
grant held
cp-1 answers member=running/serving:101
cp-2 answers member=running/serving:102
cp-3 answers member=running/serving:103
cakey cp-1 takes
cakey cp-3 takes
member 101 voter on cp-1/member serves atindex
member 102 voter on cp-2/member serves atindex leader
member 103 voter on cp-3/member serves atindex
----

next
----
ProveHashes: all voters must hold the same data before one of them is removed
