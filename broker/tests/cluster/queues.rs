//! A queue whose partition, shard and dead letters have different leaders, which change.

use std::time::Duration;

use thalweg_client::{
    Acknowledgement, BrokerId, Client, CommitError, CommitOffset, Delivery, LeaderChoice, NewQueue,
    NewTopic, Offset, Record, StartAt, Verdict,
};
use thalweg_harness::{Gate, copy_folder, until, until_async};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_test::internal::cluster::{
    Cluster, number, partition_until, publish_value, read_values, topic_on, voters_until, within,
};

#[tokio::test]
async fn locks_and_key_order_survive_their_leader() {
    let mut cluster = Cluster::start(3);
    let client = cluster.client();
    voters_until(&client, 3).await;
    let admin = client.admin();
    let producer = client.producer().build().await.unwrap();
    for topic in ["jobs", "dead"] {
        within(admin.create_topic(NewTopic::new(topic).partitions(1).replication_factor(3)))
            .await
            .unwrap();
    }
    let queue = NewQueue::new("mail")
        .topic("jobs")
        .setting("share.ordering", "key")
        .setting("errors.deadletterqueue.topic.name", "dead")
        .setting("errors.deadletterqueue.copy.record.enable", "true");
    within(admin.create_queue(queue)).await.unwrap();
    let coordinator = within(admin.find_coordinator("mail")).await.unwrap().broker;
    let [first, second] = [0, 1].map(|step| BrokerId::new((coordinator.get() + step) % 3 + 1));
    for (topic, leader) in [("jobs", first), ("dead", second)] {
        within(admin.elect_leader(topic, 0, LeaderChoice::Broker(leader))).await.unwrap();
    }
    for value in ["a1", "b1", "a2", "b2", "a3"] {
        let record = Record::to("jobs").key(&value[..1]).value(value);
        within(producer.send(record).await.unwrap()).await.unwrap();
    }

    let queue = client.queue("mail");
    let take = async |value: &str| -> Delivery {
        let delivery = within(queue.receive(1, Duration::from_secs(20))).await.unwrap().remove(0);
        assert_eq!(
            (delivery.record.value.as_deref(), delivery.receipt.attempt),
            (Some(value.as_bytes()), 1)
        );
        delivery
    };
    let decide = async |delivery: Delivery, verdict| {
        let acknowledgement = Acknowledgement::new(&delivery.receipt, verdict);
        within(queue.acknowledge([acknowledgement])).await.remove(0).unwrap();
    };
    let a1 = take("a1").await;
    let b1 = take("b1").await;
    decide(a1, Verdict::Reject).await;
    let a2 = take("a2").await;
    assert_eq!(read_values(&client, "dead", 1).await, ["a1"]);

    within(admin.elect_leader("jobs", 0, LeaderChoice::Broker(coordinator))).await.unwrap();
    let leader = |number| cluster.image(number).topic_named("jobs").unwrap().partitions[0].leader;
    until("all brokers know the leader", || (1..=3).all(|it| leader(it) == coordinator)).await;
    decide(b1, Verdict::Accept).await;
    take("b2").await;

    // The partition and the shard lose their leader together.
    cluster.stop_broker(number(coordinator));
    decide(a2, Verdict::Accept).await;
    take("a3").await;
}

/// A name of a queue that this broker coordinates.
async fn queue_on(client: &Client, broker: u16) -> String {
    for index in 0..1_000 {
        let name = format!("mail-{index}");
        let coordinator = within(client.admin().find_coordinator(&name)).await.unwrap();
        if number(coordinator.broker) == broker {
            return name;
        }
    }
    panic!("broker {broker} coordinates no queue");
}

async fn first_job(client: &Client, queue: &str) -> String {
    let queue = client.queue(queue);
    let delivery = within(queue.receive(1, Duration::from_secs(20))).await.unwrap().remove(0);
    String::from_utf8(delivery.record.value.unwrap().to_vec()).unwrap()
}

#[tokio::test]
async fn new_queue_delivers_what_an_unclean_election_replaces() {
    let mut cluster = Cluster::start_with_sole_controller(1);
    let client = cluster.client_of(1);
    // The shards of the groups are created before the second broker joins.
    let queue = queue_on(&client, 1).await;
    cluster.start_broker(2);
    let topic = topic_on(&client, &[2], &[]).await;
    publish_value(&client, &topic, "kept").await;
    let folder = cluster.config(2).data_dirs[0].clone();
    let backup = folder.with_extension("backup");
    assert!(cluster.stop_broker(2));
    copy_folder(&folder, &backup);
    cluster.start_broker(2);
    publish_value(&client, &topic, "lost").await;
    let new = NewQueue::new(&queue).topic(&topic).start_at(StartAt::Latest);
    within(client.admin().create_queue(new)).await.unwrap();

    assert!(cluster.stop_broker(2));
    std::fs::remove_dir_all(&folder).unwrap();
    copy_folder(&backup, &folder);
    cluster.start_broker(2);
    partition_until(&client, &topic, "without an in-sync replica", |it| it.isr.is_empty()).await;
    until_async("the older copy is elected", async || {
        let choice = LeaderChoice::Unclean(BrokerId::new(2));
        client.admin().elect_leader(&topic, 0, choice).await.is_ok()
    })
    .await;
    for value in ["replacement", "later"] {
        publish_value(&client, &topic, value).await;
    }
    assert_eq!(first_job(&client, &queue).await, "replacement");
}

/// Resets a queue, and gives up after a few seconds.
async fn try_reset(address: &str, queue: &str, topic: &str, to: i64) -> Result<(), CommitError> {
    let builder = Client::builder().bootstrap(address).api_timeout(Duration::from_secs(3));
    let start = CommitOffset::new(topic, 0, Offset::new(to));
    builder.build().unwrap().admin().reset_queue(queue, [start]).await
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn reset_holds_if_its_coordinator_misses_an_election() {
    reset_after_missed_elections(1).await;
}

/// The coordinator knows the right leader, but not its epoch.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn reset_holds_if_its_coordinator_misses_a_leaders_return() {
    reset_after_missed_elections(2).await;
}

async fn reset_after_missed_elections(elections: usize) {
    let mut cluster = Cluster::start_with_sole_controller(1);
    let disk = SimDisk::new(2);
    cluster.start_on(2, &disk);
    cluster.start_broker(3);
    let client = cluster.client_of(1);
    let admin = client.admin();
    let topic = topic_on(&client, &[1, 3], &[]).await;
    let before = partition_until(&client, &topic, "in sync on both", |it| it.isr.len() == 2).await;
    let queue = queue_on(&client, 2).await;
    within(admin.create_queue(NewQueue::new(&queue).topic(&topic))).await.unwrap();

    let gate = Gate::before_writes_of("metadata", &disk);
    gate.close();
    let successor = *before.isr.iter().find(|broker| **broker != before.leader).unwrap();
    for leader in [successor, before.leader].into_iter().take(elections) {
        within(admin.elect_leader(&topic, 0, LeaderChoice::Broker(leader))).await.unwrap();
    }
    publish_value(&cluster.client_of(1), &topic, "skipped").await;
    let epoch_on =
        |broker| cluster.image(broker).topic_named(&topic).unwrap().partitions[0].leader_epoch;
    assert!(epoch_on(2) < epoch_on(1));
    // This attempt may succeed if another broker becomes the coordinator.
    let early = try_reset(&cluster.address(1).to_string(), &queue, &topic, 1).await;
    drop(gate);
    if early.is_err() {
        let start = CommitOffset::new(&topic, 0, Offset::new(1));
        within(admin.reset_queue(&queue, [start])).await.unwrap();
    }

    publish_value(&client, &topic, "wanted").await;
    assert_eq!(first_job(&client, &queue).await, "wanted");
}

/// Returns a cluster whose sole controller has stopped, a topic with two records on `leader`, and a
/// queue that broker 2 coordinates.
async fn queue_without_a_controller(leader: u16) -> (Cluster, String, String) {
    let mut cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client_of(2);
    let topic = topic_on(&client, &[leader], &[]).await;
    let queue = queue_on(&client, 2).await;
    within(client.admin().create_queue(NewQueue::new(&queue).topic(&topic))).await.unwrap();
    for value in ["skipped", "wanted"] {
        publish_value(&client, &topic, value).await;
    }
    assert!(cluster.stop_broker(1));
    (cluster, topic, queue)
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn reset_succeeds_without_a_controller() {
    for leader in [2, 3] {
        let (mut cluster, topic, queue) = queue_without_a_controller(leader).await;
        let client = cluster.client_of(2);
        let start = CommitOffset::new(&topic, 0, Offset::new(1));
        within(client.admin().reset_queue(&queue, [start])).await.unwrap();
        cluster.start_broker(1);
        assert_eq!(first_job(&client, &queue).await, "wanted", "leader {leader}");
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn unconfirmed_reset_changes_nothing() {
    // The first leader has stopped. The others lack the offset, as a replaced leader would.
    for (leader, start) in [(1, 1), (2, 3), (3, 3)] {
        let (cluster, topic, queue) = queue_without_a_controller(leader).await;
        let address = cluster.address(2).to_string();
        until_async("the coordinator responds within the client's timeout", async || {
            let error = try_reset(&address, &queue, &topic, start).await.unwrap_err();
            format!("{error:?}").contains(&format!("the leader of {topic}:0"))
        })
        .await;
        let described = within(cluster.client_of(2).admin().describe_queue(&queue)).await.unwrap();
        assert_eq!(described.group.offsets[0].partitions[0].committed, Offset::ZERO);
    }
}

/// A backup compares this epoch with the epoch of the record before the start.
#[tokio::test]
async fn first_save_corrects_the_epoch_of_the_start() {
    let mut cluster = Cluster::start(1);
    let client = cluster.client();
    let admin = client.admin();
    let topic = topic_on(&client, &[1], &[]).await;
    for value in ["skipped", "wanted"] {
        publish_value(&client, &topic, value).await;
    }
    let epoch_in = |cluster: &Cluster| {
        cluster.image(1).topic_named(&topic).unwrap().partitions[0].leader_epoch
    };
    let written_in = epoch_in(&cluster);
    assert!(cluster.stop_broker(1));
    cluster.start_broker(1);
    until("the leader has a new epoch", || epoch_in(&cluster) > written_in).await;

    let new = NewQueue::new("mail").topic(&topic).start_at(StartAt::Offset(Offset::new(1)));
    within(admin.create_queue(new)).await.unwrap();
    assert_eq!(first_job(&client, "mail").await, "wanted");
    let described = within(admin.describe_queue("mail")).await.unwrap();
    assert_eq!(described.group.offsets[0].partitions[0].leader_epoch, written_in);
}
