//! Orders of erasure: their refusals, their confirmations, and their end.

use thalweg_protocol::erasure::ErasedRange;
use thalweg_protocol::{ErrorCode, TimestampMs};

use super::topics::{alter, change, delete};
use super::*;
use crate::controller::{ErasureConfirmation, NewErasure};
use crate::metadata::erasures::ErasedCopy;

const TIERED: [(&str, Option<&str>); 1] = [("remote.storage.enable", Some("true"))];

impl ControllerCluster {
    /// A request of the leader for `count` single offsets from 100 on.
    pub(super) fn new_erasure(&self, partition: TopicPartition, count: i64) -> NewErasure {
        let leader_epoch = self.image.partition(partition).unwrap().leader_epoch;
        let range = |number: i64| ErasedRange {
            start: Offset::new(100 + 2 * number),
            end: Offset::new(101 + 2 * number),
            leader_epoch,
            includes_earlier_epochs: false,
        };
        let ranges = (0..count).map(range).collect();
        let log_start = Offset::new(10);
        NewErasure { partition, leader_epoch, ranges, log_start, now: TimestampMs::new(7) }
    }

    pub(super) fn order_erasure(&mut self, order: NewErasure) -> Result<u64, ErrorCode> {
        match self.submit(&ControllerRequest::OrderErasure { order, validate_only: false }) {
            Ok(ControllerResponse::ErasureOrdered { number }) => Ok(number),
            Ok(other) => panic!("{other:?}"),
            Err(refusal) => Err(refusal.code()),
        }
    }

    fn erase(&mut self, count: i64) -> Result<u64, ErrorCode> {
        self.order_erasure(self.new_erasure(topic_partition(0), count))
    }

    fn erase_deleted(&mut self, log_start: i64) -> u64 {
        let log_start = Offset::new(log_start);
        let order = NewErasure { log_start, ..self.new_erasure(topic_partition(0), 0) };
        self.order_erasure(order).unwrap()
    }

    /// Confirms in the current partition epoch. Broker 0 stands for the store.
    fn confirm(&mut self, number: u64, brokers: &[i32]) {
        let confirmation = |&broker: &i32| ErasureConfirmation {
            partition: topic_partition(0),
            number,
            partition_epoch: self.partition(0).partition_epoch,
            copy: if broker == 0 { ErasedCopy::Store } else { replica(broker) },
        };
        let confirmations = brokers.iter().map(confirmation).collect();
        self.submit(&ControllerRequest::ConfirmErasures { confirmations }).unwrap();
        assert_eq!(restored(&self.image), self.image);
    }

    fn awaited(&self) -> Vec<ErasedCopy> {
        let mut awaited = self.image.awaited_copies(topic_partition(0));
        awaited.sort_unstable();
        awaited
    }
}

fn replica(broker: i32) -> ErasedCopy {
    ErasedCopy::Replica { broker: id(broker) }
}

#[test]
fn order_ends_with_the_last_current_confirmation() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let first = cluster.erase(1).unwrap();
    cluster.confirm(first, &[1, 2, 0, 4]);
    assert_eq!(cluster.awaited(), [replica(3)]);

    let second = cluster.erase(2).unwrap();
    cluster.confirm(first, &[1, 2, 3]);
    assert_eq!(cluster.awaited(), [1, 2, 3].map(replica), "the number has risen");
    let offsets = &cluster.image.erasures().order(topic_partition(0)).unwrap().offsets;
    let named = |offset, epoch| offsets.names(Offset::new(offset), LeaderEpoch::new(epoch));
    assert!(named(100, 0) && named(9, 0) && !named(10, 0) && !named(9, 1) && !named(100, 1));

    cluster.confirm(second, &[1, 2]);
    cluster.fence(3);
    assert_eq!(cluster.awaited(), [1, 2, 3].map(replica), "the partition epoch has risen");
    cluster.confirm(second, &[3, 1, 2]);
    assert_eq!(cluster.image.erasures().orders().len(), 0);

    let third = cluster.erase_deleted(11);
    cluster.confirm(third, &[1, 2, 3]);
    let ended = cluster.image.erasures().ended(topic_partition(0));
    assert_eq!((ended.last, ended.last_with_records), (third, second));
    assert!(first < second && second < third);
}

#[test]
fn request_that_adds_nothing_keeps_the_confirmations() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let first = cluster.erase(1).unwrap();
    cluster.confirm(first, &[1, 2]);
    assert_eq!(cluster.erase(0), Ok(first));
    assert_eq!(cluster.awaited(), [replica(3)]);
    let repeated = cluster.new_erasure(topic_partition(0), 0);
    let with_more_deleted = NewErasure { log_start: Offset::new(11), ..repeated };
    assert!(cluster.order_erasure(with_more_deleted).unwrap() > first);

    let mut cluster = ControllerCluster::with_partition(&[("cleanup.policy", "compact")]);
    let first = cluster.erase(0).unwrap();
    assert!(cluster.erase(0).unwrap() > first, "a compaction may have run in between");
}

#[test]
fn repeated_request_after_the_end_changes_nothing() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let mut numbers = Vec::new();
    let mut erase_twice = |cluster: &mut ControllerCluster, log_start| {
        let number = cluster.erase_deleted(log_start);
        cluster.confirm(number, &[1, 2, 3, 0]);
        let before = cluster.partition(0).leader_epoch;
        assert_eq!(cluster.erase_deleted(log_start), number);
        assert_eq!(cluster.image.erasures().orders().len(), 0);
        assert_eq!(cluster.partition(0).leader_epoch, before);
        numbers.push(number);
    };
    erase_twice(&mut cluster, 10);
    // More deleted records, another leader and a store each need a new order.
    erase_twice(&mut cluster, 11);
    let leader = cluster.partition(0).leader;
    cluster.fence(leader.get());
    erase_twice(&mut cluster, 11);
    cluster.rules.has_store = true;
    alter(&mut cluster, change(None, &TIERED)).unwrap();
    erase_twice(&mut cluster, 11);
    assert!(numbers.is_sorted_by(|earlier, later| earlier < later), "{numbers:?}");
}

#[test]
fn settings_refuse_an_order() {
    let protected = [
        ("deletion.protection", "true"),
        ("cleanup.policy", "delete"),
        ("retention.bytes", "-1"),
        ("retention.ms", "1000"),
    ];
    let mut cluster = ControllerCluster::with_partition(&protected);
    assert_eq!(cluster.erase(1), Err(ErrorCode::TopicProtected));
    cluster.erase(0).unwrap();
    let mut cluster = ControllerCluster::with_partition(&[("cleanup.policy", "compact")]);
    assert_eq!(cluster.erase(1), Err(ErrorCode::InvalidRequest));
    cluster.erase(0).unwrap();
}

#[test]
fn deposed_leader_orders_nothing() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let late = cluster.new_erasure(topic_partition(0), 1);
    cluster.fence(2);
    assert_eq!(cluster.order_erasure(late), Err(ErrorCode::FencedLeaderEpoch));
}

#[test]
fn open_orders_have_a_limit_of_ranges() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.erase(99_999).unwrap();
    assert_eq!(cluster.erase(1), Err(ErrorCode::TooManyErasures));
    cluster.erase(0).unwrap();
}

#[test]
fn tiered_order_begins_an_epoch_and_awaits_the_store() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.rules.has_store = true;
    alter(&mut cluster, change(None, &TIERED)).unwrap();
    let before = cluster.partition(0).leader_epoch;
    let number = cluster.erase(1).unwrap();
    assert!(cluster.partition(0).leader_epoch > before);
    cluster.confirm(number, &[1, 2, 3]);
    assert_eq!(cluster.awaited(), [ErasedCopy::Store]);
    let off =
        [("remote.storage.enable", Some("false")), ("remote.log.delete.on.disable", Some("true"))];
    assert_eq!(
        alter(&mut cluster, change(None, &off)).unwrap_err().code(),
        ErrorCode::InvalidConfig
    );
    cluster.confirm(number, &[0]);
    alter(&mut cluster, change(None, &off)).unwrap();
}

#[test]
fn order_forbids_compaction_and_goes_with_its_topic() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.erase(1).unwrap();
    let compact = change(None, &[("cleanup.policy", Some("compact"))]);
    assert_eq!(alter(&mut cluster, compact).unwrap_err().code(), ErrorCode::InvalidConfig);
    alter(&mut cluster, change(None, &[("retention.ms", Some("5000"))])).unwrap();
    delete(&mut cluster, "t").remove(0).unwrap();
    assert_eq!(cluster.image.erasures().orders().len(), 0);
}
