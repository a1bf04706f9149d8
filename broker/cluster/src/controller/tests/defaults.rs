//! The cluster's defaults for topics, and the brokers' reports of their own.

use thalweg_config::{Defaults, TopicConfig};
use thalweg_protocol::ErrorCode;

use super::*;
use crate::controller::{TopicSettings, plan_new_cluster};
use crate::metadata::cluster_settings::SettingEdit;

const RETENTION: &str = "topic_defaults.retention.ms";
const POLICY: &str = "topic_defaults.cleanup.policy";
const MINIMUM: &str = "topic_defaults.min.insync.replicas";
const DURABILITY: &str = "topic_defaults.durability";

impl ControllerCluster {
    pub(super) fn set_default(&mut self, name: &str, value: Option<&str>) -> Result<(), Refusal> {
        let name = name.to_owned();
        let value = value.map(str::to_owned);
        let edits = vec![SettingEdit { broker: BrokerId::NONE, name, value }];
        self.submit(&ControllerRequest::ChangeSettings { edits, validate_only: false }).map(drop)
    }

    pub(super) fn report_defaults(
        &mut self,
        broker: i32,
        entries: &[(&str, &str)],
    ) -> Result<(), Refusal> {
        let entries = entries.iter().chain(&[("auto_create_topics", "true")]).copied();
        let broker_epoch = self.epoch(broker);
        let defaults = Defaults::from_entries(entries);
        let broker = id(broker);
        let defaults = defaults.entries();
        self.submit(&ControllerRequest::ReportDefaults { broker, broker_epoch, defaults }).map(drop)
    }

    fn create_with(&mut self, name: &str, replicas: i16, key: &str, value: &str) {
        let configs = vec![(key.to_owned(), value.to_owned())];
        self.create(NewTopic { configs, ..new_topic(name, 1, replicas) });
    }

    /// The settings of a topic on a broker whose configuration has a retention of 2 s.
    fn applied_to(&self, topic: &str) -> TopicConfig {
        let own = Defaults::from_entries([(RETENTION, "2000")]);
        let defaults = self.image.settings().applied_defaults(&own);
        TopicSettings::sources(self.image.topic_named(topic).unwrap(), &defaults).resolve()
    }

    /// Restarts brokers 1 to 3 with these defaults, one after the other.
    fn report_on_all(&mut self, entries: &[(&str, &str)]) {
        (1..=3).for_each(|broker| self.report_defaults(broker, entries).unwrap());
    }

    /// The held defaults with their values.
    fn held(&self) -> String {
        let settings = self.image.settings();
        let of_cluster = settings.defaults(BrokerId::NONE).topics;
        let held = settings.held_defaults().into_iter();
        held.map(|key| format!("{key}={}", of_cluster[key])).collect::<Vec<_>>().join(" ")
    }

    fn minimum_of(&self, topic: &str) -> usize {
        self.image.topic_named(topic).unwrap().insync_replicas_min()
    }
}

#[test]
fn report_counts_until_it_is_replaced_or_its_broker_removed() {
    // Compaction ignores the retention, so no default is held.
    let mut cluster = ControllerCluster::with_partition(&[("cleanup.policy", "compact")]);
    for (broker, ms) in [(1, "2000"), (2, "-1"), (3, "9000")] {
        cluster.report_defaults(broker, &[(RETENTION, ms)]).unwrap();
    }
    assert_eq!(restored(&cluster.image), cluster.image);
    cluster.register(registration(2));
    cluster.fence(3);
    assert_eq!(cluster.applied_to("t").retention_ms, -1);
    cluster.report_defaults(2, &[(RETENTION, "2000")]).unwrap();
    cluster.unfence(2, &[]);
    assert_eq!(cluster.applied_to("t").retention_ms, 9_000);
    assert_eq!(cluster.image.settings().disagreements().len(), 1);
    cluster.submit(&ControllerRequest::RemoveBroker { broker: id(3), accept_loss: true }).unwrap();
    assert_eq!(cluster.applied_to("t").retention_ms, 2_000);
    assert_eq!(cluster.image.settings().disagreements(), []);
    cluster.report_defaults(2, &[]).unwrap();
    assert_eq!(cluster.applied_to("t").retention_ms, 604_800_000);
}

#[test]
fn defaults_that_keep_less_are_held_until_they_return() {
    const BYTES: &str = "topic_defaults.retention.bytes";
    const TOMBSTONES: &str = "topic_defaults.delete.retention.ms";
    let compact = (POLICY, "compact");
    let check = |former: &[(&str, &str)], new: &[(&str, &str)], expected: &str| {
        let mut cluster = ControllerCluster::with_partition(&[]);
        cluster.report_on_all(former);
        cluster.report_on_all(new);
        assert_eq!(cluster.held(), expected, "from {former:?} to {new:?}");
        assert_eq!(restored(&cluster.image), cluster.image);
        if !expected.is_empty() {
            cluster.report_on_all(former);
        }
        let settings = cluster.image.settings();
        assert_eq!(settings.defaults(BrokerId::NONE), Defaults::default(), "{former:?}");
        assert_eq!(settings.warnings_of_defaults(), [""; 0]);
    };
    check(&[(RETENTION, "-1")], &[], "retention.ms=-1");
    check(&[], &[(RETENTION, "9000"), (BYTES, "5")], "retention.bytes=-1 retention.ms=604800000");
    check(&[compact], &[], "cleanup.policy=compact");
    check(&[], &[compact], "cleanup.policy=delete");
    check(&[(POLICY, "")], &[], "cleanup.policy=");
    check(&[compact, (TOMBSTONES, "90000000")], &[compact], "delete.retention.ms=90000000");
    check(&[(RETENTION, "9000")], &[], "");
    check(&[], &[(POLICY, "")], "");
    check(&[(TOMBSTONES, "90000000"), (MINIMUM, "3")], &[], "");
}

#[test]
fn command_that_names_a_held_default_ends_its_hold() {
    for (value, expected) in [(None, 604_800_000), (Some("-1"), -1), (Some("5"), 5)] {
        let mut cluster = ControllerCluster::with_partition(&[]);
        cluster.report_on_all(&[(RETENTION, "-1")]);
        cluster.report_on_all(&[]);
        cluster.set_default(MINIMUM, Some("1")).unwrap();
        assert_eq!(cluster.applied_to("t").retention_ms, -1);
        cluster.set_default(RETENTION, value).unwrap();
        cluster.report_on_all(&[(DURABILITY, "synced")]);
        assert_eq!(cluster.applied_to("t").retention_ms, expected);
        assert_eq!(cluster.image.settings().warnings_of_defaults(), [""; 0]);
    }
}

#[test]
fn nothing_is_held_if_no_topic_follows_the_default() {
    let mut cluster = ControllerCluster::with_partition(&[("retention.ms", "5")]);
    cluster.report_on_all(&[(RETENTION, "-1")]);
    cluster.report_on_all(&[]);
    assert_eq!(cluster.held(), "");
}

#[test]
fn removal_of_the_last_broker_with_a_default_holds_it() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.report_defaults(3, &[(RETENTION, "-1")]).unwrap();
    cluster.report_defaults(1, &[]).unwrap();
    cluster.fence(3);
    cluster.submit(&ControllerRequest::RemoveBroker { broker: id(3), accept_loss: true }).unwrap();
    assert_eq!(cluster.held(), "retention.ms=-1");
}

#[test]
fn report_of_an_earlier_start_is_refused() {
    let mut cluster = ControllerCluster::of(2);
    let broker = id(2);
    let broker_epoch = cluster.epoch(2);
    let defaults = [].into();
    cluster.register(registration(2));
    let late =
        cluster.submit(&ControllerRequest::ReportDefaults { broker, broker_epoch, defaults });
    assert!(matches!(late, Err(Refusal::BrokerEpoch { .. })), "{late:?}");
}

#[test]
fn wrong_defaults_are_refused() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create_with("lagging", 1, "min.compaction.lag.ms", "500");
    cluster.set_default("topic_defaults.min.compaction.lag.ms", Some("100")).unwrap();
    let before = cluster.image.clone();
    for (name, value, expected) in [
        (RETENTION, "soon", "retention.ms cannot be \"soon\"; allowed is a time"),
        (RETENTION, &"9".repeat(200), "at most 100 bytes"),
        ("topic_defaults.retension.ms", "1", "did you mean \"retention.ms\"?"),
        ("topic_defaults.segment.jitter.ms", "1", "there is no default"),
        ("retention.ms", "1", "its default is topic_defaults.retention.ms"),
        ("auto_create_topics", "maybe", "true or false"),
        ("topic_defaults.max.compaction.lag.ms", "50", "min.compaction.lag.ms is 100"),
        ("topic_defaults.max.compaction.lag.ms", "200", "lagging"),
    ] {
        let refusal = cluster.set_default(name, Some(value)).unwrap_err();
        assert!(refusal.to_string().contains(expected), "{refusal}");
        assert_eq!(refusal.code(), ErrorCode::InvalidConfig);
    }
    assert_eq!(cluster.image, before);
}

#[test]
fn topics_follow_the_minimum_of_the_cluster() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.create_with("own", 3, "min.insync.replicas", "2");
    cluster.create(new_topic("single", 1, 1));
    let minimums =
        |cluster: &ControllerCluster| ["t", "own", "single"].map(|it| cluster.minimum_of(it));
    for (value, expected) in [(Some("3"), [3, 2, 1]), (Some("1"), [1, 2, 1]), (None, [2, 2, 1])] {
        cluster.set_default(MINIMUM, value).unwrap();
        assert_eq!(minimums(&cluster), expected, "{value:?}");
    }
    cluster.set_default(MINIMUM, Some("3")).unwrap();
    cluster.create(new_topic("new", 1, 3));
    assert_eq!(cluster.minimum_of("new"), 3);
}

/// Until their replicas have synced, a power loss may cost these partitions committed records.
#[test]
fn partitions_await_syncs_when_the_default_becomes_synced() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.create(new_topic("single", 1, 1));
    cluster.create_with("own", 3, "durability", "synced");
    let awaiting = |cluster: &ControllerCluster| {
        let topics = ["t", "single", "own"].map(|name| cluster.image.topic_named(name).unwrap());
        topics.map(|topic| topic.partitions[0].awaits_sync)
    };
    cluster.set_default(DURABILITY, Some("replicated")).unwrap();
    assert_eq!(cluster.image.topic_named("t").unwrap().configs["durability"], "replicated");
    assert_eq!(awaiting(&cluster), [false; 3]);
    cluster.set_default(DURABILITY, None).unwrap();
    assert_eq!(awaiting(&cluster), [true, true, false]);
}

#[test]
fn internal_topic_takes_no_harmful_default() {
    let mut cluster = ControllerCluster::of(3);
    cluster.create(NewTopic { internal: true, ..new_topic("__consumer_offsets", 1, 3) });
    let before = cluster.applied_to("__consumer_offsets");
    for (name, value) in [(DURABILITY, "replicated"), (RETENTION, "1")] {
        cluster.set_default(name, Some(value)).unwrap();
    }
    assert_eq!(cluster.applied_to("__consumer_offsets"), before);
}

#[test]
fn copy_of_a_broker_keeps_the_defaults_of_the_cluster() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.report_on_all(&[]);
    cluster.set_default(RETENTION, Some("-1")).unwrap();
    let records = plan_new_cluster(&cluster.image, id(1), ClusterId::from_bytes([9; 16])).unwrap();
    let index = cluster.image.index();
    let term = cluster.image.term();
    cluster.image = Image::default().with_entry(index, term, &records).unwrap();
    assert_eq!(cluster.applied_to("t").retention_ms, -1);
    assert!(cluster.image.settings().reported_defaults().into_keys().eq([id(1)]));
}
