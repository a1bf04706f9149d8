//! Requests about groups that look wrong, and that Kafka answers with success.

use thalweg_client::{CommitOffset, StartAt};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::delete_groups::DeleteGroupsRequest;
use thalweg_protocol::kafka::describe_groups::DescribeGroupsRequest;
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::list_groups::ListGroupsRequest;
use thalweg_protocol::kafka::offset_fetch::OffsetFetchRequest;
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_test::internal::one_broker::within;

use crate::kafka::client::KafkaClient;
use crate::kafka::data::batch;
use crate::kafka::groups::{RawMember, commit, committed, offset_fetch, start};

async fn delete(client: &mut KafkaClient, group: &str) -> ErrorCode {
    let request = DeleteGroupsRequest { groups_names: vec![group.to_owned()] };
    client.call(2, &request).await.results[0].error_code
}

/// `resetOffsets` of kafkajs commits -2 for the start of the log, and -1 for its end.
#[tokio::test]
async fn negative_offsets_are_stored_and_returned() {
    let mut fixture = start().await;
    for offset in [-2, -1, i64::MIN] {
        let mut client = KafkaClient::connect(&fixture).await;
        client.call(5, &commit("g", 1)).await;
        // Version 5 has no leader epoch.
        let response = client.call(5, &commit("g", offset)).await;
        assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::NONE);
        fixture.stop();
        fixture.restart_with(|_| {});
        // Waits until the coordinator has loaded.
        within(fixture.client().admin().describe_group("g")).await.unwrap();
        let mut client = KafkaClient::connect(&fixture).await;
        assert_eq!(committed(&mut client, 7, "g").await, (offset, Some("a note".to_owned())));
        let all = OffsetFetchRequest { topics: None, ..offset_fetch("g") };
        let found = client.call(7, &all).await.topics.remove(0).partitions.remove(0);
        assert_eq!(found.committed_offset.get(), offset);
        assert_eq!(found.committed_leader_epoch, LeaderEpoch::UNCHECKED);
    }
}

#[tokio::test]
async fn negative_offset_is_none_for_native_clients() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    client.produce(7, "t", batch(&["a", "b"])).await;
    let native = fixture.client();
    let admin = native.admin();
    let at_end = CommitOffset::new("t", 0, Offset::new(2));
    within(admin.commit_group_offsets("g", [at_end])).await.unwrap();
    client.call(5, &commit("g", -2)).await;
    let described = within(admin.describe_group("g")).await.unwrap().group;
    let partition = &described.offsets[0].partitions[0];
    assert_eq!((partition.committed, partition.lag_records), (Offset::NONE, 2));
    let consumer =
        native.consumer().group("g").subscribe(["t"]).start_at(StartAt::Earliest).build();
    let mut consumer = within(consumer).await.unwrap();
    assert_eq!(within(consumer.next()).await.unwrap().unwrap().offset, Offset::ZERO);
}

#[tokio::test]
async fn long_and_empty_names_have_offsets() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    for name in [0, 300, 2_000, 32_767].map(|length| "g".repeat(length)) {
        let find = FindCoordinatorRequest { key: name.clone(), ..Default::default() };
        assert_eq!(client.call(3, &find).await.error_code, ErrorCode::NONE);
        let response = client.call(8, &commit(&name, 7)).await;
        assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::NONE);
        assert_eq!(committed(&mut client, 8, &name).await.0, 7);
        assert_eq!(client.call(4, &ListGroupsRequest::default()).await.groups[0].group_id, name);
        let twice = DescribeGroupsRequest { groups: vec![name.clone(); 2], ..Default::default() };
        let described = client.call(5, &twice).await.groups;
        assert_eq!((described.len(), described[0].group_state.as_str()), (1, "Empty"));
        assert_eq!(within(fixture.client().admin().group_offsets(&name)).await.unwrap().len(), 1);
        assert_eq!(delete(&mut client, &name).await, ErrorCode::NONE);
    }
}

#[tokio::test]
async fn group_with_a_long_name_has_members() {
    let fixture = start().await;
    let mut member = RawMember::new(&fixture, &"g".repeat(32_767), 9).await;
    let id = member.join().await.member_id;
    assert_eq!(member.sync(&[(&id, b"mine")]).await, (ErrorCode::NONE, "mine".into()));
    let codes = [member.heartbeat().await, member.commit(1).await, member.leave().await];
    assert_eq!(codes, [ErrorCode::NONE; 3]);
}

/// Applications close their last consumer and then delete its group.
#[tokio::test]
async fn group_that_has_just_ended_is_deleted_once() {
    let fixture = start().await;
    let mut member = RawMember::new(&fixture, "g", 9).await;
    member.join().await;
    assert_eq!(member.leave().await, ErrorCode::NONE);
    assert_eq!(delete(&mut member.client, "g").await, ErrorCode::NONE);
    assert_eq!(delete(&mut member.client, "g").await, ErrorCode::GROUP_ID_NOT_FOUND);
}
