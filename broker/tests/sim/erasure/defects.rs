//! Scripts of erasures, and the defects that they reveal.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{ControllerRequest, ErasedCopy, ErasureConfirmation};
use thalweg_harness::assert_caught;
use thalweg_partition::{Directory, PartitionTable};
use thalweg_protocol::Offset;
use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_runtime::{Clock, ManualClock};
use thalweg_safeguards::defects::Defect;
use thalweg_service::replication::Eraser;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::{DirectoryOwner, FutureLog, LogDir, LogDirOptions, OpenFiles};

use super::operator::{PRODUCER, check_lacks};
use crate::client::ClientRole;
use crate::machine::broker_of;
use crate::producer::{Producer, Workload};
use crate::records::Record;
use crate::script::{A, B, C, REPLICAS, Script, WHILE};
use crate::segments::{batches, files, segments};

const REMAINS: &str = "has the erased value";

/// Long enough for the erasers of all machines, and for their journals.
const ROUNDS: Duration = Duration::from_secs(5);

/// Checks that the schedule reveals the defect. It gets a record that shares its batch with others.
fn check(defect: Defect, guarantee: &str, schedule: fn(&mut Script, Record)) {
    assert_caught(&[(defect, guarantee)], |_| {
        let mut script = Script::new(Script::setup());
        let workload = Workload { may_lose: true, ..script.world.topic.as_ref().unwrap().workload };
        let mut producer = Producer::new(script.topic_partition, PRODUCER, workload);
        producer.until = Duration::ZERO;
        script.world.clients[0].role = ClientRole::Producer(producer);
        script.world.erase_in(script.topic_partition, false);
        let record = script.commit_several();
        schedule(&mut script, record);
        script.stall(&[]);
        script.recover();
    });
}

impl Script {
    /// Commits batches until one has several records, and returns its last record.
    fn commit_several(&mut self) -> Record {
        loop {
            let before = self.committed_end();
            self.commit();
            if self.committed_end() > before + 1 {
                return *self.world.invariants.committed(self.topic_partition).last().unwrap();
            }
        }
    }

    /// Stops the erasers of exactly these machines.
    fn stall(&mut self, machines: &[usize]) {
        self.world.erasures.as_mut().unwrap().stalled = machines.iter().copied().collect();
    }

    /// Returns the order's number.
    fn erase(&mut self, record: Record) -> u64 {
        assert!(self.world.order_erasure(&[record], true).unwrap(), "the order was refused");
        self.world.invariants.image().erasures().order(self.topic_partition).unwrap().number
    }

    fn await_confirmation(&mut self, machine: usize) {
        let copy = ErasedCopy::Replica { broker: broker_of(machine) };
        self.run_until("the replica has confirmed", |script| {
            !script.world.invariants.image().awaited_copies(script.topic_partition).contains(&copy)
        });
    }

    /// Damages the record's batch on a replica that has confirmed, while the others still have the
    /// record. A checksum list refuses the whole batch.
    fn repair_thinned_batch(&mut self, record: Record, has_checksum_list: bool) {
        self.stall(&[A, C]);
        self.erase(record);
        self.await_confirmation(B);
        let partition_epoch = self.entry().partition_epoch;
        let machine = &mut self.world.machines[B];
        let (path, bytes) = segments(&machine.disk, self.topic_partition).remove(0);
        let (offset, thinned) = batches(&bytes).pop().unwrap();
        machine.disk.flip_bit(&path, thinned.start + HEADER_BYTES, 0).unwrap();
        machine.is_damaged = true;
        if !has_checksum_list {
            let lists = files(&machine.disk, self.topic_partition, "checksums");
            machine.disk.remove(&lists[0]).unwrap();
        }
        assert!(self.replica(B).reader().is_damaged_at(Offset::new(offset)).unwrap());
        self.run_for(ROUNDS);
        assert_eq!(self.entry().partition_epoch, partition_epoch, "the log is copied again");
        assert!(!self.replica(B).is_damaged());
    }
}

#[test]
fn record_with_the_same_offset_stays_unless_defective() {
    check(Defect::EraseInAnyEpoch, "lacks", |script, _| {
        script.switch_durability();
        script.commit();
        script.kill(C);
        script.await_isr(&[A, B]);
        let lost = script.commit_several();
        script.erase(lost);
        script.kill(A);
        script.kill(B);
        script.start(C);
        script.run_until("nobody leads", |it| it.leader_of(it.topic_partition).is_none());
        let partitions = vec![script.topic_partition];
        script.request(&ControllerRequest::Elect {
            partitions,
            leader: broker_of(C),
            unclean: true,
        });
        script.run_for(WHILE);
        script.start(B);
        script.await_isr(&[B, C]);
        while script.replica(C).high_watermark() <= Offset::new(lost.offset) {
            script.commit();
        }
        script.run_for(ROUNDS);
    });
}

#[test]
fn copied_replica_confirms_again_unless_defective() {
    check(Defect::ConfirmInOldPartitionEpoch, REMAINS, |script, record| {
        script.stall(&[A, C]);
        script.erase(record);
        script.await_confirmation(B);
        script.stall(&REPLICAS);
        script.rebuild(B);
        script.run_for(WHILE);
        script.await_isr(&REPLICAS);
        script.stall(&[B]);
        script.run_for(ROUNDS);
    });
}

#[test]
fn late_confirmation_is_ignored_unless_defective() {
    check(Defect::ConfirmOldOrder, REMAINS, |script, record| {
        script.stall(&[B]);
        let late = ErasureConfirmation {
            partition: script.topic_partition,
            number: script.erase(record),
            partition_epoch: script.entry().partition_epoch,
            copy: ErasedCopy::Replica { broker: broker_of(B) },
        };
        let second = script.commit_several();
        script.erase(second);
        let confirmations = vec![late];
        script.world.request(&ControllerRequest::ConfirmErasures { confirmations }).unwrap();
        script.run_for(ROUNDS);
    });
}

#[test]
fn repair_brings_no_record_back_unless_defective() {
    check(Defect::RepairWithoutThinning, REMAINS, |script, record| {
        script.repair_thinned_batch(record, false);
    });
}

#[test]
fn thinned_batch_is_repaired_in_place_unless_defective() {
    check(Defect::RepairWithoutThinning, "is copied again", |script, record| {
        script.repair_thinned_batch(record, true);
    });
}

#[test]
fn journal_loses_the_record_first_unless_defective() {
    check(Defect::ConfirmBeforeJournal, "journal", |script, record| {
        script.erase(record);
    });
}

/// The machines have one disk, so the script gives a replica a second one, and an eraser for both.
#[test]
fn move_between_disks_delays_the_end_unless_defective() {
    check(Defect::IgnoreFutureLog, REMAINS, |script, record| {
        script.stall(&[B]);
        let replica = script.replica(B);
        let machine = &script.world.machines[B];
        let disk = machine.disk.clone();
        let metrics = Arc::clone(&machine.metrics);
        let clock: Arc<dyn Clock> = Arc::new(ManualClock::new(machine.wall(script.world.now)));
        let path = Path::new("/second");
        let options =
            LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files: OpenFiles::new(8) };
        let owner = DirectoryOwner { node: broker_of(B), cluster: None };
        let dir = LogDir::open(Arc::new(disk.clone()), path, &owner, options).unwrap();
        let (second, _threads) =
            Directory::stepped(Arc::clone(&dir), Arc::clone(&clock), metrics.directory(path));
        let directories = vec![Arc::clone(replica.directory()), Arc::new(second)];
        let table = Arc::new(PartitionTable::new(broker_of(B), directories));
        table.insert(Arc::clone(&replica));
        let mut eraser = Eraser::new(table, clock, Arc::clone(&metrics.erasure));
        let mut confirms = |script: &mut Script| {
            (0..10).any(|_| {
                script.run_for(WHILE);
                let image = script.world.invariants.image();
                !eraser.round(image, &mut |_| true).confirmations.is_empty()
            })
        };

        let mut future = FutureLog::create(replica.reader(), &dir).unwrap();
        while future.copy_piece().unwrap().is_some() {}
        script.erase(record);
        if confirms(script) {
            let folder = dir.any_folder_of(script.topic_partition).unwrap();
            check_lacks(&disk, &folder, &[record.number].into()).unwrap();
        }
        drop(future);
        dir.remove_future(script.topic_partition).unwrap();
        assert!(confirms(script), "the replica waits without a move");
    });
}
