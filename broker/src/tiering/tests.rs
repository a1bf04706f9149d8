//! The order of uploads, commits and catalogs, and the objects that the sweep may judge.

use std::time::Duration;

use bytes::Bytes;
use thalweg_foundation::defects::Defect;
use thalweg_harness::assert_caught;
use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::{BuiltObject, ObjectLimits, ObjectList, ObjectName, ObjectRef};

use super::catalogs::{CatalogStep, CatalogWriter};
use super::sweep::is_decided;
use super::uploads::{UploadFacts, UploadOptions, UploadStep, Uploads};
use crate::base::Monotonic;
use crate::cluster::{Image, Ownership};

const NOW: Monotonic = Monotonic::ZERO;

const AT: TopicPartition =
    TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(0));

fn object(first: i64, end: i64, epoch: i32) -> ObjectRef {
    let (first, end, epoch) = (Offset::new(first), Offset::new(end), LeaderEpoch::new(epoch));
    ObjectRef {
        name: ObjectName { first, end, epoch, random: 7 },
        bytes: 1_000,
        batch_bytes: 800,
        trailer_bytes: 200,
        largest_timestamp: TimestampMs::new(5),
        last_append: TimestampMs::new(5),
        last_epoch: epoch,
    }
}

/// Returns a planner with ten records to upload in epoch 3.
fn planner() -> Uploads {
    let mut uploads = Uploads::new(UploadOptions {
        delay: Duration::ZERO,
        interval: Duration::from_secs(30),
        memory_bytes_max: 1 << 20,
        limits: ObjectLimits::default(),
    });
    let facts = UploadFacts {
        partition: AT,
        epoch: LeaderEpoch::new(3),
        head: Head::at(Offset::ZERO),
        is_enabled: true,
        local_start: Offset::ZERO,
        uploadable_end: Offset::new(10),
        high_watermark: Offset::new(10),
        uploadable_bytes: 800,
        backlog_bytes: 800,
    };
    uploads.observe(vec![facts], NOW);
    uploads
}

#[test]
fn object_is_stored_once_and_then_committed() {
    let mut uploads = planner();
    let mut after_check = |ownership, before: &dyn Fn(&mut Uploads)| {
        before(&mut uploads);
        uploads.checked(Some(ownership), NOW);
        uploads.next(NOW, &mut || 7)
    };
    assert!(after_check(Ownership::Foreign, &|_| ()).is_empty(), "the store is another's");
    let steps = after_check(Ownership::Owner, &|_| ());
    let [UploadStep::Build(job, order)] = &steps[..] else { panic!("{steps:?}") };
    assert_eq!(order.name, (LeaderEpoch::new(3), 7), "the name may exist");
    let (object, bytes) = (object(0, 10, 3), Bytes::from_static(b"records"));
    let list = ObjectList::default().with(object);
    let built = BuiltObject { partition: AT, object, bytes, list, has_doubts: false };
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
fn sweep_spares_objects_that_may_be_committed_later() {
    let head = Head { remote_end: Offset::new(10), ..Head::at(Offset::ZERO) };
    let decided =
        |first, epoch| is_decided(&object(first, 20, epoch).name, LeaderEpoch::new(3), &head);
    assert!(decided(10, 2) && decided(9, 3));
    assert!(!decided(10, 3), "its commit may be under way");
    assert!(!decided(0, 4), "the catalog does not know its leader");
}

#[test]
fn sweep_gets_no_catalog_before_it_is_written() {
    let image = Image::default();
    let mut writer = CatalogWriter::new(image.controller(), Duration::from_secs(30));
    writer.checked(None);
    let step = writer.next(&image, NOW, (TimestampMs::new(5), 9));
    assert!(matches!(step, Some(CatalogStep::Submit(_))), "{step:?}");
    assert!(writer.written().is_none(), "the store lacks the catalog");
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
