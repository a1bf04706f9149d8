//! How long requests have to wait for a CPU core, independently of the broker.
//!
//! The host of a virtual machine and kernel threads can take a core away for milliseconds. To
//! detect that, one busy thread on each core reads the clock continuously. Between two distant
//! readings the core could not serve any request.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::Duration;
use std::{io, thread};

use serde::Serialize;
use thalweg_operations::clock::Started;

use super::super::latency::Latencies;
use super::super::number::{float, nanos, rounded, share};
use crate::system;

/// Shorter gaps are interrupts or first accesses to a page, which occur in a broker, too.
const GAP_MIN: Duration = Duration::from_micros(100);

/// In a gap of at least this length another thread may have run. Reading how long this thread has
/// waited takes less time, so it causes no such gap itself.
const PREEMPTED_MIN: Duration = Duration::from_micros(20);

/// Requests are counted as if one arrived on each core at this interval.
const ARRIVAL_INTERVAL: Duration = Duration::from_micros(10);

/// The wait of requests that arrive at any time on any core.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct Pauses {
    #[serde(flatten)]
    pub(crate) all: Waits,
    /// The same without the time in which other threads ran, so only what the host and interrupts
    /// caused. `None` if the kernel does not count how long threads wait for a core.
    pub(crate) host: Option<Waits>,
    /// How long each core was watched.
    pub(crate) seconds: f64,
}

/// Waits in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct Waits {
    p50: f64,
    pub(crate) p99: f64,
    pub(crate) p999: f64,
    /// The longest gap.
    pub(crate) max: f64,
    /// The share of the time that a core did not serve requests.
    pub(crate) share: f64,
}

/// A period in which the busy thread of a core did not run.
#[derive(Clone, Copy, Debug)]
struct Gap {
    length: Duration,
    /// The part of the gap in which other threads ran, if the kernel counts it.
    others: Option<Duration>,
}

impl Pauses {
    /// Keeps all cores busy for `time`.
    pub(crate) fn measure(time: Duration) -> io::Result<Self> {
        let cores = system::cores()?.into_iter();
        thread::scope(|scope| {
            let cores: Vec<_> = cores.map(|core| scope.spawn(move || watch(core, time))).collect();
            let mut watched = Duration::ZERO;
            let mut gaps = Vec::new();
            for core in cores {
                let panicked = |_| io::Error::other("a busy thread panicked");
                watched += time;
                gaps.extend(core.join().map_err(panicked)??);
            }
            Ok(Self::of(&gaps, watched, time))
        })
    }

    fn of(gaps: &[Gap], watched: Duration, time: Duration) -> Self {
        let of_host = |gap: &Gap| Some(gap.length.saturating_sub(gap.others?));
        let host: Option<Vec<_>> = gaps.iter().map(of_host).collect();
        Self {
            all: Waits::of(gaps.iter().map(|gap| gap.length), watched),
            host: host.map(|gaps| Waits::of(gaps, watched)),
            seconds: rounded(time.as_secs_f64(), 3),
        }
    }
}

impl Waits {
    /// A request that arrives in a gap waits for the rest of the gap; all other requests do not
    /// wait.
    fn of(gaps: impl IntoIterator<Item = Duration>, watched: Duration) -> Self {
        let mut waits = Latencies::new();
        let mut lost = Duration::ZERO;
        for gap in gaps.into_iter().filter(|gap| *gap >= GAP_MIN) {
            waits.record_gap(gap, ARRIVAL_INTERVAL);
            lost += gap;
        }
        let undisturbed = nanos(watched.saturating_sub(lost)) / nanos(ARRIVAL_INTERVAL);
        waits.record_many(Duration::ZERO, undisturbed);
        let share = share(float(nanos(lost)), float(nanos(watched)));
        let share = rounded(share.min(1.0), 5);
        match waits.percentiles() {
            Some(waits) => {
                Self { p50: waits.p50, p99: waits.p99, p999: waits.p999, max: waits.max, share }
            }
            None => Self { p50: 0.0, p99: 0.0, p999: 0.0, max: 0.0, share },
        }
    }
}

/// Keeps one core busy.
fn watch(core: usize, time: Duration) -> io::Result<Vec<Gap>> {
    system::pin_to(core)?;
    let statistics = File::open("/proc/thread-self/schedstat").ok();
    let mut waited = waited_for_core(statistics.as_ref());
    let mut gaps = Vec::new();
    let started = Started::now();
    let mut last = Duration::ZERO;
    // No `spin_loop` hint: the hypervisor would mistake the loop for a contended lock and give the
    // core to other guests.
    while last < time {
        let now = started.elapsed();
        let length = now.saturating_sub(last);
        if length >= PREEMPTED_MIN {
            let before = waited;
            waited = waited_for_core(statistics.as_ref());
            let others = waited.zip(before).map(|(now, before)| now.saturating_sub(before));
            gaps.push(Gap { length, others });
        }
        last = now;
    }
    Ok(gaps)
}

/// How long this thread has waited for a core so far.
fn waited_for_core(statistics: Option<&File>) -> Option<Duration> {
    let mut text = [0; 64];
    let read = statistics?.read_at(&mut text, 0).ok()?;
    parse_waited(str::from_utf8(text.get(..read)?).ok()?)
}

/// The second of three numbers: nanoseconds that the thread ran, nanoseconds that it waited, and
/// how often it was scheduled. All are zero if the kernel does not count them.
fn parse_waited(schedstat: &str) -> Option<Duration> {
    let mut numbers = schedstat.split_whitespace().map(str::parse::<u64>);
    let waited = numbers.nth(1)?.ok()?;
    let scheduled = numbers.next()?.ok()?;
    (scheduled > 0).then(|| Duration::from_nanos(waited))
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn gap(ms: u64, others_ms: Option<u64>) -> Gap {
        let others = match others_ms {
            Some(ms) => Some(Duration::from_millis(ms)),
            None => None,
        };
        Gap { length: Duration::from_millis(ms), others }
    }

    /// Histograms keep three digits.
    #[track_caller]
    fn check(found: f64, expected: f64) {
        assert!((found - expected).abs() <= expected / 400.0 + 10.0, "{found}, not {expected}");
    }

    #[test]
    fn requests_wait_for_the_rest_of_a_gap() {
        let second = Duration::from_secs(1);
        let waits = Waits::of([Duration::from_millis(30)], second);
        check(waits.share * 1e6, 30_000.0);
        check(waits.max, 30_000.0);
        // A hundredth of the requests arrive in the first 10 ms of the gap and wait longer than 20
        // ms.
        check(waits.p99, 20_000.0);
        check(waits.p999, 29_000.0);
        check(waits.p50, 0.0);
        let none = Waits { p50: 0.0, p99: 0.0, p999: 0.0, max: 0.0, share: 0.0 };
        assert_eq!(Waits::of([Duration::from_micros(50)], second), none);
        assert_eq!(Waits::of([], Duration::ZERO), none);
    }

    #[test]
    fn host_gaps_exclude_other_threads() {
        let second = Duration::from_secs(1);
        let pauses = Pauses::of(&[gap(8, Some(8)), gap(9, Some(2))], second, second);
        check(pauses.all.max, 9_000.0);
        check(pauses.host.unwrap().max, 7_000.0);
        check(pauses.host.unwrap().share * 1e6, 7_000.0);
        assert!(Pauses::of(&[gap(8, Some(8)), gap(2, None)], second, second).host.is_none());
    }

    #[test]
    fn schedstat_without_counts_is_unknown() {
        assert_eq!(parse_waited("812000 4500 7\n"), Some(Duration::from_nanos(4_500)));
        assert_eq!(parse_waited("812000 0 7\n"), Some(Duration::ZERO));
        for unknown in ["0 0 0\n", "", "1 2", "1 x 3"] {
            assert_eq!(parse_waited(unknown), None, "{unknown:?}");
        }
    }

    #[test]
    fn every_core_is_watched() {
        let pauses = Pauses::measure(Duration::from_millis(20)).unwrap();
        for waits in [Some(pauses.all), pauses.host].into_iter().flatten() {
            let rising = [waits.p50, waits.p99, waits.p999, waits.max];
            assert!(rising.is_sorted() && (0.0..=1.0).contains(&waits.share), "{pauses:?}");
        }
        assert!(pauses.host.is_none_or(|host| host.share <= pauses.all.share), "{pauses:?}");
    }
}
