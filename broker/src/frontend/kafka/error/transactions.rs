//! The codes in responses of transaction coordinators, and in those to offsets of transactions.
//!
//! No failure becomes `REQUEST_TIMED_OUT` here. After an `EndTxn` with that code, sarama, aiokafka and Java 3.0 stop, and
//! librdkafka asks for an abort although the commit may have succeeded.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::kafka::{self, ApiKey};

use super::is_away;

pub(super) fn in_transactions(api: ApiKey, code: ErrorCode) -> Option<kafka::ErrorCode> {
    let special = match api {
        ApiKey::TxnOffsetCommit => in_offset_commit(code),
        ApiKey::DescribeTransactions => in_description(code),
        _ => in_change(code),
    };
    special.or(match code {
        ErrorCode::ShuttingDown | ErrorCode::NotLeader => Some(kafka::ErrorCode::NOT_COORDINATOR),
        _ if is_away(code) => Some(kafka::ErrorCode::COORDINATOR_NOT_AVAILABLE),
        _ => None,
    })
}

/// In the requests that add to a transaction or end it.
const fn in_change(code: ErrorCode) -> Option<kafka::ErrorCode> {
    Some(match code {
        // Clients ask the same coordinator again.
        ErrorCode::TimedOut | ErrorCode::ConcurrentTransactions => {
            kafka::ErrorCode::CONCURRENT_TRANSACTIONS
        }
        // Internal topics.
        ErrorCode::NotAuthorized => kafka::ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        _ => return None,
    })
}

const fn in_offset_commit(code: ErrorCode) -> Option<kafka::ErrorCode> {
    Some(match code {
        ErrorCode::ProducerFenced => kafka::ErrorCode::INVALID_PRODUCER_EPOCH,
        // Producers abort and go on only after the codes of classic groups.
        ErrorCode::StaleMemberEpoch | ErrorCode::FencedMemberEpoch | ErrorCode::UnknownGroup => {
            kafka::ErrorCode::ILLEGAL_GENERATION
        }
        ErrorCode::GroupKind | ErrorCode::GroupNotEmpty => kafka::ErrorCode::UNKNOWN_MEMBER_ID,
        ErrorCode::InstanceInUse => kafka::ErrorCode::FENCED_INSTANCE_ID,
        _ => return None,
    })
}

const fn in_description(code: ErrorCode) -> Option<kafka::ErrorCode> {
    match code {
        ErrorCode::UnknownTransactionalId => Some(kafka::ErrorCode::TRANSACTIONAL_ID_NOT_FOUND),
        _ => None,
    }
}
