//! Runs random histories. `SEED=7` repeats a history, and `N=50` also runs the 49 seeds after it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Mutex;
use std::thread;

use thalweg_harness::number;

use crate::history::History;
use crate::scenario;
use crate::setup::Setup;
use crate::themes::Theme;
use crate::totals::{Occurrence, SimulationTotals};

const ROUND: u64 = Theme::ROUND;

/// The number of histories in which every change of the metadata is expected to happen.
const ALL_CHANGES: u64 = 2 * ROUND;

/// The number of histories in which every operation and every reason for a move is expected.
const ALL_MOVES: u64 = 10 * ROUND;

/// The number of histories with tiered topics in which every fault, every operation and the rarer
/// events are expected.
const ALL_TIERING: u64 = 1_000;

/// The number of histories with a mirror in which every fault and the rarer events are expected.
const ALL_MIRRORS: u64 = 200;

/// The number of mixed histories in which every fault, every operation and the events of each
/// feature are expected.
const ALL_MIXED: u64 = 1_000;

/// The number of histories in which every reason for a purge is expected.
const ALL_PURGES: u64 = 10 * ROUND;

/// The number of histories with a queue in which every kind of fault is expected, and the rarer
/// events.
const ALL_FAULTS: u64 = 5 * ROUND;
/// The number of histories of their theme in which every kind of damage is expected.
const ALL_DAMAGES: u64 = 20;

/// A long run reports its progress after this many histories, and uses all cores.
const PROGRESS_INTERVAL: u64 = 100;

/// Runs the seeds that `SEED` and `N` name, or else these seeds. Goes on after a failure.
fn run(seeds: Range<u64>, setup: Setup) -> SimulationTotals {
    let setup = Setup { theme: setup.theme.or_else(Theme::from_environment), ..setup };
    let seeds = number("SEED").map_or(seeds, |seed| seed..seed + 1);
    let seeds = seeds.start..number("N").map_or(seeds.end, |count| seeds.start + count);
    let is_long = seeds.end - seeds.start >= PROGRESS_INTERVAL;
    let threads = if is_long { thread::available_parallelism().map_or(1, usize::from) } else { 1 };
    let search = Mutex::new(Search {
        seeds,
        ended: 0,
        totals: SimulationTotals::default(),
        failures: BTreeMap::new(),
    });
    thread::scope(|scope| {
        for _ in 1..threads {
            scope.spawn(|| take_part(&search, setup));
        }
        take_part(&search, setup);
    });
    let Search { totals, failures, .. } = search.into_inner().unwrap();
    if let Some((seed, wrong)) = failures.first_key_value() {
        show_events(*seed, setup, wrong);
    }
    eprintln!("{totals}");
    let lines: Vec<_> =
        failures.iter().map(|(seed, wrong)| headline(*seed, setup, wrong)).collect();
    assert!(lines.is_empty(), "to get all events, add HISTORY=FILE to:\n{}", lines.join("\n"));
    assert_not_vacuous(&totals, setup);
    totals
}

/// The state that the threads of a run share.
struct Search {
    /// The seeds that no thread has taken yet.
    seeds: Range<u64>,
    ended: u64,
    totals: SimulationTotals,
    /// The violated invariant of each failed seed.
    failures: BTreeMap<u64, String>,
}

/// Runs histories until no seed is left.
fn take_part(search: &Mutex<Search>, setup: Setup) {
    let next = || search.lock().unwrap().seeds.next();
    while let Some(seed) = next() {
        let (result, world) = scenario::run(seed, History::default(), setup.of_seed(seed));
        let Search { ended, totals, failures, .. } = &mut *search.lock().unwrap();
        totals.add(&world.totals);
        if let Err(wrong) = result {
            eprintln!("failed: {}", headline(seed, setup, &wrong));
            failures.insert(seed, wrong);
        }
        *ended += 1;
        if ended.is_multiple_of(PROGRESS_INTERVAL) {
            eprintln!("around seed {seed}: {} of {ended} histories have failed", failures.len());
        }
    }
}

/// A failure in one line, with the command that repeats it.
fn headline(seed: u64, setup: Setup, wrong: &str) -> String {
    let command = setup.command(seed);
    let theme = setup.of_seed(seed).theme_of(seed);
    format!("{command} ({theme:?}): {}", wrong.lines().next().unwrap_or_default())
}

/// Repeats a failed history with recording on, to show the events that led to the failure.
fn show_events(seed: u64, setup: Setup, wrong: &str) {
    let (again, world) = scenario::run(seed, History::recording(), setup.of_seed(seed));
    assert_eq!(again.err().as_deref(), Some(wrong), "seed {seed} has two histories");
    world.history.save();
    eprintln!("{}\nseed {seed}: {wrong}", world.history.last_events());
}

/// Each history checks that the faults of its theme have happened. A longer run must reach more.
fn assert_not_vacuous(totals: &SimulationTotals, setup: Setup) {
    let count = totals.histories;
    if setup.theme == Some(Theme::DamagedDisks) && count >= ALL_DAMAGES {
        totals.assert_all_damages();
    }
    if setup.theme.is_some() || count < ROUND {
        return;
    }
    if setup.has_trash {
        totals.assert_trash(count >= ALL_PURGES);
        totals.assert_occurred(&[Occurrence::PermittedRemoval, Occurrence::CorrectionDuringFault]);
    }
    if setup.has_erasure {
        totals.assert_occurred(&[Occurrence::ErasedSegment, Occurrence::EndedErasure]);
    }
    if setup.has_validation {
        use Occurrence::{KnownSchemaInOutage, UncheckedBatch, UnknownSchema, ValidBatch};
        let expected = [ValidBatch, UnknownSchema, UncheckedBatch, KnownSchemaInOutage];
        return totals.assert_occurred(&expected);
    }
    if setup.is_mixed {
        return totals.assert_mixed(count >= ALL_MIXED);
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

#[test]
fn few_histories_with_validation() {
    run(0..3, Setup::validating())
        .assert_occurred(&[Occurrence::ValidBatch, Occurrence::UnknownSchema]);
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_validation() {
    run(ROUND..2 * ROUND, Setup::validating());
}

#[test]
fn few_mixed_histories() {
    use Occurrence::{AcceptedJob, CopiedCommit, MovedTieredLog, RegisteredSchema, RemoteRead};
    let totals = run(10..12, Setup::mixed());
    totals.assert_occurred(&[
        AcceptedJob,
        CopiedCommit,
        MovedTieredLog,
        RegisteredSchema,
        RemoteRead,
    ]);
    assert!(totals.transactions.commits > 0, "vacuous: {}", totals.transactions);
}

#[test]
fn few_histories_with_the_trash() {
    let setup = Setup::default().with_trash();
    run(0..4, setup).assert_trash(false);
    run(0..2, setup.with_queue()).assert_occurred(&[Occurrence::RestoredTopic]);
}

#[test]
#[ignore = "slow: runs long histories"]
fn mixed_histories_with_the_trash() {
    run(0..6, Setup::mixed().with_trash()).assert_trash(false);
}

#[test]
fn few_histories_with_erasures() {
    let totals = run(1..4, Setup::default().with_erasure());
    totals.assert_occurred(&[Occurrence::ErasedSegment, Occurrence::EndedErasure]);
}

#[test]
#[ignore = "slow: runs long histories"]
fn mixed_histories_with_erasures() {
    run(0..3, Setup::mixed().with_erasure()).assert_occurred(&[Occurrence::EndedErasure]);
}

/// The test of `make sim-cluster`, which passes its variables on.
#[test]
#[ignore = "slow: tries many cases"]
fn histories() {
    run(ROUND..ROUND + ALL_CHANGES, Setup::from_environment());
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

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_tiering() {
    run(ROUND..2 * ROUND, Setup::default().with_tiering());
}

#[test]
#[ignore = "slow: tries many cases"]
fn histories_with_mirrors() {
    run(ROUND..2 * ROUND, Setup::default().with_mirror());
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
    let others = [(1, plain.with_tiering()), (1, plain.with_queue()), (2, Setup::mixed())];
    // Seed 8 has no quorum.
    for (seed, setup) in [0, 1, 8].map(|seed| (seed, plain)).into_iter().chain(others) {
        let one = history(seed, setup);
        let other = history(seed, setup);
        assert!(one.lines().count() > 100, "too few events to compare: {one}");
        assert!(one == other, "seed {seed} has two histories");
    }
}
