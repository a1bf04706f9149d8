//! Objects give the same answers as the log from which they were built.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ErrorCode, Isolation, LeaderEpoch, Offset};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::object::{BlockRead, ObjectRequest};
use thalweg_storage::{FileKind, FileName};

use super::fixture::{Fixture, NOW, next_good, now, read_from};
use crate::{Chain, Objects};

fn with_transactions() -> Fixture {
    let mut fixture = Fixture::new();
    (0..20).for_each(|round| fixture.append_transactions(2 * round));
    fixture.upload(400, 200).unwrap();
    fixture
}

/// Each object has one batch of two records.
fn with_objects(count: usize) -> Fixture {
    let mut fixture = Fixture::new();
    (0..count).for_each(|_| fixture.append(5, None));
    fixture.upload(1, 1).unwrap();
    fixture
}

#[test]
fn reads_have_the_batches_and_aborts_of_the_log() {
    let fixture = with_transactions();
    let chain = fixture.chain(0);
    let reader = fixture.log.reader();
    let mut aborts = 0;
    for from in 0..280 {
        let read = BlockRead { bytes_max: 1, ..read_from(from) };
        let remote = now(fixture.objects.read(&chain, &read)).unwrap();
        let local = reader.read_committed(read.from, 1, read.below, true).unwrap();
        assert_eq!(&remote.bytes().to_bytes().unwrap(), local.bytes(), "offset {from}");
        assert_eq!(
            (remote.next(), remote.aborted()),
            (local.next(), local.aborted()),
            "offset {from}"
        );
        aborts += remote.aborted().len();
    }
    assert!(aborts > 0);
}

#[tokio::test]
async fn times_are_found_as_in_the_log() {
    let fixture = with_transactions();
    let chain = fixture.chain(0);
    let reader = fixture.log.reader();
    let cache = fixture.cache(1 << 20);
    let all = || Offset::ZERO..reader.log_end();
    let epoch = LeaderEpoch::FIRST;
    for time in (-110..240).map(|ms| NOW.plus(ms)) {
        let remote = |consumer| cache.offset_at_time(&chain, epoch, time, consumer);
        assert_eq!(remote(None).await.unwrap(), reader.offset_at_time(time, all()).unwrap());
        for isolation in [Isolation::ReadCommitted, Isolation::ReadUncommitted] {
            assert_eq!(
                remote(Some(isolation)).await.unwrap(),
                reader.record_at_time(time, all(), isolation).unwrap()
            );
        }
    }
    assert_eq!(
        cache.max_timestamp(&chain, epoch).await.unwrap(),
        reader.max_timestamp(all()).unwrap()
    );
    let first = cache.offset_at_time(&fixture.chain(101), epoch, NOW.plus(-500), None).await;
    assert_eq!(first.unwrap().unwrap().offset.get(), 101);
}

#[test]
fn built_object_has_little_spare_memory() {
    let mut fixture = Fixture::new();
    (0..65).for_each(|_| fixture.append(4_000, None));
    let reader = fixture.log.reader();
    let built = fixture.with_request(1 << 20, 200, |it| reader.build_object(&it));
    let bytes = built.unwrap().unwrap().bytes.try_into_mut().unwrap();
    assert!(bytes.capacity() < bytes.len() * 5 / 4, "{} for {}", bytes.capacity(), bytes.len());
}

#[test]
fn collapsed_lists_reach_every_object() {
    let fixture = with_objects(600);
    let chain = fixture.chain(21);
    let objects = &fixture.objects;
    let expected: Vec<_> = fixture.built[10..].iter().map(|it| it.object).collect();
    assert_eq!(now(objects.all(&chain)).unwrap(), expected);
    let oldest = now(objects.oldest(&chain)).unwrap();
    assert_eq!((&oldest.objects[..], oldest.later_objects), (&expected[..246], 344));
    assert_eq!(oldest.bytes(), expected.iter().map(|it| it.batch_bytes).sum::<u64>());
    assert_eq!(now(objects.list_after(&chain)).unwrap(), fixture.built[599].list);
    for index in [10, 255, 256, 511, 512, 599] {
        let object = fixture.built[index].object;
        let before = fixture.store.counts().gets;
        assert_eq!(now(objects.find(&chain, object.name.first.next())).unwrap().object, object);
        assert!(fixture.store.counts().gets - before <= 3);
    }
}

#[test]
fn missing_object_costs_only_its_own_offsets() {
    let fixture = with_objects(5);
    fixture.store.set_object(&fixture.key(4), None);
    let read = |from| now(fixture.objects.read(&fixture.chain(0), &read_from(from)));
    assert_eq!(read(2).unwrap().next().get(), 4);
    assert_eq!(next_good(&read(8).unwrap_err()), Some(10));
    // The times of an object are unknown without its trailer.
    let expected = fixture.built[3].list.clone().with(fixture.built[4].object);
    assert_eq!(now(fixture.objects.list_after(&fixture.chain(0))).unwrap(), expected);
    assert!(now(fixture.objects.all(&fixture.chain(0))).is_err());
}

#[test]
fn any_missing_objects_leave_the_others_readable() {
    let fixture = with_objects(600);
    let chain = fixture.chain(0);
    for seed in 0..20 {
        let mut rng = fastrand::Rng::with_seed(seed);
        // The last objects, and those that end a collapsed list, have the lists that readers need.
        let mut missing: BTreeSet<_> = (0..rng.usize(..10)).map(|_| rng.usize(..600)).collect();
        for end in [256, 512, 600] {
            missing.extend(end - rng.usize(..4)..end);
        }
        for (index, built) in fixture.built.iter().enumerate() {
            let bytes = (!missing.contains(&index)).then(|| built.bytes.clone());
            fixture.store.set_object(&fixture.key(index), bytes);
        }
        let objects = Objects::new(Arc::new(fixture.store.clone()), 1 << 20);
        for (index, built) in fixture.built.iter().enumerate() {
            let name = built.object.name;
            match now(objects.read(&chain, &read_from(name.first.get()))) {
                Ok(read) => assert_eq!(read.next(), name.end, "seed {seed}"),
                Err(error) => {
                    assert!(missing.contains(&index), "seed {seed}: {error}");
                    let next = (index..=600).find(|it| !missing.contains(it)).unwrap();
                    assert!(next_good(&error).unwrap() <= i64::try_from(2 * next).unwrap());
                }
            }
        }
        now(objects.list_after(&chain)).expect("uploads cannot continue");
    }
}

#[test]
fn objects_that_are_put_back_are_read_at_once() {
    let fixture = with_objects(3);
    (0..3).for_each(|index| fixture.store.set_object(&fixture.key(index), None));
    assert!(now(fixture.objects.oldest(&fixture.chain(0))).unwrap().objects[0].is_hole());
    fixture.store.set_object(&fixture.key(0), Some(fixture.built[0].bytes.clone()));
    now(fixture.objects.read(&fixture.chain(0), &read_from(0))).unwrap();
}

#[test]
fn object_names_the_markers_that_lie_beyond_it() {
    let mut fixture = Fixture::new();
    fixture.append_transactions(4);
    fixture.upload(1, 1).unwrap();
    let pending = |index: usize| {
        let markers = fixture.built[index].pending_markers.iter();
        markers.map(|it| (it.pair.id.get(), it.marker)).collect::<Vec<_>>()
    };
    assert_eq!(pending(1), [(4, Marker::Abort)]);
    assert_eq!(pending(5), [(4, Marker::Abort), (5, Marker::Commit)]);
    assert_eq!(pending(6), [(5, Marker::Commit)]);
    assert_eq!(pending(7), []);
    for index in [0, 3, 5, 6, 7] {
        let chain = Chain { last: fixture.built[index].object, ..fixture.chain(0) };
        let found = now(fixture.objects.find_pending_markers(&chain)).unwrap();
        let mut known = fixture.built[index].pending_markers.clone();
        known.sort_by_key(|marker| found.iter().position(|other| other == marker));
        assert_eq!(found, known, "object {index}");
    }
}

#[test]
fn rebuilt_object_has_the_records_that_the_disk_still_has() {
    let mut fixture = Fixture::new();
    (0..3).for_each(|_| fixture.append(4_000, None));
    let reader = fixture.log.reader();
    let original = fixture.with_request(1 << 20, 200, |it| reader.build_object(&it));
    fixture.log.delete_below(Offset::new(2)).unwrap();
    let rebuilt = fixture.with_request(1 << 20, 200, |it| reader.rebuild_object(&it));
    fixture.keep(original.unwrap().unwrap());
    let rebuilt = rebuilt.unwrap().unwrap();
    let writer = fixture.objects.writer();
    let condition = now(writer.current(rebuilt.partition, rebuilt.object.name)).unwrap();
    now(writer.replace(&rebuilt, condition)).unwrap();
    let read = |from| now(fixture.objects.read(&fixture.chain(0), &read_from(from)));
    assert_eq!(next_good(&read(0).unwrap_err()), Some(2));
    assert_eq!(read(2).unwrap().next().get(), 4);
}

#[test]
fn wrong_store_is_not_taken_for_damage() {
    let fixture = with_objects(2);
    for key in fixture.store.keys() {
        fixture.store.set_object(&key, None);
    }
    let error = now(fixture.objects.read(&fixture.chain(0), &read_from(0))).unwrap_err();
    assert_eq!(error.code(), ErrorCode::StorageOffline);
    assert!(error.to_string().contains("correct the prefix"), "{error}");
}

#[test]
fn key_lookup_needs_two_requests() {
    let mut fixture = Fixture::new();
    (0..12).for_each(|_| fixture.append(5, None));
    fixture.upload(1 << 20, 200).unwrap();
    let trailer = now(fixture.objects.find(&fixture.chain(0), Offset::ZERO)).unwrap();
    let find_any = |keys: &[&'static [u8]]| {
        let keys: Vec<_> = keys.iter().copied().map(bytes::Bytes::from_static).collect();
        now(fixture.objects.batches_with_keys(&trailer, &keys)).unwrap()
    };
    let find = |key: &'static [u8]| find_any(&[key]);
    let before = fixture.store.counts().gets;
    assert_eq!(find(b"2"), Some([2, 12, 22].map(Offset::new).to_vec()));
    assert_eq!(fixture.store.counts().gets - before, 2);
    assert_eq!(find(b"absent"), Some(Vec::new()));
    assert_eq!(find_any(&[b"2", b"absent"]), find(b"2"));
    fixture.flip(0, usize::try_from(trailer.keys.unwrap().range().end).unwrap() - 1);
    assert_eq!(find(b"2"), None);
}

#[test]
fn fresh_damage_is_stored_as_a_lost_range() {
    let mut fixture = Fixture::new();
    (0..3).for_each(|_| fixture.append(1_000, None));
    let reader = fixture.log.reader();
    reader.expire_recent_batches();
    reader.expire_recent_batches();
    let path = FileName::new(Offset::ZERO, FileKind::Log).path(reader.folder());
    fixture.disk.open(&path).unwrap().write_at(3_000, &[b"damage"]).unwrap();
    assert_eq!(next_good(&fixture.upload(1 << 20, 200).unwrap_err()), Some(4));
    let offsets = Offset::new(2)..Offset::new(4);
    let lost =
        fixture.with_request(1, 1, |it| reader.build_lost_object(&ObjectRequest { offsets, ..it }));
    assert!(lost.object.is_lost() && !lost.object.is_gap());
    fixture.keep(lost);
    fixture.upload(1 << 20, 200).unwrap();
    let read = |from| now(fixture.objects.read(&fixture.chain(0), &read_from(from)));
    assert_eq!((read(0).unwrap().next().get(), read(4).unwrap().next().get()), (2, 6));
    assert_eq!(next_good(&read(3).unwrap_err()), Some(4));
}

#[test]
fn transactions_before_the_searched_blocks_get_their_outcomes() {
    let mut fixture = Fixture::new();
    fixture.append(5, Some((4, 0)));
    fixture.append(5, Some((5, 0)));
    (0..20).for_each(|_| fixture.append(5, None));
    let end = fixture.log.reader().log_end();
    fixture.end_transactions(4);
    fixture.upload(1, 1).unwrap();
    let last = fixture.built.iter().find(|built| built.object.name.end == end).unwrap().object;
    let chain = Chain { last, ..fixture.chain(0) };
    let found = now(fixture.objects.find_pending_markers(&chain)).unwrap();
    let outcomes: Vec<_> = found.iter().map(|it| (it.pair.id.get(), it.marker)).collect();
    assert_eq!(outcomes, [(4, Marker::Abort), (-1, Marker::Commit)]);

    // A copy has the batches of the objects, and then what the attached log has written.
    let mut attached = Fixture::new().log;
    attached.reset(end, NOW).unwrap();
    for _ in 0..2 {
        attached.append_pending_markers(&found, end, LeaderEpoch::FIRST, NOW).unwrap();
        assert_eq!(attached.reader().log_end(), end.plus(2), "one abort and one seal");
    }
    let mut copy = Fixture::new().log;
    for (source, below) in [(&fixture.log, end), (&attached, end.plus(2))] {
        let read = source.reader().read(copy.reader().log_end(), usize::MAX, below, true).unwrap();
        copy.append_replicated(read.bytes(), NOW).unwrap();
    }
    assert_eq!(copy.reader().last_stable_offset(end.plus(2)), end.plus(2));
}

#[test]
fn damage_in_a_later_epoch_hides_no_epoch_end() {
    let mut fixture = Fixture::new();
    fixture.append(5, None);
    fixture.epoch = LeaderEpoch::new(2);
    (0..7).for_each(|_| fixture.append(5, None));
    fixture.upload(1, 1).unwrap();
    let chain = fixture.chain(0);
    // The search begins in object 4. Object 1 has the first batch of the later epoch.
    for (missing, expected) in [(4, (2, false)), (3, (2, false)), (1, (4, true))] {
        fixture.store.set_object(&fixture.key(missing), None);
        let end = now(fixture.objects.epoch_end(&chain, LeaderEpoch::FIRST)).unwrap();
        assert_eq!((end.found.end.get(), end.is_guess), expected, "object {missing}");
    }
}
