//! The trash in a whole broker: a deleted topic is hidden, comes back complete, and is purged for
//! each reason.

use std::fs;
use std::path::PathBuf;

use thalweg_client::admin::{DeleteTopic, RestoreTopic};
use thalweg_client::{Admin, CommitOffset, ConsumeError, ErrorCode, Offset, StartAt, TopicId};
use thalweg_harness::{copy_folder, until, until_async};
use thalweg_test::internal::one_broker::{
    Fixture, create, numbered, publish, read, values, within,
};

use crate::one_broker::metrics::ScrapedMetrics;

const TOPIC: &str = "orders";
const RECORDS: usize = 5;

/// Creates the topic with one partition, and with records that begin with `prefix`.
async fn fill(fixture: &Fixture, prefix: &str, configs: &[(&str, &str)]) -> TopicId {
    let client = fixture.client();
    create(&client, TOPIC, 1, configs).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, TOPIC, 0, &numbered(prefix, RECORDS)).await;
    within(client.admin().describe_topic(TOPIC)).await.unwrap().id
}

async fn assert_holds(fixture: &Fixture, topic: &str, prefix: &str) {
    assert_eq!(values(&read(&fixture.client(), topic, RECORDS).await), numbered(prefix, RECORDS));
}

fn folder(fixture: &Fixture, topic: TopicId) -> PathBuf {
    fixture.data().join(format!("{topic}-0"))
}

async fn trash(admin: &Admin) -> Vec<TopicId> {
    within(admin.list_trash()).await.unwrap().iter().map(|topic| topic.id).collect()
}

async fn until_purged(fixture: &Fixture, topic: TopicId, reason: &str) {
    until("the folder is deleted", || !folder(fixture, topic).exists()).await;
    ScrapedMetrics::once(
        fixture,
        &format!("thalweg_trash_purges_total{{reason=\"{reason}\"}}"),
        1.0,
    )
    .await;
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn deleted_topic_comes_back_after_a_restart() {
    let mut fixture = Fixture::start();
    let id = fill(&fixture, "v", &[("retention.ms", "-1")]).await;
    let admin = fixture.client().admin();
    let commit = CommitOffset::new(TOPIC, 0, Offset::new(3));
    within(admin.commit_group_offsets("g", [commit])).await.unwrap();
    let settings = within(admin.describe_topic(TOPIC)).await.unwrap().configs;
    let expiry = within(admin.delete_topic(DeleteTopic::new(TOPIC))).await.unwrap().expiry;
    drop(admin);
    assert!(fixture.stop());
    fixture.restart_with(|_| {});

    let admin = fixture.client().admin();
    let listed = within(admin.list_topics()).await.unwrap();
    assert!(listed.iter().all(|topic| !topic.name.contains(TOPIC)), "{listed:?}");
    assert_eq!(within(admin.group_offsets("g")).await.unwrap().len(), 0);
    let again = within(admin.delete_topic(TOPIC)).await.unwrap_err();
    assert_eq!(again.code(), Some(ErrorCode::UnknownTopic), "{again}");
    let trashed = within(admin.list_trash()).await.unwrap().remove(0);
    assert_eq!((trashed.id, trashed.name.as_str(), trashed.partitions), (id, TOPIC, 1));
    assert_eq!((trashed.expiry, expiry), (expiry, Some(trashed.deleted.plus(600_000))));
    let bytes = f64::from(u32::try_from(trashed.bytes).unwrap());
    assert!(bytes > 0.0);
    ScrapedMetrics::once(&fixture, "thalweg_trash_bytes", bytes).await;
    ScrapedMetrics::once(&fixture, "thalweg_topics", 1.0).await;

    within(admin.restore_topic(RestoreTopic::new(id))).await.unwrap();
    assert_holds(&fixture, TOPIC, "v").await;
    assert_eq!(within(admin.describe_topic(TOPIC)).await.unwrap().configs, settings);
    assert_eq!(within(admin.group_offsets("g")).await.unwrap()[0].offset, Offset::new(3));
    assert!(trash(&admin).await.is_empty());
}

#[tokio::test]
async fn name_is_refused_while_a_group_reads_its_namesake() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let admin = client.admin();
    let old = fill(&fixture, "old", &[]).await;
    within(admin.delete_topic(TOPIC)).await.unwrap();
    fill(&fixture, "new", &[]).await;
    let taken = within(admin.restore_topic(RestoreTopic::new(old))).await.unwrap_err();
    assert_eq!(taken.code(), Some(ErrorCode::TopicExists), "{taken}");

    let member = client.consumer().group("readers").subscribe([TOPIC]).start_at(StartAt::Earliest);
    let mut member = within(member.build()).await.unwrap();
    within(member.next()).await.unwrap().unwrap();
    let displace = || RestoreTopic::new(old).displace("newer");
    let busy = within(admin.restore_topic(displace())).await.unwrap_err();
    assert_eq!(busy.code(), Some(ErrorCode::GroupNotEmpty), "{busy}");
    assert!(busy.to_string().contains("\"readers\""), "{busy}");

    // Another name is free, and a member keeps its position in a deleted namesake.
    within(admin.restore_topic(RestoreTopic::new(old).name("older"))).await.unwrap();
    assert_holds(&fixture, "older", "old").await;
    within(admin.delete_topic("older")).await.unwrap();
    let new = within(admin.describe_topic(TOPIC)).await.unwrap().id;
    within(admin.delete_topic(TOPIC)).await.unwrap();
    let busy = within(admin.restore_topic(displace().name(TOPIC))).await.unwrap_err();
    assert_eq!(busy.code(), Some(ErrorCode::GroupNotEmpty), "{busy}");
    within(admin.restore_topic(RestoreTopic::new(new))).await.unwrap();

    within(member.close()).await.unwrap();
    within(admin.restore_topic(displace().name(TOPIC))).await.unwrap();
    assert_holds(&fixture, TOPIC, "old").await;
    assert_holds(&fixture, "newer", "new").await;
}

/// The consumer fetches by id, and would otherwise wait for records in the displaced topic.
#[tokio::test]
async fn consumer_without_a_group_notices_a_displacement() {
    let fixture = Fixture::start();
    let admin = fixture.client().admin();
    let old = fill(&fixture, "old", &[]).await;
    within(admin.delete_topic(TOPIC)).await.unwrap();
    fill(&fixture, "new", &[]).await;
    let own_client = fixture.client();
    let consumer = own_client.consumer().assign([(TOPIC, 0, StartAt::Earliest)]);
    let mut consumer = within(consumer.build()).await.unwrap();
    for _ in 0..RECORDS {
        within(consumer.next()).await.unwrap().unwrap();
    }
    within(admin.restore_topic(RestoreTopic::new(old).displace("newer"))).await.unwrap();
    let error = within(consumer.next()).await.unwrap().unwrap_err();
    assert!(matches!(error, ConsumeError::TopicDeleted { .. }), "{error}");
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn request_purges_at_once() {
    let fixture = Fixture::start();
    let admin = fixture.client().admin();
    let id = fill(&fixture, "v", &[]).await;
    let live = within(admin.purge_topic(id)).await.unwrap_err();
    assert_eq!(live.code(), Some(ErrorCode::UnknownTopic), "{live}");
    for (purge, has_expiry) in [(false, true), (true, false)] {
        let trial = DeleteTopic::new(TOPIC).purge(purge).validate_only(true);
        let expiry = within(admin.delete_topic(trial)).await.unwrap().expiry;
        assert_eq!(expiry.is_some(), has_expiry);
    }
    assert_holds(&fixture, TOPIC, "v").await;
    within(admin.delete_topic(TOPIC)).await.unwrap();
    assert!(folder(&fixture, id).exists());
    within(admin.purge_topic(id)).await.unwrap();
    until_purged(&fixture, id, "request").await;
    let gone = within(admin.restore_topic(RestoreTopic::new(id))).await.unwrap_err();
    assert_eq!(gone.code(), Some(ErrorCode::UnknownTopic), "{gone}");
}

#[tokio::test]
async fn deletion_is_final_on_request_or_without_a_trash() {
    for (trash_ms, purge) in [(None, true), (Some("0"), false)] {
        let fixture = Fixture::start();
        let id = fill(&fixture, "v", trash_ms.map(|ms| ("trash.ms", ms)).as_slice()).await;
        let admin = fixture.client().admin();
        let deleted = within(admin.delete_topic(DeleteTopic::new(TOPIC).purge(purge))).await;
        assert_eq!(deleted.unwrap().expiry, None);
        until("the folder is deleted", || !folder(&fixture, id).exists()).await;
        assert!(trash(&admin).await.is_empty());
    }
}

#[tokio::test]
async fn expired_topic_is_purged() {
    let fixture = Fixture::start();
    let id = fill(&fixture, "v", &[("trash.ms", "1")]).await;
    within(fixture.client().admin().delete_topic(TOPIC)).await.unwrap();
    until_purged(&fixture, id, "time").await;
}

#[tokio::test]
async fn trash_makes_way_at_the_limit_of_topics() {
    let fixture = Fixture::start_with(|config| config.limits.topics_max = 2);
    let admin = fixture.client().admin();
    let first = fill(&fixture, "first", &[]).await;
    within(admin.delete_topic(TOPIC)).await.unwrap();
    let second = fill(&fixture, "second", &[]).await;
    within(admin.delete_topic(TOPIC)).await.unwrap();
    fill(&fixture, "third", &[]).await;
    until_purged(&fixture, first, "limits").await;
    assert_eq!(trash(&admin).await, [second]);
}

/// The lost changes have restored the topic.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn start_with_lost_metadata_keeps_the_trash() {
    let mut fixture = Fixture::start();
    let id = fill(&fixture, "v", &[]).await;
    within(fixture.client().admin().delete_topic(TOPIC)).await.unwrap();
    assert!(fixture.stop());
    let metadata = fixture.data().join("metadata");
    let older = fixture.folder.path().join("older");
    copy_folder(&metadata, &older);
    fixture.restart_with(|_| {});
    within(fixture.client().admin().restore_topic(RestoreTopic::new(id))).await.unwrap();
    assert!(fixture.stop());
    fs::remove_dir_all(&metadata).unwrap();
    copy_folder(&older, &metadata);

    // With an expiry, the limit would purge the topic.
    fixture.restart_with(|config| config.limits.topics_max = 1);
    create(&fixture.client(), "other", 1, &[]).await;
    let admin = fixture.client().admin();
    let has_no_expiry = async || admin.list_trash().await.unwrap()[0].expiry.is_none();
    until_async("the expiry is removed", has_no_expiry).await;
    within(admin.restore_topic(RestoreTopic::new(id))).await.unwrap();
    assert_holds(&fixture, TOPIC, "v").await;
}
