//! Groups, queues and transactions go on while disks are full.

use std::time::Duration;

use thalweg_client::{
    Acknowledgement, Client, Compression, ErrorCode, NewQueue, NewTopic, Offset, Producer, Record,
    StartAt, Verdict,
};
use thalweg_cluster::OFFSETS_TOPIC;
use thalweg_harness::{until, until_async};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_test::internal::cluster::{
    Cluster, number, partition_until, publish_value, read_values, voters_until, within,
};

/// Less than the minimum of 1 MiB.
const FREE_BYTES: u64 = 900 << 10;

struct Scene {
    cluster: Cluster,
    client: Client,
    disks: Vec<SimDisk>,
}

impl Scene {
    /// Each broker has a replica of "events" and of "dead", with one record each.
    async fn start(brokers: u16) -> Self {
        let mut cluster = Cluster::start(0);
        let disks: Vec<_> = (0..brokers).map(|seed| SimDisk::new(seed.into())).collect();
        for (broker, disk) in (1..).zip(&disks) {
            cluster.start_on(broker, disk);
        }
        until("all brokers are live", || cluster.image(1).live_brokers().count() == disks.len())
            .await;
        let client = cluster.client();
        if brokers > 1 {
            voters_until(&client, disks.len()).await;
        }
        for name in ["events", "dead"] {
            let topic = NewTopic::new(name).partitions(1).config("preallocate", "false");
            within(client.admin().create_topic(topic)).await.unwrap();
            publish_value(&client, name, "first").await;
            partition_until(&client, name, "in sync", |it| it.isr.len() == disks.len()).await;
        }
        Self { cluster, client, disks }
    }

    /// Returns when the broker and the controller have noticed the full disk.
    async fn fill(&self, broker: u16) {
        let disk = &self.disks[usize::from(broker - 1)];
        until_async("the disk is full", async || {
            disk.set_capacity(Some(disk.used_bytes() + FREE_BYTES));
            let Ok(overview) = self.client.admin().overview().await else { return false };
            let described = overview.cluster.brokers.iter().filter(|it| number(it.id) == broker);
            described.flat_map(|it| &it.directories).any(|it| it.state == "read-only")
        })
        .await;
        until("the controller knows", || {
            let image = self.cluster.image(broker);
            self.disks.len() == 1
                || image.brokers().any(|it| number(it.id) == broker && !it.has_room())
        })
        .await;
    }

    async fn fill_all(&self) {
        for (broker, _) in (1..).zip(&self.disks) {
            self.fill(broker).await;
        }
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn first_group_joins_and_commits() {
    for brokers in [1, 3] {
        let scene = Scene::start(brokers).await;
        scene.fill_all().await;
        assert!(scene.cluster.image(1).topic_named(OFFSETS_TOPIC).is_none(), "vacuous");
        let builder = scene.client.consumer().group("readers").subscribe(["events"]);
        let mut consumer = within(builder.manual_commit().build()).await.unwrap();
        let record = within(consumer.next()).await.unwrap().unwrap();
        within(consumer.commit_records([&record])).await.unwrap();
        let committed = within(scene.client.admin().group_offsets("readers")).await.unwrap();
        assert_eq!(committed[0].offset, Offset::new(1));
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn queue_finishes_jobs_and_writes_dead_letters() {
    for brokers in [1, 3] {
        let scene = Scene::start(brokers).await;
        let client = &scene.client;
        let queue = NewQueue::new("mail")
            .topic("events")
            .start_at(StartAt::Earliest)
            .setting("errors.deadletterqueue.topic.name", "dead")
            .setting("errors.deadletterqueue.copy.record.enable", "true");
        within(client.admin().create_queue(queue)).await.unwrap();
        publish_value(client, "events", "second").await;
        scene.fill_all().await;
        let queue = client.queue("mail");
        for verdict in [Verdict::Accept, Verdict::Reject] {
            let jobs = within(queue.receive(1, Duration::from_secs(20))).await.unwrap();
            let acknowledgement = Acknowledgement::new(&jobs[0].receipt, verdict);
            within(queue.acknowledge([acknowledgement])).await.remove(0).unwrap();
        }
        assert_eq!(read_values(client, "dead", 2).await, ["first", "second"]);
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn open_transactions_end() {
    for (brokers, full) in [(1, 1..=1), (3, 1..=3), (3, 2..=3)] {
        let scene = Scene::start(brokers).await;
        let client = &scene.client;
        let mut aborting = within(client.producer().transactional("aborting")).await.unwrap();
        let mut committing = within(client.producer().transactional("committing")).await.unwrap();
        let mut aborted = within(aborting.begin()).await.unwrap();
        let mut committed = within(committing.begin()).await.unwrap();
        for (transaction, value) in [(&mut aborted, "aborted"), (&mut committed, "committed")] {
            within(transaction.send(Record::to("events").value(value))).await.unwrap();
            within(transaction.flush()).await.unwrap();
        }
        for broker in full.rev() {
            scene.fill(broker).await;
        }
        within(aborted.abort()).await.unwrap();
        within(committed.commit()).await.unwrap();
        assert_eq!(read_values(client, "events", 2).await, ["first", "committed"]);
    }
}

/// The reserve of the followers is too small for the large record, so no marker could follow it.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn new_records_leave_the_reserve_of_full_followers() {
    let scene = Scene::start(3).await;
    let client = &scene.client;
    let mut committing = within(client.producer().transactional("committing")).await.unwrap();
    let mut transaction = within(committing.begin()).await.unwrap();
    within(transaction.send(Record::to("events").value("committed"))).await.unwrap();
    within(transaction.flush()).await.unwrap();
    for broker in 2..=3 {
        scene.fill(broker).await;
    }
    partition_until(client, "events", "broker 1 leads", |it| it.leader.get() == 1).await;
    let is_refused = |producer: &Producer| {
        producer.last_error().is_some_and(|error| error.code() == Some(ErrorCode::StorageFull))
    };
    let steady = client.producer().build().await.unwrap();
    until_async("the leader refuses small records", async || {
        drop(steady.send(Record::to("events").value("small")).await.unwrap());
        is_refused(&steady)
    })
    .await;

    let producer = client.producer().compression(Compression::None).build().await.unwrap();
    let large = "0".repeat(800 << 10);
    let receipt = producer.send(Record::to("events").value(large.as_str())).await.unwrap();
    until("the leader refuses the large record", || is_refused(&producer)).await;
    within(transaction.commit()).await.unwrap();
    assert_eq!(read_values(client, "events", 2).await, ["first", "committed"]);

    for disk in &scene.disks {
        disk.set_capacity(None);
    }
    within(receipt).await.unwrap();
}
