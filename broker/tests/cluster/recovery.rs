//! The controller is lost: another broker replaces it with its copy of the metadata, and there is
//! never a second controller.

use thalweg_broker::{CopiedMetadata, RecoverError, StoppedBroker};
use thalweg_client::{BrokerId, Client, NewTopic};
use thalweg_test::internal::cluster::{self, Cluster, in_sync, number, read, start, within};

async fn publish(client: &Client, numbers: std::ops::Range<usize>) {
    let producer = client.producer().build().await.unwrap();
    cluster::publish(&producer, numbers).await;
}

/// Three brokers with 50 records, replicated to all of them. The first one is the only controller.
async fn filled() -> Cluster {
    let cluster = Cluster::start_with_sole_controller(3);
    let client = cluster.client();
    let topic = NewTopic::new("events").partitions(1).replication_factor(3);
    within(client.admin().create_topic(topic)).await.unwrap();
    in_sync(&client, 3).await;
    publish(&client, 0..50).await;
    cluster
}

/// Makes a stopped broker the controller, once the others have noticed that the old one is offline.
pub async fn recover(cluster: &Cluster, broker: u16) -> CopiedMetadata {
    let folder = cluster.config(broker).data_dirs[0].clone();
    let recovering = async {
        loop {
            let mut stopped = StoppedBroker::open(&folder, None).unwrap();
            match stopped.recover_alone().await {
                Ok(()) => return stopped.describe(),
                Err(RecoverError::ControllerLives { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        }
    };
    within(recovering).await
}

#[tokio::test]
async fn controller_disk_loss_keeps_committed_records() {
    let mut cluster = filled().await;
    cluster.abandon_broker(1);
    std::fs::remove_dir_all(&cluster.config(1).data_dirs[0]).unwrap();
    cluster.abandon_broker(2);
    let recovered = recover(&cluster, 2).await;
    assert_eq!((number(recovered.controller), recovered.recovery), (2, 1));
    cluster.start_broker(2);
    // The third broker continued to run, and finds the new controller.
    let led = in_sync(&cluster.client_of(3), 2).await;
    assert!(led.leader_epoch.get() > 1_000_000, "{led:?}");
    let client = cluster.client();
    publish(&client, 50..60).await;
    assert_eq!(read(&client, 60).await, (0..60).collect::<Vec<_>>());
    // The first broker returns with a new disk.
    let mut blank = cluster.config(1);
    blank.join = vec![cluster.address(2)];
    cluster.start_with(1, blank);
    let described = cluster.client_of(1).admin().describe_cluster().await.unwrap();
    assert_eq!(number(described.controller), 2);
}

#[tokio::test]
async fn recovery_is_refused_while_the_controller_lives() {
    let mut cluster = filled().await;
    assert!(cluster.stop_broker(2));
    let folder = cluster.config(2).data_dirs[0].clone();
    let mut stopped = StoppedBroker::open(&folder, None).unwrap();
    let before = stopped.describe();
    let refused = stopped.recover_alone().await.unwrap_err().to_string();
    assert!(refused.contains("still reaches the controller, broker 1"), "{refused}");
    assert_eq!(stopped.describe().last_entry, before.last_entry, "nothing was changed");
    drop(stopped);
    cluster.start_broker(2);
    in_sync(&cluster.client_of(2), 3).await;
}

#[tokio::test]
async fn former_controller_retires_and_rejoins() {
    let mut cluster = filled().await;
    cluster.abandon_broker(1);
    cluster.abandon_broker(2);
    recover(&cluster, 2).await;
    cluster.abandon_broker(3);
    // No broker is running that could report its replacement.
    cluster.start_broker(1);
    cluster.start_broker(2);
    let reason = within(cluster.retired(1)).await.unwrap();
    assert!(reason.contains("--forget-metadata"), "{reason}");
    cluster.stop_broker(1);
    let Err(error) = start(cluster.config(1)) else { panic!("it leads again") };
    assert!(error.to_string().contains("--forget-metadata"), "{error}");
    cluster.start_broker(3);
    in_sync(&cluster.client_of(3), 2).await;

    let folder = cluster.config(1).data_dirs[0].clone();
    let stopped = StoppedBroker::open(&folder, None).unwrap();
    assert!(within(stopped.forget_metadata()).await.unwrap().exists());
    let mut config = cluster.config(1);
    config.join = vec![cluster.address(2)];
    cluster.start_with(1, config);
    in_sync(&cluster.client(), 3).await;
    assert_eq!(read(&cluster.client(), 50).await, (0..50).collect::<Vec<_>>());
}

#[tokio::test]
async fn metadata_of_the_controller_is_not_forgotten() {
    let mut cluster = Cluster::start(2);
    assert!(cluster.stop_broker(1));
    let folder = cluster.config(1).data_dirs[0].clone();
    let stopped = StoppedBroker::open(&folder, None).unwrap();
    let refused = stopped.forget_metadata().await.unwrap_err().to_string();
    assert!(refused.contains("no other broker says"), "{refused}");
    let mut stopped = StoppedBroker::open(&folder, None).unwrap();
    let refused = stopped.recover_alone().await.unwrap_err().to_string();
    assert!(refused.contains("is the controller itself"), "{refused}");
    drop(stopped);
    cluster.start_broker(1);
    let controller = cluster.client().admin().describe_cluster().await.unwrap().controller;
    assert_eq!(controller, BrokerId::new(1));
}
