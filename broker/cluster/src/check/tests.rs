//! Checks of a cluster with one partition, after each kind of fault.

use std::sync::Arc;

use thalweg_protocol::{
    BrokerEpoch, ClusterId, DirectoryId, LeaderEpoch, PartitionIndex, TopicId, TopicName,
};

use super::*;
use crate::metadata::image::{Configs, Factor, MIN_INSYNC_REPLICAS};
use crate::metadata::moves::{Move, MoveReason};
use crate::metadata::record::{BrokerRegistered, ClusterCreated, METADATA_VERSION, TopicCreated};
use crate::metadata::voters::{VoterId, Voters};

const NOTHING: [&str; 0] = [];
const TOPIC: TopicId = TopicId::from_bytes([1; 16]);

struct Cluster {
    image: Image,
    contact: Contact,
}

fn ids(brokers: &[u8]) -> Vec<BrokerId> {
    brokers.iter().copied().map(id).collect()
}

fn id(broker: u8) -> BrokerId {
    BrokerId::new(broker.into())
}

const fn directory(broker: u8) -> DirectoryId {
    DirectoryId::from_bytes([broker; 16])
}

impl Cluster {
    /// Healthy brokers 1, 2, …, of which the first three vote, and a partition on `replicas`.
    fn new(brokers: u8, replicas: &[u8], minimum: usize) -> Self {
        let mut image = Image::default();
        let cluster = ClusterId::from_bytes([7; 16]);
        let controller = id(1);
        let created = ClusterCreated { cluster, metadata_version: METADATA_VERSION, controller };
        image.replay(&created.into()).unwrap();
        for broker in 1..=brokers {
            image.replay(&registered(broker).into()).unwrap();
        }
        let replica = |broker: &u8| Replica { broker: id(*broker), directory: directory(*broker) };
        let partition =
            Partition::new(PartitionIndex::new(0), replicas.iter().map(replica).collect());
        let topic = TopicCreated {
            topic: TOPIC,
            name: TopicName::new("t").unwrap(),
            internal: false,
            configs: Configs::from([(MIN_INSYNC_REPLICAS.to_owned(), minimum.to_string())]),
            partitions: vec![Arc::new(partition)],
            factor: None,
            created: None,
            trashed: None,
            first_leader_epoch: LeaderEpoch::FIRST,
        };
        image.replay(&topic.into()).unwrap();
        let mut cluster =
            Self { image, contact: Contact { is_current: true, ..Contact::default() } };
        if brokers >= 3 {
            cluster.set_voters(&[&[1, 2, 3]]);
        }
        cluster
    }

    fn of_three() -> Self {
        Self::new(3, &[1, 2, 3], 2)
    }

    fn set_voters(&mut self, groups: &[&[u8]]) {
        let voter = |broker: &u8| VoterId { broker: id(*broker), number: 1 };
        let groups = groups.iter().map(|group| group.iter().map(voter).collect()).collect();
        self.image.voters = Arc::new(Voters { groups, ..Voters::default() });
    }

    fn broker(&mut self, broker: u8) -> &mut Broker {
        Arc::make_mut(Arc::make_mut(&mut self.image.brokers).get_mut(&id(broker)).unwrap())
    }

    fn change(&mut self, change: impl FnOnce(&mut Partition)) {
        let mut partition = Arc::clone(&self.image.topic(TOPIC).unwrap().partitions[0]);
        change(Arc::make_mut(&mut partition));
        self.image.topics.set_partition(TOPIC, &partition);
    }

    fn problems(&self, stop: Option<u8>) -> Vec<&'static str> {
        codes(&self.check(stop).problems)
    }

    fn check(&self, stop: Option<u8>) -> CheckResult {
        check(&self.image, &self.contact, stop.map(id), &|_| true)
    }

    /// Lets a broker report a problem of the partition.
    fn report(&mut self, broker: u8, kind: ProblemKind) {
        let topic_partition =
            TopicPartition::new(TopicId::from_bytes([1; 16]), PartitionIndex::new(0));
        let problem = OwnProblem::new(kind, "bad".to_owned(), "see /data/t-0");
        let problems = self.contact.problems.entry(id(broker)).or_default();
        problems.push(problem.with_partitions(vec![topic_partition]));
    }

    fn warnings(&self, stop: u8) -> Vec<&'static str> {
        let result = self.check(Some(stop));
        assert_eq!(result.problems, []);
        codes(&result.warnings)
    }
}

fn codes(problems: &[Problem]) -> Vec<&'static str> {
    problems.iter().map(|it| ProblemKind::from_code(&it.code).unwrap().code()).collect()
}

fn registered(broker: u8) -> BrokerRegistered {
    BrokerRegistered {
        broker: id(broker),
        epoch: BrokerEpoch::new(broker.into()),
        endpoints: Vec::new(),
        rack: None,
        release: String::new(),
        directories: vec![directory(broker)],
        fenced: false,
        incarnation: broker.into(),
        metadata_version_max: METADATA_VERSION,
        marks: Vec::new(),
        offline: Vec::new(),
        troubled: Vec::new(),
        stopping: false,
        older_copies: Vec::new(),
    }
}

#[test]
fn healthy_cluster_spares_any_broker() {
    let cluster = Cluster::of_three();
    assert_eq!(cluster.problems(None), NOTHING);
    for broker in 1..=3 {
        assert_eq!(cluster.warnings(broker), NOTHING);
    }
    assert_eq!(cluster.problems(Some(4)), ["unknown-broker"]);
}

#[test]
fn missing_replicas_are_a_warning_until_they_are_copied() {
    let warnings = |mut cluster: Cluster| {
        cluster.image.topics.set_factor(TOPIC, Factor::new(3, false));
        let result = cluster.check(None);
        assert_eq!(result.problems, []);
        codes(&result.warnings)
    };
    assert_eq!(warnings(Cluster::new(1, &[1], 1)), ["missing-replicas"]);
    let mut copying = Cluster::of_three();
    let from = ids(&[1, 2]);
    let to = ids(&[1, 2, 3]);
    copying.change(|partition| partition.isr.clone_from(&from));
    copying
        .change(|partition| partition.moving = Some(Move { from, to, reason: MoveReason::Grow }));
    assert_eq!(warnings(copying), ["missing-replicas"]);
    assert_eq!(warnings(Cluster::of_three()), NOTHING);
}

#[test]
fn outdated_metadata_never_passes() {
    let mut cluster = Cluster::of_three();
    cluster.contact.is_current = false;
    assert_eq!(cluster.problems(None), ["no-controller"]);
    assert_eq!(cluster.problems(Some(2)), ["no-controller"]);
}

#[test]
fn unwell_broker_counts_neither_as_replica_nor_as_voter() {
    type Fault = fn(&mut Cluster);
    let faults: [(&str, Fault); 4] = [
        ("broker-down", |it| it.broker(3).fenced = true),
        ("broker-stopping", |it| it.broker(3).stopping = true),
        ("broker-sick", |it| it.broker(3).troubled = vec![directory(3)]),
        ("broker-silent", |it| it.contact.silent = ids(&[3])),
    ];
    for (code, fault) in faults {
        let mut cluster = Cluster::of_three();
        fault(&mut cluster);
        assert_eq!(cluster.problems(None), [code]);
        assert_eq!(cluster.problems(Some(2)), ["no-majority", "below-min-isr", code]);
        assert_eq!(cluster.problems(Some(3)), NOTHING, "{code}: the broker itself may stop");
    }
}

#[test]
fn voters_with_full_disks_are_a_majority() {
    let mut cluster = Cluster::of_three();
    cluster.broker(2).troubled = vec![directory(2)];
    cluster.broker(3).troubled = vec![directory(3)];
    assert_eq!(cluster.problems(None), ["broker-sick", "broker-sick"]);
}

#[test]
fn replica_that_still_copies_does_not_count() {
    let mut cluster = Cluster::of_three();
    cluster.change(|partition| partition.recovering = ids(&[3]));
    assert_eq!(cluster.problems(Some(2)), ["below-min-isr"]);
    cluster.change(|partition| partition.isr = ids(&[1, 2]));
    assert_eq!(cluster.problems(Some(2)), ["below-min-isr"]);
    assert_eq!(cluster.problems(None), ["under-replicated"]);
    cluster.change(|partition| partition.isr = ids(&[1]));
    assert_eq!(cluster.problems(Some(1)), ["no-leader"]);
    assert_eq!(cluster.problems(None), ["below-min-isr"]);
    cluster.change(|partition| partition.leader = BrokerId::NONE);
    assert_eq!(cluster.problems(None), ["no-leader"]);
}

#[test]
fn replica_on_an_offline_disk_does_not_count() {
    let mut cluster = Cluster::of_three();
    cluster.broker(3).offline = vec![directory(3)];
    assert_eq!(cluster.problems(Some(2)), ["below-min-isr", "directory-offline"]);
}

#[test]
fn lost_disk_without_replicas_is_no_problem() {
    let mut cluster = Cluster::of_three();
    cluster.broker(3).offline = vec![directory(9)];
    assert_eq!(cluster.problems(None), [""; 0]);
}

#[test]
fn voter_with_a_new_disk_does_not_count() {
    let mut cluster = Cluster::of_three();
    cluster.contact.without_vote = ids(&[3]);
    assert_eq!(cluster.problems(Some(2)), ["no-majority", "voter-rebuilding"]);
    assert_eq!(cluster.problems(None), ["voter-rebuilding"]);
}

#[test]
fn changing_voters_need_both_majorities() {
    let mut cluster = Cluster::new(5, &[1, 2, 3], 2);
    cluster.broker(5).fenced = true;
    assert_eq!(cluster.problems(Some(4)), NOTHING, "broker 4 has no replica and no vote");
    cluster.set_voters(&[&[1, 2, 3], &[1, 4, 5]]);
    assert_eq!(cluster.problems(Some(4)), ["no-majority", "broker-down"]);
}

#[test]
fn what_waiting_cannot_change_only_warns() {
    assert_eq!(Cluster::new(1, &[1], 1).warnings(1), ["single-replica"]);
    assert_eq!(Cluster::new(2, &[1, 2], 1).warnings(1), ["single-voter"]);
    let mut cluster = Cluster::new(3, &[1, 2, 3], 3);
    assert_eq!(cluster.warnings(1), ["no-spare-replica"]);
    cluster.change(|partition| partition.isr = ids(&[1, 2]));
    assert_eq!(cluster.problems(Some(1)), ["below-min-isr"]);
}

#[test]
fn first_voter_waits_for_the_others() {
    let mut cluster = Cluster::of_three();
    cluster.set_voters(&[]);
    assert_eq!(cluster.problems(Some(1)), ["no-majority"]);
    cluster.image.chosen_voters = ids(&[1]);
    assert_eq!(cluster.warnings(1), ["single-voter"]);
}

#[test]
fn every_report_of_a_broker_is_listed_but_blocks_no_stop() {
    // A broker's report of a stopped topic only adds a producer to the entry of that stop.
    for &kind in ProblemKind::ALL.iter().filter(|kind| **kind != ProblemKind::TopicStopped) {
        let mut cluster = Cluster::of_three();
        cluster.report(3, kind);
        let result = cluster.check(None);
        assert_eq!(result.passes(), kind.is_warning(), "{kind:?}");
        let listed = [result.problems, result.warnings].concat();
        assert_eq!(codes(&listed), [kind.code()]);
        assert_eq!(listed[0].message, "bad: t:0; see /data/t-0");
        assert_eq!(listed[0].topics, ["t"]);
        assert!(!listed[0].remedy.contains("BROKER"), "{listed:?}");
        for broker in 1..=3 {
            assert_eq!(cluster.warnings(broker), NOTHING, "{kind:?}");
        }
    }
}

#[test]
fn only_intact_copy_of_damaged_records_is_not_stopped() {
    let mut cluster = Cluster::of_three();
    cluster.report(2, ProblemKind::ReplicasDamaged);
    cluster.report(3, ProblemKind::ReplicasDamaged);
    assert_eq!(cluster.problems(Some(1)), ["last-intact-copy"]);
    assert_eq!(cluster.problems(Some(2)), NOTHING);
    cluster.broker(1).offline = vec![directory(1)];
    assert_eq!(cluster.problems(Some(1)), NOTHING, "only a restart brings its disk back");
}

#[test]
fn records_that_are_lost_everywhere_block_no_stop() {
    let mut cluster = Cluster::of_three();
    for broker in 1..=3 {
        cluster.report(broker, ProblemKind::RecordsLost);
    }
    assert_eq!(cluster.problems(None), ["records-lost"; 3]);
    assert_eq!(cluster.problems(Some(1)), NOTHING);
}

#[test]
fn forbidden_topics_are_counted_but_not_named() {
    let mut cluster = Cluster::of_three();
    cluster.change(|partition| partition.isr = ids(&[1, 2]));
    cluster.report(3, ProblemKind::ReplicasOffline);
    let problems = check(&cluster.image, &cluster.contact, None, &|_| false).problems;
    let messages: Vec<_> = problems.iter().map(|it| it.message.as_str()).collect();
    let hidden = "1 partition that you may not see";
    assert_eq!(messages, [format!("under-replicated: {hidden}"), format!("bad: {hidden}")]);
    assert!(problems.iter().all(|it| it.topics.is_empty()), "{problems:?}");
}

#[test]
fn internal_topics_are_named_last() {
    let mut cluster = Cluster::of_three();
    cluster.change(|partition| partition.isr = ids(&[1, 2]));
    let internal = TopicCreated {
        topic: TopicId::from_bytes([2; 16]),
        name: TopicName::new("__consumer_offsets").unwrap(),
        internal: true,
        configs: Configs::from([(MIN_INSYNC_REPLICAS.to_owned(), "2".to_owned())]),
        partitions: cluster.image.topic(TOPIC).unwrap().partitions.clone(),
        factor: None,
        created: None,
        trashed: None,
        first_leader_epoch: LeaderEpoch::FIRST,
    };
    cluster.image.replay(&internal.into()).unwrap();
    let problems = cluster.check(None).problems;
    assert_eq!(problems[0].message, "under-replicated: t:0, __consumer_offsets:0");
}

#[test]
fn single_replica_is_a_warning_if_another_broker_exists() {
    assert_eq!(Cluster::new(1, &[1], 1).check(None).warnings, []);
    let warnings = Cluster::new(3, &[1], 1).check(None).warnings;
    assert_eq!(codes(&warnings), ["single-replica"]);
    assert!(warnings[0].remedy.contains("`thalweg topic alter t --replication-factor 3`"));
}

/// Brokers 1, 2, … in these racks, and a partition on `replicas`.
fn in_racks(racks: &[&str], replicas: &[u8], minimum: usize) -> Cluster {
    let mut cluster = Cluster::new(u8::try_from(racks.len()).unwrap(), replicas, minimum);
    for (broker, rack) in (1..).zip(racks) {
        cluster.broker(broker).rack = (!rack.is_empty()).then(|| (*rack).to_owned());
    }
    cluster
}

#[test]
fn rack_whose_loss_stops_writes_is_a_warning() {
    let racks = ["a", "b", "c", "a"];
    assert_eq!(in_racks(&racks, &[4, 2, 3], 2).check(None).warnings, []);
    let mut cluster = in_racks(&racks, &[4, 1, 2], 2);
    cluster.change(|partition| partition.pinned = true);
    let result = cluster.check(None);
    let [warning] = result.warnings.as_slice() else { panic!("{result:?}") };
    assert_eq!(warning.message, "the loss of rack a would stop writes to t:0");
    assert!(warning.remedy.starts_with("`thalweg cluster move t --unpin`"), "{warning:?}");
    assert!(result.passes() && cluster.warnings(3).is_empty());
    let hidden = check(&cluster.image, &cluster.contact, None, &|_| false);
    assert!(hidden.warnings[0].message.ends_with("1 partition that you may not see"));
}

#[test]
fn each_cause_of_a_vital_rack_has_its_remedy() {
    let cases: [(&[&str], &[u8], &str); 4] = [
        (&["a", "b", "c", "a"], &[1, 2, 4], "`thalweg cluster moves`"),
        (&["a", "b", "c"], &[1, 2], "min.insync.replicas asks for all"),
        (&["a", "a", "b"], &[1, 2, 3], "add a broker in a further rack"),
        (&["a", "a", "b", "c"], &[2, 3, 4], "the controller spreads the voters"),
    ];
    for (racks, replicas, remedy) in cases {
        let warnings = in_racks(racks, replicas, 2).check(None).warnings;
        assert!(warnings[0].remedy.starts_with(remedy), "{warnings:?}");
        assert!(warnings[0].message.starts_with("the loss of rack a would"), "{warnings:?}");
    }
}

#[test]
fn broker_without_a_rack_is_named_only_among_racks() {
    assert_eq!(in_racks(&["a", "a", "a"], &[1, 2, 3], 2).check(None).warnings, []);
    let warnings = in_racks(&["a", "b", "c", ""], &[1, 2, 3], 2).check(None).warnings;
    assert_eq!(codes(&warnings), ["rack-missing"]);
    assert_eq!(warnings[0].remedy, "restart broker 4 with `--rack NAME`");
}
