//! Producers and groups of both protocols use one topic while the broker is killed with `kill -9`,
//! and members join.
//!
//! No acknowledged record may be lost, duplicated or reordered. Both groups read every record, and
//! no committed offset moves back. `N` is the number of kills (default 4).

mod member;
mod producer;

use std::time::Duration;

use thalweg_client::{Client, StartAt};
use thalweg_harness::{Broker, Turn, number, until};
use thalweg_test::history::{Journal, assert_none, check_strictly, coverage};
use tokio::task::JoinHandle;

use super::broker_kill::workload::{LASTING, TOPIC, client, start_load};
use member::KafkaMember;
use producer::KafkaProducer;

const NATIVE_GROUP: &str = "native";

/// The time until a client connects again.
async fn pause() {
    tokio::time::sleep(Duration::from_millis(5)).await;
}

/// A member of a group with the native protocol, which reads until it is aborted.
async fn native_member(address: &str, journal: Journal) -> JoinHandle<()> {
    let client = Client::builder().bootstrap(address).client_name("member").build().unwrap();
    let group =
        client.consumer().group(NATIVE_GROUP).subscribe([TOPIC]).start_at(StartAt::Earliest);
    let mut consumer = group.build().await.unwrap();
    tokio::spawn(async move {
        let reader = journal.reader(Some(NATIVE_GROUP));
        while let Some(event) = consumer.next_event().await {
            journal.add_event(reader, &event.unwrap());
        }
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kills_harm_no_client_of_either_protocol() {
    let _turn = Turn::take();
    let kills = number("N").unwrap_or(4);
    let mut random = fastrand::Rng::with_seed(number("SEED").unwrap_or(1));
    let folder = tempfile::tempdir().unwrap();
    let settings = ["groups.initial_delay_ms=0"];
    let mut broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    broker.run(&["topic", "create", TOPIC, "-p", "3", "-c", "segment.bytes=16KiB"]).good();
    let address = broker.address.clone();

    let journal = Journal::start(&[TOPIC]);
    let native = start_load(&address, &journal, LASTING).await;
    let kafka = KafkaProducer::start(&address, &journal);
    let mut native_members = Vec::new();
    let mut kafka_members = Vec::new();
    for _ in 0..kills {
        native_members.push(native_member(&address, journal.clone()).await);
        // Joins while the broker is killed.
        kafka_members.push(KafkaMember::start(&address, &journal));
        let wanted = native.acknowledged() + random.u64(50..400);
        native.reaches(wanted).await;
        journal.check_problems();
        broker.kill();
        broker = broker.restart();
    }
    let counts = [native.finish().await.counts.acknowledged, kafka.finish().await];
    journal.check_problems();
    assert!(counts.iter().all(|count| *count > 50), "vacuous: {counts:?} acknowledged");
    let stored = journal.read_to_end(&client(&address)).await;
    assert_none(&journal.judge(check_strictly));
    for group in [NATIVE_GROUP, member::GROUP] {
        let read = || journal.judge(|history| coverage(history, group).records);
        let has_ended = || read() >= stored || kafka_members.iter().any(KafkaMember::has_failed);
        until(&format!("{group} reads {stored} records"), has_ended).await;
    }
    for member in kafka_members {
        member.finish().await;
    }
    native_members.iter().for_each(JoinHandle::abort);
    assert_none(&journal.judge(check_strictly));
    eprintln!("{kills} kills, records acknowledged by protocol: {counts:?}");
    assert_eq!(broker.stop(), 0, "{}", broker.log());
}
