//! Classic groups: members that join, share partitions, commit and leave, as Kafka's clients do it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use thalweg_client::admin::{GroupKind, GroupState};
use thalweg_config::BrokerConfig;
use thalweg_harness::until_async;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::delete_groups::DeleteGroupsRequest;
use thalweg_protocol::kafka::describe_groups::DescribeGroupsRequest;
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::join_group::{JoinGroupProtocol, JoinGroupRequest, JoinGroupResponse};
use thalweg_protocol::kafka::leave_group::{LeaveGroupRequest, LeavingMember};
use thalweg_protocol::kafka::list_groups::ListGroupsRequest;
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::offset_delete::{
    OffsetDeletePartition, OffsetDeleteRequest, OffsetDeleteTopic,
};
use thalweg_protocol::kafka::offset_fetch::{
    FetchedTopicOffsets, OffsetFetchGroup, OffsetFetchRequest, OffsetFetchTopic,
};
use thalweg_protocol::kafka::sync_group::{MemberAssignment, SyncGroupRequest};
use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex};
use thalweg_test::internal::one_broker::{Fixture, create, within};
use thalweg_units::Millis;

use crate::kafka::client::KafkaClient;

/// A broker with a topic `t` that serves groups. New ones do not wait for more members.
pub async fn start() -> Fixture {
    start_with(|_| {}).await
}

pub async fn start_with(change: impl FnOnce(&mut BrokerConfig)) -> Fixture {
    let fixture = start_without_topics(change).await;
    create(&fixture.client(), "t", 2, &[]).await;
    fixture
}

/// A broker that serves groups. New ones do not wait for more members.
pub async fn start_without_topics(change: impl FnOnce(&mut BrokerConfig)) -> Fixture {
    let fixture = Fixture::start_with(|config| {
        config.groups.initial_delay_ms = Millis::new(0);
        config.groups.offsets_partitions = 1;
        change(config);
    });
    let mut client = KafkaClient::connect(&fixture).await;
    let all = OffsetFetchRequest { group_id: "g".to_owned(), topics: None, ..Default::default() };
    // Like clients, ask again while the coordinator loads.
    until_async("the coordinator has loaded", async || {
        client.call(2, &all).await.error_code != ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
    })
    .await;
    fixture
}

/// A subscription to topic `t`, as consumers encode it.
const SUBSCRIPTION: &[u8] = b"\0\x01\0\0\0\x01\0\x01t\xff\xff\xff\xff\0\0\0\0";

/// A consumer with its own connection.
pub struct RawMember {
    pub client: KafkaClient,
    version: i16,
    pub request: JoinGroupRequest,
    pub generation: i32,
}

impl RawMember {
    pub async fn new(fixture: &Fixture, group: &str, version: i16) -> Self {
        let metadata = Bytes::from_static(SUBSCRIPTION);
        let request = JoinGroupRequest {
            group_id: group.to_owned(),
            session_timeout_ms: 45_000,
            rebalance_timeout_ms: 300_000,
            protocol_type: "consumer".to_owned(),
            protocols: vec![JoinGroupProtocol { name: "range".to_owned(), metadata }],
            ..Default::default()
        };
        let client = KafkaClient::connect(fixture).await;
        Self { client, version, request, generation: -1 }
    }

    /// Joins until the member is in a generation.
    pub async fn join(&mut self) -> JoinGroupResponse {
        loop {
            let joined = self.client.call(self.version, &self.request).await;
            self.request.member_id.clone_from(&joined.member_id);
            if joined.error_code == ErrorCode::MEMBER_ID_REQUIRED {
                continue;
            }
            assert_eq!(joined.error_code, ErrorCode::NONE);
            self.generation = joined.generation_id;
            return joined;
        }
    }

    /// Fetches the assignment, and sends those of all members if this one leads.
    pub async fn sync(&mut self, assignments: &[(&str, &[u8])]) -> (ErrorCode, Bytes) {
        let assignment = |(member, assignment): &(&str, &[u8])| MemberAssignment {
            member_id: (*member).to_owned(),
            assignment: Bytes::copy_from_slice(assignment),
        };
        let request = SyncGroupRequest {
            group_id: self.request.group_id.clone(),
            generation_id: self.generation,
            member_id: self.request.member_id.clone(),
            protocol_type: Some("consumer".to_owned()),
            protocol_name: Some("range".to_owned()),
            assignments: assignments.iter().map(assignment).collect(),
            ..Default::default()
        };
        let synced = self.client.call(self.version.min(5), &request).await;
        (synced.error_code, synced.assignment)
    }

    pub async fn heartbeat(&mut self) -> ErrorCode {
        let request = HeartbeatRequest {
            group_id: self.request.group_id.clone(),
            generation_id: self.generation,
            member_id: self.request.member_id.clone(),
            ..Default::default()
        };
        self.client.call(self.version.min(4), &request).await.error_code
    }

    pub async fn commit(&mut self, offset: i64) -> ErrorCode {
        let mut request = commit(&self.request.group_id, offset);
        request.member_id.clone_from(&self.request.member_id);
        request.generation_id_or_member_epoch = self.generation;
        let committed = self.client.call(8, &request).await;
        committed.topics[0].partitions[0].error_code
    }

    pub async fn leave(&mut self) -> ErrorCode {
        let member_id = self.request.member_id.clone();
        let request = LeaveGroupRequest {
            group_id: self.request.group_id.clone(),
            member_id: member_id.clone(),
            members: vec![LeavingMember { member_id, ..Default::default() }],
        };
        let left = self.client.call(self.version.min(5), &request).await;
        left.members.first().map_or(left.error_code, |member| member.error_code)
    }
}

/// A commit from outside of the group.
pub fn commit(group: &str, offset: i64) -> OffsetCommitRequest {
    let partition = CommitPartition {
        committed_offset: Offset::new(offset),
        committed_leader_epoch: LeaderEpoch::new(0),
        committed_metadata: Some("a note".to_owned()),
        ..Default::default()
    };
    let topic =
        CommitTopic { name: "t".to_owned(), partitions: vec![partition], ..Default::default() };
    OffsetCommitRequest { group_id: group.to_owned(), topics: vec![topic], ..Default::default() }
}

/// Asks for the offset of partition 0 of topic `t`, in any version with names.
pub fn offset_fetch(group: &str) -> OffsetFetchRequest {
    let partition_indexes = vec![PartitionIndex::new(0)];
    let topic = OffsetFetchTopic { name: "t".to_owned(), partition_indexes, ..Default::default() };
    let group_id = group.to_owned();
    let topics = Some(vec![topic]);
    let asked = OffsetFetchGroup {
        group_id: group_id.clone(),
        topics: topics.clone(),
        ..Default::default()
    };
    OffsetFetchRequest { group_id, topics, groups: vec![asked], ..Default::default() }
}

/// The offset and the metadata of partition 0 of topic `t`.
pub async fn committed(
    client: &mut KafkaClient,
    version: i16,
    group: &str,
) -> (i64, Option<String>) {
    let response = client.call(version, &offset_fetch(group)).await;
    let topics: &[FetchedTopicOffsets] =
        response.groups.first().map_or(&response.topics, |group| &group.topics);
    let partition = &topics[0].partitions[0];
    assert_eq!(partition.error_code, ErrorCode::NONE);
    (partition.committed_offset.get(), partition.metadata.clone())
}

#[tokio::test]
async fn consumer_joins_works_and_leaves_in_every_version() {
    let fixture = start().await;
    for version in 0..=9 {
        let mut member = RawMember::new(&fixture, &format!("g-{version}"), version).await;
        let joined = member.join().await;
        assert_eq!(joined.leader, joined.member_id, "version {version}");
        assert_eq!(joined.protocol_name.as_deref(), Some("range"));
        assert_eq!(joined.members[0].metadata, SUBSCRIPTION, "not one byte differs");
        let id = joined.member_id;
        assert_eq!(member.sync(&[(&id, b"mine")]).await, (ErrorCode::NONE, "mine".into()));
        assert_eq!(member.heartbeat().await, ErrorCode::NONE);
        assert_eq!(member.commit(7).await, ErrorCode::NONE);
        assert_eq!(member.leave().await, ErrorCode::NONE);
        assert_eq!(member.heartbeat().await, ErrorCode::UNKNOWN_MEMBER_ID);
    }
}

#[tokio::test]
async fn new_member_first_asks_for_its_id() {
    let fixture = start().await;
    let mut member = RawMember::new(&fixture, "g", 4).await;
    let first = member.client.call(4, &member.request).await;
    assert_eq!(first.error_code, ErrorCode::MEMBER_ID_REQUIRED);
    assert!(first.member_id.starts_with("test-client-"), "{}", first.member_id);
    // A slow client, or one that has lost its connection, still has its id.
    member.client = KafkaClient::connect(&fixture).await;
    member.request.member_id.clone_from(&first.member_id);
    assert_eq!(member.join().await.member_id, first.member_id);
}

#[tokio::test]
async fn members_join_again_when_another_one_comes() {
    let fixture = start().await;
    let mut first = RawMember::new(&fixture, "g", 5).await;
    let id = first.join().await.member_id;
    first.sync(&[(&id, b"all")]).await;
    let mut second = RawMember::new(&fixture, "g", 7).await;
    let rejoin = async {
        while first.heartbeat().await != ErrorCode::REBALANCE_IN_PROGRESS {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        first.join().await
    };
    let (leader, follower) = within(async { tokio::join!(rejoin, second.join()) }).await;
    assert_eq!((leader.generation_id, leader.members.len()), (follower.generation_id, 2));
    assert!(follower.members.is_empty(), "only the leader assigns");
    let ids = (leader.member_id, follower.member_id);
    // The follower waits for the leader.
    let other = async { second.sync(&[]).await };
    let assigns = async { first.sync(&[(&ids.0, b"one"), (&ids.1, b"two")]).await };
    let (other, own) = within(async { tokio::join!(other, assigns) }).await;
    assert_eq!((own.1, other.1), ("one".into(), "two".into()));
}

#[tokio::test]
async fn session_timeouts_of_clients_are_accepted() {
    let fixture = start().await;
    // The shortest, Java's default, the one of a user of Event Hubs, and the longest.
    for (timeout, error_code) in [
        (5_999, ErrorCode::INVALID_SESSION_TIMEOUT),
        (6_000, ErrorCode::MEMBER_ID_REQUIRED),
        (45_000, ErrorCode::MEMBER_ID_REQUIRED),
        (300_000, ErrorCode::MEMBER_ID_REQUIRED),
        (1_800_000, ErrorCode::MEMBER_ID_REQUIRED),
        (1_800_001, ErrorCode::INVALID_SESSION_TIMEOUT),
    ] {
        let mut member = RawMember::new(&fixture, "g", 9).await;
        member.request.session_timeout_ms = timeout;
        // Old versions of Kafka Streams.
        member.request.rebalance_timeout_ms = i32::MAX;
        assert_eq!(member.client.call(9, &member.request).await.error_code, error_code);
    }
}

#[tokio::test]
async fn member_without_an_assignment_can_parse_it() {
    let fixture = start().await;
    let mut member = RawMember::new(&fixture, "g", 5).await;
    member.join().await;
    let (_, assignment) = member.sync(&[]).await;
    assert_eq!(
        assignment,
        b"\0\0\0\0\0\0\xff\xff\xff\xff"[..],
        "version 0, no topics, no user data"
    );
}

#[tokio::test]
async fn tool_commits_offsets_without_a_member() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    for version in 2..=9 {
        // Kafka stores any offset, also beyond the end of the log.
        let response = client.call(version, &commit("g", 1_000)).await;
        assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::NONE);
    }
    for version in 1..=9 {
        let note = Some("a note".to_owned());
        assert_eq!(committed(&mut client, version, "g").await, (1_000, note), "version {version}");
        assert_eq!(committed(&mut client, version, "other").await.0, -1, "none is no error");
    }
    let mut member = RawMember::new(&fixture, "g", 3).await;
    let id = member.join().await.member_id;
    member.sync(&[(&id, b"")]).await;
    let refused = client.call(5, &commit("g", 1)).await;
    assert_eq!(refused.topics[0].partitions[0].error_code, ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(member.commit(2).await, ErrorCode::NONE);
}

#[tokio::test]
async fn group_commits_two_hundred_times() {
    let fixture = start().await;
    let mut client = KafkaClient::connect(&fixture).await;
    // All requests are under way at once.
    for offset in 1..=200 {
        client.send(8, &commit("g", offset)).await;
    }
    for _ in 0..200 {
        let (_, response) = client.receive::<OffsetCommitRequest>(8).await;
        assert_eq!(response.throttle_time_ms, 0);
        assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::NONE);
    }
    assert_eq!(committed(&mut client, 8, "g").await.0, 200);
}

/// Concurrent rebalances of several groups broke other brokers: live members got the error for
/// unknown ones.
#[tokio::test]
async fn chained_groups_with_members_joining_all_the_time() {
    let fixture = start().await;
    let joins: Vec<AtomicUsize> = (0..3).map(|_| AtomicUsize::new(0)).collect();
    let run = async |group: usize| {
        let mut member = RawMember::new(&fixture, &format!("stage-{group}"), 5).await;
        loop {
            let number = joins[group].fetch_add(1, Ordering::Relaxed);
            if number >= 60 {
                assert_eq!(member.leave().await, ErrorCode::NONE);
                return;
            }
            // Another subscription each time, so that all members must join again.
            member.request.protocols[0].metadata = number.to_be_bytes().to_vec().into();
            let joined = member.join().await;
            let parts: Vec<(&str, &[u8])> =
                joined.members.iter().map(|one| (one.member_id.as_str(), &b"part"[..])).collect();
            let outcomes = [member.sync(&parts).await.0, member.heartbeat().await];
            for outcome in outcomes {
                assert!([ErrorCode::NONE, ErrorCode::REBALANCE_IN_PROGRESS].contains(&outcome));
            }
        }
    };
    within(join_all((0..12).map(|number| run(number % 3)))).await;
}

#[tokio::test]
async fn tools_list_describe_and_delete_groups() {
    let fixture = start().await;
    let mut member = RawMember::new(&fixture, "g", 5).await;
    let id = member.join().await.member_id;
    let part = b"\0\0\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x01\xff\xff\xff\xff";
    member.sync(&[(&id, part)]).await;
    member.commit(0).await;
    let mut client = KafkaClient::connect(&fixture).await;
    for version in 0..=5 {
        let groups = client.call(version, &ListGroupsRequest::default()).await.groups;
        assert_eq!((groups.len(), groups[0].protocol_type.as_str()), (1, "consumer"));
    }
    let filtered =
        ListGroupsRequest { states_filter: vec!["Empty".to_owned()], ..Default::default() };
    assert!(client.call(4, &filtered).await.groups.is_empty());
    for version in 0..=6 {
        let groups = vec!["g".to_owned(), "none".to_owned()];
        let request = DescribeGroupsRequest { groups, ..Default::default() };
        let groups = client.call(version, &request).await.groups;
        assert_eq!((&*groups[0].group_state, &*groups[0].protocol_data), ("Stable", "range"));
        assert_eq!(groups[0].members[0].member_assignment, part[..]);
        assert_eq!(groups[1].group_state, "Dead");
        let is_missing = groups[1].error_code == ErrorCode::GROUP_ID_NOT_FOUND;
        assert_eq!(is_missing, version == 6);
    }
    // Thalweg's own tools read the same group.
    let admin = fixture.client().admin();
    let described = within(admin.describe_group("g")).await.unwrap().group;
    assert_eq!((described.kind, described.state), (GroupKind::Classic, GroupState::Stable));
    assert_eq!(described.offsets[0].partitions[1].owner, id);
    let delete = DeleteGroupsRequest { groups_names: vec!["g".to_owned()] };
    let refused = client.call(2, &delete).await.results[0].error_code;
    assert_eq!(refused, ErrorCode::NON_EMPTY_GROUP);
    let partitions = vec![OffsetDeletePartition { partition_index: PartitionIndex::new(0) }];
    let topics = vec![OffsetDeleteTopic { name: "t".to_owned(), partitions }];
    let offsets = OffsetDeleteRequest { group_id: "g".to_owned(), topics };
    let refused = client.call(0, &offsets).await.topics[0].partitions[0].error_code;
    assert_eq!(refused, ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC);
    member.leave().await;
    let deleted = client.call(0, &offsets).await;
    assert_eq!(deleted.topics[0].partitions[0].error_code, ErrorCode::NONE);
    assert_eq!(committed(&mut client, 5, "g").await.0, -1);
    client.call(2, &commit("g", 0)).await;
    assert_eq!(client.call(2, &delete).await.results[0].error_code, ErrorCode::NONE);
    assert_eq!(client.call(2, &delete).await.results[0].error_code, ErrorCode::GROUP_ID_NOT_FOUND);
}
