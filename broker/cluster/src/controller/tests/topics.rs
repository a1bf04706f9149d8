//! Topics: creation, changes, deletion, and refusals with code and message.

mod settings;

use futures_util::FutureExt;
use thalweg_protocol::ErrorCode;

use super::*;
use crate::controller::{Each, SettingChange, TopicChange, TopicSelector};
use crate::metadata::watches::{ImagePart, ImageWatches};

fn create(cluster: &mut ControllerCluster, topic: NewTopic) -> Result<(), Refusal> {
    let request = ControllerRequest::CreateTopics { topics: vec![topic], validate_only: true };
    match cluster.submit(&request)? {
        ControllerResponse::TopicsCreated { mut topics } => topics.pop().unwrap().map(drop),
        other => panic!("{other:?}"),
    }
}

pub(super) fn alter(cluster: &mut ControllerCluster, change: TopicChange) -> Result<(), Refusal> {
    let request = ControllerRequest::AlterTopics { changes: vec![change], validate_only: false };
    match cluster.submit(&request)? {
        ControllerResponse::Each { mut results } => results.pop().unwrap(),
        other => panic!("{other:?}"),
    }
}

pub(super) fn delete(cluster: &mut ControllerCluster, name: &str) -> Each<TopicId> {
    delete_selected(cluster, TopicSelector::Name { name: name.to_owned() })
}

fn delete_selected(cluster: &mut ControllerCluster, topic: TopicSelector) -> Each<TopicId> {
    match cluster.submit(&ControllerRequest::DeleteTopics { topics: vec![topic] }) {
        Ok(ControllerResponse::TopicsDeleted { topics }) => topics,
        other => panic!("{other:?}"),
    }
}

pub(super) fn change(partitions: Option<i32>, configs: &[(&str, Option<&str>)]) -> TopicChange {
    let owned =
        |(key, value): &(&str, Option<&str>)| ((*key).to_owned(), value.map(str::to_owned).into());
    let configs = configs.iter().map(owned).collect();
    TopicChange { name: "t".to_owned(), partitions, configs, ..TopicChange::default() }
}

fn with_config(key: &str, value: &str) -> NewTopic {
    NewTopic { configs: vec![(key.to_owned(), value.to_owned())], ..new_topic("t", 1, 1) }
}

#[test]
fn refused_topics() {
    let mut cluster = ControllerCluster::of(2);
    cluster.create(new_topic("there", 1, 1));
    cluster.rules = Rules { partitions_per_topic_max: 10, partitions_max: 5, ..Rules::default() };
    let mut twice = with_config("retention.ms", "1");
    twice.configs.extend_from_within(..);
    let table = [
        (new_topic("", 1, 1), ErrorCode::InvalidTopicName, "cannot be empty"),
        (new_topic("a/b", 1, 1), ErrorCode::InvalidTopicName, "'/'"),
        (new_topic("there", 1, 1), ErrorCode::TopicExists, "topic there exists"),
        (new_topic("t", 0, 1), ErrorCode::InvalidPartitions, "1 to 10"),
        (new_topic("t", -1, 1), ErrorCode::InvalidPartitions, "-1 partitions"),
        (new_topic("t", 11, 1), ErrorCode::InvalidPartitions, "11 partitions"),
        (new_topic("t", 5, 1), ErrorCode::TooManyPartitions, "limit of 5"),
        (new_topic("t", 1, 0), ErrorCode::InvalidReplicationFactor, "factor 0"),
        (new_topic("t", 1, -1), ErrorCode::InvalidReplicationFactor, "factor -1"),
        (new_topic("t", 1, 3), ErrorCode::InvalidReplicationFactor, "1 to 2"),
        (twice, ErrorCode::InvalidConfig, "twice"),
        (with_config("min.insync.replicas", "0"), ErrorCode::InvalidConfig, "min.insync.replicas"),
        (with_config("retention.sm", "1"), ErrorCode::InvalidConfig, "retention.sm"),
    ];
    for (asked, code, words) in table {
        let refusal = create(&mut cluster, asked).unwrap_err();
        assert_eq!(refusal.code(), code, "{refusal}");
        assert!(refusal.to_string().contains(words), "{refusal} has no {words:?}");
    }
    create(&mut cluster, new_topic("t", 4, 2)).unwrap();
}

#[test]
fn topic_limit() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(new_topic("there", 1, 1));
    cluster.rules.topics_max = 2;
    create(&mut cluster, new_topic("t", 1, 1)).unwrap();
    cluster.rules.topics_max = 1;
    let refusal = create(&mut cluster, new_topic("t", 1, 1)).unwrap_err();
    assert_eq!(refusal.code(), ErrorCode::TooManyPartitions);
    assert!(refusal.to_string().contains("there are 1 topics"), "{refusal}");
}

/// Checks replication factor and `min.insync.replicas` of a new topic if the request does not
/// specify them.
#[track_caller]
fn check_defaults(
    brokers: i32,
    configured: Option<usize>,
    minimum: &str,
    expected: (usize, usize),
) {
    let mut cluster = ControllerCluster::of(brokers);
    cluster.rules.replication_factor_default = configured;
    let configs = match minimum {
        "" => Vec::new(),
        value => vec![("min.insync.replicas".to_owned(), value.to_owned())],
    };
    cluster.create(NewTopic {
        partitions: None,
        replication_factor: None,
        configs,
        ..new_topic("t", 0, 0)
    });
    let topic = cluster.image.topic_named("t").unwrap();
    assert_eq!((topic.partitions[0].replicas.len(), topic.insync_replicas_min()), expected);
}

#[test]
fn defaults_follow_the_number_of_brokers() {
    check_defaults(1, None, "", (1, 1));
    check_defaults(2, None, "", (2, 1));
    check_defaults(3, None, "", (3, 2));
    check_defaults(5, None, "", (3, 2));
    check_defaults(5, Some(4), "", (4, 2));
    check_defaults(3, None, "1", (3, 1));
    check_defaults(3, None, "3", (3, 3));
}

#[test]
fn partitions_only_grow() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(new_topic("t", 3, 1));
    let shrink = alter(&mut cluster, change(Some(2), &[])).unwrap_err();
    assert_eq!(shrink.to_string(), "topic t has 3 partitions; the number cannot be reduced to 2");
    let before = cluster.image.index();
    alter(&mut cluster, change(Some(3), &[("retention.ms", None)])).unwrap();
    assert_eq!(cluster.image.index(), before, "nothing has changed");
    alter(&mut cluster, change(Some(5), &[("retention.ms", Some("1"))])).unwrap();
    let topic = cluster.image.topic_named("t").unwrap();
    assert_eq!((topic.partitions.len(), cluster.image.partition_count()), (5, 5));
    assert_eq!(topic.configs.get("retention.ms").unwrap(), "1");
    alter(&mut cluster, change(None, &[("retention.ms", None)])).unwrap();
    assert!(!cluster.image.topic_named("t").unwrap().configs.contains_key("retention.ms"));
    let unknown = TopicChange { name: "u".to_owned(), ..change(None, &[]) };
    assert_eq!(alter(&mut cluster, unknown).unwrap_err().code(), ErrorCode::UnknownTopic);
}

#[test]
fn deleted_topic_created_again() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(new_topic("t", 3, 1));
    let old = cluster.image.topic_named("t").unwrap().id;
    assert_eq!(delete(&mut cluster, "t"), [Ok(old)]);
    assert_eq!((cluster.image.topic_count(), cluster.image.partition_count()), (0, 0));
    let again = delete(&mut cluster, "t").pop().unwrap();
    assert_eq!(again.unwrap_err().code(), ErrorCode::UnknownTopic);
    cluster.create(new_topic("t", 1, 1));
    assert_ne!(cluster.image.topic_named("t").unwrap().id, old);
}

#[test]
fn topic_deleted_by_id() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(new_topic("t", 1, 1));
    let id = cluster.image.topic_named("t").unwrap().id;
    assert_eq!(delete_selected(&mut cluster, TopicSelector::Id { id }), [Ok(id)]);
    cluster.create(new_topic("t", 1, 1));
    let again = delete_selected(&mut cluster, TopicSelector::Id { id }).pop().unwrap();
    assert_eq!(again, Err(Refusal::UnknownTopicId { id }));
    assert!(cluster.image.topic_named("t").is_some());
}

fn on_brokers(partitions: &[(i32, &[i32])]) -> NewTopic {
    let list = |(index, brokers): &(i32, &[i32])| (PartitionIndex::new(*index), ids(brokers));
    let replicas = partitions.iter().map(list).collect();
    NewTopic { name: "t".to_owned(), replicas, ..NewTopic::default() }
}

#[test]
fn replicas_on_named_brokers() {
    let mut cluster = ControllerCluster::of(3);
    cluster.fence(2);
    cluster.create(on_brokers(&[(1, &[3, 1]), (0, &[2, 3])]));
    let brokers =
        |cluster: &ControllerCluster, index| cluster.partition(index).brokers().collect::<Vec<_>>();
    assert_eq!([0, 1].map(|index| brokers(&cluster, index)), [ids(&[2, 3]), ids(&[3, 1])]);
    // The first live broker leads.
    assert_eq!([0, 1].map(|index| cluster.partition(index).leader), [id(3), id(3)]);

    let more = |new_replicas| TopicChange { new_replicas, must_grow: true, ..change(Some(3), &[]) };
    for (lists, words) in [
        (vec![ids(&[1, 2]); 2], "1 partitions are added, but the brokers of 2 are named"),
        (vec![ids(&[1])], "partition 2: it has 1 replicas, but the others have 2"),
        (vec![ids(&[1, 4])], "there is no broker 4"),
    ] {
        let refusal = alter(&mut cluster, more(lists)).unwrap_err();
        assert_eq!(refusal.code(), ErrorCode::InvalidPlacement);
        assert!(refusal.to_string().contains(words), "{refusal} has no {words:?}");
    }
    alter(&mut cluster, more(vec![ids(&[1, 2])])).unwrap();
    assert_eq!(brokers(&cluster, 2), ids(&[1, 2]));
    let refusal = alter(&mut cluster, more(Vec::new())).unwrap_err();
    assert_eq!(refusal.to_string(), "topic t has 3 partitions already");
}

#[test]
fn refused_placement() {
    let mut cluster = ControllerCluster::of(2);
    cluster.fence(2);
    for (topic, words) in [
        (on_brokers(&[(0, &[])]), "at least one broker"),
        (on_brokers(&[(0, &[1, 1])]), "broker 1 is named twice"),
        (on_brokers(&[(0, &[1, 7])]), "there is no broker 7"),
        (on_brokers(&[(0, &[1]), (1, &[1, 2])]), "partition 1: it has 2 replicas"),
        (on_brokers(&[(0, &[2])]), "none of its brokers is alive"),
        (on_brokers(&[(0, &[1]), (2, &[1])]), "partition 1: partitions must be numbered from 0"),
        (on_brokers(&[(0, &[1]), (0, &[1])]), "partition 0: partitions must be numbered from 0"),
        (NewTopic { partitions: Some(1), ..on_brokers(&[(0, &[1])]) }, "name either the brokers"),
    ] {
        let refusal = create(&mut cluster, topic).unwrap_err();
        assert_eq!(refusal.code(), ErrorCode::InvalidPlacement);
        assert!(refusal.to_string().contains(words), "{refusal} has no {words:?}");
    }
}

/// Applies changes of settings to topic `t`, and returns the settings that are stored for it
/// afterwards.
fn altered(
    cluster: &mut ControllerCluster,
    replaces_configs: bool,
    configs: &[(&str, SettingChange)],
) -> Result<String, Refusal> {
    let configs = configs.iter().map(|(key, change)| ((*key).to_owned(), change.clone()));
    let configs = configs.collect();
    alter(cluster, TopicChange { configs, replaces_configs, ..change(None, &[]) })?;
    let stored = &cluster.image.topic_named("t").unwrap().configs;
    let stored = stored.iter().filter(|(key, _)| !key.starts_with("min.insync.replicas"));
    Ok(stored.map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(" "))
}

#[test]
fn replacement_must_name_what_keeps_more() {
    let set = |value: &str| SettingChange::Set { value: value.to_owned() };
    for (key, former, new) in [("retention.ms", "-1", "5"), ("cleanup.policy", "compact", "delete")]
    {
        let mut cluster = ControllerCluster::of(1);
        cluster.create(with_config(key, former));
        for omitting in [("segment.ms", set("8")), (key, SettingChange::Reset)] {
            let refusal = altered(&mut cluster, true, &[omitting]).unwrap_err();
            assert!(refusal.to_string().contains(&format!("omits {key}={former},")), "{refusal}");
            assert_eq!(refusal.code(), ErrorCode::InvalidConfig);
        }
        for value in [former, new] {
            let stored = altered(&mut cluster, true, &[(key, set(value))]).unwrap();
            assert_eq!(stored, format!("{key}={value}"));
        }
        assert_eq!(altered(&mut cluster, true, &[]).unwrap(), "");
    }
}

#[test]
fn replaced_and_edited_settings() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(with_config("retention.ms", "5"));
    let set = |value: &str| SettingChange::Set { value: value.to_owned() };
    let append = |values: &str| SettingChange::Append { values: values.to_owned() };
    let subtract = |values: &str| SettingChange::Subtract { values: values.to_owned() };
    let mut check = |replaces, changes: &[_], expected: &str| {
        assert_eq!(altered(&mut cluster, replaces, changes).unwrap(), expected);
    };
    check(false, &[("segment.ms", set("7"))], "retention.ms=5 segment.ms=7");
    check(true, &[("segment.ms", set("8"))], "segment.ms=8");
    check(true, &[], "");
    check(false, &[("cleanup.policy", append("delete"))], "cleanup.policy=delete");
    check(false, &[("cleanup.policy", append("compact"))], "cleanup.policy=delete,compact");
    check(false, &[("cleanup.policy", subtract("delete"))], "cleanup.policy=compact");

    // All changes of a topic are made, or none.
    let changes = [("segment.ms", set("9")), ("retention.ms", set("soon"))];
    let refusal = altered(&mut cluster, false, &changes).unwrap_err();
    assert_eq!(refusal.code(), ErrorCode::InvalidConfig, "{refusal}");
    assert_eq!(altered(&mut cluster, false, &[]).unwrap(), "cleanup.policy=compact");
}

#[test]
fn internal_topics_stay_compacted() {
    let mut cluster = ControllerCluster::of(1);
    let configs = vec![("cleanup.policy".to_owned(), "compact".to_owned())];
    let topic = new_topic("__consumer_offsets", 1, 1);
    cluster.create(NewTopic { internal: true, configs, ..topic });
    let mut check = |replaces_configs, policy: Option<&str>, is_allowed| {
        let policy = policy.map(|value| SettingChange::Set { value: value.to_owned() });
        let configs = policy.into_iter().map(|change| ("cleanup.policy".to_owned(), change));
        let configs = configs.collect();
        let name = "__consumer_offsets".to_owned();
        let change = TopicChange { name, configs, replaces_configs, ..TopicChange::default() };
        assert_eq!(alter(&mut cluster, change).is_ok(), is_allowed);
    };
    check(false, None, true);
    check(false, Some("compact"), true);
    check(false, Some("delete"), false);
    check(true, None, false);
    check(true, Some("compact"), true);
}

#[test]
fn internal_topics_stay_synced_for_transactions() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(NewTopic { internal: true, ..new_topic("__consumer_offsets", 1, 1) });
    let mut is_allowed = |setting: &str, value: &str| {
        let configs = vec![(setting.to_owned(), SettingChange::Set { value: value.to_owned() })];
        let name = "__consumer_offsets".to_owned();
        alter(&mut cluster, TopicChange { name, configs, ..TopicChange::default() }).is_ok()
    };
    assert!(is_allowed("durability", "synced"));
    assert!(!is_allowed("durability", "replicated"));
    assert!(!is_allowed("flush.messages", "9223372036854775807"));
}

#[test]
fn internal_topics_stay() {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(NewTopic { internal: true, ..new_topic("__consumer_offsets", 1, 1) });
    let refusal = delete(&mut cluster, "__consumer_offsets").pop().unwrap();
    assert!(matches!(refusal, Err(Refusal::Internal { .. })), "{refusal:?}");
}

#[test]
fn watch_of_a_topic_ignores_other_topics() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    let all = Arc::new(ImageWatches::default());
    let watch = all.watch([ImagePart::Topic(topic_partition(0).topic)]);
    let old = cluster.image.clone();
    cluster.create(new_topic("other", 1, 1));
    all.announce(&old, &cluster.image);
    assert!(watch.changed().now_or_never().is_none());
    cluster.fence(1);
    all.announce(&old, &cluster.image);
    assert!(watch.changed().now_or_never().is_some());
}
