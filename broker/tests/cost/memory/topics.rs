//! The heap of a cluster levels off while topics are created, used and deleted.
//!
//! `N=20` runs long enough to fill every bounded list of past changes, and then allows almost no
//! growth.

use futures_util::future::join_all;
use thalweg_client::admin::DeleteTopic;
use thalweg_client::{Client, NewTopic, Producer, Record, StartAt};
use thalweg_config::Address;
use thalweg_counting::bytes_live;
use thalweg_harness::until_async;
use thalweg_test::internal::cluster::{Cluster, voters_until, within};
use thalweg_units::Millis;

use crate::TURN;

const BROKERS: u16 = 3;

/// The topics that exist at the same time.
const TOPICS_AT_ONCE: usize = 5;

/// The topics of each of the test's two halves. `N` multiplies this.
const TOPICS: usize = 100;

/// The bytes that a topic may leave on one broker while the bounded lists of past changes still
/// grow: its entries in the voter's log and among those for observers, the responses to its
/// requests, and its id. Together they need about 4,000.
const FILLING_BYTES_MAX: usize = 10_000;

/// From this number of topics on, those lists are full, except the list of 10,000 ids.
const FULL_AFTER: usize = 2_000;

/// The bytes that a topic may leave then.
const FULL_BYTES_MAX: usize = 100;

async fn create_use_and_delete(client: &Client, producer: &Producer, number: usize) {
    let admin = client.admin();
    let name = format!("passing-{number}");
    let topic = NewTopic::new(&name).partitions(2).config("cleanup.policy", "compact");
    within(admin.create_topic(topic)).await.unwrap();
    // Large, so that the buffers of the connections between brokers change.
    let value = vec![7; 8_000];
    within(producer.send(Record::to(&name).key("key").value(&value)).await.unwrap()).await.unwrap();
    let mut consumer =
        within(client.consumer().topic(&name, StartAt::Earliest).build()).await.unwrap();
    within(consumer.next()).await.unwrap().unwrap();
    drop(consumer);
    within(admin.delete_topic(DeleteTopic::new(&name).purge(true))).await.unwrap();
}

/// Lets these topics come and go. Returns the smallest heap during the last quarter of them:
/// buffers come and go too, and the voters shorten their logs in steps.
async fn churn(cluster: &Cluster, topics: std::ops::Range<usize>) -> usize {
    let measured_from = topics.end - topics.len() / 4;
    let mut smallest = usize::MAX;
    for first in topics.step_by(TOPICS_AT_ONCE) {
        // A new client, because its memory would be counted too.
        let client = cluster.client();
        let producer = within(client.producer().build()).await.unwrap();
        let numbers = first..first + TOPICS_AT_ONCE;
        join_all(numbers.map(|number| create_use_and_delete(&client, &producer, number))).await;
        drop((producer, client));
        if first >= measured_from {
            until_forgotten(cluster).await;
            smallest = smallest.min(bytes_live());
        }
    }
    smallest
}

/// Waits until no broker has a metric of a deleted topic.
async fn until_forgotten(cluster: &Cluster) {
    for broker in 1..=BROKERS {
        let is_forgotten = async || !cluster.get(broker, "/metrics").await.1.contains("passing-");
        until_async("the metrics of deleted topics end", is_forgotten).await;
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn heap_levels_off_while_topics_come_and_go() {
    let _turn = TURN.lock().await;
    let topics = TOPICS * usize::try_from(thalweg_harness::number("N").unwrap_or(1)).unwrap();
    let mut cluster = Cluster::start(0);
    for broker in 1..=BROKERS {
        let mut config = cluster.config(broker);
        config.http_address = Some(Address::new("127.0.0.1", 0));
        config.storage.compaction_check_interval_ms = Millis::new(20);
        cluster.start_with(broker, config);
    }
    voters_until(&cluster.client(), BROKERS.into()).await;
    let before = churn(&cluster, 0..topics).await;
    let after = churn(&cluster, topics..2 * topics).await;
    let left = after.saturating_sub(before) / topics / usize::from(BROKERS);
    eprintln!("heap: {before} bytes after {topics} topics, {after} after twice as many");
    let allowed = if topics >= FULL_AFTER { FULL_BYTES_MAX } else { FILLING_BYTES_MAX };
    assert!(left <= allowed, "each topic has left {left} bytes on each broker");
}
