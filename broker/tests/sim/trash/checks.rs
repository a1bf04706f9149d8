//! Checks each decision to purge against the true state, and each purge against the decisions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_cluster::{Image, Partition, Purge, PurgeReason, Topic, Trashed};
use thalweg_protocol::{LeaderEpoch, TimestampMs, TopicId, TopicName};

use crate::broker::PurgeDecision;
use crate::invariants::{CheckResult, ensure};
use crate::totals::{Occurrence, SimulationTotals};

#[derive(Debug)]
pub struct Checks {
    /// The topics that nobody deletes for good.
    watched: BTreeSet<TopicId>,
    /// The controller's image at the last check.
    image: Arc<Image>,
    /// The purges for which there was a reason.
    justified: Vec<Purge>,
    /// The topic that has had each leader epoch of a name, since the last recovery.
    epochs: BTreeMap<(TopicName, LeaderEpoch), TopicId>,
}

impl Checks {
    pub fn new(watched: BTreeSet<TopicId>) -> Self {
        Self { watched, image: Arc::default(), justified: Vec::new(), epochs: BTreeMap::new() }
    }

    /// Notes that the operator asks for the purge of a topic. Returns that purge.
    pub fn note_request(&mut self, topic: TopicId, trashed: &Trashed) -> Purge {
        let purge = Purge { topic, trashed: trashed.clone(), reason: PurgeReason::Request };
        self.justified.push(purge.clone());
        purge
    }

    /// `true_time` is `None` if no broker could know it.
    pub fn check_decision(
        &mut self,
        PurgeDecision { disks, purges }: PurgeDecision,
        true_time: Option<TimestampMs>,
    ) -> CheckResult {
        let mut full = disks.iter().filter(|disk| disk.is_read_only);
        ensure(!purges.is_empty() || full.all(|disk| disk.bytes.is_empty()), || {
            format!("a full disk keeps the trash: {disks:?}")
        })?;
        let lacks_space = disks.iter().any(|disk| disk.is_read_only || disk.usage.is_overfull());
        for purge in purges {
            let has_reason = purge.trashed.expiry.is_some_and(|expiry| match purge.reason {
                PurgeReason::Time => true_time.is_none_or(|now| expiry <= now),
                PurgeReason::Space => lacks_space,
                PurgeReason::Limits | PurgeReason::Request => false,
            });
            ensure(has_reason, || format!("{purge:?} has no reason at {true_time:?}"))?;
            self.justified.push(purge);
        }
        Ok(())
    }

    /// Checks the changes of the controller's image since the last call.
    pub fn follow(&mut self, image: &Arc<Image>, totals: &mut SimulationTotals) -> CheckResult {
        let before = std::mem::replace(&mut self.image, Arc::clone(image));
        if image.recovery() > before.recovery() {
            self.epochs.clear();
            let expiring = image.trash().find(|(_, trashed)| trashed.expiry.is_some());
            return ensure(expiring.is_none(), || {
                format!("recovered metadata may purge a topic that was restored: {expiring:?}")
            });
        }
        for change in image.changed_topics(&before) {
            change.new.into_iter().try_for_each(|topic| self.check_epochs(topic))?;
            match (change.old, change.new) {
                (Some(old), None) if self.watched.contains(&old.id) => {
                    totals.note(self.check_purge(old)?, 1);
                }
                (Some(old), Some(new)) if old.name != new.name => {
                    totals.note(renaming(old, new), 1);
                    let is_one_entry = image.index() == before.index().next();
                    ensure(!is_one_entry || differs_only_in_name_and_epochs(old, new), || {
                        format!("renaming has changed {old:?} to {new:?}")
                    })?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn check_epochs(&mut self, topic: &Topic) -> CheckResult {
        let name = topic.public_name();
        topic.partitions.iter().map(|partition| partition.leader_epoch).try_for_each(|epoch| {
            let owner = *self.epochs.entry((name.clone(), epoch)).or_insert(topic.id);
            ensure(owner == topic.id, || format!("two topics {name} share the epoch {epoch}"))
        })
    }

    fn check_purge(&self, topic: &Topic) -> Result<Occurrence, String> {
        let name = &topic.name;
        let trashed =
            topic.trashed.as_ref().ok_or_else(|| format!("{name} is purged while live"))?;
        let is_it = |purge: &&Purge| purge.topic == topic.id && purge.trashed == *trashed;
        match self.justified.iter().find(is_it).map(|purge| purge.reason) {
            Some(PurgeReason::Time) => Ok(Occurrence::PurgeByTime),
            Some(PurgeReason::Space) => Ok(Occurrence::PurgeForSpace),
            Some(PurgeReason::Request) => Ok(Occurrence::PurgeOnRequest),
            Some(PurgeReason::Limits) | None => Err(format!("{name} is purged without a reason")),
        }
    }
}

fn renaming(old: &Topic, new: &Topic) -> Occurrence {
    if new.is_trashed() {
        Occurrence::TrashedTopic
    } else if old.is_trashed() {
        Occurrence::RestoredTopic
    } else {
        Occurrence::DisplacedTopic
    }
}

fn differs_only_in_name_and_epochs(old: &Topic, new: &Topic) -> bool {
    // Epochs rise if the name passes from one topic to another.
    let is_same = |(old, new): (&Arc<Partition>, &Arc<Partition>)| {
        let Partition { leader_epoch, partition_epoch, .. } = **old;
        **old == Partition { leader_epoch, partition_epoch, ..Partition::clone(new) }
    };
    old.partitions.len() == new.partitions.len()
        && old.partitions.iter().zip(&new.partitions).all(is_same)
        && old.configs == new.configs
        && old.factor == new.factor
}
