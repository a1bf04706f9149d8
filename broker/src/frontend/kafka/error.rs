//! The only table from Thalweg's error codes to Kafka's.
//!
//! Clients treat a code differently in each API: one that the Java consumer does not expect in a
//! fetch response makes it throw. So a function such as `in_produce` has the exceptions of one
//! family of APIs, and `general` applies where that function returns `None`.

mod transactions;

use thalweg_protocol::ErrorCode;
use thalweg_protocol::access::ResourceKind;
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_service::api::{Failure, Hint};

use self::transactions::in_transactions;

/// Logs an internal error under a number, and gives the client that number instead of details.
pub(super) fn report_internal(failure: Failure) -> Failure {
    if failure.code != ErrorCode::Internal {
        return failure;
    }
    let number = fastrand::u32(..);
    tracing::error!(number, error = %failure, "internal error");
    let message = format!("internal error {number}; the log of the broker explains it");
    Failure::new(failure.code, message)
}

/// The code of an entry in a response of `api`.
pub(super) fn error_code<T>(api: ApiKey, result: &Result<T, Failure>) -> kafka::ErrorCode {
    result.as_ref().err().map_or(kafka::ErrorCode::NONE, |failure| kafka_error(api, failure))
}

/// Kafka's code for a failure in a response of `api`.
pub(super) fn kafka_error(api: ApiKey, failure: &Failure) -> kafka::ErrorCode {
    match failure.hint {
        Hint::Denied(ResourceKind::Topic) => kafka::ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        Hint::Denied(ResourceKind::Group) => kafka::ErrorCode::GROUP_AUTHORIZATION_FAILED,
        Hint::Denied(ResourceKind::TransactionalId) => {
            kafka::ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED
        }
        Hint::Denied(_) => kafka::ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        _ => from_code(api, failure.code),
    }
}

/// The code of a partition in a response to a share consumer. `api` is `Fetch` for its records,
/// because Java throws on the same codes as there, and `ShareAcknowledge` for its acknowledgements.
pub(super) fn share_partition_error(api: ApiKey, failure: &Failure) -> kafka::ErrorCode {
    match failure.code {
        ErrorCode::UnknownTopic => kafka::ErrorCode::UNKNOWN_TOPIC_ID,
        // The request names no leader epoch: this broker is about to begin or to end its
        // leadership.
        ErrorCode::FencedLeaderEpoch
        | ErrorCode::UnknownLeaderEpoch
        | ErrorCode::LeaderNotAvailable => kafka::ErrorCode::NOT_LEADER_OR_FOLLOWER,
        _ => kafka_error(api, failure),
    }
}

fn from_code(api: ApiKey, code: ErrorCode) -> kafka::ErrorCode {
    let special = match api {
        ApiKey::Produce => in_produce(code),
        ApiKey::Fetch => Some(in_fetch(code)),
        ApiKey::ListOffsets | ApiKey::OffsetForLeaderEpoch => in_offsets(code),
        ApiKey::InitProducerId => in_producer_ids(code),
        ApiKey::AddPartitionsToTxn
        | ApiKey::AddOffsetsToTxn
        | ApiKey::EndTxn
        | ApiKey::TxnOffsetCommit
        | ApiKey::DescribeTransactions => in_transactions(api, code),
        // The only code after which Java asks again.
        ApiKey::ListTransactions if code.is_retriable() => {
            Some(kafka::ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
        }
        ApiKey::Metadata => in_metadata(code),
        // The offset is the only value in the request that may be invalid.
        ApiKey::DeleteRecords if code == ErrorCode::InvalidRequest => {
            Some(kafka::ErrorCode::OFFSET_OUT_OF_RANGE)
        }
        // The request names a mechanism that the broker does not have.
        ApiKey::AlterUserScramCredentials if code == ErrorCode::AuthenticationFailed => {
            Some(kafka::ErrorCode::UNSUPPORTED_SASL_MECHANISM)
        }
        // The level is invalid, or a broker is away or of an earlier release.
        ApiKey::UpdateFeatures
            if matches!(code, ErrorCode::InvalidRequest | ErrorCode::UnsupportedVersion) =>
        {
            Some(kafka::ErrorCode::INVALID_UPDATE_VERSION)
        }
        ApiKey::OffsetCommit
        | ApiKey::OffsetFetch
        | ApiKey::FindCoordinator
        | ApiKey::JoinGroup
        | ApiKey::Heartbeat
        | ApiKey::LeaveGroup
        | ApiKey::SyncGroup
        | ApiKey::DescribeGroups
        | ApiKey::ListGroups
        | ApiKey::DeleteGroups
        | ApiKey::OffsetDelete
        | ApiKey::ConsumerGroupHeartbeat
        | ApiKey::ConsumerGroupDescribe
        | ApiKey::ShareGroupHeartbeat
        | ApiKey::ShareGroupDescribe
        | ApiKey::DescribeShareGroupOffsets
        | ApiKey::AlterShareGroupOffsets
        | ApiKey::DeleteShareGroupOffsets => in_groups(api, code),
        _ => None,
    };
    special.unwrap_or_else(|| general(code))
}

/// Replaces a code that is newer than this version of `api`. Clients give up on a code that they do
/// not know.
pub(super) fn known_in(api: ApiKey, version: i16, code: kafka::ErrorCode) -> kafka::ErrorCode {
    match (api, version, code) {
        (ApiKey::Produce, ..4, kafka::ErrorCode::KAFKA_STORAGE_ERROR)
        | (ApiKey::Fetch, ..6, kafka::ErrorCode::KAFKA_STORAGE_ERROR)
        | (ApiKey::ListOffsets, ..3, kafka::ErrorCode::KAFKA_STORAGE_ERROR) => {
            kafka::ErrorCode::NOT_LEADER_OR_FOLLOWER
        }
        (ApiKey::ListOffsets, ..5, kafka::ErrorCode::OFFSET_NOT_AVAILABLE)
        | (ApiKey::OffsetForLeaderEpoch, ..3, kafka::ErrorCode::OFFSET_NOT_AVAILABLE) => {
            kafka::ErrorCode::LEADER_NOT_AVAILABLE
        }
        (ApiKey::OffsetCommit, ..9, kafka::ErrorCode::STALE_MEMBER_EPOCH) => {
            kafka::ErrorCode::ILLEGAL_GENERATION
        }
        (ApiKey::InitProducerId, ..4, kafka::ErrorCode::PRODUCER_FENCED)
        | (
            ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::EndTxn,
            ..2,
            kafka::ErrorCode::PRODUCER_FENCED,
        ) => kafka::ErrorCode::INVALID_PRODUCER_EPOCH,
        (ApiKey::Produce, ..11, kafka::ErrorCode::TRANSACTION_ABORTABLE)
        | (ApiKey::TxnOffsetCommit, ..4, kafka::ErrorCode::TRANSACTION_ABORTABLE) => {
            kafka::ErrorCode::INVALID_TXN_STATE
        }
        (ApiKey::TxnOffsetCommit, ..2, kafka::ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) => {
            kafka::ErrorCode::COORDINATOR_NOT_AVAILABLE
        }
        _ => code,
    }
}

fn in_produce(code: ErrorCode) -> Option<kafka::ErrorCode> {
    if planted(Defect::RepeatInvalidBatches) {
        let is_invalid = code == ErrorCode::InvalidRecord;
        if is_invalid {
            return Some(kafka::ErrorCode::CORRUPT_MESSAGE);
        }
    }
    Some(match code {
        // Nothing was stored, and every client tries again. The message names the cause, because
        // librdkafka gives up after Kafka's codes for limits.
        ErrorCode::Overloaded
        | ErrorCode::TooManyProducers
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::ConcurrentTransactions => kafka::ErrorCode::NOT_ENOUGH_REPLICAS,
        // The coordinator has refused the first batch of a transaction. Producers ask it whether
        // they can go on.
        ErrorCode::ProducerFenced => kafka::ErrorCode::INVALID_PRODUCER_EPOCH,
        // Clients repeat the batch after those before it.
        ErrorCode::UnknownProducer => kafka::ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
        // The only number in the request that may have no meaning.
        ErrorCode::MalformedRequest => kafka::ErrorCode::INVALID_REQUIRED_ACKS,
        // Internal topics.
        ErrorCode::NotAuthorized => kafka::ErrorCode::INVALID_TOPIC_EXCEPTION,
        _ => return None,
    })
}

/// The Java consumer throws on any code that is not in this function.
fn in_fetch(code: ErrorCode) -> kafka::ErrorCode {
    match code {
        // An empty entry, with a throttle time: the client fetches again after it.
        ErrorCode::TimedOut | ErrorCode::Overloaded | ErrorCode::OutcomeUnknown => {
            kafka::ErrorCode::NONE
        }
        // The response has the offset from which to continue.
        ErrorCode::LogTruncated => kafka::ErrorCode::NONE,
        ErrorCode::OffsetOutOfRange => kafka::ErrorCode::OFFSET_OUT_OF_RANGE,
        ErrorCode::Corrupt => kafka::ErrorCode::CORRUPT_MESSAGE,
        ErrorCode::UnknownTopic | ErrorCode::UnknownPartition => {
            kafka::ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        }
        ErrorCode::NotLeader | ErrorCode::LeaderNotAvailable | ErrorCode::ShuttingDown => {
            kafka::ErrorCode::NOT_LEADER_OR_FOLLOWER
        }
        ErrorCode::NotAuthorized => kafka::ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        ErrorCode::StorageFull | ErrorCode::StorageOffline => kafka::ErrorCode::KAFKA_STORAGE_ERROR,
        ErrorCode::FencedLeaderEpoch => kafka::ErrorCode::FENCED_LEADER_EPOCH,
        ErrorCode::UnknownLeaderEpoch => kafka::ErrorCode::UNKNOWN_LEADER_EPOCH,
        _ => kafka::ErrorCode::UNKNOWN_SERVER_ERROR,
    }
}

fn in_offsets(code: ErrorCode) -> Option<kafka::ErrorCode> {
    Some(match code {
        // Clients ask again, and keep the leader that they know.
        ErrorCode::TimedOut | ErrorCode::Overloaded | ErrorCode::LeaderNotAvailable => {
            kafka::ErrorCode::OFFSET_NOT_AVAILABLE
        }
        ErrorCode::NotAuthorized => kafka::ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        _ => return None,
    })
}

fn in_producer_ids(code: ErrorCode) -> Option<kafka::ErrorCode> {
    // Clients ask again. After other codes that allow this, they first look for a coordinator,
    // which only transactions have. sarama stops after CONCURRENT_TRANSACTIONS.
    let asks_again = code.is_retriable() && code != ErrorCode::NotCoordinator;
    asks_again.then_some(kafka::ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
}

fn in_metadata(code: ErrorCode) -> Option<kafka::ErrorCode> {
    // A missing topic could not be created in time. Some clients, such as sarama, ask again only
    // after this code.
    let is_brief = matches!(
        code,
        ErrorCode::TimedOut
            | ErrorCode::OutcomeUnknown
            | ErrorCode::Overloaded
            | ErrorCode::NotController
            | ErrorCode::ShuttingDown
    );
    is_brief.then_some(kafka::ErrorCode::LEADER_NOT_AVAILABLE)
}

fn in_groups(api: ApiKey, code: ErrorCode) -> Option<kafka::ErrorCode> {
    Some(match code {
        ErrorCode::ShuttingDown | ErrorCode::NotLeader => kafka::ErrorCode::NOT_COORDINATOR,
        ErrorCode::NotAuthorized => kafka::ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ErrorCode::GroupKind if api == ApiKey::JoinGroup => {
            kafka::ErrorCode::INCONSISTENT_GROUP_PROTOCOL
        }
        // Members of the other kind have taken over the group. Otherwise the Java client would go
        // on reading.
        ErrorCode::GroupKind if is_from_member(api) => kafka::ErrorCode::UNKNOWN_MEMBER_ID,
        // The Java consumer stops if it gets another code here.
        ErrorCode::CoordinatorLoading if api == ApiKey::SyncGroup => {
            kafka::ErrorCode::REBALANCE_IN_PROGRESS
        }
        // The client is no member, and the group has some.
        ErrorCode::GroupNotEmpty if api == ApiKey::OffsetCommit => {
            kafka::ErrorCode::UNKNOWN_MEMBER_ID
        }
        // Clients commit again with their next epoch, and join again if they have none.
        ErrorCode::FencedMemberEpoch
            if matches!(api, ApiKey::OffsetCommit | ApiKey::OffsetFetch) =>
        {
            kafka::ErrorCode::STALE_MEMBER_EPOCH
        }
        ErrorCode::GroupNotEmpty if api == ApiKey::OffsetDelete => {
            kafka::ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC
        }
        ErrorCode::InstanceInUse if api != ApiKey::ConsumerGroupHeartbeat => {
            kafka::ErrorCode::FENCED_INSTANCE_ID
        }
        ErrorCode::UnstableOffsets if api == ApiKey::OffsetFetch => {
            kafka::ErrorCode::UNSTABLE_OFFSET_COMMIT
        }
        // Before release 3.9, the Java consumer stops if it gets COORDINATOR_NOT_AVAILABLE for its
        // offsets.
        _ if is_away(code) && api == ApiKey::OffsetFetch => kafka::ErrorCode::NOT_COORDINATOR,
        _ if is_away(code) => kafka::ErrorCode::COORDINATOR_NOT_AVAILABLE,
        _ => return None,
    })
}

/// Whether the coordinator cannot respond now, for a reason that clients know no code for.
const fn is_away(code: ErrorCode) -> bool {
    let has_code = matches!(
        code,
        ErrorCode::UnknownTopic
            | ErrorCode::UnknownPartition
            | ErrorCode::CoordinatorLoading
            | ErrorCode::NotCoordinator
    );
    code.is_retriable() && !has_code
}

/// Whether only members of a classic group send such requests.
fn is_from_member(api: ApiKey) -> bool {
    matches!(api, ApiKey::SyncGroup | ApiKey::Heartbeat | ApiKey::LeaveGroup | ApiKey::OffsetCommit)
}

/// The codes with the same meaning everywhere.
#[expect(clippy::too_many_lines, reason = "a flat table")]
fn general(code: ErrorCode) -> kafka::ErrorCode {
    match code {
        ErrorCode::MalformedRequest
        | ErrorCode::InvalidRequest
        | ErrorCode::HandshakeRequired
        | ErrorCode::NotMirror
        | ErrorCode::UnexpectedEnd
        | ErrorCode::OffsetConflict
        | ErrorCode::TooManyErasures
        | ErrorCode::ChecksUnfinished => kafka::ErrorCode::INVALID_REQUEST,
        ErrorCode::UnsupportedVersion => kafka::ErrorCode::UNSUPPORTED_VERSION,
        ErrorCode::AuthenticationFailed | ErrorCode::AuthenticationRequired => {
            kafka::ErrorCode::SASL_AUTHENTICATION_FAILED
        }
        ErrorCode::NotAuthorized => kafka::ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        ErrorCode::TimedOut
        | ErrorCode::OutcomeUnknown
        | ErrorCode::Overloaded
        | ErrorCode::TooManyConnections => kafka::ErrorCode::REQUEST_TIMED_OUT,
        ErrorCode::UnknownTopic | ErrorCode::UnknownPartition => {
            kafka::ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        }
        ErrorCode::TopicExists => kafka::ErrorCode::TOPIC_ALREADY_EXISTS,
        ErrorCode::InvalidTopicName => kafka::ErrorCode::INVALID_TOPIC_EXCEPTION,
        ErrorCode::InvalidConfig => kafka::ErrorCode::INVALID_CONFIG,
        ErrorCode::InvalidPartitions | ErrorCode::TooManyPartitions => {
            kafka::ErrorCode::INVALID_PARTITIONS
        }
        ErrorCode::InvalidReplicationFactor => kafka::ErrorCode::INVALID_REPLICATION_FACTOR,
        ErrorCode::InvalidPlacement => kafka::ErrorCode::INVALID_REPLICA_ASSIGNMENT,
        ErrorCode::NotLeader | ErrorCode::ShuttingDown => kafka::ErrorCode::NOT_LEADER_OR_FOLLOWER,
        ErrorCode::FencedLeaderEpoch => kafka::ErrorCode::FENCED_LEADER_EPOCH,
        ErrorCode::UnknownLeaderEpoch => kafka::ErrorCode::UNKNOWN_LEADER_EPOCH,
        ErrorCode::LeaderNotAvailable => kafka::ErrorCode::LEADER_NOT_AVAILABLE,
        ErrorCode::NotEnoughReplicas | ErrorCode::TooManyProducers => {
            kafka::ErrorCode::NOT_ENOUGH_REPLICAS
        }
        ErrorCode::NotEnoughReplicasAfterAppend => {
            kafka::ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        }
        ErrorCode::NotController => kafka::ErrorCode::NOT_CONTROLLER,
        ErrorCode::OffsetOutOfRange | ErrorCode::OffsetBeyondEnd | ErrorCode::LogTruncated => {
            kafka::ErrorCode::OFFSET_OUT_OF_RANGE
        }
        ErrorCode::Corrupt | ErrorCode::CorruptBatch => kafka::ErrorCode::CORRUPT_MESSAGE,
        ErrorCode::BatchTooLarge => kafka::ErrorCode::MESSAGE_TOO_LARGE,
        ErrorCode::InvalidTimestamp => kafka::ErrorCode::INVALID_TIMESTAMP,
        ErrorCode::UnsupportedCodec => kafka::ErrorCode::UNSUPPORTED_COMPRESSION_TYPE,
        ErrorCode::OutOfOrderSequence => kafka::ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
        // Clients count it as success.
        ErrorCode::DuplicateSequence => kafka::ErrorCode::DUPLICATE_SEQUENCE_NUMBER,
        ErrorCode::FencedProducerEpoch => kafka::ErrorCode::INVALID_PRODUCER_EPOCH,
        ErrorCode::UnknownProducer => kafka::ErrorCode::UNKNOWN_PRODUCER_ID,
        ErrorCode::InvalidRecord => kafka::ErrorCode::INVALID_RECORD,
        ErrorCode::StorageFull | ErrorCode::StorageOffline => kafka::ErrorCode::KAFKA_STORAGE_ERROR,
        ErrorCode::CoordinatorLoading => kafka::ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::NotCoordinator => kafka::ErrorCode::NOT_COORDINATOR,
        ErrorCode::UnknownMember | ErrorCode::NotOwned => kafka::ErrorCode::UNKNOWN_MEMBER_ID,
        ErrorCode::FencedMemberEpoch => kafka::ErrorCode::FENCED_MEMBER_EPOCH,
        ErrorCode::StaleMemberEpoch => kafka::ErrorCode::STALE_MEMBER_EPOCH,
        ErrorCode::UnknownGroup | ErrorCode::GroupKind => kafka::ErrorCode::GROUP_ID_NOT_FOUND,
        ErrorCode::GroupNotEmpty => kafka::ErrorCode::NON_EMPTY_GROUP,
        ErrorCode::InvalidGroup => kafka::ErrorCode::INVALID_GROUP_ID,
        ErrorCode::GroupFull | ErrorCode::TooManyGroups => kafka::ErrorCode::GROUP_MAX_SIZE_REACHED,
        ErrorCode::OffsetMetadataTooLarge => kafka::ErrorCode::OFFSET_METADATA_TOO_LARGE,
        ErrorCode::InvalidPattern => kafka::ErrorCode::INVALID_REGULAR_EXPRESSION,
        ErrorCode::InstanceInUse => kafka::ErrorCode::UNRELEASED_INSTANCE_ID,
        ErrorCode::IllegalGeneration => kafka::ErrorCode::ILLEGAL_GENERATION,
        ErrorCode::RebalanceInProgress => kafka::ErrorCode::REBALANCE_IN_PROGRESS,
        ErrorCode::InvalidSessionTimeout => kafka::ErrorCode::INVALID_SESSION_TIMEOUT,
        ErrorCode::ProducerFenced => kafka::ErrorCode::PRODUCER_FENCED,
        ErrorCode::UnknownTransactionalId => kafka::ErrorCode::INVALID_PRODUCER_ID_MAPPING,
        ErrorCode::InvalidTransactionState => kafka::ErrorCode::INVALID_TXN_STATE,
        ErrorCode::TransactionAbortable => kafka::ErrorCode::TRANSACTION_ABORTABLE,
        ErrorCode::ConcurrentTransactions => kafka::ErrorCode::CONCURRENT_TRANSACTIONS,
        ErrorCode::CoordinatorNotAvailable | ErrorCode::TooManyTransactionalIds => {
            kafka::ErrorCode::COORDINATOR_NOT_AVAILABLE
        }
        ErrorCode::InvalidTransactionTimeout => kafka::ErrorCode::INVALID_TRANSACTION_TIMEOUT,
        ErrorCode::UnstableOffsets => kafka::ErrorCode::UNSTABLE_OFFSET_COMMIT,
        ErrorCode::LockLost => kafka::ErrorCode::INVALID_RECORD_STATE,
        ErrorCode::SecurityDisabled => kafka::ErrorCode::SECURITY_DISABLED,
        ErrorCode::UnknownUser => kafka::ErrorCode::RESOURCE_NOT_FOUND,
        ErrorCode::UserExists => kafka::ErrorCode::DUPLICATE_RESOURCE,
        ErrorCode::InvalidCredential => kafka::ErrorCode::UNACCEPTABLE_CREDENTIAL,
        ErrorCode::TlsRequired
        | ErrorCode::AccessLimit
        | ErrorCode::ReadOnlyMirror
        | ErrorCode::PolicyViolation
        | ErrorCode::TopicProtected => kafka::ErrorCode::POLICY_VIOLATION,
        _ => kafka::ErrorCode::UNKNOWN_SERVER_ERROR,
    }
}

#[cfg(test)]
mod tests;
