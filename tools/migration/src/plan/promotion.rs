//! Decides when mirrors can be promoted without a loss.

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{Offset, TimestampMs};

use super::planner::Progress;
use super::stop::Stop;

/// The time for which the source's ends must stand still.
const STILL_MS: i64 = 3_000;

/// One partition of the mirrors to promote.
#[derive(Clone, Copy, Debug)]
pub struct Readiness {
    /// The source's high watermark, read just now.
    pub source_end: Offset,
    pub progress: Progress,
}

/// Why a partition cannot be promoted yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    Stopped(Stop),
    /// The source has not confirmed the mirror's last records, or its log start is not copied.
    Unconfirmed,
    Behind {
        records: i64,
    },
    OpenTransaction {
        first_offset: Offset,
    },
    Unverified,
    /// The source's end has moved within the last seconds.
    Written,
    /// The ends have not been watched for long enough.
    Settling,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PromotionStep {
    /// With the index of the partition.
    Wait(usize, Obstacle),
    /// Run an exact round for the groups, none of which may have members in the source. Call
    /// [`Promotion::groups_committed`] if all its commits were exact and accepted.
    CommitGroups,
    Promote,
}

#[derive(Clone, Debug, Default)]
pub struct Promotion {
    /// The source's ends, and the time since which they have stood still.
    ends: Option<(Vec<Offset>, TimestampMs)>,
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
        let ends: Vec<_> = partitions.iter().map(|it| it.source_end).collect();
        let still_since = match self.ends.take() {
            Some((former, since)) if former == ends => since,
            Some((former, _)) => {
                self.written = ends.iter().zip(former).position(|(end, former)| *end != former);
                now
            }
            None => now,
        };
        self.ends = Some((ends, still_since));
        let found = partitions.iter().enumerate().filter_map(|(at, it)| Some((at, obstacle(it)?)));
        // A stopped partition ends the wait, so it comes first.
        let found = found.min_by_key(|(_, it)| !matches!(it, Obstacle::Stopped(_)));
        let moving = (now.since(still_since) < STILL_MS)
            .then(|| self.written.map_or((0, Obstacle::Settling), |at| (at, Obstacle::Written)));
        if let Some((index, obstacle)) = found.or(moving) {
            self.has_committed = false;
            return PromotionStep::Wait(index, obstacle);
        }
        if self.has_committed { PromotionStep::Promote } else { PromotionStep::CommitGroups }
    }
}

fn obstacle(&Readiness { source_end, progress }: &Readiness) -> Option<Obstacle> {
    if let Some(stop) = progress.stop {
        return Some(Obstacle::Stopped(stop));
    }
    let Some(mut mirror) = progress.mirror else { return Some(Obstacle::Unconfirmed) };
    if planted(Defect::PromoteOpenTransaction) {
        mirror.last_stable = mirror.high_watermark;
    }
    let end = mirror.high_watermark;
    if end < source_end {
        Some(Obstacle::Behind { records: source_end.since(end) })
    } else if end > source_end || !progress.is_following || mirror.log_start < progress.source_start
    {
        Some(Obstacle::Unconfirmed)
    } else if progress.is_unverified {
        Some(Obstacle::Unverified)
    } else if mirror.last_stable < end {
        Some(Obstacle::OpenTransaction { first_offset: mirror.last_stable })
    } else {
        None
    }
}
