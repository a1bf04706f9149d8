//! Translates requests about the records of partitions.

use std::time::Duration;

use bytes::Bytes;
use thalweg_partition::{Fetched, OffsetQuery, ReadFrom};
use thalweg_protocol::native::{self, EpochEnd, LeaderHint};
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_service::api::logs::{compact_topics, delete_records, leader_epoch, list_offsets};
use thalweg_service::api::native_fields::{error, split};
use thalweg_service::api::{Failure, Hint, fetch, produce};

use super::by_topic::by_topic;
use super::frames::RequestEffect;
use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::{Exchange, LogSlices, Reply, Typed, error_codes};

const fn leader(hint: Hint) -> Option<LeaderHint> {
    match hint {
        Hint::Leader(leader, leader_epoch) => Some(LeaderHint { leader, leader_epoch }),
        _ => None,
    }
}

impl Translate for native::ProduceRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let acks = match self.acks {
            native::Acks::None => produce::Acks::None,
            native::Acks::Leader => produce::Acks::Leader,
            native::Acks::All => produce::Acks::All,
        };
        let batch_count = self.topics.iter().map(|topic| topic.partitions.len()).sum();
        let mut items = Vec::with_capacity(batch_count);
        for topic in self.topics {
            items.extend(topic.partitions.into_iter().map(|partition| produce::ProduceItem {
                partition: TopicPartition::new(topic.topic, partition.partition),
                leader_epoch: partition.leader_epoch,
                records: partition.records,
            }));
        }
        let call = produce::Request {
            acks,
            idempotence: produce::Idempotence::Strict,
            transaction: self
                .transactional_id
                .map(|id| produce::ProduceTransaction { id, enlists: true }),
            items,
        };
        let encoder = context.encoder(RequestEffect::Change, produced);
        Decoded::Request(Exchange::Produce(Typed::new(call, encoder)))
    }
}

fn produced(response: produce::Response) -> Reply<native::ProduceResponse> {
    let codes = error_codes(&response.items);
    let topics = by_topic(
        response.items,
        |topic_partition, outcome| match outcome {
            Ok(appended) => native::ProducedPartition {
                partition: topic_partition.partition,
                error: None,
                base_offset: appended.base_offset,
                log_append_time: appended.log_append_time,
                log_start: appended.log_start,
                leader: None,
                refused_record: None,
            },
            Err(failure) => native::ProducedPartition {
                partition: topic_partition.partition,
                leader: leader(failure.hint),
                refused_record: refused_record(&failure),
                error: Some(error(failure)),
                base_offset: Offset::NONE,
                log_append_time: TimestampMs::NONE,
                log_start: Offset::NONE,
            },
        },
        |topic, partitions| native::ProducedTopic { topic, partitions },
    );
    Reply::new(codes, native::ProduceResponse { topics })
}

fn refused_record(failure: &Failure) -> Option<native::RefusedRecord> {
    Some(native::RefusedRecord {
        index: u32::try_from(*failure.records.first()?).ok()?,
        key_lacks_schema_id: failure.hint == Hint::KeyWithoutSchemaId,
        value_lacks_schema_id: failure.hint == Hint::ValueWithoutSchemaId,
    })
}

impl Translate for native::FetchRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let mut items = Vec::new();
        for topic in self.topics {
            items.extend(topic.partitions.into_iter().map(|partition| fetch::FetchItem {
                partition: TopicPartition::new(topic.topic, partition.partition),
                leader_epoch: partition.leader_epoch,
                last_epoch: partition.last_epoch,
                offset: partition.offset,
                bytes_max: size(partition.bytes_max),
                turn: 0,
                preferred_replica: None,
            }));
        }
        let call = fetch::Request {
            from: ReadFrom::Leader,
            isolation: self.isolation,
            rack: self.rack,
            accepts_gaps: false,
            accepts_empty_batches: true,
            at_least_one: true,
            wait_max: Duration::from_millis(u64::from(self.wait_ms_max)),
            bytes_min: size(self.bytes_min),
            bytes_max: size(self.bytes_max),
            items,
            session: None,
        };
        let encoder = context.encoder(RequestEffect::Read, fetched);
        Decoded::Request(Exchange::Fetch(Typed::new(call, encoder)))
    }
}

/// Converts a size in bytes. A size beyond `usize` means no limit.
fn size(bytes: u32) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

fn fetched(response: fetch::Response) -> Reply<native::FetchResponse> {
    let mut slices = LogSlices::default();
    let codes = error_codes(&response.items);
    let topics = by_topic(
        response.items,
        |topic_partition, outcome| match outcome {
            Ok(fetched) => fetch_succeeded(topic_partition, fetched, &mut slices),
            Err(failure) => fetch_failed(topic_partition, failure),
        },
        |topic, partitions| native::FetchedTopic { topic, partitions },
    );
    Reply::new(codes, native::FetchResponse { topics }).with_slices(slices)
}

fn fetch_succeeded(
    topic_partition: TopicPartition,
    mut fetched: Fetched,
    slices: &mut LogSlices,
) -> native::FetchedPartition {
    let aborted = std::mem::take(&mut fetched.aborted);
    native::FetchedPartition {
        partition: topic_partition.partition,
        error: None,
        high_watermark: fetched.high_watermark,
        log_start: fetched.log_start,
        next_good: Offset::NONE,
        diverging: None,
        leader: None,
        preferred_replica: fetched.preferred_replica,
        last_stable: Some(fetched.last_stable_offset),
        aborted,
        records: slices.add(fetched.into_records()),
    }
}

fn fetch_failed(topic_partition: TopicPartition, failure: Failure) -> native::FetchedPartition {
    let (log_start, high_watermark) = match failure.hint {
        Hint::Range(log_start, high_watermark) => (log_start, high_watermark),
        _ => (Offset::NONE, Offset::NONE),
    };
    native::FetchedPartition {
        partition: topic_partition.partition,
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
        preferred_replica: None,
        last_stable: None,
        aborted: Vec::new(),
        error: Some(error(failure)),
        records: Bytes::new(),
    }
}

impl Translate for native::ListOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let query = |query| match query {
            native::OffsetQuery::Earliest => OffsetQuery::Earliest,
            native::OffsetQuery::Latest => OffsetQuery::Latest,
            native::OffsetQuery::MaxTimestamp => OffsetQuery::MaxTimestamp,
            native::OffsetQuery::AtOrAfter(time) => OffsetQuery::RecordAtOrAfter(time),
        };
        let mut items = Vec::new();
        for topic in self.topics {
            items.extend(topic.partitions.into_iter().map(|partition| {
                list_offsets::ListOffsetsItem {
                    partition: TopicPartition::new(topic.topic, partition.partition),
                    leader_epoch: partition.leader_epoch,
                    query: query(partition.query),
                    from: ReadFrom::Leader,
                    isolation: self.isolation,
                }
            }));
        }
        context.read(list_offsets::Request { items, for_lag: self.for_lag }, listed)
    }
}

fn listed(response: list_offsets::Response) -> Reply<native::ListOffsetsResponse> {
    let codes = error_codes(&response.items);
    let topics = by_topic(
        response.items,
        |topic_partition, outcome| {
            let (found, failed) = split(outcome);
            native::ListedPartition {
                partition: topic_partition.partition,
                error: failed,
                offset: found.map_or(Offset::NONE, |found| found.offset),
                timestamp: found.map_or(TimestampMs::NONE, |found| found.timestamp),
                leader_epoch: found.map_or(LeaderEpoch::UNCHECKED, |found| found.leader_epoch),
            }
        },
        |topic, partitions| native::ListedTopic { topic, partitions },
    );
    Reply::new(codes, native::ListOffsetsResponse { topics })
}

impl Translate for native::LeaderEpochRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let mut items = Vec::new();
        for topic in self.topics {
            items.extend(topic.partitions.into_iter().map(|partition| {
                leader_epoch::LeaderEpochItem {
                    partition: TopicPartition::new(topic.topic, partition.partition),
                    leader_epoch: partition.leader_epoch,
                    wanted: partition.wanted,
                }
            }));
        }
        context.read(leader_epoch::Request { items, counts_empty_epochs: false }, epoch_ends)
    }
}

fn epoch_ends(response: leader_epoch::Response) -> Reply<native::LeaderEpochResponse> {
    let codes = error_codes(&response.items);
    let topics = by_topic(
        response.items,
        |topic_partition, outcome| {
            let (found, failed) = split(outcome);
            native::PartitionEpochEnd {
                partition: topic_partition.partition,
                error: failed,
                found: found.flatten().map(|(epoch, end)| EpochEnd { epoch, end }),
            }
        },
        |topic, partitions| native::TopicEpochEnds { topic, partitions },
    );
    Reply::new(codes, native::LeaderEpochResponse { topics })
}

impl Translate for native::DeleteRecordsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let mut items = Vec::new();
        for topic in self.topics {
            items.extend(topic.partitions.into_iter().map(|partition| {
                delete_records::DeleteRecordsItem {
                    partition: TopicPartition::new(topic.topic, partition.partition),
                    before: (partition.before != Offset::NONE).then_some(partition.before),
                }
            }));
        }
        context.change(delete_records::Request { items }, deleted)
    }
}

fn deleted(response: delete_records::Response) -> Reply<native::DeleteRecordsResponse> {
    let codes = error_codes(&response.items);
    let topics = by_topic(
        response.items,
        |topic_partition, outcome| {
            let (log_start, failed) = split(outcome);
            native::DeletedRecordsPartition {
                partition: topic_partition.partition,
                error: failed,
                log_start: log_start.unwrap_or(Offset::NONE),
            }
        },
        |topic, partitions| native::DeletedRecordsTopic { topic, partitions },
    );
    Reply::new(codes, native::DeleteRecordsResponse { topics })
}

impl Translate for native::CompactTopicsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let mut items = Vec::new();
        for native::CompactTopic { topic, partitions } in self.topics {
            items.extend(
                partitions.into_iter().map(|partition| TopicPartition::new(topic, partition)),
            );
        }
        context.change(compact_topics::Request { items, run: self.run, end: self.end }, compacted)
    }
}

fn compacted(response: compact_topics::Response) -> Reply<native::CompactTopicsResponse> {
    let codes = error_codes(&response.items);
    let topics = by_topic(
        response.items,
        |topic_partition, outcome| {
            let (log, failed) = split(outcome);
            let (bytes, standing, hold) = log.map_or_else(Default::default, |log| {
                ((log.cleaned_end, log.clean_bytes, log.dirty_bytes), log.standing, log.hold)
            });
            let (cleaned_end, clean_bytes, dirty_bytes) = bytes;
            native::CompactedPartition {
                partition: topic_partition.partition,
                cleaned_end: if failed.is_some() { Offset::NONE } else { cleaned_end },
                error: failed,
                waits: standing.is_asked,
                runs: standing.runs,
                clean_bytes,
                dirty_bytes,
                before_bytes: standing.before_bytes,
                after_bytes: standing.after_bytes,
                failure: standing.failure,
                hold,
            }
        },
        |topic, partitions| native::CompactedTopic { topic, partitions },
    );
    Reply::new(codes, native::CompactTopicsResponse { topics })
}
