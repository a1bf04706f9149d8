//! A queue whose partition, shard and dead letters have different leaders, which change.

use std::time::Duration;

use thalweg_client::admin::LeaderChoice;
use thalweg_client::{
    Acknowledgement, BrokerId, Client, CommitError, CommitOffset, Delivery, LeaderEpoch, NewQueue,
    NewTopic, Offset, Record, StartAt, Verdict,
};
use thalweg_harness::raw::{Connection, newest_frame};
use thalweg_harness::{CapturedLog, Gate, copy_folder, until, until_async};
use thalweg_protocol::native::{FetchOffsetsRequest, FetchOffsetsResponse};
use thalweg_protocol::{ErrorCode, MemberEpoch};
use thalweg_storage::fs::sim::SimDisk;
use thalweg_test::internal::cluster::{
    Cluster, number, partition_until, publish_value, read_values, topic_on, voters_until, within,
};

use crate::support::copier::{Copier, mirror, record};
use crate::support::trash::{put_into_trash, restore};

const UNCONFIRMED: &str = "a queue's start is not confirmed";

#[tokio::test]
async fn no_replica_compacts_unfinished_jobs() {
    let cluster = Cluster::start(3);
    let client = cluster.client();
    voters_until(&client, 3).await;
    let admin = client.admin();
    let topic = topic_on(&client, &[1, 2, 3], &[("cleanup.policy", "compact")]).await;
    within(admin.create_queue(NewQueue::new("mail").topic(&topic))).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    for value in ["a1", "a2", "a3"] {
        let record = Record::to(&topic).key("a").value(value);
        within(producer.send(record).await.unwrap()).await.unwrap();
    }
    let id = cluster.image(1).topic_named(&topic).unwrap().id;
    for broker in [1, 2, 3].map(BrokerId::new) {
        within(admin.compact_replica(id, 0, broker)).await.unwrap();
        let status = until_async("the compaction ends", async || {
            admin.replica_compaction_status(id, 0, broker).await.ok().filter(|status| !status.waits)
        })
        .await;
        assert_eq!((status.runs, status.cleaned_end), (1, Offset::ZERO), "broker {broker}");
        assert!(status.hold.is_some_and(|hold| hold.contains("mail")), "broker {broker}");
    }
    assert_eq!(read_values(&client, &topic, 3).await, ["a1", "a2", "a3"]);
}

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

/// A name with this prefix for a queue that this broker coordinates.
async fn name_on(client: &Client, broker: u16, prefix: &str) -> String {
    for index in 0..1_000 {
        let name = format!("{prefix}-{index}");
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
    let queue = name_on(&client, 1, "replaced").await;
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
    let log = CapturedLog::of_process();
    within(client.admin().create_queue(new)).await.unwrap();
    // On a busy machine, the leader may respond too late.
    if log.has_line(&[UNCONFIRMED, &queue]) {
        confirmed_reset(&client, &queue, &topic, 2).await;
    }
    drop(log);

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

async fn reset(client: &Client, queue: &str, topic: &str, to: i64) -> Result<(), CommitError> {
    let start = CommitOffset::new(topic, 0, Offset::new(to));
    within(client.admin().reset_queue(queue, [start])).await
}

/// Repeats a reset until the leader confirms the start in time.
async fn confirmed_reset(client: &Client, queue: &str, topic: &str, to: i64) {
    until_async("the leader confirms the start", async || {
        let log = CapturedLog::of_process();
        reset(client, queue, topic, to).await.unwrap();
        !log.has_line(&[UNCONFIRMED, queue])
    })
    .await;
}

/// Resets a queue, and expects the warning.
async fn unconfirmed_reset(client: &Client, queue: &str, topic: &str, to: i64) {
    let log = CapturedLog::of_process();
    reset(client, queue, topic, to).await.unwrap();
    assert!(log.has_line(&[UNCONFIRMED, queue, &format!("{topic}:0")]), "start {to}");
}

fn leader_epoch_on(cluster: &Cluster, broker: u16, topic: &str) -> LeaderEpoch {
    cluster.image(broker).topic_named(topic).unwrap().partitions[0].leader_epoch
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
    let queue = name_on(&client, 2, "mail").await;
    within(admin.create_queue(NewQueue::new(&queue).topic(&topic))).await.unwrap();

    let gate = Gate::before_writes_of("metadata", &disk);
    gate.close();
    let successor = *before.isr.iter().find(|broker| **broker != before.leader).unwrap();
    for leader in [successor, before.leader].into_iter().take(elections) {
        within(admin.elect_leader(&topic, 0, LeaderChoice::Broker(leader))).await.unwrap();
    }
    publish_value(&cluster.client_of(1), &topic, "skipped").await;
    assert!(leader_epoch_on(&cluster, 2, &topic) < leader_epoch_on(&cluster, 1, &topic));
    reset(&client, &queue, &topic, 1).await.unwrap();
    drop(gate);

    publish_value(&client, &topic, "wanted").await;
    assert_eq!(first_job(&client, &queue).await, "wanted");
}

/// Returns a cluster whose sole controller is broker 1, a topic with two records on `leader`, and a
/// queue that broker 2 coordinates. `prefix` tells the queue's log lines from those of other tests.
async fn queue_with_two_jobs(leader: u16, prefix: &str) -> (Cluster, String, String) {
    let cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client_of(2);
    let topic = topic_on(&client, &[leader], &[]).await;
    let queue = name_on(&client, 2, prefix).await;
    within(client.admin().create_queue(NewQueue::new(&queue).topic(&topic))).await.unwrap();
    for value in ["skipped", "wanted"] {
        publish_value(&client, &topic, value).await;
    }
    (cluster, topic, queue)
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn leader_confirms_a_reset_without_a_controller() {
    for leader in [2, 3] {
        let (mut cluster, topic, queue) = queue_with_two_jobs(leader, "by-leader").await;
        let client = cluster.client_of(2);
        assert!(cluster.stop_broker(1));
        confirmed_reset(&client, &queue, &topic, 1).await;
        cluster.start_broker(1);
        assert_eq!(first_job(&client, &queue).await, "wanted", "leader {leader}");
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn reset_succeeds_without_controller_and_leader() {
    let (mut cluster, topic, queue) = queue_with_two_jobs(1, "unconfirmed").await;
    let client = cluster.client_of(2);
    assert!(cluster.stop_broker(1));
    let unknown = name_on(&client, 2, "unknown").await;
    let error = reset(&client, &unknown, &topic, 1).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::UnknownGroup), "{error}");

    unconfirmed_reset(&client, &queue, &topic, 1).await;
    cluster.start_broker(1);
    assert_eq!(first_job(&client, &queue).await, "wanted");
}

/// With an epoch, the queue would deliver the records that later leaders write below the start.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn start_beyond_the_log_end_is_not_confirmed() {
    let (mut cluster, topic, queue) = queue_with_two_jobs(3, "beyond").await;
    let client = cluster.client_of(2);
    confirmed_reset(&client, &queue, &topic, 2).await;
    unconfirmed_reset(&client, &queue, &topic, 3).await;
    // The controller knows the epoch, but not the log end.
    assert!(cluster.stop_broker(3));
    unconfirmed_reset(&client, &queue, &topic, 3).await;
}

#[tokio::test]
async fn start_in_a_mirror_gets_no_epoch() {
    let cluster = Cluster::start(1);
    let copier = Copier::create(cluster.client(), mirror()).await;
    copier.copy(0, &[record(0, "skipped")]).await;
    let new = NewQueue::new("mail").topic("t").start_at(StartAt::Offset(Offset::new(1)));
    within(copier.client.admin().create_queue(new)).await.unwrap();

    // A description would hide the epoch until the queue's first save.
    let request = FetchOffsetsRequest {
        group: "mail".to_owned(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        topics: None,
    };
    let mut raw = Connection::greeted(&cluster.address(1).to_string()).await;
    raw.send(&newest_frame(&request)).await;
    let (_, response) = raw.answer::<FetchOffsetsResponse>().await.unwrap();
    let start = &response.unwrap().topics[0].partitions[0];
    assert_eq!((start.offset, start.leader_epoch), (Offset::new(1), LeaderEpoch::UNCHECKED));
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
    let written_in = leader_epoch_on(&cluster, 1, &topic);
    assert!(cluster.stop_broker(1));
    cluster.start_broker(1);
    until("the leader has a new epoch", || leader_epoch_on(&cluster, 1, &topic) > written_in).await;

    let new = NewQueue::new("mail").topic(&topic).start_at(StartAt::Offset(Offset::new(1)));
    within(admin.create_queue(new)).await.unwrap();
    assert_eq!(first_job(&client, "mail").await, "wanted");
    let described = within(admin.describe_queue("mail")).await.unwrap();
    assert_eq!(described.group.offsets[0].partitions[0].leader_epoch, written_in);
}

#[tokio::test]
async fn topic_changes_its_leader_in_the_trash() {
    let mut cluster = Cluster::start(3);
    let client = cluster.client();
    voters_until(&client, 3).await;
    let admin = client.admin();
    within(admin.create_topic(NewTopic::new("jobs").partitions(1).replication_factor(3)))
        .await
        .unwrap();
    within(admin.create_queue(NewQueue::new("mail").topic("jobs"))).await.unwrap();
    let before = partition_until(&client, "jobs", "a full ISR", |it| it.isr.len() == 3).await;
    publish_value(&client, "jobs", "finished").await;
    let queue = client.queue("mail");
    let delivery = within(queue.receive(1, Duration::from_secs(20))).await.unwrap().remove(0);
    let accepted = Acknowledgement::new(&delivery.receipt, Verdict::Accept);
    within(queue.acknowledge([accepted])).await.remove(0).unwrap();
    publish_value(&client, "jobs", "waiting").await;

    let topic = put_into_trash(&client, "jobs").await;
    let lost = number(before.leader);
    cluster.abandon_broker(lost);
    let leader = || Some(cluster.image(lost % 3 + 1).topic(topic)?.partitions[0].leader);
    until("another leader", || leader().is_some_and(|it| it.get() > 0 && it != before.leader))
        .await;
    let client = cluster.client_of(lost % 3 + 1);
    restore(&client, topic, "jobs").await;
    assert_eq!(read_values(&client, "jobs", 2).await, ["finished", "waiting"]);
    assert_eq!(first_job(&client, "mail").await, "waiting");
}
