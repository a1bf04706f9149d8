//! Places replicas evenly on brokers, racks and log directories.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{BrokerId, DirectoryId, PartitionIndex};

use crate::cluster::image::{Broker, Image, Partition, Replica};

/// The load of each broker, updated with each placed partition.
#[derive(Debug)]
pub(super) struct Placement {
    brokers: Vec<Load>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Load {
    broker: BrokerId,
    rack: Option<String>,
    is_live: bool,
    is_controller: bool,
    leaders: usize,
    replicas: usize,
}

impl Placement {
    /// The load according to the image.
    pub(super) fn new(image: &Image) -> Self {
        let sole_controller = image.sole_controller();
        let none = |broker: &Arc<Broker>| Load::none(broker, sole_controller);
        let loads: BTreeMap<BrokerId, Load> =
            image.brokers().map(|broker| (broker.id, none(broker))).collect();
        let mut placement = Self { brokers: loads.into_values().collect() };
        for (_, partition) in image.partitions() {
            placement.count(partition.brokers());
        }
        placement
    }

    /// The number of brokers, including fenced ones: a broker that is only restarting gets replicas if there are too
    /// few others.
    pub(super) const fn broker_count(&self) -> usize {
        self.brokers.len()
    }

    pub(super) fn knows(&self, broker: BrokerId) -> bool {
        self.find(broker).is_some()
    }

    /// Whether any broker can lead.
    pub(super) fn has_live_broker(&self) -> bool {
        self.brokers.iter().any(|load| load.is_live)
    }

    /// Places a new partition.
    pub(super) fn place(&mut self, index: PartitionIndex, replicas: usize) -> Arc<Partition> {
        assert!(replicas <= self.brokers.len(), "the replication factor was checked before");
        let chosen = self.choose(&[], replicas);
        self.count(chosen.iter().copied());
        self.place_on(index, &chosen)
    }

    /// A new partition on these brokers. Replicas on live brokers are in sync, and the first of them leads.
    pub(super) fn place_on(&self, index: PartitionIndex, brokers: &[BrokerId]) -> Arc<Partition> {
        let replicas = brokers.iter().copied().map(unassigned).collect();
        let mut partition = Partition::new(index, replicas);
        let live = |broker: &BrokerId| self.find(*broker).is_some_and(|load| load.is_live);
        partition.isr.retain(live);
        partition.leader = partition.isr.first().copied().unwrap_or(BrokerId::NONE);
        Arc::new(partition)
    }

    /// Chooses `more` additional replicas for a partition.
    pub(super) fn extend(&mut self, partition: &Partition, more: usize) -> Vec<Replica> {
        let held: Vec<BrokerId> = partition.brokers().collect();
        let chosen = self.choose(&held, more);
        // The existing replicas are already counted, so count only the difference.
        self.uncount(&held);
        self.count(held.iter().chain(&chosen).copied());
        chosen.into_iter().map(unassigned).collect()
    }

    /// Chooses the brokers for `more` replicas besides those in `held`, the preferred leader first.
    ///
    /// The preferred leader is the broker that leads the fewest partitions, and a controller that nobody can replace only
    /// if no other is left. Each other replica is placed on an unused rack if possible, then on the broker with the fewest
    /// replicas.
    fn choose(&self, held: &[BrokerId], more: usize) -> Vec<BrokerId> {
        let mut all = held.to_vec();
        let is_replicated = held.len() + more > 1;
        for _ in 0..more {
            let racks: Vec<&Option<String>> =
                all.iter().filter_map(|broker| self.find(*broker)).map(|load| &load.rack).collect();
            let leads = !all.iter().any(|one| self.find(*one).is_some_and(|it| !it.is_controller));
            let cost = |load: &&Load| {
                let rack_used = load.rack.is_some() && racks.contains(&&load.rack);
                let leaders = if leads { load.leaders } else { 0 };
                let leads_last = leads && is_replicated && load.is_controller;
                (!load.is_live, leads_last, rack_used, leaders, load.replicas, load.broker)
            };
            let open = self.brokers.iter().filter(|load| !all.contains(&load.broker));
            all.extend(open.min_by_key(cost).map(|load| load.broker));
        }
        all.split_off(held.len())
    }

    fn find(&self, broker: BrokerId) -> Option<&Load> {
        self.brokers.iter().find(|load| load.broker == broker)
    }

    fn count(&mut self, replicas: impl Iterator<Item = BrokerId>) {
        let replicas: Vec<BrokerId> = replicas.collect();
        let leader = self.preferred(&replicas);
        for load in self.brokers.iter_mut().filter(|load| replicas.contains(&load.broker)) {
            load.replicas += 1;
            load.leaders += usize::from(Some(load.broker) == leader);
        }
    }

    fn uncount(&mut self, replicas: &[BrokerId]) {
        let leader = self.preferred(replicas);
        for load in self.brokers.iter_mut().filter(|load| replicas.contains(&load.broker)) {
            load.replicas -= 1;
            load.leaders -= usize::from(Some(load.broker) == leader);
        }
    }

    /// The leader if all replicas are in sync.
    fn preferred(&self, replicas: &[BrokerId]) -> Option<BrokerId> {
        let is_other = |one: &&BrokerId| self.find(**one).is_some_and(|it| !it.is_controller);
        replicas.iter().find(is_other).or(replicas.first()).copied()
    }
}

impl Load {
    fn none(broker: &Arc<Broker>, controller: BrokerId) -> Self {
        Self {
            broker: broker.id,
            rack: broker.rack.clone(),
            is_live: !broker.fenced && !broker.stopping && has_room(broker),
            is_controller: broker.id == controller,
            leaders: 0,
            replicas: 0,
        }
    }
}

/// Whether one of its log directories accepts new replicas.
fn has_room(broker: &Broker) -> bool {
    let is_good = |id: &DirectoryId| !broker.offline.contains(id) && !broker.troubled.contains(id);
    broker.directories.is_empty() || broker.directories.iter().any(is_good)
}

/// A replica whose folder does not exist yet.
const fn unassigned(broker: BrokerId) -> Replica {
    Replica { broker, directory: DirectoryId::NONE }
}

/// Chooses the directory for a broker's next replica. Of `candidates` (online and with free space), it is the one with
/// the fewest replicas, including those in `pending`, which were created but are not committed yet. The earlier
/// candidate wins a tie. Returns `None` without candidates.
pub fn directory_for(
    image: &Image,
    broker: BrokerId,
    candidates: &[DirectoryId],
    pending: &[DirectoryId],
) -> Option<DirectoryId> {
    let mut counts: BTreeMap<DirectoryId, usize> = BTreeMap::new();
    let replicas = image.partitions().filter_map(|(_, partition)| partition.replica(broker));
    for directory in replicas.map(|replica| &replica.directory).chain(pending) {
        *counts.entry(*directory).or_default() += 1;
    }
    let count = |directory: &&DirectoryId| counts.get(directory).copied().unwrap_or(0);
    candidates.iter().min_by_key(count).copied()
}

pub(super) fn index(at: usize) -> PartitionIndex {
    PartitionIndex::new(i32::try_from(at).expect("partitions are fewer than 2^31"))
}
