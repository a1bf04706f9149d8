//! `kafka-metadata-quorum` and `kafka-cluster unregister`.

use thalweg_client::admin::DeleteTopic;
use thalweg_harness::until_async;
use thalweg_protocol::BrokerId;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::describe_quorum::{
    DescribeQuorumRequest, QuorumPartition, QuorumReplica, QuorumTopic,
};
use thalweg_protocol::kafka::unregister_broker::UnregisterBrokerRequest;

use super::support::KafkaTestCluster;
use crate::kafka::client::KafkaClient;

fn quorum_of(topic: &str) -> DescribeQuorumRequest {
    let partitions = vec![QuorumPartition::default()];
    DescribeQuorumRequest { topics: vec![QuorumTopic { topic_name: topic.to_owned(), partitions }] }
}

/// The id and the log end of each replica, and whether it is caught up.
fn ends(replicas: &[QuorumReplica]) -> Vec<(i32, i64, bool)> {
    let end = |it: &QuorumReplica| {
        (it.replica_id.get(), it.log_end_offset, it.last_caught_up_timestamp.get() > 0)
    };
    replicas.iter().map(end).collect()
}

#[tokio::test]
async fn quorum_shows_the_log_end_of_each_broker() {
    let mut cluster = KafkaTestCluster::start(2).await;
    let request = quorum_of("__cluster_metadata");
    let mut observer = KafkaClient::connect(cluster.broker(2)).await;
    let response = until_async("the observer has caught up", async || {
        let response = observer.call(2, &request).await;
        let quorum = &response.topics.first()?.partitions[0];
        let end = i64::try_from(cluster.image().index().get()).unwrap();
        (quorum.high_watermark == end && ends(&quorum.observers) == [(2, end, true)])
            .then_some(response)
    })
    .await;
    let quorum = &response.topics[0].partitions[0];
    assert_eq!(quorum.leader_id, BrokerId::new(1));
    assert_eq!(ends(&quorum.current_voters), [(1, quorum.high_watermark, true)]);
    let listener = &response.nodes[0].listeners[0];
    let address = format!("{}:{}", listener.host, listener.port);
    assert_eq!((&*listener.name, address), ("LISTENER-0", cluster.controller.address()));

    cluster.stop(2).await;
    for version in 0..=2 {
        let topic = until_async("the controller has confirmed its image", async || {
            cluster.client.call(version, &request).await.topics.pop()
        });
        assert_eq!(ends(&topic.await.partitions[0].observers), [(2, -1, false)]);
    }
    let refused = cluster.client.call(2, &quorum_of("events")).await;
    assert_eq!(refused.error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
}

#[tokio::test]
#[ignore = "slow: waits for a confirmation that never comes"]
async fn broker_without_a_controller_shows_no_quorum() {
    let mut cluster = KafkaTestCluster::start(2).await;
    let mut observer = KafkaClient::connect(cluster.broker(2)).await;
    cluster.controller.abandon();
    until_async("the broker knows that its image may be outdated", async || {
        let response = observer.call(2, &quorum_of("__cluster_metadata")).await;
        response.error_code == ErrorCode::REQUEST_TIMED_OUT && response.topics.is_empty()
    })
    .await;
}

#[tokio::test]
async fn broker_is_unregistered_only_without_loss() {
    async fn unregister(cluster: &mut KafkaTestCluster, id: i32) -> (ErrorCode, String) {
        let request = UnregisterBrokerRequest { broker_id: BrokerId::new(id) };
        let response = cluster.client.call(0, &request).await;
        (response.error_code, response.error_message.unwrap_or_default())
    }
    let mut cluster = KafkaTestCluster::start(2).await;
    cluster.create("events", &[&[2]]).await;
    assert_eq!(unregister(&mut cluster, 9).await.0, ErrorCode::BROKER_ID_NOT_REGISTERED);
    assert_eq!(unregister(&mut cluster, 2).await.0, ErrorCode::INVALID_REQUEST);
    cluster.stop(2).await;
    let (code, message) = unregister(&mut cluster, 2).await;
    assert_eq!(code, ErrorCode::INVALID_REQUEST);
    assert!(message.contains("the only complete copy of 1 of its partitions"), "{message}");
    assert_eq!(cluster.image().brokers().len(), 2);

    cluster
        .controller
        .client()
        .admin()
        .delete_topic(DeleteTopic::new("events").purge(true))
        .await
        .unwrap();
    // A client repeats the request if its response is lost.
    for _ in 0..2 {
        assert_eq!(unregister(&mut cluster, 2).await, (ErrorCode::NONE, String::new()));
    }
    assert_eq!(cluster.image().brokers().len(), 1);
}
