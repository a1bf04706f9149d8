//! Encodes responses about the records of partitions.

use bytes::Bytes;
use thalweg_protocol::native::{self, EpochEnd, LeaderHint};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};

use super::fields::{error, split};
use crate::api::{
    Failure, Hint, compact_topics, delete_records, fetch, leader_epoch, list_offsets, produce,
};
use crate::frontend::native::by_topic::by_topic;

const fn leader(hint: Hint) -> Option<LeaderHint> {
    match hint {
        Hint::Leader(leader, leader_epoch) => Some(LeaderHint { leader, leader_epoch }),
        _ => None,
    }
}

pub(super) fn produced(response: produce::Response) -> native::ProduceResponse {
    let topics = by_topic(
        response.items,
        |at, outcome| match outcome {
            Ok(appended) => native::ProducedPartition {
                partition: at.partition,
                error: None,
                base_offset: appended.base_offset,
                log_append_time: appended.log_append_time,
                log_start: appended.log_start,
                leader: None,
            },
            Err(failure) => native::ProducedPartition {
                partition: at.partition,
                leader: leader(failure.hint),
                error: Some(error(failure)),
                base_offset: Offset::NONE,
                log_append_time: TimestampMs::NONE,
                log_start: Offset::NONE,
            },
        },
        |topic, partitions| native::ProducedTopic { topic, partitions },
    );
    native::ProduceResponse { topics }
}

pub(super) fn fetched(response: fetch::Response) -> native::FetchResponse {
    let topics = by_topic(
        response.items,
        |at, outcome| match outcome {
            Ok(fetched) => native::FetchedPartition {
                partition: at.partition,
                error: None,
                high_watermark: fetched.high_watermark,
                log_start: fetched.log_start,
                next_good: Offset::NONE,
                diverging: None,
                leader: None,
                records: fetched.into_records(),
            },
            Err(failure) => fetch_failed(at, failure),
        },
        |topic, partitions| native::FetchedTopic { topic, partitions },
    );
    native::FetchResponse { topics }
}

fn fetch_failed(at: TopicPartition, failure: Failure) -> native::FetchedPartition {
    let (log_start, high_watermark) = match failure.hint {
        Hint::Range(log_start, high_watermark) => (log_start, high_watermark),
        _ => (Offset::NONE, Offset::NONE),
    };
    native::FetchedPartition {
        partition: at.partition,
        high_watermark,
        log_start,
        next_good: match failure.hint {
            Hint::NextGood(offset) => offset,
            _ => Offset::NONE,
        },
        diverging: match failure.hint {
            Hint::Diverging(epoch, end) => Some(EpochEnd { epoch, end }),
            _ => None,
        },
        leader: leader(failure.hint),
        error: Some(error(failure)),
        records: Bytes::new(),
    }
}

pub(super) fn listed(response: list_offsets::Response) -> native::ListOffsetsResponse {
    let topics = by_topic(
        response.items,
        |at, outcome| {
            let (found, failed) = split(outcome);
            native::ListedPartition {
                partition: at.partition,
                error: failed,
                offset: found.map_or(Offset::NONE, |found| found.offset),
                timestamp: found.map_or(TimestampMs::NONE, |found| found.timestamp),
                leader_epoch: found.map_or(LeaderEpoch::UNCHECKED, |found| found.leader_epoch),
            }
        },
        |topic, partitions| native::ListedTopic { topic, partitions },
    );
    native::ListOffsetsResponse { topics }
}

pub(super) fn epoch_ends(response: leader_epoch::Response) -> native::LeaderEpochResponse {
    let topics = by_topic(
        response.items,
        |at, outcome| {
            let (found, failed) = split(outcome);
            native::PartitionEpochEnd {
                partition: at.partition,
                error: failed,
                found: found.flatten().map(|(epoch, end)| EpochEnd { epoch, end }),
            }
        },
        |topic, partitions| native::TopicEpochEnds { topic, partitions },
    );
    native::LeaderEpochResponse { topics }
}

pub(super) fn deleted(response: delete_records::Response) -> native::DeleteRecordsResponse {
    let topics = by_topic(
        response.items,
        |at, outcome| {
            let (log_start, failed) = split(outcome);
            native::DeletedRecordsPartition {
                partition: at.partition,
                error: failed,
                log_start: log_start.unwrap_or(Offset::NONE),
            }
        },
        |topic, partitions| native::DeletedRecordsTopic { topic, partitions },
    );
    native::DeleteRecordsResponse { topics }
}

pub(super) fn compacted(response: compact_topics::Response) -> native::CompactTopicsResponse {
    let topics = by_topic(
        response.items,
        |at, outcome| {
            let (log, failed) = split(outcome);
            let (bytes, standing) = log.map_or_else(Default::default, |log| {
                ((log.cleaned_end, log.clean_bytes, log.dirty_bytes), log.standing)
            });
            let (cleaned_end, clean_bytes, dirty_bytes) = bytes;
            native::CompactedPartition {
                partition: at.partition,
                cleaned_end: if failed.is_some() { Offset::NONE } else { cleaned_end },
                error: failed,
                waits: standing.is_asked,
                runs: standing.runs,
                clean_bytes,
                dirty_bytes,
                before_bytes: standing.before_bytes,
                after_bytes: standing.after_bytes,
                failure: standing.failure,
            }
        },
        |topic, partitions| native::CompactedTopic { topic, partitions },
    );
    native::CompactTopicsResponse { topics }
}
