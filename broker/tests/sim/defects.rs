//! Shows that the simulator detects faults in the code: with any one of these defects planted, some history fails.

use std::panic::{AssertUnwindSafe, catch_unwind};

use thalweg_foundation::defects::{Defect, plant};

use crate::history::History;
use crate::scenario;
use crate::themes::Theme;
use crate::world::Setup;

/// A defect in the drivers around the state machines. The simulator has its own drivers, so product code needs no switch for
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DriverDefect {
    /// A batch is acknowledged as soon as the leader has appended it.
    AcknowledgeAtOnce,
    /// A leader that resigns acknowledges its uncommitted batches.
    AcknowledgeOnResigning,
    /// A batch is acknowledged although too few replicas are in sync.
    AcknowledgeTooFew,
    /// A broker reports its logs as intact after its machine lost power.
    HidePowerLoss,
    /// A broker does not report which records its logs lack.
    HideLostRecords,
    /// A broker with an older copy of its disk registers as if the disk were current.
    TrustOldDisk,
    /// A leader mistakes the rejection of a stale request for a refusal of the ISR that it proposed.
    TakeStaleForRefused,
    /// A controller that was cut off answers without asking the other voters whether it still leads them.
    AnswerUnconfirmed,
    /// A broker that becomes the controller again continues the sessions of the last time.
    KeepSessions,
    /// An entry takes effect although another one has changed the cluster since it was planned.
    ApplyOutdatedPlan,
    /// The next controller does not know the results of the former one, and executes repeated requests again.
    ForgetResults,
    /// Voters support a candidate that lacks their last entry.
    ElectWithoutLastEntry,
    /// A coordinator sends markers before their decision is committed.
    SendMarkersEarly,
}

impl DriverDefect {
    /// Whether the defect does harm only in a topic that acknowledges unsynced records.
    pub fn needs_unsynced_records(self) -> bool {
        matches!(self, Self::HidePowerLoss | Self::HideLostRecords)
    }
}

/// A defect, the theme of the histories that reveal it (`None`: any), and the first seed that does so today. After a change
/// of the code another seed may be the first. Defects without a seed take minutes to find: unit tests plant them, and the
/// simulator only on demand.
type Shown<D> = (D, Option<Theme>, Option<u64>);

const DRIVER_DEFECTS: [Shown<DriverDefect>; 12] = [
    (DriverDefect::AcknowledgeAtOnce, None, Some(0)),
    (DriverDefect::AcknowledgeOnResigning, None, Some(3)),
    (DriverDefect::AcknowledgeTooFew, None, Some(3)),
    (DriverDefect::HidePowerLoss, None, Some(8)),
    (DriverDefect::HideLostRecords, Some(Theme::DamagedDisks), Some(3)),
    (DriverDefect::TrustOldDisk, None, Some(129)),
    (DriverDefect::TakeStaleForRefused, Some(Theme::Joining), Some(20)),
    (DriverDefect::AnswerUnconfirmed, Some(Theme::Controllers), Some(2)),
    (DriverDefect::KeepSessions, Some(Theme::Controllers), Some(7)),
    (DriverDefect::ApplyOutdatedPlan, Some(Theme::Controllers), Some(5)),
    (DriverDefect::ForgetResults, Some(Theme::Controllers), Some(2)),
    (DriverDefect::ElectWithoutLastEntry, Some(Theme::Controllers), Some(0)),
];

/// More than the rarest defect needs.
const HISTORIES_MAX: u64 = 3_000;

/// All defects of the storage crate and broker except two that unit tests cover. `ack-by-old-high-watermark` does harm only
/// if a thread is suspended while others truncate the log and lead again, and a simulated broker has one thread.
/// `shrink-below-minimum` loses no record, and blocks writes only while the controller is down.
const DEFECTS: [Shown<Defect>; 33] = [
    (Defect::AcceptOldIncarnation, None, Some(469)),
    (Defect::AckBeforeFollowers, None, Some(0)),
    (Defect::AckBeforeSync, None, Some(0)),
    (Defect::AckDuplicateEarly, None, Some(1)),
    (Defect::AckOnResigning, None, Some(3)),
    (Defect::CommitBelowMinimum, None, Some(1)),
    (Defect::CommitByProposedIsr, None, Some(25)),
    (Defect::CountBeforeComparison, Some(Theme::Elections), Some(20)),
    (Defect::CountOldFetch, Some(Theme::Joining), Some(37)),
    (Defect::CountOldSync, Some(Theme::Elections), Some(13)),
    (Defect::ElectWithoutComparison, Some(Theme::DamagedDisks), Some(2)),
    (Defect::ForgetAbsentReplicas, Some(Theme::Absence), Some(7)),
    (Defect::ForgetProducerState, None, Some(1)),
    (Defect::ForgetProposalOnImage, Some(Theme::Joining), None),
    (Defect::ForgetUnansweredProposal, Some(Theme::Joining), Some(0)),
    (Defect::IgnoreSequenceGap, None, Some(17)),
    (Defect::JoinBelowEpochStart, None, Some(67)),
    (Defect::JoinUnsynced, None, Some(2)),
    (Defect::KeepCleanMark, Some(Theme::Restarts), Some(25)),
    (Defect::KeepEligible, None, Some(2)),
    (Defect::KeepHighWatermark, Some(Theme::Absence), Some(7)),
    (Defect::LagByPresentEnd, Some(Theme::Load), Some(2)),
    (Defect::ReadAboveHighWatermark, None, Some(0)),
    (Defect::RecreateMissingFolder, None, Some(281)),
    (Defect::RefuseAboveHighWatermark, None, Some(18)),
    (Defect::ResetKeepsProducers, Some(Theme::Absence), None),
    (Defect::RetryFailedSync, None, None),
    (Defect::SendMergedBatchAsIs, Some(Theme::Absence), Some(12)),
    (Defect::SkipSync, None, Some(2)),
    (Defect::TrustCachedTail, Some(Theme::Restarts), Some(190)),
    (Defect::TruncateToHighWatermark, None, Some(50)),
    (Defect::TrustUncomparedLog, Some(Theme::DamagedDisks), None),
    (Defect::TrustUnsyncedReplica, Some(Theme::Alterations), Some(8)),
];

/// Defects that only histories with moves reveal.
const DEFECTS_OF_MOVES: [Shown<Defect>; 4] = [
    (Defect::DeleteMovedFolderEarly, None, Some(2)),
    (Defect::FinishBeforeInSync, None, Some(1)),
    (Defect::FinishBelowMinimum, None, Some(11)),
    (Defect::FinishInSameEpoch, None, Some(0)),
];

/// Defects that need compaction, restarts or many segments. `transactions::scripted` plants the others of transactions.
const DEFECTS_OF_TRANSACTIONS: [Shown<Defect>; 8] = [
    (Defect::CompactByAbortedRecord, Some(Theme::Absence), Some(0)),
    (Defect::CompactMarkerBeforeData, Some(Theme::Absence), Some(0)),
    (Defect::CompactMarkerByKey, Some(Theme::Absence), Some(0)),
    (Defect::CompactMarkerOfAbsentReplica, Some(Theme::Absence), Some(0)),
    (Defect::CompactOpenTransaction, Some(Theme::Absence), Some(0)),
    (Defect::MissingAbortsAsEmpty, Some(Theme::Restarts), None),
    (Defect::SearchAbortsInOneSegment, None, Some(0)),
    (Defect::StartOverWithoutMarkers, Some(Theme::Deletions), Some(4)),
];

/// The first of these seeds whose history fails, with the first line of the error.
fn caught(setup: Setup, seeds: impl Iterator<Item = u64>) -> Option<(u64, String)> {
    let (mut seeds, setup) = (seeds, Setup { syncs_in_place: true, ..setup });
    seeds.find_map(|seed| {
        // A failed assertion in the code under test counts, like a violated invariant.
        let ran =
            catch_unwind(AssertUnwindSafe(|| scenario::run(seed, History::default(), setup).0));
        let wrong = match ran {
            // A history that fails because a planned fault never happened does not reveal the defect.
            Ok(result) => result.err().filter(|wrong| !wrong.starts_with("vacuous"))?,
            Err(panic) => panic.downcast_ref::<String>().cloned().unwrap_or_default(),
        };
        Some((seed, wrong.lines().next().unwrap_or_default().to_owned()))
    })
}

/// The environment variable `DEFECT` names one defect, or is `all`. Then the seeds from 0 on are tried, to see how many
/// histories it takes. Without it the known seed is tried first.
#[test]
#[ignore = "slow: tries many cases"]
fn planted_defects_are_caught() {
    let asked = std::env::var("DEFECT").ok();
    let histories_max = crate::number("N").unwrap_or(HISTORIES_MAX);
    let (mut missed, mut planted) = (Vec::new(), 0);
    // The known seeds of most defects have no quorum; its own theme always has one.
    let plain = Setup { has_quorum: Some(false), ..Setup::default() };
    let mut check = |name: &str, setup: Setup, seed: Option<u64>| {
        let is_wanted = match asked.as_deref() {
            None => seed.is_some(),
            Some(asked) => asked == "all" || asked == name,
        };
        if !is_wanted {
            return;
        }
        planted += 1;
        let known = seed.filter(|_| asked.is_none());
        match caught(setup, known.into_iter().chain(0..histories_max)) {
            Some((seed, wrong)) => eprintln!("{name}: seed {seed}: {wrong}"),
            None => missed.push(name.to_owned()),
        }
    };
    for (driver_defect, theme, seed) in DRIVER_DEFECTS {
        check(
            &format!("{driver_defect:?}"),
            Setup { theme, driver_defect: Some(driver_defect), ..plain },
            seed,
        );
    }
    for (defects, kind) in [
        (&DEFECTS[..], plain),
        (&DEFECTS_OF_MOVES[..], Setup { has_moves: true, ..plain }),
        (&DEFECTS_OF_TRANSACTIONS[..], Setup { has_transactions: true, ..plain }),
    ] {
        for &(defect, theme, seed) in defects {
            let _planted = plant(defect);
            check(defect.name(), Setup { theme, ..kind }, seed);
        }
    }
    assert!(planted > 0, "there is no defect {asked:?}");
    assert!(missed.is_empty(), "not caught in {histories_max} histories: {missed:?}");
}

/// A history that fails without its defect would prove nothing.
#[test]
#[ignore = "slow: tries many cases"]
fn seeds_of_transactions_pass_without_their_defects() {
    let mut histories = DEFECTS_OF_TRANSACTIONS.map(|(_, theme, seed)| (theme, seed)).to_vec();
    histories.dedup();
    for (theme, seed) in histories {
        let setup = Setup { theme, has_quorum: Some(false), ..Setup::with_transactions() };
        assert_eq!(caught(setup, seed.into_iter()), None, "{theme:?}");
    }
}
