//! Counts the replicas of each broker, and those that it shares with each other broker.

use thalweg_protocol::BrokerId;

use super::Partition;
use crate::access::SharedMap;

/// A kind of partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Counted {
    /// The broker has a replica.
    Replica(BrokerId),
    /// The broker has the first replica.
    First(BrokerId),
    /// These brokers have the first two replicas.
    Succession { first: BrokerId, second: BrokerId },
    /// One broker leads, and the other broker has a replica.
    Link { leader: BrokerId, follower: BrokerId },
}

/// The number of partitions of each kind. No stored count is 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplicaCounts(SharedMap<Counted, usize>);

impl ReplicaCounts {
    pub(crate) fn of(&self, kind: Counted) -> usize {
        self.0.get(&kind).copied().unwrap_or(0)
    }

    /// Accounts for a partition that is created, changed or deleted.
    pub(super) fn replace(&mut self, old: Option<&Partition>, new: Option<&Partition>) {
        let before = old.map_or_default(kinds);
        let after = new.map_or_default(kinds);
        if before == after {
            return;
        }
        for kind in after.iter().filter(|kind| !before.contains(kind)) {
            match self.0.get_mut(kind) {
                Some(count) => *count += 1,
                None => self.0.update(*kind, |_| Some(1)),
            }
        }
        for kind in before.iter().filter(|kind| !after.contains(kind)) {
            match self.0.get_mut(kind) {
                Some(count) if *count > 1 => *count -= 1,
                _ => self.0.update(*kind, |_| None),
            }
        }
    }
}

fn kinds(partition: &Partition) -> Vec<Counted> {
    let leader = partition.leader;
    let mut kinds = Vec::with_capacity(2 * partition.replicas.len() + 1);
    kinds.extend(partition.brokers().next().map(Counted::First));
    if let [first, second, ..] = partition.replicas.as_slice() {
        kinds.push(Counted::Succession { first: first.broker, second: second.broker });
    }
    for broker in partition.brokers() {
        kinds.push(Counted::Replica(broker));
        if leader != broker && leader != BrokerId::NONE {
            kinds.push(Counted::Link { leader, follower: broker });
        }
    }
    kinds
}
