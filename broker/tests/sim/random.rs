//! Runs random histories. `SEED=7` repeats a history, and `N=50` also runs the 49 seeds after it.

use std::ops::Range;

use thalweg_harness::number;

use crate::history::History;
use crate::scenario;
use crate::setup::Setup;
use crate::themes::Theme;
use crate::totals::{Occurrence, Totals};

const ROUND: u64 = Theme::ROUND;

/// The number of histories in which every change of the metadata is expected to happen.
const ALL_CHANGES: u64 = 2 * ROUND;

/// The number of histories in which every operation and every reason for a move is expected.
const ALL_MOVES: u64 = 10 * ROUND;

/// The number of histories with tiered topics in which every fault, every operation and the rarer events are expected.
const ALL_TIERING: u64 = 1_000;

/// The number of histories with a mirror in which every fault and the rarer events are expected.
const ALL_MIRRORS: u64 = 200;

/// The number of histories with a queue in which every kind of fault is expected, and the rarer events.
const ALL_FAULTS: u64 = 5 * ROUND;
/// The number of histories of their theme in which every kind of damage is expected.
const ALL_DAMAGES: u64 = 20;

/// A long run reports its progress after this many histories.
const PROGRESS_INTERVAL: u64 = 100;

/// Runs the seeds that `SEED` and `N` name, or else these seeds. Goes on after a failure.
fn run(seeds: Range<u64>, setup: Setup) -> Totals {
    let setup = Setup { theme: setup.theme.or_else(Theme::from_environment), ..setup };
    let seeds = number("SEED").map_or(seeds, |seed| seed..seed + 1);
    let seeds = seeds.start..number("N").map_or(seeds.end, |count| seeds.start + count);
    let (mut totals, mut failures) = (Totals::default(), Vec::new());
    for (seed, count) in seeds.zip(1_u64..) {
        let (result, world) = scenario::run(seed, History::default(), setup.mixed(seed));
        totals.add(&world.totals);
        if let Err(wrong) = result {
            if failures.is_empty() {
                show_events(seed, setup, &wrong);
            }
            let headline = wrong.lines().next().unwrap_or_default();
            let failure = format!("{} ({:?}): {headline}", setup.command(seed), world.theme);
            eprintln!("failed: {failure}");
            failures.push(failure);
        }
        if count.is_multiple_of(PROGRESS_INTERVAL) {
            eprintln!("up to seed {seed}: {} of {count} histories have failed", failures.len());
        }
    }
    eprintln!("{totals}");
    assert!(
        failures.is_empty(),
        "to get all events, add HISTORY=FILE to:\n{}",
        failures.join("\n")
    );
    assert_not_vacuous(&totals, setup);
    totals
}

/// Repeats a failed history with recording on, to show the events that led to the failure.
fn show_events(seed: u64, setup: Setup, wrong: &str) {
    let (again, world) = scenario::run(seed, History::recording(), setup.mixed(seed));
    assert_eq!(again.err().as_deref(), Some(wrong), "seed {seed} has two histories");
    world.history.save();
    eprintln!("{}\nseed {seed}: {wrong}", world.history.last_events());
}

/// Each history checks that the faults of its theme have happened. A longer run must reach more.
fn assert_not_vacuous(totals: &Totals, setup: Setup) {
    let count = totals.histories;
    if setup.theme == Some(Theme::DamagedDisks) && count >= ALL_DAMAGES {
        totals.assert_all_damages();
    }
    if setup.theme.is_some() || count < ROUND {
        return;
    }
    if setup.has_mirror {
        return totals.assert_mirrors(setup, count >= ALL_MIRRORS);
    }
    if setup.has_tiering {
        return totals.assert_tiering(setup, count >= ALL_TIERING);
    }
    totals.assert_round(setup);
    if setup.has_queue && !setup.has_transactions && count >= ALL_FAULTS {
        totals.assert_all_faults();
        totals.assert_occurred(&[Occurrence::RefusedSave, Occurrence::RepairInPlace]);
    }
    match (setup.has_moves, setup.has_transactions) {
        (false, false) if count >= ALL_CHANGES && !setup.has_queue => totals.assert_all_changes(),
        (true, false) if count >= ALL_MOVES => totals.assert_all_moves(),
        (true, _) => totals.assert_moves(),
        (false, _) => {}
    }
}

#[test]
fn every_theme_loses_nothing() {
    run(0..ROUND, Setup::default());
}

#[test]
fn few_histories_with_moves() {
    run(0..6, Setup::default().with_moves()).assert_moves();
}

#[test]
fn few_histories_with_transactions() {
    for (seeds, setup) in [(1..2, Setup::default()), (0..1, Setup::default().with_moves())] {
        let totals = run(seeds, setup.with_transactions()).transactions;
        assert!(totals.commits > 0 && totals.aborts > 0, "vacuous: {totals}");
    }
}

#[test]
fn few_histories_with_queues() {
    use Occurrence::{AcceptedJob, DeadLetter, DelayedJob, RetriedJob};
    let totals = run(0..4, Setup::default().with_queue());
    totals.assert_occurred(&[AcceptedJob, RetriedJob, DelayedJob, DeadLetter]);
}

/// One history has moves, and one has transactions.
#[test]
fn few_histories_with_tiering() {
    use Occurrence::{RemoteRead, RemoteReadOfQueue, SweptObject, TrimmedLog};
    let totals = run(1..4, Setup::default().with_queue().with_tiering());
    totals.assert_occurred(&[TrimmedLog, RemoteRead, RemoteReadOfQueue, SweptObject]);
}

#[test]
fn few_histories_with_mirrors() {
    use Occurrence::{CopiedCommit, RemoteReadOfQueue, SealOfPromotion};
    let setup = Setup::default().with_mirror();
    run(0..4, setup).assert_occurred(&[CopiedCommit, SealOfPromotion]);
    run(2..4, setup.with_queue().with_tiering()).assert_occurred(&[RemoteReadOfQueue]);
}

/// With seed 1267, the source's log start lies inside an empty batch of a transaction. With seed 2416, the high watermark of
/// a new leader equals the log start, so the source seems to be empty.
#[test]
fn mirror_follows_a_log_start_inside_a_batch() {
    for seed in [1267, 2416] {
        run(seed..seed + 1, Setup::default().with_mirror());
    }
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories() {
    run(ROUND..ROUND + ALL_CHANGES, Setup::default());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_moves() {
    run(ROUND..2 * ROUND, Setup::default().with_moves());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_transactions() {
    run(ROUND..2 * ROUND, Setup::default().with_transactions());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_moves_with_transactions() {
    run(ROUND..2 * ROUND, Setup::default().with_moves().with_transactions());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_queues() {
    run(ROUND..2 * ROUND, Setup::default().with_queue());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_moves_with_queues() {
    run(0..3, Setup::default().with_moves().with_queue());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_transactions_with_queues() {
    run(1..2, Setup::default().with_transactions().with_queue());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_moves_with_transactions_with_queues() {
    run(2..3, Setup::default().with_moves().with_transactions().with_queue());
}

/// `QUEUES=1` adds a queue. `MOVES=1` and `TRANSACTIONS=1` give every history what only some have otherwise.
#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_tiering() {
    let [has_moves, has_transactions, has_queue] = ["MOVES", "TRANSACTIONS", "QUEUES"].map(is_set);
    let setup = Setup { has_moves, has_transactions, has_queue, ..Setup::default() };
    run(ROUND..2 * ROUND, setup.with_tiering());
}

/// `QUEUES=1` adds a queue on the mirror, and `TIERING=1` tiers it.
#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_mirrors() {
    assert!(
        !is_set("MOVES") && !is_set("TRANSACTIONS"),
        "MIRRORS=1 combines only with QUEUES=1 and TIERING=1; it has transactions of its own"
    );
    let [has_queue, has_tiering] = ["QUEUES", "TIERING"].map(is_set);
    run(ROUND..2 * ROUND, Setup { has_queue, has_tiering, ..Setup::default() }.with_mirror());
}

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|it| !it.is_empty())
}

#[test]
#[ignore = "slow: tries many cases"]
fn blocked_disks_lose_nothing() {
    run(0..20, Setup { theme: Some(Theme::BlockedDisks), ..Setup::default() });
}

#[test]
#[ignore = "slow: tries many cases"]
fn one_damaged_disk_loses_nothing() {
    run(0..ALL_DAMAGES, Setup { theme: Some(Theme::DamagedDisks), ..Setup::default() });
}

#[test]
#[ignore = "slow: tries many cases"]
fn same_seed_gives_the_same_history() {
    let history = |seed, setup| scenario::run(seed, History::recording(), setup).1.history.text();
    let plain = Setup::default();
    let others = [
        plain.with_moves(),
        plain.with_transactions(),
        plain.with_queue(),
        plain.with_tiering(),
        plain.with_mirror(),
    ];
    let others = others.into_iter().flat_map(|setup| [(1, setup), (2, setup)]);
    // Seed 8 has no quorum.
    for (seed, setup) in [0, 1, 2, 8].map(|seed| (seed, plain)).into_iter().chain(others) {
        let (one, other) = (history(seed, setup), history(seed, setup));
        assert!(one.lines().count() > 100, "too few events to compare: {one}");
        assert!(one == other, "seed {seed} has two histories");
    }
}
