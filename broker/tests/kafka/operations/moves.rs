//! `kafka-reassign-partitions`, and Terraform's change of a replication factor.

use thalweg_harness::until_async;
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, MovingPartition, MovingTopic, ReassignmentsTopic,
};

use super::support::{FIRST, KafkaTestCluster, ids, reassignment};
use crate::kafka::client::KafkaClient;
use crate::kafka::data::{batch, fetched_values};

/// The moves of one partition, or all moves.
async fn list(client: &mut KafkaClient, named: Option<(&str, i32)>) -> Vec<MovingTopic> {
    let topics = named.map(|(name, index)| {
        let partition_indexes = vec![PartitionIndex::new(index)];
        vec![ReassignmentsTopic { name: name.to_owned(), partition_indexes }]
    });
    let request = ListPartitionReassignmentsRequest { topics, ..Default::default() };
    let response = client.call(0, &request).await;
    assert_eq!(response.error_code, ErrorCode::NONE);
    response.topics
}

/// The provider deletes the topic and creates it again unless both APIs for moves are advertised.
#[tokio::test]
#[ignore = "slow: copies replicas to two brokers"]
async fn terraform_changes_the_replication_factor_in_place() {
    let mut cluster = KafkaTestCluster::start(3).await;
    cluster.create("events", &[&[1], &[2]]).await;
    let served = cluster.client.call(0, &ApiVersionsRequest::default()).await.api_keys;
    assert_eq!(served.iter().filter(|api| [45, 46].contains(&api.api_key)).count(), 2);
    let produced = cluster.client.produce(9, "events", batch(&["kept"])).await;
    assert_eq!(produced.error_code, ErrorCode::NONE);

    let steps: [[&[i32]; 2]; 2] = [[&[1, 3, 2], &[2, 1, 3]], [&[3], &[2]]];
    for to in steps {
        assert_eq!(cluster.client.reassign("events", &to.map(Some)).await, [ErrorCode::NONE; 2]);
        let client = &mut cluster.client;
        until_async("the moves have ended", async || list(client, None).await.is_empty()).await;
        let partitions = client.topic(12, "events").await.partitions;
        let replicas: Vec<_> = partitions.into_iter().map(|it| it.replica_nodes).collect();
        assert_eq!(replicas, to.map(ids));
        let image = cluster.image();
        let topic = image.topic_named("events").unwrap();
        // As with `topic alter`, a topic that grows to three replicas then needs two in sync.
        let expected = (to[0].len(), to[0].len().min(2));
        assert_eq!((topic.replication_factor(), topic.insync_replicas_min()), expected);
    }
    let mut client = KafkaClient::connect(cluster.broker(3)).await;
    until_async("the only replica left serves the record", async || {
        fetched_values(&client.fetch(12, "events", 0).await) == ["kept"]
    })
    .await;
}

#[tokio::test]
async fn move_is_listed_until_it_is_cancelled() {
    let mut cluster = KafkaTestCluster::start(2).await;
    cluster.create("events", &[&[1], &[1]]).await;
    // A move to a stopped broker cannot end.
    cluster.stop(2).await;
    let client = &mut cluster.client;
    assert_eq!(client.reassign("events", &[Some(&[2])]).await, [ErrorCode::NONE]);
    let moving = MovingPartition {
        partition_index: FIRST,
        replicas: ids(&[1, 2]),
        adding_replicas: ids(&[2]),
        removing_replicas: ids(&[1]),
    };
    let expected = [MovingTopic { name: "events".to_owned(), partitions: vec![moving] }];
    assert_eq!(list(client, None).await, expected);
    assert_eq!(list(client, Some(("events", 0))).await, expected);
    for other in [("events", 1), ("events", 2), ("missing", 0)] {
        assert_eq!(list(client, Some(other)).await, []);
    }

    let codes = client.reassign("events", &[None, None]).await;
    assert_eq!(codes, [ErrorCode::NONE, ErrorCode::NO_REASSIGNMENT_IN_PROGRESS]);
    until_async("the move has ended", async || list(client, None).await.is_empty()).await;
    assert_eq!(client.topic(12, "events").await.partitions[0].replica_nodes, ids(&[1]));
}

#[tokio::test]
async fn invalid_moves_fail_one_by_one() {
    let mut cluster = KafkaTestCluster::start(2).await;
    cluster.create("events", &[&[1], &[1], &[1], &[1]]).await;
    let client = &mut cluster.client;
    let invalid = ErrorCode::INVALID_REPLICA_ASSIGNMENT;
    let unknown = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    let to: [&[i32]; 5] = [&[], &[2, 2], &[9], &[1], &[1]];
    let codes = client.reassign("events", &to.map(Some)).await;
    assert_eq!(codes, [invalid, invalid, invalid, ErrorCode::NONE, unknown]);
    for name in ["missing".to_owned(), "x".repeat(30_000)] {
        let response = client.call(0, &reassignment(&name, &[None])).await;
        let refused = &response.responses[0].partitions[0];
        assert_eq!((refused.error_code, &response.responses[0].name), (unknown, &name));
        assert!(refused.error_message.as_ref().unwrap().len() < 100);
    }

    let mut request = reassignment("events", &[Some(&[1, 2])]);
    request.allow_replication_factor_change = false;
    let response = client.call(1, &request).await;
    let code = response.responses[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::INVALID_REPLICATION_FACTOR);
    assert!(!response.allow_replication_factor_change);
    assert_eq!(list(client, None).await, []);
}
