use thalweg_storage::defects::{Defect, plant};

use super::model::{Omission, run_in};

#[test]
#[ignore = "survey"]
fn survey() {
    use Defect::*;
    std::panic::set_hook(Box::new(|_| {}));
    let count = thalweg_harness::number("N").unwrap_or(1500);
    let search = |name: String, omission| {
        let found: Vec<_> = (0..count)
            .filter_map(|seed| {
                std::panic::catch_unwind(|| run_in(seed, |w| w.omission = omission))
                    .unwrap_or(Err("panic".into()))
                    .err()
                    .map(|e| (seed, e.split(':').next().unwrap().to_owned()))
            })
            .take(4)
            .collect();
        eprintln!("{name}: {found:?}");
    };
    for defect in [
        IgnorePermitNumber,
        AcceptEndedDuplicate,
        CommitAfterMarker,
        CommitOnOldConnection,
        ApplyOldMarkerToOffsets,
        SkipMarkerWithoutOffsets,
        PermitWhileEnding,
        InitWhileEnding,
        InitReturnsNewestPair,
        InitErasesDecision,
        SkipBarrier,
        SkipEnlistBarrier,
        SkipOrphanBarrier,
        ConfirmAnyNumber,
        TimeoutKeepsEpoch,
        OverflowProducerEpoch,
        AcceptOldConnection,
        KeepOpeningConnection,
    ] {
        let _planted = plant(defect);
        search(defect.to_string(), None);
    }
    for o in [
        Omission::DecisionFirst,
        Omission::LoadedTail,
        Omission::MarkerNumber,
        Omission::EmptyMarker,
        Omission::ConfirmCommitted,
        Omission::AcksAll,
        Omission::ShardEpoch,
        Omission::StartOver,
    ] {
        search(format!("{o:?}"), Some(o));
    }
}
