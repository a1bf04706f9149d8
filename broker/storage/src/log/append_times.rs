//! When the records of a log were appended, more precisely than its segments tell.
//!
//! Retention counts from the later of a record's timestamp and its append, so it can end inside a
//! segment only with these samples. They are not stored: after a restart, whole segments count.

use thalweg_protocol::{Offset, TimestampMs};

/// Beyond this number, the sample with the closest neighbours is dropped.
const SAMPLES_MAX: usize = 32;

#[derive(Debug, Default)]
pub(crate) struct AppendTimes {
    /// Log end offsets, ascending, each with a time at which the log had reached it.
    samples: Vec<(Offset, TimestampMs)>,
}

impl AppendTimes {
    pub(super) fn add(&mut self, log_start: Offset, log_end: Offset, now: TimestampMs) {
        self.samples.retain(|(end, _)| *end > log_start);
        if self.samples.last().map_or(log_start, |(end, _)| *end) < log_end {
            self.samples.push((log_end, now));
        }
        if self.samples.len() > SAMPLES_MAX {
            let gap = |index: &usize| self.samples[index + 1].1.since(self.samples[index - 1].1);
            let closest = (1..SAMPLES_MAX).min_by_key(gap).unwrap_or(1);
            self.samples.remove(closest);
        }
    }

    /// An offset below which all records were appended before `time`.
    pub(super) fn end_before(&self, time: TimestampMs) -> Option<Offset> {
        self.samples.iter().take_while(|(_, at)| *at < time).last().map(|(end, _)| *end)
    }

    pub(super) fn lower(&mut self, to: TimestampMs) {
        for (_, time) in &mut self.samples {
            *time = to.min(*time);
        }
    }

    /// Call this after a truncation, because other records get the same offsets.
    pub(super) fn clear(&mut self) {
        self.samples.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_samples_cover_a_long_time_evenly() {
        let mut times = AppendTimes::default();
        for step in 1..=2_000 {
            times.add(Offset::ZERO, Offset::new(step), TimestampMs::new(step));
        }
        assert_eq!(times.samples.len(), SAMPLES_MAX);
        assert_eq!(times.end_before(TimestampMs::new(1)), None);
        for time in 2..=2_000 {
            let end = times.end_before(TimestampMs::new(time)).unwrap().get();
            assert!((time - 200..time).contains(&end), "{end} at {time}");
        }
    }
}
