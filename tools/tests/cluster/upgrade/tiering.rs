//! Both releases read and continue the objects of the other release.

use std::fmt::Write;
use std::path::Path;

use thalweg_client::admin::AttachRemote;
use thalweg_client::{Client, NewTopic, Offset, Record};
use thalweg_harness::{Broker, program, run, thalweg};
use thalweg_launcher::process;

use super::{old_program, raise_version, restart};
use crate::cluster::brokers::{BROKERS, Cluster, lead, voters};
use crate::cluster::tiering::bucket::{Bucket, QUICK};
use crate::cluster::tiering::topic::{ENABLE, NAME, TieredTestTopic, lines};

const TIERED: [(&str, &str); 2] = [(ENABLE, "true"), ("local.retention.bytes", "1")];

async fn restart_all(cluster: &mut Cluster, program: Option<&Path>) {
    for place in 0..BROKERS {
        restart(cluster, place, program, &[NAME]).await;
    }
}

/// Uploads the offsets below 600, first with the earlier release, then with this build, and then
/// with the earlier release again.
async fn archive_with_both_releases(cluster: &mut Cluster, topic: &TieredTestTopic, old: &Path) {
    // The first start had no store.
    restart_all(cluster, Some(old)).await;
    topic.set(&TIERED).await;
    topic.archive(0..200).await;
    for (program, end) in [(None, 400), (Some(old), 600)] {
        restart_all(cluster, program).await;
        topic.archive(end - 200..end).await;
        topic.assert_holds(0..end);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn tiering_works_after_an_upgrade() {
    let old = old_program();
    let bucket = Bucket::start();
    let mut config = String::new();
    for (key, value) in bucket.settings(&QUICK).iter().filter_map(|it| it.split_once('=')) {
        writeln!(config, "{key} = '{value}'").unwrap();
    }
    std::fs::write(bucket.path("broker.toml"), config).unwrap();
    let mut cluster = Cluster::start_release(&old);
    cluster.configure(bucket.path("broker.toml"));
    let topic = TieredTestTopic::at(&cluster.addresses());
    voters(&topic.admin).await;
    let new = NewTopic::new(NAME).partitions(1).replication_factor(3);
    let new = new.config("segment.bytes", "16384").config("max.message.bytes", "8192");
    topic.admin.create_topic(new).await.unwrap();
    cluster.configure_release(bucket.path("broker.toml"));
    archive_with_both_releases(&mut cluster, &topic, &old).await;
    restart_all(&mut cluster, None).await;

    raise_version(&mut cluster).await;
    let topic = TieredTestTopic::at(&cluster.addresses());
    topic.set(&TIERED).await;
    topic.archive(600..900).await;
    cluster.kill_all();
    cluster.start_together(&[0, 1, 2]);
    for place in 0..BROKERS {
        lead(&topic.admin, &[NAME], place).await;
        topic.assert_holds(0..900);
    }
    // The client of the earlier release reads from the store, too.
    let read = ["consume", NAME, "--broker", &cluster.addresses(), "--timeout", "1m"];
    assert_eq!(run(program(&old).args(read), b"").good().stdout, lines(0..900));
}

/// The last object ends between the records of two transactions and the marker of the first.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn store_of_the_earlier_release_keeps_its_outcomes() {
    let bucket = Bucket::start();
    let mut command = program(&old_program());
    let data = bucket.path("original");
    let any = "127.0.0.1:0";
    process::serve(&mut command, &data, any, any, &bucket.settings(&QUICK));
    let mut original = Broker::spawn(&mut command, &data);
    let topic = TieredTestTopic::create(&original.address, 1).await;
    let client = Client::builder().bootstrap(&original.address).build().unwrap();
    let mut first = client.producer().transactional("first").await.unwrap();
    let mut second = client.producer().transactional("second").await.unwrap();
    let mut committed = first.begin().await.unwrap();
    committed.send(Record::to(NAME).value("committed")).await.unwrap();
    committed.flush().await.unwrap();
    let mut open = second.begin().await.unwrap();
    open.send(Record::to(NAME).value("open")).await.unwrap();
    open.flush().await.unwrap();
    committed.commit().await.unwrap();
    topic.until("a catalog lists the record", |it| it.saved_end == Some(Offset::new(1))).await;
    original.kill();

    let next = bucket.start_broker(&bucket.path("next"), &["topic_defaults.retention.ms=1"]);
    let topic = TieredTestTopic::at(&next.address);
    topic.admin.attach_remote(AttachRemote::new().take_over(true)).await.unwrap();
    assert_eq!(topic.read(), "committed\n");
    let backup = bucket.path("backup");
    let plain = bucket.path("plain");
    run(next.command(&["backup", "create"]).arg(&backup), b"").good();
    let restore = ["backup", "restore", "--without-tiering", "--data-dir"];
    run(thalweg().args(restore).arg(&plain).arg(&backup), b"").good();
    assert_eq!(Broker::start(&plain).run(&["consume", NAME]).good().stdout, "committed\n");
}
