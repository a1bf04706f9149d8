//! Proves that a cluster never loses, duplicates or reorders an acknowledged record, whatever fails.
//!
//! Three to five brokers with their real logs, replicas, controller and metadata copies run in one thread, on simulated
//! disks, clocks and a simulated network. In a fifth of the histories a model of the quorum keeps the metadata. A seed
//! determines the whole history, byte for byte: `SEED=7` repeats one, `N=50` runs that one and the 49 after it. `invariants`
//! lists what is checked after every step. At the end all faults are repaired; within a minute every record must be present on
//! all replicas, once and in order. Some histories also move replicas: see `moves`. Others run coordinators:
//! see `transactions`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod admin_requests;
mod broker;
mod client;
mod consumer;
mod crashes;
mod defects;
mod disks;
mod expected_log;
mod faults;
mod history;
mod injection;
mod invariants;
mod machine;
mod messages;
mod moves;
mod network;
mod observed_log;
mod operator;
mod producer;
mod quorum;
mod records;
mod recovery;
mod scenario;
mod themes;
mod topic;
mod totals;
mod transactions;
mod voting;
mod world;

use history::History;
use thalweg_harness::number;
use themes::Theme;
use totals::Totals;
use world::Setup;

/// Number of histories that `make test` runs.
const HISTORIES: u64 = 20;

/// Number of histories with moves that `make test` runs.
const HISTORIES_WITH_MOVES: u64 = 6;

/// Number of histories with transactions that `make test-slow` runs. Every kind of event happens in that many.
const HISTORIES_WITH_TRANSACTIONS: u64 = 40;

/// Number of histories in which every fault is expected to happen.
const COMPLETE_HISTORIES: u64 = 500;

/// Runs one seed. A failed history is run again with recording on, to show the events that led to the failure.
fn run(seed: u64, setup: Setup) -> Totals {
    let setup = Setup { theme: Theme::from_environment(), ..setup };
    let (result, world) = scenario::run(seed, History::default(), setup);
    if let Err(wrong) = result {
        let (again, world) = scenario::run(seed, History::recording(), setup);
        assert_eq!(again, Err(wrong.clone()), "the same seed must do the same");
        let events = world.history.last_events();
        if let Some(file) = std::env::var_os("HISTORY") {
            std::fs::write(file, world.history.text()).unwrap();
        }
        let moves = if setup.has_moves { " MOVES=1" } else { "" };
        let kind = if setup.has_transactions { " TRANSACTIONS=1" } else { moves };
        panic!(
            "{events}\nseed {seed}: {wrong}\nrepeat with: make sim-cluster SEED={seed}{kind} (HISTORY=FILE writes all events to FILE)"
        );
    }
    world.totals
}

/// Runs the seeds that `SEED` and `N` name, or else the first `histories` seeds.
fn run_many(histories: u64, setup: Setup) {
    let first = number("SEED");
    let count = number("N").unwrap_or(if first.is_some() { 1 } else { histories });
    let first = first.unwrap_or(0);
    let mut totals = Totals::default();
    (first..first + count).for_each(|seed| totals.add(&run(seed, setup)));
    eprintln!("{totals}");
    if setup.has_transactions {
        if count >= HISTORIES_WITH_TRANSACTIONS {
            totals.transactions.assert_not_vacuous();
        }
    } else if count >= COMPLETE_HISTORIES && Theme::from_environment().is_none() {
        if setup.has_moves { totals.assert_all_moves() } else { totals.assert_not_vacuous() }
    }
}

#[test]
fn random_histories_lose_nothing() {
    run_many(HISTORIES, Setup::default());
}

#[test]
fn random_histories_with_moves_lose_nothing() {
    run_many(HISTORIES_WITH_MOVES, Setup::with_moves());
}

#[test]
#[ignore = "slow: tries many cases"]
fn random_histories_with_transactions() {
    run_many(HISTORIES_WITH_TRANSACTIONS, Setup::with_transactions());
}

#[test]
fn two_histories_with_transactions() {
    for seed in 0..2 {
        let totals = run(seed, Setup::with_transactions()).transactions;
        assert!(totals.commits > 0 && totals.aborts > 0, "vacuous: seed {seed}: {totals}");
    }
}

/// Histories that are rare, and that the code or the invariants once got wrong. Most faults of the code also have a unit test.
#[test]
fn rare_histories_lose_nothing() {
    for seed in [12_823, 19_715, 42_239, 43_452, 49_516, 55_508, 66_823, 95_792, 123_792] {
        run(seed, Setup::default());
    }
    // A replica is rebuilt and then moved away; its old files once stayed until a restart.
    run(205, Setup::with_moves());
    // A new replica that has synced nothing wins the comparison after a recovery.
    run(1_713, Setup::with_moves());
    // A replica starts over inside the first batch of a transaction.
    run(31, Setup::with_transactions());
    // A replica restarts with a high watermark inside a merged batch.
    run(3_907, Setup::with_transactions());
}

#[test]
#[ignore = "slow: tries many cases"]
fn blocked_disks_lose_nothing() {
    let setup = Setup { theme: Some(Theme::BlockedDisks), ..Setup::default() };
    let mut totals = Totals::default();
    for seed in 0..number("N").unwrap_or(HISTORIES) {
        let (result, world) = scenario::run(seed, History::default(), setup);
        assert_eq!(result, Ok(()), "repeat with: make sim-cluster SEED={seed} THEME=BlockedDisks");
        totals.add(&world.totals);
    }
    eprintln!("{totals}");
}

#[test]
#[ignore = "slow: tries many cases"]
fn one_damaged_disk_loses_nothing() {
    let setup = Setup { theme: Some(Theme::DamagedDisks), ..Setup::default() };
    let (first, count) = (number("SEED").unwrap_or(0), number("N").unwrap_or(HISTORIES));
    let mut totals = Totals::default();
    for seed in first..first + count {
        let (result, world) = scenario::run(seed, History::default(), setup);
        assert_eq!(result, Ok(()), "repeat with: make sim-cluster SEED={seed} THEME=DamagedDisks");
        totals.add(&world.totals);
    }
    eprintln!("{totals}");
    if count >= HISTORIES {
        totals.assert_all_damages();
    }
}

#[test]
#[ignore = "slow: tries many cases"]
fn same_seed_gives_the_same_history() {
    let history = |seed, setup| scenario::run(seed, History::recording(), setup).1.history.text();
    // Seed 4 has a quorum, and with moves seed 2.
    let plain = [0, 1, 2, 4].map(|seed| (seed, Setup::default()));
    let others = [Setup::with_moves(), Setup::with_transactions()];
    let others = others.into_iter().flat_map(|setup| [(1, setup), (2, setup)]);
    for (seed, setup) in plain.into_iter().chain(others) {
        let (one, other) = (history(seed, setup), history(seed, setup));
        assert!(one.lines().count() > 100, "too few events to compare: {one}");
        assert!(one == other, "seed {seed} has two histories");
    }
}
