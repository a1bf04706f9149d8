//! Requests compaction runs and describes the state of compacted logs.

use thalweg_partition::Standing;
use thalweg_protocol::{ErrorCode, Offset, TopicPartition};

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::current::check_settings_are_current;
use crate::api::in_pool::answer_all;
use crate::api::{Authorized, Call, Checked, Failure, Guard, Operation, Resource, Started};

#[derive(Debug)]
pub struct Request {
    pub items: Vec<TopicPartition>,
    /// Whether to request a run, or only to describe the logs.
    pub run: bool,
    /// No record from this offset on replaces another.
    pub end: Option<Offset>,
}

/// The state of each log, in the order of the request.
#[derive(Debug)]
pub struct Response {
    pub items: Vec<(TopicPartition, Result<CompactionOfLog, Failure>)>,
}

#[derive(Debug)]
pub struct CompactionOfLog {
    pub standing: Standing,
    /// All records below it were compacted.
    pub cleaned_end: Offset,
    /// Bytes of closed segments that were compacted.
    pub clean_bytes: u64,
    /// Bytes of closed segments that were not compacted yet.
    pub dirty_bytes: u64,
}

impl Call for Request {
    type Response = Response;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        let operation = if self.run { Operation::Alter } else { Operation::Describe };
        Ok(guard.partitions(
            operation,
            &mut self.items,
            |topic_partition| *topic_partition,
            |it| &mut it.items,
        ))
    }

    /// Requests the runs and returns without waiting for them. Clients repeat the request to see
    /// the progress.
    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Response> {
        answer_all(services, self.items.len(), move |services| {
            let log = |topic_partition: TopicPartition| {
                let partition = services.table.get(topic_partition)?;
                let plan = partition.plan_compaction(&*services.clock);
                let cleaned_end = partition.reader().cleaned_end();
                // An erasure needs to know of an earlier compaction, too.
                if plan.is_none() && (self.run || cleaned_end == Offset::ZERO) {
                    let message =
                        format!("{partition} is not compacted: its cleanup.policy is delete");
                    return Err(Failure::new(ErrorCode::InvalidConfig, message));
                }
                if self.run || services.compactor.standing(topic_partition).is_asked {
                    check_settings_are_current(services)?;
                }
                if self.run {
                    services.compactor.ask(topic_partition, self.end);
                    let name = partition.topic();
                    let topic = Resource::Topic(name.as_str());
                    let detail = format!("compact partition {} now", topic_partition.partition);
                    let intent = Intent::new(Operation::Alter, topic, detail);
                    AuditedChanges::begin(&context, false, [intent])
                        .conclude([AuditedEffect::Stored]);
                }
                Ok(CompactionOfLog {
                    standing: services.compactor.standing(topic_partition),
                    cleaned_end,
                    clean_bytes: plan.map_or(0, |plan| plan.clean_bytes),
                    dirty_bytes: plan.map_or(0, |plan| plan.dirty_bytes),
                })
            };
            Ok(Response {
                items: self
                    .items
                    .iter()
                    .map(|topic_partition| (*topic_partition, log(*topic_partition)))
                    .collect(),
            })
        })
    }
}
