//! Places replicas evenly on brokers and racks.
//!
//! Leaders and replicas are counted within their topic first, and in the whole cluster only to
//! break ties. Otherwise a new broker would lead all partitions of the next topic, and the idle
//! partitions of one topic would outweigh a busy topic.
//!
//! A broker that is much fuller than the others gets a replica only if the racks or the replication
//! factor leave no choice.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::{BrokerId, DirectoryId, PartitionIndex};

use crate::metadata::image::{Broker, Counted, Image, Partition, Replica, Topic};
use crate::usage::BrokerFullness;

/// The load of each broker, updated with each placed partition.
#[derive(Debug)]
pub(super) struct Placement {
    brokers: Vec<Load>,
    /// For each first and second replica, the number of such partitions in the topic. The second
    /// replica leads when the first one fails.
    successions: BTreeMap<(BrokerId, BrokerId), usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Load {
    broker: BrokerId,
    rack: Option<String>,
    /// Whether it is neither fenced nor stopping, and has a usable directory.
    is_live: bool,
    /// Whether it is the controller, and no other broker can replace it now.
    is_sole_controller: bool,
    /// Whether it will remain the sole controller. It is then the last choice as a leader, because
    /// no other leader could be elected while it is down.
    leads_last: bool,
    fullness: BrokerFullness,
    in_topic: Counts,
    in_cluster: Counts,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counts {
    /// The partitions of which the broker is the preferred leader.
    leaders: usize,
    replicas: usize,
}

impl Placement {
    /// The load according to the image, for placing the partitions of a new topic.
    pub(super) fn new(image: &Image) -> Self {
        let brokers = image.staying_brokers().map(|broker| Load::of(image, broker)).collect();
        let mut placement = Self { brokers, successions: BTreeMap::new() };
        // The request that removes a broker still finds its replicas.
        let removed = image.removed_brokers().last().map(|removed| removed.id);
        let removed = removed.filter(|broker| image.broker(*broker).is_none());
        for broker in image.draining().iter().copied().chain(removed) {
            placement.pass_over(image, broker);
        }
        if let Some(load) = placement.brokers.iter().find(|load| load.leads_last) {
            placement.pass_over(image, load.broker);
        }
        placement
    }

    /// Also weighs how full the brokers are.
    pub(super) fn weighing(mut self, fullness: &BTreeMap<BrokerId, BrokerFullness>) -> Self {
        for load in &mut self.brokers {
            load.fullness = fullness.get(&load.broker).copied().unwrap_or_default();
        }
        self
    }

    /// Counts the second replica as the leader where the first is on a broker that should not lead.
    fn pass_over(&mut self, image: &Image, first: BrokerId) {
        let counts = image.topics.replica_counts();
        let mut passed = 0;
        for load in self.brokers.iter_mut().filter(|load| !load.leads_last) {
            let count = counts.of(Counted::Succession { first, second: load.broker });
            load.in_cluster.leaders += count;
            passed += count;
        }
        if let Some(load) = self.brokers.iter_mut().find(|load| load.broker == first) {
            load.in_cluster.leaders -= passed;
        }
    }

    /// The load according to the image, for adding partitions or replicas to one of its topics.
    pub(super) fn of_topic(image: &Image, topic: &Topic) -> Self {
        let mut placement = Self::new(image);
        placement.turn_to(topic);
        placement
    }

    /// Continues with another topic of the image.
    pub(super) fn turn_to(&mut self, topic: &Topic) {
        self.successions.clear();
        for load in &mut self.brokers {
            load.in_topic = Counts::default();
        }
        for partition in &topic.partitions {
            self.count_in_topic(&partition.brokers().collect::<Vec<_>>(), 1);
        }
    }

    /// The number of brokers that are not draining, including fenced ones: a broker that is only
    /// restarting gets replicas if there are too few others.
    pub(super) const fn broker_count(&self) -> usize {
        self.brokers.len()
    }

    /// Whether any broker can lead.
    pub(super) fn has_live_broker(&self) -> bool {
        self.brokers.iter().any(|load| load.is_live)
    }

    /// Lets brokers lead whose directories are troubled, but not offline.
    pub(super) fn admit_troubled_brokers(&mut self, image: &Image) {
        for load in &mut self.brokers {
            load.is_live |= image.broker(load.broker).is_some_and(|broker| {
                let has_disk = broker.directories.iter().any(|id| !broker.offline.contains(id));
                !broker.fenced && !broker.stopping && has_disk
            });
        }
    }

    /// Places a new partition.
    pub(super) fn place(&mut self, index: PartitionIndex, replicas: usize) -> Arc<Partition> {
        assert!(replicas <= self.brokers.len(), "the replication factor was checked before");
        let chosen = self.choose(&[], replicas);
        self.count(&chosen, 1);
        self.place_on(index, &chosen)
    }

    /// A new partition on these brokers. Replicas on live brokers are in sync, and the first of
    /// them leads.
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
        self.count(&held, -1);
        self.count(&[held, chosen.clone()].concat(), 1);
        chosen.into_iter().map(unassigned).collect()
    }

    /// Chooses the brokers for `more` replicas besides those in `held`, the preferred leader first.
    fn choose(&self, held: &[BrokerId], more: usize) -> Vec<BrokerId> {
        let mut chosen = held.to_vec();
        let factor = held.len() + more;
        for _ in 0..more {
            let may_lead = |load: &Load| load.is_live && !load.leads_last;
            let has_leader = chosen.iter().any(|one| self.find(*one).is_some_and(may_lead));
            let open = self.brokers.iter().filter(|load| !chosen.contains(&load.broker));
            let next = if has_leader {
                open.min_by_key(|load| self.cost_of_follower(load, &chosen))
            } else {
                open.min_by_key(|load| self.cost_of_leader(load, &chosen, factor))
            };
            chosen.extend(next.map(|load| load.broker));
        }
        chosen.split_off(held.len())
    }

    /// Prefers the broker that leads the fewest partitions. If every broker gets a replica, even
    /// one that is down gets its share: it leads once it is in sync.
    fn cost_of_leader(&self, load: &Load, chosen: &[BrokerId], factor: usize) -> impl Ord + use<> {
        let may_be_down = chosen.is_empty() && factor == self.brokers.len();
        let is_replicated = factor > 1;
        (
            !load.is_live && !may_be_down,
            is_replicated && load.leads_last,
            self.count_in_rack(load, chosen),
            self.can_be_spared(load, factor),
            load.in_topic.leaders,
            !load.is_live,
            is_replicated && load.is_sole_controller,
            load.in_cluster.leaders,
            load.in_topic.replicas,
            load.in_cluster.replicas,
            load.fullness.percent,
            load.broker,
        )
    }

    /// Prefers the rack with the fewest replicas of the partition, then a broker that is not
    /// crowded, then the broker with the fewest replicas.
    fn cost_of_follower(&self, load: &Load, chosen: &[BrokerId]) -> impl Ord + use<> {
        let successions = match chosen {
            [leader] => self.successions.get(&(*leader, load.broker)).copied().unwrap_or(0),
            _ => 0,
        };
        (
            !load.is_live,
            self.count_in_rack(load, chosen),
            load.fullness.is_crowded,
            load.in_topic.replicas,
            successions,
            load.in_cluster.replicas,
            load.fullness.percent,
            load.broker,
        )
    }

    fn count_in_rack(&self, load: &Load, chosen: &[BrokerId]) -> usize {
        let others = chosen.iter().filter_map(|broker| self.find(*broker));
        others.filter(|other| load.rack.is_some() && other.rack == load.rack).count()
    }

    /// Whether the broker is crowded, and others can take its replica. A crowded broker that gets
    /// replicas anyway also leads its share.
    fn can_be_spared(&self, load: &Load, factor: usize) -> bool {
        let roomy = || self.brokers.iter().filter(|it| it.is_live && !it.fullness.is_crowded);
        load.fullness.is_crowded
            && (roomy().count() >= factor
                || load.rack.is_some() && roomy().any(|other| other.rack == load.rack))
    }

    fn find(&self, broker: BrokerId) -> Option<&Load> {
        self.brokers.iter().find(|load| load.broker == broker)
    }

    /// Adds a partition of the topic to all counts, or subtracts it if `change` is -1.
    fn count(&mut self, replicas: &[BrokerId], change: isize) {
        self.count_in(replicas, change, |load| &mut load.in_cluster);
        self.count_in_topic(replicas, change);
    }

    fn count_in_topic(&mut self, replicas: &[BrokerId], change: isize) {
        self.count_in(replicas, change, |load| &mut load.in_topic);
        if let [first, second, ..] = *replicas {
            let count = self.successions.entry((first, second)).or_default();
            *count = count.saturating_add_signed(change);
        }
    }

    fn count_in(
        &mut self,
        replicas: &[BrokerId],
        change: isize,
        scope: fn(&mut Load) -> &mut Counts,
    ) {
        let leader = self.preferred(replicas);
        for load in self.brokers.iter_mut().filter(|load| replicas.contains(&load.broker)) {
            let leads = Some(load.broker) == leader;
            let counts = scope(load);
            counts.replicas = counts.replicas.saturating_add_signed(change);
            if leads {
                counts.leaders = counts.leaders.saturating_add_signed(change);
            }
        }
    }

    /// The leader if all replicas are in sync.
    fn preferred(&self, replicas: &[BrokerId]) -> Option<BrokerId> {
        let is_preferable = |one: &&BrokerId| self.find(**one).is_some_and(|it| !it.leads_last);
        replicas.iter().find(is_preferable).or(replicas.first()).copied()
    }
}

impl Load {
    fn of(image: &Image, broker: &Broker) -> Self {
        let is_sole_controller = broker.id == image.sole_controller();
        Self {
            broker: broker.id,
            rack: broker.rack.clone(),
            is_live: !broker.fenced && !broker.stopping && broker.has_room(),
            is_sole_controller,
            leads_last: is_sole_controller && !expects_quorum(image),
            fullness: BrokerFullness::default(),
            in_topic: Counts::default(),
            in_cluster: Counts {
                leaders: image.topics.replica_counts().of(Counted::First(broker.id)),
                replicas: image.replica_count(broker.id),
            },
        }
    }
}

/// Whether the cluster has several voters, or gets them as soon as its brokers are live.
fn expects_quorum(image: &Image) -> bool {
    image.brokers().len() >= 3 && image.chosen_voters().len() != 1
}

/// A replica whose folder does not exist yet.
const fn unassigned(broker: BrokerId) -> Replica {
    Replica { broker, directory: DirectoryId::NONE }
}

pub(super) fn index(at: usize) -> PartitionIndex {
    PartitionIndex::new(i32::try_from(at).expect("partitions are fewer than 2^31"))
}
