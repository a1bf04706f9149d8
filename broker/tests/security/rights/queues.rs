//! The rights on the jobs of a queue, and what a caller learns about its other topics.

use bytes::Bytes;
use thalweg_config::AccessMode;
use thalweg_harness::{CapturedLog, until, until_async};
use thalweg_protocol::access::Operation::{AlterConfigs, Describe, Read, Write};
use thalweg_protocol::access::ResourceKind::{Group, Topic};
use thalweg_protocol::kafka::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, ShareOffsetsGroup,
};
use thalweg_protocol::native::{self, JobOutcome, JobState};
use thalweg_protocol::{ErrorCode, Offset, TopicId, kafka};

use super::setup::{
    FIRST, RightsSetup, USER, allow, commit, discard, fetch, list_jobs, receive, share_fetch,
};

const QUEUE: &str = "workers";

/// Creates a topic in the queue. Its job 0 is locked, and its job 1 is finished, which only the
/// entries can tell.
async fn add_topic(setup: &mut RightsSetup, name: &str) -> TopicId {
    let topic = setup.topic(name).await;
    setup.append(topic).await;
    setup.commit(name, topic).await;
    let topics = commit(QUEUE, topic, 0).topics;
    let start = native::StartQueueRequest { group: QUEUE.to_owned(), is_reset: false, topics };
    until_async("the queue has the topic", async || setup.admin.native(&start).await).await;
    let request = receive(QUEUE, topic);
    until_async("a job is locked", async || {
        let received = setup.admin.native(&request).await;
        received.is_ok_and(|it| it.partitions.iter().any(|it| !it.acquired.is_empty()))
    })
    .await;
    let changed = setup.admin.native(&discard(QUEUE, topic, 1)).await.unwrap();
    assert_eq!(changed.outcomes, [JobOutcome::Changed]);
    topic
}

async fn change_settings(setup: &mut RightsSetup, settings: &[(&str, &str)]) {
    let change = |(key, value): &(&str, &str)| native::ConfigChange {
        key: (*key).to_owned(),
        value: Some((*value).to_owned()),
    };
    let changes = settings.iter().map(change).collect();
    let request = native::GroupSettingsRequest { group: QUEUE.to_owned(), changes };
    setup.admin.native(&request).await.unwrap();
}

/// A broker on which no lock of the queue expires during a test.
async fn start() -> RightsSetup {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    change_settings(&mut setup, &[("share.record.lock.duration.ms", "600000")]).await;
    setup
}

#[tokio::test]
async fn observer_lists_jobs_but_cannot_change_them() {
    let mut setup = start().await;
    let topic = add_topic(&mut setup, "orders").await;
    setup.set_acls([allow(Describe, Group, QUEUE), allow(Read, Topic, "orders")]).await;
    let refused = setup.native.native(&discard(QUEUE, topic, 0)).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::NotAuthorized);

    let list = setup.native.native(&list_jobs(QUEUE, topic)).await.unwrap();
    let jobs: Vec<_> = list.jobs.iter().map(|job| (job.offset, job.state)).collect();
    assert_eq!(jobs, [(Offset::ZERO, JobState::Locked)]);
}

#[tokio::test]
async fn change_of_a_job_is_audited_once() {
    let mut setup = start().await;
    let topic = add_topic(&mut setup, "orders").await;
    let earlier = setup.audited_changes("group:workers").await.len();
    setup.set_acls([allow(Read, Group, QUEUE), allow(Read, Topic, "orders")]).await;
    setup.native.native(&list_jobs(QUEUE, topic)).await.unwrap();
    for outcome in [JobOutcome::Changed, JobOutcome::Finished] {
        let changed = setup.native.native(&discard(QUEUE, topic, 0)).await.unwrap();
        assert_eq!(changed.outcomes, [outcome]);
    }

    let principal = format!("User:{USER}");
    let fields = [("outcome", "changed"), ("request", "change_jobs"), ("principal", &principal)];
    setup.broker.audited(&fields).await;
    let changes = setup.audited_changes("group:workers").await;
    assert_eq!(changes[earlier..], ["in orders:0, discard offset 0"]);
}

#[tokio::test]
async fn export_has_entries_only_for_readers_of_the_topic() {
    let mut setup = start().await;
    let readable = add_topic(&mut setup, "readable").await;
    let visible = add_topic(&mut setup, "visible").await;
    add_topic(&mut setup, "hidden").await;
    let rights =
        [(Describe, Group, QUEUE), (Read, Topic, "readable"), (Describe, Topic, "visible")];
    setup.set_acls(rights.map(|(operation, kind, name)| allow(operation, kind, name))).await;

    let request = native::ExportQueueRequest { group: QUEUE.to_owned() };
    let all = setup.admin.native(&request).await.unwrap().partitions;
    assert_eq!(all.len(), 3);
    assert!(all.iter().all(|it| it.entries.as_ref().is_some_and(|it| !it.is_empty())), "{all:?}");
    let entries = all.into_iter().find(|it| it.topic == readable).unwrap().entries;
    let expected = sorted([(readable, Offset::ZERO, entries), (visible, Offset::ZERO, None)]);

    let exported = setup.native.native(&request).await.unwrap().partitions;
    assert_eq!(sorted(exported.into_iter().map(|it| (it.topic, it.start, it.entries))), expected);
    assert_eq!(export_by_kafka(&mut setup, true).await, expected);
    let without_entries = sorted([readable, visible].map(|topic| (topic, Offset::ZERO, None)));
    assert_eq!(export_by_kafka(&mut setup, false).await, without_entries);
}

/// The topic of a partition, its start offset and its entries.
type Exported = (TopicId, Offset, Option<Bytes>);

fn sorted(partitions: impl IntoIterator<Item = Exported>) -> Vec<Exported> {
    let mut partitions = Vec::from_iter(partitions);
    partitions.sort();
    partitions
}

async fn export_by_kafka(setup: &mut RightsSetup, with_entries: bool) -> Vec<Exported> {
    let groups = vec![ShareOffsetsGroup { group_id: QUEUE.to_owned(), topics: None }];
    let request = DescribeShareGroupOffsetsRequest { groups, with_entries };
    let topics = setup.kafka.kafka(1, &request).await.groups.remove(0).topics;
    sorted(topics.into_iter().flat_map(|topic| {
        topic.partitions.into_iter().map(move |it| (topic.topic_id, it.start_offset, it.entries))
    }))
}

#[tokio::test]
async fn hidden_topics_are_counted_but_not_named() {
    let mut setup = start().await;
    let names = ["orders", "refunds"];
    let topics = [add_topic(&mut setup, names[0]).await, add_topic(&mut setup, names[1]).await];
    // Topics count, not their partitions.
    let grown = native::AlterTopic {
        name: names[1].to_owned(),
        partitions: Some(3),
        configs: Vec::new(),
        replication_factor: None,
    };
    let alter = native::AlterTopicsRequest { topics: vec![grown], validate_only: false };
    assert_eq!(setup.admin.native(&alter).await.unwrap().topics[0].error, None);

    let request = native::DescribeGroupsRequest { groups: vec![QUEUE.to_owned()] };
    for (shown, hidden) in [(0, Some(2)), (1, Some(1)), (2, None)] {
        let rights = names[..shown].iter().map(|name| allow(Describe, Topic, name));
        setup.set_acls(rights.chain([allow(Describe, Group, QUEUE)])).await;
        let described = setup.native.native(&request).await.unwrap();
        assert_eq!(described.filtered.first().map(|group| group.hidden_topics), hidden);
        let offsets = described.groups[0].offsets.iter();
        assert_eq!(offsets.map(|topic| &topic.name).collect::<Vec<_>>(), names[..shown]);
        let figures = &described.queues[0].partitions;
        assert!(figures.iter().all(|it| topics[..shown].contains(&it.topic)), "{figures:?}");
    }
}

#[tokio::test]
async fn share_consumer_learns_that_it_may_not_add_a_topic() {
    let mut setup = start().await;
    let settings = [
        ("errors.deadletterqueue.topic.name", "dead"),
        ("errors.deadletterqueue.copy.record.enable", "true"),
        ("share.auto.offset.reset", "earliest"),
    ];
    change_settings(&mut setup, &settings).await;
    add_topic(&mut setup, "orders").await;
    let refunds = setup.topic("refunds").await;
    let letters = setup.topic("dead").await;
    for (topic, writable, expected) in [
        (refunds, "own", kafka::ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        // No right lets a queue run its own dead letters.
        (letters, "dead", kafka::ErrorCode::TOPIC_AUTHORIZATION_FAILED),
        (refunds, "dead", kafka::ErrorCode::NONE),
    ] {
        let rights = [(Read, Group, QUEUE), (Read, Topic, "*"), (Write, Topic, writable)];
        setup.set_acls(rights.map(|(operation, kind, name)| allow(operation, kind, name))).await;
        let response = setup.kafka.kafka(2, &share_fetch(QUEUE, topic)).await;
        let partition = &response.responses[0].partitions[0];
        assert_eq!((partition.partition_index, partition.error_code), (FIRST, expected));
        if expected == kafka::ErrorCode::NONE {
            assert!(!partition.records.is_empty());
        } else {
            let message = partition.error_message.as_deref().unwrap();
            assert!(message.contains("dead"), "{message}");
        }
    }
}

/// The queue would copy the records of that topic after its restore.
#[tokio::test]
async fn dead_letters_need_the_right_on_a_topic_in_the_trash() {
    let mut setup = start().await;
    add_topic(&mut setup, "orders").await;
    let deletion = native::DeleteTopicsRequest { names: vec!["orders".to_owned()] };
    setup.admin.native(&deletion).await.unwrap();
    let key = "errors.deadletterqueue.topic.name".to_owned();
    let changes = vec![native::ConfigChange { key, value: Some("dead".to_owned()) }];
    let request = native::GroupSettingsRequest { group: QUEUE.to_owned(), changes };
    let rights = || [allow(AlterConfigs, Group, QUEUE), allow(Write, Topic, "dead")];
    setup.set_acls(rights()).await;
    let refused = setup.native.native(&request).await.unwrap_err();
    assert_eq!(refused.code, ErrorCode::NotAuthorized, "{refused}");
    setup.set_acls(rights().into_iter().chain([allow(Read, Topic, "orders")])).await;
    setup.native.native(&request).await.unwrap();
}

/// The readers of the dead-letter topic must not get records on the word of a user who may not
/// write to that topic.
#[tokio::test]
async fn creator_without_rights_on_letters_keeps_its_dead_jobs() {
    let log = CapturedLog::of_process();
    let mut setup = start().await;
    let topic = setup.topic("orders").await;
    let letters = setup.topic("dlq.workers").await;
    setup.set_acls([allow(Read, Group, QUEUE), allow(Read, Topic, "orders")]).await;
    let topics = commit(QUEUE, topic, 0).topics;
    let start = native::StartQueueRequest { group: QUEUE.to_owned(), is_reset: false, topics };
    until_async("the queue exists", async || setup.native.native(&start).await).await;
    let mut skip = discard(QUEUE, topic, 0);
    skip.changes[0].action = native::JobAction::Skip;
    until_async("the job is dead", async || {
        let changed = setup.native.native(&skip).await;
        changed.is_ok_and(|it| it.outcomes == [JobOutcome::Changed])
    })
    .await;
    until("the letter is refused", || log.has_line(&[QUEUE, "whose creator may not write"])).await;

    change_settings(&mut setup, &[("errors.deadletterqueue.topic.name", "dlq.workers")]).await;
    // The topic has had one record from its creation.
    let fetch = fetch(letters, 1, 100);
    until_async("the letter is written", async || {
        let fetched = setup.admin.native(&fetch).await.unwrap();
        !fetched.topics[0].partitions[0].records.is_empty()
    })
    .await;
}
