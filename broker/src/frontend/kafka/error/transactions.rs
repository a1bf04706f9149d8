//! The codes in responses of transaction coordinators, and in those to offsets of transactions.
//!
//! No failure becomes `REQUEST_TIMED_OUT` here. After an `EndTxn` with that code, sarama, aiokafka
//! and Java 3.0 stop, and librdkafka asks for an abort although the commit may have succeeded.
//!
//! The table has Kafka's error numbers as clients see them, including the work of the parent
//! module, which handles Produce, `InitProducerId` and older versions.
//!
//! | situation | Produce | `TxnOffsetCommit` | `InitProducerId` | `AddPartitionsToTxn`, `AddOffsetsToTxn`, `EndTxn` |
//! |---|---|---|---|---|
//! | the producer is fenced, or its transaction has timed out | 47 | 47 | 90; 47 before version 4 | 90; 47 before version 2 |
//! | the transactional id or the producer id is unknown | 49 | 49 | another producer id counts as fenced | 49; 48 for a commit, after which Flink goes on |
//! | the partition or group was not added, or the batch repeats one of an ended transaction | 120; 48 before version 11 | 120; 48 before version 4 | | |
//! | a commit after an abort, or the reverse | | | | 48; as fenced if the first end has raised the epoch |
//! | the timeout is not positive, or above the limit | | | 50 | |
//! | too many partitions and groups | 42 | 42 | | 42 |
//! | too many ids | | | 14 | |
//! | too many producers in a partition | 19; the message names the limit | | | |
//! | the previous transaction has not ended within 5 s | 19 | 15 | 14 | 51 |
//! | the coordinator has moved, or is loading | 19 | 16 or 14; 15 instead of 14 before version 2 | 16 or 14 | 16 or 14 |
//! | the member is no longer current | | 22, 25 or 82 | | |
//! | no right to write to the transactional id | 53 | 53 | 53 | 53 |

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
