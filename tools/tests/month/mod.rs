//! Real brokers live through a month of ordinary events, with a fast clock and steady traffic.
//!
//! Each broker has a rack of its own and two small disks, and one of all disks is smaller still.
//! Each night has six checks:
//!
//! | file | check |
//! |---|---|
//! | `traffic` | The history checker finds no loss, repetition or wrong order. |
//! | `retention` | No record goes early, and none outlasts its stated time on any replica. |
//! | `alarms` | `cluster check` and the alerts name exactly the faults that exist. |
//! | `flood` | No broker has stopped another topic than the one that floods the disks. |
//! | `changelog` | A compacted topic keeps its state, and stays below its limit without a stop. |
//! | `days` | Without a fault, no broker has logged a warning. |
//!
//! `events` has the table of events. `docs/internals/testing.md` has the variables and the limits.

mod alarms;
mod ballast;
mod calendar;
mod changelog;
mod days;
mod events;
mod fleet;
mod flood;
mod retention;
mod topics;
mod traffic;
mod violations;

use std::panic::catch_unwind;
use std::sync::Mutex;
use std::time::Duration;

use fastrand::Rng;
use thalweg_harness::{Turn, number, say};

use self::days::Month;
use self::violations::CheckOutcome;

const BRISK: Duration = Duration::from_millis(200);
/// Leaves the processors to the seeds that run side by side.
const LEISURELY: Duration = Duration::from_millis(600);

#[derive(Clone, Copy)]
struct Plan<'a> {
    brokers: usize,
    days: u32,
    /// The real time between two records of a partition, and between two rounds of background work.
    tick: Duration,
    /// The names of the events, separated by commas; `None` for all events.
    events: Option<&'a str>,
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn twelve_days_of_one_broker() {
    let events = Some("restart,clock-step,full-disks,former-topic");
    prove(Plan { brokers: 1, days: 12, tick: BRISK, events });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn twelve_days_of_three_brokers() {
    let _turn = Turn::take();
    prove(Plan { brokers: 3, days: 12, tick: BRISK, events: Some("restart,new-disk") });
}

#[test]
#[ignore = "slow: lives through 30 days"]
fn month_of_one_broker() {
    prove(Plan {
        brokers: 1,
        days: 30,
        tick: LEISURELY,
        events: std::env::var("EVENTS").ok().as_deref(),
    });
}

#[test]
#[ignore = "slow: lives through 30 days"]
fn month_of_three_brokers() {
    let _turn = Turn::take();
    prove(Plan {
        brokers: 3,
        days: 30,
        tick: LEISURELY,
        events: std::env::var("EVENTS").ok().as_deref(),
    });
}

/// Runs `N` seeds from `SEED` on, `JOBS` at a time.
fn prove(plan: Plan<'_>) {
    let first = number("SEED").unwrap_or(0);
    let seeds = Mutex::new(first..first + number("N").unwrap_or(1));
    let next_seed = || seeds.lock().unwrap().next();
    let failed = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..number("JOBS").unwrap_or(5).max(1) {
            scope.spawn(|| {
                while let Some(seed) = next_seed() {
                    if !catch_unwind(|| passes(plan, seed)).unwrap_or(false) {
                        failed.lock().unwrap().push(seed);
                    }
                }
            });
        }
    });
    let failed = failed.into_inner().unwrap();
    assert!(failed.is_empty(), "the seeds {failed:?} have failed; SEED repeats a seed");
}

/// A machine that stalls is a fault of which brokers rightly warn. So warnings alone fail a test
/// only in three runs in a row. With `N`, as in `make month`, the first run counts.
fn passes(plan: Plan<'_>, seed: u64) -> bool {
    let runs_max = if number("N").is_some() { 1 } else { 3 };
    let mut verdicts = (0..runs_max).map(|_| live_through(plan, seed));
    verdicts.find(|verdict| *verdict != CheckOutcome::OnlyWarnings) == Some(CheckOutcome::Passed)
}

fn live_through(plan: Plan<'_>, seed: u64) -> CheckOutcome {
    let name = format!("SEED={seed}, cluster of {}", plan.brokers);
    let mut random = Rng::with_seed(seed);
    let events = events::schedule(plan.brokers, plan.days - 1, plan.events, &mut random);
    let mut month = Month::begin(&name, plan.brokers, plan.tick, random);
    month.pass_day();
    for event in events {
        let first_day = month.day();
        month.announce(event.name);
        (event.happen)(&mut month);
        assert_eq!(month.day() - first_day, event.days, "the days of {}", event.name);
    }
    say(&format!("{name}: {}", month.summary()));
    month.end()
}
