//! The ids without a transaction, in the order in which they expire early.
//!
//! Ids with at most one transaction expire first, because a Java producer has to start again if it
//! loses its id. The ids of a user expire early only if that user has used up its share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::TimestampMs;

use super::stored::{StoredTransaction, age};
use crate::record::Name;

/// Each creator has an order of its own, so that the new ids of one user do not end those of
/// another.
#[derive(Debug, Default)]
pub(super) struct IdleIds {
    by_creator: BTreeMap<Option<Name>, Order>,
}

/// Losing its id is fatal for an idle producer of Kafka's Java client. So ids with at most one
/// transaction go first, which Flink leaves behind with each checkpoint.
#[derive(Debug, Default)]
struct Order {
    used_once: BTreeSet<(TimestampMs, Name)>,
    reused: BTreeSet<(TimestampMs, Name)>,
}

impl IdleIds {
    pub(super) fn insert(&mut self, creator: Option<&Name>, id: &Name, stored: &StoredTransaction) {
        let order = self.by_creator.entry(creator.cloned()).or_default();
        order.list_of(stored).insert((stored.updated, Arc::clone(id)));
    }

    pub(super) fn remove(&mut self, creator: Option<&Name>, id: &Name, stored: &StoredTransaction) {
        let creator = creator.cloned();
        let Some(order) = self.by_creator.get_mut(&creator) else { return };
        order.list_of(stored).remove(&(stored.updated, Arc::clone(id)));
        if order.used_once.is_empty() && order.reused.is_empty() {
            self.by_creator.remove(&creator);
        }
    }

    /// The creators that have an idle id.
    pub(super) fn creators(&self) -> Vec<Option<Name>> {
        self.by_creator.keys().cloned().collect()
    }

    /// The next id of this creator to expire, among those that have been idle for `time`.
    pub(super) fn next(
        &self,
        creator: Option<&Name>,
        time: Duration,
        wall: TimestampMs,
    ) -> Option<Name> {
        let Order { used_once, reused } = self.by_creator.get(&creator.cloned())?;
        let mut oldest = [used_once, reused].into_iter().filter_map(BTreeSet::first);
        oldest.find(|(updated, _)| age(*updated, wall) >= time).map(|(_, id)| Arc::clone(id))
    }
}

impl Order {
    fn list_of(&mut self, stored: &StoredTransaction) -> &mut BTreeSet<(TimestampMs, Name)> {
        if stored.number.get() > 1 { &mut self.reused } else { &mut self.used_once }
    }
}
