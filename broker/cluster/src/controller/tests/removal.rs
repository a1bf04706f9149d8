//! Removal of brokers that never come back.

use super::*;
use crate::controller::{BrokerRemoval, OFFSETS_TOPIC};

impl ControllerCluster {
    fn remove(&mut self, broker: i32, accept_loss: bool) -> Result<BrokerRemoval, Refusal> {
        let request = ControllerRequest::RemoveBroker { broker: id(broker), accept_loss };
        match self.submit(&request)? {
            ControllerResponse::BrokerRemoved { removal } => Ok(removal),
            other => panic!("{other:?}"),
        }
    }
}

fn done(replaced: u32, not_replaced: u32) -> BrokerRemoval {
    BrokerRemoval { is_done: true, replaced, not_replaced, last_copies: Vec::new() }
}

#[test]
fn only_dead_brokers_are_removed() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let refusal = cluster.remove(3, true).unwrap_err();
    assert!(matches!(refusal, Refusal::LiveBroker { .. }), "{refusal}");
    assert!(matches!(cluster.remove(9, true), Err(Refusal::UnknownBroker { .. })));
    cluster.fence(1);
    let controller = cluster.remove(1, true).unwrap_err();
    assert!(matches!(controller, Refusal::LiveBroker { .. }), "it answers: {controller}");
}

#[test]
fn replicas_of_a_removed_broker_move() {
    let mut cluster = ControllerCluster::of(4);
    cluster.create(new_topic("t", 12, 3));
    let held = cluster.image.partitions().filter(|(_, one)| one.replica(id(3)).is_some()).count();
    let before = cluster.image.clone();
    cluster.fence(3);
    assert_eq!(cluster.remove(3, false), Ok(done(u32::try_from(held).unwrap(), 0)));
    assert!(held > 0 && cluster.image.broker(id(3)).is_none());
    for (topic, partition) in cluster.image.partitions() {
        let old = &before.topic(topic.id).unwrap().partitions;
        let old = old.iter().find(|it| it.index == partition.index).unwrap();
        let old: Vec<_> = old.brokers().collect();
        let new: Vec<_> = partition.brokers().collect();
        assert_eq!((new.len(), new.contains(&id(3))), (3, false), "{partition:?}");
        let moved = old.iter().zip(&new).filter(|(old, new)| old != new);
        assert!(moved.clone().all(|(old, _)| *old == id(3)), "{old:?} {new:?}");
        // A new replica is empty.
        assert!(moved.map(|(_, new)| new).all(|new| !partition.isr.contains(new)));
        assert!(partition.isr.contains(&partition.leader));
    }
    assert_eq!(cluster.remove(3, false), Ok(done(0, 0)), "a repeated request");
}

#[test]
fn removal_without_another_broker_leaves_fewer_replicas() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.fence(2);
    let epoch = cluster.partition(0).leader_epoch;
    assert_eq!(cluster.remove(2, false), Ok(done(0, 1)));
    assert_eq!(cluster.partition(0).brokers().collect::<Vec<_>>(), ids(&[1, 3]));
    cluster.check(3, &[1, 3], &[]);
    assert!(cluster.partition(0).leader_epoch > epoch, "its late fetches no longer count");
}

#[test]
fn last_copy_is_given_up_only_on_request() {
    let mut cluster = ControllerCluster::of(3);
    cluster.create(new_topic("t", 3, 1));
    let held = |cluster: &ControllerCluster, broker: i32| -> Vec<TopicPartition> {
        (0..3)
            .map(topic_partition)
            .filter(|topic_partition| {
                cluster.partition(topic_partition.partition.get()).leader == id(broker)
            })
            .collect()
    };
    let lost = held(&cluster, 3);
    assert_eq!(lost.len(), 1);
    cluster.fence(3);
    let index = cluster.image.index();
    let refused = BrokerRemoval { last_copies: lost.clone(), ..BrokerRemoval::default() };
    assert_eq!(cluster.remove(3, false), Ok(refused));
    assert_eq!(cluster.image.index(), index, "nothing has changed");
    let removal = BrokerRemoval { last_copies: lost.clone(), ..done(1, 0) };
    assert_eq!(cluster.remove(3, true), Ok(removal));
    let partition = cluster.partition(lost[0].partition.get());
    assert!([1, 2].map(id).contains(&partition.leader), "{partition:?}");
    assert_eq!((partition.replicas.len(), partition.unclean_epoch), (1, partition.leader_epoch));
    assert_eq!(partition.replicas[0].directory, DirectoryId::NONE, "it begins empty");
}

#[test]
fn incomplete_copy_continues_on_request() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.propose(&[2], &[1, 3]).unwrap();
    cluster.fence(2);
    cluster.check(-1, &[2], &[]);
    assert_eq!(cluster.remove(2, false).unwrap().last_copies, [topic_partition(0)]);
    assert!(cluster.remove(2, true).unwrap().is_done);
    cluster.check(1, &[1], &[]);
    assert_eq!(cluster.partition(0).unclean_epoch, cluster.partition(0).leader_epoch);
}

/// All brokers have lost power, and one of three does not return. The partition waits for its
/// report.
#[test]
fn unclean_replica_may_have_the_last_records() {
    let mut cluster = ControllerCluster::with_partition(&[("durability", "replicated")]);
    for broker in [2, 3, 1] {
        let mut lost = registration(broker);
        lost.directories[0].is_intact = false;
        cluster.register(lost);
    }
    cluster.check(-1, &[], &[]);
    cluster.unfence(1, &[report(0, 7)]);
    cluster.unfence(2, &[report(0, 9)]);
    cluster.check(-1, &[], &[]);
    assert_eq!(cluster.remove(3, false).unwrap().last_copies, [topic_partition(0)]);
    assert!(cluster.remove(3, true).unwrap().is_done);
    cluster.check(2, &[2], &[]);
}

/// The others may return with records.
#[test]
fn partition_waits_for_its_offline_replicas() {
    let mut cluster = ControllerCluster::of(4);
    let replicas = vec![(PartitionIndex::new(0), ids(&[2, 3]))];
    cluster.create(NewTopic { name: "t".to_owned(), replicas, ..NewTopic::default() });
    cluster.propose(&[2], &[3]).unwrap();
    cluster.fence(3);
    cluster.fence(2);
    assert!(cluster.remove(2, true).unwrap().is_done);
    cluster.check(-1, &[], &[]);
    assert!(cluster.partition(0).replica(id(3)).is_some());
}

#[test]
fn removed_broker_returns_only_as_a_new_one() {
    let mut cluster = ControllerCluster::of(3);
    cluster.fence(3);
    cluster.remove(3, false).unwrap();
    let request = ControllerRequest::Register { registration: registration(3) };
    let refusal = cluster.submit(&request).unwrap_err();
    assert!(matches!(refusal, Refusal::RemovedBroker { .. }), "{refusal}");
    let text = refusal.to_string();
    assert!(text.contains("empty data folder") && text.contains("--join"), "{text}");
    let blank = |broker: BrokerId| Registration {
        broker,
        directories: vec![RegisteredDirectory::new(directory(9 + broker.get().max(0)))],
        ..registration(1)
    };
    assert_eq!(cluster.register(blank(BrokerId::NONE)), id(4), "numbers are not reused");
    assert_eq!(cluster.register(blank(id(3))), id(3), "unless an operator wants it");
}

#[test]
fn snapshot_keeps_removed_brokers_and_the_choice() {
    let check = |image: &Image| {
        let records = image.to_records();
        let restored = Image::default().with_entry(image.index(), image.term(), &records);
        assert_eq!(restored.unwrap(), *image);
    };
    let mut cluster = ControllerCluster::of(5);
    cluster.fence(5);
    cluster.remove(5, false).unwrap();
    check(&cluster.image);
    let directories = vec![RegisteredDirectory::new(directory(9))];
    cluster.register(Registration { directories, ..registration(5) });
    cluster.fence(4);
    cluster.remove(4, false).unwrap();
    let brokers = ids(&[1, 2, 3]);
    cluster.submit(&ControllerRequest::ChooseVoters { brokers, accept_single: false }).unwrap();
    check(&cluster.image);
    assert!(cluster.image.broker(id(5)).is_some(), "another broker has its number");
}

#[test]
fn removal_ends_the_choice_of_voters() {
    let mut cluster = ControllerCluster::of(4);
    let brokers = ids(&[1, 2, 4]);
    cluster.submit(&ControllerRequest::ChooseVoters { brokers, accept_single: false }).unwrap();
    cluster.fence(3);
    cluster.remove(3, false).unwrap();
    assert_eq!(cluster.image.chosen_voters(), ids(&[1, 2, 4]));
    cluster.fence(4);
    cluster.remove(4, false).unwrap();
    assert!(cluster.image.chosen_voters().is_empty());
}

#[test]
fn offsets_topic_grows_again_after_a_removal() {
    let mut cluster = ControllerCluster::of(3);
    cluster.create(NewTopic { internal: true, ..new_topic(OFFSETS_TOPIC, 1, 3) });
    cluster.fence(3);
    assert_eq!(cluster.remove(3, false), Ok(done(0, 1)));
    cluster.register(registration(4));
    cluster.unfence(4, &[]);
    assert_eq!(cluster.partition(0).replicas.len(), 3);
}
