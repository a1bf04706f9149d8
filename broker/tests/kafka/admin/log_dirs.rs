//! A move between log directories, as Kafka's reassignment tool starts and verifies it.

use thalweg_harness::until_async;
use thalweg_protocol::kafka::alter_replica_log_dirs::{
    AlterReplicaLogDirsRequest, MovingTopic, TargetDir,
};

use super::*;
use crate::one_broker::disk_moves::TwoDisks;

async fn alter(client: &mut KafkaClient, topic: &str, path: String) -> ErrorCode {
    let topic = MovingTopic { name: topic.to_owned(), partitions: vec![PartitionIndex::new(0)] };
    let request =
        AlterReplicaLogDirsRequest { dirs: vec![TargetDir { path, topics: vec![topic] }] };
    client.call(2, &request).await.results[0].partitions[0].error_code
}

/// For each directory, whether its replica is a future one; `None` if it has none.
async fn futures(client: &mut KafkaClient) -> Vec<Option<bool>> {
    let dirs = client.call(4, &DescribeLogDirsRequest { topics: None }).await.results;
    dirs.iter().map(|dir| Some(dir.topics.first()?.partitions[0].is_future_key)).collect()
}

#[tokio::test]
async fn replica_is_a_future_one_until_it_has_moved() {
    let disks = TwoDisks::start().await;
    let client = &mut KafkaClient::connect(&disks.fixture).await;
    assert_eq!(alter(client, "events", disks.path("third")).await, ErrorCode::LOG_DIR_NOT_FOUND);
    let unknown = alter(client, "others", disks.path("second")).await;
    assert_eq!(unknown, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);

    disks.throttle(1).await;
    assert_eq!(alter(client, "events", disks.path("second")).await, ErrorCode::NONE);
    assert_eq!(futures(client).await, [Some(false), Some(true)]);
    disks.throttle(0).await;
    until_async("it has moved", async || futures(client).await == [None, Some(false)]).await;
}

/// The tool compares the reported path with the path in its file as a text.
#[tokio::test]
async fn folder_is_described_without_its_final_slash() {
    let mut fixture = Fixture::start();
    fixture.stop();
    let mut plain = String::new();
    fixture.restart_with(|config| {
        plain = config.data_dirs[0].display().to_string();
        config.data_dirs[0] = format!("{plain}/").into();
    });
    let client = &mut KafkaClient::connect(&fixture).await;
    let dirs = client.call(4, &DescribeLogDirsRequest { topics: None }).await.results;
    assert_eq!(dirs[0].log_dir, plain);
}
