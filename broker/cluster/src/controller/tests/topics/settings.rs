//! Settings of topics: the values in force, the values that count as set, and those of old
//! metadata.

use thalweg_config::TopicOverrides;

use super::*;
use crate::controller::{OFFSETS_TOPIC, TopicSettings, configs};
use crate::metadata::record::QUORUM_SINCE;

const MINIMUM: &str = "min.insync.replicas";

fn text<'a>(entries: impl IntoIterator<Item = (&'a String, &'a String)>) -> String {
    let entries: Vec<_> =
        entries.into_iter().map(|(key, value)| format!("{key}={value}")).collect();
    entries.join(" ")
}

impl ControllerCluster {
    /// A migrated cluster whose only topic has these entries from release 0.1.0.
    fn with_old_settings(replicas: i16, entries: &[(&str, &str)]) -> Self {
        let mut cluster = Self::of(3);
        cluster.create(new_topic("t", 1, replicas));
        let stored = entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let topic = cluster.image.topics().next().unwrap();
        let record = configs::record(topic, &stored.collect()).unwrap();
        cluster.image.replay(&record).unwrap();
        cluster.store_in_version(QUORUM_SINCE);
        cluster.migrate();
        cluster
    }

    fn add_live_broker(&mut self, broker: i32) {
        self.register(registration(broker));
        self.unfence(broker, &[]);
    }

    fn default_minimum(&mut self, minimum: &str) {
        self.rules.topic_defaults = TopicOverrides::from_entries([(MINIMUM, minimum)]).unwrap();
    }

    fn replicate(&mut self, factor: i16) -> Result<(), Refusal> {
        alter(self, TopicChange { replication_factor: Some(factor), ..change(None, &[]) })
    }

    /// The minimum in force of the only topic.
    fn minimum_in_force(&self) -> usize {
        self.image.topics().next().unwrap().insync_replicas_min()
    }

    /// The settings of the only topic that count as set.
    fn own_settings(&self) -> String {
        let topic = self.image.topics().next().unwrap();
        text(TopicSettings::of(topic, &self.rules.topic_defaults).sources.own.iter())
    }

    fn stored_settings(&self) -> String {
        text(self.image.topics().next().unwrap().configs.iter())
    }
}

/// Pins the entries that `docs/formats/disk-format.md` describes.
#[test]
fn stored_form_of_settings() {
    let cluster = ControllerCluster::with_partition(&[(MINIMUM, "+5"), ("preallocate", "FALSE")]);
    assert_eq!(
        cluster.stored_settings(),
        "durability=synced durability:default=synced min.insync.replicas=3 min.insync.replicas:set=+5 \
         preallocate=FALSE"
    );
}

#[test]
fn value_that_equals_the_default_counts_as_set() {
    let mut cluster =
        ControllerCluster::with_partition(&[(MINIMUM, "2"), ("durability", "synced")]);
    assert_eq!(cluster.own_settings(), "durability=synced min.insync.replicas=2");
    alter(&mut cluster, change(None, &[(MINIMUM, None), ("durability", None)])).unwrap();
    assert_eq!((cluster.own_settings().as_str(), cluster.minimum_in_force()), ("", 2));
}

#[test]
fn kept_default_never_counts_as_set() {
    let mut cluster = ControllerCluster::of(3);
    cluster.create(new_topic("t", 1, 1));
    cluster.replicate(3).unwrap();
    cluster.default_minimum("3");
    alter(&mut cluster, change(None, &[("retention.ms", Some("5"))])).unwrap();
    assert_eq!(
        (cluster.own_settings().as_str(), cluster.minimum_in_force()),
        ("retention.ms=5", 1)
    );
    alter(&mut cluster, change(None, &[(MINIMUM, None)])).unwrap();
    assert_eq!(
        (cluster.own_settings().as_str(), cluster.minimum_in_force()),
        ("retention.ms=5", 3)
    );
}

#[test]
fn minimum_in_force_follows_the_number_of_replicas() {
    for is_default in [false, true] {
        let mut cluster = ControllerCluster::of(4);
        if is_default {
            cluster.default_minimum("3");
            cluster.create(new_topic("t", 1, 1));
        } else {
            cluster.create(with_config(MINIMUM, "3"));
        }
        assert_eq!(cluster.minimum_in_force(), 1);
        for (factor, minimum) in [(2, 2), (4, 3), (1, 1), (3, 3)] {
            cluster.replicate(factor).unwrap();
            assert_eq!(cluster.minimum_in_force(), minimum, "with {factor} replicas");
        }
        assert_eq!(cluster.own_settings(), if is_default { "" } else { "min.insync.replicas=3" });
    }
}

/// With a lower minimum the leader commits records without the eligible replica, which must then
/// not be elected.
#[test]
fn removal_of_a_broker_lowers_the_minimum_safely() {
    let mut cluster = ControllerCluster::with_partition(&[(MINIMUM, "3")]);
    cluster.fence(3);
    cluster.check(2, &[1, 2], &[3]);
    let request = ControllerRequest::RemoveBroker { broker: id(3), accept_loss: false };
    cluster.submit(&request).unwrap();
    assert_eq!(cluster.minimum_in_force(), 2);
    cluster.check(2, &[1, 2], &[]);
    cluster.add_live_broker(4);
    cluster.replicate(3).unwrap();
    assert_eq!(cluster.minimum_in_force(), 3);
}

#[test]
fn fewer_replicas_leave_only_complete_ones_electable() {
    let mut cluster = ControllerCluster::with_partition(&[(MINIMUM, "3")]);
    cluster.fence(3);
    cluster.fence(1);
    cluster.check(2, &[2], &[1, 3]);
    // One replica is still too few to commit, so the other one that remains lacks nothing.
    cluster.replicate(2).unwrap();
    assert_eq!((cluster.minimum_in_force(), cluster.partition(0).eligible.len()), (2, 1));
    cluster.replicate(1).unwrap();
    assert_eq!(cluster.minimum_in_force(), 1);
    cluster.check(2, &[2], &[]);
}

#[test]
fn flush_messages_makes_replicas_sync() {
    let mut cluster =
        ControllerCluster::with_partition(&[("flush.messages", "9223372036854775807")]);
    assert!(cluster.stored_settings().starts_with("durability=replicated "));
    alter(&mut cluster, change(None, &[("flush.messages", Some("10000"))])).unwrap();
    assert!(cluster.stored_settings().starts_with("durability=synced "));
    assert!(cluster.partition(0).awaits_sync);
    assert_eq!(cluster.own_settings(), "flush.messages=10000");
}

#[test]
fn groups_get_the_default_minimum_as_replicas_catch_up() {
    let mut cluster = ControllerCluster::of(1);
    cluster.default_minimum("3");
    cluster.create(NewTopic { internal: true, ..new_topic(OFFSETS_TOPIC, 1, 1) });
    cluster.add_live_broker(2);
    cluster.add_live_broker(3);
    assert_eq!(cluster.minimum_in_force(), 1);
    cluster.propose(&[1, 2], &[]).unwrap();
    assert_eq!(cluster.minimum_in_force(), 2);
    cluster.propose(&[1, 2, 3], &[]).unwrap();
    assert_eq!(cluster.minimum_in_force(), 3);
}

#[test]
fn validation_begins_only_with_the_built_in_registry() {
    const VALIDATION: &str = "confluent.value.schema.validation";
    let mut cluster = ControllerCluster::of(1);
    cluster.rules.has_other_registry = true;
    let refused = create(&mut cluster, with_config(VALIDATION, "true")).unwrap_err();
    assert!(refused.to_string().contains("remove schema_registry.url"), "{refused}");
    create(&mut cluster, with_config(VALIDATION, "false")).unwrap();

    cluster.rules.has_other_registry = false;
    cluster.create(with_config(VALIDATION, "true"));
    cluster.create(new_topic("_schemas", 1, 1));
    // The way out of an outage stays open.
    alter(&mut cluster, change(None, &[("schema.validation.action", Some("count"))])).unwrap();
    alter(&mut cluster, change(None, &[(VALIDATION, None)])).unwrap();
    let refused = alter(&mut cluster, change(None, &[(VALIDATION, Some("true"))])).unwrap_err();
    assert!(refused.to_string().contains("belongs to another registry"), "{refused}");
}

#[test]
fn old_value_counts_as_set_unless_it_is_the_default() {
    let stored = [("durability", "replicated"), (MINIMUM, "2"), ("preallocate", "false")];
    let mut cluster = ControllerCluster::with_old_settings(3, &stored);
    assert_eq!(cluster.own_settings(), "durability=replicated preallocate=false");
    alter(&mut cluster, change(None, &[(MINIMUM, Some("2"))])).unwrap();
    assert_eq!(
        cluster.own_settings(),
        "durability=replicated min.insync.replicas=2 preallocate=false"
    );
}

#[test]
fn flush_messages_from_before_the_upgrade_can_be_reset() {
    let never = Some("9223372036854775807");
    for is_set_again in [false, true] {
        let stored = [("durability", "replicated"), (MINIMUM, "2")];
        let mut cluster = ControllerCluster::with_old_settings(3, &stored);
        if is_set_again {
            alter(&mut cluster, change(None, &[("flush.messages", never)])).unwrap();
            assert_eq!(cluster.own_settings(), "flush.messages=9223372036854775807");
        }
        alter(&mut cluster, change(None, &[("flush.messages", None)])).unwrap();
        assert!(cluster.stored_settings().starts_with("durability=synced "));
    }
}

/// Release 0.1.0 kept the minimum when it removed a broker.
#[test]
fn migration_limits_a_minimum_above_the_replicas() {
    let stored = [("durability", "synced"), (MINIMUM, "2")];
    let cluster = ControllerCluster::with_old_settings(1, &stored);
    assert_eq!(cluster.minimum_in_force(), 1);
    assert_eq!(cluster.own_settings(), "durability=synced min.insync.replicas=2");
}

#[test]
fn groups_go_on_when_their_topic_is_altered_while_it_grows() {
    let mut cluster = ControllerCluster::of(1);
    cluster.default_minimum("2");
    cluster.create(NewTopic { internal: true, ..new_topic(OFFSETS_TOPIC, 1, 1) });
    cluster.add_live_broker(2);
    let segments = change(None, &[("segment.ms", Some("5000"))]);
    alter(&mut cluster, TopicChange { name: OFFSETS_TOPIC.to_owned(), ..segments }).unwrap();
    assert_eq!(cluster.minimum_in_force(), 1);
    cluster.propose(&[1, 2], &[]).unwrap();
    assert_eq!(cluster.minimum_in_force(), 2);
}
