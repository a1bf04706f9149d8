//! Tells whether the lag of a group grows or shrinks, regardless of when the group commits.

use std::collections::VecDeque;
use std::time::Duration;

use super::rate::Rate;

/// The length of each of the two periods that are compared. It spans at least two commits.
const PERIOD: Duration = Duration::from_secs(12);

/// The time for which the past counts while the last two periods have too few samples.
const PAST_MAX: Duration = Duration::from_mins(10);

/// The lags of one group, each with the time of its sample, oldest first.
#[derive(Debug, Default)]
pub(super) struct Trend {
    /// The samples of the last two periods.
    recent: VecDeque<(Duration, i64)>,
    /// The lowest sample of each period within [`PAST_MAX`].
    past: VecDeque<(Duration, i64)>,
}

impl Trend {
    pub(super) fn add(&mut self, at: Duration, lag: i64) {
        self.recent.retain(|(time, _)| at.saturating_sub(*time) < 2 * PERIOD);
        self.recent.push_back((at, lag));
        self.past.retain(|(time, _)| at.saturating_sub(*time) < PAST_MAX);
        let period = |time: Duration| time.as_secs() / PERIOD.as_secs();
        match self.past.back_mut().filter(|(time, _)| period(*time) == period(at)) {
            Some(lowest) if lag < lowest.1 => *lowest = (at, lag),
            Some(_) => {}
            None => self.past.push_back((at, lag)),
        }
    }

    /// Drops the recent samples after an outage, during which the lag has jumped.
    pub(super) fn interrupt(&mut self) {
        self.recent.clear();
    }

    /// The growth of the lag; `None` if the samples do not show it.
    pub(super) fn rate(&self) -> Option<Rate> {
        self.recent_rate().or_else(|| self.steady_rate())
    }

    /// The growth in the past, if it is steady: the lowest lags of its three thirds show one
    /// direction, and all lags of the last third lie beyond those of the first. Samples are rare
    /// while nobody watches the console, and on a busy machine.
    fn steady_rate(&self) -> Option<Rate> {
        let count = self.past.len();
        let third = |index: usize| self.past.range(count * index / 3..count * (index + 1) / 3);
        let lowest = |index| third(index).copied().min_by_key(|(_, lag)| *lag);
        let highest = |index| third(index).map(|(_, lag)| *lag).max();
        let (began, first) = lowest(0)?;
        let (_, middle) = lowest(1)?;
        let (ended, last) = lowest(2)?;
        let grows = (first..last).contains(&middle) && highest(0)? < last;
        let shrinks = (last..first).contains(&middle) && highest(2)? < first;
        let time = ended.saturating_sub(began);
        ((grows || shrinks) && time >= 2 * PERIOD).then(|| Rate::of(last - first, time))
    }

    /// The growth in the last two periods; `None` if the samples cover too little time.
    ///
    /// The lag rises until each commit and falls with it, so the lowest samples of the periods are
    /// compared.
    fn recent_rate(&self) -> Option<Rate> {
        let (first, _) = self.recent.front()?;
        let (now, _) = self.recent.back()?;
        let lowest = |is_recent: bool| {
            let is_in_period = |time: Duration| (now.saturating_sub(time) < PERIOD) == is_recent;
            self.recent.iter().filter(|(time, _)| is_in_period(*time)).map(|(_, lag)| *lag).min()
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
    fn past_decides_while_samples_are_rare() {
        for pause in [13, 30, 100] {
            let samples =
                |lag: fn(i64) -> i64| (0..60).map(move |at| (at * pause, lag(at * pause)));
            assert_eq!(tenths(samples(|second| 15 * second)), Some(150), "{pause}");
            assert_eq!(tenths(samples(|second| 100_000 - 15 * second)), Some(-150), "{pause}");
        }
    }

    #[test]
    fn outage_hides_no_steady_growth_and_fakes_none() {
        let after_outage = |growth: i64| {
            let mut trend = Trend::default();
            for second in (0..300_u32).step_by(2) {
                trend.add(Duration::from_secs(second.into()), 50 + growth * i64::from(second));
            }
            trend.interrupt();
            trend.add(Duration::from_secs(310), 9_000);
            trend.rate().map(Rate::tenths)
        };
        assert_eq!(after_outage(15), Some(150));
        assert_eq!(after_outage(0), None);
    }

    #[test]
    fn trend_needs_samples_of_both_periods() {
        assert_eq!(tenths([]), None);
        assert_eq!(tenths([(0, 13), (13, 1)]), None);
        assert_eq!(tenths([(0, 13), (30, 1)]), None);
        assert_eq!(tenths([(0, 13), (20, 1)]), Some(-10));
    }
}
