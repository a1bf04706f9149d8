//! Tests of the balancer against the real controller, with brokers that copy at once unless they
//! are stalled.

mod evening;
mod oversight;
mod repairs;
mod seeded;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thalweg_base::Monotonic;
use thalweg_protocol::{BrokerId, ClusterId, DirectoryId, PartitionIndex, TopicPartition};

use super::{Balancer, BalancerOptions};
use crate::controller::{
    CreatedReplica, IsrChange, IsrMember, MoveAction, MoveOrder, NewTopic, Plan,
    RegisteredDirectory, Registration, Rules, may_join_isr,
};
use crate::metadata::cluster_settings::SettingEdit;
use crate::metadata::image::{Broker, Image, Partition};
use crate::metadata::moves::MoveReason;
use crate::metadata::record::{AssignedReplica, METADATA_VERSION};
use crate::metadata::voters::{VoterId, Voters};
use crate::request::{ControllerRequest, ControllerResponse};
use crate::usage::{DiskUsage, Usage};

const GIB: u64 = 1 << 30;

/// Brokers 1, 2, …, each with two log directories, of which it fills the first that is usable.
struct World {
    image: Image,
    balancer: Balancer,
    now: Monotonic,
    random: u128,
    /// The bytes of each partition; 0 if it is not listed.
    sizes: BTreeMap<TopicPartition, u64>,
    /// The capacity of each directory of a broker; 1,000 GiB if it is not listed.
    capacities: BTreeMap<BrokerId, u64>,
    /// Brokers that never catch up, with the bytes that they have of each new replica.
    stalled: BTreeMap<BrokerId, u64>,
    /// The moves that the balancer has started and that copy a replica.
    copies: Vec<(TopicPartition, MoveReason)>,
}

fn id(broker: i32) -> BrokerId {
    BrokerId::new(broker)
}

fn directory(broker: BrokerId, disk: u8) -> DirectoryId {
    DirectoryId::from_bytes([u8::try_from(broker.get()).unwrap() * 2 + disk; 16])
}

fn skew(counts: &[usize]) -> usize {
    counts.iter().max().unwrap() - counts.iter().min().unwrap()
}

impl World {
    fn of(brokers: usize) -> Self {
        Self::in_racks(&vec![None; brokers])
    }

    fn in_racks(racks: &[Option<&str>]) -> Self {
        let mut world = Self {
            image: Image::default(),
            balancer: Balancer::new(Rules::default(), BalancerOptions::default()),
            now: Monotonic::default(),
            random: 0,
            sizes: BTreeMap::new(),
            capacities: BTreeMap::new(),
            stalled: BTreeMap::new(),
            copies: Vec::new(),
        };
        for rack in racks {
            world.join(*rack);
        }
        world
    }

    /// Adds a broker. The third one forms a quorum with the first two.
    fn join(&mut self, rack: Option<&str>) {
        let number = self.register(rack);
        self.set_fenced(number, false);
        if number == 3 {
            let group = (1..=3).map(|broker| VoterId { broker: id(broker), number: 1 }).collect();
            self.image.voters = Arc::new(Voters { groups: vec![group], ..Voters::default() });
        }
    }

    /// Registers another broker, which is fenced at first. Returns its number.
    fn register(&mut self, rack: Option<&str>) -> i32 {
        let number = i32::try_from(self.image.brokers().len()).unwrap() + 1;
        let broker = id(number);
        let registration = Registration {
            cluster: ClusterId::from_bytes([7; 16]),
            broker,
            incarnation: 0,
            endpoints: Vec::new(),
            rack: rack.map(str::to_owned),
            release: "0.1.0".to_owned(),
            metadata_version_max: METADATA_VERSION,
            directories: [0, 1]
                .map(|disk| RegisteredDirectory::new(directory(broker, disk)))
                .into(),
        };
        self.submit(&ControllerRequest::Register { registration });
        number
    }

    #[track_caller]
    fn submit(&mut self, request: &ControllerRequest) -> ControllerResponse {
        let mut random = || {
            self.random += 1;
            self.random
        };
        let (records, response) =
            request.plan(&self.image, &Rules::default(), &mut random).unwrap();
        Plan::on(&self.image).add_request(records.clone()).unwrap();
        if !records.is_empty() {
            let index = self.image.index().next();
            let term = self.image.term();
            self.image = self.image.with_entry(index, term, &records).unwrap();
        }
        let text = format!("{response:?}");
        assert!(!text.contains("Err("), "{request:?} was refused: {text}");
        response
    }

    /// Creates a topic; without a factor, it is automatic.
    fn create(&mut self, name: &str, partitions: i32, replication_factor: Option<i16>) {
        let name = name.to_owned();
        let partitions = Some(partitions);
        let topics = vec![NewTopic { name, partitions, replication_factor, ..NewTopic::default() }];
        self.submit(&ControllerRequest::CreateTopics { topics, validate_only: false });
        self.replicate();
    }

    /// Creates a topic with these replicas, and leaves it to the balancer.
    fn place(&mut self, name: &str, lists: &[&[i32]]) {
        self.create(name, i32::try_from(lists.len()).unwrap(), i16::try_from(lists[0].len()).ok());
        for (index, list) in (0..).zip(lists) {
            let at = self.at(name, index);
            self.move_by_hand(at, list);
            self.replicate();
            self.submit(&ControllerRequest::FinishMoves { partitions: vec![at] });
            self.order(at, MoveAction::Unpin);
        }
        let partitions = Vec::new();
        let leader = BrokerId::NONE;
        self.submit(&ControllerRequest::Elect { partitions, leader, unclean: false });
    }

    fn move_by_hand(&mut self, at: TopicPartition, to: &[i32]) {
        let to = to.iter().copied().map(id).collect();
        self.order(at, MoveAction::Start { to, reason: MoveReason::Manual, keeps_factor: true });
    }

    fn order(&mut self, partition: TopicPartition, action: MoveAction) {
        let orders = vec![MoveOrder { partition, partition_epoch: None, action }];
        self.submit(&ControllerRequest::MoveReplicas { orders, validate_only: false });
    }

    fn set(&mut self, name: &str, value: &str) {
        let broker = BrokerId::NONE;
        let name = name.to_owned();
        let value = Some(value.to_owned());
        let edits = vec![SettingEdit { broker, name, value }];
        self.submit(&ControllerRequest::ChangeSettings { edits, validate_only: false });
    }

    fn set_fenced(&mut self, broker: i32, fenced: bool) {
        let broker_epoch = self.broker(broker).epoch;
        let broker = id(broker);
        let replicas = Vec::new();
        self.submit(&ControllerRequest::ChangeFence { broker, broker_epoch, fenced, replicas });
    }

    fn set_draining(&mut self, broker: i32, is_draining: bool) {
        self.submit(&ControllerRequest::Drain {
            broker: id(broker),
            is_draining,
            validate_only: false,
        });
    }

    /// Reports which of the broker's two directories are offline, and which are full.
    fn set_disks(&mut self, broker: i32, offline: &[u8], troubled: &[u8]) {
        let broker_epoch = self.broker(broker).epoch;
        let broker = id(broker);
        let [offline, troubled] =
            [offline, troubled].map(|it| it.iter().map(|disk| directory(broker, *disk)).collect());
        self.submit(&ControllerRequest::ReportDirectories {
            broker,
            broker_epoch,
            offline,
            troubled,
        });
    }

    fn broker(&self, broker: i32) -> &Broker {
        self.image.broker(id(broker)).unwrap()
    }

    fn at(&self, topic: &str, index: i32) -> TopicPartition {
        TopicPartition::new(self.image.topic_named(topic).unwrap().id, PartitionIndex::new(index))
    }

    fn partition(&self, topic: &str, index: i32) -> &Partition {
        self.image.partition(self.at(topic, index)).unwrap()
    }

    fn brokers_of(&self, topic: &str, index: i32) -> Vec<i32> {
        self.partition(topic, index).brokers().map(BrokerId::get).collect()
    }

    /// Gives each partition of the topic this size.
    fn fill(&mut self, topic: &str, bytes: u64) {
        let topic = self.image.topic_named(topic).unwrap();
        let all =
            topic.partitions.iter().map(|it| (TopicPartition::new(topic.id, it.index), bytes));
        self.sizes.extend(all);
    }

    /// For each broker, the partitions of the topic, or of all topics, for which `counts` holds.
    fn count(&self, topic: Option<&str>, counts: fn(&Partition, BrokerId) -> bool) -> Vec<usize> {
        let count = |broker: &Arc<Broker>| {
            let all = self.image.partitions().filter(|(_, it)| counts(it, broker.id));
            all.filter(|(it, _)| topic.is_none_or(|name| it.name.as_str() == name)).count()
        };
        self.image.brokers().map(count).collect()
    }

    fn replicas(&self, topic: Option<&str>) -> Vec<usize> {
        self.count(topic, |partition, broker| partition.replica(broker).is_some())
    }

    fn leaders(&self, topic: Option<&str>) -> Vec<usize> {
        self.count(topic, |partition, broker| partition.leader == broker)
    }

    fn obstacles(&self) -> Vec<&str> {
        self.balancer.report().obstacles.iter().map(|it| it.message.as_str()).collect()
    }

    /// Lets the live brokers create their folders and catch up.
    fn replicate(&mut self) {
        let live: Vec<Arc<Broker>> = self.image.live_brokers().cloned().collect();
        for broker in &live {
            self.create_folders(broker);
        }
        for leader in &live {
            self.grow_isrs(leader);
        }
    }

    fn create_folders(&mut self, broker: &Broker) {
        let Some(directory) = broker.directories.iter().copied().find(|it| broker.is_usable(*it))
        else {
            return;
        };
        let mut replicas = Vec::new();
        for (topic, partition) in self.image.partitions() {
            if partition.replica(broker.id).is_some_and(|it| it.directory == DirectoryId::NONE) {
                let replica =
                    AssignedReplica { topic: topic.id, partition: partition.index, directory };
                replicas.push(CreatedReplica { replica, leader_epoch: partition.leader_epoch });
            }
        }
        if !replicas.is_empty() {
            let broker_epoch = broker.epoch;
            let broker = broker.id;
            self.submit(&ControllerRequest::AssignDirectories { broker, broker_epoch, replicas });
        }
    }

    fn grow_isrs(&mut self, leader: &Broker) {
        let mut changes = Vec::new();
        for (topic, partition) in self.image.partitions().filter(|(_, it)| it.leader == leader.id) {
            let members = partition.replicas.iter().filter(|it| {
                partition.isr.contains(&it.broker)
                    || it.directory != DirectoryId::NONE
                        && !self.stalled.contains_key(&it.broker)
                        && may_join_isr(&self.image, topic, partition, it)
            });
            let member = |broker: BrokerId| IsrMember {
                broker,
                broker_epoch: self.broker(broker.get()).epoch,
            };
            let members: Vec<IsrMember> = members.map(|it| member(it.broker)).collect();
            if members.len() > partition.isr.len() {
                changes.push(IsrChange {
                    partition: TopicPartition::new(topic.id, partition.index),
                    leader_epoch: partition.leader_epoch,
                    partition_epoch: partition.partition_epoch,
                    members,
                    removed: Vec::new(),
                });
            }
        }
        if !changes.is_empty() {
            let broker_epoch = leader.epoch;
            let leader = leader.id;
            self.submit(&ControllerRequest::ChangeIsr { leader, broker_epoch, changes });
        }
    }

    fn usage(&self, broker: &Broker) -> Usage {
        let mut sizes = Vec::new();
        let mut logs = BTreeMap::<DirectoryId, u64>::new();
        for (at, size) in &self.sizes {
            let partition = self.image.partition(*at).unwrap();
            let Some(replica) = partition.replica(broker.id) else { continue };
            let copied = self.stalled.get(&broker.id).filter(|_| partition.is_added(broker.id));
            let bytes = *copied.unwrap_or(size);
            sizes.push((*at, bytes));
            *logs.entry(replica.directory).or_default() += bytes;
        }
        let capacity = self.capacities.get(&broker.id).copied().unwrap_or(1_000 * GIB);
        let online = broker.directories.iter().filter(|it| !broker.offline.contains(it));
        // A broker with a capacity of its own has a single disk.
        let disks = online.take(if self.capacities.contains_key(&broker.id) { 1 } else { 2 });
        let disk = |directory: &DirectoryId| {
            let log_bytes = logs.get(directory).copied().unwrap_or(0);
            DiskUsage {
                directory: *directory,
                log_bytes,
                free_bytes: capacity.saturating_sub(log_bytes),
            }
        };
        let mut usage = Usage::new(broker.id, broker.incarnation);
        usage.disks = disks.map(disk).collect();
        usage.list_replicas(&self.image, sizes);
        usage
    }

    /// Lets time pass, and has the live brokers report.
    fn advance(&mut self, seconds: u64) {
        self.now = self.now.plus(Duration::from_secs(seconds));
        let reports: Vec<Usage> = self.image.live_brokers().map(|it| self.usage(it)).collect();
        for usage in reports {
            self.balancer.reported(usage, self.now);
        }
    }

    /// Runs a round and submits its requests, of which none may be refused. Returns their number.
    fn round(&mut self) -> usize {
        let requests = self.balancer.round(&self.image, self.now);
        for request in &requests {
            if let ControllerRequest::MoveReplicas { orders, .. } = request {
                self.note_copies(orders);
            }
            self.submit(request);
        }
        requests.len()
    }

    fn note_copies(&mut self, orders: &[MoveOrder]) {
        let partitions: BTreeSet<_> = orders.iter().map(|order| order.partition).collect();
        assert_eq!(partitions.len(), orders.len(), "a partition has two orders");
        for order in orders {
            let MoveAction::Start { to, reason, .. } = &order.action else { continue };
            let partition = self.image.partition(order.partition).unwrap();
            let added = to.iter().filter(|broker| partition.replica(**broker).is_none()).count();
            assert!(added <= 1, "{order:?} copies several replicas");
            self.copies.extend((added == 1).then_some((order.partition, *reason)));
        }
    }

    /// One round after this many seconds. Returns the number of its requests.
    fn pass(&mut self, seconds: u64) -> usize {
        self.replicate();
        self.advance(seconds);
        self.round()
    }

    /// Runs rounds for at least ten seconds, and until the balancer has nothing left to do at
    /// present.
    #[track_caller]
    fn settle(&mut self) {
        self.pass(0);
        self.pass(10);
        for _ in 0..500 {
            let requests = self.pass(1);
            let report = self.balancer.report();
            if requests == 0 && report.moving.is_empty() && report.queued == 0 {
                return;
            }
        }
        panic!("the balancer does not settle: {:#?}", self.balancer.report());
    }

    /// Checks that the balancer writes nothing for an hour.
    #[track_caller]
    fn check_silence(&mut self) {
        for seconds in [1, 10, 600, 3_000] {
            assert_eq!(self.pass(seconds), 0, "{:#?}", self.balancer.report());
        }
    }
}
