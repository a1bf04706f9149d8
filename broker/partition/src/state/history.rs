//! Finds where a follower's log diverges from its leader's: by leader epochs, never by high
//! watermarks.
//!
//! ```text
//!     leader:    epoch 3      | epoch 5          |
//!                10 11 12 13 14 15 16 17 18 19 20
//!     follower:  epoch 3            | epoch 4 |
//!                10 11 12 13 14 15 16 17 18 19
//! ```
//!
//! The follower's last epoch is 4, which the leader lacks. The leader's epoch 3 ends at 15, so the
//! follower truncates there. The comparison is repeated until the histories match.

use thalweg_protocol::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, ProducerId};
use thalweg_storage::{AppendTime, EpochEnd, EpochTable, LogSlice};

use super::following::LeaderOffsets;

/// A broker that fetches as a follower, in one incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Follower {
    /// The broker.
    pub broker: BrokerId,
    /// Its broker epoch, which rises at every start.
    pub epoch: BrokerEpoch,
}

/// The position of a follower's log, from its fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaPosition {
    /// The leader epoch in which it follows.
    pub leader_epoch: LeaderEpoch,
    /// The epoch of its last batch, or -1 if it has none.
    pub last_epoch: LeaderEpoch,
    /// The checksum of its last batch; set until the histories were compared in this epoch.
    pub last_checksum: Option<u32>,
    /// Its log start.
    pub log_start: Offset,
    /// The offset after its last record.
    pub log_end: Offset,
    /// The offset after its last record on stable storage.
    pub synced_end: Offset,
    /// This replica may have removed tombstones below this offset.
    pub removed_tombstones_end: Offset,
    /// Its log is damaged, and it asks for a new copy.
    pub is_damaged: bool,
}

impl ReplicaPosition {
    /// The position of a replica that cannot rely on its epochs. It claims only its committed
    /// records, and asks for a new copy, so that the leader's history decides.
    pub(crate) fn for_new_copy(self, high_watermark: Offset) -> Self {
        Self {
            last_epoch: LeaderEpoch::UNCHECKED,
            last_checksum: None,
            log_end: self.log_end.min(high_watermark),
            synced_end: self.synced_end.min(high_watermark),
            is_damaged: true,
            ..self
        }
    }
}

/// The result of comparing a follower's history with the leader's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistoryCheck {
    /// The follower's log is a prefix of the leader's.
    Matches,
    /// The follower has to truncate its log to this end, or to its own end of the same epoch if
    /// that is lower.
    Diverges(EpochEnd),
    /// The follower's log ends below the leader's log start, or at it and cannot be compared: it
    /// drops its records and continues at this offset.
    StartOver {
        /// The leader's log start.
        at: Offset,
    },
    /// The epochs agree, but the checksums differ. Truncating could destroy the good copy: the
    /// follower stops and reports.
    Contradicts,
}

/// Records for a follower, unchanged from the leader's log.
#[derive(Clone, Debug)]
pub struct ReplicaRecords {
    /// Whole batches; empty if there are no new ones.
    pub records: LogSlice,
    /// When these batches and the record before them were appended; empty if that is unknown.
    pub append_times: Vec<AppendTime>,
    /// The leader's high watermark.
    pub high_watermark: Offset,
    /// The leader's log start.
    pub log_start: Offset,
    /// No replica may remove tombstones at or above this offset: a follower still has to copy them.
    pub tombstones_kept_from: Offset,
    /// Producers below this id may continue at any sequence, because the leader may have discarded
    /// their state.
    pub discarded_producers_end: ProducerId,
}

/// Committed records that are damaged on the leader's disk. A follower copies them from another
/// one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedRange {
    /// The leader epoch of the records.
    pub epoch: LeaderEpoch,
    /// Where the leader's log can be read again, or another epoch begins.
    pub next: Offset,
    /// The other brokers that follow this leader.
    pub followers: Vec<BrokerId>,
    /// The leader's offsets.
    pub leaders: LeaderOffsets,
}

/// The part of a leader's log that decides about histories.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderLog<'a> {
    pub(crate) log_start: Offset,
    pub(crate) log_end: Offset,
    pub(crate) epochs: &'a EpochTable,
}

impl LeaderLog<'_> {
    /// Compares the epochs and the ends.
    pub(crate) fn compare(&self, follower: &ReplicaPosition) -> HistoryCheck {
        if follower.log_end < self.log_start {
            return HistoryCheck::StartOver { at: self.log_start };
        }
        // If either log is empty, the leader's log end is the only thing to compare.
        let ours = self.epochs.epoch_end(follower.last_epoch, self.log_end);
        let ours = ours.filter(|_| follower.last_epoch != LeaderEpoch::UNCHECKED);
        let ours = ours.unwrap_or(EpochEnd { epoch: follower.last_epoch, end: self.log_end });
        if ours.epoch == follower.last_epoch && follower.log_end <= ours.end {
            HistoryCheck::Matches
        } else {
            HistoryCheck::Diverges(ours)
        }
    }

    /// Whether a match also covers the follower's records below this log start. It does if its last
    /// epoch is in the table: up to there both logs are the same. Older epochs are gone with their
    /// records.
    ///
    /// Otherwise the follower may have been a leader, with records there that were never committed.
    /// They are about to be deleted, but their producers would stay known, and the retry of a lost
    /// record would pass for a duplicate.
    pub(crate) fn compares_deleted(&self, follower: &ReplicaPosition) -> bool {
        let oldest = self.epochs.entries().first();
        self.log_start == Offset::ZERO
            // It has no records, and has deleted only what was committed.
            || follower.last_epoch == LeaderEpoch::UNCHECKED
            || oldest.is_some_and(|oldest| oldest.epoch <= follower.last_epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER_EPOCHS: [(i32, i64); 3] = [(3, 10), (5, 15), (7, 30)];

    fn compare(last_epoch: i32, log_end: i64) -> HistoryCheck {
        let mut epochs = EpochTable::new();
        for (epoch, start) in LEADER_EPOCHS {
            epochs.assign(LeaderEpoch::new(epoch), Offset::new(start)).unwrap();
        }
        let leader =
            LeaderLog { log_start: Offset::new(10), log_end: Offset::new(40), epochs: &epochs };
        leader.compare(&position(last_epoch, log_end))
    }

    fn position(last_epoch: i32, log_end: i64) -> ReplicaPosition {
        ReplicaPosition {
            leader_epoch: LeaderEpoch::new(8),
            last_epoch: LeaderEpoch::new(last_epoch),
            last_checksum: None,
            log_start: Offset::ZERO,
            log_end: Offset::new(log_end),
            synced_end: Offset::ZERO,
            removed_tombstones_end: Offset::ZERO,
            is_damaged: false,
        }
    }

    fn diverges(epoch: i32, end: i64) -> HistoryCheck {
        let epoch = LeaderEpoch::new(epoch);
        let end = Offset::new(end);
        HistoryCheck::Diverges(EpochEnd { epoch, end })
    }

    #[test]
    fn follower_in_the_leaders_history_matches() {
        for (last_epoch, log_end) in [(3, 12), (3, 15), (5, 16), (5, 30), (7, 31), (7, 40)] {
            assert_eq!(compare(last_epoch, log_end), HistoryCheck::Matches, "{last_epoch}");
        }
    }

    #[test]
    fn divergence_is_named_by_the_last_shared_epoch() {
        assert_eq!(compare(4, 19), diverges(3, 15), "the leader never had epoch 4");
        assert_eq!(compare(3, 19), diverges(3, 15), "epoch 3 went on at the follower");
        assert_eq!(compare(7, 41), diverges(7, 40), "the leader lacks the follower's tail");
        assert_eq!(compare(2, 11), diverges(2, 10), "the leader's log begins later");
    }

    #[test]
    fn follower_below_the_log_start_starts_over() {
        let at = Offset::new(10);
        assert_eq!(compare(-1, 0), HistoryCheck::StartOver { at });
        assert_eq!(compare(3, 9), HistoryCheck::StartOver { at });
        assert_eq!(compare(2, 10), HistoryCheck::Matches, "nothing of it is left");
    }

    #[test]
    fn deleted_records_are_compared_by_epochs_that_are_left() {
        let compares = |last_epoch| {
            let mut epochs = EpochTable::new();
            epochs.assign(LeaderEpoch::new(3), Offset::new(10)).unwrap();
            let log_start = Offset::new(10);
            let log_end = Offset::new(40);
            let leader = LeaderLog { log_start, log_end, epochs: &epochs };
            leader.compares_deleted(&position(last_epoch, 10))
        };
        assert_eq!([-1, 2, 3, 4].map(compares), [true, false, true, true]);
    }

    #[test]
    fn empty_follower_matches_up_to_the_log_end() {
        assert_eq!(compare(-1, 25), HistoryCheck::Matches);
        assert_eq!(compare(-1, 41), diverges(-1, 40));
    }
}
