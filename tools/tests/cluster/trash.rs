//! A topic is deleted under load, loses a leader in the trash, and is restored.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_client::{Client, ErrorCode, NewQueue, NewTopic, SendError};
use thalweg_harness::until;
use thalweg_test::history::{Action, Journal, Operation, RecordAt, RecordId, check, coverage};
use tokio_util::sync::CancellationToken;

use super::brokers::{BROKERS, Cluster, in_sync, lead, place, voters};
use crate::load::topic::delete_by_kafka;
use crate::load::{Consumers, GROUP, JOBS, Load, QUEUE, Writer, WriterPace, partitions};

const PARTITIONS: i32 = 3;
const TICK: Duration = Duration::from_millis(50);

/// The producer keeps sending while the topic is in the trash.
async fn start_load(client: &Client, journal: &Journal) -> Load {
    let writer = Writer {
        pace: WriterPace::Rounds(TICK),
        tolerates: |error: &SendError| error.code() == Some(ErrorCode::UnknownTopic),
        ..Writer::new(0, client.producer(), partitions(JOBS, 0..PARTITIONS))
    };
    Load::start(journal, vec![writer]).await
}

/// All records that any reader has got.
fn read_records(history: &[Operation]) -> BTreeMap<RecordAt, RecordId> {
    let mut read = BTreeMap::new();
    for Operation { partition, action, .. } in history {
        if let Action::Poll { records, .. } = action {
            let positioned = records.iter();
            read.extend(positioned.map(|(offset, id)| (RecordAt::new(*partition, *offset), *id)));
        }
    }
    read
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn restored_topic_loses_nothing_after_a_kill() {
    let mut cluster = Cluster::start(&[]);
    let client = cluster.client();
    let admin = client.admin();
    voters(&admin).await;
    admin.create_topic(NewTopic::new(JOBS).partitions(PARTITIONS)).await.unwrap();
    admin.create_queue(NewQueue::new(QUEUE).topic(JOBS)).await.unwrap();
    let victim = place(in_sync(&admin, JOBS).await.partitions[0].leader);

    let journal = Journal::start(&[JOBS]);
    let consumers = Consumers {
        client: client.clone(),
        tick: TICK,
        journal: journal.clone(),
        attempts: Arc::default(),
    };
    let stop = CancellationToken::new();
    let consuming = tokio::spawn(consumers.clone().run(&[JOBS], stop.clone()));
    let load = start_load(&client, &journal).await;
    let read_by_group = || journal.judge(|history| coverage(history, GROUP).records);
    until("the group reads", || read_by_group() >= 100).await;
    until("the queue works", || consumers.attempts.lock().unwrap().len() >= 100).await;

    delete_by_kafka(&cluster.address(victim), JOBS).await;
    until("the producer misses its topic", || {
        let counts = load.progress.total();
        counts.failed + counts.unknown > 0
    })
    .await;
    cluster.kill(victim);
    cluster.run(&["trash", "restore", JOBS, "--timeout", "2m"]).good();
    load.catches_up().await;
    cluster.start_one(victim);
    load.finish().await;

    let stored = journal.read_to_end(&client).await;
    let jobs = journal.judge(read_records);
    until("the group has read all records", || read_by_group() >= stored).await;
    until("the queue has finished all jobs", || {
        let anomalies = consumers.queue_anomalies(&jobs);
        if anomalies.is_empty() { Ok(()) } else { Err(anomalies) }
    })
    .await;
    stop.cancel();
    consuming.await.unwrap();
    for place in 0..BROKERS {
        // Consumers read from leaders, so this checks the copy of each broker.
        lead(&admin, &[JOBS], place).await;
        assert_eq!(journal.read_to_end(&client).await, stored);
    }
    journal.check_problems();
    let anomalies = journal.judge(check);
    assert!(anomalies.is_empty(), "{anomalies:#?}");
}
