//! The stored replication factor of a topic, and the `min.insync.replicas` that follows it.

use super::moves::start;
use super::{ControllerCluster, id, new_topic, registration, restored, topic_partition};
use crate::controller::{MoveAction, NewTopic, Refusal, SettingChange, TopicChange};
use crate::metadata::moves::MoveReason;
use crate::request::ControllerRequest;

const MINIMUM: &str = "min.insync.replicas";

impl ControllerCluster {
    /// Checks the factor of the first topic and its minimum in force.
    #[track_caller]
    fn check_factor(&self, factor: usize, minimum: usize) {
        let topic = self.image.topic(topic_partition(0).topic).unwrap();
        assert_eq!((topic.replication_factor(), topic.insync_replicas_min()), (factor, minimum));
    }

    fn change_factor(&mut self, factor: Option<i16>) -> Result<(), Refusal> {
        let change = TopicChange { replication_factor: factor, ..unchanged() };
        self.submit(&ControllerRequest::ChangeFactor { change, validate_only: false }).map(drop)
    }

    fn alter_at_once(&mut self, change: TopicChange) {
        let request =
            ControllerRequest::AlterTopics { changes: vec![change], validate_only: false };
        self.submit(&request).unwrap();
    }

    fn wanted_factor(&self, name: &str) -> usize {
        self.rules.wanted_factor(&self.image, self.image.topic_named(name).unwrap())
    }

    fn add_brokers(&mut self, brokers: &[i32]) {
        for broker in brokers {
            self.register(registration(*broker));
            self.unfence(*broker, &[]);
        }
    }
}

fn unchanged() -> TopicChange {
    TopicChange { name: "t".to_owned(), ..TopicChange::default() }
}

fn with_defaults(name: &str) -> NewTopic {
    NewTopic { replication_factor: None, ..new_topic(name, 2, 1) }
}

#[test]
fn only_topics_with_defaults_follow_the_cluster() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(with_defaults("automatic"));
    cluster.create(new_topic("t", 1, 1));
    let configs = vec![(MINIMUM.to_owned(), "1".to_owned())];
    cluster.create(NewTopic { configs, ..with_defaults("minimum") });
    cluster.add_brokers(&[2, 3, 4]);
    assert_eq!(["automatic", "t", "minimum"].map(|it| cluster.wanted_factor(it)), [3, 1, 1]);
    cluster.change_factor(None).unwrap();
    assert_eq!(cluster.wanted_factor("t"), 3);
    assert_eq!(restored(&cluster.image), cluster.image);
}

#[test]
fn minimum_rises_when_all_partitions_have_grown() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(with_defaults("t"));
    cluster.add_brokers(&[2, 3]);
    for (index, to, factor, minimum) in
        [(0, &[1, 2][..], 2, 1), (0, &[1, 2, 3], 3, 1), (1, &[1, 3], 3, 1), (1, &[1, 3, 2], 3, 2)]
    {
        cluster.order(index, start(to, MoveReason::Grow)).unwrap();
        cluster.check_factor(factor, 1);
        cluster.complete_move(index);
        cluster.check_factor(factor, minimum);
    }
    assert!(cluster.image.topic_named("t").unwrap().is_automatic());
}

#[test]
fn unset_minimum_rises_with_a_fixed_factor() {
    for (configs, minimum) in [(&[][..], 2), (&[(MINIMUM, "1")][..], 1)] {
        let mut cluster = ControllerCluster::with_lists(&[&[2]], configs);
        cluster.change_factor(Some(3)).unwrap();
        cluster.check_factor(3, 1);
        cluster.complete_move(0);
        cluster.check_factor(3, minimum);
    }
}

#[test]
fn higher_factor_starts_moves_and_delays_the_minimum() {
    let mut cluster = ControllerCluster::with_lists(&[&[2], &[3]], &[(MINIMUM, "2")]);
    cluster.change_factor(Some(3)).unwrap();
    let started = cluster.image.clone();
    cluster.change_factor(Some(3)).unwrap();
    assert_eq!(cluster.image, started);
    cluster.complete_move(0);
    cluster.check_factor(3, 1);
    cluster.complete_move(1);
    cluster.check_factor(3, 2);
    assert!(!cluster.partition(0).pinned);
    assert!(matches!(cluster.change_factor(Some(6)), Err(Refusal::ReplicationFactor { .. })));
}

#[test]
fn one_request_finishes_a_move_and_raises_the_minimum() {
    let mut cluster = ControllerCluster::with_lists(&[&[2, 3, 4]], &[(MINIMUM, "2")]);
    cluster.fence(4);
    cluster.move_to(0, &[5, 4]);
    cluster.assign(5, &[0]);
    cluster.propose(&[2, 3, 5], &[]).unwrap();
    let configs = vec![(MINIMUM.to_owned(), Some("3".to_owned()).into())];
    cluster.alter_at_once(TopicChange { replication_factor: Some(3), configs, ..unchanged() });
    assert_eq!(cluster.brokers_of(0), [5, 4, 2]);
    cluster.check_factor(3, 3);
}

#[test]
fn cancelled_moves_restore_the_factor() {
    let mut cluster = ControllerCluster::with_lists(&[&[2]], &[]);
    cluster.change_factor(Some(3)).unwrap();
    cluster.order(0, MoveAction::Cancel).unwrap();
    cluster.check_factor(1, 1);
    assert_eq!(cluster.brokers_of(0), [2]);
}

#[test]
fn cancelled_move_of_a_short_list_keeps_the_factor() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(with_defaults("t"));
    cluster.add_brokers(&[2, 3]);
    cluster.order(0, start(&[1, 2], MoveReason::Grow)).unwrap();
    cluster.move_to(1, &[1, 3]);
    assert_eq!(cluster.order(1, MoveAction::Cancel), Ok(true));
    cluster.check_factor(2, 1);
    assert_eq!(cluster.wanted_factor("t"), 3);
}

#[test]
fn cancelled_manual_move_keeps_factor_and_minimum() {
    for to in [&[5][..], &[5, 3], &[2, 3, 4, 5]] {
        let mut cluster = ControllerCluster::with_lists(&[&[2, 3, 4]], &[]);
        cluster.change_factor(None).unwrap();
        let before = cluster.image.topic_named("t").unwrap().clone();
        cluster.move_to(0, to);
        cluster.check_factor(3, 2);
        cluster.order(0, MoveAction::Cancel).unwrap();
        let after = cluster.image.topic_named("t").unwrap();
        assert_eq!((after.factor, &after.configs), (before.factor, &before.configs), "{to:?}");
        assert!(after.is_automatic());
    }
}

#[test]
fn cancellation_after_a_removal_lowers_nothing() {
    let mut cluster = ControllerCluster::with_lists(&[&[2, 3, 4]], &[]);
    cluster.move_to(0, &[2, 5, 1]);
    cluster.remove_fenced(3);
    cluster.order(0, MoveAction::Cancel).unwrap();
    assert_eq!(cluster.brokers_of(0), [2, 4]);
    cluster.check_factor(3, 2);

    cluster.move_to(0, &[2, 5, 1]);
    cluster.remove_fenced(4);
    let refusal = cluster.order(0, MoveAction::Cancel).unwrap_err();
    assert!(refusal.to_string().contains("min.insync.replicas is 2"), "{refusal}");
    cluster.check_factor(3, 2);
}

#[test]
fn lower_factor_waits_for_a_leader_and_keeps_it() {
    let mut cluster = ControllerCluster::with_lists(&[&[2, 3, 4]], &[]);
    for broker in [2, 3, 4] {
        cluster.fence(broker);
    }
    cluster.change_factor(Some(1)).unwrap();
    assert_eq!(cluster.brokers_of(0), [2, 3, 4]);
    cluster.unfence(4, &[]);
    assert!(cluster.finish_move(0));
    cluster.check(4, &[4], &[]);
    cluster.check_factor(1, 1);
}

#[test]
fn manual_moves_set_the_factor_to_the_shortest_list() {
    let mut cluster = ControllerCluster::with_lists(&[&[2, 3, 4], &[3, 4, 5]], &[]);
    cluster.move_to(0, &[2, 3, 4, 5]);
    cluster.move_to(1, &[2, 3, 4, 5]);
    cluster.complete_move(0);
    cluster.check_factor(3, 2);
    cluster.complete_move(1);
    cluster.check_factor(4, 2);
    cluster.move_to(1, &[3, 4]);
    cluster.check_factor(2, 2);
    cluster.move_to(1, &[1]);
    cluster.check_factor(2, 2);
    cluster.complete_move(1);
    cluster.check_factor(1, 1);
}

#[test]
fn minimum_never_exceeds_a_list_of_a_move() {
    let mut cluster = ControllerCluster::with_lists(&[&[2, 3]], &[]);
    cluster.move_to(0, &[2, 3, 4]);
    cluster.propose(&[2, 3, 4], &[]).unwrap();
    let configs = vec![(MINIMUM.to_owned(), SettingChange::Set { value: "3".to_owned() })];
    cluster.alter_at_once(TopicChange { configs, ..unchanged() });
    cluster.check_factor(2, 2);
    assert!(cluster.finish_move(0));
    cluster.check_factor(3, 3);
}

#[test]
fn partitions_added_during_a_move_get_the_factor() {
    let mut cluster = ControllerCluster::with_lists(&[&[2, 3]], &[]);
    cluster.move_to(0, &[4, 5]);
    cluster.alter_at_once(TopicChange { partitions: Some(2), ..unchanged() });
    assert_eq!(cluster.brokers_of(1).len(), 2);
}

#[test]
fn earlier_request_for_a_factor_respects_moves() {
    let mut cluster = ControllerCluster::with_lists(&[&[2, 3]], &[]);
    cluster.move_to(0, &[4, 5]);
    cluster.alter_at_once(TopicChange { replication_factor: Some(3), ..unchanged() });
    assert!(cluster.partition(0).target().eq([4, 5, 2].map(id)));
}

#[test]
fn move_fixes_the_durability_of_a_single_replica() {
    let mut cluster = ControllerCluster::with_lists(&[&[2]], &[]);
    let is_stored = |it: &ControllerCluster| {
        it.image.topic_named("t").is_some_and(|topic| topic.configs.contains_key("durability"))
    };
    assert!(!is_stored(&cluster));
    cluster.move_to(0, &[3]);
    assert!(is_stored(&cluster));
    let configs = vec![("durability".to_owned(), SettingChange::Reset)];
    cluster.alter_at_once(TopicChange { configs, ..unchanged() });
    assert!(is_stored(&cluster));
    cluster.alter_at_once(TopicChange { replaces_configs: true, ..unchanged() });
    assert!(is_stored(&cluster));
}

#[test]
fn factor_outlasts_the_removal_of_a_broker() {
    let mut cluster = ControllerCluster::with_partition(&[(MINIMUM, "3")]);
    cluster.fence(3);
    cluster.submit(&ControllerRequest::RemoveBroker { broker: id(3), accept_loss: false }).unwrap();
    cluster.alter_at_once(TopicChange { partitions: Some(2), ..unchanged() });
    cluster.check_factor(3, 2);
    assert_eq!(cluster.brokers_of(1).len(), 2);
}
