//! The table of APIs: numbers and versions.

use std::ops::RangeInclusive;

/// Declares the APIs, in the order of their numbers.
macro_rules! apis {
    (@flexible never) => { None };
    (@flexible $first:literal) => { Some($first) };
    ($($name:ident($module:ident::$request:ident) = $number:literal, $advertised:expr, $decoded:expr, $flexible:tt;)*) => {
        /// A kind of request, under Kafka's name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[expect(missing_docs, reason = "Kafka's documentation explains requests by these names")]
        pub enum ApiKey {
            $($name,)*
        }

        impl ApiKey {
            /// Every API, in the order of its number.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The number on the wire.
            pub const fn number(self) -> i16 {
                match self { $(Self::$name => $number,)* }
            }

            /// The API with this number.
            pub const fn from_number(number: i16) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }

            /// Kafka's name, for logs and metrics.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => stringify!($name),)* }
            }

            /// The versions that the response to `ApiVersions` lists.
            pub const fn advertised_versions(self) -> RangeInclusive<i16> {
                match self { $(Self::$name => $advertised,)* }
            }

            /// The versions whose messages can be encoded and decoded.
            pub const fn versions(self) -> RangeInclusive<i16> {
                match self { $(Self::$name => $decoded,)* }
            }

            /// The first flexible version: lengths are varints, and structures end with tagged
            /// fields.
            pub const fn first_flexible_version(self) -> Option<i16> {
                match self { $(Self::$name => apis!(@flexible $flexible),)* }
            }
        }

        /// Evaluates an expression for the request message of an [`ApiKey`](crate::kafka::ApiKey):
        /// `with_kafka_request!(api, R => work::<R>())`.
        #[macro_export]
        macro_rules! with_kafka_request {
            ($api:expr, $alias:ident => $work:expr) => {
                match $api {
                    $($crate::kafka::ApiKey::$name => {
                        type $alias = $crate::kafka::$module::$request;
                        $work
                    })*
                }
            };
        }
    };
}

// Message, number, advertised versions, decoded versions, first flexible version. Produce is
// advertised from version 0, because older releases of librdkafka do not compress otherwise.
// The versions that Kafka 4 has removed are served for the clients of Kafka 3, unless they carry
// records in the format before Kafka 0.11.
apis! {
    Produce(produce::ProduceRequest) = 0, 0..=13, 3..=13, 9;
    Fetch(fetch::FetchRequest) = 1, 4..=18, 4..=18, 12;
    ListOffsets(list_offsets::ListOffsetsRequest) = 2, 0..=11, 0..=11, 6;
    Metadata(metadata::MetadataRequest) = 3, 0..=13, 0..=13, 9;
    OffsetCommit(offset_commit::OffsetCommitRequest) = 8, 0..=10, 0..=10, 8;
    OffsetFetch(offset_fetch::OffsetFetchRequest) = 9, 0..=10, 0..=10, 6;
    FindCoordinator(find_coordinator::FindCoordinatorRequest) = 10, 0..=5, 0..=5, 3;
    JoinGroup(join_group::JoinGroupRequest) = 11, 0..=9, 0..=9, 6;
    Heartbeat(heartbeat::HeartbeatRequest) = 12, 0..=4, 0..=4, 4;
    LeaveGroup(leave_group::LeaveGroupRequest) = 13, 0..=5, 0..=5, 4;
    SyncGroup(sync_group::SyncGroupRequest) = 14, 0..=5, 0..=5, 4;
    DescribeGroups(describe_groups::DescribeGroupsRequest) = 15, 0..=6, 0..=6, 5;
    ListGroups(list_groups::ListGroupsRequest) = 16, 0..=5, 0..=5, 3;
    SaslHandshake(sasl_handshake::SaslHandshakeRequest) = 17, 0..=1, 0..=1, never;
    ApiVersions(api_versions::ApiVersionsRequest) = 18, 0..=4, 0..=4, 3;
    CreateTopics(create_topics::CreateTopicsRequest) = 19, 0..=7, 0..=7, 5;
    DeleteTopics(delete_topics::DeleteTopicsRequest) = 20, 0..=6, 0..=6, 4;
    DeleteRecords(delete_records::DeleteRecordsRequest) = 21, 0..=2, 0..=2, 2;
    InitProducerId(init_producer_id::InitProducerIdRequest) = 22, 0..=5, 0..=5, 2;
    OffsetForLeaderEpoch(offset_for_leader_epoch::OffsetForLeaderEpochRequest) = 23, 0..=4, 0..=4, 4;
    AddPartitionsToTxn(add_partitions_to_txn::AddPartitionsToTxnRequest) = 24, 0..=3, 0..=3, 3;
    AddOffsetsToTxn(add_offsets_to_txn::AddOffsetsToTxnRequest) = 25, 0..=4, 0..=4, 3;
    EndTxn(end_txn::EndTxnRequest) = 26, 0..=5, 0..=5, 3;
    WriteTxnMarkers(write_txn_markers::WriteTxnMarkersRequest) = 27, 1..=1, 1..=1, 1;
    TxnOffsetCommit(txn_offset_commit::TxnOffsetCommitRequest) = 28, 0..=5, 0..=5, 3;
    DescribeAcls(describe_acls::DescribeAclsRequest) = 29, 0..=3, 0..=3, 2;
    CreateAcls(create_acls::CreateAclsRequest) = 30, 0..=3, 0..=3, 2;
    DeleteAcls(delete_acls::DeleteAclsRequest) = 31, 0..=3, 0..=3, 2;
    DescribeConfigs(describe_configs::DescribeConfigsRequest) = 32, 0..=4, 0..=4, 4;
    AlterConfigs(alter_configs::AlterConfigsRequest) = 33, 0..=2, 0..=2, 2;
    AlterReplicaLogDirs(alter_replica_log_dirs::AlterReplicaLogDirsRequest) = 34, 0..=2, 0..=2, 2;
    DescribeLogDirs(describe_log_dirs::DescribeLogDirsRequest) = 35, 0..=5, 0..=5, 2;
    SaslAuthenticate(sasl_authenticate::SaslAuthenticateRequest) = 36, 0..=2, 0..=2, 2;
    CreatePartitions(create_partitions::CreatePartitionsRequest) = 37, 0..=3, 0..=3, 2;
    CreateDelegationToken(delegation_tokens::CreateDelegationTokenRequest) = 38, 0..=3, 0..=3, 2;
    RenewDelegationToken(delegation_tokens::RenewDelegationTokenRequest) = 39, 0..=2, 0..=2, 2;
    ExpireDelegationToken(delegation_tokens::ExpireDelegationTokenRequest) = 40, 0..=2, 0..=2, 2;
    DescribeDelegationToken(delegation_tokens::DescribeDelegationTokenRequest) = 41, 0..=3, 0..=3, 2;
    DeleteGroups(delete_groups::DeleteGroupsRequest) = 42, 0..=2, 0..=2, 2;
    ElectLeaders(elect_leaders::ElectLeadersRequest) = 43, 0..=2, 0..=2, 2;
    IncrementalAlterConfigs(incremental_alter_configs::IncrementalAlterConfigsRequest) = 44, 0..=1, 0..=1, 1;
    AlterPartitionReassignments(alter_partition_reassignments::AlterPartitionReassignmentsRequest) = 45, 0..=1, 0..=1, 0;
    ListPartitionReassignments(list_partition_reassignments::ListPartitionReassignmentsRequest) = 46, 0..=0, 0..=0, 0;
    OffsetDelete(offset_delete::OffsetDeleteRequest) = 47, 0..=0, 0..=0, never;
    DescribeClientQuotas(describe_client_quotas::DescribeClientQuotasRequest) = 48, 0..=1, 0..=1, 1;
    AlterClientQuotas(alter_client_quotas::AlterClientQuotasRequest) = 49, 0..=1, 0..=1, 1;
    DescribeUserScramCredentials(describe_user_scram_credentials::DescribeUserScramCredentialsRequest) = 50, 0..=0, 0..=0, 0;
    AlterUserScramCredentials(alter_user_scram_credentials::AlterUserScramCredentialsRequest) = 51, 0..=0, 0..=0, 0;
    DescribeQuorum(describe_quorum::DescribeQuorumRequest) = 55, 0..=2, 0..=2, 0;
    UpdateFeatures(update_features::UpdateFeaturesRequest) = 57, 0..=2, 0..=2, 0;
    DescribeCluster(describe_cluster::DescribeClusterRequest) = 60, 0..=2, 0..=2, 0;
    DescribeProducers(describe_producers::DescribeProducersRequest) = 61, 0..=0, 0..=0, 0;
    UnregisterBroker(unregister_broker::UnregisterBrokerRequest) = 64, 0..=0, 0..=0, 0;
    DescribeTransactions(describe_transactions::DescribeTransactionsRequest) = 65, 0..=0, 0..=0, 0;
    ListTransactions(list_transactions::ListTransactionsRequest) = 66, 0..=2, 0..=2, 0;
    ConsumerGroupHeartbeat(consumer_group_heartbeat::ConsumerGroupHeartbeatRequest) = 68, 0..=1, 0..=1, 0;
    ConsumerGroupDescribe(consumer_group_describe::ConsumerGroupDescribeRequest) = 69, 0..=1, 0..=1, 0;
    ListConfigResources(list_config_resources::ListConfigResourcesRequest) = 74, 0..=1, 0..=1, 0;
    DescribeTopicPartitions(describe_topic_partitions::DescribeTopicPartitionsRequest) = 75, 0..=0, 0..=0, 0;
    ShareGroupHeartbeat(share_group_heartbeat::ShareGroupHeartbeatRequest) = 76, 1..=1, 1..=1, 0;
    ShareGroupDescribe(share_group_describe::ShareGroupDescribeRequest) = 77, 1..=1, 1..=1, 0;
    ShareFetch(share_fetch::ShareFetchRequest) = 78, 1..=2, 1..=2, 0;
    ShareAcknowledge(share_acknowledge::ShareAcknowledgeRequest) = 79, 1..=2, 1..=2, 0;
    DescribeShareGroupOffsets(describe_share_group_offsets::DescribeShareGroupOffsetsRequest) = 90, 0..=1, 0..=1, 0;
    AlterShareGroupOffsets(alter_share_group_offsets::AlterShareGroupOffsetsRequest) = 91, 0..=0, 0..=0, 0;
    DeleteShareGroupOffsets(delete_share_group_offsets::DeleteShareGroupOffsetsRequest) = 92, 0..=0, 0..=0, 0;
}

impl ApiKey {
    /// Whether `version` can be encoded and decoded.
    pub fn supports(self, version: i16) -> bool {
        self.versions().contains(&version)
    }

    /// Whether `version` is flexible.
    pub fn is_flexible(self, version: i16) -> bool {
        self.first_flexible_version().is_some_and(|first| version >= first)
    }
}
