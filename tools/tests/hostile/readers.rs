//! Clients that never read their responses. The broker must limit the memory for unread responses.

use std::time::Duration;

use thalweg_client::Record;
use thalweg_harness::observe::Watch;
use thalweg_harness::raw::BlockingConnection;
use thalweg_harness::{Broker, runtime, say};
use thalweg_protocol::native::{DescribeTopicsRequest, MetadataRequest};

use super::GROWTH_KIB_MAX;
use super::generator::{request, sentinel};
use super::good::{self, TARGET, TOPIC};
use super::stalled::{fetch, stuff};
use crate::load::topic::Topic;

const READERS: usize = 60;

/// The number of topics. Describing them all gives a large response to a small request.
const TOPICS: usize = 40;

#[test]
#[ignore = "slow: runs real processes"]
fn unread_responses_use_little_memory() {
    let temp = tempfile::tempdir().unwrap();
    let settings = ["limits.slow_reader_ms_max=3s", "log.level=error"];
    let mut broker = Broker::start_set(&temp.path().join("data"), &settings, &[]);
    let runtime = runtime();
    let client = good::client(&broker);
    let target = runtime.block_on(async {
        good::create(&client, TOPIC, &[]).await;
        good::create(&client, TARGET, &[]).await;
        for number in 0..TOPICS {
            good::create(&client, &format!("topic-{number}"), &[]).await;
        }
        let producer = client.producer().build().await.unwrap();
        let value = vec![7; 900_000];
        for _ in 0..8 {
            let sent = producer.send(Record::to(TARGET).value(&value)).await.unwrap();
            sent.await.unwrap();
        }
        client.admin().describe_topic(TARGET).await.unwrap().id
    });
    let names = |start: &str, count: usize| -> Option<Vec<String>> {
        Some((0..count).map(|number| format!("{start}-{number}")).collect())
    };
    let asked = [
        fetch(target, 1 << 20),
        request(4, &DescribeTopicsRequest { names: names("topic", TOPICS) }),
        request(5, &MetadataRequest { names: names("topic", TOPICS), ids: Vec::new() }),
        request(6, &DescribeTopicsRequest { names: names("none", 500) }),
        sentinel(),
    ];
    let mut published = Topic::new(TOPIC);
    let load = runtime.block_on(published.start_load(client.producer()));
    let before_kib = broker.anonymous_kib().unwrap();
    let watch = Watch::start(&broker);
    let mut stalled = 0;
    let held: Vec<BlockingConnection> = (0..READERS)
        .map(|number| {
            let mut raw = BlockingConnection::greeted(&broker.address).unwrap();
            let asked = asked[number % asked.len()].repeat(200);
            // The socket becomes full more than once, because the broker continues reading up to
            // its limit.
            for _ in 0..20 {
                stalled += usize::from(stuff(&mut raw, &asked, 64 << 20).unwrap());
                std::thread::sleep(Duration::from_millis(1));
            }
            raw
        })
        .collect();
    let metrics = broker.metrics_until("all of them are closed as slow readers", |now| {
        now.sum("thalweg_connections_closed_total", "slow_reader")
            >= f64::from(u32::try_from(READERS).unwrap())
    });
    let acknowledged = runtime.block_on(load.finish()).counts.acknowledged;
    runtime.block_on(published.check(&client));
    let largest_kib = watch.largest_kib();
    say(&format!(
        "READERS: {} connections that asked without end and never read were closed ({:?}); a good client got {acknowledged} \
         records acknowledged; anonymous memory {before_kib} KiB before, {largest_kib} KiB at most",
        held.len(),
        metrics.by_label("thalweg_connections_closed_total", "reason"),
    ));
    assert!(stalled >= READERS, "vacuous: the broker read on in {stalled} of {READERS} cases");
    assert!(
        largest_kib < before_kib + GROWTH_KIB_MAX,
        "memory grew from {before_kib} to {largest_kib} KiB"
    );
    assert!(broker.is_up() && acknowledged > 0);
}
