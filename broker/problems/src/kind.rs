//! The table of all kinds of problems. Tests compare it with the alerts, and generate the tables of
//! `docs/reference/problems.md` from it.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Severity {
    /// Clients of this cluster are affected, or records are at risk. Fails the check.
    Problem,
    /// Does not fail the check.
    Warning,
}

/// Declares the kinds: meaning, name, code, severity, the alerts that show the same, and the
/// remedy. `BROKER` in a remedy stands for the number of the broker. A released code keeps its
/// severity.
macro_rules! kinds {
    ($(
        $(#[doc = $meaning:literal])+
        $name:ident = $code:literal, $severity:ident, [$($alert:literal),*], $remedy:literal;
    )*) => {
        /// A kind of entry in the list of problems.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum ProblemKind {
            $($(#[doc = $meaning])+ $name,)*
        }

        impl ProblemKind {
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The name for programs.
            pub const fn code(self) -> &'static str {
                match self { $(Self::$name => $code,)* }
            }

            /// The description for the manual, in Markdown.
            pub const fn meaning(self) -> &'static str {
                match self { $(Self::$name => concat!($($meaning),+).trim_ascii_start(),)* }
            }

            const fn severity(self) -> Severity {
                match self { $(Self::$name => Severity::$severity,)* }
            }

            /// The alerts of `config/prometheus/alerts.yml` that fire for this kind.
            pub const fn alerts(self) -> &'static [&'static str] {
                match self { $(Self::$name => &[$($alert),*],)* }
            }

            pub const fn remedy(self) -> &'static str {
                match self { $(Self::$name => $remedy,)* }
            }
        }
    };
}

kinds! {
    // the metadata
    /// No controller confirms that the metadata is current. Retention and compaction wait, so disks
    /// may fill.
    NoController = "no-controller", Problem, ["ThalwegNoController"],
        "start the voters that are down; if they run, check the network between them, and their disks";
    /// The healthy voters are, or would be, no majority.
    NoMajority = "no-majority", Problem, ["ThalwegNoController"],
        "start the voters that are down, and wait until `thalweg cluster voters` shows all votes; only if their disks are \
         lost, see `thalweg cluster recover --help`";
    /// Voters do not answer, but the others are a majority.
    VotersMissing = "voters-missing", Warning, ["ThalwegVoterDown"],
        "`thalweg cluster voters` names the missing voter; start it";
    /// A voter has a new disk, and no vote yet.
    VoterRebuilding = "voter-rebuilding", Problem, ["ThalwegNotReady"],
        "wait; `thalweg cluster voters` shows when it has its vote again";
    /// A single broker has lost changes of its metadata, and deletes no records.
    MetadataLost = "metadata-lost", Problem, ["ThalwegMetadataLost"],
        "check the topics, settings, users and ACLs before you let the broker delete records again";
    /// The brokers have different defaults for topics, and the cluster has none; or their defaults
    /// keep less than before, and await a confirmation. Only without `--stop`.
    DefaultsDiffer = "defaults-differ", Warning, ["ThalwegDefaultsDiffer"],
        "`thalweg cluster broker NUMBER` shows the settings of a broker";

    // brokers
    /// A broker has stopped, has crashed or is cut off.
    BrokerDown = "broker-down", Problem, ["ThalwegBrokerDown"],
        "start it again, and it catches up by itself; if it is lost for good, add a new broker, and then run \
         `thalweg cluster remove BROKER`";
    /// A broker hands over its duties.
    BrokerStopping = "broker-stopping", Problem, ["ThalwegNotReady"],
        "start it again when it has stopped";
    /// A broker runs, but has a problem with a disk or its network.
    BrokerSick = "broker-sick", Problem, ["ThalwegBrokerSick", "ThalwegDiskReadOnly"],
        "check its disks and its network; it gets its duties back by itself";
    /// A broker does not answer within two seconds.
    BrokerSilent = "broker-silent", Problem, ["ThalwegBrokerDown"],
        "check that it runs, and that the other brokers and this machine reach its address";
    /// A thread, the metadata or a shard of a broker has failed, and needs a restart.
    BrokerFailed = "broker-failed", Problem, ["ThalwegTaskPanicked", "ThalwegNotReady"],
        "the broker's log has the cause; remove it, and restart the broker";
    /// A broker has come back with an older copy of a disk.
    BrokerRestoring = "broker-restoring", Warning, ["ThalwegUnderReplicated"],
        "wait: its replicas count again once they have copied what they lack";
    /// A broker is not ready, and no problem explains that.
    NotReady = "not-ready", Warning, ["ThalwegNotReady"],
        "/readyz on the broker's HTTP port gives all reasons";
    /// Topics grow so fast that a disk will be full within four hours.
    DiskFillsSoon = "disk-fills-soon", Warning, ["ThalwegDiskFillsSoon"],
        "`thalweg cluster disks` shows the topics by size and growth; add space, lower \
         `local.retention.bytes` of tiered topics, or delete the oldest records of others with \
         `thalweg topic alter TOPIC --config retention.bytes=SIZE_OF_EACH_PARTITION`";
    /// The records of a single broker take more than 85 % of the space that they can use on a disk.
    DiskLow = "disk-low", Warning, ["ThalwegDiskLow"],
        "`thalweg cluster disks` shows the topics by size and growth; add space, lower \
         `local.retention.bytes` of tiered topics, or delete the oldest records of others with \
         `thalweg topic alter TOPIC --config retention.bytes=SIZE_OF_EACH_PARTITION`";
    /// A broker has started without a disk that has replicas. Its empty folders get no replicas,
    /// because such a folder may be the place where that disk is not mounted.
    FolderUnconfirmed = "folder-unconfirmed", Warning, [],
        "mount the missing disk, and restart the broker; if that disk is gone for good, run \
         `thalweg cluster rebuild BROKER`";
    /// Compaction, the key index, the scrub or uploads have had no rest, and their backlog has
    /// grown for half an hour.
    BackgroundBehind = "background-behind", Warning, ["ThalwegBackgroundBehind"],
        "if the entry names a setting, change it and restart the broker; if not, the broker lacks CPU time or disk bandwidth, \
         so add brokers";
    /// A log directory of a broker is missing or unusable.
    DirectoryOffline = "directory-offline", Problem, ["ThalwegDirectoryOffline", "ThalwegSyncFailed"],
        "bring the disk back and restart the broker; if the disk is lost, `thalweg cluster rebuild BROKER` copies its \
         replicas again";
    /// File operations of a broker wait for file descriptors.
    DescriptorsExhausted = "descriptors-exhausted", Problem, ["ThalwegOpenFilesNearLimit"],
        "close idle connections, or raise the limit of open files; the broker continues by itself";
    /// Expiry by age on a broker pauses, or its clock may be wrong by more than five minutes, or a
    /// single broker seems to have been stopped for more than four weeks.
    ExpiryPaused = "expiry-paused", Problem, ["ThalwegExpiryPaused"],
        "correct the clock, for example with NTP; if it is right and no other broker answers, run \
         `thalweg cluster resume-expiry BROKER`";
    /// The clock of a broker may be wrong by up to five minutes, so expiry by age is up to that
    /// much late; or a single broker is in its first hour after a stop of more than four days.
    ExpiryDelayed = "expiry-delayed", Warning, [],
        "if the clock differs from those of other brokers, synchronize it; a jump of a single broker's clock needs nothing, \
         and is accepted after 24 hours, or after one hour if the broker was stopped";
    /// A broker cannot use a changed certificate, secret or password.
    ReloadFails = "reload-fails", Warning, ["ThalwegReloadFailing"],
        "the broker keeps the earlier content; correct the file before its next restart";
    /// The clock of a broker differs by more than five seconds from those of the others.
    ClocksDiffer = "clocks-differ", Warning, ["ThalwegClocksDiffer"],
        "synchronize the clocks, for example with NTP";

    // partitions
    /// Partitions have, or would have, no healthy leader.
    NoLeader = "no-leader", Problem, ["ThalwegPartitionsLeaderless"],
        "start the brokers that have their replicas; `thalweg topic describe TOPIC` names them";
    /// Partitions are, or would be, below `min.insync.replicas`.
    BelowMinIsr = "below-min-isr", Problem, ["ThalwegBelowMinIsr"],
        "writes with acks=all need more replicas: start the missing brokers, and wait until they have caught up";
    /// Partitions have a replica that is not in sync. Only without `--stop`.
    UnderReplicated = "under-replicated", Problem, ["ThalwegUnderReplicated", "ThalwegReplicasFallBehind"],
        "replicas catch up by themselves while their brokers run; `thalweg cluster status` shows how long they need, and \
         which brokers to start";
    /// Partitions have fewer complete replicas than their replication factor. Only without
    /// `--stop`.
    MissingReplicas = "missing-replicas", Warning, ["ThalwegBalancerBlocked"],
        "add brokers, or wait for the copies; `thalweg cluster moves` shows them";
    /// Partitions have no other replica, although the cluster has several brokers. With `--stop`:
    /// they are offline until the broker is back.
    SingleReplica = "single-replica", Warning, [],
        "`thalweg topic alter TOPIC --replication-factor NUMBER` adds copies on other brokers";
    /// The balancer cannot add replicas, drain a broker or relieve a disk.
    BalancerBlocked = "balancer-blocked", Warning, ["ThalwegBalancerBlocked"],
        "`thalweg cluster moves` shows all blocked moves";

    // racks
    /// The loss of one rack would stop writes to partitions, or leave the voters without a
    /// majority.
    RackNotSpared = "rack-not-spared", Warning, ["ThalwegRackNotSpared"],
        "spread the replicas and the voters over at least three racks; the entry names what prevents that";
    /// A broker has no rack, although other brokers have one.
    RackMissing = "rack-missing", Warning, ["ThalwegRackMissing"],
        "restart broker BROKER with `--rack NAME`";

    // topics
    /// Topics take no records, because they flood a disk or have reached a limit of bytes.
    TopicStopped = "topic-stopped", Problem, ["ThalwegTopicStopped"],
        "raise the limit, or add space; the entry names what else frees the space of its largest topic";
    /// Topics have 90 % of the bytes that a limit allows them on a disk.
    SpaceLimitNear = "space-limit-near", Warning, ["ThalwegSpaceLimitNear"],
        "raise the limit with `thalweg cluster set`, lower `local.retention.bytes` of tiered topics, \
         or delete the oldest records of others with a lower retention";
    /// For a minute or longer, producers have sent batches that are too large or invalid for their
    /// topics.
    WritesRefused = "writes-refused", Warning, ["ThalwegWritesRefused"],
        "change the topic's setting with `thalweg topic alter`, or correct the producer; some producers split a \
         large batch and succeed, so send only the records again that have failed in the producer; this entry \
         ends five minutes after the last refusal";
    /// Clients were repeatedly refused: for a missing right, the automatic creation of a topic, or
    /// a write that no retry helps.
    RequestsRefused = "requests-refused", Warning, [],
        "`thalweg client list` shows each refused client with its reason: grant the right, create the topic, or \
         correct the client; this entry ends five minutes after the last refusal";
    /// Topics break a rule of the cluster, and go on working.
    RuleBroken = "rule-broken", Warning, [],
        "change the topics with `thalweg topic alter`, or the rule with `thalweg cluster set`";
    /// A topic in the trash has a newer namesake, which lacks its records and settings.
    TopicCreatedAgain = "topic-created-again", Warning, [],
        "if the deletion was a mistake, `thalweg trash restore TOPIC --merge` joins both topics; if it was \
         intended, as in a reset of Kafka Streams, `thalweg trash purge TOPIC` ends this entry";

    // queues
    /// On one broker, the unfinished jobs or the dead letters of a queue keep more than 1 GiB from
    /// the default retention or from compaction.
    QueueKeepsRecords = "queue-keeps-records", Warning, ["ThalwegQueueKeepsRecords"],
        "`thalweg queue jobs QUEUE` shows the jobs that wait: finish them, or delete the queue; remove dead letters \
         that you have dealt with by `thalweg topic delete-records`; a `retention.ms` that you set waits for no queue";
    /// A queue that a share consumer has created has had no worker for three days. After seven
    /// days, retention and compaction no longer wait for its jobs and dead letters.
    QueueHoldEnds = "queue-hold-ends", Warning, ["ThalwegQueueHoldEnds"],
        "start a worker, or keep the jobs with `thalweg queue alter QUEUE --config share.auto.created=false`; if nobody \
         needs them, run `thalweg queue delete QUEUE`";

    // replicas
    /// The disk, folder or log of replicas is missing or unusable.
    ReplicasOffline = "replicas-offline", Problem, ["ThalwegPartitionsOffline", "ThalwegInvariantViolated"],
        "if the data is lost, `thalweg cluster rebuild BROKER` copies it again from the leaders; if not, bring it back and \
         restart the broker";
    /// Replicas have stopped, because they contradict their leaders.
    ReplicasStopped = "replicas-stopped", Problem, ["ThalwegReplicaContradicts"],
        "nothing was deleted; after \"stopped replication\", the broker's log says which log to keep, and how";
    /// Replicas have damaged records that are not repaired yet.
    ReplicasDamaged = "replicas-damaged", Problem, ["ThalwegReplicasDamaged", "ThalwegCorruption"],
        "check the disk; the broker repairs the records from other replicas, and logs why if it cannot";
    /// Two replicas have other records in a segment without a checksum list, and no third replica
    /// decides.
    ReplicasDiffer = "replicas-differ", Warning, [],
        "start the third replica, which then decides; without it, compare both with `thalweg log dump --records`, move the folder \
         of the wrong replica away, and run `thalweg cluster rebuild`";
    /// Records are damaged, and no other replica has them.
    RecordsLost = "records-lost", Problem, ["ThalwegReplicasDamaged", "ThalwegRecordsLost", "ThalwegCorruptReads"],
        "check the disk; restore missing segment files while the broker is stopped, or send the records again if their \
         source still has them; this entry ends when retention or \
         `thalweg topic delete-records` passes the damage";
    /// The last compaction of some logs has failed.
    CompactionFails = "compaction-fails", Warning, ["ThalwegCompactionFailing"],
        "`thalweg topic compact TOPIC --status` says why";
    /// An erasure of records was ordered more than an hour ago, and a copy has not confirmed it.
    ErasureWaits = "erasure-waits", Warning, ["ThalwegErasureWaits"],
        "the entry names the cause: start the broker, free space, or let the move or the repair end; if no replica \
         has the damaged records, `thalweg topic delete-records` must pass them";

    // coordinators
    /// A partition of `__consumer_offsets` cannot be loaded, so its groups and transactions wait.
    ShardNotLoaded = "shard-not-loaded", Problem, ["ThalwegGroupShardNotLoaded"],
        "these groups and transactions wait: start the brokers of the shard's other replicas, and see the broker's log";
    /// The leader of `_schemas` cannot read it, so calls of the schema registry fail.
    RegistryNotLoaded = "registry-not-loaded", Problem, ["ThalwegRegistryNotLoaded"],
        "calls of the registry fail until _schemas is repaired from another replica, or restored from a backup";
    /// `_schemas` has faults, such as an id with two schemas, or an unfinished import.
    RegistryFaults = "registry-faults", Warning, ["ThalwegRegistryFaults"],
        "`thalweg schema list` names each fault, with its remedy";

    // the store
    /// After a recovery or a restore, tiered topics wait until the store is attached.
    StoreAwaited = "store-awaited", Problem, ["ThalwegPartitionsLeaderless"],
        "`thalweg remote attach --dry-run` shows what the store has";
    /// A broker cannot use the store of tiered topics.
    StoreUnusable = "store-unusable", Warning, ["ThalwegStoreUnusable", "ThalwegUnknownCatalog"],
        "records that are only in the store may be unreadable, and the disks fill; `thalweg remote status` has the details";
    /// A broker cannot write to the store.
    UploadsFail = "uploads-fail", Warning, ["ThalwegUploadsBehind", "ThalwegCatalogsFail"],
        "the disks keep the records meanwhile; check that the brokers may write to the store, and that it has space";
    /// A sweep, a read or a verification has found that objects are missing or damaged.
    ObjectsMissing = "objects-missing", Warning, ["ThalwegObjectsDamaged"],
        "remove any expiry rule of the bucket; `thalweg remote verify --records` names the objects";
    /// The last sweep could not delete all needless objects.
    SweepFails = "sweep-fails", Warning, ["ThalwegSweepsFail"],
        "deleted records stay in the store meanwhile; check that the brokers may delete there, and any retention policy of the \
         bucket";

    // mirrors
    /// Mirrors have stopped.
    MirrorStopped = "mirror-stopped", Warning, ["ThalwegMirrorStopped"],
        "`thalweg migrate status` has the cause and the next step for each mirror";
    /// Mirrors have had no report of a copier for 30 seconds.
    MirrorUnattended = "mirror-unattended", Warning, ["ThalwegCopierMissing"],
        "start `thalweg migrate` again, and it continues where the mirrors end; or end the migration with \
         `thalweg migrate promote`";
    /// Mirrors are more than a minute behind.
    MirrorBehind = "mirror-behind", Warning, ["ThalwegMirrorBehind"],
        "this is expected during the first copy; otherwise see `thalweg migrate status` and the copier's log";
    /// The source of the mirrors has things that are neither copied nor excluded.
    MigrationIncomplete = "migration-incomplete", Warning, ["ThalwegMigrationIncomplete"],
        "`thalweg migrate status` names each topic, group and ACL, with the next step";

    // the check itself
    /// No broker has carried out the check.
    NotChecked = "not-checked", Problem, [],
        "try again; if this lasts, check the brokers' logs and the network to them";
    /// A part of the check has got no answer, or the user may not see it.
    PartlyChecked = "partly-checked", Warning, [],
        "try again, as a user who may describe all topics and groups";
    /// The cluster has no such broker.
    UnknownBroker = "unknown-broker", Problem, [],
        "`thalweg cluster status` lists the brokers";

    // only before the stop of a broker
    /// Only with `--stop`: all other replicas in sync wait for a repair, for which they may need
    /// this broker.
    LastIntactCopy = "last-intact-copy", Problem, [],
        "wait until the other replicas are repaired; if that lasts, their brokers' logs say why";
    /// `min.insync.replicas` asks for all replicas of partitions, which take no writes with
    /// `acks=all` until the broker is back.
    NoSpareReplica = "no-spare-replica", Warning, [],
        "add a replica, or lower min.insync.replicas";
    /// The broker is the only voter: no leader can be elected until it is back.
    SingleVoter = "single-voter", Warning, [],
        "with three brokers, each of them can be spared";
    /// Only from `/can-stop`: the broker has not finished its start.
    Starting = "starting", Problem, [],
        "wait; /readyz says for what the broker waits";
}

impl ProblemKind {
    pub const fn is_warning(self) -> bool {
        matches!(self.severity(), Severity::Warning)
    }

    pub fn from_code(code: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.code() == code)
    }
}
