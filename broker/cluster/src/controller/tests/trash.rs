//! The trash: deleting, restoring, and the reasons for a purge.

use std::collections::BTreeMap;

use thalweg_config::{MirrorState, TopicOverrides};
use thalweg_protocol::mirror::{MIRROR_FIRST_EPOCH, MIRROR_SOURCE};
use thalweg_protocol::{ErrorCode, TimestampMs, TopicName};
use thalweg_safeguards::defects::Defect;

use super::*;
use crate::check::{Contact, check};
use crate::controller::{
    Deletion, MergeChange, RestoreOrder, TopicChange, TopicSelector, plan_new_cluster, recover,
};
use crate::metadata::former_names::{FORMER_NAMES_MAX, LostName};
use crate::metadata::record::{NamesLost, TRASH_SINCE, TopicDeleted, TopicRenamed};
use crate::metadata::trashed::Trashed;
use crate::purging::{Purge, PurgeFacts, PurgeReason, TrashOnDisk, due_purges};
use crate::usage::DiskUsage;

const MINUTE: i64 = 60_000;
const DAY: i64 = 24 * 60 * MINUTE;

/// The time of all deletions.
const NOW: TimestampMs = TimestampMs::new(100 * DAY);

impl ControllerCluster {
    /// Creates a topic with one partition and one replica.
    fn create_with_age(&mut self, name: &str, age_ms: Option<i64>, configs: &[(&str, &str)]) {
        let configs = configs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let created = age_ms.map(|age_ms| NOW.plus(-age_ms));
        self.create(NewTopic { configs: configs.collect(), created, ..new_topic(name, 1, 1) });
    }

    fn trash_selected(&mut self, topic: TopicSelector) -> Result<Deletion, Refusal> {
        match self.submit(&ControllerRequest::TrashTopics { topics: vec![topic], now: NOW })? {
            ControllerResponse::TopicsTrashed { mut deletions } => deletions.pop().unwrap(),
            other => panic!("{other:?}"),
        }
    }

    fn trash(&mut self, name: &str) -> Deletion {
        self.trash_selected(TopicSelector::Name { name: name.to_owned() }).unwrap()
    }

    /// Creates a topic that has this age, and deletes it.
    fn fill_trash(&mut self, name: &str, age_ms: i64) -> TopicId {
        self.create_with_age(name, Some(age_ms), &[]);
        self.trash(name).topic
    }

    fn untrash(
        &mut self,
        topic: TopicId,
        name: &str,
        displaced: Option<&str>,
    ) -> Result<(), Refusal> {
        let displaced_name = displaced.map(str::to_owned);
        let order = RestoreOrder { topic, name: name.to_owned(), displaced_name };
        self.submit(&ControllerRequest::RestoreTopic { order }).map(drop)
    }

    fn mark_of(&self, topic: TopicId) -> Trashed {
        self.image.topic(topic).unwrap().trashed.clone().unwrap()
    }

    fn purge_marked(&mut self, topic: TopicId, mark: Trashed) -> Result<TopicId, Refusal> {
        match self.submit(&ControllerRequest::PurgeTopics { topics: vec![(topic, mark)] })? {
            ControllerResponse::TopicsDeleted { mut topics } => topics.pop().unwrap(),
            other => panic!("{other:?}"),
        }
    }

    fn delete_for_good(&mut self, id: TopicId) {
        let topics = vec![TopicSelector::Id { id }];
        self.submit(&ControllerRequest::DeleteTopics { topics }).unwrap();
    }

    fn epochs(&self, name: &str) -> Vec<i32> {
        let partitions = &self.image.topic_named(name).unwrap().partitions;
        partitions.iter().map(|partition| partition.leader_epoch.get()).collect()
    }

    fn live_names(&self) -> Vec<&str> {
        self.image.live_topics().map(|topic| topic.name.as_str()).collect()
    }

    /// The controller's purges at this time after the deletions, such as `a time`.
    fn purges_after(&self, ms: Option<i64>, disks: &[TrashOnDisk]) -> Vec<String> {
        let expiry_time = ms.map(|ms| NOW.plus(ms));
        let facts = PurgeFacts { is_controller: true, expiry_time, rules: &self.rules, disks };
        let in_words = |purge: &Purge| format!("{} {}", purge.trashed.name, purge.reason.name());
        let mut purges: Vec<_> = due_purges(&self.image, &facts).iter().map(in_words).collect();
        purges.sort();
        purges
    }
}

/// A disk for 1,000 bytes of logs.
fn disk(log_bytes: u64, trash: &[(TopicId, u64)]) -> TrashOnDisk {
    let usage = DiskUsage { directory: directory(1), log_bytes, free_bytes: 1_000 - log_bytes };
    TrashOnDisk { usage, is_read_only: log_bytes == 1_000, bytes: trash.iter().copied().collect() }
}

#[test]
fn deletion_and_restore_change_only_the_name() {
    let mut cluster = ControllerCluster::with_partition(&[("retention.ms", "5")]);
    let topic = topic_partition(0).topic;
    let before = Arc::clone(cluster.image.topic(topic).unwrap());
    assert_eq!(cluster.trash("t"), Deletion { topic, expiry: Some(NOW.plus(DAY)) });
    let trashed = cluster.image.topic(topic).unwrap();
    assert_eq!(trashed.name.as_str(), format!("__trash.t.{topic}"));
    assert_eq!((&trashed.partitions, &trashed.configs), (&before.partitions, &before.configs));
    assert_eq!(cluster.image.topic_named(trashed.name.as_str()), None);
    assert_eq!((cluster.image.live_topic_count(), cluster.image.live_partition_count()), (0, 0));
    assert!(!cluster.image.was_deleted(topic));
    assert_eq!(restored(&cluster.image), cluster.image);

    for _ in 0..2 {
        cluster.untrash(topic, "t", None).unwrap();
        assert_eq!(cluster.image.topic_named("t"), Some(&before));
    }
    assert!(!cluster.image.has_trash());
    assert_eq!(restored(&cluster.image), cluster.image);
}

#[test]
fn topic_in_the_trash_gets_new_leaders() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.trash("t");
    cluster.fence(2);
    assert!(ids(&[1, 3]).contains(&cluster.partition(0).leader));
}

#[test]
fn topic_stays_for_its_age_within_bounds() {
    let kept = |age_ms, configs: &[(&str, &str)]| {
        let mut cluster = ControllerCluster::of(1);
        cluster.create_with_age("t", age_ms, configs);
        let deletion = cluster.trash("t");
        assert_eq!(cluster.image.was_deleted(deletion.topic), deletion.expiry.is_none());
        deletion.expiry.map(|expiry| expiry.since(NOW))
    };
    assert_eq!(kept(Some(1), &[]), Some(10 * MINUTE));
    assert_eq!(kept(Some(-1), &[]), Some(10 * MINUTE), "the clocks of brokers differ");
    assert_eq!(kept(Some(45 * MINUTE), &[]), Some(45 * MINUTE));
    assert_eq!(kept(Some(3 * DAY), &[]), Some(DAY));
    assert_eq!(kept(Some(3 * DAY), &[("trash.ms", "7d")]), Some(3 * DAY));
    assert_eq!(kept(Some(1), &[("trash.ms", "5")]), Some(5));
    assert_eq!(kept(Some(3 * DAY), &[("trash.ms", "0")]), None);
    assert_eq!(kept(None, &[]), Some(DAY));
    assert_eq!(kept(Some(-DAY), &[]), Some(DAY), "a clock was wrong");
    assert_eq!(kept(Some(1), &[(MIRROR_SOURCE, "a"), (MIRROR_FIRST_EPOCH, "9")]), Some(DAY));
}

#[test]
fn repeated_deletion_purges_nothing() {
    let mut cluster = ControllerCluster::of(1);
    let id = cluster.fill_trash("t", 1);
    let names = ["t".to_owned(), format!("__trash.t.{id}")];
    let selectors = names.map(|name| TopicSelector::Name { name });
    for selector in selectors.into_iter().chain([TopicSelector::Id { id }]) {
        let refusal = cluster.trash_selected(selector.clone()).unwrap_err();
        assert_eq!(refusal.code(), ErrorCode::UnknownTopic);
        cluster.submit(&ControllerRequest::DeleteTopics { topics: vec![selector] }).unwrap();
        assert!(cluster.image.is_trashed(id));
    }
}

#[test]
fn longest_name_comes_back_whole() {
    let mut cluster = ControllerCluster::of(1);
    let name = "x".repeat(249);
    let first = cluster.fill_trash(&name, 1);
    cluster.fill_trash(&name, 1);
    assert_eq!(cluster.mark_of(first).name.as_str(), name);
    cluster.untrash(first, &name, None).unwrap();
    assert_eq!(cluster.live_names(), [name.as_str()]);
}

#[test]
fn namesake_needs_another_name_or_is_displaced() {
    let mut cluster = ControllerCluster::of(1);
    let old = cluster.fill_trash("t", 1);
    cluster.create_with_age("t", None, &[]);
    cluster.create_with_age("other", None, &[]);
    let new = cluster.image.topic_named("t").unwrap().id;
    let reserved = format!("__trash.t.{new}");
    for (name, displaced, code) in [
        ("t", None, ErrorCode::TopicExists),
        ("t", Some("t"), ErrorCode::TopicExists),
        ("t", Some("other"), ErrorCode::TopicExists),
        ("t", Some("a b"), ErrorCode::InvalidTopicName),
        (reserved.as_str(), None, ErrorCode::InvalidTopicName),
        ("__consumer_offsets", None, ErrorCode::InvalidRequest),
    ] {
        assert_eq!(cluster.untrash(old, name, displaced).unwrap_err().code(), code, "{name}");
        assert_eq!(cluster.live_names(), ["other", "t"]);
    }
    assert_eq!(cluster.untrash(new, "renamed", None), Err(Refusal::NotInTrash { id: new }));

    cluster.untrash(old, "t", Some("newer")).unwrap();
    let id_of = |name: &str| cluster.image.topic_named(name).unwrap().id;
    assert_eq!([id_of("t"), id_of("newer")], [old, new]);
    cluster.trash("t");
    cluster.untrash(old, "older", Some("unused")).unwrap();
    assert_eq!(cluster.live_names(), ["newer", "older", "other"]);
}

#[test]
fn namesake_begins_above_the_epochs_of_its_name() {
    for leaves in ["into the trash", "purged", "for good", "renamed"] {
        let mut cluster = ControllerCluster::with_partition(&[]);
        let old = topic_partition(0).topic;
        cluster.fence(2);
        cluster.unfence(2, &[]);
        assert_eq!(cluster.epochs("t"), [1]);
        if leaves == "for good" {
            cluster.delete_for_good(old);
        } else {
            cluster.trash("t");
        }
        if leaves == "purged" {
            cluster.purge_marked(old, cluster.mark_of(old)).unwrap();
        } else if leaves == "renamed" {
            cluster.untrash(old, "other", None).unwrap();
        }
        assert_eq!(restored(&cluster.image), cluster.image, "{leaves}");
        cluster.create(new_topic("t", 2, 1));
        let change =
            TopicChange { name: "t".to_owned(), partitions: Some(3), ..Default::default() };
        let changes = vec![change];
        cluster.submit(&ControllerRequest::AlterTopics { changes, validate_only: false }).unwrap();
        assert_eq!(cluster.epochs("t"), [2, 2, 2], "{leaves}");
        cluster.create(new_topic("unrelated", 1, 1));
        assert_eq!(cluster.epochs("unrelated"), [0]);
    }
}

/// Random creations, deletions, purges, restores and elections of topics with three names.
#[test]
fn epochs_rise_whenever_a_name_changes_its_topic() {
    const NAMES: [&str; 3] = ["a", "b", "c"];
    let mut changes = 0;
    for seed in 0..20 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut cluster = ControllerCluster::of(3);
        // The last topic of each name, and the highest epoch that clients have seen for the name.
        let mut seen = BTreeMap::new();
        for _ in 0..60 {
            let name = NAMES[random.usize(..3)];
            let live = cluster.image.topic_named(name).map(|topic| topic.id);
            let trash: Vec<_> = cluster.image.trash().map(|(topic, _)| topic.id).collect();
            match (random.u8(..6), live, random.choice(trash)) {
                (0, Some(id), _) => cluster.delete_for_good(id),
                (1, _, Some(id)) => drop(cluster.purge_marked(id, cluster.mark_of(id))),
                (2 | 3, _, Some(id)) => drop(cluster.untrash(id, name, random.choice(NAMES))),
                (4, Some(_), _) => {
                    let broker = random.i32(2..=3);
                    cluster.fence(broker);
                    cluster.unfence(broker, &[]);
                }
                (_, Some(_), _) => assert!(cluster.trash(name).expiry.is_some()),
                (_, None, _) => cluster.create(new_topic(name, random.i32(1..4), 3)),
            }
            for topic in cluster.image.live_topics() {
                let epochs = cluster.epochs(topic.name.as_str());
                let (id, highest) = seen.entry(topic.name.clone()).or_insert((topic.id, -1));
                if std::mem::replace(id, topic.id) != topic.id {
                    changes += 1;
                    assert!(epochs.iter().all(|epoch| *epoch > *highest), "seed {seed}: {topic:?}");
                }
                *highest = epochs.into_iter().fold(*highest, Ord::max);
            }
        }
        assert_eq!(restored(&cluster.image), cluster.image);
    }
    assert!(changes > 100, "{changes}");
}

#[test]
fn only_the_last_names_are_remembered() {
    let name = |number| TopicName::new(&format!("t{number}")).unwrap();
    let numbers = (0..FORMER_NAMES_MAX).chain([0, FORMER_NAMES_MAX]);
    let id = |number: usize| TopicId::from_bytes((number as u128 + 1).to_be_bytes());
    let highest_epoch = LeaderEpoch::new(4);
    let lost = |number| LostName { name: name(number), topic: id(number), highest_epoch };
    let names = numbers.map(lost).collect();
    let mut image = ControllerCluster::of(1).image;
    image.replay(&NamesLost { names }.into()).unwrap();
    let epoch_min = |number| image.leader_epoch_min(&name(number), TopicId::NONE).get();
    assert_eq!([0, 1, 2, FORMER_NAMES_MAX].map(epoch_min), [5, 0, 5, 5]);
    assert_eq!([1, 2].map(|number| image.last_name_of_deleted(id(number))), [None, Some(&name(2))]);
}

#[test]
fn earlier_name_never_counts_as_the_last_name() {
    let mut image = Image::clone(&ControllerCluster::with_partition(&[]).image);
    let topic = topic_partition(0).topic;
    let name = TopicName::new("last").unwrap();
    image.replay(&TopicRenamed { topic, name: name.clone(), trashed: None }.into()).unwrap();
    image.replay(&TopicDeleted { topic }.into()).unwrap();
    assert_eq!(image.last_name_of_deleted(topic), Some(&name));
    let namesake = TopicId::from_bytes([0xee; 16]);
    let lost = LostName { name, topic: namesake, highest_epoch: LeaderEpoch::FIRST };
    image.replay(&NamesLost { names: vec![lost] }.into()).unwrap();
    assert_eq!(image.last_name_of_deleted(topic), None);
}

#[test]
fn check_names_a_topic_that_was_created_again() {
    let mut cluster = ControllerCluster::of(1);
    let warnings = |cluster: &ControllerCluster, hidden: &str| {
        let contact = Contact { is_current: true, ..Contact::default() };
        let result = check(&cluster.image, &contact, None, &|name| name != hidden);
        assert!(result.passes(), "{result:?}");
        let option = |remedy: &str| remedy.split('`').nth(1).unwrap().to_owned();
        result.warnings.iter().map(|warning| option(&warning.remedy)).collect::<Vec<_>>()
    };
    let old = cluster.fill_trash("same", DAY);
    cluster.fill_trash("wider", DAY);
    assert!(warnings(&cluster, "").is_empty());
    cluster.create_with_age("same", Some(0), &[]);
    cluster.create(new_topic("wider", 2, 1));
    let merge = "thalweg trash restore same --merge";
    assert_eq!(warnings(&cluster, ""), [merge, "thalweg trash restore wider --displace NAME"]);
    assert_eq!(warnings(&cluster, "wider"), [merge]);
    cluster.trash("same");
    cluster.untrash(old, "same", None).unwrap();
    assert!(warnings(&cluster, "wider").is_empty());
}

#[test]
fn internal_topic_is_not_displaced() {
    let mut cluster = ControllerCluster::of(1);
    let old = cluster.fill_trash("t", 1);
    cluster.create(NewTopic { internal: true, ..new_topic("__consumer_offsets", 1, 1) });
    let refusal = cluster.untrash(old, "__consumer_offsets", Some("groups"));
    assert!(matches!(refusal, Err(Refusal::Internal { .. })), "{refusal:?}");
}

#[test]
fn purge_needs_the_current_mark() {
    let mut cluster = ControllerCluster::of(1);
    let id = cluster.fill_trash("t", 1);
    let outdated = cluster.mark_of(id);
    cluster.untrash(id, "u", None).unwrap();
    assert_eq!(cluster.purge_marked(id, outdated.clone()), Err(Refusal::NotInTrash { id }));
    cluster.trash("u");
    assert_eq!(cluster.purge_marked(id, outdated), Err(Refusal::NotInTrash { id }));
    let current = cluster.mark_of(id);
    assert_eq!(cluster.purge_marked(id, current), Ok(id));
    assert!(cluster.image.was_deleted(id) && !cluster.image.has_trash());
}

#[test]
fn only_the_controller_purges_by_a_trusted_time() {
    let mut cluster = ControllerCluster::of(1);
    cluster.fill_trash("young", 1);
    cluster.fill_trash("old", 2 * DAY);
    assert!(cluster.purges_after(Some(10 * MINUTE - 1), &[]).is_empty());
    assert_eq!(cluster.purges_after(Some(10 * MINUTE), &[]), ["young time"]);
    assert_eq!(cluster.purges_after(Some(DAY), &[]), ["old time", "young time"]);
    assert!(cluster.purges_after(None, &[]).is_empty());
    let expiry_time = Some(NOW.plus(DAY));
    let facts = PurgeFacts { is_controller: false, expiry_time, rules: &cluster.rules, disks: &[] };
    assert!(due_purges(&cluster.image, &facts).is_empty());
}

#[test]
fn full_disk_purges_the_largest_topics_that_suffice() {
    let mut cluster = ControllerCluster::of(1);
    let [a, b, c] = ["a", "b", "c"].map(|name| cluster.fill_trash(name, 1));
    let purges = |log_bytes, trash: &[(TopicId, u64)]| {
        cluster.purges_after(Some(0), &[disk(log_bytes, trash)]).join(", ")
    };
    assert_eq!(purges(850, &[(a, 800)]), "");
    assert_eq!(purges(851, &[(a, 20), (b, 30)]), "b space");
    assert_eq!(purges(900, &[(a, 20), (b, 30), (c, 10)]), "a space, b space");
    assert_eq!(purges(990, &[(a, 50), (b, 5), (c, 4)]), "a space", "the others free little");
    assert_eq!(purges(990, &[(a, 6), (b, 6), (c, 6)]), "a space, b space");
    assert_eq!(purges(1_000, &[(a, 1), (b, 2), (c, 0)]), "a space, b space");
    assert_eq!(purges(1_000, &[(a, 500), (b, 2)]), "a space");
    let expiring = cluster.purges_after(Some(DAY), &[disk(1_000, &[(a, 500)])]);
    assert_eq!(expiring, ["a time", "b time", "c time"]);
}

#[test]
fn tiered_topic_goes_last_and_only_from_a_read_only_disk() {
    let mut cluster = ControllerCluster::of(1);
    cluster.rules.has_store = true;
    cluster.create_with_age("tiered", None, &[("remote.storage.enable", "true")]);
    let tiered = cluster.trash("tiered").topic;
    let plain = cluster.fill_trash("plain", 1);
    let purges = |log_bytes, plain_bytes| {
        let trash = [(tiered, 600), (plain, plain_bytes)];
        cluster.purges_after(Some(0), &[disk(log_bytes, &trash)]).join(", ")
    };
    assert_eq!(purges(999, 0), "");
    assert_eq!(purges(1_000, 200), "plain space");
    assert_eq!(purges(1_000, 100), "plain space, tiered space");
}

#[test]
fn trash_makes_way_for_new_topics() {
    let limited = [
        Rules { topics_max: 3, ..Rules::default() },
        Rules { partitions_max: 3, ..Rules::default() },
    ];
    for rules in limited {
        let mut cluster = ControllerCluster::of(1);
        cluster.rules = rules;
        cluster.fill_trash("old", DAY);
        cluster.fill_trash("young", 1);
        cluster.create_with_age("a", None, &[]);
        assert!(cluster.purges_after(Some(0), &[]).is_empty());
        cluster.create_with_age("b", None, &[]);
        assert_eq!(cluster.purges_after(Some(0), &[]), ["young limits"]);
        assert_eq!(cluster.purges_after(Some(10 * MINUTE), &[]), ["young time"]);
        cluster.create_with_age("c", None, &[]);
        assert_eq!(cluster.purges_after(None, &[]), ["old limits", "young limits"]);
    }
}

#[test]
fn older_metadata_purges_nothing() {
    let mut cluster = ControllerCluster::of(1);
    let topic = cluster.fill_trash("t", 1);
    cluster.rules.topics_max = 0;
    let before = cluster.image.clone();
    let index = before.index().next();
    let recovered = before.with_entry(index, before.term(), &recover(&before, id(1)).unwrap());
    let copy = plan_new_cluster(&before, id(1), ClusterId::from_bytes([8; 16])).unwrap();
    let copied = Image::default().with_entry(index, before.term(), &copy);
    cluster.submit(&ControllerRequest::KeepTrash { broker: id(1) }).unwrap();
    for image in [cluster.image.clone(), recovered.unwrap(), copied.unwrap()] {
        cluster.image = image;
        assert!(cluster.purges_after(Some(9 * DAY), &[disk(1_000, &[(topic, 900)])]).is_empty());
        let purge = Purge { topic, trashed: cluster.mark_of(topic), reason: PurgeReason::Request };
        cluster.submit(&Purge::request(&[purge]).into()).unwrap();
        assert!(cluster.image.was_deleted(topic));
    }
}

#[test]
fn migration_keeps_deletions_final_unless_a_file_chooses() {
    for (file, expiry) in [(None, None), (Some(("trash.ms", "7")), Some(NOW.plus(7)))] {
        let mut cluster = ControllerCluster::of(1);
        cluster.rules.topic_defaults = TopicOverrides::from_entries(file).unwrap();
        cluster.create_with_age("t", Some(1), &[]);
        cluster.store_in_version(TRASH_SINCE - 1);
        cluster.migrate();
        assert_eq!(cluster.trash("t").expiry, expiry);
    }
}

#[test]
fn drain_names_a_deleted_topic_that_stands_in_its_way() {
    let mut cluster = ControllerCluster::with_partition(&[]);
    cluster.trash("t");
    let drain = ControllerRequest::Drain { broker: id(3), is_draining: true, validate_only: false };
    let refusal = cluster.submit(&drain).unwrap_err().to_string();
    assert!(refusal.contains("t (3, deleted)") && refusal.contains("trash purge"), "{refusal}");
}

impl ControllerCluster {
    /// A deleted topic `t` and the newer topic of that name.
    fn with_namesake(newer_age_ms: i64, configs: &[(&str, &str)]) -> (Self, [TopicId; 2]) {
        let mut cluster = Self::of(1);
        let deleted = cluster.fill_trash("t", DAY);
        cluster.create_with_age("t", Some(newer_age_ms), configs);
        let newer = cluster.image.topic_named("t").unwrap().id;
        (cluster, [deleted, newer])
    }

    fn merge(&mut self, [topic, newer]: [TopicId; 2], change: MergeChange) -> Result<(), Refusal> {
        let request = ControllerRequest::ChangeMerge { topic, newer, change, validate_only: false };
        self.submit(&request).map(drop)
    }

    fn hold(&mut self, topics: [TopicId; 2]) -> u64 {
        self.merge(topics, MergeChange::Hold).unwrap();
        self.image.hold_of(topics[1]).unwrap().1
    }
}

#[test]
fn merge_finishes_only_in_its_last_hold() {
    let (mut cluster, topics @ [deleted, newer]) = ControllerCluster::with_namesake(0, &[]);
    let writers = |cluster: &ControllerCluster| {
        topics.map(|id| cluster.image.writers_of(cluster.image.topic(id).unwrap()))
    };
    cluster.merge(topics, MergeChange::Hold).unwrap_err();
    cluster.merge(topics, MergeChange::Begin).unwrap();
    assert_eq!(writers(&cluster), [MirrorState::Mirror, MirrorState::Never]);
    assert!(cluster.purges_after(Some(9 * DAY), &[disk(1_000, &[(deleted, 900)])]).is_empty());

    let released = cluster.hold(topics);
    cluster.merge(topics, MergeChange::Release { hold: released }).unwrap();
    cluster.merge(topics, MergeChange::Finish { hold: released }).unwrap_err();
    let replaced = cluster.hold(topics);
    let hold = cluster.hold(topics);
    cluster.merge(topics, MergeChange::Release { hold: replaced }).unwrap();
    cluster.merge(topics, MergeChange::Finish { hold: replaced }).unwrap_err();
    assert_eq!(writers(&cluster), [MirrorState::Mirror, MirrorState::Held { hold }]);
    assert_eq!(restored(&cluster.image), cluster.image);

    let newer_epoch = cluster.image.topic(newer).unwrap().partitions[0].leader_epoch;
    for _ in 0..2 {
        cluster.merge(topics, MergeChange::Finish { hold }).unwrap();
    }
    let topic = cluster.image.topic_named("t").unwrap();
    assert_eq!((topic.id, cluster.image.writers_of(topic)), (deleted, MirrorState::Never));
    assert!(topic.partitions[0].leader_epoch > newer_epoch);
    assert!(cluster.image.was_deleted(newer) && !cluster.image.has_trash());
}

#[test]
fn merge_and_erasure_exclude_each_other_unless_defective() {
    let guarantee = "copies records that are being erased";
    thalweg_harness::assert_caught(&[(Defect::MergeDespiteErasure, guarantee)], |_| {
        let (mut cluster, topics @ [_, newer]) = ControllerCluster::with_namesake(0, &[]);
        let partition = TopicPartition::new(newer, PartitionIndex::new(0));
        cluster.merge(topics, MergeChange::Begin).unwrap();
        let hold = cluster.hold(topics);
        cluster.order_erasure(cluster.new_erasure(partition, 1)).unwrap_err();
        cluster.merge(topics, MergeChange::Release { hold }).unwrap();
        cluster.order_erasure(cluster.new_erasure(partition, 1)).unwrap();
        for step in [MergeChange::Begin, MergeChange::Hold] {
            assert!(cluster.merge(topics, step).is_err(), "the merge {guarantee}");
        }
    });
}

#[test]
fn lease_of_a_merge_ends_unless_it_is_renewed() {
    let (mut cluster, topics @ [deleted, newer]) = ControllerCluster::with_namesake(0, &[]);
    let mut begin = || {
        cluster.merge(topics, MergeChange::Begin).unwrap();
        cluster.image.topic(deleted).unwrap().merge().unwrap().lease.unwrap()
    };
    let [replaced, lease] = [begin(), begin()];
    let hold = cluster.hold(topics);
    for hold in [replaced, hold] {
        cluster.merge(topics, MergeChange::Release { hold }).unwrap();
        assert!(cluster.image.topics_in_merge().eq([newer]));
    }
    cluster.merge(topics, MergeChange::Release { hold: lease }).unwrap();
    assert_eq!(cluster.image.topics_in_merge().count(), 0);
}

#[test]
fn merge_refuses_older_protected_and_mirrored_namesakes() {
    let protected = [
        ("deletion.protection", "true"),
        ("cleanup.policy", "delete"),
        ("retention.bytes", "-1"),
        ("retention.ms", "-1"),
    ];
    let mirror = [(MIRROR_SOURCE, "kafka"), (MIRROR_FIRST_EPOCH, "9")];
    for (age_ms, configs, reason) in
        [(2 * DAY, &[][..], "is older"), (0, &protected, "protect"), (0, &mirror, "is a mirror")]
    {
        let (mut cluster, topics) = ControllerCluster::with_namesake(age_ms, configs);
        let refusal = cluster.merge(topics, MergeChange::Begin).unwrap_err().to_string();
        assert!(refusal.contains(reason), "{refusal}");
    }
}
