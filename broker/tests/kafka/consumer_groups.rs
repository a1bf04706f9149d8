//! Consumers with the newer protocol (`group.protocol=consumer`): they join, get and release
//! partitions, commit and leave with the requests of Kafka's clients.

use std::time::Duration;

use thalweg_client::admin::{GroupKind, GroupState};
use thalweg_config::BrokerConfig;
use thalweg_harness::until_async;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::consumer_group_describe::ConsumerGroupDescribeRequest;
use thalweg_protocol::kafka::consumer_group_heartbeat::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
};
use thalweg_protocol::kafka::describe_groups::DescribeGroupsRequest;
use thalweg_protocol::kafka::join_group::{JoinGroupProtocol, JoinGroupRequest};
use thalweg_protocol::kafka::leave_group::{LeaveGroupRequest, LeavingMember};
use thalweg_protocol::kafka::list_groups::ListGroupsRequest;
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::offset_fetch::{OffsetFetchGroup, OffsetFetchRequest};
use thalweg_protocol::{MemberEpoch, Offset, PartitionIndex, TopicId};
use thalweg_test::internal::one_broker::{Fixture, create, within};
use thalweg_units::Millis;

use crate::kafka::client::KafkaClient;

fn one_shard(config: &mut BrokerConfig) {
    config.groups.offsets_partitions = 1;
    config.groups.initial_delay_ms = Millis::new(0);
}

/// A broker with topic `t`, which has two partitions.
async fn start() -> Fixture {
    start_with(|_| {}).await
}

async fn start_with(change: impl FnOnce(&mut BrokerConfig)) -> Fixture {
    let fixture = Fixture::start_with(|config| {
        one_shard(config);
        change(config);
    });
    create(&fixture.client(), "t", 2, &[]).await;
    fixture
}

/// A consumer that sends heartbeats like Java's: the first one contains everything, later ones only
/// changes, and each new assignment is acknowledged.
struct Consumer {
    client: KafkaClient,
    version: i16,
    next: ConsumerGroupHeartbeatRequest,
    /// Its partitions of all topics, as the broker has assigned them.
    assigned: Vec<i32>,
}

impl Consumer {
    /// A consumer that is about to join.
    async fn new(fixture: &Fixture, group: &str, member: &str) -> Self {
        let next = ConsumerGroupHeartbeatRequest {
            group_id: group.to_owned(),
            member_id: member.to_owned(),
            rebalance_timeout_ms: 300_000,
            subscribed_topic_names: Some(vec!["t".to_owned()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        let client = KafkaClient::connect(fixture).await;
        Self { client, version: 1, next, assigned: Vec::new() }
    }

    async fn of_instance(fixture: &Fixture, member: &str, instance: &str) -> Self {
        let mut consumer = Self::new(fixture, "g", member).await;
        consumer.next.instance_id = Some(instance.to_owned());
        consumer
    }

    /// Sends the next heartbeat, and repeats it while the coordinator loads.
    async fn heartbeat(&mut self) -> ConsumerGroupHeartbeatResponse {
        let mut response = self.client.call(self.version, &self.next).await;
        while response.error_code == ErrorCode::COORDINATOR_LOAD_IN_PROGRESS {
            tokio::time::sleep(Duration::from_millis(5)).await;
            response = self.client.call(self.version, &self.next).await;
        }
        if response.error_code == ErrorCode::NONE {
            let assignment = response.assignment.clone().map(|it| it.topic_partitions);
            if let Some(topics) = &assignment {
                let partitions = topics.iter().flat_map(|topic| &topic.partitions);
                self.assigned = partitions.map(|partition| partition.get()).collect();
            }
            self.next = ConsumerGroupHeartbeatRequest {
                group_id: self.next.group_id.clone(),
                member_id: response.member_id.clone().unwrap(),
                member_epoch: response.member_epoch,
                topic_partitions: assignment,
                ..Default::default()
            };
        }
        response
    }

    /// Sends heartbeats until the consumer has these partitions.
    async fn until_assigned(&mut self, partitions: &[i32]) {
        until_async("the partitions are assigned", async || {
            self.heartbeat().await.assignment.is_none() && self.assigned == partitions
        })
        .await;
    }

    fn epoch(&self) -> i32 {
        self.next.member_epoch.get()
    }

    async fn leave(&mut self, epoch: MemberEpoch) {
        self.next.member_epoch = epoch;
        let left = self.heartbeat().await;
        assert_eq!((left.error_code, left.member_epoch), (ErrorCode::NONE, epoch));
    }

    async fn commit(&mut self, epoch: i32, partition: i32, offset: i64) -> ErrorCode {
        let partition = CommitPartition {
            partition_index: PartitionIndex::new(partition),
            committed_offset: Offset::new(offset),
            ..Default::default()
        };
        let topic =
            CommitTopic { name: "t".to_owned(), partitions: vec![partition], ..Default::default() };
        let request = OffsetCommitRequest {
            group_id: self.next.group_id.clone(),
            generation_id_or_member_epoch: epoch,
            member_id: self.next.member_id.clone(),
            topics: vec![topic],
            ..Default::default()
        };
        self.client.call(9, &request).await.topics[0].partitions[0].error_code
    }

    /// The committed offsets of all partitions, fetched as a member with this epoch.
    async fn committed(&mut self, epoch: i32) -> Result<Vec<i64>, ErrorCode> {
        let group = OffsetFetchGroup {
            group_id: self.next.group_id.clone(),
            member_id: Some(self.next.member_id.clone()),
            member_epoch: MemberEpoch::new(epoch),
            topics: None,
        };
        let request = OffsetFetchRequest { groups: vec![group], ..Default::default() };
        let fetched = self.client.call(9, &request).await.groups.remove(0);
        if fetched.error_code != ErrorCode::NONE {
            return Err(fetched.error_code);
        }
        let partitions = fetched.topics.into_iter().flat_map(|topic| topic.partitions);
        Ok(partitions.map(|partition| partition.committed_offset.get()).collect())
    }
}

#[tokio::test]
async fn consumer_joins_commits_and_leaves_in_every_version() {
    let fixture = start().await;
    for version in 0..=1 {
        // In version 0, the broker chooses the id.
        let member = if version == 0 { "" } else { "m" };
        let mut consumer = Consumer::new(&fixture, &format!("g-{version}"), member).await;
        consumer.version = version;
        let joined = consumer.heartbeat().await;
        assert_eq!(
            (joined.error_code, consumer.assigned.as_slice()),
            (ErrorCode::NONE, &[0, 1][..])
        );
        assert_eq!(joined.heartbeat_interval_ms, 5_000);
        assert!(joined.member_epoch > MemberEpoch::JOIN && !joined.member_id.unwrap().is_empty());
        let calm = consumer.heartbeat().await;
        assert_eq!((calm.assignment, calm.member_epoch), (None, joined.member_epoch));
        let epoch = consumer.epoch();
        assert_eq!(consumer.commit(epoch, 1, 7).await, ErrorCode::NONE);
        assert_eq!(consumer.committed(epoch).await, Ok(vec![7]));
        consumer.leave(MemberEpoch::LEAVE).await;
        consumer.next.member_epoch = MemberEpoch::new(epoch);
        assert_eq!(consumer.heartbeat().await.error_code, ErrorCode::UNKNOWN_MEMBER_ID);
        assert_eq!(consumer.commit(epoch, 1, 8).await, ErrorCode::UNKNOWN_MEMBER_ID);
    }
}

#[tokio::test]
async fn partitions_are_released_before_others_get_them() {
    let fixture = start().await;
    let mut first = Consumer::new(&fixture, "g", "a").await;
    first.until_assigned(&[0, 1]).await;
    let mut second = Consumer::new(&fixture, "g", "b").await;
    let joined = second.heartbeat().await;
    assert!(second.assigned.is_empty() && joined.heartbeat_interval_ms == 500, "{joined:?}");
    let revoked = first.heartbeat().await;
    assert_eq!((first.assigned.len(), revoked.heartbeat_interval_ms), (1, 500));
    // The application still processes its last records.
    let released = first.next.topic_partitions.take();
    first.heartbeat().await;
    second.heartbeat().await;
    assert!(second.assigned.is_empty(), "the first consumer still reads both partitions");
    first.next.topic_partitions = released;
    assert_eq!(first.heartbeat().await.heartbeat_interval_ms, 5_000);
    let other = 1 - first.assigned[0];
    second.until_assigned(&[other]).await;
}

/// Java and librdkafka repeat automatic commits after error 113, but let the application handle it
/// in others.
#[tokio::test]
async fn consumer_commits_while_it_learns_a_new_epoch() {
    let fixture = start().await;
    let mut first = Consumer::new(&fixture, "g", "a").await;
    first.until_assigned(&[0, 1]).await;
    let old = first.epoch();
    let mut second = Consumer::new(&fixture, "g", "b").await;
    second.heartbeat().await;
    first.heartbeat().await;
    let new = first.epoch();
    let kept = first.assigned[0];
    assert!(new > old, "an order to release partitions has a new epoch");
    for partition in [0, 1] {
        assert_eq!(first.commit(old, partition, 1).await, ErrorCode::NONE, "it still owns both");
    }
    assert_eq!(first.committed(old).await, Err(ErrorCode::STALE_MEMBER_EPOCH));
    first.heartbeat().await;
    assert_eq!(first.commit(old, kept, 2).await, ErrorCode::NONE);
    assert_eq!(first.commit(old, 1 - kept, 3).await, ErrorCode::STALE_MEMBER_EPOCH);
    assert_eq!(first.commit(new, 1 - kept, 3).await, ErrorCode::NONE);
    assert_eq!(first.commit(new + 9, kept, 4).await, ErrorCode::STALE_MEMBER_EPOCH);
    let mut expected = vec![3, 3];
    expected[usize::try_from(kept).unwrap()] = 2;
    assert_eq!(first.committed(new).await, Ok(expected));
}

#[tokio::test]
async fn silent_consumer_loses_its_partitions() {
    let timeout = Millis::new(1_000);
    let fixture = start_with(|config| config.groups.consumer_session_timeout_ms = timeout).await;
    let mut silent = Consumer::new(&fixture, "g", "a").await;
    assert_eq!(silent.heartbeat().await.heartbeat_interval_ms, 111);
    let mut other = Consumer::new(&fixture, "g", "b").await;
    other.until_assigned(&[0, 1]).await;
    let fenced = silent.heartbeat().await;
    assert_eq!(fenced.error_code, ErrorCode::UNKNOWN_MEMBER_ID);
    assert!(fenced.error_message.unwrap().contains("join again"));
    let epoch = silent.epoch();
    assert_eq!(silent.commit(epoch, 0, 1).await, ErrorCode::UNKNOWN_MEMBER_ID);
    // It joins again with the same id.
    silent.next = Consumer::new(&fixture, "g", "a").await.next;
    assert_eq!(silent.heartbeat().await.error_code, ErrorCode::NONE);
    silent.next.member_epoch = MemberEpoch::new(99);
    assert_eq!(silent.heartbeat().await.error_code, ErrorCode::FENCED_MEMBER_EPOCH);
}

#[tokio::test]
async fn static_consumer_restarts_without_a_rebalance() {
    let fixture = start().await;
    let mut first = Consumer::of_instance(&fixture, "a", "one").await;
    first.until_assigned(&[0, 1]).await;
    let mut second = Consumer::of_instance(&fixture, "b", "two").await;
    second.heartbeat().await;
    first.until_assigned(&[0]).await;
    second.until_assigned(&[1]).await;
    let mut imitator = Consumer::of_instance(&fixture, "c", "one").await;
    assert_eq!(imitator.heartbeat().await.error_code, ErrorCode::UNRELEASED_INSTANCE_ID);
    first.leave(MemberEpoch::LEAVE_FOR_A_WHILE).await;
    let epoch = second.epoch();
    let mut restarted = Consumer::of_instance(&fixture, "d", "one").await;
    restarted.heartbeat().await;
    assert_eq!(restarted.assigned, [0]);
    assert_eq!((second.heartbeat().await.assignment, second.epoch()), (None, epoch));
    first.next.member_epoch = MemberEpoch::new(1);
    assert_eq!(first.heartbeat().await.error_code, ErrorCode::UNKNOWN_MEMBER_ID);
}

#[tokio::test]
async fn broker_restarts_while_partitions_move() {
    let mut fixture = start().await;
    let mut first = Consumer::new(&fixture, "g", "a").await;
    first.until_assigned(&[0, 1]).await;
    let mut second = Consumer::new(&fixture, "g", "b").await;
    second.heartbeat().await;
    first.heartbeat().await;
    assert_eq!(first.commit(first.epoch(), 0, 5).await, ErrorCode::NONE);
    fixture.abandon();
    fixture.restart_with(one_shard);
    first.client = KafkaClient::connect(&fixture).await;
    second.client = KafkaClient::connect(&fixture).await;
    second.heartbeat().await;
    assert!(second.assigned.is_empty(), "the first consumer has not released anything yet");
    let kept = first.assigned.clone();
    first.until_assigned(&kept).await;
    second.until_assigned(&[1 - kept[0]]).await;
    let epoch = second.epoch();
    assert_eq!(second.committed(epoch).await, Ok(vec![5]));
}

#[tokio::test]
async fn consumer_subscribes_by_a_regular_expression() {
    let fixture = start().await;
    let mut consumer = Consumer::new(&fixture, "g", "a").await;
    consumer.next.subscribed_topic_names = None;
    consumer.next.subscribed_topic_regex = Some("(".to_owned());
    let refused = consumer.heartbeat().await;
    assert_eq!(refused.error_code, ErrorCode::INVALID_REGULAR_EXPRESSION);
    consumer.next.subscribed_topic_regex = Some("logs-.*".to_owned());
    consumer.heartbeat().await;
    assert!(consumer.assigned.is_empty());
    create(&fixture.client(), "logs-1", 1, &[]).await;
    consumer.until_assigned(&[0]).await;
    // A change of the names does not change the expression, and an empty expression removes it.
    consumer.next.subscribed_topic_names = Some(vec!["t".to_owned()]);
    within(async {
        while consumer.assigned.len() < 3 {
            consumer.heartbeat().await;
        }
    })
    .await;
    consumer.next.subscribed_topic_regex = Some(String::new());
    consumer.until_assigned(&[0, 1]).await;
}

#[tokio::test]
async fn consumer_chooses_an_assignor() {
    let fixture = start().await;
    let mut consumer = Consumer::new(&fixture, "g", "a").await;
    consumer.next.server_assignor = Some("sticky".to_owned());
    let refused = consumer.heartbeat().await;
    assert_eq!(refused.error_code, ErrorCode::UNSUPPORTED_ASSIGNOR);
    assert!(refused.error_message.unwrap().contains("uniform or range"));
    for assignor in ["uniform", "range"] {
        consumer.next.server_assignor = Some(assignor.to_owned());
        assert_eq!(consumer.heartbeat().await.error_code, ErrorCode::NONE);
        let request =
            ConsumerGroupDescribeRequest { group_ids: vec!["g".to_owned()], ..Default::default() };
        let described = consumer.client.call(1, &request).await;
        assert_eq!(described.groups[0].assignor_name, assignor);
    }
}

#[tokio::test]
async fn tools_list_and_describe_consumer_groups() {
    let fixture = start().await;
    let mut consumer = Consumer::of_instance(&fixture, "a", "one").await;
    consumer.until_assigned(&[0, 1]).await;
    let epoch = consumer.epoch();
    consumer.commit(epoch, 0, 0).await;
    let mut client = KafkaClient::connect(&fixture).await;
    // A group without members is a classic one.
    let topics = vec![CommitTopic { name: "t".to_owned(), ..Default::default() }];
    let mut tool = OffsetCommitRequest { group_id: "o".to_owned(), topics, ..Default::default() };
    tool.topics[0].partitions.push(CommitPartition::default());
    client.call(9, &tool).await;
    let group_ids = ["g", "o", "none"].map(str::to_owned).to_vec();
    for version in 0..=1 {
        let request = ConsumerGroupDescribeRequest {
            group_ids: group_ids.clone(),
            include_authorized_operations: true,
        };
        let groups = client.call(version, &request).await.groups;
        assert_eq!((&*groups[0].group_state, &*groups[0].assignor_name), ("Stable", "uniform"));
        let member = &groups[0].members[0];
        assert_eq!((&*member.member_id, member.instance_id.as_deref()), ("a", Some("one")));
        assert_eq!((&*member.client_host, member.member_epoch.get()), ("/127.0.0.1", epoch));
        assert_eq!(member.subscribed_topic_names, ["t"]);
        let assigned = &member.assignment.topic_partitions[0];
        assert_eq!((&*assigned.topic_name, assigned.partitions.len()), ("t", 2));
        assert!(
            assigned.topic_id != TopicId::NONE && member.assignment == member.target_assignment
        );
        for group in &groups[1..] {
            assert_eq!(group.error_code, ErrorCode::GROUP_ID_NOT_FOUND, "{}", group.group_id);
        }
    }
    // Java's admin client then asks for a classic group.
    let request = DescribeGroupsRequest { groups: group_ids, ..Default::default() };
    let groups = client.call(6, &request).await.groups;
    assert_eq!(groups[2].error_code, ErrorCode::GROUP_ID_NOT_FOUND);
    assert_eq!((groups[1].error_code, &*groups[1].group_state), (ErrorCode::NONE, "Empty"));
    let consumers =
        ListGroupsRequest { types_filter: vec!["consumer".to_owned()], ..Default::default() };
    let listed = client.call(5, &consumers).await.groups;
    let listed: Vec<_> = listed.iter().map(|it| (&*it.group_id, &*it.protocol_type)).collect();
    assert_eq!(listed, [("g", "consumer")]);
    // Thalweg's own tools see the same members.
    let described = within(fixture.client().admin().describe_group("g")).await.unwrap().group;
    assert_eq!((described.kind, described.state), (GroupKind::Consumer, GroupState::Stable));
    assert_eq!(described.offsets[0].partitions[1].owner, "a");
}

#[tokio::test]
async fn kafka_consumer_shares_a_group_with_a_native_one() {
    let fixture = start().await;
    let native = fixture.client().consumer().group("g").subscribe(["t"]).build().await.unwrap();
    let admin = fixture.client().admin();
    let mut kafka = Consumer::new(&fixture, "g", "a").await;
    let owners = until_async("the group is stable", async || {
        kafka.heartbeat().await;
        let group = admin.describe_group("g").await.unwrap().group;
        let partitions = group.offsets.iter().flat_map(|topic| &topic.partitions);
        let owners: Vec<_> = partitions.map(|one| one.owner.clone()).collect();
        ((group.members.len(), group.state) == (2, GroupState::Stable)).then_some(owners)
    })
    .await;
    let of_kafka: Vec<bool> = owners.iter().map(|owner| owner == "a").collect();
    assert!(of_kafka == [true, false] || of_kafka == [false, true], "{owners:?}");
    within(native.close()).await.unwrap();
    kafka.until_assigned(&[0, 1]).await;
}

#[tokio::test]
async fn member_without_a_subscription_shares_no_group() {
    let fixture = start().await;
    let mut consumer = Consumer::new(&fixture, "g", "a").await;
    consumer.until_assigned(&[0, 1]).await;
    let epoch = consumer.epoch();
    consumer.commit(epoch, 0, 5).await;
    let mut classic = KafkaClient::connect(&fixture).await;
    let protocol = JoinGroupProtocol { name: "range".to_owned(), ..Default::default() };
    let join = JoinGroupRequest {
        group_id: "g".to_owned(),
        session_timeout_ms: 45_000,
        rebalance_timeout_ms: 45_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![protocol],
        ..Default::default()
    };
    let refused = classic.call(3, &join).await;
    assert_eq!(refused.error_code, ErrorCode::INCONSISTENT_GROUP_PROTOCOL);
    consumer.leave(MemberEpoch::LEAVE).await;
    let joined = classic.call(3, &join).await;
    assert_eq!(joined.error_code, ErrorCode::NONE);
    let mut consumer = Consumer::new(&fixture, "g", "a").await;
    assert_eq!(consumer.heartbeat().await.error_code, ErrorCode::GROUP_ID_NOT_FOUND);
    let member_id = joined.member_id;
    let members = vec![LeavingMember { member_id, ..Default::default() }];
    classic
        .call(5, &LeaveGroupRequest { group_id: "g".to_owned(), members, ..Default::default() })
        .await;
    consumer.until_assigned(&[0, 1]).await;
    let epoch = consumer.epoch();
    assert_eq!(consumer.committed(epoch).await, Ok(vec![5]), "the offsets stay");
}

/// librdkafka chooses its id at the start, and sends it even if it assigns partitions to itself.
#[tokio::test]
async fn consumer_commits_without_joining() {
    let fixture = start().await;
    let mut consumer = Consumer::new(&fixture, "g", "m").await;
    let committed = until_async("the coordinator has loaded", async || {
        let code = consumer.commit(-1, 1, 7).await;
        (code != ErrorCode::COORDINATOR_LOAD_IN_PROGRESS).then_some(code)
    });
    assert_eq!(committed.await, ErrorCode::NONE);
    // Not beside members.
    let mut member = Consumer::new(&fixture, "g", "other").await;
    member.until_assigned(&[0, 1]).await;
    assert_eq!(consumer.commit(-1, 1, 8).await, ErrorCode::UNKNOWN_MEMBER_ID);
}

#[tokio::test]
async fn consumer_subscribes_to_name_that_no_topic_can_have() {
    let fixture = start().await;
    let mut consumer = Consumer::new(&fixture, "g", "m").await;
    consumer.next.subscribed_topic_names = Some(vec!["no#topic".to_owned()]);
    assert_eq!(consumer.heartbeat().await.error_code, ErrorCode::NONE);
    consumer.next.subscribed_topic_names = Some(vec!["no#topic".to_owned(), "t".to_owned()]);
    consumer.until_assigned(&[0, 1]).await;
}

#[tokio::test]
async fn tools_for_classic_groups_see_the_members() {
    let fixture = start().await;
    let mut consumer = Consumer::new(&fixture, "g", "a").await;
    consumer.until_assigned(&[0, 1]).await;
    let request = DescribeGroupsRequest { groups: vec!["g".to_owned()], ..Default::default() };
    for version in 0..=6 {
        let group = consumer.client.call(version, &request).await.groups.remove(0);
        assert_eq!((group.error_code, &*group.group_state), (ErrorCode::NONE, "Stable"));
        assert_eq!((&*group.protocol_type, &*group.protocol_data), ("consumer", "uniform"));
        let subscription = b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff";
        assert_eq!(group.members[0].member_metadata, subscription[..]);
        let assignment = b"\0\0\0\0\0\x01\0\x01t\0\0\0\x02\0\0\0\0\0\0\0\x01\xff\xff\xff\xff";
        assert_eq!(group.members[0].member_assignment, assignment[..]);
    }
}
