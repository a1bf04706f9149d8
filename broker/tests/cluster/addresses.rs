//! Brokers that return at other addresses find each other, a blank broker takes the place of the
//! one that had its address, and unusable addresses are named.

use std::path::Path;

use thalweg_client::admin::VoterChoice;
use thalweg_client::{BrokerId, NewTopic, Record, StartAt};
use thalweg_config::{Address, BrokerConfig, Listener};
use thalweg_harness::{until, until_async};
use thalweg_test::internal::cluster::{
    Cluster, in_sync, partition_until, publish, read, topic_on, voters_until, within,
};

const THIRD: BrokerId = BrokerId::new(3);

/// A cluster with three voters, and ten records in the topic "events", which has three replicas.
async fn with_records(brokers: u16) -> Cluster {
    let cluster = Cluster::start(brokers);
    let client = cluster.client();
    voters_until(&client, 3).await;
    let topic = NewTopic::new("events").partitions(1).replication_factor(3);
    within(client.admin().create_topic(topic)).await.unwrap();
    in_sync(&client, 3).await;
    publish(&client.producer().build().await.unwrap(), 0..10).await;
    cluster
}

/// Stops the brokers in this order, and starts all of them at new ports. They know only the new
/// port of the first broker.
async fn move_all(cluster: &mut Cluster, order: &[u16]) {
    for number in order {
        cluster.stop_broker(*number);
    }
    for number in order {
        cluster.reserve(*number);
    }
    cluster.start_brokers(order);
    let client = cluster.client();
    in_sync(&client, 3).await;
    assert_eq!(read(&client, 10).await, (0..10).collect::<Vec<_>>());
}

/// The first broker has the longest metadata log, so no other voter can be elected, and it knows no
/// address that works.
#[tokio::test]
async fn all_brokers_return_at_new_addresses() {
    move_all(&mut with_records(3).await, &[3, 2, 1]).await;
}

/// The voters learn each other's addresses from a broker that is not registered either.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn moved_voters_meet_through_a_broker_without_vote() {
    let mut cluster = with_records(4).await;
    let admin = cluster.client_of(4).admin();
    let others = VoterChoice::Brokers([2, 3, 4].map(BrokerId::new).to_vec());
    // It is refused while the fourth broker is still fenced.
    until_async("the voters are chosen", async || admin.choose_voters(others.clone()).await).await;
    let has_resigned = |number| {
        let image = cluster.image(number);
        image.voters().of(BrokerId::new(1)).is_none() && image.controller().get() != 1
    };
    until("the first broker has resigned", || (1..=4).all(has_resigned)).await;
    move_all(&mut cluster, &[1, 2, 3, 4]).await;
}

fn with_http(config: BrokerConfig) -> BrokerConfig {
    BrokerConfig { http_address: Some(Address::new("127.0.0.1", 0)), ..config }
}

/// Restarts the third broker with the folder `disk` in the place of its own, which becomes
/// `former`. Checks that it is ready only with its replica and its vote.
async fn exchange_disk(cluster: &mut Cluster, disk: &Path, former: &Path) {
    let config = with_http(cluster.config(3));
    let lost_vote = cluster.voters(1).of(THIRD).unwrap();
    cluster.abandon_broker(3);
    std::fs::rename(&config.data_dirs[0], former).unwrap();
    std::fs::rename(disk, &config.data_dirs[0]).unwrap();
    cluster.start_with(3, config);
    until_async("the broker is ready", async || cluster.get(3, "/readyz").await.0 == 200).await;
    let image = cluster.image(3);
    assert_eq!(image.brokers().len(), 3);
    assert!(image.topic_named("events").unwrap().partitions[0].isr.contains(&THIRD));
    let voters = image.voters().all();
    assert!(voters.len() == 3 && !voters.contains(&lost_vote), "{voters:?}");
}

/// The volume is not mounted at first, and holds the only copy of one topic.
#[tokio::test]
async fn blank_broker_takes_the_place_of_the_dead_one() {
    let mut cluster = with_records(3).await;
    let client = cluster.client_of(1);
    let single = topic_on(&client, &[3], &[]).await;
    let producer = client.producer().build().await.unwrap();
    within(producer.send(Record::to(&single).value("only")).await.unwrap()).await.unwrap();
    let folder = &cluster.config(3).data_dirs[0];
    let volume = folder.with_extension("volume");
    let blank = folder.with_extension("blank");
    std::fs::create_dir(&blank).unwrap();

    exchange_disk(&mut cluster, &blank, &volume).await;
    partition_until(&client, &single, "without a leader", |it| it.leader.get() < 0).await;
    assert!(cluster.stop_broker(2));
    publish(&producer, 10..20).await;
    cluster.start_broker(2);
    in_sync(&client, 3).await;

    exchange_disk(&mut cluster, &volume, &blank).await;
    let consumer = client.consumer().topic(&single, StartAt::Earliest).build();
    let record = within(within(consumer).await.unwrap().next()).await.unwrap().unwrap();
    assert_eq!(record.value.unwrap(), "only".as_bytes());
    assert_eq!(read(&client, 20).await, (0..20).collect::<Vec<_>>());
}

#[tokio::test]
async fn address_of_two_brokers_is_named_by_both() {
    let mut cluster = Cluster::start(0);
    let shared = cluster.reserve(9);
    for number in [1, 2] {
        let mut config = with_http(cluster.config(number));
        let own = Listener::at(Address::new("127.0.0.1", 0));
        config.listeners.push(Listener { advertised: Some(shared.clone()), ..own });
        cluster.start_with(number, config);
    }
    for number in [1, 2] {
        let text = format!("{shared} (listener 2 of broker {number}) is also the address of");
        let is_named = |(status, ready): (u16, String)| status == 200 && ready.contains(&text);
        until_async("/readyz names the address", async || {
            is_named(cluster.get(number, "/readyz").await)
        })
        .await;
    }
}
