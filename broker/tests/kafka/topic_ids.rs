//! Clients that name topics by id: the Java clients, franz-go and kafka-python do so in every
//! request once they know the id.

use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::delete_topics::DeleteTopicsRequest;
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};
use thalweg_protocol::kafka::offset_fetch::{FetchedOffset, OffsetFetchRequest};
use thalweg_protocol::{LeaderEpoch, TopicId};
use thalweg_test::internal::one_broker::{Fixture, create};

use crate::kafka::client::KafkaClient;
use crate::kafka::data::{batch, fetch, fetched_values};
use crate::kafka::groups::{commit, offset_fetch, start};

/// From version 10 on, offsets are committed and fetched by topic id.
const WITH_IDS: i16 = 10;

async fn commit_by_id(client: &mut KafkaClient, topic_id: TopicId, offset: i64) -> ErrorCode {
    let mut request = commit("g", offset);
    request.topics[0].topic_id = topic_id;
    let topic = client.call(WITH_IDS, &request).await.topics.remove(0);
    assert_eq!(topic.topic_id, topic_id);
    topic.partitions[0].error_code
}

async fn committed_by_id(client: &mut KafkaClient, topic_id: TopicId) -> FetchedOffset {
    let mut request = offset_fetch("g");
    request.groups[0].topics.as_mut().unwrap()[0].topic_id = topic_id;
    let mut topic = client.call(WITH_IDS, &request).await.groups.remove(0).topics.remove(0);
    assert_eq!(topic.topic_id, topic_id);
    topic.partitions.remove(0)
}

#[tokio::test]
async fn consumer_commits_and_fetches_offsets_by_id() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    let topic_id = client.topic(12, "t").await.topic_id;
    assert_eq!(committed_by_id(&mut client, topic_id).await.committed_offset.get(), -1);
    assert_eq!(commit_by_id(&mut client, topic_id, 7).await, ErrorCode::NONE);
    let committed = committed_by_id(&mut client, topic_id).await;
    assert_eq!((committed.error_code, committed.committed_offset.get()), (ErrorCode::NONE, 7));
    assert_eq!(committed.committed_leader_epoch, LeaderEpoch::new(0));
    assert_eq!(committed.metadata.as_deref(), Some("a note"));
    // Older clients find the same offset by name, tools without any topic.
    let by_name = client.call(9, &offset_fetch("g")).await.groups.remove(0).topics.remove(0);
    assert_eq!(by_name.partitions, std::slice::from_ref(&committed));
    let mut all: OffsetFetchRequest = offset_fetch("g");
    all.groups[0].topics = None;
    let found = client.call(WITH_IDS, &all).await.groups.remove(0).topics.remove(0);
    assert_eq!((found.topic_id, found.partitions), (topic_id, vec![committed]));
}

/// The new topic has nothing but the name in common with the old one.
#[tokio::test]
async fn client_learns_that_its_topic_was_created_again() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    let old = client.topic(12, "t").await.topic_id;
    commit_by_id(&mut client, old, 7).await;
    let topic_names = vec!["t".to_owned()];
    let delete = DeleteTopicsRequest { topic_names, timeout_ms: 10_000, ..Default::default() };
    client.call(5, &delete).await;
    create(&fixture.client(), "t", 1, &[]).await;
    let new = client.topic(12, "t").await.topic_id;
    assert_ne!(new, old);
    client.produce(7, "t", batch(&["new"])).await;
    for (topic_id, expected) in [(old, ErrorCode::UNKNOWN_TOPIC_ID), (new, ErrorCode::NONE)] {
        let mut request = fetch("", 0, 0);
        request.topics[0].topic_id = topic_id;
        let fetched = client.call(13, &request).await.responses.remove(0).partitions.remove(0);
        assert_eq!(fetched.error_code, expected);
        assert_eq!(fetched_values(&fetched).len(), usize::from(topic_id == new));
        assert_eq!(committed_by_id(&mut client, topic_id).await.error_code, expected);
        assert_eq!(commit_by_id(&mut client, topic_id, 1).await, expected);
        let topics = Some(vec![MetadataTopic { topic_id, name: None }]);
        let request = MetadataRequest { topics, ..Default::default() };
        assert_eq!(client.call(12, &request).await.topics[0].error_code, expected);
    }
}

/// One topic without an id makes clients give up ids for all.
#[tokio::test]
async fn internal_topic_has_an_id_too() {
    let fixture = Fixture::start();
    create(&fixture.client(), "t", 1, &[]).await;
    let mut client = KafkaClient::connect(&fixture).await;
    client.call(8, &commit("g", 1)).await;
    let all = MetadataRequest { topics: None, ..Default::default() };
    let topics = client.call(12, &all).await.topics;
    assert_eq!(topics.len(), 2);
    assert!(topics.iter().all(|topic| topic.topic_id != TopicId::NONE));
}
