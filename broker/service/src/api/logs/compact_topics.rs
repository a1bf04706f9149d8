//! Requests compaction runs and describes the state of compacted logs.

use thalweg_partition::{CompactionHold, Standing};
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
    /// The hold of `standing` and its remedy, as the caller may see them.
    pub hold: Option<String>,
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
            let view = Guard::new(services, &context).view_to_check(Operation::Describe);
            let shows = |queue: &str| {
                view.as_ref()
                    .is_none_or(|it| it.allows(Operation::Describe, Resource::Group(queue)))
            };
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
                let standing = services.compactor.standing(topic_partition);
                Ok(CompactionOfLog {
                    hold: standing.hold.as_ref().map(|hold| describe_hold(hold, shows)),
                    standing,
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

/// Names the queue only if the caller may describe it, which `shows` decides.
fn describe_hold(hold: &CompactionHold, shows: impl Fn(&str) -> bool) -> String {
    let queue = hold.queue.as_deref().filter(|&queue| shows(queue));
    let queue = queue.map_or_else(|| "a queue".to_owned(), |queue| format!("queue {queue:?}"));
    let remedy = if hold.is_for_letters {
        "give that queue another dead-letter topic"
    } else {
        "finish its jobs, or delete that queue"
    };
    format!("held by {queue} from offset {}; {remedy}", hold.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hold_names_its_remedy_but_no_hidden_queue() {
        let queue = Some("mail".to_owned());
        let jobs = CompactionHold { queue, start: Offset::new(2), is_for_letters: false };
        assert_eq!(
            describe_hold(&jobs, |_| true),
            r#"held by queue "mail" from offset 2; finish its jobs, or delete that queue"#
        );
        let letters = CompactionHold { is_for_letters: true, ..jobs };
        assert_eq!(
            describe_hold(&letters, |_| false),
            "held by a queue from offset 2; give that queue another dead-letter topic"
        );
    }
}
