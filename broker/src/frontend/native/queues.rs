//! Translates requests about queues.

use std::time::Duration;

use thalweg_groups::{Commit, MemberRole, QueueStart};
use thalweg_protocol::native::{self, ReceivedPartition};
use thalweg_protocol::{MemberEpoch, TopicPartition};
use thalweg_queues::{Acknowledgement, Delivery, Fetch, Generation, JobDecision, Receipt, Request};
use thalweg_service::api::Failure;
use thalweg_service::api::groups::QueueHeartbeat;
use thalweg_service::api::native_fields::{error, split};
use thalweg_service::api::queues::{ExportQueue, Exported, Receive, Received, StartQueue};

use super::groups::{assigned, commit_items, partitions, results};
use super::request::{Decoded, RequestContext, Translate};
use crate::frontend::{Reply, error_codes};

impl Translate for native::ReceiveRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let size = |number: u32| usize::try_from(number).unwrap_or(usize::MAX);
        // A request that waits locks nothing, so a worker can wait at all leaders for one record.
        let fetch = Fetch {
            partitions: partitions(self.topics),
            records_max: size(self.records_max),
            bytes_max: size(self.bytes_max),
            wait: Duration::from_millis(self.wait_ms_max.into()),
            acquires: self.wait_ms_max == 0,
            // Clients cache the topics of a queue, and would bring back a topic that was removed.
            may_add_topics: false,
            shares_process: self.shares_process,
        };
        let request = Request {
            member: None,
            acknowledgements: self.acknowledgements.into_iter().map(acknowledgement).collect(),
            fetch: Some(fetch),
            closes: false,
            timeout: Duration::ZERO,
        };
        context.change(Receive { group: self.group, request }, received)
    }
}

fn acknowledgement(it: native::Acknowledgement) -> (TopicPartition, Acknowledgement) {
    let receipt = Receipt {
        offset: it.offset,
        attempt: it.attempt,
        leader_epoch: it.leader_epoch,
        generation: it.generation.map(Generation),
    };
    let delay = it.delay_ms.map(Duration::from_millis);
    let decision = JobDecision { verdict: it.verdict, delay, reason: it.reason };
    (TopicPartition::new(it.topic, it.partition), Acknowledgement::Receipt(receipt, decision))
}

fn received(received: Received) -> Reply<native::ReceiveResponse> {
    let codes = [error_codes(&received.acknowledged), error_codes(&received.partitions)].concat();
    let partition = |(topic_partition, result): (TopicPartition, Result<Delivery, Failure>)| {
        let (delivery, error) = split(result);
        let generation = delivery.as_ref().map(|delivery| delivery.generation.0);
        let (records, acquired) =
            delivery.map_or_default(|delivery| (delivery.records, delivery.acquired));
        ReceivedPartition {
            topic: topic_partition.topic,
            partition: topic_partition.partition,
            error,
            records,
            acquired,
            generation,
        }
    };
    let acknowledged = received.acknowledged.into_iter().map(|(_, result)| result.err().map(error));
    let response = native::ReceiveResponse {
        acknowledged: acknowledged.map(|error| native::Acknowledged { error }).collect(),
        partitions: received.partitions.into_iter().map(partition).collect(),
        lock_ms: u32::try_from(received.lock.as_millis()).unwrap_or(u32::MAX),
        is_ready: received.is_ready,
        needs_idle_worker: received.needs_idle_worker,
    };
    let bytes = response.partitions.iter().map(|partition| partition.records.len()).sum();
    Reply::new(codes, response).with_read_bytes(bytes).with_acquired(received.acquired)
}

impl Translate for native::QueueHeartbeatRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let heartbeat = QueueHeartbeat::new(
            MemberRole::Worker,
            self.group,
            self.member,
            self.epoch,
            self.topics,
        );
        context.change(heartbeat, |answer| {
            Reply::plain(native::QueueHeartbeatResponse {
                epoch: answer.epoch,
                heartbeat_interval_ms: answer.heartbeat_interval_ms,
                topics: answer.target.into_iter().flatten().map(assigned).collect(),
            })
        })
    }
}

impl Translate for native::StartQueueRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let commit = Commit {
            group: self.group,
            member: String::new(),
            instance: None,
            epoch: MemberEpoch::NONE,
            is_strict: true,
            items: commit_items(self.topics),
        };
        let start = if self.is_reset { QueueStart::Reset } else { QueueStart::Create };
        context.change(StartQueue(commit, start), |items| {
            Reply::new(error_codes(&items), native::StartQueueResponse { topics: results(items) })
        })
    }
}

impl Translate for native::GroupSettingsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        if self.changes.is_empty() {
            context.read(self, Reply::plain)
        } else {
            context.change(self, Reply::plain)
        }
    }
}

impl Translate for native::ListJobsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::DescribeLostLocksRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(self, Reply::plain)
    }
}

impl Translate for native::ChangeJobsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.change(self, Reply::plain)
    }
}

impl Translate for native::ExportQueueRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(ExportQueue { group: self.group, marks_outdated: false }, |exported| {
            let partition =
                |Exported { topic_partition, start, entries, .. }| native::ExportedPartition {
                    topic: topic_partition.topic,
                    partition: topic_partition.partition,
                    start,
                    entries,
                };
            let partitions = exported.into_iter().map(partition).collect();
            Reply::plain(native::ExportQueueResponse { partitions })
        })
    }
}
