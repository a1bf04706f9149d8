//! Consumers that read from a follower: the leader's choice of that follower, and the follower's
//! part.
//!
//! A follower returns committed records or sends the consumer back to the leader. It never reports
//! an offset as out of range, truncated or damaged, because consumers then reset their position or
//! skip records.

use thalweg_protocol::{BrokerId, LeaderEpoch, Offset};

use super::partition::Partition;
use crate::error::PartitionError;

impl Partition {
    /// Chooses the first of `candidates` that can serve a consumer at `offset`, if this replica
    /// leads. For the rest of the epoch, the followers are then informed of each commit at once.
    pub fn choose_read_replica(
        &self,
        mut candidates: impl Iterator<Item = BrokerId>,
        offset: Offset,
    ) -> Option<BrokerId> {
        // The followers may have the same damage, and only a leader reports damage.
        if self.is_damaged() {
            return None;
        }
        let replica = self.replica.lock().ok()?;
        let leader = replica.leader()?;
        let chosen = candidates.find(|broker| leader.may_redirect(*broker, offset))?;
        self.role.note_follower_read(leader.epoch());
        drop(replica);
        self.waiters.wake_replicas();
        Some(chosen)
    }

    /// Whether this replica leads, and has sent a consumer to a follower in its epoch.
    pub fn has_redirected(&self) -> bool {
        self.role.has_redirected()
    }

    /// The epoch in which this replica may serve a consumer as a follower. `known` is the
    /// consumer's leader epoch, or -1.
    pub(crate) fn serves_as_follower(&self, known: LeaderEpoch) -> Option<LeaderEpoch> {
        if self.leads_in(LeaderEpoch::FIRST) || self.role.is_joining() {
            return None;
        }
        let replica = self.replica.lock().ok()?;
        let follower = replica
            .follower()
            .filter(|follower| follower.is_compared() && !follower.is_halted())?;
        let epoch = follower.following().epoch;
        // Store it under the lock, so that each later commit wakes the waiting consumers.
        self.role.note_follower_read(epoch);
        (known == LeaderEpoch::UNCHECKED || known == epoch).then_some(epoch)
    }

    /// Accepts the result of a read that this follower began in `epoch`. Checks the role again,
    /// because the log may have been truncated during the read.
    pub(crate) fn check_follower_read<T>(
        &self,
        epoch: LeaderEpoch,
        read: Result<T, PartitionError>,
    ) -> Result<T, PartitionError> {
        let read = read.ok().filter(|_| self.serves_as_follower(epoch).is_some());
        read.ok_or_else(|| self.not_leader())
    }
}
