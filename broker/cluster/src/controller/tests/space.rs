//! Floods and limits of bytes, on simulated disks whose brokers report their stops.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_harness::assert_caught;
use thalweg_problems::ProblemKind;
use thalweg_safeguards::defects::Defect;

use super::*;
use crate::check::{Contact, check};
use crate::space::{DiskSharing, MeasuredDisk, StopsInForce, TopicAllowance};

/// With this capacity, a hundred bytes are one percent.
const CAPACITY: u64 = 10_000;

/// The disk of one broker.
struct Disk {
    capacity: u64,
    measured: MeasuredDisk,
    sharing: DiskSharing,
    allowances: BTreeMap<TopicId, TopicAllowance>,
}

/// Brokers 1, 2, …, each with one disk. Each topic has one partition.
struct Site {
    cluster: ControllerCluster,
    disks: Vec<Disk>,
}

impl Site {
    /// The topics `flood` and `steady` have a replica on each broker.
    fn new(capacities: &[u64]) -> Self {
        let brokers = i32::try_from(capacities.len()).unwrap();
        let cluster = ControllerCluster::of(brokers);
        let disk = |(broker, capacity): (i32, &u64)| Disk {
            capacity: *capacity,
            measured: MeasuredDisk {
                directory: directory(broker),
                path: "/data".to_owned(),
                free_bytes: *capacity,
                logs: BTreeMap::new(),
                appended: BTreeMap::new(),
                written: BTreeSet::new(),
                with_jobs: BTreeSet::new(),
                time: thalweg_runtime::Monotonic::ZERO,
            },
            sharing: DiskSharing::resume(&cluster.image, id(broker), directory(broker)),
            allowances: BTreeMap::new(),
        };
        let disks = (1..).zip(capacities).map(disk).collect();
        let mut site = Self { cluster, disks };
        for name in ["flood", "steady"] {
            site.create(name, &(1..=brokers).collect::<Vec<_>>());
        }
        site
    }

    /// The first broker leads. The topic counts as written.
    fn create(&mut self, name: &str, brokers: &[i32]) {
        let replicas = vec![(PartitionIndex::new(0), ids(brokers))];
        self.cluster.create(NewTopic { name: name.to_owned(), replicas, ..NewTopic::default() });
        let TopicPartition { topic, partition } = self.partition(name);
        for broker in brokers.iter().copied() {
            let replica = AssignedReplica { topic, partition, directory: directory(broker) };
            let replicas = vec![CreatedReplica { replica, leader_epoch: LeaderEpoch::FIRST }];
            let broker_epoch = self.cluster.epoch(broker);
            let request =
                ControllerRequest::AssignDirectories { broker: id(broker), broker_epoch, replicas };
            self.cluster.submit(&request).unwrap();
            self.disk(broker).measured.written.insert(topic);
            self.copy(name, broker, 0);
        }
    }

    fn partition(&self, name: &str) -> TopicPartition {
        self.cluster.image.topic_named(name).unwrap().partition_ids().next().unwrap()
    }

    fn disk(&mut self, broker: i32) -> &mut Disk {
        &mut self.disks[usize::try_from(broker - 1).unwrap()]
    }

    /// Adds bytes to one replica, as catching up does.
    fn copy(&mut self, name: &str, broker: i32, bytes: u64) {
        let partition = self.partition(name);
        *self.disk(broker).measured.logs.entry(partition).or_default() += bytes;
        self.measure();
    }

    /// Appends to all replicas, and then deletes as retention does.
    fn write(&mut self, name: &str, appended: u64, deleted: u64) {
        let partition = self.partition(name);
        for disk in &mut self.disks {
            if let Some(bytes) = disk.measured.logs.get_mut(&partition) {
                *bytes = *bytes + appended - deleted;
                disk.measured.appended.insert(partition.topic, appended);
            }
        }
        self.measure();
    }

    fn measure(&mut self) {
        for (broker, disk) in (1..).zip(&mut self.disks) {
            let used: u64 = disk.measured.logs.values().sum();
            disk.measured.free_bytes = disk.capacity.saturating_sub(used);
            let image = &self.cluster.image;
            let obeyed = image.space_stops(id(broker));
            disk.allowances = disk.sharing.measure(image, &disk.measured, obeyed);
            disk.measured.appended.clear();
            let broker_epoch = self.cluster.epoch(broker);
            let stops = disk.sharing.reported_stops().cloned().collect();
            let broker = id(broker);
            let report = ControllerRequest::ReportSpaceStops { broker, broker_epoch, stops };
            self.cluster.submit(&report).unwrap();
        }
    }

    /// Lets the topic's last write become older than a week.
    fn abandon(&mut self, name: &str) {
        let topic = self.partition(name).topic;
        for disk in &mut self.disks {
            disk.measured.written.remove(&topic);
        }
        self.measure();
    }

    fn wait(&mut self, seconds: u64) {
        for disk in &mut self.disks {
            disk.measured.time = disk.measured.time.plus(std::time::Duration::from_secs(seconds));
        }
        self.measure();
    }

    fn slack(&self, name: &str) -> Option<u64> {
        let partition = self.partition(name);
        let Disk { allowances, measured, .. } = &self.disks[0];
        allowances[&partition.topic].slack_bytes(measured.logs[&partition])
    }

    fn restart(&mut self, broker: i32) {
        let image = restored(&self.cluster.image);
        self.disk(broker).sharing = DiskSharing::resume(&image, id(broker), directory(broker));
        self.measure();
    }

    fn is_stopped(&self, name: &str) -> bool {
        let image = &self.cluster.image;
        StopsInForce::of(image).holding_any(image.topic_named(name).unwrap()).is_some()
    }

    fn refusal(&self, name: &str) -> Option<String> {
        let image = &self.cluster.image;
        let topic = image.topic_named(name).unwrap();
        StopsInForce::of(image).refusal(topic, image.partition(self.partition(name)).unwrap())
    }

    /// The bytes on the disk of broker 1.
    fn used(&self) -> u64 {
        self.disks[0].measured.logs.values().sum()
    }

    /// Writes to these topics in turn, until they are stopped or the disk of broker 1 is full.
    /// Retention holds `steady` meanwhile.
    fn flood(&mut self, names: &[&str]) {
        while self.used() < self.disks[0].capacity && !names.iter().all(|it| self.is_stopped(it)) {
            for name in names {
                if !self.is_stopped(name) {
                    self.write(name, 10, 0);
                }
            }
            self.write("steady", 500, 500);
        }
    }

    fn bytes_left(&self, name: &str) -> Option<u64> {
        let allowance = &self.disks[0].allowances[&self.partition(name).topic];
        allowance.bytes_left.as_ref().map(|(bytes, _)| *bytes)
    }

    fn problems(&self, is_shown: bool) -> Vec<String> {
        let contact = Contact { is_current: true, ..Contact::default() };
        let mut found = check(&self.cluster.image, &contact, None, &|_| is_shown).problems;
        found.retain(|problem| problem.is(ProblemKind::TopicStopped));
        found.into_iter().map(|problem| problem.message).collect()
    }
}

/// A site whose first disk is 80 % full with the steady topic.
fn mostly_steady(capacities: &[u64]) -> Site {
    let mut site = Site::new(capacities);
    site.write("steady", 8_000, 0);
    site
}

#[test]
fn writes_before_another_program_fills_the_disk_are_no_flood() {
    let mut site = Site::new(&[CAPACITY]);
    site.write("steady", 1_000, 0);
    // One measurement sees both the last writes and the other program's file.
    site.disk(1).capacity = 3_100;
    site.write("flood", 2_000, 0);
    assert!(!site.is_stopped("flood"));
    site.flood(&["flood"]);
    assert!(site.is_stopped("flood") && site.used() < 3_100);
}

#[test]
fn flood_leaves_as_much_as_it_has_taken() {
    for brokers in [1, 3] {
        let mut site = mostly_steady(&vec![CAPACITY; brokers]);
        site.flood(&["flood"]);
        assert_eq!((site.used(), site.is_stopped("steady")), (9_260, false));
        let message = "flood takes no records: it has taken 760 B of the last space on /data of \
                       broker 1, and only 740 B are left for other topics; the stop protects steady";
        assert_eq!(site.problems(true), [message]);
        site.write("flood", 0, 250);
        assert!(site.is_stopped("flood"));
        site.write("flood", 0, 10);
        assert!(!site.is_stopped("flood"));
    }
}

#[test]
fn steady_topic_may_regain_what_retention_has_freed() {
    let mut site = mostly_steady(&[CAPACITY]);
    site.write("steady", 0, 600);
    site.flood(&["flood"]);
    for _ in 0..3 {
        site.write("steady", 600, 0);
        assert_eq!((site.is_stopped("steady"), site.is_stopped("flood")), (false, true));
        site.write("steady", 0, 600);
    }
}

#[test]
fn flood_that_has_once_been_larger_still_leaves_space() {
    let mut site = Site::new(&[CAPACITY]);
    site.write("flood", 8_000, 0);
    site.write("flood", 0, 8_000);
    site.write("steady", 8_500, 0);
    site.flood(&["flood"]);
    assert_eq!((site.used(), site.is_stopped("steady")), (9_630, false));
}

#[test]
fn floods_together_leave_space_but_the_last_topic_needs_none() {
    let mut site = mostly_steady(&[CAPACITY]);
    site.create("second", &[1]);
    site.create("third", &[1]);
    site.flood(&["flood", "second", "third"]);
    assert!(site.used() < 9_700, "{}", site.used());
    site.write("steady", CAPACITY - site.used(), 0);
    assert_eq!(site.problems(true).len(), 3);
    assert!(!site.is_stopped("steady"));
    assert!(!site.disks[0].allowances[&site.partition("steady").topic].leaves_space);
}

#[test]
fn lone_flood_stops_for_the_topics_of_the_other_disks() {
    let mut site = Site::new(&[CAPACITY]);
    // The steady topic lies on another disk of the broker.
    let steady = site.partition("steady");
    site.disk(1).measured.logs.remove(&steady);
    site.write("flood", 8_000, 0);
    assert!(site.disks[0].allowances[&site.partition("flood").topic].leaves_space);
    site.flood(&["flood"]);
    assert_eq!(site.used(), 9_260);
}

#[test]
fn deletion_whose_space_is_not_free_yet_stops_no_other_topic() {
    let mut site = Site::new(&[CAPACITY]);
    site.create("small", &[1]);
    site.write("flood", 9_980, 0);
    site.write("small", 20, 0);
    // The disk has no free space yet, so it seems to have shrunk to the small topic.
    site.disk(1).capacity = 20;
    site.write("flood", 0, 9_980);
    assert_eq!(site.disks[0].sharing.stops(), []);
    site.measure();
    assert_eq!(site.disks[0].sharing.stops(), []);
}

#[test]
fn cluster_spares_the_disks_of_only_one_running_broker() {
    let large = 10 * CAPACITY;
    let mut site = mostly_steady(&[CAPACITY, CAPACITY, large, large, large]);
    site.flood(&["flood"]);
    assert_eq!(site.used(), 9_260);
    site.cluster.fence(2);
    assert!(!site.is_stopped("flood"));
}

#[test]
fn one_jump_counts_only_above_the_mark() {
    let mut site = Site::new(&[CAPACITY]);
    site.write("flood", 9_200, 0);
    assert!(!site.is_stopped("flood"));
    site.write("flood", 100, 0);
    assert!(site.is_stopped("flood"));
}

#[test]
fn switching_on_at_93_percent_stops_only_later_growth() {
    let mut site = mostly_steady(&[CAPACITY]);
    site.cluster.set_for_all("share_disks=false").unwrap();
    site.write("flood", 1_000, 0);
    site.cluster.set_for_all("share_disks=true").unwrap();
    site.write("flood", 300, 0);
    assert!(!site.is_stopped("flood"));
    site.flood(&["flood"]);
    assert_eq!(site.used(), 9_660);
    // The stop ends without a word of its broker.
    site.cluster.set_for_all("share_disks=false").unwrap();
    assert!(!site.is_stopped("flood"));
}

#[test]
fn leaders_wait_until_the_metadata_has_a_stop() {
    let mut site = mostly_steady(&[CAPACITY]);
    site.write("flood", 1_300, 0);
    assert_eq!((site.bytes_left("flood"), site.bytes_left("steady")), (Some(0), None));
    site.measure();
    assert_eq!((site.bytes_left("flood"), site.is_stopped("flood")), (None, true));
}

#[test]
fn limit_covers_its_topics_together() {
    let mut site = Site::new(&[CAPACITY]);
    site.cluster.set_for_all("space_limit.fl*=10%").unwrap();
    site.create("flow", &[1]);
    site.write("flood", 600, 0);
    site.write("flow", 400, 0);
    assert_eq!((site.bytes_left("flow"), site.bytes_left("steady")), (Some(1), None));
    assert!(site.disks[0].sharing.limits()[0].is_near());
    assert!(site.problems(true).is_empty());
    site.write("flow", 1, 0);
    site.create("flu", &[1]);
    let message = "flood, flow, flu take no records: the limit space_limit.fl*=10% is reached on /data of broker 1";
    assert_eq!(site.problems(true), [message]);
    assert_eq!(site.problems(false), ["3 topics take no records: a limit of bytes is reached"]);
    site.restart(1);
    site.write("flood", 0, 50);
    assert!(site.is_stopped("flu"));
    site.write("flood", 0, 1);
    assert!(!site.is_stopped("flu"));

    site.write("flood", 60, 0);
    assert!(site.is_stopped("flood"));
    site.cluster.set_for_all("space_limit.fl*=1020").unwrap();
    assert!(!site.is_stopped("flood"));
    site.measure();
    assert!(!site.is_stopped("flood"), "a changed limit is judged anew");
}

#[test]
fn leader_refuses_records_while_it_needs_a_full_follower() {
    for (full, fenced, is_refused) in [
        (vec![3], None, false),
        (vec![2, 3], None, true),
        (vec![2], Some(3), true),
        (vec![3], Some(3), false),
        (vec![1, 2, 3], None, false),
    ] {
        let mut site = Site::new(&[CAPACITY; 3]);
        let topic = site.cluster.image.topic_named("steady").unwrap();
        assert_eq!(topic.insync_replicas_min(), 2, "vacuous");
        for broker in &full {
            site.copy("steady", *broker, CAPACITY);
        }
        if let Some(broker) = fenced {
            site.cluster.fence(broker);
        }
        site.restart(2);
        let reason = "too few in-sync replicas have space, and /data of broker 2 is full";
        let expected = is_refused.then(|| format!("{reason}; add space"));
        assert_eq!(site.refusal("steady"), expected, "{full:?}, {fenced:?}");
        assert!(!site.is_stopped("steady") && site.problems(true).is_empty());

        site.disk(2).capacity = 2 * CAPACITY;
        site.measure();
        assert_eq!(site.refusal("steady"), None, "{full:?}, {fenced:?}");
    }
}

#[test]
fn stops_of_a_broker_count_only_while_it_is_in_sync() {
    let mut site = Site::new(&[CAPACITY, CAPACITY, 1_000]);
    site.cluster.set_for_all("space_limit.flood=50%").unwrap();
    site.write("flood", 600, 0);
    assert!(site.is_stopped("flood"));
    site.cluster.fence(3);
    assert!(!site.is_stopped("flood"));
    let removal = ControllerRequest::RemoveBroker { broker: id(3), accept_loss: false };
    site.cluster.submit(&removal).unwrap();
    assert!(site.cluster.image.space_stops(id(3)).is_empty());
}

#[test]
fn flood_stops_for_a_disk_that_another_topic_needs() {
    let mut site = mostly_steady(&[CAPACITY, 10 * CAPACITY, 10 * CAPACITY]);
    site.create("single", &[1]);
    site.flood(&["flood"]);
    assert_eq!(site.used(), 9_260);
    assert!(site.problems(true)[0].ends_with("; the stop protects single"));
    assert!(site.problems(false)[0].ends_with("; the stop protects a topic"));
    site.abandon("single");
    assert!(!site.is_stopped("flood"));
}

#[test]
fn idle_topic_stops_no_flood() {
    let mut site = mostly_steady(&[CAPACITY]);
    site.abandon("steady");
    site.write("flood", 1_900, 0);
    assert_eq!(site.disks[0].sharing.stops(), []);
}

#[test]
fn stop_ends_once_nothing_is_freed_and_the_rest_fits() {
    for (rule, bytes) in [("space_limit.flood=1000", 1_010), ("share_disks=true", 1_260)] {
        let mut site = mostly_steady(&[CAPACITY]);
        site.cluster.set_for_all(rule).unwrap();
        site.write("flood", bytes, 0);
        for _ in 0..2 {
            site.wait(9);
            site.write("flood", 0, 10);
            assert!(site.is_stopped("flood"), "{rule}");
        }
        site.wait(10);
        assert!(!site.is_stopped("flood"), "{rule}");
        site.write("flood", 20, 0);
        site.wait(60);
        assert!(site.is_stopped("flood"), "{rule}");
    }
}

#[test]
fn slack_shrinks_as_a_stop_approaches() {
    let mut site = Site::new(&[CAPACITY]);
    site.cluster.set_for_all("space_limit.flood=1000").unwrap();
    for (appended, slack) in [(500, None), (250, Some(251)), (240, Some(11)), (20, Some(0))] {
        site.write("flood", appended, 0);
        assert_eq!(site.slack("flood"), slack);
    }
    site.write("steady", 3_000, 0);
    assert_eq!(site.slack("steady"), None);
    site.write("steady", 5_000, 0);
    assert_eq!(site.slack("steady"), Some(213));
}

#[test]
fn follower_stops_a_topic_unless_defective() {
    assert_caught(&[(Defect::StopOnlyForLeader, "a follower exceeds the limit")], |_| {
        let mut site = Site::new(&[CAPACITY; 3]);
        site.cluster.set_for_all("space_limit.team.*=1000").unwrap();
        site.create("team.a", &[1, 3]);
        site.create("team.b", &[2, 3]);
        site.write("team.a", 600, 0);
        site.write("team.b", 600, 0);
        assert!(site.is_stopped("team.a"), "a follower exceeds the limit");
    });
}

#[test]
fn one_small_disk_stops_nothing_unless_defective() {
    assert_caught(&[(Defect::StopForSpareDisk, "stopped for one small disk")], |_| {
        let mut site = mostly_steady(&[CAPACITY, 10 * CAPACITY, 10 * CAPACITY]);
        site.flood(&["flood"]);
        assert!(!site.cluster.image.space_stops(id(1)).is_empty(), "vacuous");
        assert!(!site.is_stopped("flood"), "stopped for one small disk");
        assert_eq!(site.bytes_left("flood"), None);
    });
}

#[test]
fn restart_keeps_a_flood_stopped_unless_defective() {
    assert_caught(&[(Defect::ForgetGrowth, "a restart has ended the stop")], |_| {
        let mut site = mostly_steady(&[CAPACITY]);
        site.write("flood", 1_300, 0);
        assert!(site.is_stopped("flood"), "vacuous");
        site.restart(1);
        assert!(site.is_stopped("flood"), "a restart has ended the stop");
    });
}

/// The same holds for a replica that comes from another disk or broker.
#[test]
fn catching_up_is_no_flood_unless_defective() {
    assert_caught(&[(Defect::CatchingUpGrows, "stopped for catching up")], |_| {
        let mut site = mostly_steady(&[CAPACITY]);
        site.write("flood", 600, 0);
        site.copy("flood", 1, 1_000);
        assert!(!site.is_stopped("flood"), "stopped for catching up");
    });
}
