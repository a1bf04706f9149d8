//! Tiering is refused below metadata version 5, and takes the records of the earlier release after the version is raised.

use std::fmt::Write;

use thalweg_client::{Admin, AlterTopic, NewTopic};
use thalweg_harness::{program, run};

use super::{old_program, raise_version, restart};
use crate::brokers::{BROKERS, Cluster, lead, voters};
use crate::tiering::bucket::{Bucket, QUICK};
use crate::tiering::topic::{ENABLE, NAME, Topic, lines};

/// The reasons for which a new and an existing topic cannot be tiered.
async fn refusals(admin: &Admin) -> [String; 2] {
    let created = admin.create_topic(NewTopic::new("early").config(ENABLE, "true")).await;
    let altered = admin.alter_topic(AlterTopic::new(NAME).set(ENABLE, "true")).await;
    [created.unwrap_err().to_string(), altered.unwrap_err().to_string()]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn tiering_starts_after_the_version_is_raised() {
    let (old, bucket) = (old_program(), Bucket::start());
    let mut config = String::new();
    for (key, value) in bucket.settings(&QUICK).iter().filter_map(|it| it.split_once('=')) {
        writeln!(config, "{key} = '{value}'").unwrap();
    }
    std::fs::write(bucket.path("broker.toml"), config).unwrap();
    let mut cluster = Cluster::start_release(&old);
    cluster.configure(bucket.path("broker.toml"));
    let topic = Topic::at(&cluster.addresses());
    voters(&topic.admin).await;
    // Release 0.1.0 has no local retention.
    let new = NewTopic::new(NAME).partitions(1).replication_factor(3);
    let new = new.config("segment.bytes", "16384").config("max.message.bytes", "8192");
    topic.admin.create_topic(new).await.unwrap();
    topic.append(0..300);

    for place in 0..BROKERS {
        restart(&mut cluster, place, None, &[NAME]).await;
    }
    for refusal in refusals(&cluster.client().admin()).await {
        assert!(refusal.contains("thalweg cluster upgrade"), "{refusal}");
    }
    topic.append(300..600);

    // Brokers with a store have written nothing that the earlier release cannot read.
    for place in 0..BROKERS {
        restart(&mut cluster, place, Some(&old), &[NAME]).await;
        refusals(&cluster.client().admin()).await;
    }
    topic.assert_holds(0..600);
    for place in 0..BROKERS {
        restart(&mut cluster, place, None, &[NAME]).await;
    }
    assert_eq!(bucket.mock.keys(), Vec::<String>::new());

    raise_version(&mut cluster).await;
    let topic = Topic::at(&cluster.addresses());
    topic.set(&[(ENABLE, "true"), ("local.retention.bytes", "1")]).await;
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
