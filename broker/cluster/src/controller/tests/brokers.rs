//! Brokers: registration with id and epoch, fencing, shutdown, and problems with log directories.

use thalweg_protocol::{ErrorCode, TimestampMs, TopicName};

use super::*;
use crate::controller::first_producer_id;
use crate::metadata::entry_id::{MetadataIndex, Term};
use crate::metadata::image::{Configs, PartitionEpoch, Replica};
use crate::metadata::record::{
    BrokerRegistered, ClusterCreated, METADATA_VERSION_MIN, TopicCreated,
};

fn refused(cluster: &mut ControllerCluster, registration: Registration) -> Refusal {
    cluster.submit(&ControllerRequest::Register { registration }).unwrap_err()
}

#[test]
fn first_broker_forms_the_cluster() {
    let mut cluster = ControllerCluster::of(0);
    assert_eq!(cluster.register(Registration { broker: BrokerId::NONE, ..registration(0) }), id(1));
    let image = &cluster.image;
    assert_eq!(image.cluster(), registration(0).cluster);
    assert_eq!((image.controller(), image.metadata_version()), (id(1), METADATA_VERSION));
    assert!(!image.broker(id(1)).unwrap().fenced, "a broker that is alone leads at once");
}

/// Its producers may still run although the data of their cluster was deleted.
#[test]
fn new_cluster_assigns_no_id_of_an_older_one() {
    let formed_at = |ms| {
        let rules = Rules {
            producer_id_first: first_producer_id(TimestampMs::new(ms)),
            ..Rules::default()
        };
        let request = ControllerRequest::Register { registration: registration(1) };
        let (records, _) = request.plan(&Image::default(), &rules, &mut || 0).unwrap();
        let index = MetadataIndex::new(1);
        Image::default().with_entry(index, Term::FIRST, &records).unwrap().producer_next().get()
    };
    let now = 1_800_000_000_000;
    // In a second, a broker assigns fewer than a million.
    assert!(formed_at(now) + 1_000_000 < formed_at(now + 1_000));
    assert!(formed_at(now) < 1 << 53, "a number in JavaScript");
    // The clock is not set yet, or wrong.
    assert_eq!((formed_at(0), formed_at(-1)), (0, 0));
    assert!(formed_at(i64::MAX) < i64::MAX - 1_000_000);
}

#[test]
fn refused_registrations() {
    let mut cluster = ControllerCluster::of(2);
    let foreign = Registration { cluster: ClusterId::random(), ..registration(1) };
    assert!(matches!(refused(&mut cluster, foreign), Refusal::ForeignCluster { .. }));
    let negative = Registration { broker: id(-2), directories: Vec::new(), ..registration(1) };
    assert!(matches!(refused(&mut cluster, negative), Refusal::BrokerId { .. }));
    let old = Registration { metadata_version_max: 1, ..registration(1) };
    assert_eq!(refused(&mut cluster, old).code(), ErrorCode::UnsupportedVersion);
    // A data folder that was copied to another host.
    let copied = Registration { broker: id(3), ..registration(2) };
    let refusal = refused(&mut cluster, copied);
    assert!(refusal.to_string().contains("belongs to broker 2, not 3"), "{refusal}");
}

#[test]
fn one_id_for_each_directory() {
    let mut cluster = ControllerCluster::of(2);
    let unnamed = |number: i32| Registration { broker: BrokerId::NONE, ..registration(number) };
    assert_eq!(cluster.register(unnamed(7)), id(3));
    assert_eq!(cluster.register(unnamed(8)), id(4));
    assert_eq!(cluster.register(unnamed(7)), id(3));
    assert_eq!(cluster.register(unnamed(1)), id(1));
}

#[test]
fn repeated_registration_gets_the_same_id() {
    let mut cluster = ControllerCluster::of(2);
    let start = Registration { incarnation: 5, ..registration(2) };
    cluster.register(start.clone());
    let epoch = cluster.epoch(2);
    let index = cluster.image.index();
    cluster.register(start);
    assert_eq!((cluster.epoch(2), cluster.image.index()), (epoch, index));
    cluster.register(Registration { incarnation: 6, ..registration(2) });
    assert!(cluster.epoch(2) > epoch);
}

#[test]
fn sole_broker_leads_again_in_a_new_epoch() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(new_topic("t", 4, 1));
    cluster.register(registration(1));
    for index in 0..4 {
        let partition = cluster.partition(index);
        assert_eq!((partition.leader, partition.leader_epoch), (id(1), LeaderEpoch::new(1)));
        assert_eq!(partition.partition_epoch, PartitionEpoch::new(1));
    }
}

#[test]
fn restart_ends_leaderships() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let before = cluster.partition(0).leader_epoch;
    cluster.register(registration(2));
    cluster.check(3, &[1, 3], &[]);
    assert!(cluster.partition(0).leader_epoch > before);
    assert!(cluster.image.broker(id(2)).unwrap().fenced);
    // The preferred replica leads again once it is in sync.
    cluster.unfence(2, &[]);
    cluster.propose(&[1, 2, 3], &[]).unwrap();
    cluster.check(2, &[1, 2, 3], &[]);
}

#[test]
fn requests_of_an_earlier_start_are_refused() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let broker = id(2);
    let broker_epoch = cluster.epoch(2);
    cluster.register(registration(2));
    let requests = [
        ControllerRequest::ChangeFence { broker, broker_epoch, fenced: false, replicas: vec![] },
        ControllerRequest::StopBroker { broker, broker_epoch },
        ControllerRequest::RegisterDirectory { broker, broker_epoch, directory: directory(9) },
        ControllerRequest::AssignDirectories { broker, broker_epoch, replicas: vec![] },
        ControllerRequest::ChangeIsr { leader: broker, broker_epoch, changes: vec![] },
    ];
    for request in requests {
        let refusal = cluster.submit(&request).unwrap_err();
        assert!(matches!(refusal, Refusal::BrokerEpoch { .. }), "{request:?}: {refusal}");
    }
    let unknown = ControllerRequest::StopBroker { broker: id(9), broker_epoch };
    assert!(matches!(cluster.submit(&unknown), Err(Refusal::UnknownBroker { .. })));
}

#[test]
fn absent_disk_stays_known() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let directories = vec![RegisteredDirectory::new(directory(9))];
    cluster.register(Registration { directories, ..registration(2) });
    cluster.unfence(2, &[]);
    let broker = cluster.image.broker(id(2)).unwrap();
    assert_eq!(broker.directories, [directory(9), directory(2)]);
    assert_eq!(broker.offline, [directory(2)]);
    // Its replica cannot lead, although the broker is online.
    cluster.fence(3);
    cluster.fence(1);
    cluster.check(-1, &[1], &[3]);
}

#[test]
fn directory_is_assigned_once() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(new_topic("t", 3, 1));
    let second = directory(2);
    let broker = id(1);
    let broker_epoch = cluster.epoch(1);
    let request = ControllerRequest::RegisterDirectory { broker, broker_epoch, directory: second };
    cluster.submit(&request).unwrap();
    let mut assign = |index: i32, directory| {
        let replicas = vec![cluster.created(index, directory)];
        let request = ControllerRequest::AssignDirectories { broker, broker_epoch, replicas };
        match cluster.submit(&request).unwrap() {
            ControllerResponse::Each { mut results } => results.pop().unwrap(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(assign(0, second), Ok(()));
    assert_eq!(assign(0, second), Ok(()), "an equal report changes nothing");
    assert!(matches!(assign(0, directory(1)), Err(Refusal::DirectoryTaken { .. })));
    assert!(matches!(assign(1, directory(9)), Err(Refusal::UnknownDirectory { .. })));
    assert!(matches!(assign(7, second), Err(Refusal::UnknownPartition { .. })));
}

#[test]
fn stopping_broker_hands_over() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let stop = |cluster: &mut ControllerCluster, broker: i32| {
        let broker_epoch = cluster.epoch(broker);
        let broker = id(broker);
        cluster.submit(&ControllerRequest::StopBroker { broker, broker_epoch }).unwrap()
    };
    assert_eq!(stop(&mut cluster, 2), ControllerResponse::Stopping { leaderships: 0 });
    cluster.check(3, &[1, 3], &[]);
    assert!(cluster.propose(&[1, 2, 3], &[]).is_err(), "it is registered only once");
    // Without broker 3 the ISR would fall below the minimum, so it remains a member until it has
    // stopped.
    assert_eq!(stop(&mut cluster, 3), ControllerResponse::Stopping { leaderships: 0 });
    cluster.check(1, &[1, 3], &[]);
    assert_eq!(stop(&mut cluster, 1), ControllerResponse::Stopping { leaderships: 1 });
    // A restart ends the shutdown.
    cluster.register(registration(2));
    assert!(!cluster.image.broker(id(2)).unwrap().stopping);
}

#[test]
fn failing_disk_moves_its_replicas() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let report =
        |cluster: &mut ControllerCluster, broker: i32, offline: &[i32], troubled: &[i32]| {
            let list = |numbers: &[i32]| numbers.iter().copied().map(directory).collect();
            let request = ControllerRequest::ReportDirectories {
                broker: id(broker),
                broker_epoch: cluster.epoch(broker),
                offline: list(offline),
                troubled: list(troubled),
            };
            cluster.submit(&request).map(drop)
        };
    assert!(report(&mut cluster, 2, &[], &[9]).is_err(), "the directory is unknown");
    report(&mut cluster, 2, &[], &[2]).unwrap();
    cluster.check(3, &[1, 3], &[]);
    assert!(cluster.propose(&[1, 2, 3], &[]).is_err());
    // The ISR does not fall below the minimum.
    report(&mut cluster, 3, &[], &[3]).unwrap();
    cluster.check(1, &[1, 3], &[]);
    report(&mut cluster, 2, &[], &[]).unwrap();
    cluster.propose(&[1, 2, 3], &[]).unwrap();
    cluster.check(2, &[1, 2], &[]);
    report(&mut cluster, 3, &[], &[]).unwrap();
    cluster.propose(&[1, 2, 3], &[]).unwrap();
    cluster.check(2, &[1, 2, 3], &[]);
    // A replica in an offline directory is treated like one on a fenced broker.
    report(&mut cluster, 2, &[2], &[]).unwrap();
    cluster.check(3, &[1, 3], &[]);
}

/// An image as written by release 0.1.0.
fn version_1() -> ControllerCluster {
    let mut cluster = ControllerCluster::of(0);
    let created = ClusterCreated {
        cluster: registration(1).cluster,
        metadata_version: 1,
        controller: BrokerId::NONE,
    };
    let replica = Replica { broker: id(1), directory: directory(1) };
    let topic = TopicCreated {
        topic: topic_partition(0).topic,
        name: TopicName::new("t").unwrap(),
        internal: false,
        configs: Configs::default(),
        partitions: vec![Arc::new(Partition::new(PartitionIndex::new(0), vec![replica]))],
        factor: None,
        created: None,
        trashed: None,
        first_leader_epoch: LeaderEpoch::FIRST,
    };
    let registered = BrokerRegistered {
        broker: id(1),
        epoch: BrokerEpoch::new(1),
        endpoints: Vec::new(),
        rack: None,
        release: "0.1.0".to_owned(),
        directories: vec![directory(1)],
        fenced: false,
        incarnation: 0,
        metadata_version_max: 1,
        marks: Vec::new(),
        offline: Vec::new(),
        troubled: Vec::new(),
        stopping: false,
        older_copies: Vec::new(),
    };
    let records = [created.into(), registered.into(), topic.into()];
    let index = cluster.image.index().next();
    cluster.image = cluster.image.with_entry(index, cluster.image.term(), &records).unwrap();
    cluster
}

#[test]
fn first_start_of_this_release_raises_the_version() {
    let mut cluster = version_1();
    cluster.register(registration(1));
    let image = &cluster.image;
    assert_eq!((image.metadata_version(), image.controller()), (METADATA_VERSION_MIN, id(1)));
    let configs = &image.topic_named("t").unwrap().configs;
    assert_eq!(configs.get("min.insync.replicas").unwrap(), "1");
    cluster.check(1, &[1], &[]);
    assert_eq!(cluster.partition(0).leader_epoch, LeaderEpoch::new(1));
}
