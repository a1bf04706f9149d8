//! Objects that lose their deleted or erased records, and the writes that must not undo that.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::erasure::ErasedRange;
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_safeguards::defects::{Defect, plant};
use thalweg_storage::object::{BuiltObject, ObjectRequest, Thinning, WholeObject};

use super::fixture::{Fixture, next_good, now, read_from};
use crate::store::ConditionSupport;
use crate::{Condition, Depth, Objects, RemoteError, SimConditions, SimFaults, StoreErrorKind};

/// One object with 20 offsets, in batches of two records and blocks of two batches.
fn one_object() -> Fixture {
    let mut fixture = Fixture::new();
    (0..10).for_each(|_| fixture.append(5, None));
    fixture.upload(1 << 20, 200).unwrap();
    let trailer = now(fixture.objects.find(&fixture.chain(0), Offset::ZERO)).unwrap();
    assert_eq!((fixture.built.len(), trailer.blocks.len()), (1, 5));
    fixture
}

pub(super) fn erasing(offsets: &[i64], leader_epoch: LeaderEpoch) -> Thinning {
    let range = |offset: &i64| {
        let start = Offset::new(*offset);
        ErasedRange { start, end: start.next(), leader_epoch, includes_earlier_epochs: false }
    };
    let erased = Some(Arc::new(offsets.iter().map(range).collect()));
    Thinning { log_start: Offset::ZERO, erased }
}

/// Rewrites the first object as another broker would. Returns false if it has no named record.
pub(super) fn rewrite(fixture: &Fixture, thinning: &Thinning) -> bool {
    let writer = Objects::new(Arc::new(fixture.store.clone()), 0).writer();
    let BuiltObject { partition, object, .. } = fixture.built[0];
    let (whole, version) = now(writer.load_whole(partition, object.name)).unwrap();
    let Some(built) = whole.thinned(thinning).unwrap() else { return false };
    now(writer.replace(&built, Condition::Unchanged(version))).unwrap();
    true
}

/// The offsets and the encoded records in the batches that a consumer gets for these offsets.
fn records(fixture: &Fixture, offsets: Range<i64>) -> Vec<(i64, String)> {
    let mut found = Vec::new();
    let mut from = offsets.start;
    while from < offsets.end {
        let read = now(fixture.objects.read(&fixture.chain(0), &read_from(from))).unwrap();
        for batch in BatchReader::new(read.bytes().to_bytes().unwrap()).map(Result::unwrap) {
            batch.verify_checksum().unwrap();
            for record in batch.records().unwrap().iter().map(Result::unwrap) {
                let content = format!("{:?}", (record.timestamp, record.key, record.value));
                found.push((record.offset.get(), content));
            }
        }
        from = read.next().get();
    }
    found
}

fn has_record(fixture: &Fixture, offset: i64) -> bool {
    records(fixture, 0..20).iter().any(|record| record.0 == offset)
}

fn verify(fixture: &Fixture, from: i64) -> Result<(), RemoteError> {
    let BuiltObject { partition, object, .. } = fixture.built[0];
    now(fixture.objects.verify(partition, Offset::new(from), &object, Depth::Records))
}

#[test]
fn rewrite_removes_exactly_the_named_records() {
    let cases: [&[i64]; 5] = [&[0], &[19], &[4, 5], &[3, 4, 5, 6, 7, 8], &Vec::from_iter(0..20)];
    for named in cases {
        let fixture = one_object();
        let mut expected = records(&fixture, 0..20);
        expected.retain(|record| !named.contains(&record.0));
        assert!(!rewrite(&fixture, &erasing(named, LeaderEpoch::new(1))), "another epoch");
        let thinning = erasing(named, LeaderEpoch::FIRST);
        assert!(rewrite(&fixture, &thinning));
        assert_eq!(records(&fixture, 0..20), expected, "{named:?}");
        verify(&fixture, 0).unwrap();
        assert!(!rewrite(&fixture, &thinning), "nothing is left to do");
    }
}

#[test]
fn run_of_keys_loses_the_erased_keys() {
    let fixture = one_object();
    assert!(rewrite(&fixture, &erasing(&[4, 5, 6], LeaderEpoch::FIRST)));
    let trailer = now(fixture.objects.find(&fixture.chain(0), Offset::ZERO)).unwrap();
    let batches = |key| {
        let found = now(fixture.objects.batches_with_keys(&trailer, &[Bytes::from(key)]));
        found.unwrap().unwrap().iter().map(|base| base.get()).collect::<Vec<_>>()
    };
    assert_eq!([batches("2"), batches("4"), batches("6")], [&[2, 12][..], &[14], &[6, 16]]);
}

#[test]
fn aborted_records_stay_hidden_after_a_rewrite() {
    let mut fixture = Fixture::new();
    fixture.append_transactions(4);
    fixture.upload(1 << 20, 1 << 20).unwrap();
    let aborted = || {
        let read = now(fixture.objects.read(&fixture.chain(0), &read_from(0))).unwrap();
        read.aborted().to_vec()
    };
    let before = aborted();
    assert!(rewrite(&fixture, &erasing(&[0, 1, 12, 13], LeaderEpoch::FIRST)));
    assert_eq!((before.len(), aborted()), (1, before));
    let offsets: Vec<_> = records(&fixture, 0..14).iter().map(|record| record.0).collect();
    assert_eq!(offsets, Vec::from_iter(2..14), "markers stay");
}

#[test]
fn deleted_records_leave_the_object_in_steps() {
    let fixture = one_object();
    let all = records(&fixture, 0..20);
    for start in [1, 4, 7, 13, 19] {
        let thinning = Thinning::below(Offset::new(start));
        assert!(rewrite(&fixture, &thinning));
        let kept: Vec<_> = all.iter().filter(|record| record.0 >= start).cloned().collect();
        assert_eq!(records(&fixture, start / 4 * 4..20), kept);
        verify(&fixture, start).unwrap();
        assert!(!rewrite(&fixture, &thinning));
    }
    let read = now(fixture.objects.read(&fixture.chain(0), &read_from(0)));
    assert_eq!(
        next_good(&read.unwrap_err()),
        Some(16),
        "an older catalog skips nothing in silence"
    );
}

#[test]
fn upload_leaves_deleted_and_erased_records_out() {
    let mut fixture = Fixture::new();
    (0..3).for_each(|_| fixture.append(5, None));
    let thinning = Thinning { log_start: Offset::new(1), ..erasing(&[3], LeaderEpoch::FIRST) };
    let reader = fixture.log.reader();
    let offsets = Offset::new(1)..Offset::new(6);
    let built = fixture.with_request(1 << 20, 200, |request| {
        reader.build_object(&ObjectRequest { offsets, thinning: &thinning, ..request })
    });
    fixture.keep(built.unwrap().unwrap());
    let read = now(fixture.objects.read(&fixture.chain(1), &read_from(1))).unwrap();
    let batches = BatchReader::new(read.bytes().to_bytes().unwrap());
    let counts: Vec<_> = batches.map(|batch| batch.unwrap().header.record_count).collect();
    assert_eq!(counts, [1, 1]);
    assert!(!rewrite(&fixture, &thinning));
}

#[test]
fn damaged_block_stays_damaged_and_blocks_only_itself() {
    let fixture = one_object();
    fixture.flip(0, 70);
    let whole = WholeObject::decode(fixture.store.object(&fixture.key(0)).unwrap()).unwrap();
    let refused = whole.thinned(&erasing(&[1], LeaderEpoch::FIRST)).unwrap_err();
    assert_eq!(refused.offsets, Offset::ZERO..Offset::new(4));
    assert!(rewrite(&fixture, &erasing(&[9], LeaderEpoch::FIRST)));
    assert!(matches!(verify(&fixture, 0), Err(RemoteError::Damaged { .. })));
    assert_eq!(records(&fixture, 4..20).len(), 15);
}

#[test]
fn damaged_block_is_mended_from_a_thinned_disk() {
    let fixture = one_object();
    let BuiltObject { partition, object, .. } = fixture.built[0];
    let writer = fixture.objects.writer();
    let mend = |end, thinning: &Thinning| {
        let offsets = Offset::ZERO..Offset::new(end);
        let built = fixture.with_request(1 << 20, 200, |request| {
            let earlier = &thalweg_storage::object::ObjectList::default();
            let request = ObjectRequest { offsets, thinning, earlier, ..request };
            fixture.log.reader().rebuild_object(&request).unwrap().unwrap()
        });
        let batches = built.bytes.slice(..usize::try_from(built.object.batch_bytes).unwrap());
        let condition = now(writer.current(partition, object.name)).unwrap();
        let block = Offset::ZERO..Offset::new(4);
        now(writer.replace_block(partition, object.name, block, batches, condition))
    };
    fixture.flip(0, 70);
    mend(4, &Thinning::below(Offset::ZERO)).unwrap();
    assert_eq!(fixture.store.object(&fixture.key(0)).unwrap(), fixture.built[0].bytes);
    fixture.flip(0, 70);
    let thinning = erasing(&[1], LeaderEpoch::FIRST);
    mend(2, &thinning).unwrap_err();
    mend(4, &thinning).unwrap();
    verify(&fixture, 0).unwrap();
    assert_eq!(records(&fixture, 0..20).len(), 19);
}

#[test]
fn wrong_bits_of_a_read_do_not_become_the_object() {
    let fixture = one_object();
    let BuiltObject { partition, object, .. } = fixture.built[0];
    fixture.store.set_faults(SimFaults { damaged: 100, ..SimFaults::default() });
    let loaded = now(fixture.objects.writer().load_whole(partition, object.name));
    assert!(matches!(loaded, Err(RemoteError::Store(_))), "{loaded:?}");
}

#[test]
fn late_upload_undoes_no_erasure_unless_defective() {
    for defect in [None, Some(Defect::UnconditionalUpload)] {
        let _planted = defect.map(plant);
        let fixture = one_object();
        let writer = fixture.objects.writer();
        fixture.store.set_object(&fixture.key(0), None);
        fixture.store.set_faults(SimFaults { late: 100, ..SimFaults::default() });
        now(writer.upload(&fixture.built[0])).unwrap_err();
        fixture.store.set_faults(SimFaults::default());
        now(writer.upload(&fixture.built[0])).unwrap();
        assert!(rewrite(&fixture, &erasing(&[9], LeaderEpoch::FIRST)));
        assert!(fixture.store.apply_late());
        assert_eq!(has_record(&fixture, 9), defect.is_some());
    }
}

#[test]
fn replacement_of_an_older_version_is_refused() {
    let fixture = one_object();
    let built = &fixture.built[0];
    let writer = fixture.objects.writer();
    let condition = now(writer.current(built.partition, built.object.name)).unwrap();
    assert!(rewrite(&fixture, &erasing(&[9], LeaderEpoch::FIRST)));
    let error = now(writer.replace(built, condition)).unwrap_err();
    assert!(matches!(error, RemoteError::Store(error) if error.cause == StoreErrorKind::Conflict));
    assert!(!has_record(&fixture, 9));
}

#[test]
fn repeated_upload_replaces_a_damaged_first_attempt() {
    let fixture = one_object();
    fixture.flip(0, 70);
    now(fixture.objects.writer().upload(&fixture.built[0])).unwrap();
    verify(&fixture, 0).unwrap();
}

#[test]
fn cached_trailer_is_no_damage_unless_defective() {
    for defect in [None, Some(Defect::StaleTrailerIsDamage)] {
        let _planted = defect.map(plant);
        let mut fixture = one_object();
        fixture.objects = Objects::new(Arc::new(fixture.store.clone()), 1 << 20);
        let before = records(&fixture, 16..20);
        assert!(rewrite(&fixture, &erasing(&[1], LeaderEpoch::FIRST)));
        let read = now(fixture.objects.read(&fixture.chain(0), &read_from(16)));
        assert_eq!(read.is_err(), defect.is_some(), "{read:?}");
        assert_eq!(records(&fixture, 16..20), before);
    }
}

#[test]
fn store_without_conditions_takes_uploads() {
    for conditions in [SimConditions::Ignored, SimConditions::Rejected] {
        let mut fixture = Fixture::new();
        fixture.store.set_conditions(conditions);
        fixture.append(5, None);
        fixture.upload(1 << 20, 200).unwrap();
        let writer = fixture.objects.writer();
        assert_eq!(now(writer.has_conditional_writes()), Ok(false), "{conditions:?}");
        fixture.store.set_conditions(SimConditions::Honoured);
        assert_eq!(now(writer.has_conditional_writes()), Ok(true));
        assert_eq!(fixture.store.keys().len(), 2, "the tests leave nothing behind");
    }
}

#[test]
fn writes_repeat_a_failed_test_of_conditions() {
    let fixture = Fixture::new();
    let support = ConditionSupport::default();
    fixture.store.set_conditions(SimConditions::Rejected);
    assert_eq!(now(support.get(&fixture.store)), Ok(false));
    fixture.store.set_conditions(SimConditions::Honoured);
    assert_eq!(now(support.get(&fixture.store)), Ok(false));
    assert!((0..100).any(|_| now(support.get(&fixture.store)) == Ok(true)));
}

#[test]
fn failing_store_is_not_taken_for_one_without_conditions() {
    for cause in [StoreErrorKind::Denied, StoreErrorKind::Failed, StoreErrorKind::TimedOut] {
        let fixture = Fixture::new();
        fixture.store.set_outage(Some(cause));
        let tested = now(fixture.objects.writer().has_conditional_writes());
        assert_eq!(tested.unwrap_err().cause, cause);
    }
}
