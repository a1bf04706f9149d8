//! Audits deletions of records, with one line for all partitions of a topic.

use std::collections::BTreeMap;

use thalweg_protocol::streams::is_repartition_name;
use thalweg_protocol::{Offset, TopicId, TopicPartition};

use super::DeleteRecordsItem;
use crate::api::audit::{AuditedChanges, AuditedEffect, ChangeError, Intent, topic_name};
use crate::api::{Context, Failure, Operation, Resource, Services};

/// Further partitions get another line.
const LINE_PARTITIONS_MAX: usize = 100;

/// The new log starts, in the order of the request.
type Results = [(TopicPartition, Result<Offset, Failure>)];

#[derive(Clone, Copy)]
struct Deletion {
    /// The index of the item in the request.
    place: usize,
    item: DeleteRecordsItem,
    old_start: Offset,
}

/// The deletions of each line.
pub(super) struct AuditedDeletions(Vec<(AuditedChanges, Vec<Deletion>)>);

impl AuditedDeletions {
    pub(super) fn begin(
        services: &Services,
        context: &Context,
        items: &[DeleteRecordsItem],
    ) -> Self {
        let mut by_topic = BTreeMap::<TopicId, Vec<Deletion>>::new();
        for (place, &item) in items.iter().enumerate() {
            let partition = services.table.get(item.partition);
            let old_start = partition.map_or(Offset::NONE, |it| it.log_start());
            let deletion = Deletion { place, item, old_start };
            by_topic.entry(item.partition.topic).or_default().push(deletion);
        }
        let image = services.metadata.image();
        let mut lines = Vec::new();
        for (topic, deletions) in by_topic {
            let name = topic_name(&image, topic);
            for line in deletions.chunks(LINE_PARTITIONS_MAX) {
                let intent =
                    Intent::new(Operation::Delete, Resource::Topic(&name), requested(line));
                // Kafka Streams deletes the records that it has read, twice a minute for each of
                // its threads. Those lines are counted if they are frequent.
                let audited = if is_repartition_name(&name) {
                    AuditedChanges::frequent(context, intent)
                } else {
                    AuditedChanges::begin(context, false, [intent])
                };
                lines.push((audited, line.to_vec()));
            }
        }
        Self(lines)
    }

    pub(super) fn conclude(self, results: &Results) {
        for (mut audited, deletions) in self.0 {
            audited.conclude([effect(&deletions, results)]);
        }
    }
}

fn requested(deletions: &[Deletion]) -> String {
    let each = deletions.iter().map(|deletion| {
        let index = deletion.item.partition.partition;
        match deletion.item.before {
            Some(offset) => format!("of partition {index} below offset {offset}"),
            None => format!("of partition {index} below the high watermark"),
        }
    });
    format!("delete the records {}", each.collect::<Vec<_>>().join(", "))
}

fn effect(deletions: &[Deletion], results: &Results) -> AuditedEffect {
    let mut changes = Vec::new();
    let mut uncertain = Vec::new();
    let mut without_changes = AuditedEffect::Nothing;
    for deletion in deletions {
        let old = deletion.old_start;
        match results.get(deletion.place) {
            Some((_, Ok(new))) if *new == old => without_changes = AuditedEffect::Unchanged,
            Some((topic_partition, Ok(new))) => {
                changes.push(format!(
                    "of partition {} to {new} (was {old})",
                    topic_partition.partition
                ));
            }
            Some((_, Err(failure))) if !failure.is_uncertain() => {}
            _ => uncertain.push(*deletion),
        }
    }
    if changes.is_empty() {
        return if uncertain.is_empty() { without_changes } else { AuditedEffect::Unknown };
    }
    let mut details = vec![format!("set the log start {}", changes.join(", "))];
    if !uncertain.is_empty() {
        details.push(format!("outcome unknown: {}", requested(&uncertain)));
    }
    AuditedEffect::StoredAs(details)
}
