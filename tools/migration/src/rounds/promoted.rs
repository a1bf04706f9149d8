//! Watches the source's topics after the promotion of their mirrors, for forgotten producers.

use std::collections::BTreeMap;

use thalweg_client::{DescribedTopic, LeaderEpoch, Offset};
use thalweg_foundation::MutexExt;
use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;

use crate::context::Context;
use crate::mirrors::partition;
use crate::source::Boundary;

/// The ends of the copied records, for each topic that was promoted while this copier followed it.
#[derive(Debug, Default)]
pub(super) struct Promoted(BTreeMap<String, Vec<Offset>>);

impl Promoted {
    /// Takes a topic over from the mirrors.
    pub(super) async fn add(
        &mut self,
        context: &Context,
        topic: &DescribedTopic,
        end_epoch: LeaderEpoch,
    ) -> Result<(), Failure> {
        let known = context.mirrors.locked().by_id.get(&topic.id).map(|mirror| {
            let states =
                mirror.partitions.iter().map(|it| it.planner.progress(wall_clock()).mirror);
            states.map(|it| it.map_or(Offset::ZERO, |it| it.high_watermark)).collect::<Vec<_>>()
        });
        let Some(mut ends) = known else { return Ok(()) };
        let last_epoch = LeaderEpoch::new(end_epoch.get() - 1);
        for (index, end) in ends.iter_mut().enumerate() {
            // Another copier may have appended the last batches.
            let found = context.admin.epoch_end(&topic.name, partition(index), last_epoch).await?;
            *end = found.map_or(*end, |it| it.end.max(*end));
        }
        context.mirrors.locked().by_id.remove(&topic.id);
        context.notes.note(&format!("topic {} is promoted, and no longer copied", topic.name));
        self.0.insert(topic.name.clone(), ends);
        Ok(())
    }

    pub(super) async fn watch(&self, context: &Context) {
        let (mut partitions, mut copied) = (Vec::new(), Vec::new());
        for (name, ends) in &self.0 {
            partitions.extend((0..ends.len()).map(|index| (name.clone(), partition(index))));
            copied.extend(ends.iter().copied());
        }
        if partitions.is_empty() {
            return;
        }
        let ends = context.source.offsets(&partitions, Boundary::End).await;
        let mut left_behind = BTreeMap::new();
        for (((name, _), end), copied) in partitions.into_iter().zip(ends).zip(copied) {
            // The old topic may be deleted by now.
            *left_behind.entry(name).or_default() += end.map_or(0, |end| end.since(copied).max(0));
        }
        for (name, _) in left_behind.iter().filter(|(_, records)| **records > 0) {
            context.notes.warn(&has_grown(name));
        }
        *context.figures.left_behind.locked() = left_behind;
    }
}

pub(crate) fn has_grown(topic: &str) -> String {
    format!(
        "topic {topic} is promoted, but the source has records that were not copied; find the \
         producer that still writes there, deny Write at the source, and send those records again"
    )
}
