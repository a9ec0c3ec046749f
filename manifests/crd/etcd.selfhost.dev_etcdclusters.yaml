---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: etcdclusters.etcd.selfhost.dev
spec:
  group: etcd.selfhost.dev
  names:
    categories:
    - control-plane
    kind: EtcdCluster
    listKind: EtcdClusterList
    plural: etcdclusters
    shortNames:
    - etcd
    - ec
    singular: etcdcluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: Wanted number of members
      jsonPath: .status.size
      name: Size
      type: integer
    - description: Voters that serve clients
      jsonPath: .status.ready
      name: Ready
      type: integer
    - description: etcd version of the members
      jsonPath: .status.version
      name: Version
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - description: Node of the leader
      jsonPath: .status.leader
      name: Leader
      type: string
    - description: Size of the leader's database
      jsonPath: .status.dbSize
      name: DB
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          EtcdCluster describes the etcd of this very API: one member for each control-plane
          node. Create it in kube-system. Deleting it never stops etcd: the members stay as they
          are, and an EtcdCluster that is created later takes them over.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            default: {}
            description: |-
              EtcdClusterSpec is what you want. If one part of it cannot be done, the operator
              follows none of it, and the last good spec stays in force.
            properties:
              backup:
                description: |-
                  Backup of every log entry outside of the nodes. If it is not set, the agents keep what
                  they have stored, from `bootstrap archive set` for example.
                properties:
                  encryption:
                    description: Encryption of the archive.
                    properties:
                      recipients:
                        description: |-
                          Recipients are age public keys. Whoever has the secret key of one of them can
                          restore. No node has such a key.
                        items:
                          maxLength: 2048
                          type: string
                          x-kubernetes-validations:
                          - message: must be a public key that begins with age1, such
                              as age-keygen -y prints
                            rule: self.matches(r'^age1[0-9a-z]+$')
                        maxItems: 16
                        type: array
                        x-kubernetes-list-type: atomic
                    type: object
                  fullEvery:
                    description: FullEvery is how often a full snapshot is taken.
                      The default is every day.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 6h, from one minute to a
                        year
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self)
                        >= duration('1m') && duration(self) <= duration('8760h')
                  retention:
                    description: Retention says what is kept. By default everything
                      is kept.
                    properties:
                      daily:
                        description: Daily keeps one full snapshot for each of this
                          many days.
                        format: int32
                        maximum: 10000
                        minimum: 0
                        type: integer
                      hourly:
                        description: Hourly keeps one full snapshot for each of this
                          many hours.
                        format: int32
                        maximum: 10000
                        minimum: 0
                        type: integer
                      weekly:
                        description: Weekly keeps one full snapshot for each of this
                          many weeks.
                        format: int32
                        maximum: 10000
                        minimum: 0
                        type: integer
                      window:
                        description: Window is how far back every moment can be restored.
                        type: string
                        x-kubernetes-validations:
                        - message: must be a duration such as 168h, ten years at most
                          rule: self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$')
                            && duration(self) <= duration('87600h')
                    type: object
                  shipEvery:
                    description: ShipEvery is how often the log is uploaded. The default
                      is every second.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 1s, from 100ms to 1h
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self)
                        >= duration('100ms') && duration(self) <= duration('1h')
                  url:
                    description: |-
                      URL of the archive: s3://BUCKET/PREFIX?region=R&endpoint=URL&ca=FILE, or
                      file:///DIR, a directory that every control-plane node mounts. If it is empty, nothing
                      is uploaded.
                    maxLength: 1024
                    type: string
                    x-kubernetes-validations:
                    - message: must be a URL without a blank or a password, such as
                        s3://bucket/prefix or file:///mnt/backup
                      rule: self.matches(r'^(s3://[^@\s]+|file:///[^\s]+)?$')
                  verifyEvery:
                    description: VerifyEvery is how often the archive is tested by
                      restoring it. The default is every day.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 24h, from one minute to
                        a year
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self)
                        >= duration('1m') && duration(self) <= duration('8760h')
                type: object
              image:
                description: |-
                  Image of etcd for members that are static pods, for example
                  registry.k8s.io/etcd:3.6.16-0. It must have the given version, at /usr/local/bin/etcd.
                  It is changed one member at a time, when every such node has the image; nothing is
                  pulled. Without it, and for members that are systemd units or processes of their
                  agent, etcd comes from the node's own disk.
                maxLength: 512
                type: string
                x-kubernetes-validations:
                - message: must be the name of an image, such as example.org/etcd:3.6.16
                  rule: self.matches(r'^[a-z0-9][a-z0-9._:/-]*(:[A-Za-z0-9_][A-Za-z0-9._-]*)?(@sha256:[0-9a-f]{64})?$')
              nodeSelector:
                additionalProperties:
                  type: string
                description: |-
                  NodeSelector has the labels of the nodes that may get a member. If it is not set, those
                  with the control-plane label may. A node that stops matching keeps its member until
                  another one takes its place.
                maxProperties: 8
                minProperties: 1
                type: object
                x-kubernetes-validations:
                - message: keys must be those of labels, such as example.org/etcd
                  rule: self.all(k, k.size() <= 317 && k.matches(r'^([-.a-z\d]+/)?[^\W_]([-\w.]*[^\W_])?$'))
                - message: values must be those of labels, such as pool-1
                  rule: self.all(k, self[k].size() <= 63 && self[k].matches(r'^[-\w.]*$'))
              paused:
                description: Paused makes the operator only observe and report. It
                  changes nothing.
                type: boolean
              recovery:
                default:
                  quorumLoss: Manual
                description: Recovery after a majority of the voters is lost.
                properties:
                  after:
                    description: After is how long the proof must hold before the
                      agents recover.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 90s or 2m30s, a week at
                        most
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self)
                        <= duration('168h')
                  quorumLoss:
                    default: Manual
                    description: |-
                      QuorumLoss is Manual or Automatic. Manual waits for a person. With Automatic the agents
                      recover by themselves if every voter's agent proves the loss and no write is known to
                      be lost. You accept that the remaining log may lack the last writes.
                    enum:
                    - Manual
                    - Automatic
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'after belongs to quorumLoss: Automatic, such as {quorumLoss:
                    Automatic, after: 90s}'
                  rule: '!has(self.after) || (has(self.quorumLoss) && self.quorumLoss
                    == ''Automatic'')'
              replacement:
                default:
                  policy: OnProof
                description: Replacement of a member whose node is lost.
                properties:
                  policy:
                    default: OnProof
                    description: |-
                      Policy is OnProof or AfterSilence. With OnProof a member is replaced if its Node was
                      deleted, or its agent proves that the data is lost. Silence is no proof. With
                      AfterSilence a node also counts as lost after it was silent for silentFor, if etcd has
                      a quorum, every other member is healthy, and another node can take the place.
                    enum:
                    - OnProof
                    - AfterSilence
                    type: string
                  silentFor:
                    description: SilentFor is how long a node is silent before it
                      counts as lost.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a duration such as 90s or 2m30s, from ten seconds
                        to a week
                      rule: self.matches('^([0-9]+([.][0-9]+)?(ms|s|m|h))+$') && duration(self)
                        >= duration('10s') && duration(self) <= duration('168h')
                type: object
                x-kubernetes-validations:
                - message: 'silentFor is needed with policy: AfterSilence, and only
                    there, such as {policy: AfterSilence, silentFor: 10m}'
                  rule: has(self.silentFor) == (has(self.policy) && self.policy ==
                    'AfterSilence')
              settings:
                description: |-
                  Settings of etcd. They are changed one member at a time. The members keep what is not
                  set here.
                properties:
                  electionMillis:
                    description: |-
                      ElectionMillis is how long followers wait for the leader before they elect another, in
                      milliseconds.
                    format: int32
                    maximum: 50000
                    minimum: 50
                    type: integer
                  extraArgs:
                    description: |-
                      ExtraArgs are further arguments of etcd, each --name=value. Only flags that
                      tune one member can be named: auto-compaction-mode, auto-compaction-retention,
                      backend-batch-interval, backend-batch-limit, backend-bbolt-freelist-type,
                      compact-hash-check-time, compaction-batch-limit, compaction-sleep-interval,
                      corrupt-check-time, grpc-keepalive-interval, grpc-keepalive-min-time,
                      grpc-keepalive-timeout, log-format, log-level, max-concurrent-streams,
                      max-request-bytes, max-snapshots, max-txn-ops, max-wals, metrics,
                      warning-apply-duration, warning-unary-request-duration,
                      watch-progress-notify-interval, and of etcd 3.5
                      experimental-compaction-batch-limit, experimental-compaction-sleep-interval,
                      experimental-corrupt-check-time, experimental-initial-corrupt-check,
                      experimental-warning-apply-duration, experimental-watch-progress-notify-interval.
                      The agents refuse a flag that this version does not know.
                    items:
                      maxLength: 256
                      type: string
                      x-kubernetes-validations:
                      - message: must be a flag with its value and no blank, such
                          as --log-level=debug
                        rule: self.matches(r'^--[a-z0-9-]+=\S+$')
                      - message: only flags that tune one member may be set, such
                          as --log-level=debug; kubectl explain etcdcluster.spec.settings.extraArgs
                          lists them, and heartbeatMillis, electionMillis, quota and
                          snapshotCount are fields of their own
                        rule: self.split('=')[0] in ['--auto-compaction-mode', '--auto-compaction-retention',
                          '--backend-batch-interval', '--backend-batch-limit', '--backend-bbolt-freelist-type',
                          '--compact-hash-check-time', '--compaction-batch-limit',
                          '--compaction-sleep-interval', '--corrupt-check-time', '--experimental-compaction-batch-limit',
                          '--experimental-compaction-sleep-interval', '--experimental-corrupt-check-time',
                          '--experimental-initial-corrupt-check', '--experimental-warning-apply-duration',
                          '--experimental-watch-progress-notify-interval', '--grpc-keepalive-interval',
                          '--grpc-keepalive-min-time', '--grpc-keepalive-timeout',
                          '--log-format', '--log-level', '--max-concurrent-streams',
                          '--max-request-bytes', '--max-snapshots', '--max-txn-ops',
                          '--max-wals', '--metrics', '--warning-apply-duration', '--warning-unary-request-duration',
                          '--watch-progress-notify-interval']
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                    x-kubernetes-validations:
                    - message: must have each flag once, such as one --log-level
                      rule: self.all(x, self.exists_one(y, y.split('=')[0] == x.split('=')[0]))
                  heartbeatMillis:
                    description: HeartbeatMillis is the interval of the leader's heartbeats,
                      in milliseconds.
                    format: int32
                    maximum: 10000
                    minimum: 10
                    type: integer
                  quota:
                    description: Quota is the size of the database at which etcd accepts
                      no more writes.
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: must be a size between 64Mi and 32Gi, such as 8Gi
                      rule: isQuantity(string(self)) && quantity(string(self)).compareTo(quantity('64Mi'))
                        >= 0 && quantity(string(self)).compareTo(quantity('32Gi'))
                        <= 0
                  snapshotCount:
                    description: SnapshotCount is the number of log entries after
                      which etcd compacts raft's log.
                    format: int32
                    maximum: 1000000
                    minimum: 100
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: electionMillis must be at least five times heartbeatMillis,
                    such as 1000 and 100, or etcd does not start
                  rule: '!has(self.electionMillis) || !has(self.heartbeatMillis) ||
                    self.electionMillis >= 5 * self.heartbeatMillis'
              size:
                description: |-
                  Size is how many nodes have a member. Nodes that have one keep it. Further ones are
                  chosen among those whose agent answers and is fit, the oldest first. Without a size, the
                  members grow to the largest odd number that the nodes allow, up to seven, and never
                  become fewer by themselves.
                enum:
                - 1
                - 3
                - 5
                - 7
                format: int32
                type: integer
              version:
                description: |-
                  Version of etcd for all members. It is changed one member at a time. If it is not
                  set, the members keep the version that they run.
                maxLength: 64
                type: string
                x-kubernetes-validations:
                - message: must be a version of etcd 3.5, 3.6 or 3.7 with three numbers
                    and no v, such as 3.6.16
                  rule: self.matches(r'^3\.(5|6|7)\.(0|[1-9][0-9]{0,2})$')
                - message: a version of etcd 3.5 must be 3.5.26 or later, such as
                    3.5.35, because earlier ones can bring removed members back when
                    they are upgraded
                  rule: '!self.matches(''^3[.]5[.][0-9]{1,3}$'') || int(self.split(''.'')[2])
                    >= 26'
            type: object
            x-kubernetes-validations:
            - message: version must change by one minor version at a time, such as
                from 3.5.35 to 3.6.16, because only members of neighbouring minors
                can form a cluster
              rule: '!has(self.version) || !has(oldSelf.version) || !self.version.matches(''^3[.][0-9][.]'')
                || (int(self.version.split(''.'')[1]) - int(oldSelf.version.split(''.'')[1]))
                in [-1, 0, 1]'
            - message: image needs version, such as 3.6.16, which says what etcd the
                image has
              rule: '!has(self.image) || has(self.version)'
          status:
            default:
              observedGeneration: -1
            description: EtcdClusterStatus is what the agents last reported to the
              operator.
            properties:
              backup:
                description: Backup says how far the archive is. It is absent if there
                  is no archive.
                properties:
                  lagSeconds:
                    description: LagSeconds is the age of the oldest entry that is
                      not in the archive yet.
                    format: int64
                    type: integer
                  lastFull:
                    description: LastFull is when the last full snapshot was written.
                    format: date-time
                    type: string
                  lastVerified:
                    description: LastVerified is when a restore of the archive last
                      succeeded.
                    format: date-time
                    type: string
                  node:
                    description: Node that uploads.
                    type: string
                  shippedIndex:
                    description: ShippedIndex is the last raft entry in the archive.
                    format: int64
                    type: integer
                  shippedRevision:
                    description: ShippedRevision is the last revision known to be
                      in the archive.
                    format: int64
                    type: integer
                type: object
              clusterID:
                description: ClusterID is etcd's cluster ID, in hexadecimal.
                type: string
              conditions:
                description: |-
                  Conditions are for programs: kubectl wait --for=condition=Ready etcdcluster/etcd

                  The types are:
                    - Ready: The cluster is what the object asks for, every voter serves,
                      and nothing is degraded.
                    - Reconciling: The object is not ready, and may become so by itself.
                    - Stalled: The object is not ready, and stays so until a person acts.
                    - NodesUsable: Every member has a Node that fits it, and every spare
                      could get a member.
                    - Undersized: There are fewer members than the nodes allow, or an even
                      number. A `size` of 3 or more that is reached never counts.
                    - Pivoted: The seed is gone, and managed members hold the data.
                    - Available: A majority of the voters serves, so etcd takes writes.
                    - QuorumHealthy: Every voter serves.
                    - Progressing: A change is under way, or waits for something that
                      passes by itself.
                    - Degraded: Something needs a person, or a voter does not serve.
                    - SpecFromThePast: The object came back with restored data, and the
                      agents have a later spec.
                    - SlowDisk: A member's disk is slow.
                    - CAKeySafe: The CA's key is on more than one node, if there are
                      several.
                    - BackupCurrent: What is written is in the archive a moment later.
                    - BackupVerified: A restore has lately proved the archive.

                  A reason can be the name of a step or of a refusal, and then the message explains it.
                  The other reasons are:
                    - Accepted: The object came back with restored data, and was edited or
                      confirmed since.
                    - NotFromThePast: The object did not come back with restored data.
                    - NoAgents: No agent answers.
                    - RunFailed: A step keeps failing, or the last run ended with an error.
                      The operator goes on trying.
                    - OddNodes: A node is passed over, or a member has no Node that fits
                      it.
                    - FewerMembers: With more members, more of them could fail.
                    - WritesRefused: The Kubernetes API refuses a write of the operator,
                      which goes on with its work.
                    - ReadsRefused: The operator may not read the Kubernetes API, or does
                      not trust its certificate.
                    - OtherRelease: An operator of another release holds the Lease and does
                      the work, by its own rules.
                    - AllMembersLost: Every agent answers, and no member's data is left in
                      its place. Nothing is restored by itself.
                    - Deleted: The EtcdCluster was deleted. No etcd stops.
                    - AsExpected: Nothing is wrong.
                    - QuorumHeld: A majority of the voters serves.
                    - AllVotersServe: Every voter serves.
                    - VotersMissing: A voter does not serve.
                    - CAKeyHeld: Several nodes have the CA's key, or the only node does.
                    - CAElsewhere: A company's CA signs the certificates, and its key is on
                      no node.
                    - OneCAKey: Only one of several nodes has the CA's key.
                    - CAKeyLost: No node has the key of the cluster's own CA.
                    - NewCAUnused: A node has the key of a new CA, and signs nothing with
                      it yet.
                    - CAKeyUnknown: A node that may have the CA's key is silent, cannot
                      read it, or has an older agent.
                    - SlowFsync: One of 100 writes to a member's log took more than 0.5
                      seconds to reach its disk over the last minute.
                    - Shipped: What is written is in the archive a moment later.
                    - Behind: The archive is a minute behind or more.
                    - NobodyShips: No node uploads to the archive.
                    - Incomplete: The data is in the archive, and some of the keys and
                      files that belong beside it could not be read.
                    - NothingSeenYet: The upload has just begun, and nothing of it was seen
                      in the archive yet.
                    - TwoWriters: Another machine writes to the archive as this cluster.
                    - Proved: A restore from the archive had the same data as the live
                      cluster.
                    - NotProved: The last restore that was to prove the archive failed, or
                      two were missed.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              dbSize:
                description: DBSize is the size of the leader's database.
                type: string
              epoch:
                description: Epoch is the generation of the cluster. It begins at
                  1, and each recovery begins a new one.
                format: int64
                type: integer
              fromThePast:
                description: |-
                  FromThePast is set if this object is older than what the agents have on record, because
                  the data was restored.
                properties:
                  generation:
                    description: Generation at which this was found. If the object
                      has a higher one, it was edited since.
                    format: int64
                    type: integer
                  record:
                    description: 'Record is what the agents have on record: epoch,
                      UID and generation.'
                    type: string
                required:
                - generation
                - record
                type: object
              leader:
                description: Leader is the node of the leader.
                type: string
              members:
                description: Members of etcd, from the leader's own list.
                items:
                  description: MemberStatus is one member.
                  properties:
                    dbSize:
                      description: DBSize is the size of its database.
                      type: string
                    health:
                      description: |-
                        Health is Serves, Up (no leader, or not serving yet), Down, Silent (its agent does not
                        answer), Unstarted or Unknown.
                      type: string
                    id:
                      description: ID is etcd's member ID, in hexadecimal.
                      type: string
                    image:
                      description: Image of its static pod, if spec.image names one.
                      type: string
                    lag:
                      description: Lag is how many raft entries the member is behind
                        the leader. It is absent if unknown.
                      format: int64
                      type: integer
                    name:
                      description: Name of the member in etcd. It is empty until the
                        member has started.
                      type: string
                    node:
                      description: Node on which the member runs. It is empty if no
                        known node has its address.
                      type: string
                    role:
                      description: Role is Leader, Voter or Learner.
                      type: string
                    slot:
                      description: Slot is member or seed.
                      type: string
                    version:
                      description: Version of etcd that the member runs.
                      type: string
                  required:
                  - id
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              message:
                description: Message says in one line what happens now, or what prevents
                  it.
                type: string
              observedGeneration:
                description: |-
                  ObservedGeneration is the generation of the spec that this status describes. It is -1 until an
                  operator has looked, so that nobody takes a new object for a finished one.
                format: int64
                type: integer
              phase:
                description: |-
                  Phase is the state of the cluster in one word, for people. Programs read the conditions.

                  The phases are:
                    - Unknown: No agent answers, or none knows the member list.
                    - Seed: The seed is still a member.
                    - Pivoting: The data is being moved from the seed to members.
                    - Scaling: Members are being added, replaced or removed.
                    - Rolling: Members are being restarted one by one, with another version
                      or other settings.
                    - Running: All wanted members serve.
                    - Degraded: A majority of the voters serves, and something is wrong.
                    - NoQuorum: No leader is seen, so etcd takes no writes.
                    - Paused: The EtcdCluster is paused. The message says what would be
                      done.
                    - Refused: What the EtcdCluster asks for cannot be done.
                type: string
              ready:
                description: Ready is the number of voters that serve clients and
                  have a leader.
                format: int32
                type: integer
              size:
                description: Size is the wanted number of members.
                format: int32
                type: integer
              spares:
                description: Spares are nodes that match and have no member.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: set
              version:
                description: Version of etcd that the members run. If they differ,
                  all versions are listed.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      scale:
        specReplicasPath: .spec.size
        statusReplicasPath: .status.ready
      status: {}
