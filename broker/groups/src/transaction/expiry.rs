//! Time: the timeouts of transactions, and the expiry of idle ids.

use std::sync::Arc;

use thalweg_base::Monotonic;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::batch::control::Marker;

use super::error::TransactionError;
use super::request::Cause;
use super::state::Transactions;
use super::stored::age;
use crate::options::GroupContext;
use crate::record::Name;

/// At the limit of the broker, a tick deletes up to one of this many ids of its shard.
const DISPLACED_ONE_IN: usize = 100;

impl Transactions {
    /// Completes the load: starts the timeouts, and repeats the unconfirmed markers.
    pub(crate) fn loaded(&mut self, context: &GroupContext<'_>) {
        for id in self.active.clone() {
            if let Some(entry) = self.ids.get_mut(&id)
                && let Some(open) = &entry.stored.open
            {
                let left = entry.stored.timeout().saturating_sub(age(open.started, context.wall));
                entry.deadline = context.now.plus(left);
            }
            self.send_markers(&id, context);
        }
    }

    /// Repeats markers, and ends waits and transactions whose deadlines lie before `processed_until`.
    pub(crate) fn tick(&mut self, context: &GroupContext<'_>, processed_until: Monotonic) {
        if !context.has_current_lease || self.active.is_empty() {
            self.absent.clear();
        }
        for id in self.active.iter().cloned().collect::<Vec<_>>() {
            self.repeat_markers(&id, context);
            self.expire_waiters(&id, processed_until, context);
            self.time_out(&id, processed_until, context);
        }
        if self.is_full(context) {
            // The limit is shared, and another shard may have no id that it could replace.
            for _ in 0..self.ids.len().div_ceil(DISPLACED_ONE_IN) {
                self.displace(context);
            }
        }
    }

    /// Aborts an overdue transaction. The new epoch keeps its client from committing only the rest of its writes.
    fn time_out(&mut self, id: &Name, processed_until: Monotonic, context: &GroupContext<'_>) {
        let Some(entry) = self.ids.get(id).filter(|it| it.stored.open.is_some()) else { return };
        if entry.deadline > processed_until || entry.ending().is_some() {
            return;
        }
        let mut raises_epoch = true;
        if planted(Defect::TimeoutKeepsEpoch) {
            raises_epoch = false;
        }
        let mut state = entry.state();
        state.decide(Marker::Abort, raises_epoch);
        self.store_decision(id, state, Cause::Timeout, context);
    }

    /// Deletes the ids that have been idle for the expiration time.
    pub(crate) fn expire_ids(&mut self, context: &GroupContext<'_>) {
        let (time, wall) = (self.options.id_expiration, context.wall);
        let expired =
            self.ids.iter().filter(|(_, it)| it.is_idle() && age(it.stored.updated, wall) >= time);
        let mut expired: Vec<Name> = expired.map(|(id, _)| Arc::clone(id)).collect();
        // Sort them, so that equal histories write equal records.
        expired.sort();
        for id in expired {
            self.write(&id, None);
        }
    }

    /// Deletes an idle id if the broker has the maximum number of ids.
    pub(super) fn make_room(
        &mut self,
        id: &str,
        context: &GroupContext<'_>,
    ) -> Result<(), TransactionError> {
        if self.is_full(context) && !self.displace(context) {
            let ids = self.ids.len() + context.transactional_ids_elsewhere;
            return Err(TransactionError::TooManyIds { id: id.to_owned(), ids });
        }
        Ok(())
    }

    fn is_full(&self, context: &GroupContext<'_>) -> bool {
        self.ids.len() + context.transactional_ids_elsewhere >= self.options.ids_max
    }

    /// Lets an id expire early. Returns false if no id has been idle for long enough.
    fn displace(&mut self, context: &GroupContext<'_>) -> bool {
        let Some(id) = self.idle.next(self.options.id_idle_min, context.wall) else { return false };
        self.write(&id, None);
        self.round.displaced_ids += 1;
        true
    }
}
