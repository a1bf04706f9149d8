//! Share groups with the requests of Kafka's clients: members, sessions, acknowledgements, settings
//! and offsets.

use thalweg_client::{CommitOffset, NewQueue, NewTopic};
use thalweg_harness::until_async;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterSharePartition, AlterShareTopic,
};
use thalweg_protocol::kafka::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use thalweg_protocol::kafka::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareTopic,
};
use thalweg_protocol::kafka::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use thalweg_protocol::kafka::describe_groups::DescribeGroupsRequest;
use thalweg_protocol::kafka::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, ShareOffsetsGroup,
};
use thalweg_protocol::kafka::incremental_alter_configs::{
    ConfigChange, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
};
use thalweg_protocol::kafka::join_group::{JoinGroupProtocol, JoinGroupRequest};
use thalweg_protocol::kafka::list_groups::ListGroupsRequest;
use thalweg_protocol::kafka::share_acknowledge::{
    AcknowledgementBatch, ShareAcknowledgeRequest, SharePartition, ShareTopic,
};
use thalweg_protocol::kafka::share_fetch::{ShareFetchRequest, ShareFetchResponse};
use thalweg_protocol::kafka::share_group_describe::ShareGroupDescribeRequest;
use thalweg_protocol::kafka::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use thalweg_protocol::{BrokerId, MemberEpoch, Offset, PartitionIndex, TopicId};
use thalweg_test::internal::one_broker::{Fixture, create, read, values, within};
use thalweg_units::ByteSize;

use crate::kafka::client::KafkaClient;
use crate::kafka::data::batch;
use crate::kafka::several_brokers;

const GROUP_RESOURCE: i8 = 32;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// The first offset, the last offset and the types of an acknowledgement.
type Batch<'a> = (i64, i64, &'a [i8]);

/// A broker with four records in the topic `t`, and the queue `q` at their start.
async fn start() -> Fixture {
    let fixture = Fixture::start_with(|config| config.groups.offsets_partitions = 1);
    create(&fixture.client(), "t", 1, &[]).await;
    KafkaClient::connect(&fixture).await.produce(9, "t", batch(&["a", "b", "c", "d"])).await;
    within(fixture.client().admin().create_queue(NewQueue::new("q").topic("t"))).await.unwrap();
    fixture
}

struct Member {
    client: KafkaClient,
    group: &'static str,
    id: &'static str,
    topic: TopicId,
    partition: PartitionIndex,
    /// The epoch of the next request in its session.
    epoch: i32,
}

impl Member {
    async fn new(fixture: &Fixture, group: &'static str, id: &'static str) -> Self {
        let mut client = KafkaClient::connect(fixture).await;
        let topic = client.topic(12, "t").await.topic_id;
        Self { client, group, id, topic, partition: PartitionIndex::new(0), epoch: 0 }
    }

    async fn heartbeat(&mut self, member_epoch: MemberEpoch) -> ShareGroupHeartbeatResponse {
        let request = ShareGroupHeartbeatRequest {
            group_id: self.group.to_owned(),
            member_id: self.id.to_owned(),
            member_epoch,
            rack_id: None,
            subscribed_topic_names: Some(vec!["t".to_owned()]),
        };
        self.client.call(1, &request).await
    }

    fn topics(&self, batches: &[Batch<'_>]) -> Vec<ShareTopic> {
        let batch = |&(first, last, types): &Batch<'_>| AcknowledgementBatch {
            first_offset: Offset::new(first),
            last_offset: Offset::new(last),
            acknowledge_types: types.to_vec(),
        };
        let acknowledgement_batches = batches.iter().map(batch).collect();
        let partition = SharePartition { partition_index: self.partition, acknowledgement_batches };
        vec![ShareTopic { topic_id: self.topic, partitions: vec![partition] }]
    }

    fn fetch_request(&mut self, max_records: i32, batches: &[Batch<'_>]) -> ShareFetchRequest {
        let request = ShareFetchRequest {
            group_id: Some(self.group.to_owned()),
            member_id: Some(self.id.to_owned()),
            share_session_epoch: self.epoch,
            max_wait_ms: 20_000,
            max_records,
            topics: self.topics(batches),
            ..Default::default()
        };
        self.epoch += 1;
        request
    }

    async fn fetch(&mut self, max_records: i32, batches: &[Batch<'_>]) -> ShareFetchResponse {
        let request = self.fetch_request(max_records, batches);
        self.client.call(2, &request).await
    }

    /// The first offset, the last offset and the delivery count of each acquired range.
    async fn acquire(&mut self, max_records: i32, batches: &[Batch<'_>]) -> Vec<(i64, i64, i16)> {
        let response = self.fetch(max_records, batches).await;
        assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");
        let partition = &response.responses[0].partitions[0];
        assert_eq!(
            (partition.error_code, partition.acknowledge_error_code),
            (ErrorCode::NONE, ErrorCode::NONE)
        );
        let ranges = partition.acquired_records.iter();
        ranges.map(|it| (it.first_offset.get(), it.last_offset.get(), it.delivery_count)).collect()
    }

    /// The error of the request, or else of its partition.
    async fn acknowledge(&mut self, batches: &[Batch<'_>]) -> ErrorCode {
        let request = ShareAcknowledgeRequest {
            group_id: Some(self.group.to_owned()),
            member_id: Some(self.id.to_owned()),
            share_session_epoch: self.epoch,
            is_renew_ack: batches.iter().any(|batch| batch.2.contains(&RENEW)),
            topics: self.topics(batches),
        };
        self.epoch += 1;
        let response = self.client.call(2, &request).await;
        response.responses.first().map_or(response.error_code, |it| it.partitions[0].error_code)
    }

    /// The start offset and the lag, if the group has an offset.
    async fn position(&mut self) -> Option<(i64, i64)> {
        let groups = vec![ShareOffsetsGroup { group_id: self.group.to_owned(), topics: None }];
        let response = self
            .client
            .call(1, &DescribeShareGroupOffsetsRequest { groups, with_entries: false })
            .await;
        let partition = &response.groups[0].topics.first()?.partitions[0];
        Some((partition.start_offset.get(), partition.lag))
    }

    async fn set(&mut self, name: &str, value: &str) -> ErrorCode {
        let change = ConfigChange {
            name: name.to_owned(),
            config_operation: 0,
            value: Some(value.to_owned()),
        };
        let resources = vec![IncrementalAlterConfigsResource {
            resource_type: GROUP_RESOURCE,
            resource_name: self.group.to_owned(),
            configs: vec![change],
        }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        self.client.call(1, &request).await.responses[0].error_code
    }
}

#[tokio::test]
async fn members_share_one_partition() {
    let fixture = start().await;
    let mut one = Member::new(&fixture, "q", "1").await;
    let mut two = Member::new(&fixture, "q", "2").await;
    for member in [&mut one, &mut two] {
        let assignment = member.heartbeat(MemberEpoch::JOIN).await.assignment.unwrap();
        assert_eq!(assignment.topic_partitions[0].partitions, [PartitionIndex::new(0)]);
    }
    assert_eq!(one.acquire(3, &[]).await, [(0, 0, 1)]);
    assert_eq!(two.acquire(3, &[]).await, [(1, 1, 1)]);
    assert_eq!(two.acknowledge(&[(1, 1, &[RENEW])]).await, ErrorCode::NONE);
    assert_eq!(one.acquire(3, &[(0, 0, &[ACCEPT])]).await, [(2, 3, 1)]);
    assert_eq!(one.acquire(3, &[(2, 3, &[RELEASE, REJECT])]).await, [(2, 2, 2)]);
    until_async("the lag", async || one.position().await == Some((1, 2))).await;

    let request =
        ShareGroupDescribeRequest { group_ids: vec!["q".to_owned()], ..Default::default() };
    let described = one.client.call(1, &request).await.groups.remove(0);
    assert_eq!((&*described.group_state, described.members.len()), ("Stable", 2));
    let listed = one.client.call(5, &ListGroupsRequest::default()).await.groups.remove(0);
    assert_eq!((&*listed.group_type, &*listed.protocol_type), ("share", "share"));
}

#[tokio::test]
async fn heartbeat_creates_a_group_with_its_settings() {
    let fixture = start().await;
    let mut member = Member::new(&fixture, "new", "1").await;
    assert_eq!(member.set("share.auto.offset.reset", "never").await, ErrorCode::INVALID_CONFIG);
    assert_eq!(member.set("share.auto.offset.reset", "by_duration:P36500D").await, ErrorCode::NONE);
    let resource = DescribeConfigsResource {
        resource_type: GROUP_RESOURCE,
        resource_name: "new".to_owned(),
        configuration_keys: Some(vec!["share.auto.offset.reset".to_owned()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let setting = member.client.call(4, &request).await.results.remove(0).configs.remove(0);
    assert_eq!((setting.value.as_deref(), setting.config_source), (Some("by_duration:P36500D"), 8));
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    assert_eq!(member.acquire(10, &[]).await, [(0, 0, 1)]);
}

/// The stored settings of a group, as `KEY=VALUE`.
async fn stored_settings(fixture: &Fixture, group: &str) -> Vec<String> {
    let all = within(fixture.client().admin().group_settings(group)).await.unwrap();
    all.iter().filter(|it| !it.is_default).map(|it| format!("{}={}", it.key, it.value)).collect()
}

#[tokio::test]
async fn first_join_creates_a_queue_that_loses_no_job() {
    let fixture = start().await;
    let client = fixture.client();
    within(client.admin().delete_group("q")).await.unwrap();
    let mut member = Member::new(&fixture, "new", "1").await;
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    assert_eq!(member.acquire(1, &[]).await, [(0, 0, 1)]);
    assert_eq!(member.acknowledge(&[(0, 0, &[REJECT])]).await, ErrorCode::NONE);
    assert_eq!(values(&read(&client, "dlq.new", 1).await), ["a"]);
    let expected = [
        "errors.deadletterqueue.copy.record.enable=true",
        "errors.deadletterqueue.topic.name=dlq.new",
        "share.auto.created=true",
        "share.auto.offset.reset=earliest_unless_read",
        "share.isolation.level=read_committed",
        "share.retry.backoff.ms=1000",
    ];
    assert_eq!(stored_settings(&fixture, "new").await, expected);

    assert_eq!(member.set("share.ordering", "key").await, ErrorCode::NONE);
    member.heartbeat(MemberEpoch::LEAVE).await;
    within(client.admin().delete_group("new")).await.unwrap();
    assert_eq!(stored_settings(&fixture, "new").await, ["share.ordering=key"]);
}

#[tokio::test]
async fn first_join_begins_at_the_end_beside_another_group() {
    let fixture = start().await;
    let mut member = Member::new(&fixture, "new", "1").await;
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    // The queue has begun with the join, and not with the first fetch.
    member.client.produce(9, "t", batch(&["e"])).await;
    assert_eq!(member.acquire(10, &[]).await, [(4, 4, 1)]);

    let mut chosen = Member::new(&fixture, "chosen", "1").await;
    assert_eq!(chosen.set("share.auto.offset.reset", "earliest").await, ErrorCode::NONE);
    assert_eq!(chosen.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    assert_eq!(chosen.acquire(1, &[]).await, [(0, 0, 1)]);
}

#[tokio::test]
async fn first_join_continues_where_a_group_has_stopped() {
    let fixture = start().await;
    let client = fixture.client();
    within(client.admin().delete_group("q")).await.unwrap();
    let offsets = [CommitOffset::new("t", 0, Offset::new(2))];
    within(client.admin().commit_group_offsets("old", offsets)).await.unwrap();
    let mut member = Member::new(&fixture, "new", "1").await;
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    assert_eq!(member.acquire(1, &[]).await, [(2, 2, 1)]);
}

#[tokio::test]
async fn first_join_does_not_begin_below_the_log_start() {
    let fixture = start().await;
    let client = fixture.client();
    let admin = client.admin();
    within(admin.delete_group("q")).await.unwrap();
    let offsets = [CommitOffset::new("t", 0, Offset::new(1))];
    within(admin.commit_group_offsets("old", offsets)).await.unwrap();
    within(admin.delete_records("t", 0, Offset::new(3))).await.unwrap();
    let mut member = Member::new(&fixture, "new", "1").await;
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    // A lower start would count the deleted records as lost jobs.
    assert_eq!(within(admin.group_offsets("new")).await.unwrap()[0].offset, Offset::new(3));
    assert_eq!(member.acquire(1, &[]).await, [(3, 3, 1)]);
}

#[tokio::test]
async fn added_topic_begins_at_the_end_beside_another_group() {
    let fixture = start().await;
    let mut member = Member::new(&fixture, "new", "1").await;
    let request = ShareGroupHeartbeatRequest {
        group_id: "new".to_owned(),
        member_id: "1".to_owned(),
        member_epoch: MemberEpoch::JOIN,
        rack_id: None,
        subscribed_topic_names: Some(vec!["first".to_owned()]),
    };
    let epoch = member.client.call(1, &request).await.member_epoch;
    assert_eq!(member.heartbeat(epoch).await.error_code, ErrorCode::NONE);
    member.client.produce(9, "t", batch(&["e"])).await;
    assert_eq!(member.acquire(10, &[]).await, [(4, 4, 1)]);
}

#[tokio::test]
async fn queue_from_before_the_safe_defaults_keeps_its_settings() {
    let fixture = Fixture::start_with(|config| config.initial_metadata_version = Some(8));
    let client = fixture.client();
    create(&client, "t", 1, &[]).await;
    let mut member = Member::new(&fixture, "old", "1").await;
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    assert_eq!(member.set("share.auto.created", "true").await, ErrorCode::INVALID_CONFIG);
    within(client.admin().upgrade_cluster()).await.unwrap();
    let mut second = Member::new(&fixture, "old", "2").await;
    assert_eq!(second.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    within(client.admin().create_queue(NewQueue::new("old").topic("t"))).await.unwrap();
    assert_eq!(stored_settings(&fixture, "old").await, [""; 0]);
    within(client.admin().create_queue(NewQueue::new("new").topic("t"))).await.unwrap();
    assert_eq!(stored_settings(&fixture, "new").await.len(), 5);
}

/// The backlog of one topic can serve each fetch at once. The other topic must be opened and
/// scanned all the same.
#[tokio::test]
async fn backlog_does_not_starve_another_partition() {
    const BACKLOG: usize = 1_500;
    let fixture = start().await;
    create(&fixture.client(), "busy", 1, &[]).await;
    let mut member = Member::new(&fixture, "both", "1").await;
    member.client.produce(9, "busy", batch(&vec!["x"; BACKLOG])).await;
    let queue = NewQueue::new("both").topic("t").topic("busy");
    within(fixture.client().admin().create_queue(queue)).await.unwrap();
    let quiet = member.topic;
    member.topic = member.client.topic(12, "busy").await.topic_id;
    assert_eq!(member.acquire(1, &[]).await, [(0, 0, 1)]);

    let busy = member.topic;
    let mut of_busy = 1;
    let mut of_quiet = 0;
    let mut last = (busy, 0);
    while of_quiet < 5 {
        member.topic = last.0;
        let mut request = member.fetch_request(1, &[(last.1, last.1, &[ACCEPT])]);
        if last.0 != quiet {
            member.topic = quiet;
            request.topics.extend(member.topics(&[]));
        }
        let response = member.client.call(2, &request).await;
        let mut topics = response.responses.iter();
        let served = topics.find(|it| !it.partitions[0].acquired_records.is_empty()).unwrap();
        last = (served.topic_id, served.partitions[0].acquired_records[0].first_offset.get());
        if served.topic_id == quiet {
            of_quiet += 1;
            if of_quiet == 4 {
                member.client.produce(9, "t", batch(&["later"])).await;
            }
        } else {
            of_busy += 1;
            assert!(of_busy < BACKLOG, "only {of_quiet} records of the other topic have come");
        }
    }
}

#[tokio::test]
async fn fetch_of_zero_bytes_acquires_nothing() {
    let fixture = start().await;
    let mut member = Member::new(&fixture, "q", "1").await;
    assert_eq!(member.acquire(1, &[]).await, [(0, 0, 1)]);
    let request = member.fetch_request(1, &[(0, 0, &[ACCEPT])]);
    let request = ShareFetchRequest { max_bytes: 0, max_wait_ms: 200, ..request };
    let response = member.client.call(2, &request).await;
    assert_eq!(response.responses[0].partitions[0].acquired_records, []);
    assert_eq!(member.acquire(1, &[]).await, [(1, 1, 1)]);
}

#[tokio::test]
async fn bad_acknowledgements_change_nothing() {
    let fixture = start().await;
    let mut one = Member::new(&fixture, "q", "1").await;
    let mut two = Member::new(&fixture, "q", "2").await;
    assert_eq!(one.acquire(2, &[]).await, [(0, 0, 1)]);
    assert_eq!(one.acquire(2, &[(0, 0, &[ACCEPT])]).await, [(1, 2, 1)]);
    assert_eq!(two.acquire(2, &[]).await, [(3, 3, 1)]);
    let lost = ErrorCode::INVALID_RECORD_STATE;
    let invalid = ErrorCode::INVALID_REQUEST;
    let cases: [(&[Batch<'_>], _); 8] = [
        (&[(1, 3, &[ACCEPT])], lost),
        (&[(1, i64::MAX, &[ACCEPT])], lost),
        (&[(1, 1, &[ACCEPT]), (9, 9, &[ACCEPT])], lost),
        (&[(0, i64::MAX, &[ACCEPT, ACCEPT])], invalid),
        (&[(2, 1, &[ACCEPT])], invalid),
        (&[(1, 2, &[ACCEPT]), (2, 2, &[ACCEPT])], invalid),
        (&[(1, 2, &[])], invalid),
        (&[(1, 2, &[9])], invalid),
    ];
    for (batches, expected) in cases {
        assert_eq!(one.acknowledge(batches).await, expected, "{batches:?}");
    }
    assert_ne!(one.acknowledge(&[(i64::MIN, i64::MAX, &[ACCEPT, ACCEPT])]).await, ErrorCode::NONE);
    let mut twice = one.fetch_request(1, &[(1, 2, &[ACCEPT])]);
    twice.topics.extend(one.topics(&[(1, 2, &[ACCEPT])]));
    assert_eq!(one.client.call(2, &twice).await.error_code, invalid);
    one.epoch -= 1;
    assert_eq!(one.acknowledge(&[(1, 2, &[ACCEPT])]).await, ErrorCode::NONE);
    assert_eq!(one.acknowledge(&[(1, 2, &[ACCEPT])]).await, lost);
}

#[tokio::test]
async fn end_of_a_session_returns_its_records() {
    let fixture = start().await;
    let mut one = Member::new(&fixture, "q", "1").await;
    one.epoch = 1;
    assert_eq!(one.fetch(1, &[]).await.error_code, ErrorCode::SHARE_SESSION_NOT_FOUND);
    one.epoch = 0;
    assert_eq!(one.acquire(4, &[]).await, [(0, 0, 1)]);
    assert_eq!(one.acquire(4, &[(0, 0, &[ACCEPT])]).await, [(1, 2, 1)]);
    assert_eq!(one.acquire(4, &[(1, 1, &[ACCEPT])]).await, [(3, 3, 1)]);
    one.epoch = 7;
    assert_eq!(one.fetch(1, &[]).await.error_code, ErrorCode::INVALID_SHARE_SESSION_EPOCH);
    one.epoch = -1;
    assert_eq!(one.acknowledge(&[(2, 2, &[ACCEPT])]).await, ErrorCode::NONE);

    let mut two = Member::new(&fixture, "q", "2").await;
    assert_eq!(two.acquire(4, &[]).await, [(3, 3, 2)]);
    drop(two);
    assert_eq!(Member::new(&fixture, "q", "3").await.acquire(4, &[]).await, [(3, 3, 3)]);
}

#[tokio::test]
async fn job_that_closes_each_session_runs_out_of_attempts() {
    let fixture = start().await;
    let mut first = Member::new(&fixture, "q", "0").await;
    assert_eq!(first.set("share.delivery.count.limit", "2").await, ErrorCode::NONE);
    for (id, expected) in [("1", (0, 0, 1)), ("2", (0, 0, 2)), ("3", (1, 1, 1))] {
        let mut member = Member::new(&fixture, "q", id).await;
        assert_eq!(member.acquire(1, &[]).await, [expected]);
        member.epoch = -1;
        assert_eq!(member.acknowledge(&[]).await, ErrorCode::NONE);
    }
}

#[tokio::test]
async fn tools_for_classic_groups_see_the_workers() {
    let fixture = start().await;
    let mut member = Member::new(&fixture, "q", "1").await;
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::NONE);
    let request = DescribeGroupsRequest { groups: vec!["q".to_owned()], ..Default::default() };
    let group = member.client.call(5, &request).await.groups.remove(0);
    assert_eq!((&*group.group_state, &*group.protocol_type), ("Stable", "share"));
    assert_eq!(group.members[0].member_id, "1");
}

#[tokio::test]
async fn consumers_and_workers_do_not_mix() {
    let fixture = start().await;
    let offsets = [CommitOffset::new("t", 0, Offset::new(1))];
    within(fixture.client().admin().commit_group_offsets("g", offsets)).await.unwrap();
    let mut member = Member::new(&fixture, "g", "1").await;
    assert_eq!(member.heartbeat(MemberEpoch::JOIN).await.error_code, ErrorCode::GROUP_ID_NOT_FOUND);
    assert_ne!(member.fetch(1, &[]).await.error_code, ErrorCode::NONE);

    let heartbeat = ConsumerGroupHeartbeatRequest {
        group_id: "q".to_owned(),
        member_id: "1".to_owned(),
        rebalance_timeout_ms: 300_000,
        subscribed_topic_names: Some(vec!["t".to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    assert_eq!(member.client.call(1, &heartbeat).await.error_code, ErrorCode::GROUP_ID_NOT_FOUND);
    let join = JoinGroupRequest {
        group_id: "q".to_owned(),
        session_timeout_ms: 45_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinGroupProtocol { name: "range".to_owned(), ..Default::default() }],
        ..Default::default()
    };
    assert_eq!(
        member.client.call(5, &join).await.error_code,
        ErrorCode::INCONSISTENT_GROUP_PROTOCOL
    );
}

#[tokio::test]
async fn offsets_change_only_without_members() {
    let fixture = start().await;
    let mut member = Member::new(&fixture, "q", "1").await;
    let partition = AlterSharePartition {
        partition_index: PartitionIndex::new(0),
        start_offset: Offset::new(3),
    };
    let topics = vec![AlterShareTopic { topic_name: "t".to_owned(), partitions: vec![partition] }];
    let alter = AlterShareGroupOffsetsRequest { group_id: "q".to_owned(), topics };
    let topics = vec![DeleteShareTopic { topic_name: "t".to_owned() }];
    let delete = DeleteShareGroupOffsetsRequest { group_id: "q".to_owned(), topics };
    member.heartbeat(MemberEpoch::JOIN).await;
    assert_eq!(member.client.call(0, &alter).await.error_code, ErrorCode::NON_EMPTY_GROUP);
    assert_eq!(member.client.call(0, &delete).await.error_code, ErrorCode::NON_EMPTY_GROUP);
    member.heartbeat(MemberEpoch::LEAVE).await;
    assert_eq!(member.client.call(0, &alter).await.error_code, ErrorCode::NONE);
    assert_eq!(member.acquire(4, &[]).await, [(3, 3, 1)]);
    assert_eq!(member.client.call(0, &delete).await.error_code, ErrorCode::NONE);
    assert_eq!(member.position().await, None);
}

/// The record has one attempt, and its response never fits, in either protocol.
#[tokio::test]
async fn response_without_memory_spends_no_attempt() {
    let fixture = Fixture::start_with(|config| {
        config.groups.offsets_partitions = 1;
        config.limits.answer_bytes_max = ByteSize::kib(128);
        config.limits.answer_memory_bytes_max = ByteSize::kib(128);
    });
    let client = fixture.client();
    create(&client, "t", 1, &[]).await;
    let queue = NewQueue::new("q").topic("t").setting("share.delivery.count.limit", "1");
    within(client.admin().create_queue(queue)).await.unwrap();
    KafkaClient::connect(&fixture).await.produce(9, "t", batch(&[&"v".repeat(200_000)])).await;
    let await_returns = async |count: u32| {
        until_async("the record is returned", async || {
            let metrics = fixture.get("/metrics").await.1;
            let name = r#"thalweg_queue_outcomes_total{outcome="returned"} "#;
            let found = metrics.lines().find_map(|line| line.strip_prefix(name));
            found.is_some_and(|found| found.parse::<u32>().unwrap() >= count)
        })
        .await;
    };
    for (count, id) in [(1, "m"), (2, "n")] {
        let mut member = Member::new(&fixture, "q", id).await;
        let request = member.fetch_request(1, &[]);
        member.client.send(2, &request).await;
        member.client.closed().await;
        await_returns(count).await;
    }
    let queue = client.queue("q");
    let receive = async {
        loop {
            let received = queue.receive(1, std::time::Duration::from_secs(1)).await;
            assert!(received.unwrap_or_default().is_empty());
        }
    };
    tokio::select! {
        () = receive => {}
        () = await_returns(4) => {}
    }
}

#[tokio::test]
#[ignore = "slow: jobs must wait for two seconds"]
async fn idle_member_takes_the_jobs_of_a_busy_member() {
    let brokers = several_brokers::start().await;
    let broker = |id: BrokerId| brokers.iter().find(|it| several_brokers::id(it) == id).unwrap();
    let client = brokers[0].client();
    let admin = client.admin();
    within(admin.create_topic(NewTopic::new("t").partitions(2).replication_factor(1)))
        .await
        .unwrap();
    several_brokers::until_known(&brokers, "t").await;
    within(admin.create_queue(NewQueue::new("q").topic("t"))).await.unwrap();
    let partitions = within(admin.describe_topic("t")).await.unwrap().partitions;
    let [busy_leader, idle_leader] = [0, 1].map(|index| partitions[index].leader);
    let coordinator = broker(within(admin.find_coordinator("q")).await.unwrap().broker);
    // The members get their leaders in the order of their ids.
    let [busy_id, idle_id] = if busy_leader < idle_leader { ["a", "b"] } else { ["b", "a"] };

    let mut producer = KafkaClient::connect(broker(busy_leader)).await;
    producer.produce(9, "t", batch(&["slow"])).await;
    let mut busy = Member::new(broker(busy_leader), "q", busy_id).await;
    assert_eq!(busy.acquire(1, &[]).await, [(0, 0, 1)]);
    producer.produce(9, "t", batch(&["quick"])).await;

    let mut idle = Member::new(broker(idle_leader), "q", idle_id).await;
    idle.partition = PartitionIndex::new(1);
    let mut heartbeats = Vec::new();
    for id in [busy_id, idle_id] {
        heartbeats.push((Member::new(coordinator, "q", id).await, MemberEpoch::JOIN));
    }
    until_async("the idle member gets the other partition", async || {
        let fetch = ShareFetchRequest { max_wait_ms: 100, ..idle.fetch_request(1, &[]) };
        idle.client.call(2, &fetch).await;
        let mut assigned = Vec::new();
        for (member, epoch) in &mut heartbeats {
            let response = member.heartbeat(*epoch).await;
            assert!(response.heartbeat_interval_ms <= 2_000, "{response:?}");
            *epoch = response.member_epoch;
            let topics = response.assignment.unwrap().topic_partitions;
            assigned.extend(topics.into_iter().map(|topic| topic.partitions));
        }
        assigned == [[busy.partition], [busy.partition]]
    })
    .await;
    let mut lent = Member::new(broker(busy_leader), "q", idle_id).await;
    assert_eq!(lent.acquire(1, &[]).await, [(1, 1, 1)]);
}
