//! The effect of a reset: the records that a group repeats or skips, and the jobs that a queue runs
//! again or gives up.

use std::ops::Range;

use thalweg_client::admin::{DescribedOffset, QueuePartition};

use crate::values::count;

/// The effect on one partition. Deleted records count in neither direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResetEffect {
    /// For a queue, its finished jobs that run again.
    pub repeated: i64,
    /// For a queue, its unfinished jobs that are given up.
    pub skipped: i64,
    /// Whether both numbers are only upper bounds.
    pub is_bound: bool,
}

/// The dead letters count, too.
pub(super) const fn unfinished_jobs(jobs: &QueuePartition) -> u64 {
    jobs.ready + jobs.locked + jobs.delayed + jobs.waiting + jobs.dead
}

impl ResetEffect {
    pub(super) fn of_group(before: i64, after: i64) -> Self {
        Self {
            repeated: (before - after).max(0),
            skipped: (after - before).max(0),
            is_bound: false,
        }
    }

    pub(super) fn of_queue(offset: &DescribedOffset, jobs: &QueuePartition, after: i64) -> Self {
        let unfinished = unfinished_jobs(jobs);
        let start = offset.committed.max(offset.log_start).get();
        let end = jobs.end.get().max(start);
        let undelivered = offset.high_watermark.get() - end;
        Self::of_jobs(start..end, unfinished.cast_signed() - undelivered, after)
    }

    /// `open` of the `delivered` offsets are unfinished, and it is not known which. All earlier
    /// jobs are finished, and no later job is.
    fn of_jobs(delivered: Range<i64>, open: i64, after: i64) -> Self {
        let Range { start, end } = delivered;
        let open = open.clamp(0, end - start);
        let given_up = open.min((after - start).max(0));
        let is_inside = start < after && after < end;
        Self {
            repeated: ((end - after).max(0) - (open - given_up)).max(0),
            skipped: given_up + (after - end).max(0),
            is_bound: is_inside && open > 0 && open < end - start,
        }
    }

    /// Such as `skip 6 records`, or `give up 1 unfinished job`.
    pub(super) fn phrase(
        mut effects: impl Iterator<Item = Self> + Clone,
        is_queue: bool,
    ) -> String {
        let repeated: i64 = effects.clone().map(|it| it.repeated).sum();
        let skipped: i64 = effects.clone().map(|it| it.skipped).sum();
        let bound = if effects.any(|it| it.is_bound) { "at most " } else { "" };
        let [repeat, skip, nothing] = if is_queue {
            [
                format!("run {bound}{} again", count(repeated, "finished job")),
                format!("give up {bound}{}", count(skipped, "unfinished job")),
                "neither repeat nor give up a job".to_owned(),
            ]
        } else {
            [
                format!("repeat {}", count(repeated, "record")),
                format!("skip {}", count(skipped, "record")),
                "neither repeat nor skip a record".to_owned(),
            ]
        };
        match (repeated, skipped) {
            (0, 0) => nothing,
            (_, 0) => repeat,
            (0, _) => skip,
            _ => format!("{repeat} and {skip}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_and_skipped_records_do_not_cancel() {
        let effects = [ResetEffect::of_group(150, 140), ResetEffect::of_group(150, 160)];
        let phrase = ResetEffect::phrase(effects.into_iter(), false);
        assert_eq!(phrase, "repeat 10 records and skip 10 records");
    }

    #[test]
    fn queue_counts_jobs_and_not_offsets() {
        for (after, repeated, skipped, is_bound) in [
            (8, 6, 0, false),
            (10, 4, 0, false),
            (12, 3, 1, true),
            (15, 0, 1, false),
            (17, 0, 3, false),
        ] {
            let expected = ResetEffect { repeated, skipped, is_bound };
            assert_eq!(ResetEffect::of_jobs(10..15, 1, after), expected, "{after}");
        }
    }
}
