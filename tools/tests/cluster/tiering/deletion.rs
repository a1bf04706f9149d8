//! Retention, switching off and the deletion of a topic remove exactly the needless objects.

use std::process::Command;

use thalweg_client::admin::DeleteTopic;
use thalweg_client::{NewTopic, Offset};
use thalweg_harness::s3::MockStoreFault;
use thalweg_harness::{Broker, golden, run, until, until_async};

use super::bucket::{Bucket, QUICK};
use super::topic::{ENABLE, NAME, TieredTestTopic, lines, verify};
use crate::cluster::brokers::{BROKERS, in_sync, lead, place, voters};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn new_leader_counts_bytes_in_both_tiers_once() {
    let bucket = Bucket::start();
    let cluster = bucket.start_cluster();
    voters(&cluster.client().admin()).await;
    let topic = TieredTestTopic::create(&cluster.addresses(), 3).await;
    topic.set(&[("local.retention.bytes", "-2")]).await;
    for end in [200, 400, 600, 800] {
        topic.append(end - 200..end);
        topic.until("an object ends here", |it| it.saved_end == Some(Offset::new(end))).await;
    }
    let leader = place(in_sync(&topic.admin, NAME).await.partitions[0].leader);
    lead(&topic.admin, &[NAME], (leader + 1) % BROKERS).await;
    let tiers = topic.until("the size is known", |it| it.remote_bytes > Some(160_000)).await;
    assert_eq!(tiers.local_start.get(), 0);

    // The size of 500 records.
    topic.set(&[("retention.bytes", &(tiers.remote_bytes.unwrap() * 5 / 8).to_string())]).await;
    topic.until("the oldest object expires", |it| it.log_start.get() >= 200).await;
    until_async("its object is swept", async || {
        bucket.objects() == verify(&topic.admin, NAME, 0).await
    })
    .await;
    let read = topic.read();
    let start = 800 - i64::try_from(read.lines().count()).unwrap();
    assert!((200..400).contains(&start), "the log begins at {start}");
    assert_eq!(read, lines(start..800));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn tiering_is_paused_switched_off_and_on_again() {
    let bucket = Bucket::start();
    let mut broker = bucket.start_broker(&bucket.path("data"), &[]);
    let topic = TieredTestTopic::create(&broker.address, 1).await;
    topic.archive(0..300).await;

    topic.set(&[("remote.log.copy.disable", "true")]).await;
    topic.append(300..600);
    // Another topic shows that the time for an upload has passed.
    let clock = NewTopic::new("clock").partitions(1).config(ENABLE, "true");
    topic.admin.create_topic(clock).await.unwrap();
    broker.run_with(&["produce", "clock"], b"tick\n").good();
    until_async("the other topic is saved", async || {
        let tiers = topic.admin.describe_tiers("clock").await.unwrap();
        tiers.iter().any(|it| it.saved_end == Some(Offset::new(1)))
    })
    .await;
    topic.admin.delete_topic(DeleteTopic::new("clock").purge(true)).await.unwrap();
    assert_eq!(topic.tiers().await.remote_end, Some(Offset::new(300)));
    topic.assert_holds(0..600);

    topic.set(&[(ENABLE, "false"), ("remote.log.delete.on.disable", "true")]).await;
    until("the objects are swept", || bucket.objects() == 0).await;
    let start = topic.tiers().await.log_start.get();
    assert!((1..=300).contains(&start), "the log begins at {start}");
    topic.assert_holds(start..600);

    topic.set(&[(ENABLE, "true"), ("remote.log.copy.disable", "false")]).await;
    topic.archive(600..900).await;
    broker.kill();
    let broker = bucket.start_broker(&bucket.path("data"), &[]);
    TieredTestTopic::at(&broker.address).assert_holds(start..900);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn object_that_arrives_after_its_topics_end_is_swept() {
    let bucket = Bucket::start();
    let mut broker = bucket.start_broker(&bucket.path("data"), &[]);
    let topic = TieredTestTopic::create(&broker.address, 1).await;
    topic.archive(0..300).await;
    bucket.mock.set_fault(MockStoreFault::Hang);
    let objects = bucket.objects();
    let uploads = bucket.mock.requests("PUT");
    topic.append(300..310);
    until("an upload hangs", || bucket.mock.requests("PUT") > uploads).await;
    topic.admin.delete_topic(DeleteTopic::new(NAME).purge(true)).await.unwrap();
    broker.kill();
    bucket.mock.set_fault(MockStoreFault::None);
    until("the object arrives", || bucket.objects() > objects).await;

    let broker = bucket.start_broker(&bucket.path("data"), &[]);
    until("the objects are swept", || bucket.objects() == 0).await;
    // A topic with the same name inherits nothing.
    let topic = TieredTestTopic::create(&broker.address, 1).await;
    topic.archive(0..200).await;
    topic.assert_holds(0..200);
}

fn seaweedfs(name: &str) -> Option<String> {
    std::env::var(format!("THALWEG_TEST_S3_{name}")).ok()
}

/// The number of objects with records, from a listing that does not use our code.
fn objects_in_seaweedfs() -> usize {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--fail", "--noproxy", "*"]);
    curl.args(["--user", "test-id:test-secret", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
    curl.args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
    curl.arg(format!("{}/tiered?list-type=2", seaweedfs("ENDPOINT").unwrap()));
    let listing = run(&mut curl, b"").good().stdout;
    let keys = listing.split("<Key>").skip(1).filter_map(|rest| rest.split_once("</Key>"));
    keys.filter(|(key, _)| !key.contains("/catalog/")).count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs SeaweedFS"]
async fn deleted_topic_leaves_nothing_in_seaweedfs() {
    if seaweedfs("URL").is_none() {
        // The script starts the server, and runs this test again with the variables.
        let mut script = Command::new(golden::folder("scripts/seaweedfs.sh"));
        script.arg(std::env::current_exe().unwrap());
        let ran = run(script.args(["--ignored", "deleted_topic_leaves_nothing"]), b"").good();
        return assert!(ran.stdout.contains("1 passed"), "{ran:?}");
    }
    let store = ["url", "endpoint", "credentials_file"]
        .map(|key| format!("tiering.{key}={}", seaweedfs(&key.to_uppercase()).unwrap()));
    let folder = tempfile::tempdir().unwrap();
    let start = |times: &[&str]| {
        let settings = [&store.each_ref().map(String::as_str), times].concat();
        Broker::start_set(&folder.path().join("data"), &settings, &[])
    };
    let mut broker = start(&QUICK);
    TieredTestTopic::create(&broker.address, 1).await.archive(0..300).await;
    let objects = objects_in_seaweedfs();
    broker.kill();

    // With this interval the upload stays unfinished: the object is stored, but never committed.
    let mut broker = start(&["tiering.upload_delay_ms=0", "tiering.interval_ms=1h"]);
    let topic = TieredTestTopic::at(&broker.address);
    topic.append(300..600);
    until("an object is stored", || objects_in_seaweedfs() > objects).await;
    assert_eq!(topic.tiers().await.remote_end, Some(Offset::new(300)));
    topic.admin.delete_topic(DeleteTopic::new(NAME).purge(true)).await.unwrap();
    broker.kill();

    let _broker = start(&QUICK);
    until("the objects are swept", || objects_in_seaweedfs() == 0).await;
}
