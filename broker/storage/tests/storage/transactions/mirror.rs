//! The log of a mirror: gaps, the origin of its producers, and the seal.

use bytes::{Bytes, BytesMut};
use thalweg_protocol::batch::{Batch, BatchReader, control, patched_head};
use thalweg_protocol::mirror::GAP_MAX;
use thalweg_protocol::{LeaderEpoch, Offset, TransactionNumber};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{AppendError, FileKind, LogOptions, MirroredBatches, ProducerTable};

use super::bench::{Bench, NOW, pair, permitted, plain, transactional};
use super::golden::golden;

const COPYING: LeaderEpoch = LeaderEpoch::new(1_000_000);
const PROMOTED: LeaderEpoch = LeaderEpoch::new(1_000_001);

fn mirror() -> Bench {
    Bench::with(LogOptions { tracks_origin: true, ..LogOptions::default() })
}

/// The batch as a source stores it at `offset`.
fn at(offset: i64, batch: &[u8]) -> Bytes {
    let head = patched_head(batch, Offset::new(offset), LeaderEpoch::new(3));
    [&head, &batch[head.len()..]].concat().into()
}

fn record_at(offset: i64) -> Bytes {
    at(offset, plain(pair(7, 0), 0).bytes())
}

impl Bench {
    fn copy(&mut self, batches: &[Bytes], fill_to: Option<i64>) -> Result<(), AppendError> {
        let batches = MirroredBatches::check(&batches.concat().into(), fill_to.map(Offset::new))?;
        self.log().append_mirrored(&batches, false, COPYING, NOW)
    }

    fn batches(&self) -> Vec<Batch> {
        let reader = self.reader();
        let end = self.reader().log_end();
        let read = reader.read(Offset::ZERO, usize::MAX, end, true).unwrap();
        BatchReader::new(read.into_bytes()).map(Result::unwrap).collect()
    }

    /// The number of producers, and their origin.
    fn known(&mut self) -> (usize, Option<LeaderEpoch>) {
        let producers = self.log().producers();
        (producers.ids().count(), producers.origin())
    }
}

/// An open transaction of producer 7 at offset 0, its abort, and the seal.
fn sealed() -> Bench {
    let mut it = mirror();
    it.copy(&[at(0, transactional(pair(7, 5), 40, 1).bytes())], None).unwrap();
    it.log().roll().unwrap();
    let open = it.reader().open_transactions()[0];
    it.log().abort_orphan(open, PROMOTED, NOW).unwrap();
    it.log().append_seal(PROMOTED, NOW).unwrap();
    it
}

/// Events after which the log must know the same producers.
const EVENTS: [fn(&mut Bench); 5] = [
    |it| it.restart(SimDisk::kill),
    |it| {
        it.close();
        it.restart(SimDisk::kill);
    },
    |it| {
        let mut follower = mirror();
        follower.catch_up_with(it);
        *it = follower;
    },
    |it| {
        delete_all(it);
        it.restart(SimDisk::kill);
    },
    |it| {
        delete_all(it);
        *it = it.started_over();
    },
];

fn delete_all(it: &mut Bench) {
    it.log().roll().unwrap();
    let end = it.reader().log_end();
    it.log().delete_below(end).unwrap();
}

#[test]
fn copied_batches_keep_offsets_and_checksums() {
    let mut it = mirror();
    it.copy(&[record_at(4), record_at(5), record_at(9)], Some(12)).unwrap();
    let batches = it.batches();
    let shape = |it: &Batch| (it.header.base_offset.get(), it.header.record_count);
    let shapes: Vec<_> = batches.iter().map(shape).collect();
    assert_eq!(shapes, [(0, 0), (4, 1), (5, 1), (6, 0), (9, 1), (10, 0)]);
    assert_eq!(it.reader().log_end(), Offset::new(12));
    assert!(
        batches.iter().all(|it| it.header.leader_epoch == COPYING && it.verify_checksum().is_ok())
    );
    assert_eq!(batches[1].bytes()[16..], record_at(4)[16..]);
}

#[test]
fn refused_copy_writes_nothing() {
    let mut damaged = BytesMut::from(record_at(6));
    *damaged.last_mut().unwrap() ^= 1;
    let cases = [
        (vec![record_at(3)], None),
        (vec![record_at(5), record_at(5)], None),
        (vec![record_at(5), damaged.freeze()], None),
        (vec![record_at(5), record_at(6).slice(..70)], None),
        (vec![record_at(5)], Some(GAP_MAX + 6)),
        (vec![record_at(i64::MAX)], None),
    ];
    let mut it = mirror();
    it.copy(&[record_at(4)], None).unwrap();
    for (number, (batches, fill_to)) in cases.into_iter().enumerate() {
        assert!(it.copy(&batches, fill_to).is_err(), "case {number}");
        assert_eq!(it.reader().log_end(), Offset::new(5), "case {number}");
    }
}

#[test]
fn origin_outlives_the_batches_of_the_source() {
    for (number, event) in EVENTS.into_iter().enumerate() {
        let mut it = mirror();
        it.copy(&[record_at(0)], None).unwrap();
        event(&mut it);
        assert_eq!(it.known(), (1, Some(COPYING)), "event {number}");
    }
}

#[test]
fn producers_of_the_source_stay_forgotten() {
    for (number, event) in EVENTS.into_iter().enumerate() {
        let mut it = sealed();
        event(&mut it);
        assert_eq!(it.known(), (0, None), "event {number}");
        // The source had this id with a higher epoch.
        it.log().append(&plain(pair(7, 0), 0), PROMOTED, NOW).unwrap().appended().unwrap();
        it.restart(SimDisk::kill);
        assert_eq!(it.known(), (1, Some(PROMOTED)), "event {number}");
    }
}

#[test]
fn truncated_seal_brings_the_producers_back() {
    let mut it = sealed();
    it.log().truncate(Offset::new(1), NOW).unwrap();
    assert_eq!(it.known(), (1, Some(COPYING)));
    assert_eq!(it.last_stable(1), 0);
    it.log().truncate(Offset::ZERO, NOW).unwrap();
    assert_eq!(it.known(), (0, None));
}

/// A replica may delete records, or start over, while the seal after them is uncommitted. If it
/// forgot the open transaction, it would append the gap without a seal once it leads, and the
/// transaction would stay open on the other replicas.
#[test]
fn truncated_seal_brings_a_deleted_transaction_back() {
    let open_transactions = |starts_over: bool| {
        let mut it = mirror();
        it.copy(&[at(0, transactional(pair(7, 5), 40, 1).bytes())], None).unwrap();
        it.log().append_seal(COPYING, NOW).unwrap();
        it.log().delete_below(Offset::new(1)).unwrap();
        if starts_over {
            it = it.started_over();
        }
        it.log().truncate(Offset::new(1), NOW).unwrap();
        it.reader().open_transactions().len()
    };
    assert_eq!([false, true].map(open_transactions), [1, 1]);
}

#[test]
fn abort_before_the_seal_hides_no_later_record() {
    let mut it = sealed();
    it.log().append(&permitted(pair(7, 0), 0, 1), PROMOTED, NOW).unwrap().appended().unwrap();
    let number = TransactionNumber::new(1);
    let commit = control::Marker::Commit;
    it.log().append_marker(pair(7, 0), number, commit, PROMOTED, NOW).unwrap();
    assert_eq!(it.committed(0).unwrap(), [3]);
}

/// A source that was a mirror itself has seals.
#[test]
fn copied_seal_ends_the_producers_before_it() {
    let mut it = mirror();
    it.copy(&[record_at(0), at(1, &control::seal())], None).unwrap();
    assert_eq!(it.known(), (0, None));
}

/// At the limit, the discarded ids of the source must not let our producers begin anywhere.
#[test]
fn seal_forgets_discarded_producers() {
    let mut it = mirror();
    let batches: Vec<_> = (0..10_100).map(|id| at(id, plain(pair(id, 0), 0).bytes())).collect();
    it.copy(&batches, None).unwrap();
    assert_eq!(it.known().0, 10_000, "vacuous");
    it.log().append_seal(PROMOTED, NOW).unwrap();
    let mut append = |sequence| {
        it.log()
            .append(&plain(pair(3, 0), sequence).continuing(), PROMOTED, NOW)
            .unwrap()
            .appended()
    };
    assert!(append(30).is_none());
    assert!(!append(0).unwrap().duplicate);
}

/// Other logs write version 1, which `golden.rs` pins.
#[test]
fn snapshot_of_version_2_matches_the_golden_file() {
    let mut it = sealed();
    it.log().append(&plain(pair(7, 0), 0), PROMOTED, NOW).unwrap();
    it.log().roll().unwrap();
    let file = golden("00000000000000000004.snapshot");
    let written = it.disk.read_small(&it.path(4, FileKind::Snapshot), 1000).unwrap();
    assert_eq!(written, golden("tagged/00000000000000000004.snapshot"));
    assert_eq!(&ProducerTable::decode_snapshot(&file).unwrap(), it.log().producers());
    for length in 0..file.len() {
        assert!(ProducerTable::decode_snapshot(&file[..length]).is_err(), "length {length}");
    }
}
