//! Deletions: producers continue after their batches were deleted, also after a power loss.

use super::reset::power_cut;
use super::*;

impl Fixture {
    /// Deletes as a broker does: the new log start is durable before anybody relies on it.
    fn delete(&mut self, below: i64) {
        self.log().delete_below(offset(below)).unwrap();
        self.dir.write_log_starts([(partition(), offset(below))]).unwrap();
    }
}

/// The snapshot taken when the segment was rolled had not reached the disk, and nothing else
/// contained the producer.
#[test]
fn producer_of_deleted_segments_continues_after_a_power_loss() {
    let mut it = Fixture::of_three_segments();
    it.delete(18);
    assert_eq!(it.bases(), [0_i64; 0], "vacuous");
    it.restart_by_checkpoints(power_cut);
    assert_eq!(it.produce(18).unwrap().base_offset, offset(18));
}

/// A follower deletes what its leader has deleted, and may not have synced it. After a power loss
/// its log continued at the new log start without the lost batches.
#[test]
fn producer_of_deleted_batches_continues_after_power_loss() {
    let mut it = Fixture::new();
    it.produce(0).unwrap();
    it.delete(3);
    it.restart_by_checkpoints(power_cut);
    assert_eq!(it.ends()[0], 3, "vacuous");
    assert_eq!(it.produce(3).unwrap().base_offset, offset(3));
}

/// Deleted batches stay in their segment, where no repair reaches them. A start that met damage
/// there forgot their producer.
#[test]
fn producer_of_deleted_batches_continues_after_damage() {
    let damages: [fn(&Fixture, &Path); 2] = [
        |it, segment| it.disk.open(segment).unwrap().set_length(0).unwrap(),
        |it, segment| {
            let length = it.disk.open(segment).unwrap().length().unwrap();
            it.disk.flip_bit(segment, usize::try_from(length).unwrap() - 1, 0).unwrap();
        },
    ];
    for (damage, has_snapshot) in damages.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let mut it = Fixture::new();
        it.produce(0).unwrap();
        it.produce(3).unwrap();
        it.delete(6);
        if !has_snapshot {
            it.disk.remove(&it.path(6, FileKind::Snapshot)).unwrap();
        }
        damage(&it, &it.path(0, FileKind::Log));
        it.restart_by_checkpoints(SimDisk::kill);
        let retry = sequenced(3, 10, ProducerId::new(9), ProducerEpoch::new(0), Sequence::new(3));
        drop(it.log().append(&retry, LeaderEpoch::new(4), NOW));
        let continues = it.produce(6).is_ok_and(|next| next.base_offset == offset(6));
        assert_eq!(continues, has_snapshot);
    }
}

/// Some applications delete records every few seconds.
#[test]
fn snapshots_of_local_starts_do_not_pile_up() {
    let mut it = Fixture::new();
    for batch in 0..10 {
        it.produce(batch * 3).unwrap();
        it.delete(i64::from(batch) * 3 + 3);
    }
    assert_eq!(it.log().shared.snapshot_offsets().unwrap(), [3, 24, 27, 30].map(offset));
}

/// Snapshots are taken all the time, and only the last ones are kept. The one with the deleted
/// producers has to stay.
#[test]
fn later_snapshots_do_not_replace_the_deleted_producers() {
    let mut it = Fixture::of_three_segments();
    it.delete(18);
    for _ in 0..5 {
        it.log().append(&batch(1, 10), LeaderEpoch::new(4), NOW).unwrap();
        it.log().roll().unwrap();
    }
    it.reader().sync().unwrap();
    it.restart_by_checkpoints(power_cut);
    assert_eq!(it.reader().log_end(), offset(23), "vacuous");
    assert_eq!(it.produce(18).unwrap().base_offset, offset(23));
}

/// Of each producer the last five batches are remembered. If all of them are truncated, the one
/// before them counts, however many segments lie in between.
#[test]
fn truncated_producer_continues_behind_its_deleted_batches() {
    for segments_between in [0, 5] {
        let mut it = Fixture::of_three_segments();
        for _ in 0..segments_between {
            it.log().append(&batch(1, 10), LeaderEpoch::new(4), NOW).unwrap();
            it.log().roll().unwrap();
        }
        for sequence in 6..11 {
            it.produce(sequence * 3).unwrap();
        }
        it.delete(18);
        it.log().truncate(offset(18), NOW).unwrap();
        assert_eq!(it.produce(18).unwrap().base_offset, offset(18));
    }
}

/// The leader remembers five batches of the producer, all above its log start, and the follower
/// loses them again.
#[test]
fn follower_that_starts_over_knows_the_batch_before() {
    for (mut leader, at) in [(Fixture::new(), 0), (Fixture::of_three_segments(), 18)] {
        for sequence in 0..6 {
            leader.produce(at + sequence * 3).unwrap();
        }
        let start = offset(i64::from(at) + 3);
        leader.delete(start.get());
        let mut follower = Fixture::new();
        let state = leader.log().start_state(start);
        follower.log().start_over(start, &state, NOW).unwrap();
        let rest = leader.reader().read_replica(start, usize::MAX, true).unwrap();
        follower.log().append_replicated(rest.bytes(), NOW).unwrap();
        follower.log().truncate(start, NOW).unwrap();
        assert_eq!(follower.produce(at + 3).unwrap().base_offset, start);
    }
}

/// The removal of a segment was in the page cache only, and a power failure after the next start
/// restored it.
#[test]
fn interrupted_deletion_survives_a_power_failure() {
    let mut starts = Vec::new();
    for nth in 1.. {
        let mut it = Fixture::of_three_segments();
        it.disk.fail_sync(nth);
        if it.log().delete_below(offset(18)).is_ok() {
            break;
        }
        it.restart_by_checkpoints(SimDisk::kill);
        let start = it.ends()[0];
        it.restart_by_checkpoints(power_cut);
        assert_eq!(it.ends()[0], start, "sync {nth} failed");
        starts.push(start);
    }
    assert!(starts.iter().any(|start| *start > 0), "vacuous: {starts:?}");
}

/// The snapshot did not fit before the deletion, and later the deleted batches could not be read
/// any more.
#[test]
fn full_disk_keeps_the_deleted_batches_of_a_busy_producer() {
    let mut it = Fixture::of_three_segments();
    for sequence in 6..11 {
        it.produce(sequence * 3).unwrap();
    }
    // That of the last roll did not fit either.
    it.disk.remove(&it.path(18, FileKind::Snapshot)).unwrap();
    it.disk.set_capacity(Some(it.disk.used_bytes()));
    assert_eq!(it.log().delete_below(offset(18)).unwrap().segments, 3);
    it.disk.set_capacity(None);
    it.log().truncate(offset(18), NOW).unwrap();
    assert_eq!(it.produce(18).unwrap().base_offset, offset(18));
}

/// Deletions free space on a full disk, so they must not depend on writing a file first.
#[test]
fn full_disk_deletes_and_keeps_the_producers() {
    let mut it = Fixture::of_three_segments();
    it.disk.set_capacity(Some(it.disk.used_bytes()));
    assert_eq!(it.log().delete_below(offset(18)).unwrap().segments, 3);
    it.disk.set_capacity(None);
    it.dir.write_log_starts([(partition(), offset(18))]).unwrap();
    it.restart_by_checkpoints(power_cut);
    assert_eq!(it.produce(18).unwrap().base_offset, offset(18));
}
