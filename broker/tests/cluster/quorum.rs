//! Three brokers keep the metadata together: any one of them may fail, the controller included.

use std::fs::remove_dir_all;

use thalweg_broker::{RecoverError, StoppedBroker};
use thalweg_client::admin::LeaderChoice;
use thalweg_client::{BrokerId, Client, NewTopic};
use thalweg_test::internal::cluster::{
    Cluster, in_sync, number, publish, read, voters_until, within,
};

/// Three brokers that vote, and a topic with a replica on each.
async fn quorum() -> (Cluster, Client) {
    let cluster = Cluster::start(3);
    let client = cluster.client();
    voters_until(&client, 3).await;
    let topic = NewTopic::new("events").partitions(1).replication_factor(3);
    within(client.admin().create_topic(topic)).await.unwrap();
    in_sync(&client, 3).await;
    (cluster, client)
}

async fn controller(client: &Client) -> u16 {
    number(within(client.admin().describe_cluster()).await.unwrap().controller)
}

#[tokio::test]
async fn each_controller_may_fail() {
    let (mut cluster, client) = quorum().await;
    let producer = client.producer().build().await.unwrap();
    for round in 0..3 {
        publish(&producer, 20 * round..20 * round + 10).await;
        let failed = controller(&client).await;
        cluster.abandon_broker(failed);
        publish(&producer, 20 * round + 10..20 * round + 20).await;
        // The others can change the metadata.
        let topic = NewTopic::new(format!("after-{round}")).partitions(1).replication_factor(2);
        within(client.admin().create_topic(topic)).await.unwrap();
        assert_ne!(controller(&client).await, failed);
        cluster.start_broker(failed);
        voters_until(&client, 3).await;
        in_sync(&client, 3).await;
    }
    assert_eq!(read(&client, 60).await, (0..60).collect::<Vec<_>>());
}

#[tokio::test]
async fn single_broker_grows_into_a_quorum() {
    let mut cluster = Cluster::start(1);
    let create = async |client: &Client, name: &str| {
        within(client.admin().create_topic(NewTopic::new(name).partitions(1))).await.unwrap();
    };
    create(&cluster.client(), "old").await;
    cluster.start_broker(2);
    cluster.start_broker(3);
    let client = cluster.client();
    voters_until(&client, 3).await;
    create(&client, "events").await;
    in_sync(&client, 3).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, 0..10).await;

    cluster.abandon_broker(1);
    publish(&producer, 10..20).await;
    assert_eq!(read(&client, 20).await, (0..20).collect::<Vec<_>>());
    assert!(cluster.image(2).topic_named("old").is_some());
}

/// With one voter down already, the next controller needs the vote of the one that stops.
#[tokio::test]
async fn stopping_controller_hands_over_its_role() {
    let (mut cluster, client) = quorum().await;
    let former = controller(&client).await;
    let away = former % 3 + 1;
    let heir = (former + 1) % 3 + 1;
    assert!(cluster.stop_broker(away));
    assert!(cluster.stop_broker(former));
    let image = cluster.image(heir);
    assert_eq!(number(image.controller()), heir);
    assert!(image.partitions().all(|(_, it)| it.leader == image.controller()), "{image:?}");
}

#[tokio::test]
async fn all_voters_restart() {
    let (mut cluster, client) = quorum().await;
    publish(&client.producer().build().await.unwrap(), 0..10).await;
    for number in 1..=3 {
        assert!(cluster.stop_broker(number));
    }
    // Neither can register before both vote.
    cluster.start_brokers(&[3, 2]);
    let client = cluster.client();
    in_sync(&client, 2).await;
    publish(&client.producer().build().await.unwrap(), 10..20).await;
    cluster.start_broker(1);
    voters_until(&client, 3).await;
    assert_eq!(read(&client, 20).await, (0..20).collect::<Vec<_>>());
}

/// Follows the steps in `docs/troubleshoot/lost-majority.md`.
#[tokio::test]
async fn last_voter_recovers_the_cluster() {
    let (mut cluster, client) = quorum().await;
    publish(&client.producer().build().await.unwrap(), 0..10).await;
    let folders = [1, 2, 3].map(|number| cluster.config(number).data_dirs[0].clone());

    assert!(cluster.stop_broker(3));
    let mut stopped = StoppedBroker::open(&folders[2], None).unwrap();
    let refused = within(stopped.recover_alone()).await.unwrap_err();
    assert!(
        matches!(refused, RecoverError::MajorityLives { answering: 2, voters: 3 }),
        "{refused}"
    );

    for lost in [1, 2] {
        cluster.abandon_broker(lost);
        remove_dir_all(&folders[usize::from(lost) - 1]).unwrap();
    }
    within(stopped.recover_alone()).await.unwrap();
    drop(stopped);
    cluster.start_broker(3);
    let client = cluster.client();
    // The lost replicas might have had more records.
    let accept = LeaderChoice::Unclean(BrokerId::new(3));
    within(client.admin().elect_leader("events", 0, accept)).await.unwrap();
    in_sync(&client, 1).await;
    assert_eq!(controller(&client).await, 3);
    for lost in [1, 2] {
        let mut blank = cluster.config(lost);
        blank.join = vec![cluster.address(3)];
        cluster.start_with(lost, blank);
    }
    for lost in [1, 2] {
        within(client.admin().remove_broker(BrokerId::new(lost), true)).await.unwrap();
    }
    voters_until(&client, 3).await;
    in_sync(&client, 3).await;
    assert_eq!(read(&client, 10).await, (0..10).collect::<Vec<_>>());
}
