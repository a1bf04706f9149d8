//! Time: the timeouts of transactions, and the expiry of idle ids.

use std::sync::Arc;
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_protocol::batch::control::Marker;
use thalweg_storage::defects::{Defect, planted};

use super::entry::Entry;
use super::error::TransactionError;
use super::request::Cause;
use super::state::Transactions;
use super::stored::age;
use crate::options::GroupContext;
use crate::record::Name;

/// The time for which an id must have been idle before a new id may replace it.
const REPLACEABLE_AFTER: Duration = Duration::from_hours(1);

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
        let expired = self.idle_for(self.options.id_expiration, context);
        let mut expired: Vec<Name> = expired.map(|(id, _)| Arc::clone(id)).collect();
        // Sort them, so that equal histories write equal records.
        expired.sort();
        for id in expired {
            self.write(&id, None);
        }
    }

    /// Deletes an idle id if the broker has the maximum number of ids.
    ///
    /// Losing its id is fatal for an idle producer of Kafka's Java client. So ids with at most one transaction go first, which
    /// Flink leaves behind with each checkpoint.
    pub(super) fn make_room(
        &mut self,
        id: &str,
        context: &GroupContext<'_>,
    ) -> Result<(), TransactionError> {
        let ids = self.ids.len() + context.transactional_ids_elsewhere;
        if ids < self.options.ids_max {
            return Ok(());
        }
        let idle = self.idle_for(REPLACEABLE_AFTER, context);
        let ranked = idle.map(|(id, it)| (it.stored.number.get() > 1, it.stored.updated, id));
        let Some(replaced) = ranked.min().map(|(.., id)| Arc::clone(id)) else {
            return Err(TransactionError::TooManyIds { id: id.to_owned(), ids });
        };
        self.write(&replaced, None);
        Ok(())
    }

    fn idle_for(
        &self,
        time: Duration,
        context: &GroupContext<'_>,
    ) -> impl Iterator<Item = (&Name, &Entry)> {
        let wall = context.wall;
        self.ids.iter().filter(move |(_, it)| it.is_idle() && age(it.stored.updated, wall) >= time)
    }
}
