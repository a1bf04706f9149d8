//! Tests that random messages of every kind are decoded to equal values. A failure names its seed.

use std::fmt::Debug;

use bytes::Bytes;
use fastrand::Rng;
use thalweg_protocol::access::*;
use thalweg_protocol::batch::Record;
use thalweg_protocol::filter::{FieldComparison, Operator, RecordFilter};
use thalweg_protocol::frame::{
    FrameReader, decode_body, decode_request_header, decode_response_header, error_frame,
    request_frame, response_frame,
};
use thalweg_protocol::native::*;
use thalweg_protocol::with_native_request;
use thalweg_protocol::{
    AbortedTransaction, BrokerEpoch, BrokerId, ClusterId, DirectoryId, ErrorCode, GroupEpoch,
    Isolation, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId,
    TimestampMs, TopicId,
};

use super::find_samples;

/// The number of messages of each kind.
const ROUNDS: u64 = 300;

/// Types with random values; small values and limits are more frequent.
pub(crate) trait Sample {
    fn sample(rng: &mut Rng) -> Self;
}

macro_rules! integers {
    ($($kind:ident),*) => {$(
        impl Sample for $kind {
            fn sample(rng: &mut Rng) -> Self {
                match rng.u8(0..4) {
                    0 => *rng.choice(&[0, 1, $kind::MIN, $kind::MAX]).unwrap(),
                    1 => rng.$kind(0..100),
                    _ => rng.$kind(..),
                }
            }
        }
    )*};
}
integers!(u8, u16, u32, u64, i8, i16, i32, i64);

macro_rules! numbers {
    ($($name:ident),*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                Self::new(Sample::sample(rng))
            }
        }
    )*};
}
numbers!(
    BrokerEpoch,
    BrokerId,
    GroupEpoch,
    LeaderEpoch,
    MemberEpoch,
    Offset,
    PartitionIndex,
    ProducerEpoch,
    ProducerId,
    TimestampMs
);

macro_rules! uniques {
    ($($name:ident),*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                Self::from_bytes(rng.u128(..).to_be_bytes())
            }
        }
    )*};
}
uniques!(TopicId, DirectoryId, ClusterId);

impl Sample for bool {
    fn sample(rng: &mut Rng) -> Self {
        rng.bool()
    }
}

impl Sample for String {
    fn sample(rng: &mut Rng) -> Self {
        // Characters of one to four bytes, and sometimes a text of nearly the maximum length.
        let length = if rng.u8(0..100) == 0 { 16_000 } else { rng.usize(0..12) };
        (0..length).map(|_| *rng.choice(&['a', 'Z', '.', 'ä', '水', '🌊', '\0']).unwrap()).collect()
    }
}

impl Sample for Bytes {
    fn sample(rng: &mut Rng) -> Self {
        // Sizes around the limit above which ranges are shared instead of copied.
        let length = *rng.choice(&[0, 1, 7, 1000, 1023, 1024, 1025, 5000]).unwrap();
        std::iter::repeat_with(|| rng.u8(..)).take(length).collect()
    }
}

impl<T: Sample> Sample for Option<T> {
    fn sample(rng: &mut Rng) -> Self {
        rng.bool().then(|| T::sample(rng))
    }
}

impl<T: Sample> Sample for Vec<T> {
    fn sample(rng: &mut Rng) -> Self {
        let count = rng.usize(0..5);
        (0..count).map(|_| T::sample(rng)).collect()
    }
}

macro_rules! choices {
    ($($name:ident: $($choice:expr),*;)*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                { let choices = [$($choice),*]; choices[rng.usize(..choices.len())] }
            }
        }
    )*};
}
choices! {
    Acks: Self::None, Self::Leader, Self::All;
    Purpose: Self::Data, Self::Control, Self::Broker, Self::Replica;
    ConfigSource: Self::Default, Self::Topic, Self::Broker;
    MoveAction: Self::Start, Self::Cancel, Self::Unpin;
    Isolation: Self::ReadUncommitted, Self::ReadCommitted;
    GroupKind: Self::Consumer, Self::Classic;
    Verdict: Self::Accept, Self::Release, Self::Reject, Self::Renew, Self::Return;
    JobState: Self::Ready, Self::Locked, Self::Delayed, Self::Waiting, Self::Dead;
    JobAction: Self::Retry, Self::Skip, Self::Discard, Self::Redrive;
    JobOutcome: Self::Changed, Self::Finished, Self::Ready, Self::Locked, Self::Waiting, Self::Dead,
        Self::Unfinished, Self::Repeated, Self::Gone, Self::Differs, Self::Full, Self::Forgotten;
}

macro_rules! listed {
    ($($name:ident),*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                Self::ALL[rng.usize(..Self::ALL.len())]
            }
        }
    )*};
}
listed!(GroupState, Operation, ResourceKind, PatternKind, PatternFilter, Permission);
listed!(ScramHash, QuotaKey, TransactionState, QueueLimit);

impl Sample for Secret {
    fn sample(rng: &mut Rng) -> Self {
        Bytes::sample(rng).to_vec().into()
    }
}

impl Sample for QuotaName {
    fn sample(rng: &mut Rng) -> Self {
        Option::<String>::sample(rng).map_or(Self::Default, Self::Named)
    }
}

impl Sample for QuotaValue {
    fn sample(rng: &mut Rng) -> Self {
        Self::new(f64::from_bits(Sample::sample(rng)))
    }
}

impl Sample for AccessChange {
    fn sample(rng: &mut Rng) -> Self {
        match rng.u8(0..7) {
            0 => Self::AddUser { user: Sample::sample(rng), password: Sample::sample(rng) },
            1 => Self::SetPassword { user: Sample::sample(rng), password: Sample::sample(rng) },
            2 => Self::RemoveUser { user: Sample::sample(rng) },
            3 => Self::AddAcl(Sample::sample(rng)),
            4 => Self::RemoveAcls(Sample::sample(rng)),
            5 => Self::SetQuota(Sample::sample(rng)),
            _ => Self::RemoveQuota { entity: Sample::sample(rng), key: Sample::sample(rng) },
        }
    }
}

impl Sample for OffsetQuery {
    fn sample(rng: &mut Rng) -> Self {
        match rng.u8(0..4) {
            0 => Self::Earliest,
            1 => Self::Latest,
            2 => Self::MaxTimestamp,
            _ => Self::AtOrAfter(TimestampMs::new(rng.i64(0..))),
        }
    }
}

impl Sample for RecordFilter {
    fn sample(rng: &mut Rng) -> Self {
        let mut filter = Self::new();
        filter.key = Sample::sample(rng);
        filter.texts = Sample::sample(rng);
        filter.key_part = Sample::sample(rng);
        filter.passes_framed = rng.bool();
        filter.decodes_key = rng.bool();
        for _ in 0..rng.usize(0..3) {
            filter = filter.header(String::sample(rng), Bytes::sample(rng));
            filter = filter.field(String::sample(rng), String::sample(rng));
            let operator = *rng.choice(&[Operator::Equal, Operator::GreaterOrEqual]).unwrap();
            let comparison = FieldComparison::new(String::sample(rng), operator, "1");
            filter = filter.compare(comparison.or_field("a", String::sample(rng)));
        }
        filter
    }
}

impl Sample for Record {
    fn sample(rng: &mut Rng) -> Self {
        let name = String::sample(rng);
        let value = Option::<Bytes>::sample(rng);
        let headers = vec![(name.as_str(), value.as_deref()); rng.usize(0..3)];
        Self {
            offset: Sample::sample(rng),
            timestamp: Sample::sample(rng),
            key: Sample::sample(rng),
            value: Sample::sample(rng),
            headers: find_samples::record(None, None, &headers).headers,
        }
    }
}

impl Sample for ErrorCode {
    fn sample(rng: &mut Rng) -> Self {
        match rng.u8(0..4) {
            0 => Self::from_number(rng.u16(1..)),
            _ => *rng.choice(Self::ALL).unwrap(),
        }
    }
}

impl Sample for KeyPartitioning {
    fn sample(rng: &mut Rng) -> Self {
        if rng.bool() { Self::Murmur2Modulo } else { Self::Unknown(rng.u16(1..)) }
    }
}

impl Sample for Tags {
    fn sample(rng: &mut Rng) -> Self {
        let mut tags = Self::default();
        for _ in 0..rng.usize(0..4) {
            tags.push(Sample::sample(rng), Sample::sample(rng));
        }
        tags
    }
}

/// Creates random values for all fields of each message. A missing field does not compile.
macro_rules! messages {
    ($($name:ident { $($field:ident),* $(,)? })*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                let _ = &rng;
                Self { $($field: Sample::sample(rng)),* }
            }
        }
    )*};
}
messages! {
    ApiError { code, message }
    RequestHeader { api, version, correlation, timeout_ms, tags }
    ResponseHeader { correlation, throttle_ms, error, login }
    LoggedIn { user, lifetime_ms }
    ApiRange { api, version_min, version_max }
    HandshakeRequest { client_name, client_version, purpose, features }
    HandshakeResponse {
        cluster, broker, broker_epoch, broker_version, apis, features, mechanisms,
        frame_bytes_max, requests_in_flight_max, bytes_in_flight_max, idle_timeout_ms,
    }
    AuthenticateRequest { mechanism, token }
    AuthenticateResponse { done, token }
    MetadataRequest { names, ids }
    MetadataResponse { cluster, controller, brokers, topics }
    BrokerEndpoint { id, epoch, host, port, rack }
    TopicMetadata { error, name, id, internal, partitions, partitioning }
    PartitionMetadata { partition, leader, leader_epoch, replicas, isr, offline }
    LeaderHint { leader, leader_epoch }
    DescribeClusterRequest {}
    DescribeClusterResponse {
        cluster, controller, brokers, topics, partitions, partitions_leaderless,
        partitions_under_replicated, partitions_below_min_isr, topics_with_one_replica,
        metadata_version, metadata_index, is_current, time_ms,
    }
    DescribedBroker {
        id, epoch, host, port, rack, version, leaders, replicas, directories, state,
        native_connections, kafka_connections, is_fenced, fenced_ms, sickness, troubled,
        metadata_version_max,
    }
    DescribedDirectory { id, path, state, reason, total_bytes, free_bytes, replicas, hangs }
    CheckClusterRequest { stop }
    CheckClusterResponse { problems, warnings }
    Finding { code, message }
    ListProblemsRequest { stop }
    ListProblemsResponse { problems, mirrors }
    ListedProblem { code, is_warning, broker, message, remedy, topics }
    DescribeReplicasRequest { names, behind_only }
    DescribeReplicasResponse { topics }
    ReplicatedTopic { topic, name, partitions }
    ReplicatedPartition { partition, leader_epoch, log_end, followers }
    FollowerProgress { broker, in_sync, log_end, behind_ms }
    ElectLeadersRequest { elections }
    Election { topic, partition, leader, unclean }
    ElectLeadersResponse { elections }
    Elected { topic, partition, error, leader, leader_epoch }
    StrayReplicasRequest { remove }
    StrayId { topic, partition }
    StrayReplicasResponse { replicas }
    StrayReplica { topic, partition, name, path, bytes, removed, error }
    RebuildReplicasRequest { broker }
    RebuildReplicasResponse { replicas, without_copy }
    FindRecordsRequest {
        topic, partition, leader_epoch, isolation, start, end, hits_max, bytes_max, filter
    }
    FindRecordsResponse { start, end, resume, bytes_read, damaged, hits, undecoded }
    OffsetRange { start, end }
    RemoveBrokerRequest { broker, accept_loss }
    RemoveBrokerResponse { removed, replaced, not_replaced, last_copies }
    LastCopy { topic, partition, others }
    UpgradeClusterRequest { validate_only }
    UpgradeClusterResponse { former_version, version }
    MoveReplicasRequest { moves, validate_only }
    PartitionMove { topic, partition, action, to }
    MoveReplicasResponse { moves }
    MovedPartition { topic, partition, error, changed }
    DescribeMovesRequest {}
    DescribeMovesResponse { balance, moves, drains, balancer }
    DescribedMove {
        topic, partition, from, to, reason, total_bytes, remaining_bytes, bytes_per_second,
        remaining_ms, waits_for,
    }
    DescribedDrain { broker, replicas, log_bytes, is_voter }
    BalancerState { activity, is_settled, queued, pause, replica_skew, leader_skew, obstacles }
    Obstacle { reason, partitions, is_urgent, message, example }
    DrainBrokerRequest { broker, cancel, validate_only }
    DrainBrokerResponse {}
    ClusterSettingsRequest { changes }
    ClusterSettingsResponse { settings }
    ClusterSetting { key, value, is_default }
    BrokerSettingsRequest {}
    BrokerSettingsResponse { broker, settings }
    AppliedSetting { key, value, source, doc }
    ResumeExpiryRequest { broker }
    ResumeExpiryResponse { resumed }
    VotersRequest { choose, accept_single }
    VotersResponse { chosen, voters }
    DescribedVoter { broker, role, host, port, state }
    CreateTopicsRequest { topics, validate_only }
    NewTopic { name, partitions, replication_factor, configs }
    ConfigEntry { key, value }
    CreateTopicsResponse { topics }
    CreatedTopic { name, error, id, partitions, replication_factor }
    DeleteTopicsRequest { names }
    DeleteTopicsResponse { topics }
    TopicResult { name, error }
    AlterTopicsRequest { topics, validate_only }
    AlterTopic { name, partitions, configs, replication_factor }
    ConfigChange { key, value }
    AlterTopicsResponse { topics }
    DescribeTopicsRequest { names }
    DescribeTopicsResponse { topics }
    DescribedTopic { error, name, id, internal, partitions, configs, factor }
    ReplicationFactor { replicas, is_automatic }
    ReplicaMove { from, to }
    DescribedPartition {
        partition, error, leader, leader_epoch, replicas, isr, log_start, high_watermark, log_end,
        log_bytes, eligible, moving, is_pinned,
    }
    DescribedConfig { key, value, source, doc }
    CompactTopicsRequest { topics, run }
    CompactTopic { topic, partitions }
    CompactTopicsResponse { topics }
    CompactedTopic { topic, partitions }
    CompactedPartition {
        partition, error, waits, runs, cleaned_end, clean_bytes, dirty_bytes, before_bytes,
        after_bytes, failure,
    }
    ProduceRequest { acks, topics, transactional_id }
    ProduceTopic { topic, partitions }
    ProducePartition { partition, leader_epoch, records }
    ProduceResponse { topics }
    ProducedTopic { topic, partitions }
    ProducedPartition { partition, error, base_offset, log_append_time, log_start, leader }
    FetchRequest { wait_ms_max, bytes_min, bytes_max, topics, rack, isolation }
    FetchTopic { topic, partitions }
    FetchPartition { partition, leader_epoch, last_epoch, offset, bytes_max }
    FetchResponse { topics }
    FetchedTopic { topic, partitions }
    FetchedPartition {
        partition, error, high_watermark, log_start, next_good, diverging, leader,
        preferred_replica, last_stable, aborted, records,
    }
    AbortedTransaction { producer, first_offset }
    EpochEnd { epoch, end }
    ListOffsetsRequest { topics, isolation, for_lag }
    ListOffsetsTopic { topic, partitions }
    ListOffsetsPartition { partition, leader_epoch, query }
    ListOffsetsResponse { topics }
    ListedTopic { topic, partitions }
    ListedPartition { partition, error, offset, timestamp, leader_epoch }
    InitProducerRequest { transactional_id, producer, epoch, transaction_timeout_ms }
    EndTransactionRequest { writer, commit }
    TransactionalWriter { transactional_id, producer, epoch }
    EndTransactionResponse { producer, epoch }
    ListTransactionsRequest { open_only }
    ListTransactionsResponse { transactions, missing }
    DescribeTransactionRequest { transactional_id }
    DescribeTransactionResponse { transaction }
    DescribedTransaction {
        transactional_id, state, producer, epoch, timeout_ms, start_time, topics,
    }
    TransactionTopic { name, partitions }
    InitProducerResponse { producer, epoch }
    LeaderEpochRequest { topics }
    LeaderEpochTopic { topic, partitions }
    LeaderEpochPartition { partition, leader_epoch, wanted }
    LeaderEpochResponse { topics }
    TopicEpochEnds { topic, partitions }
    PartitionEpochEnd { partition, error, found }
    DeleteRecordsRequest { topics }
    DeleteRecordsTopic { topic, partitions }
    DeleteRecordsPartition { partition, before }
    DeleteRecordsResponse { topics }
    DeletedRecordsTopic { topic, partitions }
    DeletedRecordsPartition { partition, error, log_start }
    FindCoordinatorRequest { groups, transactional }
    FindCoordinatorResponse { coordinators }
    GroupCoordinator { group, error, shard, broker, host, port }
    GroupHeartbeatRequest {
        group, member, instance, epoch, session_timeout_ms, drain_timeout_ms, subscription,
        assignor, owned,
    }
    GroupSubscription { names, pattern }
    GroupPartitions { topic, partitions }
    GroupHeartbeatResponse { epoch, heartbeat_interval_ms, target }
    AssignedTopic { topic, name, partitions }
    CommitOffsetsRequest { group, member, epoch, topics, transaction }
    CommitTopic { topic, partitions }
    CommitPartition { partition, offset, leader_epoch, metadata }
    CommitOffsetsResponse { topics }
    GroupTopicResult { topic, partitions }
    GroupPartitionResult { partition, error }
    FetchOffsetsRequest { group, member, epoch, topics }
    FetchOffsetsResponse { topics }
    TopicOffsets { topic, partitions }
    PartitionOffset { partition, error, offset, leader_epoch, metadata, commit_time }
    DescribeGroupsRequest { groups }
    DescribeGroupsResponse { groups, queues }
    DescribedGroup {
        error, group, kind, state, epoch, assignor, members, offsets, rebalances, stall_ms,
        commits_per_minute,
    }
    DescribedMember {
        member, instance, client_name, host, epoch, session_timeout_ms, heartbeat_age_ms,
        subscription, owned, target,
    }
    DescribedTopicOffsets { topic, name, partitions }
    DescribedOffset {
        partition, committed, leader_epoch, log_start, high_watermark, lag_records, lag_ms,
        owner, metadata, commit_time,
    }
    ListGroupsRequest { states }
    ListGroupsResponse { groups, missing, queues }
    ListedGroup { group, kind, state, members }
    MissingShard { shard, error }
    DeleteGroupsRequest { groups }
    DeleteGroupsResponse { groups }
    GroupResult { group, error }
    DeleteOffsetsRequest { group, topics }
    DeleteOffsetsResponse { topics }
    DescribedQueue { group, partitions, hidden_topics }
    DescribedQueuePartition {
        topic, partition, end, ready, locked, delayed, waiting, dead, limit, limited, unexamined,
        dead_jobs, lost_jobs, due_age_ms,
    }
    ReceiveRequest {
        group, acknowledgements, topics, records_max, bytes_max, wait_ms_max, shares_process,
    }
    Acknowledgement { topic, partition, offset, attempt, leader_epoch, verdict, delay_ms, reason }
    ReceiveResponse { acknowledged, partitions, lock_ms, is_ready, needs_idle_worker }
    Acknowledged { error }
    ReceivedPartition { topic, partition, error, records, acquired }
    AcquiredRange { first, last, attempt, leader_epoch }
    QueueHeartbeatRequest { group, member, epoch, topics }
    QueueHeartbeatResponse { epoch, heartbeat_interval_ms, topics }
    StartQueueRequest { group, is_reset, topics }
    StartQueueResponse { topics }
    GroupSettingsRequest { group, changes }
    GroupSettingsResponse { settings }
    GroupSettingValue { key, value, is_default, doc }
    ListJobsRequest { group, topic, partition, state, only_blocking, key, jobs_max }
    ListJobsResponse { is_paused, matches, unscanned, jobs }
    ListedJob { offset, state, attempts, time, blocked, may_block_more, is_redriven }
    ChangeJobsRequest { group, topic, partition, changes }
    ChangedJob { offset, action, is_forced, letter }
    RedrivenLetter { topic, partition, offset, covers_from, time, attempts, checksum }
    ChangeJobsResponse { outcomes }
    ExportQueueRequest { group }
    ExportQueueResponse { partitions }
    ExportedPartition { topic, partition, start, entries }
    DescribeTiersRequest { names }
    DescribeTiersResponse { topics }
    TieredTopic { topic, name, partitions }
    TieredPartition {
        partition, leader_epoch, log_start, local_start, remote_end, saved_end, remote_bytes,
        backlog_bytes, backlog_ms, transaction, problem,
    }
    BlockingTransaction { producer, first_offset }
    DescribeRemoteRequest {}
    DescribeRemoteResponse {
        broker, url, state, problem, newest_catalog, own_catalog, awaiting_topics, sweep, hold_end,
    }
    DescribedCatalog { name, time }
    DescribedSweep { time, deleted_objects, missing_objects, unknown_folders, problem, spared_objects }
    VerifyRemoteRequest { topic, partition, from, records }
    VerifyRemoteResponse { next, objects, bytes, damaged }
    DamagedObject { key, start, end, problem }
    AttachRemoteRequest { take_over, ignore_catalog, discard_local, validate_only, catalog }
    AttachRemoteResponse {
        catalog, is_changed, is_adopted, partitions, created_topics, skipped_topics, replaced,
        hidden, restored_schemas, hold_ms, warnings,
    }
    HiddenRecords { topic, partition, start, end, cause }
    ListCatalogsRequest { before }
    ListCatalogsResponse { catalogs, next, damaged_schemas }
    ListedCatalog { name, time, topics, problem }
    ReplacedRecords { topic, partition, start, end }
    CallRegistryRequest { method, path, body }
    CallRegistryResponse { status, body, error, leader }
    RegistryLeader { host, port }
    AppendMirroredRequest { partitions }
    MirroredPartition { topic, partition, leader_epoch, expected_end, fill_to, batches }
    AppendMirroredResponse { partitions }
    MirroredEnds { error, log_start, log_end, high_watermark, last_stable, unsaved_bytes }
    PromoteTopicsRequest { names }
    PromoteTopicsResponse { topics }
    PromotedTopic { name, error, end_epoch }
    CopyOffsetsRequest { group, is_queue, partitions }
    CopiedPartition {
        topic, partition, offset, metadata, replaced_offset, replaced_time, entries, entries_end,
    }
    CopyOffsetsResponse { topics }
    ReplicaFetchRequest {
        broker, broker_epoch, session, sequence, wait_ms_max, bytes_max, catch_up_bytes_max, topics,
        forgotten,
    }
    ReplicaFetchTopic { topic, partitions }
    ReplicaFetchPartition {
        partition, leader_epoch, last_epoch, last_checksum, log_start, log_end, synced_end,
        removed_tombstones_end, is_damaged,
    }
    ForgottenTopic { topic, partitions }
    ReplicaFetchResponse { session_lost, topics }
    ReplicaFetchedTopic { topic, partitions }
    ReplicaFetchedPartition {
        partition, error, contradicts, diverging, start_over, records, damaged,
    }
    ReplicaDamage { epoch, next, followers, high_watermark, tombstones_kept_from }
    ReplicaStart { at, state }
    ReplicaBatches { high_watermark, log_start, tombstones_kept_from, discarded_end, records }
    ReplicaSyncedRequest { broker, broker_epoch, topics }
    ReplicaSyncedTopic { topic, partitions }
    ReplicaSyncedPartition { partition, leader_epoch, synced_end }
    ReplicaSyncedResponse {}
    ReplicaReadRequest { broker, broker_epoch, topic, partition, leader_epoch, from, bytes_max }
    ReplicaReadResponse { records }
    ShardCallRequest { body }
    ShardCallResponse { body }
    ClusterCallRequest { body }
    ClusterCallResponse { body }
    ProbeRequest {}
    ProbeResponse { incarnation }
    Pattern { resource, kind, name }
    Acl { user, host, pattern, operation, permission }
    AclFilter { user, host, resource, name, pattern, operation, permission }
    ScramCredential { hash, iterations, salt, stored_key, server_key }
    QuotaEntity { user, client_id }
    Quota { entity, key, value }
    DescribeAccessRequest { users, acls, quotas }
    DescribeAccessResponse { users, acls, quotas }
    DescribedUser { name, credentials }
    DescribedCredential { hash, iterations }
    AlterAccessRequest { changes, validate_only }
    AlterAccessResponse { removed_acls, metadata_index }
    ExplainAccessRequest { user, host, operation, resource, name }
    ExplainAccessResponse { allowed, super_user, acl }
    ExportAccessRequest {}
    ExportAccessResponse { records }
    SecurityStatusRequest {}
    SecurityStatusResponse {
        broker, caller, metadata_index, access_mode, tls_mode, has_secret, has_previous_secret,
        listeners, clients, denials, is_incomplete,
    }
    ListenerSecurity { name, address, tls_mode, logins, certificate_expires }
    SeenClient { user, host, client_name, tls, connections, last_seen }
    SeenDenial { user, operation, resource, count, last_seen }
}

/// Encodes and decodes one random request and response of each kind.
fn round_trip<R>(seed: u64)
where
    R: Request + Sample + PartialEq + Debug,
    R::Response: Sample + PartialEq + Debug,
{
    let rng = &mut Rng::with_seed(seed);
    let mut header = RequestHeader::sample(rng);
    let request = R::sample(rng);
    // Older versions omit fields.
    header.version = header.version.max(R::API.range().version_max);
    let mut answer = ResponseHeader::sample(rng);
    let failed = answer.clone();
    answer.error = None;
    let response = R::Response::sample(rng);

    let mut frames = FrameReader::new(usize::MAX);
    let mut sent = request_frame(&header, &request);
    sent.extend(response_frame(&answer, Some(&response)));
    if failed.error.is_some() {
        sent.extend(error_frame(&failed));
    }
    for chunk in sent {
        assert!(!chunk.is_empty());
        frames.buffer().extend_from_slice(&chunk);
    }
    let mut next = || frames.next_frame().unwrap().unwrap();

    let (found, body) = decode_request_header(next()).unwrap();
    assert_eq!(found, header, "{:?}, seed {seed}", R::API);
    assert_eq!(decode_body::<R>(body), Ok(request), "{:?}, seed {seed}", R::API);
    let (found, body) = decode_response_header(next()).unwrap();
    assert_eq!(found, answer, "{:?}, seed {seed}", R::API);
    assert_eq!(decode_body::<R::Response>(body), Ok(response), "{:?}, seed {seed}", R::API);
    if failed.error.is_some() {
        let (found, body) = decode_response_header(next()).unwrap();
        assert_eq!(found, failed, "{:?}, seed {seed}", R::API);
        assert_eq!(body.remaining(), 0);
    }
    assert_eq!(frames.buffered_bytes(), 0);
}

#[test]
fn random_messages_round_trip() {
    for api in Api::ALL {
        for seed in 0..ROUNDS {
            with_native_request!(api, R => round_trip::<R>(seed));
        }
    }
}

/// The size of the smallest encoded value. Limits of array counts depend on it.
fn fewest_bytes<T: Wire + Sample>() {
    for seed in 0..100 {
        let mut writer = thalweg_protocol::codec::Writer::new();
        T::sample(&mut Rng::with_seed(seed)).encode(&mut writer);
        let name = std::any::type_name::<T>();
        assert!(writer.len() >= T::BYTES_MIN, "{name}, seed {seed}: {} bytes", writer.len());
    }
}

#[test]
fn minimum_sizes_are_correct() {
    fewest_bytes::<RequestHeader>();
    fewest_bytes::<ResponseHeader>();
    fewest_bytes::<Tags>();
    fewest_bytes::<ProduceTopic>();
    fewest_bytes::<FetchedPartition>();
    fewest_bytes::<ReplicaFetchPartition>();
    fewest_bytes::<ReplicaFetchedPartition>();
    fewest_bytes::<DescribedTopic>();
    fewest_bytes::<OffsetQuery>();
    fewest_bytes::<Acl>();
    fewest_bytes::<AclFilter>();
    fewest_bytes::<AccessChange>();
    fewest_bytes::<Quota>();
    fewest_bytes::<ScramCredential>();
    fewest_bytes::<Vec<String>>();
    fewest_bytes::<Option<EpochEnd>>();
}
