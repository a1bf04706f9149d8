//! Measures how long a client with default options has to wait after the failure of a leader.

use std::time::Duration;

use futures_util::future::join_all;
use thalweg_client::{NewTopic, Producer, Record};
use thalweg_harness::{number, say};
use tokio::time::Instant;

use super::brokers::{Cluster, in_sync, place, voters};
use super::faults::Fault;

const TOPIC: &str = "writes";
const PARTITIONS: i32 = 6;

/// Writes a record to each of these partitions, and waits for all acknowledgements.
async fn write(producer: &Producer, partitions: &[i32]) {
    let write = |partition: &i32| {
        let record = Record::to(TOPIC).partition(*partition).value("hello");
        async { producer.send(record).await.unwrap().await.unwrap() }
    };
    join_all(partitions.iter().map(write)).await;
}

/// The name of each row, its fault, and whether that hits the controller, which also leads
/// partitions.
const FAILURES: [(&str, Fault, bool); 4] = [
    ("killed", Fault::Killed, false),
    ("paused", Fault::Paused, false),
    ("cut off", Fault::CutOff, false),
    ("controller killed", Fault::Killed, true),
];

/// Makes leaders fail in each way, `N` times or once, and prints the times from the fault to the
/// first acknowledged write. `ROW` chooses the rows whose names contain it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn writes_stop_briefly() {
    let mut cluster = Cluster::start(&[]);
    let client = cluster.client();
    voters(&client.admin()).await;
    client.admin().create_topic(NewTopic::new(TOPIC).partitions(PARTITIONS)).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    let all: Vec<i32> = (0..PARTITIONS).collect();
    say("leader                  times        p50    longest");
    let chosen = std::env::var("ROW").unwrap_or_default();
    for (row, fault, is_controller) in FAILURES.into_iter().filter(|it| it.0.contains(&chosen)) {
        let mut times: Vec<Duration> = Vec::new();
        for _ in 0..number("N").unwrap_or(1) {
            let topic = in_sync(&client.admin(), TOPIC).await;
            // Now the client knows all leaders and is connected to them.
            write(&producer, &all).await;
            let controller = place(client.admin().describe_cluster().await.unwrap().controller);
            let mut leaders = topic.partitions.iter().map(|it| place(it.leader));
            let victim = leaders.find(|it| (*it == controller) == is_controller).unwrap();
            let led = topic.partitions.iter().filter(|it| place(it.leader) == victim);
            let led: Vec<i32> = led.map(|it| it.partition.get()).collect();
            let failed = Instant::now();
            cluster.strike(fault, victim);
            write(&producer, &led).await;
            times.push(failed.elapsed());
            cluster.mend(fault, victim);
            voters(&client.admin()).await;
        }
        times.sort();
        let p50 = times[times.len() / 2];
        let longest = times[times.len() - 1];
        let p50 = p50.as_millis();
        let longest = longest.as_millis();
        say(&format!("{row:<22} {:>6} {p50:>7} ms {longest:>7} ms", times.len()));
    }
}
