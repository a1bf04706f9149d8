//! The order of uploads, commits and catalogs, and the objects that the sweep may judge.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use thalweg_cluster::{
    CatalogBegun, CatalogName, CatalogWritten, Image, KnownCatalog, MetadataRecord, Ownership,
    StoreClaim, StoreClaimChanged,
};
use thalweg_harness::assert_caught;
use thalweg_partition::{Leadership, Partition, ReplicaDurability, TierSettings};
use thalweg_protocol::{
    BrokerId, DirectoryId, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId,
    TopicPartition,
};
use thalweg_runtime::{ManualClock, Monotonic};
use thalweg_safeguards::defects::Defect;
use thalweg_safeguards::invariants::panic_on_this_thread;
use thalweg_storage::object::{BuiltObject, ObjectLimits, ObjectList, ObjectRef, Thinning};
use thalweg_storage::{Head, RetentionLimits};

use super::catalogs::{CatalogStep, CatalogWriter};
use super::driver::BacklogSizes;
use super::led::Led;
use super::log_starts::{LogStarts, RetentionFacts};
use super::sweep::is_decided;
use super::uploads::{BuildOrder, UploadFacts, UploadOptions, UploadStep, Uploads};
use crate::replication::testing::{PairedBroker, partition};

const NOW: Monotonic = Monotonic::ZERO;

const AT: TopicPartition =
    TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(0));

/// Returns a planner whose partitions each have ten records to upload in epoch 3. The first three
/// share a log directory.
fn planner(partitions: i32) -> Uploads {
    let mut uploads = Uploads::new(UploadOptions {
        delay: Duration::ZERO,
        interval: Duration::from_secs(30),
        memory_bytes_max: 1 << 20,
        builds_max: 6,
        limits: ObjectLimits::default(),
    });
    uploads.observe(waiting_partitions(partitions, 800), NOW);
    uploads
}

fn waiting_partitions(partitions: i32, backlog_bytes: u64) -> Vec<UploadFacts> {
    let facts = |index| UploadFacts {
        partition: partition(index),
        directory: DirectoryId::from_bytes([u8::from(index > 2); 16]),
        epoch: LeaderEpoch::new(3),
        head: Head::at(Offset::ZERO),
        thinning: Thinning::below(Offset::ZERO),
        is_enabled: true,
        pending_markers: Vec::new(),
        local_start: Offset::ZERO,
        uploadable_end: Offset::new(10),
        high_watermark: Offset::new(10),
        uploadable_bytes: 800,
        backlog_bytes,
        slack_bytes: u64::MAX,
    };
    (0..partitions).map(facts).collect()
}

/// The steps that are due. Checks the invariants before and after.
fn next_steps(uploads: &mut Uploads, now: Monotonic) -> Vec<UploadStep> {
    uploads.check_invariants().unwrap();
    let steps = uploads.next(now, &mut || 7);
    uploads.check_invariants().unwrap();
    steps
}

#[test]
fn object_is_stored_once_and_then_committed() {
    let mut uploads = planner(1);
    let mut after_check = |ownership, before: &dyn Fn(&mut Uploads)| {
        before(&mut uploads);
        uploads.checked(Some(ownership), NOW);
        next_steps(&mut uploads, NOW)
    };
    assert!(after_check(Ownership::Foreign, &|_| ()).is_empty(), "the store is another's");
    let steps = after_check(Ownership::Owner, &|_| ());
    let [UploadStep::Build(job, order)] = &steps[..] else { panic!("{steps:?}") };
    let name = (order.name_epoch, order.name_random);
    assert_eq!(name, (LeaderEpoch::new(3), 7), "the name may exist");
    let object = ObjectRef::sample(0, 10, 3);
    let bytes = Bytes::from_static(b"records");
    let list = ObjectList::default().with(object);
    let built = BuiltObject {
        partition: AT,
        object,
        bytes,
        list,
        pending_markers: Vec::new(),
        has_unknown_outcomes: false,
    };
    let steps = after_check(Ownership::Owner, &|it| it.built(*job, Ok(built.clone()), NOW));
    let [UploadStep::Upload(job, _)] = &steps[..] else { panic!("committed early: {steps:?}") };
    // A commit without an answer is repeated, and the object is left alone.
    for _ in 0..2 {
        let steps = after_check(Ownership::Owner, &|it| it.stored(*job, Ok(()), NOW));
        let [UploadStep::Commit(parts)] = &steps[..] else { panic!("stored again: {steps:?}") };
        assert_eq!(parts[0].last, object);
    }
}

#[test]
fn partitions_take_turns_between_two_observations() {
    let mut uploads = planner(1_000);
    let mut steps = VecDeque::new();
    let mut built = Vec::new();
    uploads.checked(Some(Ownership::Owner), NOW);
    steps.extend(uploads.next(NOW, &mut || 7));
    while let Some(step) = steps.pop_front() {
        match step {
            UploadStep::Build(job, order) => {
                let partition = job.partition;
                let object = ObjectRef::sample(0, 10, 3);
                let bytes = Bytes::new();
                let list = order.earlier.with(object);
                built.push(partition);
                let object = BuiltObject {
                    partition,
                    object,
                    bytes,
                    list,
                    pending_markers: Vec::new(),
                    has_unknown_outcomes: false,
                };
                uploads.built(job, Ok(object), NOW);
            }
            UploadStep::Upload(job, _) => uploads.stored(job, Ok(()), NOW),
            other => panic!("{other:?}"),
        }
        steps.extend(uploads.next(NOW, &mut || 7));
        assert!(steps.iter().filter(|it| matches!(it, UploadStep::Build(..))).count() <= 2);
        // A check visits all partitions.
        if built.len().is_multiple_of(100) {
            uploads.check_invariants().unwrap();
        }
    }
    assert_eq!(built, (0..1_000).map(partition).collect::<Vec<_>>());
    uploads.checked(Some(Ownership::Owner), NOW);
    let steps = next_steps(&mut uploads, NOW);
    assert!(matches!(&steps[..], [UploadStep::Commit(parts)] if parts.len() == 1_000));
}

/// A leader of the first epoch with a head at offset 0, whose disk has only the last of three
/// records.
fn trimmed_leader() -> Arc<Partition> {
    let clock = Arc::new(ManualClock::new(TimestampMs::new(5)));
    let broker = PairedBroker::new(1, 1, ReplicaDurability::Synced, &clock);
    let replica = broker.replica(AT);
    replica.lead(&Leadership::sole(broker.me.broker, LeaderEpoch::FIRST), broker.now()).unwrap();
    (0..3).for_each(|_| broker.append(AT, b"record"));
    broker.sync();
    replica.delete_below(Some(Offset::new(2))).unwrap();
    replica.set_head(Some(Head::at(Offset::ZERO)));
    replica
}

#[test]
fn builds_follow_the_load_up_to_their_limit() {
    for (load_mib, expected) in [(0, 2), (100, 2), (256, 4), (10_000, 6)] {
        let mut uploads = planner(16);
        let later = NOW.plus(Duration::from_secs(1));
        uploads.observe(waiting_partitions(16, 800 + (load_mib << 20) / 16), later);
        uploads.checked(Some(Ownership::Owner), later);
        assert_eq!(next_steps(&mut uploads, later).len(), expected, "{load_mib} MiB/s");
    }
}

#[test]
fn only_uploads_that_are_under_way_fall_behind() {
    for (ownership, is_behind) in [(Ownership::Owner, true), (Ownership::Foreign, false)] {
        let mut uploads = planner(1);
        uploads.checked(Some(ownership), NOW);
        for minute in 1..50 {
            let now = NOW.plus(Duration::from_mins(minute));
            uploads.observe(waiting_partitions(1, minute << 30), now);
            next_steps(&mut uploads, now);
        }
        assert_eq!(uploads.governor().is_behind(), is_behind, "{ownership:?}");
        assert_eq!(uploads.governor().backlog_bytes(), 49 << 30);
    }
}

#[test]
fn hanging_builds_hold_up_only_their_directory() {
    let mut uploads = planner(4);
    uploads.checked(Some(Ownership::Owner), NOW);
    let mut builds = |seconds| -> Vec<_> {
        let steps = next_steps(&mut uploads, NOW.plus(Duration::from_secs(seconds))).into_iter();
        let built = |step| if let UploadStep::Build(job, _) = step { Some(job) } else { None };
        steps.filter_map(built).map(|job| job.partition).collect()
    };
    assert_eq!(builds(0), [partition(0), partition(1)]);
    assert_eq!(builds(29), []);
    assert_eq!(builds(30), [partition(3)]);
}

#[tokio::test(start_paused = true)]
async fn backlog_is_measured_only_after_a_change() {
    static MEASUREMENTS: AtomicUsize = AtomicUsize::new(0);
    let mut sizes = BacklogSizes::new(|led| {
        MEASUREMENTS.fetch_add(1, Ordering::Relaxed);
        UploadFacts::of(led)
    });
    let retention = RetentionLimits { ms: None, bytes: None };
    let partition = trimmed_leader();
    let settings = TierSettings { retention, uploads: true };
    let mut led = Led {
        partition,
        epoch: LeaderEpoch::FIRST,
        head: None,
        pending_markers: Vec::new(),
        thinning: Thinning::below(Offset::ZERO),
        settings,
    };
    // The paused clock does not advance while a blocking thread works.
    for (remote_end, measurements) in [(2, 1), (2, 1), (3, 2)] {
        led.head = Some(Head::at(Offset::new(remote_end)));
        let facts = sizes.facts(vec![led.clone()]).await;
        assert_eq!(facts[0].backlog_bytes > 0, remote_end < 3);
        assert_eq!(MEASUREMENTS.load(Ordering::Relaxed), measurements);
    }
}

#[test]
fn old_image_does_not_raise_the_log_start() {
    let retention = RetentionLimits { ms: None, bytes: None };
    let settings = TierSettings { retention, uploads: true };
    let led = Led {
        partition: trimmed_leader(),
        epoch: LeaderEpoch::FIRST,
        head: None,
        pending_markers: Vec::new(),
        thinning: Thinning::below(Offset::ZERO),
        settings,
    };
    let round =
        LogStarts::default().round(&[RetentionFacts::of(&led)], Some(TimestampMs::new(5)), None);
    assert!(round.raises.is_empty(), "{round:?}");
}

#[test]
fn deleted_records_are_not_stored_as_a_lost_range() {
    let leader = trimmed_leader();
    let order = BuildOrder {
        leader_epoch: LeaderEpoch::FIRST,
        offsets: Offset::ZERO..Offset::new(3),
        name_epoch: LeaderEpoch::FIRST,
        name_random: 7,
        earlier: ObjectList::default(),
        pending_markers: Vec::new(),
        thinning: Thinning::below(Offset::ZERO),
        limits: ObjectLimits::default(),
    };
    assert!(order.build(&leader).unwrap().object.is_gap());
    leader.set_head(Some(Head::at(Offset::new(2))));
    assert!(order.build(&leader).unwrap_err().contains("were deleted"));
}

#[test]
fn attachment_withdraws_the_catalog_from_the_sweep() {
    let mut image = Image::default();
    let time = TimestampMs::new(5);
    let mut writer = CatalogWriter::new(image.controller(), Duration::from_secs(30));
    let mut after = |writer: &mut CatalogWriter, records: &[MetadataRecord]| {
        image = image.with_entry(image.index().next(), image.term(), records).unwrap();
        drop(writer.next(&image, NOW, time, 9));
        writer.check_invariants(&image, NOW).unwrap();
        writer.written().is_some()
    };
    let name = CatalogName { number: 1, random: 9 };
    writer.checked(None);
    after(&mut writer, &[]);
    after(&mut writer, &[CatalogBegun { catalog: KnownCatalog { name, time } }.into()]);
    writer.stored();
    assert!(after(&mut writer, &[CatalogWritten { name }.into()]));
    assert!(!after(&mut writer, &[StoreClaimChanged { claim: StoreClaim::default() }.into()]));
}

#[test]
fn sweep_spares_objects_that_may_be_committed_later() {
    let head = Head { remote_end: Offset::new(10), ..Head::at(Offset::ZERO) };
    let decided = |first, epoch| {
        is_decided(&ObjectRef::sample(first, 20, epoch).name, LeaderEpoch::new(3), &head)
    };
    assert!(decided(10, 2) && decided(9, 3));
    assert!(!decided(10, 3), "its commit may be under way");
    assert!(!decided(0, 4), "the catalog does not know its leader");
}

#[test]
fn sweep_gets_no_catalog_before_it_is_written() {
    let image = Image::default();
    let mut writer = CatalogWriter::new(image.controller(), Duration::from_secs(30));
    writer.checked(None);
    let step = writer.next(&image, NOW, TimestampMs::new(5), 9);
    writer.check_invariants(&image, NOW).unwrap();
    assert!(matches!(step, Some(CatalogStep::Submit(_))), "{step:?}");
    assert!(writer.written().is_none(), "the store lacks the catalog");
}

#[test]
#[should_panic(expected = "a partition awaits only its running jobs")]
fn lost_result_of_a_build_is_a_violation() {
    panic_on_this_thread();
    let mut uploads = planner(1);
    uploads.checked(Some(Ownership::Owner), NOW);
    let steps = uploads.next(NOW, &mut || 7);
    let [UploadStep::Build(job, _)] = &steps[..] else { panic!("{steps:?}") };
    // The result goes to the wrong method, so the partition would wait forever.
    uploads.stored(*job, Ok(()), NOW);
    uploads.check_invariants().unwrap();
}

#[test]
#[should_panic(expected = "only the controller has catalogs")]
fn catalog_of_another_broker_is_a_violation() {
    panic_on_this_thread();
    let mut writer = CatalogWriter::new(BrokerId::new(7), Duration::from_secs(30));
    writer.checked(None);
    writer.check_invariants(&Image::default(), NOW).unwrap();
}

#[test]
fn defect_in_uploads() {
    let defects = [
        (Defect::SkipStoreCheck, "is another's"),
        (Defect::ReuseObjectNames, "the name may exist"),
        (Defect::CommitUnstored, "committed early"),
        (Defect::DiscardOnTimeout, "stored again"),
    ];
    assert_caught(&defects, |_| object_is_stored_once_and_then_committed());
}

#[test]
fn defect_in_the_sweep() {
    let defects = [
        (Defect::SweepPending, "may be under way"),
        (Defect::SweepLaterEpochs, "does not know its leader"),
    ];
    assert_caught(&defects, |_| sweep_spares_objects_that_may_be_committed_later());
}

#[test]
fn defect_in_the_catalog_writer() {
    let defects = [(Defect::SweepUnwritten, "lacks the catalog")];
    assert_caught(&defects, |_| sweep_gets_no_catalog_before_it_is_written());
}
