//! Kafka's producers continue their sequences after their state was discarded, also after restarts.

use super::reset::power_cut;
use super::*;

const DAY_MS: i64 = 24 * 60 * 60 * 1000;

impl Fixture {
    /// Restarts in a cluster that has assigned the producer ids below 100.
    fn restart_in_cluster(&mut self, end: impl Fn(&SimDisk)) {
        self.log = None;
        end(&self.disk);
        self.dir = open_dir(&self.disk, &self.files, 0);
        self.dir.set_producer_next(ProducerId::new(100));
        let opened = Log::open(&self.dir, partition(), self.options.clone(), NOW);
        self.log = Some(opened.unwrap().0);
    }

    /// Whether an unknown producer with this id may continue in the middle of its sequence.
    fn may_continue(&mut self, producer: i64) -> bool {
        let producer = ProducerId::new(producer);
        let epoch = ProducerEpoch::new(0);
        let batch = sequenced(1, 10, producer, epoch, Sequence::new(30)).continuing();
        self.log().append(&batch, LeaderEpoch::new(4), NOW).unwrap().appended().is_some()
    }

    /// Replaces all snapshots by those that an earlier release would have written.
    fn downgrade_snapshots(&self) {
        for path in self.disk.list(&self.dir.folder(partition())).unwrap() {
            if path.extension().is_some_and(|it| it == "snapshot") {
                checkpoint::replace_file(
                    &self.disk,
                    &path,
                    &ProducerTable::new().encode_snapshot(),
                )
                .unwrap();
            }
        }
    }
}

#[test]
fn producer_continues_after_expiry_deletion_and_restart() {
    let mut it = Fixture::of_three_segments();
    assert_eq!(it.log().expire_producers(NOW.plus(DAY_MS)), 1);
    it.log().delete_below(offset(18)).unwrap();
    it.restart_in_cluster(power_cut);
    assert!(it.log().producers().is_empty(), "vacuous");
    assert_eq!([9, 10].map(|producer| it.may_continue(producer)), [true, false]);
}

/// No producer of a new partition has any state that could have been discarded.
#[test]
fn producer_of_a_new_partition_begins_at_0() {
    let mut it = Fixture::new();
    for life in ["the first", "the second"] {
        assert!(!it.may_continue(3), "{life} life");
        it.append(1);
        it.restart_in_cluster(SimDisk::kill);
    }
}

/// Earlier releases did not store which producers they had discarded.
#[test]
fn earlier_producers_continue_in_a_log_of_an_earlier_release() {
    let mut it = Fixture::of_three_segments();
    it.downgrade_snapshots();
    it.restart_in_cluster(SimDisk::kill);
    assert_eq!([99, 100].map(|producer| it.may_continue(producer)), [true, false]);
}
