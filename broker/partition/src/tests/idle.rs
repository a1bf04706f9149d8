//! Neither the ticks nor the healer visit an idle replica, and both notice when that changes.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::Offset;

use super::node::{ReplicaNode, leadership};
use super::pair;
use crate::{Leadership, PartitionTable, ReplicaDurability};

fn table_of(node: &ReplicaNode) -> PartitionTable {
    let table = PartitionTable::new(node.me.broker, vec![Arc::clone(node.partition.directory())]);
    table.insert(Arc::clone(&node.partition));
    table
}

/// Runs one tick a second, and returns the number of those that have visited the replica.
fn visits(node: &ReplicaNode, seconds: usize) -> usize {
    let table = table_of(node);
    let list = &node.partition.directory().ticks;
    let mut visits = 0;
    for _ in 0..seconds {
        node.clock.advance(Duration::from_secs(1));
        for topic_partition in list.take(node.now()) {
            visits += 1;
            list.insert(topic_partition);
        }
        table.tick(node.now());
    }
    visits
}

fn proposals(leader: &ReplicaNode) -> usize {
    leader.told.proposals.lock().unwrap().len()
}

#[test]
fn idle_replicas_get_no_ticks() {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    drop(leader.append(0).unwrap());
    follower.fetch(&leader);
    follower.fetch(&leader);
    assert_eq!(visits(&leader, 100), 3);
    assert_eq!(visits(&follower, 100), 3);
}

#[test]
fn lag_counts_from_the_end_of_an_idle_time() {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    follower.fetch(&leader);
    visits(&leader, 100);
    drop(leader.append(0).unwrap());
    assert_eq!(visits(&leader, 10), 10);
    assert_eq!(proposals(&leader), 0);
    assert_eq!(leader.partition.tombstones_kept_from(), Offset::ZERO);
    visits(&leader, 7);
    assert_eq!(proposals(&leader), 7, "the removal is proposed, and repeated");
}

#[test]
fn leader_is_idle_while_a_follower_is_fenced() {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    leader.lead_by(&Leadership { unfit: vec![follower.me.broker], ..leadership(2, 1, &[1]) });
    visits(&leader, 20);
    assert!(leader.partition.tombstones_kept_from() > Offset::ZERO, "its claim has expired");
    assert_eq!(visits(&leader, 100), 0);
}

#[test]
fn only_damaged_and_offline_replicas_are_faulty() {
    let (leader, _) = pair(ReplicaDurability::Synced);
    let table = table_of(&leader);
    let other = leader.sole_replica(ReplicaDurability::Synced);
    table.insert(Arc::clone(&other));
    drop(leader.append_value(0, &vec![7; 100_000]).unwrap());
    assert!(table.faulty().is_empty());

    let reader = leader.partition.reader();
    leader.disk.flip_bit(&reader.folder().join(format!("{:020}.log", 0)), 18, 0).unwrap();
    assert!(reader.is_damaged_at(Offset::ZERO).unwrap());
    assert_eq!(table.faulty().len(), 1);
    drop(other.poisoned());
    assert_eq!(table.faulty().len(), 2);
}
