//! A queue whose partition, shard and dead letters have different leaders, which change.

use std::time::Duration;

use thalweg_client::{
    Acknowledgement, BrokerId, Delivery, LeaderChoice, NewQueue, NewTopic, Record, Verdict,
};
use thalweg_harness::until;
use thalweg_test::internal::cluster::{Cluster, number, read_values, voters_until, within};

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
