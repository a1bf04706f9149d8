//! Tells whether the lag of a group grows or shrinks, regardless of when the group commits.

use std::collections::VecDeque;
use std::time::Duration;

use super::rate::Rate;

/// The length of each of the two periods that are compared. It spans at least two commits.
const PERIOD: Duration = Duration::from_secs(12);

/// The lags of one group in the last two periods, each with the time of its sample, oldest first.
#[derive(Debug, Default)]
pub(super) struct Trend(VecDeque<(Duration, i64)>);

impl Trend {
    pub(super) fn add(&mut self, at: Duration, lag: i64) {
        self.0.retain(|(time, _)| at.saturating_sub(*time) < 2 * PERIOD);
        self.0.push_back((at, lag));
    }

    /// The growth of the lag; `None` if the samples cover too little time.
    ///
    /// The lag rises until each commit and falls with it, so the lowest samples of the periods are
    /// compared.
    pub(super) fn rate(&self) -> Option<Rate> {
        let (first, _) = self.0.front()?;
        let (now, _) = self.0.back()?;
        let lowest = |is_recent: bool| {
            let is_in_period = |time: Duration| (now.saturating_sub(time) < PERIOD) == is_recent;
            self.0.iter().filter(|(time, _)| is_in_period(*time)).map(|(_, lag)| *lag).min()
        };
        let is_covered = now.saturating_sub(*first) >= PERIOD * 3 / 2;
        let growth = lowest(true)? - lowest(false)?;
        is_covered.then(|| Rate::of(growth, PERIOD))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The trend in tenths of records per second, for samples of a second and a lag.
    fn tenths(samples: impl IntoIterator<Item = (i64, i64)>) -> Option<i64> {
        let mut trend = Trend::default();
        for (second, lag) in samples {
            trend.add(Duration::from_secs(second.unsigned_abs()), lag);
        }
        trend.rate().map(Rate::tenths)
    }

    /// Samples of a lag that falls with a commit every 5 s, at every phase of these commits.
    fn trends(written: i64, read: i64) -> impl Iterator<Item = Option<i64>> {
        (0..5).map(move |phase| {
            let lag = |second: i64| 100_000 + written * second - read * ((second + phase) / 5 * 5);
            tenths((0..30).map(|index| (index * 2, lag(index * 2))))
        })
    }

    #[test]
    fn trend_does_not_follow_the_commits() {
        assert!(trends(100, 100).all(|trend| trend == Some(0)));
        assert!(trends(100, 90).all(|trend| trend > Some(0)));
        assert!(trends(100, 110).all(|trend| trend.is_some_and(i64::is_negative)));
    }

    #[test]
    fn trend_needs_samples_of_both_periods() {
        assert_eq!(tenths([]), None);
        assert_eq!(tenths([(0, 13), (13, 1)]), None);
        assert_eq!(tenths([(0, 13), (30, 1)]), None);
        assert_eq!(tenths([(0, 13), (20, 1)]), Some(-10));
    }
}
