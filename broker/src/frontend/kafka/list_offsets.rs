//! Finds offsets by time, or the ends of the log.
//!
//! For the log end, the leader epoch is that of the last record, or the current epoch if the log
//! never had a record. Kafka always returns the current epoch, but Thalweg's own consumers would
//! take a committed epoch without records for a truncation.
//!
//! A tiered topic answers as follows:
//!
//! | `ListOffsets` | answer |
//! |---|---|
//! | a time, or -3 | The same as without tiering. |
//! | -2 | The log start, which is also in each response to Fetch and Produce. |
//! | -4 | The first offset on the leader's disk. |
//! | -5 | The last offset in the store, or -1 if the store has no records of the partition. |
//! | -6 | The first offset that is not uploaded, or -1 for a topic that is not tiered. |

use thalweg_partition::OffsetQuery;
use thalweg_protocol::kafka::list_offsets::{
    ListOffsetsRequest, ListOffsetsResponse, ListedPartition, ListedTopic,
};
use thalweg_protocol::{Offset, TimestampMs, TopicId};
use thalweg_service::api::logs::list_offsets::{ListOffsetsItem, Request, Response};
use thalweg_service::api::{Failure, Operation};

use super::asked::{AskedTopic, Refused, RequestedPartitions};
use super::cluster::{isolation, read_from};
use super::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

/// The time for a new leader to learn the high watermark. Later responses of the connection wait,
/// too, and clients ask again.
const WAIT_MS_MAX: i32 = 1_000;

impl Translate for ListOffsetsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let mut asked = RequestedPartitions::new(context, Operation::Describe);
        let mut items = Vec::new();
        for topic in self.topics {
            let id = asked.topic(&context.view, topic.name, TopicId::NONE);
            items.extend(topic.partitions.into_iter().map(|partition| ListOffsetsItem {
                partition: asked.partition(id, partition.partition_index),
                leader_epoch: partition.current_leader_epoch,
                query: query(partition.timestamp),
                from: read_from(self.replica_id),
                isolation: isolation(self.isolation_level),
            }));
        }
        let version = context.version;
        let respond = move |result: Result<Response, Failure>| {
            let entries = asked.respond(
                result.map(|response| response.items),
                |partition_index, result| match result {
                    Ok(found) => ListedPartition {
                        partition_index,
                        old_style_offsets: old_style_offsets(version, found.offset),
                        timestamp: found.timestamp.get(),
                        offset: found.offset,
                        leader_epoch: found.next_epoch.unwrap_or(found.leader_epoch),
                        ..Default::default()
                    },
                    Err(Refused { code, .. }) => {
                        ListedPartition { partition_index, error_code: code, ..Default::default() }
                    }
                },
                |AskedTopic { name, .. }, partitions| ListedTopic { name, partitions },
            );
            let response = ListOffsetsResponse { topics: entries.topics, ..Default::default() };
            Reply::new(entries.error_codes, response)
        };
        let asked_ms = if self.timeout_ms > 0 { self.timeout_ms } else { WAIT_MS_MAX };
        context.begin(Request { items, for_lag: false }, respond).within(asked_ms.min(WAIT_MS_MAX))
    }
}

/// Version 0 has a list in place of the offset.
fn old_style_offsets(version: i16, offset: Offset) -> Vec<Offset> {
    if version == 0 && offset != Offset::NONE { vec![offset] } else { Vec::new() }
}

/// The query that a timestamp stands for. Negative ones have meanings of their own.
fn query(timestamp: i64) -> OffsetQuery {
    match timestamp {
        -1 => OffsetQuery::Latest,
        -2 => OffsetQuery::Earliest,
        -3 => OffsetQuery::MaxTimestamp,
        -4 => OffsetQuery::LocalStart,
        -5 => OffsetQuery::LastRemote,
        -6 => OffsetQuery::RemoteEnd,
        // The others get the response for a time after the last record.
        ..0 => OffsetQuery::AtOrAfter(TimestampMs::new(i64::MAX)),
        time => OffsetQuery::AtOrAfter(TimestampMs::new(time)),
    }
}
