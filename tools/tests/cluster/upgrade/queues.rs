//! A queue keeps its locks through an upgrade.

use std::time::Duration;

use thalweg_client::{
    Acknowledgement, Client, CommitOffset, Delivery, NewQueue, NewTopic, Queue, Record, Verdict,
};
use thalweg_harness::{DEADLINE, program, run, until_async};

use super::{old_program, raise_version, restart};
use crate::cluster::brokers::{BROKERS, Cluster, in_sync, voters};

const TOPIC: &str = "jobs";
const TOPICS: [&str; 2] = [TOPIC, "__consumer_offsets"];
const GROUP: &str = "mailers";

fn ordered_queue() -> NewQueue {
    NewQueue::new(GROUP)
        .topic(TOPIC)
        .setting("share.ordering", "key")
        .setting("share.record.lock.duration.ms", "600000")
}

/// Receives the next record, which must be the only available record.
async fn take(queue: &Queue, value: &str) -> Delivery {
    let mut deliveries = queue.receive(10, DEADLINE).await.unwrap();
    let values: Vec<_> = deliveries.iter().map(|it| it.record.value.as_deref()).collect();
    assert_eq!(values, [Some(value.as_bytes())]);
    deliveries.remove(0)
}

async fn accept(queue: &Queue, delivery: &Delivery) {
    let acceptance = Acknowledgement::new(&delivery.receipt, Verdict::Accept);
    queue.acknowledge([acceptance]).await.remove(0).unwrap();
}

/// Turns the group into a queue at its offset, and locks the first job.
async fn start_queue(client: &Client) -> Delivery {
    client.admin().create_queue(ordered_queue()).await.unwrap();
    take(&client.queue(GROUP), "first").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn queue_works_after_an_upgrade() {
    let old = old_program();
    let mut cluster = Cluster::start_release(&old);
    let client = cluster.client();
    let admin = client.admin();
    voters(&admin).await;
    admin.create_topic(NewTopic::new(TOPIC).partitions(1)).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    for value in ["consumed", "first", "second"] {
        producer.send(Record::to(TOPIC).key("k").value(value)).await.unwrap().await.unwrap();
    }
    admin.commit_group_offsets(GROUP, [CommitOffset::new(TOPIC, 0, 1)]).await.unwrap();
    let first = start_queue(&client).await;

    for place in 0..BROKERS {
        restart(&mut cluster, place, None, &TOPICS).await;
    }
    // This release has written nothing that the earlier release cannot read.
    restart(&mut cluster, 0, Some(&old), &TOPICS).await;
    restart(&mut cluster, 0, None, &TOPICS).await;

    raise_version(&mut cluster).await;
    let client = cluster.client();
    let queue = client.queue(GROUP);

    cluster.kill_all();
    cluster.start_together(&[0, 1, 2]);
    voters(&client.admin()).await;
    for topic in TOPICS {
        in_sync(&client.admin(), topic).await;
    }
    assert!(queue.receive(10, Duration::from_millis(500)).await.unwrap().is_empty());
    accept(&queue, &first).await;
    accept(&queue, &take(&queue, "second").await).await;
    until_async("the queue has finished all records", async || {
        let offsets = client.admin().group_offsets(GROUP).await.ok()?;
        (offsets[0].offset.get() == 3).then_some(())
    })
    .await;

    // The command line of the earlier release shows the queue.
    for args in [&["group", "list"][..], &["group", "describe", GROUP]] {
        let mut command = program(&old);
        command.args(args).args(["--broker", &cluster.address(0), "--timeout", "1m"]);
        let shown = run(&mut command, b"").good().stdout;
        assert!(shown.contains(GROUP), "{shown}");
    }
}
