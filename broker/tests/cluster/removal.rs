//! Removal of a broker that never comes back: others copy its replicas, and it cannot return.

use thalweg_client::{BrokerId, DescribedPartition, StartAt};
use thalweg_harness::until_async;
use thalweg_test::internal::cluster::{
    Cluster, partition_until, publish_value, start, topic_on, within,
};

#[tokio::test]
async fn replicas_of_a_removed_broker_are_copied() {
    let mut cluster = Cluster::start(3);
    let client = cluster.client_of(1);
    let removed = BrokerId::new(3);
    let topic = topic_on(&client, &[2, 3], &[]).await;
    publish_value(&client, &topic, "kept").await;
    let refusal = within(client.admin().remove_broker(removed, true)).await.unwrap_err();
    assert!(refusal.to_string().contains("broker 3 is live, at 127.0.0.1:"), "{refusal}");

    partition_until(&client, &topic, "in sync", |it| it.isr.len() == 2).await;
    cluster.abandon_broker(3);
    let removal = within(client.admin().remove_broker(removed, false)).await.unwrap();
    assert!(removal.removed && removal.replaced > 0, "{removal:?}");
    // The leader learns of the removal a moment after the controller, which has responded.
    let has_copy = |it: &DescribedPartition| it.isr.contains(&BrokerId::new(1));
    let copied = partition_until(&client, &topic, "copied", has_copy).await;
    assert_eq!(copied.isr.len(), 2, "{copied:?}");
    assert!(!copied.replicas.contains(&removed), "{copied:?}");
    let brokers = within(client.admin().describe_cluster()).await.unwrap().brokers;
    assert_eq!(brokers.iter().map(|broker| broker.id.get()).collect::<Vec<_>>(), [1, 2]);

    let Err(error) = start(cluster.config(3)) else { panic!("the broker has started") };
    let error = error.to_string();
    assert!(error.contains("broker 3 was removed from this cluster"), "{error}");
    std::fs::remove_dir_all(&cluster.config(3).data_dirs[0]).unwrap();
    cluster.start_broker(3);
    until_async("it is a new broker", async || {
        let brokers = client.admin().describe_cluster().await.unwrap().brokers;
        brokers.iter().any(|broker| broker.id.get() == 4)
    })
    .await;
}

#[tokio::test]
async fn last_copy_begins_empty_only_on_request() {
    let mut cluster = Cluster::start(2);
    let client = cluster.client_of(1);
    let removed = BrokerId::new(2);
    let topic = topic_on(&client, &[2], &[]).await;
    publish_value(&client, &topic, "lost").await;
    cluster.abandon_broker(2);
    let refused = within(client.admin().remove_broker(removed, false)).await.unwrap();
    let [last] = &refused.last_copies[..] else { panic!("{refused:?}") };
    assert_eq!((refused.removed, &last.topic, last.others.len()), (false, &topic, 0));
    assert!(within(client.admin().remove_broker(removed, true)).await.unwrap().removed);
    partition_until(&client, &topic, "led again", |it| it.leader.get() == 1).await;
    publish_value(&client, &topic, "new").await;
    let consumer = within(client.consumer().topic(&topic, StartAt::Earliest).build()).await;
    let first = within(consumer.unwrap().next()).await.unwrap().unwrap();
    assert_eq!((first.offset.get(), &first.value.unwrap()[..]), (0, &b"new"[..]));
}
