//! An upgrade deletes no record that is within its retention. The records have timestamps from
//! 2001, so only the times of their appends keep them.

use thalweg_client::{NewTopic, Record};
use thalweg_harness::until;
use thalweg_protocol::TimestampMs;

use super::{old_program, raise_version, restart};
use crate::cluster::brokers::{BROKERS, Cluster, lead, voters};

const KEPT: &str = "kept";

/// The records of this topic expire at once, which shows that retention has run.
const EXPIRING: &str = "expiring";

const TOPICS: [&str; 2] = [KEPT, EXPIRING];

async fn publish(cluster: &Cluster, topic: &str) {
    let producer = cluster.client().producer().build().await.unwrap();
    let record = Record::to(topic).value("old").timestamp(TimestampMs::new(1_000_000_000_000));
    producer.send(record).await.unwrap().await.unwrap();
    producer.close().await.unwrap();
}

/// `None` if the read fails, as it may during a deletion.
fn count(cluster: &Cluster, topic: &str) -> Option<usize> {
    let read = cluster.run(&["consume", topic, "--from", "beginning", "--timeout", "1m"]);
    (read.code == 0).then(|| read.stdout.lines().count())
}

/// Has this broker lead, append a record, and check the retention of both topics.
async fn assert_keeps_all(cluster: &Cluster, place: usize, records: &mut usize) {
    lead(&cluster.client().admin(), &TOPICS, place).await;
    publish(cluster, KEPT).await;
    *records += 1;
    // The second check begins after the first has visited all topics.
    for _ in 0..2 {
        publish(cluster, EXPIRING).await;
        until("retention has run", || count(cluster, EXPIRING) == Some(0)).await;
    }
    assert_eq!(count(cluster, KEPT), Some(*records));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn upgrade_keeps_records_within_their_retention() {
    let mut cluster = Cluster::start_release(&old_program());
    let config = cluster.folder().join("retention.toml");
    std::fs::write(&config, "storage.retention_check_interval_ms = '100ms'\n").unwrap();
    cluster.configure(config);
    let admin = cluster.client().admin();
    voters(&admin).await;
    for (name, retention_ms) in [(KEPT, "86400000"), (EXPIRING, "1")] {
        let topic = NewTopic::new(name).partitions(1).replication_factor(3);
        admin.create_topic(topic.config("retention.ms", retention_ms)).await.unwrap();
    }
    publish(&cluster, KEPT).await;
    let mut records = 1;
    for place in 0..BROKERS {
        restart(&mut cluster, place, None, &TOPICS).await;
        assert_keeps_all(&cluster, place, &mut records).await;
    }
    raise_version(&mut cluster).await;
    for place in 0..BROKERS {
        assert_keeps_all(&cluster, place, &mut records).await;
        cluster.kill(place);
        cluster.start_one(place);
        assert_keeps_all(&cluster, place, &mut records).await;
    }
}
