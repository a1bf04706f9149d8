//! Kafka's clients know a topic by its name. They skip no record if that topic is deleted, restored
//! or created again.

use thalweg_client::Admin;
use thalweg_client::admin::{DeleteTopic, RestoreTopic};
use thalweg_harness::until_async;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use thalweg_protocol::kafka::offset_commit::OffsetCommitRequest;
use thalweg_protocol::kafka::offset_for_leader_epoch::{
    EpochPartition, EpochTopic, OffsetForLeaderEpochRequest,
};
use thalweg_protocol::native::{MergeGroupRequest, MergeStep, MergeTopicRequest};
use thalweg_protocol::{LeaderEpoch, TopicId};
use thalweg_test::internal::one_broker::{Fixture, create, within};

use crate::kafka::client::{CLIENT_ID, KafkaClient};
use crate::kafka::data::batch;
use crate::kafka::groups::{RawMember, commit, committed, offset_fetch, start};
use crate::support::trash::put_into_trash;

fn commit_in_epoch(offset: i64, epoch: LeaderEpoch) -> OffsetCommitRequest {
    let mut request = commit("g", offset);
    request.topics[0].partitions[0].committed_leader_epoch = epoch;
    request
}

/// The committed offset and its leader epoch.
async fn position(client: &mut KafkaClient, group: &str) -> (i64, LeaderEpoch) {
    let mut response = client.call(9, &offset_fetch(group)).await;
    let partition = response.groups.remove(0).topics.remove(0).partitions.remove(0);
    assert_eq!(partition.error_code, ErrorCode::NONE);
    (partition.committed_offset.get(), partition.committed_leader_epoch)
}

/// The offset to which a consumer goes back if its last record has this leader epoch.
async fn end_of(client: &mut KafkaClient, leader_epoch: LeaderEpoch) -> i64 {
    let partition = EpochPartition { leader_epoch, ..Default::default() };
    let topic = EpochTopic { topic: "t".to_owned(), partitions: vec![partition] };
    let request = OffsetForLeaderEpochRequest { topics: vec![topic], ..Default::default() };
    let end = client.call(4, &request).await.topics.remove(0).partitions.remove(0);
    assert_eq!(end.error_code, ErrorCode::NONE);
    end.end_offset.get()
}

async fn displace(admin: &Admin, id: TopicId) -> Result<(), String> {
    let restored = within(admin.restore_topic(RestoreTopic::new(id).displace("newer"))).await;
    restored.map_err(|error| error.to_string())
}

#[tokio::test]
async fn consumer_that_starts_during_a_deletion_gets_its_offset() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    client.call(8, &commit("g", 7)).await;
    let id = put_into_trash(&fixture.client(), "t").await;
    for version in 1..=9 {
        assert_eq!(committed(&mut client, version, "g").await.0, 7);
        assert_eq!(committed(&mut client, version, "other").await.0, -1);
    }
    let mut by_id = offset_fetch("g");
    by_id.groups[0].topics.as_mut().unwrap()[0].topic_id = id;
    let topic = client.call(10, &by_id).await.groups.remove(0).topics.remove(0);
    assert_eq!(topic.partitions[0].error_code, ErrorCode::UNKNOWN_TOPIC_ID);
    within(fixture.client().admin().purge_topic(id)).await.unwrap();
    assert_eq!(committed(&mut client, 9, "g").await.0, -1);
}

#[tokio::test]
async fn kept_offset_does_not_count_in_a_namesake() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    client.call(8, &commit_in_epoch(1, LeaderEpoch::UNCHECKED)).await;
    put_into_trash(&fixture.client(), "t").await;
    let (offset, epoch) = position(&mut client, "g").await;
    assert_eq!(offset, 1);
    create(&fixture.client(), "t", 2, &[]).await;
    client.produce(7, "t", batch(&["a", "b", "c"])).await;
    assert_eq!(end_of(&mut client, epoch).await, 0);

    // With both topics in the trash, the position is that in the older topic.
    client.call(8, &commit_in_epoch(3, epoch.next())).await;
    put_into_trash(&fixture.client(), "t").await;
    assert_eq!(position(&mut client, "g").await, (offset, epoch));
}

#[tokio::test]
async fn group_begins_a_namesake_at_its_first_record() {
    for purge in [false, true] {
        let fixture = start().await;
        let mut client = KafkaClient::connect(&fixture).await;
        client.call(8, &commit("g", 7)).await;
        let admin = fixture.client().admin();
        within(admin.delete_topic(DeleteTopic::new("t").purge(purge))).await.unwrap();
        create(&fixture.client(), "t", 2, &[]).await;
        client.produce(7, "t", batch(&["a", "b", "c"])).await;
        assert_eq!(committed(&mut client, 9, "g").await.0, 0);
        assert_eq!(committed(&mut client, 9, "other").await.0, -1);
        // A running consumer has its position from the first epoch of the deleted topic.
        assert_eq!(end_of(&mut client, LeaderEpoch::FIRST).await, 0);
    }
}

#[tokio::test]
async fn late_commit_of_a_deleted_topic_skips_no_record() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    client.call(8, &commit("g", 5)).await;
    put_into_trash(&fixture.client(), "t").await;
    create(&fixture.client(), "t", 2, &[]).await;
    let new_epoch = client.topic(12, "t").await.partitions[0].leader_epoch;
    for (epoch, stored) in [(LeaderEpoch::FIRST, 0), (new_epoch, 7), (LeaderEpoch::UNCHECKED, 7)] {
        let response = client.call(8, &commit_in_epoch(7, epoch)).await;
        assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::NONE);
        assert_eq!(position(&mut client, "g").await.0, stored, "epoch {epoch}");
    }
}

#[tokio::test]
async fn automatic_namesake_has_the_partitions_and_the_retention() {
    let fixture = start().await;
    let admin = fixture.client().admin();
    create(&fixture.client(), "orders", 6, &[("retention.ms", "-1")]).await;
    put_into_trash(&fixture.client(), "orders").await;
    let mut client = KafkaClient::connect(&fixture).await;
    let partitions = client.topic(12, "orders").await.partitions;
    let epochs: Vec<_> = partitions.iter().map(|partition| partition.leader_epoch.get()).collect();
    assert_eq!(epochs, [1; 6]);
    let configs = within(admin.describe_topic("orders")).await.unwrap().configs;
    assert_eq!(configs.iter().find(|config| config.key == "retention.ms").unwrap().value, "-1");
    assert_eq!(client.topic(12, "unrelated").await.partitions.len(), 1);
}

#[tokio::test]
async fn restore_waits_for_a_consumer_without_a_group() {
    for is_purged in [false, true] {
        let fixture = start().await;
        let admin = fixture.client().admin();
        let mut bystander = KafkaClient::connect(&fixture).await;
        bystander.fetch(11, "t", 0).await;
        let id = put_into_trash(&fixture.client(), "t").await;
        create(&fixture.client(), "t", 2, &[]).await;
        bystander.produce(7, "t", batch(&["a"])).await;
        let mut consumer = KafkaClient::connect(&fixture).await;
        consumer.fetch(11, "t", 0).await;
        if is_purged {
            within(admin.delete_topic(DeleteTopic::new("t").purge(true))).await.unwrap();
        }
        let refusal = displace(&admin, id).await.unwrap_err();
        assert!(refusal.contains(CLIENT_ID), "{refusal}");
        drop(consumer);
        until_async("the topic is restored", async || displace(&admin, id).await).await;
        assert!(bystander.topic(12, "t").await.partitions[0].leader_epoch > LeaderEpoch::new(1));
    }
}

/// The consumer was disconnected during the restore, so nothing could wait for it.
#[tokio::test]
async fn position_in_a_namesake_returns_to_the_restored_start() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    client.produce(7, "t", batch(&["a", "b", "c"])).await;
    let id = put_into_trash(&fixture.client(), "t").await;
    create(&fixture.client(), "t", 2, &[]).await;
    let newer_epoch = client.topic(12, "t").await.partitions[0].leader_epoch;
    displace(&fixture.client().admin(), id).await.unwrap();
    assert_eq!(end_of(&mut client, newer_epoch).await, 0);
    assert!(end_of(&mut client, LeaderEpoch::FIRST).await >= 3);
}

/// Joins with both protocols, and with a pattern. Returns the error of each first request.
async fn join_errors(fixture: &Fixture, prefix: &str) -> [ErrorCode; 3] {
    let mut member = RawMember::new(fixture, &format!("{prefix}-classic"), 3).await;
    let classic = member.client.call(3, &member.request).await.error_code;
    let mut named = heartbeat(&format!("{prefix}-named"), "t");
    let by_name = member.client.call(1, &named).await.error_code;
    named.group_id = format!("{prefix}-pattern");
    named.subscribed_topic_names = Some(Vec::new());
    named.subscribed_topic_regex = Some("t.*".to_owned());
    [classic, by_name, member.client.call(1, &named).await.error_code]
}

fn heartbeat(group: &str, topic: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: group.to_owned(),
        member_id: "m".to_owned(),
        rebalance_timeout_ms: 300_000,
        subscribed_topic_names: Some(vec![topic.to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    }
}

#[tokio::test]
async fn joins_are_rejected_until_the_merge_ends() {
    const REJECTED: ErrorCode = ErrorCode::COORDINATOR_LOAD_IN_PROGRESS;
    for end in [MergeStep::Release, MergeStep::Finish] {
        let fixture = start().await;
        let admin = fixture.client().admin();
        let topic = put_into_trash(&fixture.client(), "t").await;
        create(&fixture.client(), "t", 2, &[]).await;
        let newer = within(admin.describe_topic("t")).await.unwrap().id;
        let step = async |step, hold| {
            let request = MergeTopicRequest { topic, newer, step, hold };
            within(admin.merge_topic(request)).await.unwrap().hold
        };
        step(MergeStep::Begin, 0).await;
        let mut client = KafkaClient::connect(&fixture).await;
        let other = client.call(1, &heartbeat("other", "u")).await;
        assert_eq!(other.error_code, ErrorCode::NONE);
        let mut changed = heartbeat("other", "t");
        changed.member_epoch = other.member_epoch;
        assert_eq!(client.call(1, &changed).await.error_code, REJECTED);
        assert_eq!(join_errors(&fixture, "during").await, [REJECTED; 3]);

        let hold = if end == MergeStep::Finish { step(MergeStep::Hold, 0).await } else { 0 };
        step(end, hold).await;
        assert_eq!(join_errors(&fixture, "after").await, [ErrorCode::NONE; 3]);
        assert_eq!(client.call(1, &changed).await.error_code, ErrorCode::NONE);
    }
}

/// The command of release 0.6.0 sends this request to fence the members, and then goes on.
#[tokio::test]
async fn coordinator_refuses_to_move_the_offsets_of_members() {
    let fixture = start().await;
    let admin = fixture.client().admin();
    let topic = put_into_trash(&fixture.client(), "t").await;
    create(&fixture.client(), "t", 2, &[]).await;
    let newer = within(admin.describe_topic("t")).await.unwrap().id;
    let mut member = RawMember::new(&fixture, "g", 5).await;
    member.join().await;
    member.sync(&[]).await;
    let mut hold = 0;
    for step in [MergeStep::Begin, MergeStep::Hold] {
        let request = MergeTopicRequest { topic, newer, step, hold };
        hold = within(admin.merge_topic(request)).await.unwrap().hold;
    }
    let group = "g".to_owned();
    let positions = Vec::new();
    let request =
        MergeGroupRequest { group, topic, newer, hold, needs_no_members: true, positions };
    let refusal = within(admin.merge_group(request)).await.unwrap_err().to_string();
    assert!(refusal.contains("has members"), "{refusal}");
    assert_eq!(member.heartbeat().await, ErrorCode::NONE);
}
