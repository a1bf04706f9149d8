//! Decides when mirrors can be promoted without a loss.
//!
//! ```text
//! Wait         -> CommitGroups: no partition has a blocker, and the ends have stood for 3 s
//! CommitGroups -> Promote:      the groups are committed, and all that still holds
//! any step     -> Wait:         a blocker, or an end has moved; the commits no longer count
//! ```

use thalweg_protocol::{Offset, TimestampMs};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;

use super::planner::PlannerProgress;
use super::stop::CopyStop;

/// The time for which the source's ends must stand still.
const STILL_MS: i64 = 3_000;

/// One partition of the mirrors to promote.
#[derive(Clone, Copy, Debug)]
pub struct Readiness {
    /// The source's log end, read just now.
    pub source_end: Offset,
    pub progress: PlannerProgress,
}

/// Why a partition cannot be promoted yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PromotionBlocker {
    Stopped(CopyStop),
    /// The source has not confirmed the mirror's last records, or its log start is not copied.
    Unconfirmed,
    Behind {
        records: i64,
    },
    OpenTransaction {
        first_offset: Offset,
    },
    /// A compacted mirror may have missed a tombstone or a marker, until its keys are compared.
    Unverified,
    /// The source's end has moved within the last seconds.
    Written,
    /// The ends have not been watched for long enough.
    Settling,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PromotionStep {
    /// With the index of the partition.
    Wait(usize, PromotionBlocker),
    /// Run an exact round for the groups, none of which may have members in the source. Call
    /// [`Promotion::groups_committed`] if all its commits were exact and accepted.
    CommitGroups,
    Promote,
}

/// A time in which the source's ends have not moved.
#[derive(Clone, Debug)]
struct Standstill {
    ends: Vec<Offset>,
    since: TimestampMs,
    until: TimestampMs,
}

#[derive(Clone, Debug, Default)]
pub struct Promotion {
    standstill: Option<Standstill>,
    /// The last partition whose end has moved.
    written: Option<usize>,
    has_committed: bool,
}

impl Promotion {
    pub const fn groups_committed(&mut self) {
        self.has_committed = true;
    }

    /// Takes all partitions, in the same order each time.
    pub fn step(&mut self, now: TimestampMs, partitions: &[Readiness]) -> PromotionStep {
        self.watch(now, partitions.iter().map(|it| it.source_end).collect());
        let blockers = partitions
            .iter()
            .enumerate()
            .filter_map(|(index, partition)| Some((index, blocker(partition)?)));
        // A stopped partition ends the wait, so it comes first.
        let first =
            blockers.min_by_key(|(_, blocker)| !matches!(blocker, PromotionBlocker::Stopped(_)));
        if let Some((index, blocker)) = first.or_else(|| self.movement()) {
            self.has_committed = false;
            return PromotionStep::Wait(index, blocker);
        }
        if self.has_committed { PromotionStep::Promote } else { PromotionStep::CommitGroups }
    }

    /// Extends the standstill, or begins another if an end has moved.
    fn watch(&mut self, now: TimestampMs, ends: Vec<Offset>) {
        let mut since = now;
        if let Some(former) = &self.standstill {
            if former.ends == ends {
                since = former.since;
            } else {
                self.written = ends.iter().zip(&former.ends).position(|(new, old)| new != old);
            }
        }
        self.standstill = Some(Standstill { ends, since, until: now });
    }

    fn still_ms(&self) -> i64 {
        self.standstill.as_ref().map_or(0, |still| still.until.since(still.since))
    }

    /// The blocker while the standstill is too short, with the index of its partition.
    fn movement(&self) -> Option<(usize, PromotionBlocker)> {
        match self.written {
            _ if self.still_ms() >= STILL_MS => None,
            Some(index) => Some((index, PromotionBlocker::Written)),
            None => Some((0, PromotionBlocker::Settling)),
        }
    }

    pub fn check_invariants(&self) -> Result<(), Violation> {
        if self.has_committed {
            let still_ms = self.still_ms();
            invariant!(still_ms >= STILL_MS, "commits count only in a standstill", still_ms);
        }
        if let Some(index) = self.written {
            let count = self.standstill.as_ref().map_or(0, |still| still.ends.len());
            invariant!(index < count, "the written partition is watched", index, count);
        }
        Ok(())
    }
}

fn blocker(&Readiness { source_end, progress }: &Readiness) -> Option<PromotionBlocker> {
    if let Some(stop) = progress.stop {
        return Some(PromotionBlocker::Stopped(stop));
    }
    let Some(mut mirror) = progress.mirror else { return Some(PromotionBlocker::Unconfirmed) };
    if planted(Defect::PromoteOpenTransaction) {
        mirror.last_stable = mirror.high_watermark;
    }
    let end = mirror.high_watermark;
    if end < source_end {
        Some(PromotionBlocker::Behind { records: source_end.since(end) })
    } else if end > source_end || !progress.is_following || mirror.log_start < progress.source_start
    {
        Some(PromotionBlocker::Unconfirmed)
    } else if progress.is_unverified {
        Some(PromotionBlocker::Unverified)
    } else if mirror.last_stable < end {
        Some(PromotionBlocker::OpenTransaction { first_offset: mirror.last_stable })
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use thalweg_safeguards::invariants::panic_on_this_thread;

    use super::*;
    use crate::plan::{MirrorState, Planner};

    /// One step with a mirror that has all records up to the source's `end`.
    fn step(promotion: &mut Promotion, now_ms: i64, end: i64) -> PromotionStep {
        let now = TimestampMs::new(now_ms);
        let end = Offset::new(end);
        let mirror =
            MirrorState { log_start: end, high_watermark: end, last_stable: end, is_full: false };
        let progress = PlannerProgress {
            mirror: Some(mirror),
            is_following: true,
            ..Planner::default().progress(now)
        };
        let step = promotion.step(now, &[Readiness { source_end: end, progress }]);
        promotion.check_invariants().unwrap();
        step
    }

    #[test]
    fn write_after_the_commits_repeats_them() {
        let mut promotion = Promotion::default();
        assert_eq!(step(&mut promotion, 0, 5), PromotionStep::Wait(0, PromotionBlocker::Settling));
        assert_eq!(step(&mut promotion, 3_000, 5), PromotionStep::CommitGroups);
        promotion.groups_committed();
        assert_eq!(
            step(&mut promotion, 4_000, 6),
            PromotionStep::Wait(0, PromotionBlocker::Written)
        );
        assert_eq!(step(&mut promotion, 7_000, 6), PromotionStep::CommitGroups);
        promotion.groups_committed();
        assert_eq!(step(&mut promotion, 7_001, 6), PromotionStep::Promote);
    }

    #[test]
    #[should_panic(expected = "commits count only in a standstill")]
    fn commit_during_the_wait_is_a_violation() {
        panic_on_this_thread();
        let mut promotion = Promotion::default();
        step(&mut promotion, 0, 5);
        promotion.groups_committed();
        promotion.check_invariants().unwrap();
    }
}
