//! The numbers and supported versions of all requests.

use super::Wire;
use super::wire::message;

/// Declares the requests: message, number, name in logs, lowest and highest version.
macro_rules! apis {
    ($($(#[$meta:meta])* $name:ident($request:ident) = $number:literal, $text:literal, $min:literal..=$max:literal;)*) => {
        /// A kind of request, by its number on the wire.
        ///
        /// Numbers 38 and 39 are kept for groups, 46 to 49 for replication, 52 to 59 for Raft.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Api {
            $($(#[$meta])* $name,)*
        }

        impl Api {
            /// Every kind of request, in the order of its number.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The number on the wire.
            pub const fn number(self) -> u16 {
                match self { $(Self::$name => $number,)* }
            }

            /// The kind with this number.
            pub const fn from_number(number: u16) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }

            /// The versions that this release supports.
            pub const fn range(self) -> ApiRange {
                match self {
                    $(Self::$name => ApiRange { api: $number, version_min: $min, version_max: $max },)*
                }
            }

            /// The name in logs and metrics, in snake case.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }

        /// Evaluates an expression for the request message of an [`Api`](crate::native::Api):
        /// `with_native_request!(api, R => work::<R>())`.
        #[macro_export]
        macro_rules! with_native_request {
            ($api:expr, $alias:ident => $work:expr) => {
                match $api {
                    $($crate::native::Api::$name => {
                        type $alias = $crate::native::$request;
                        $work
                    })*
                }
            };
        }
    };
}

apis! {
    /// Opens a connection and negotiates versions.
    Handshake(HandshakeRequest) = 1, "handshake", 0..=0;
    /// One round of authentication.
    Authenticate(AuthenticateRequest) = 2, "authenticate", 0..=0;
    /// Brokers, topics and partition leaders.
    Metadata(MetadataRequest) = 3, "metadata", 1..=1;
    /// Brokers, log directories and their problems.
    DescribeCluster(DescribeClusterRequest) = 4, "describe_cluster", 2..=3;
    /// The lag of followers.
    DescribeReplicas(DescribeReplicasRequest) = 5, "describe_replicas", 0..=0;
    /// Moves the leadership of partitions.
    ElectLeaders(ElectLeadersRequest) = 6, "elect_leaders", 0..=0;
    /// Lists or removes folders of unknown partitions.
    StrayReplicas(StrayReplicasRequest) = 7, "stray_replicas", 0..=0;
    /// Makes a broker copy the replicas of a lost disk again.
    RebuildReplicas(RebuildReplicasRequest) = 8, "rebuild_replicas", 0..=0;
    /// Removes a broker that never comes back.
    RemoveBroker(RemoveBrokerRequest) = 9, "remove_broker", 0..=0;
    /// Creates topics.
    CreateTopics(CreateTopicsRequest) = 10, "create_topics", 0..=0;
    /// Deletes topics.
    DeleteTopics(DeleteTopicsRequest) = 11, "delete_topics", 0..=0;
    /// Adds partitions, changes settings.
    AlterTopics(AlterTopicsRequest) = 12, "alter_topics", 1..=1;
    /// Settings, offsets and sizes of topics.
    DescribeTopics(DescribeTopicsRequest) = 13, "describe_topics", 2..=3;
    /// Requests compaction runs, and reports the state of compacted logs.
    CompactTopics(CompactTopicsRequest) = 14, "compact_topics", 0..=1;
    /// Checks that the cluster is healthy, or that a broker may be stopped.
    CheckCluster(CheckClusterRequest) = 15, "check_cluster", 0..=0;
    /// Raises the version of the metadata.
    UpgradeCluster(UpgradeClusterRequest) = 16, "upgrade_cluster", 0..=0;
    /// Starts or cancels moves of replicas.
    MoveReplicas(MoveReplicasRequest) = 17, "move_replicas", 0..=0;
    /// The progress of moves and drains, and the state of the balancer.
    DescribeMoves(DescribeMovesRequest) = 18, "describe_moves", 0..=0;
    /// Starts or cancels the drain of a broker.
    DrainBroker(DrainBrokerRequest) = 19, "drain_broker", 0..=0;
    /// Appends record batches.
    Produce(ProduceRequest) = 20, "produce", 1..=2;
    /// Reads record batches, waiting for new ones.
    Fetch(FetchRequest) = 21, "fetch", 2..=2;
    /// Looks up offsets by time.
    ListOffsets(ListOffsetsRequest) = 22, "list_offsets", 1..=1;
    /// Assigns a producer id.
    InitProducer(InitProducerRequest) = 23, "init_producer", 1..=1;
    /// The end offset of a leader epoch.
    LeaderEpoch(LeaderEpochRequest) = 24, "leader_epoch", 0..=0;
    /// Deletes records below an offset.
    DeleteRecords(DeleteRecordsRequest) = 25, "delete_records", 0..=0;
    /// Lists or changes the settings of the cluster.
    ClusterSettings(ClusterSettingsRequest) = 26, "cluster_settings", 0..=0;
    /// Searches a partition by key, header, field or text.
    FindRecords(FindRecordsRequest) = 27, "find_records", 1..=2;
    /// Checks the cluster, and describes each problem with its remedy.
    ListProblems(ListProblemsRequest) = 28, "list_problems", 0..=0;
    /// The settings of the responding broker.
    BrokerSettings(BrokerSettingsRequest) = 29, "broker_settings", 0..=0;
    /// The coordinator of a group or a transactional id.
    FindCoordinator(FindCoordinatorRequest) = 30, "find_coordinator", 1..=1;
    /// Joins, renews or leaves a group membership.
    GroupHeartbeat(GroupHeartbeatRequest) = 31, "group_heartbeat", 0..=0;
    /// Commits a group's offsets.
    CommitOffsets(CommitOffsetsRequest) = 32, "commit_offsets", 1..=1;
    /// A group's committed offsets.
    FetchOffsets(FetchOffsetsRequest) = 33, "fetch_offsets", 1..=1;
    /// Members, assignment and lag of groups.
    DescribeGroups(DescribeGroupsRequest) = 34, "describe_groups", 4..=4;
    /// Lists groups.
    ListGroups(ListGroupsRequest) = 35, "list_groups", 1..=2;
    /// Deletes groups.
    DeleteGroups(DeleteGroupsRequest) = 36, "delete_groups", 0..=0;
    /// Deletes committed offsets.
    DeleteOffsets(DeleteOffsetsRequest) = 37, "delete_offsets", 0..=0;
    /// Copies logs to a follower.
    ReplicaFetch(ReplicaFetchRequest) = 40, "replica_fetch", 1..=1;
    /// Reports the synced offsets of a follower.
    ReplicaSynced(ReplicaSyncedRequest) = 41, "replica_synced", 0..=0;
    /// Heartbeats, forwarded requests and metadata between brokers.
    ClusterCall(ClusterCallRequest) = 42, "cluster_call", 0..=0;
    /// The incarnation of the broker at an address.
    Probe(ProbeRequest) = 43, "probe", 0..=0;
    /// Copies committed records from one follower to another.
    ReplicaRead(ReplicaReadRequest) = 44, "replica_read", 0..=0;
    /// Calls between shards and partitions, for transactions and queues.
    ShardCall(ShardCallRequest) = 45, "shard_call", 0..=0;
    /// Lists or chooses the brokers that keep the metadata.
    Voters(VotersRequest) = 50, "voters", 0..=0;
    /// Ends a broker's pause of the expiry by age.
    ResumeExpiry(ResumeExpiryRequest) = 51, "resume_expiry", 0..=0;
    /// Lists users, ACLs and quotas.
    DescribeAccess(DescribeAccessRequest) = 60, "describe_access", 1..=1;
    /// Changes users, ACLs and quotas.
    AlterAccess(AlterAccessRequest) = 61, "alter_access", 0..=0;
    /// Whether a user may do something, and why.
    ExplainAccess(ExplainAccessRequest) = 62, "explain_access", 0..=0;
    /// The security settings of a broker, and the clients that lack TLS, a login or a right.
    SecurityStatus(SecurityStatusRequest) = 63, "security_status", 0..=0;
    /// Copies users with their keys, ACLs and quotas, for a backup.
    ExportAccess(ExportAccessRequest) = 64, "export_access", 0..=0;
    /// Commits or aborts a transaction.
    EndTransaction(EndTransactionRequest) = 70, "end_transaction", 0..=0;
    /// Lists transactional ids.
    ListTransactions(ListTransactionsRequest) = 71, "list_transactions", 0..=0;
    /// The state and the partitions of a transactional id.
    DescribeTransaction(DescribeTransactionRequest) = 72, "describe_transaction", 0..=0;
    /// The latest commits of transactions, for a backup.
    ExportCommits(ExportCommitsRequest) = 73, "export_commits", 0..=0;
    /// Acknowledges and acquires records of a queue.
    Receive(ReceiveRequest) = 80, "receive", 2..=2;
    /// Joins, renews or leaves the membership in a queue.
    QueueHeartbeat(QueueHeartbeatRequest) = 81, "queue_heartbeat", 0..=0;
    /// Creates or resets a queue.
    StartQueue(StartQueueRequest) = 82, "start_queue", 0..=0;
    /// Lists or changes the settings of a group.
    GroupSettings(GroupSettingsRequest) = 83, "group_settings", 0..=0;
    /// The locked, delayed and blocking jobs of a queue in a partition.
    ListJobs(ListJobsRequest) = 84, "list_jobs", 0..=1;
    /// Hastens, skips or redrives jobs of a queue.
    ChangeJobs(ChangeJobsRequest) = 85, "change_jobs", 0..=0;
    /// The unfinished jobs of a queue, for a backup.
    ExportQueue(ExportQueueRequest) = 86, "export_queue", 0..=0;
    /// The locks that the workers of queues have recently lost.
    DescribeLostLocks(DescribeLostLocksRequest) = 87, "describe_lost_locks", 0..=0;
    /// The parts of partitions that are on the disks and in the store.
    DescribeTiers(DescribeTiersRequest) = 90, "describe_tiers", 0..=0;
    /// The state of the store, its catalog and the last sweep.
    DescribeRemote(DescribeRemoteRequest) = 91, "describe_remote", 1..=1;
    /// Checks the objects of a partition in the store.
    VerifyRemote(VerifyRemoteRequest) = 92, "verify_remote", 0..=0;
    /// Attaches the store after a loss of metadata.
    AttachRemote(AttachRemoteRequest) = 93, "attach_remote", 2..=3;
    /// Reads and verifies the catalogs in the store.
    ListCatalogs(ListCatalogsRequest) = 94, "list_catalogs", 0..=0;
    /// Deletes a topic, and tells until when that can be undone.
    DeleteTopic(DeleteTopicRequest) = 96, "delete_topic", 0..=0;
    /// The deleted topics that can be restored.
    ListTrash(ListTrashRequest) = 97, "list_trash", 1..=1;
    /// Takes a topic out of the trash.
    RestoreTopic(RestoreTopicRequest) = 98, "restore_topic", 0..=0;
    /// Removes a topic from the trash for good.
    PurgeTopic(PurgeTopicRequest) = 99, "purge_topic", 0..=0;
    /// A call of the schema registry's REST API.
    CallRegistry(CallRegistryRequest) = 100, "call_registry", 0..=0;
    /// Appends the batches of another cluster to mirrors.
    AppendMirrored(AppendMirroredRequest) = 101, "append_mirrored", 1..=1;
    /// Turns mirrors into topics that accept writes.
    PromoteTopics(PromoteTopicsRequest) = 102, "promote_topics", 0..=0;
    /// Commits the offsets that a group has in another cluster.
    CopyOffsets(CopyOffsetsRequest) = 103, "copy_offsets", 1..=1;
    /// The clients that have recently sent records without a schema of their topic.
    DescribeInvalidRecords(DescribeInvalidRecordsRequest) = 104, "describe_invalid_records", 1..=1;
    /// A step of the merge of a deleted topic with the newer topic of its name.
    MergeTopic(MergeTopicRequest) = 105, "merge_topic", 0..=1;
    /// Reads, checks or appends the batches of a merge.
    MergePartition(MergePartitionRequest) = 106, "merge_partition", 0..=0;
    /// The positions of a group in both topics of a merge.
    MergeGroup(MergeGroupRequest) = 107, "merge_group", 0..=0;
    /// Moves replicas between the log directories of a broker, or drains a directory.
    MoveBetweenDisks(MoveBetweenDisksRequest) = 109, "move_between_disks", 0..=0;
    /// Lists the moves between the log directories of a broker.
    DescribeDiskMoves(DescribeDiskMovesRequest) = 110, "describe_disk_moves", 0..=0;
    /// The rules that apply to a topic, and whether it is stopped for lack of space.
    DescribeTopicLimits(DescribeTopicLimitsRequest) = 111, "describe_topic_limits", 0..=1;
    /// The size and the growth of the topics on each disk of the responding broker.
    DescribeDisks(DescribeDisksRequest) = 112, "describe_disks", 0..=1;
    /// The clients of a broker, and what they use.
    ListClients(ListClientsRequest) = 113, "list_clients", 0..=1;
    /// Changes a password, and keeps the former one for a time.
    RotatePassword(RotatePasswordRequest) = 114, "rotate_password", 0..=0;
    /// Ends a former password early.
    EndFormerPassword(EndFormerPasswordRequest) = 115, "end_former_password", 0..=0;
    /// Shows or changes the log level of a broker.
    LogLevel(LogLevelRequest) = 116, "log_level", 0..=0;
    /// The operating system and the metrics of the responding broker.
    Diagnostics(DiagnosticsRequest) = 119, "diagnostics", 0..=0;
    /// Orders all copies of a partition to remove records.
    EraseRecords(EraseRecordsRequest) = 125, "erase_records", 0..=0;
    /// The orders of erasure, and the copies that may still have their records.
    DescribeErasures(DescribeErasuresRequest) = 126, "describe_erasures", 0..=0;
    /// Deletes the objects of a purged or no longer tiered topic without the usual delay.
    SweepTopic(SweepTopicRequest) = 127, "sweep_topic", 0..=0;
}

message! {
    /// The supported versions of one request.
    #[derive(Copy)]
    pub struct ApiRange {
        /// The request's number.
        pub api: u16,
        /// The lowest version.
        pub version_min: u16,
        /// The highest version.
        pub version_max: u16,
    }
}

impl Api {
    /// Whether only brokers may send the request.
    pub const fn is_between_brokers(self) -> bool {
        matches!(
            self,
            Self::ReplicaFetch
                | Self::ReplicaRead
                | Self::ReplicaSynced
                | Self::ClusterCall
                | Self::Probe
                | Self::ShardCall
        )
    }
}

/// A request message with its response type.
pub trait Request: Wire + Send + 'static {
    /// The request's number.
    const API: Api;
    /// The response message.
    type Response: Wire + Send + 'static;
}
