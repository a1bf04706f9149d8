//! Decides when a leader without records must respond at once, because its share consumer has other
//! leaders with a backlog.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_protocol::{BrokerId, TopicPartition};

use crate::options::GroupContext;

/// The time for which a leader counts as busy after a save that has finished records and left a
/// backlog.
const BUSY: Duration = Duration::from_secs(2);

/// The knowledge of one queue about its leaders. It is kept only in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Spread {
    /// The time until which a share consumer is known to have several leaders.
    shared_until: Monotonic,
    busy_until: BTreeMap<BrokerId, Monotonic>,
}

impl Spread {
    pub(super) fn note_shared(&mut self, until: Monotonic) {
        self.shared_until = until;
    }

    pub(super) fn note_busy(&mut self, at: TopicPartition, context: &GroupContext<'_>) {
        self.busy_until.retain(|_, until| *until > context.now);
        self.busy_until.insert(context.topics.preferred_leader(at), context.now.plus(BUSY));
    }

    /// Whether a share consumer may wait for this partition while another leader has records for
    /// it.
    pub(super) fn needs_hurry(&self, at: TopicPartition, context: &GroupContext<'_>) -> bool {
        let is_busy_elsewhere = |(leader, until): (&BrokerId, &Monotonic)| {
            *until > context.now && *leader != context.topics.preferred_leader(at)
        };
        self.shared_until > context.now && self.busy_until.iter().any(is_busy_elsewhere)
    }
}
