//! Decides how fast background work may run, and whether it keeps up. Pure.
//!
//! The *load* is the rate at which new bytes arrive for a kind of work, such as compaction. The
//! work may run at a multiple of its load, whatever its backlog: an old backlog, however large,
//! must not take a disk from the clients.
//!
//! ```text
//!     keeps up -> behind   : the work was never idle, and the backlog has grown in three periods
//!                            in a row
//!     behind   -> keeps up : the work is idle, or the backlog has shrunk in a period
//! ```
//!
//! Growth counts only beyond the old bytes that the work has rewritten meanwhile. New records wait
//! for hours while compaction removes a few tombstones from large logs, and that wait ends by
//! itself.

use std::time::Duration;

use thalweg_problems::{ProblemKind, Readiness};
use thalweg_units::{ByteSize, readable_size};

use crate::Monotonic;

/// The shortest time over which the load is averaged.
const SAMPLE_TIME_MIN: Duration = Duration::from_secs(1);

/// A peak of the load fades in about this time, so that its work is still done at its rate.
const FADE_TIME: Duration = Duration::from_mins(1);

/// The smallest backlogs of two such periods are compared, which hides bursts.
const PERIOD: Duration = Duration::from_mins(10);

const GROWING_PERIODS_MIN: u32 = 3;

/// A change of the backlog counts if it exceeds this part of the bytes that have arrived.
const NOISE_DIVISOR: u64 = 10;

/// The kinds of work that a broker does beside its requests, in proportion to its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackgroundWork {
    Compaction,
    KeyIndex,
    Scrub,
    Uploads,
}

impl BackgroundWork {
    /// The value of the label `work` in the metrics.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Compaction => "compaction",
            Self::KeyIndex => "key_index",
            Self::Scrub => "scrub",
            Self::Uploads => "uploads",
        }
    }

    /// The rate for each second without any load.
    pub const fn rate_min(self) -> ByteSize {
        match self {
            Self::Compaction | Self::KeyIndex => ByteSize::mib(64),
            Self::Scrub => ByteSize::mib(8),
            Self::Uploads => ByteSize::mib(256),
        }
    }

    /// About twice the bytes that the work moves for each new byte, so that it catches up.
    const fn load_factor(self) -> u64 {
        match self {
            // A run reads new records twice, and reads and writes as many old records.
            Self::Compaction => 8,
            Self::KeyIndex | Self::Scrub | Self::Uploads => 2,
        }
    }

    /// Its name as a part of the [`Readiness`].
    const fn part(self) -> &'static str {
        match self {
            Self::Compaction => "compaction falls behind",
            Self::KeyIndex => "the key index falls behind",
            Self::Scrub => "the scrub falls behind",
            Self::Uploads => "uploads fall behind",
        }
    }

    /// The setting that fixes its rate.
    const fn rate_setting(self) -> Option<&'static str> {
        match self {
            Self::Compaction => Some("storage.compaction_bytes_per_second_max"),
            Self::KeyIndex => Some("storage.key_index_bytes_per_second"),
            Self::Scrub => Some("storage.scrub_bytes_per_second"),
            Self::Uploads => None,
        }
    }

    /// The advice if no setting fixes the rate.
    const fn advice(self) -> &'static str {
        match self {
            Self::Compaction => {
                "raise storage.compaction_memory_max if the log reports runs with several passes"
            }
            Self::KeyIndex => "searches by key scan these records meanwhile",
            Self::Scrub => "raise storage.scrub_interval_ms, or set storage.scrub_bytes_per_second",
            Self::Uploads => "raise tiering.memory_bytes_max, and check the link to the store",
        }
    }
}

/// The changes of a work since its last sample.
#[derive(Clone, Copy, Debug)]
pub struct WorkSample {
    /// The new bytes for the work.
    pub arrived_bytes: u64,
    /// The bytes that wait now.
    pub backlog_bytes: u64,
    /// The bytes that the work has processed again, although they were no part of its backlog.
    pub rewritten_bytes: u64,
    /// Whether the work has had nothing to do at some moment.
    pub was_idle: bool,
}

/// The rate of one work, and the trend of its backlog.
#[derive(Debug)]
pub struct Governor {
    work: BackgroundWork,
    /// The rate that an operator has set.
    fixed_rate: Option<u64>,
    /// Bounds only a rate that follows the load.
    rate_max: u64,
    /// In bytes a second.
    load: u64,
    /// The time up to which the load is known, and the bytes that have arrived since.
    unsampled: Option<(Monotonic, u64)>,
    backlog_bytes: u64,
    /// `None` while the work is idle.
    trend: Option<BacklogTrend>,
}

impl Governor {
    /// Without a `fixed_rate`, the rate follows the load.
    pub const fn new(work: BackgroundWork, fixed_rate: Option<u64>) -> Self {
        Self {
            work,
            fixed_rate,
            rate_max: u64::MAX,
            load: 0,
            unsampled: None,
            backlog_bytes: 0,
            trend: None,
        }
    }

    /// Lets the rate follow the load only up to `rate_max`.
    #[must_use]
    pub const fn up_to(self, rate_max: u64) -> Self {
        Self { rate_max, ..self }
    }

    /// The bytes of the first sample do not count as load, because their time is unknown.
    pub fn observe(&mut self, sample: WorkSample, now: Monotonic) {
        self.measure_load(sample.arrived_bytes, now);
        self.backlog_bytes = sample.backlog_bytes;
        if sample.was_idle {
            self.trend = None;
        } else {
            self.trend.get_or_insert_with(|| BacklogTrend::new(now)).observe(sample, now);
        }
    }

    fn measure_load(&mut self, arrived_bytes: u64, now: Monotonic) {
        let Some((since, bytes)) = &mut self.unsampled else {
            self.unsampled = Some((now, 0));
            return;
        };
        *bytes = bytes.saturating_add(arrived_bytes);
        let elapsed = now.since(*since);
        if elapsed >= SAMPLE_TIME_MIN {
            let current = scale_by_time(*bytes, Duration::from_secs(1), elapsed);
            let faded = scale_by_time(self.load, FADE_TIME.saturating_sub(elapsed), FADE_TIME);
            self.load = current.max(faded);
            self.unsampled = Some((now, 0));
        }
    }

    /// The bytes that the work may read and write in a second.
    pub fn bytes_per_second(&self) -> u64 {
        let wanted = self.load.saturating_mul(self.work.load_factor());
        self.fixed_rate.unwrap_or(wanted.min(self.rate_max).max(self.work.rate_min().bytes()))
    }

    pub const fn backlog_bytes(&self) -> u64 {
        self.backlog_bytes
    }

    pub fn is_behind(&self) -> bool {
        self.trend.as_ref().is_some_and(BacklogTrend::is_behind)
    }

    /// Adds or removes the work's entry in the list of problems.
    pub fn report(&self, readiness: &Readiness) {
        if !self.is_behind() {
            return readiness.ready(self.work.part());
        }
        let advice = match self.work.rate_setting().zip(self.fixed_rate) {
            Some((setting, rate)) => {
                format!("{setting} allows only {} a second", readable_size(rate))
            }
            None => self.work.advice().to_owned(),
        };
        let backlog = readable_size(self.backlog_bytes);
        let text = format!("its backlog has grown for half an hour, and is {backlog}; {advice}");
        readiness.report(self.work.part(), ProblemKind::BackgroundBehind, text);
    }
}

/// The backlog since the work was last idle.
#[derive(Debug)]
struct BacklogTrend {
    period_began: Monotonic,
    arrived_bytes: u64,
    rewritten_bytes: u64,
    backlog_min: u64,
    former_backlog_min: Option<u64>,
    growing_periods: u32,
}

impl BacklogTrend {
    const fn new(now: Monotonic) -> Self {
        Self {
            period_began: now,
            arrived_bytes: 0,
            rewritten_bytes: 0,
            backlog_min: u64::MAX,
            former_backlog_min: None,
            growing_periods: 0,
        }
    }

    fn observe(&mut self, sample: WorkSample, now: Monotonic) {
        self.arrived_bytes = self.arrived_bytes.saturating_add(sample.arrived_bytes);
        self.rewritten_bytes = self.rewritten_bytes.saturating_add(sample.rewritten_bytes);
        self.backlog_min = self.backlog_min.min(sample.backlog_bytes);
        if now.since(self.period_began) < PERIOD {
            return;
        }
        let noise = self.arrived_bytes / NOISE_DIVISOR;
        let former = self.former_backlog_min.unwrap_or(self.backlog_min);
        let growth = self.backlog_min.saturating_sub(former);
        let has_grown = growth.saturating_sub(self.rewritten_bytes) > noise;
        let has_shrunk = former.saturating_sub(self.backlog_min) > noise;
        // A backlog that retention keeps from growing further is still not worked off.
        let is_still_behind = self.is_behind() && !has_shrunk;
        let growing_periods =
            if has_grown || is_still_behind { self.growing_periods.saturating_add(1) } else { 0 };
        *self =
            Self { former_backlog_min: Some(self.backlog_min), growing_periods, ..Self::new(now) };
    }

    const fn is_behind(&self) -> bool {
        self.growing_periods >= GROWING_PERIODS_MIN
    }
}

/// `bytes` times `time`, divided by `unit`.
pub fn scale_by_time(bytes: u64, time: Duration, unit: Duration) -> u64 {
    let scaled = u128::from(bytes).saturating_mul(time.as_micros()) / unit.as_micros().max(1);
    u64::try_from(scaled).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests;
