//! Tests of the balancer against the real controller, with brokers that copy at once unless they
//! are stalled.

mod bytes;
mod evening;
mod layouts;
mod oversight;
mod relief;
mod repairs;
mod seeded;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{BrokerId, ClusterId, DirectoryId, PartitionIndex, TopicPartition};
use thalweg_runtime::Monotonic;

use super::{Balancer, BalancerOptions, only_evens_out};
use crate::controller::{
    ControllerPlan, CreatedReplica, IsrChange, IsrMember, MoveAction, MoveOrder, NewTopic,
    RegisteredDirectory, Registration, Rules, is_healthy, may_join_isr,
};
use crate::metadata::cluster_settings::SettingEdit;
use crate::metadata::image::{Broker, Image, Partition};
use crate::metadata::moves::MoveReason;
use crate::metadata::record::{AssignedReplica, METADATA_VERSION};
use crate::metadata::voters::{VoterId, Voters};
use crate::request::{ControllerRequest, ControllerResponse};
use crate::usage::{BrokerUsage, DiskUsage};

const GIB: u64 = 1 << 30;

/// Brokers 1, 2, …, each with two log directories, of which it fills the first that is usable,
/// unless it is listed in `second_disks`.
struct World {
    image: Image,
    balancer: Balancer,
    now: Monotonic,
    random: u128,
    /// The bytes of each partition; 0 if it is not listed.
    sizes: BTreeMap<TopicPartition, u64>,
    /// The capacity of each directory of a broker; 1,000 GiB if it is not listed.
    capacities: BTreeMap<BrokerId, u64>,
    /// The capacity of the second directory of the brokers that fill both.
    second_disks: BTreeMap<BrokerId, u64>,
    /// Whether brokers report a directory without free space as troubled, and copy nothing to it.
    reports_full_disks: bool,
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
            second_disks: BTreeMap::new(),
            reports_full_disks: false,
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
        let rules = Rules { fullness: self.balancer.fullness(&self.image), ..Rules::default() };
        let (records, response) = request.plan(&self.image, &rules, &mut random).unwrap();
        ControllerPlan::on(&self.image).add_request(records.clone()).unwrap();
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
            let topic_partition = self.topic_partition(name, index);
            self.move_by_hand(topic_partition, list);
            self.replicate();
            self.submit(&ControllerRequest::FinishMoves { partitions: vec![topic_partition] });
            self.order(topic_partition, MoveAction::Unpin);
        }
        let partitions = Vec::new();
        let leader = BrokerId::NONE;
        self.submit(&ControllerRequest::Elect { partitions, leader, unclean: false });
    }

    fn move_by_hand(&mut self, topic_partition: TopicPartition, to: &[i32]) {
        let to = to.iter().copied().map(id).collect();
        self.order(
            topic_partition,
            MoveAction::Start { to, reason: MoveReason::Manual, keeps_factor: true },
        );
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

    fn topic_partition(&self, topic: &str, index: i32) -> TopicPartition {
        TopicPartition::new(self.image.topic_named(topic).unwrap().id, PartitionIndex::new(index))
    }

    fn partition(&self, topic: &str, index: i32) -> &Partition {
        self.image.partition(self.topic_partition(topic, index)).unwrap()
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

    /// Gives the partitions of the topic these sizes, in GiB.
    fn fill_each(&mut self, topic: &str, sizes: &[u64]) {
        for (index, size) in (0..).zip(sizes) {
            self.sizes.insert(self.topic_partition(topic, index), size * GIB);
        }
    }

    /// Gives brokers 1, 2, … single disks of these sizes, in GiB.
    fn set_capacities(&mut self, sizes: &[u64]) {
        self.capacities = (1..).map(id).zip(sizes.iter().map(|size| size * GIB)).collect();
    }

    /// The bytes of each broker.
    fn bytes(&self) -> Vec<u64> {
        let bytes = |broker| self.usage(broker).disks.iter().map(|disk| disk.log_bytes).sum();
        self.image.brokers().map(|broker| bytes(broker)).collect()
    }

    fn gibibytes(&self) -> Vec<u64> {
        self.bytes().into_iter().map(|bytes| bytes / GIB).collect()
    }

    fn copied_bytes(&self) -> u64 {
        self.copies.iter().filter_map(|(partition, _)| self.sizes.get(partition)).sum()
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

    fn blocked_moves(&self) -> Vec<&str> {
        self.balancer.report().blocked_moves.iter().map(|it| it.message.as_str()).collect()
    }

    /// Lets the live brokers create their folders and catch up.
    fn replicate(&mut self) {
        if self.reports_full_disks {
            self.report_full_disks();
        }
        let live: Vec<Arc<Broker>> = self.image.live_brokers().cloned().collect();
        for broker in &live {
            self.create_folders(broker);
        }
        for leader in &live {
            self.grow_isrs(leader);
        }
    }

    fn report_full_disks(&mut self) {
        for broker in self.image.live_brokers().cloned().collect::<Vec<_>>() {
            let disks = (0..).zip(self.usage(&broker).disks);
            let full = disks.filter(|(_, disk)| disk.free_bytes == 0).map(|(number, _)| number);
            let mut full: Vec<u8> = full.collect();
            // A broker with a single disk has no other directory to use.
            if full == [0] && !self.second_disks.contains_key(&broker.id) {
                full.push(1);
            }
            self.set_disks(broker.id.get(), &[], &full);
        }
    }

    /// The directory for a new replica of this size, whose bytes it adds to `disks`.
    fn choose_directory(
        &self,
        broker: &Broker,
        disks: &mut [DiskUsage],
        bytes: u64,
    ) -> Option<DirectoryId> {
        if !self.second_disks.contains_key(&broker.id) {
            return broker.directories.iter().copied().find(|it| broker.is_usable(*it));
        }
        let usable = disks.iter_mut().filter(|disk| broker.is_usable(disk.directory));
        let disk = usable.min_by_key(|disk| {
            let exceeds = [75, 85].map(|it| disk.is_exceeded_by(disk.log_bytes + bytes, it));
            (exceeds, Reverse(disk.free_bytes))
        })?;
        disk.log_bytes += bytes;
        disk.free_bytes = disk.free_bytes.saturating_sub(bytes);
        Some(disk.directory)
    }

    fn create_folders(&mut self, broker: &Broker) {
        let mut disks = None;
        let mut replicas = Vec::new();
        for (topic, partition) in self.image.partitions() {
            if partition.replica(broker.id).is_none_or(|it| it.directory != DirectoryId::NONE) {
                continue;
            }
            let disks = disks.get_or_insert_with(|| self.usage(broker).disks);
            let size = self.sizes.get(&TopicPartition::new(topic.id, partition.index));
            if let Some(directory) = self.choose_directory(broker, disks, *size.unwrap_or(&0)) {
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
                        && (!self.reports_full_disks || is_healthy(&self.image, it))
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

    fn usage(&self, broker: &Broker) -> BrokerUsage {
        let mut sizes = Vec::new();
        let mut logs = BTreeMap::<DirectoryId, u64>::new();
        for (topic_partition, size) in &self.sizes {
            let partition = self.image.partition(*topic_partition).unwrap();
            let Some(replica) = partition.replica(broker.id) else { continue };
            let copied = self.stalled.get(&broker.id).filter(|_| partition.is_added(broker.id));
            let bytes = *copied.unwrap_or(size);
            sizes.push((*topic_partition, bytes));
            *logs.entry(replica.directory).or_default() += bytes;
        }
        let capacity = self.capacities.get(&broker.id).copied().unwrap_or(1_000 * GIB);
        let online = broker.directories.iter().filter(|it| !broker.offline.contains(it));
        let second = self.second_disks.get(&broker.id).copied();
        // A broker with a capacity of its own has a single disk, unless it has two such capacities.
        let is_single = self.capacities.contains_key(&broker.id) && second.is_none();
        let disks = online.take(if is_single { 1 } else { 2 });
        let disk = |directory: &DirectoryId| {
            let log_bytes = logs.get(directory).copied().unwrap_or(0);
            let capacity =
                second.filter(|_| *directory == broker.directories[1]).unwrap_or(capacity);
            DiskUsage {
                directory: *directory,
                log_bytes,
                free_bytes: capacity.saturating_sub(log_bytes),
            }
        };
        let mut usage = BrokerUsage::new(broker.id, broker.incarnation);
        usage.disks = disks.map(disk).collect();
        usage.list_replicas(&self.image, sizes);
        usage
    }

    /// Lets time pass, and has the live brokers report.
    fn advance(&mut self, seconds: u64) {
        self.now = self.now.plus(Duration::from_secs(seconds));
        let reports: Vec<BrokerUsage> =
            self.image.live_brokers().map(|it| self.usage(it)).collect();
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
            let before = self.image.clone();
            self.submit(request);
            self.check_copies_kept(&before);
        }
        requests.len()
    }

    /// Checks that no move has ended with fewer replicas in sync than its former brokers had.
    fn check_copies_kept(&self, before: &Image) {
        for (topic, old, moving) in before.moves() {
            let new = self.image.partition(TopicPartition::new(topic.id, old.index)).unwrap();
            let had = old.isr.iter().filter(|broker| moving.from.contains(broker)).count();
            assert!(new.isr.len() >= had.min(new.replicas.len()), "{old:?} became {new:?}");
        }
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

    /// One round in each of these seconds.
    fn pass_seconds(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.pass(1);
        }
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
