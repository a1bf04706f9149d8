//! The check of one replica for one order, as a pure state machine: it names the next step, and
//! gets its result.
//!
//! ```text
//!     searching -> searching : a segment was rewritten, or damage was passed
//!     searching -> searching : the search has reached the log end, and begins again at the damage
//!     searching -> thinned   : the search has reached the log end, and has met no damage
//!     any       -> searching : the order's number or the partition epoch has changed
//! ```
//!
//! A thinned replica confirms once nothing else on its broker has the records.
//!
//! Invariant: a confirmation follows a search of the whole log that began after the image with its
//! number and its partition epoch.

use thalweg_cluster::PartitionEpoch;
use thalweg_protocol::Offset;
use thalweg_protocol::native::ErasureWait;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::{BadRange, JournalMark};

/// The parts of an image for which a check holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CheckedOrder {
    pub(super) number: u64,
    pub(super) partition_epoch: PartitionEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckStage {
    /// No segment below `from` has a named record, except in damaged bytes.
    Searching { from: Offset, first_damage: Option<BadRange> },
    /// No segment has a named record, and no frame of the journal from `mark` on.
    Thinned { mark: JournalMark },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ErasureCheck {
    order: CheckedOrder,
    stage: CheckStage,
}

/// The state of a thinned replica's broker.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct OtherCopies {
    pub(super) is_in_sync: bool,
    pub(super) has_other_folder: bool,
    pub(super) has_old_frames: bool,
    pub(super) has_store_cache: bool,
}

impl ErasureCheck {
    pub(super) const fn new(order: CheckedOrder) -> Self {
        Self { order, stage: CheckStage::Searching { from: Offset::ZERO, first_damage: None } }
    }

    pub(super) const fn stage(&self) -> CheckStage {
        self.stage
    }

    /// Call this with each image, before the log is read.
    pub(super) fn follow(&mut self, order: CheckedOrder) {
        if order != self.order {
            *self = Self::new(order);
        }
    }

    /// The search has found a segment to rewrite, and continues there afterwards.
    pub(super) fn found_segment(&mut self, base_offset: Offset) {
        if let CheckStage::Searching { from, .. } = &mut self.stage {
            *from = base_offset.max(*from);
        }
    }

    /// The search goes on behind the damage, so that the readable records need not wait for it.
    pub(super) fn found_damage(&mut self, range: BadRange) {
        if let CheckStage::Searching { from, first_damage } = &mut self.stage {
            first_damage.get_or_insert(range);
            *from = range.next_good.max(from.next());
        }
    }

    /// The search has reached the log end, and the journal has `mark` now. Returns the damage for
    /// which the check waits.
    pub(super) const fn reached_end(&mut self, mark: JournalMark) -> Option<BadRange> {
        let CheckStage::Searching { first_damage, .. } = self.stage else { return None };
        self.stage = match first_damage {
            Some(range) => CheckStage::Searching { from: range.from, first_damage: None },
            None => CheckStage::Thinned { mark },
        };
        first_damage
    }

    pub(super) fn check_invariants(&self) -> Result<(), Violation> {
        if let CheckStage::Searching { from, first_damage: Some(damage) } = self.stage {
            invariant!(damage.from < from, "the search has passed its damage", damage, from);
        }
        Ok(())
    }
}

impl OtherCopies {
    /// Why the replica must not confirm yet.
    pub(super) fn wait(self) -> Option<ErasureWait> {
        let Self { is_in_sync, mut has_other_folder, mut has_old_frames, has_store_cache } = self;
        if planted(Defect::IgnoreFutureLog) {
            has_other_folder = false;
        }
        if planted(Defect::ConfirmBeforeJournal) {
            has_old_frames = false;
        }
        let waits = [
            (!is_in_sync, ErasureWait::OutOfSync),
            (has_other_folder, ErasureWait::DiskMove),
            (has_old_frames, ErasureWait::Journal),
            (has_store_cache, ErasureWait::StoreCache),
        ];
        waits.into_iter().find_map(|(holds, wait)| holds.then_some(wait))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn order(number: u64, partition_epoch: i32) -> CheckedOrder {
        CheckedOrder { number, partition_epoch: PartitionEpoch::new(partition_epoch) }
    }

    fn searching(from: i64) -> CheckStage {
        CheckStage::Searching { from: Offset::new(from), first_damage: None }
    }

    #[test]
    fn damage_is_searched_again_after_the_other_segments() {
        let mut check = ErasureCheck::new(order(1, 1));
        let damage = BadRange { from: Offset::new(10), next_good: Offset::new(12) };
        check.found_damage(damage);
        check.found_segment(Offset::new(50));
        check.check_invariants().unwrap();
        assert_eq!(check.reached_end(JournalMark::default()), Some(damage));
        assert_eq!(check.stage(), searching(10));
        assert_eq!(check.reached_end(JournalMark::default()), None);
        assert_eq!(check.stage(), CheckStage::Thinned { mark: JournalMark::default() });
    }

    #[test]
    fn other_number_or_partition_epoch_restarts_the_search() {
        for (next, restarts) in [(order(1, 1), false), (order(2, 1), true), (order(1, 2), true)] {
            let mut check = ErasureCheck::new(order(1, 1));
            check.reached_end(JournalMark::default());
            check.follow(next);
            assert_eq!(check.stage() == searching(0), restarts, "{next:?}");
        }
    }
}
