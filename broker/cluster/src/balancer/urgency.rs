//! Decides how soon a balancer that has nothing to do must look at a change of the metadata.
//!
//! A look visits all partitions. So in a large cluster, one look covers many small changes.

use std::time::Duration;

use crate::metadata::image::{ChangedTopic, Image};

/// A deferred look waits one second for each full multiple of this number of partitions.
const PARTITIONS_PER_SECOND: u64 = 1_000;

const DEFERRAL_MAX: Duration = Duration::from_mins(1);

/// In ascending order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// No rule depends on the change.
    Irrelevant,
    /// Partitions were created, changed or deleted, which may have made the brokers uneven.
    Deferrable,
    Immediate,
}

impl Urgency {
    pub(super) fn between(old: &Image, new: &Image) -> Self {
        let is_same_cluster = old.brokers == new.brokers
            && old.draining() == new.draining()
            && old.settings == new.settings;
        if !is_same_cluster || old.moves().chain(new.moves()).next().is_some() {
            return Self::Immediate;
        }
        new.changed_topics(old).map(Self::of_topic).max().unwrap_or(Self::Irrelevant)
    }

    fn of_topic(changed: ChangedTopic<'_>) -> Self {
        match changed.old.zip(changed.new) {
            Some((old, new)) if old.factor != new.factor => Self::Immediate,
            Some((old, new)) if old.partitions == new.partitions => Self::Irrelevant,
            _ => Self::Deferrable,
        }
    }
}

/// The time for which the look at a deferrable change waits.
pub(super) fn deferral(image: &Image) -> Duration {
    Duration::from_secs(image.partition_count() as u64 / PARTITIONS_PER_SECOND).min(DEFERRAL_MAX)
}
