//! The broker's two clocks: a monotonic one for deadlines, and a wall clock for timestamps.
//!
//! Owns all access to the system time in this package; other modules get the time as an argument.
//! The wall clock never decides the order of records, epochs or leaders. A broker wraps its clocks
//! in a [`GuardedClock`](crate::GuardedClock).

use std::fmt::{self, Debug};
use std::sync::Mutex;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::time::clock_gettime;
use thalweg_protocol::TimestampMs;
use thalweg_safeguards::{MutexExt, staged};

use crate::system::BOOT_CLOCK;

/// A monotonic time, counted from a start that differs between processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Monotonic(Duration);

impl Monotonic {
    pub const ZERO: Self = Self(Duration::ZERO);

    /// The time `since_start` after the clock's start.
    pub const fn new(since_start: Duration) -> Self {
        Self(since_start)
    }

    /// The time `since_start_ms` milliseconds after the clock's start.
    pub const fn from_ms(since_start_ms: u64) -> Self {
        Self(Duration::from_millis(since_start_ms))
    }

    /// The duration since the clock's start.
    pub const fn get(self) -> Duration {
        self.0
    }

    /// The whole milliseconds since the clock's start.
    pub(crate) fn as_ms(self) -> i64 {
        i64::try_from(self.0.as_millis()).unwrap_or(i64::MAX)
    }

    /// The time `duration` later. Saturates at the maximum.
    #[must_use]
    pub const fn plus(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration))
    }

    /// The duration since `earlier`; zero if `earlier` is later.
    pub const fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl fmt::Display for Monotonic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

/// A source of the time: the system, or a test.
pub trait Clock: Debug + Send + Sync + 'static {
    /// The monotonic time, for deadlines and durations.
    fn now(&self) -> Monotonic;

    /// The monotonic time against which the wall clock is held. It differs from [`Self::now`] only
    /// by the time that a test has [skipped](staged::skipped_time).
    fn uptime(&self) -> Monotonic {
        self.now().plus(staged::skipped_time())
    }

    /// The wall-clock time, for people and producers.
    fn wall(&self) -> TimestampMs;

    /// The time to store with an append or a commit, from which its age will count. A broker's
    /// clock corrects it while the wall clock may be wrong.
    fn stamp(&self) -> TimestampMs {
        self.wall()
    }

    /// The only time against which anything may expire by age; `None` while expiry pauses. Ask just
    /// before each decision. While the wall clock may be wrong, this time may be too early: no age
    /// may count from it.
    fn expiry_time(&self) -> Option<TimestampMs> {
        Some(self.wall())
    }

    /// The wall-clock time, unless it may be wrong. Only this time may lower stamps of the future.
    fn trusted_time(&self) -> Option<TimestampMs> {
        Some(self.wall())
    }
}

/// The system's clocks.
#[derive(Clone, Copy, Debug)]
pub struct SystemClock {
    started: Duration,
}

impl SystemClock {
    /// Creates a clock whose monotonic time starts now.
    pub fn new() -> Self {
        Self { started: since_boot() }
    }
}

/// Includes the time in which the machine was suspended, unlike `Instant`. Otherwise a resumed
/// leader would trust its lease.
fn since_boot() -> Duration {
    Duration::try_from(clock_gettime(BOOT_CLOCK)).unwrap_or_default()
}

impl Default for SystemClock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock for SystemClock {
    fn now(&self) -> Monotonic {
        Monotonic(since_boot().saturating_sub(self.started))
    }

    #[expect(clippy::disallowed_methods, reason = "the package's one clock file")]
    fn wall(&self) -> TimestampMs {
        // A system clock before 1970 is wrong anyway, so use 1970.
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let since_1970 = since_1970.saturating_add(staged::skipped_time());
        TimestampMs::new(i64::try_from(since_1970.as_millis()).unwrap_or(i64::MAX))
    }
}

/// A clock that only moves when it is set, for tests and the simulator.
#[derive(Debug)]
pub struct ManualClock {
    /// The numbers are consistent even after a panic, because they are replaced together.
    time: Mutex<(Monotonic, TimestampMs)>,
}

impl ManualClock {
    /// Creates a clock at its start, with the wall clock at `wall`.
    pub const fn new(wall: TimestampMs) -> Self {
        Self { time: Mutex::new((Monotonic::ZERO, wall)) }
    }

    /// Advances both clocks.
    pub fn advance(&self, duration: Duration) {
        let mut time = self.time.locked();
        let ms = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
        *time = (time.0.plus(duration), time.1.plus(ms));
    }

    /// Sets only the wall clock, forwards or backwards, like an operator or a time server.
    pub fn set_wall(&self, wall: TimestampMs) {
        self.time.locked().1 = wall;
    }
}

impl Clock for ManualClock {
    fn now(&self) -> Monotonic {
        self.time.locked().0
    }

    fn wall(&self) -> TimestampMs {
        self.time.locked().1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manual_clock_moves_only_by_advance() {
        let clock = ManualClock::new(TimestampMs::new(1_000));
        assert_eq!(clock.now(), Monotonic::ZERO);
        clock.advance(Duration::from_millis(250));
        assert_eq!((clock.now(), clock.wall()), (Monotonic::from_ms(250), TimestampMs::new(1_250)));
        clock.set_wall(TimestampMs::new(7));
        assert_eq!((clock.now(), clock.wall()), (Monotonic::from_ms(250), TimestampMs::new(7)));
    }

    #[test]
    fn system_clock_is_monotonic_and_plausible() {
        let clock = SystemClock::new();
        let first = clock.now();
        assert!(clock.now() >= first);
        assert!(clock.wall() > TimestampMs::new(1_700_000_000_000));
    }

    #[test]
    fn differences_are_never_negative() {
        let early = Monotonic::from_ms(10);
        let late = Monotonic::from_ms(35);
        assert_eq!(late.since(early), Duration::from_millis(25));
        assert_eq!(early.since(late), Duration::ZERO);
    }
}
