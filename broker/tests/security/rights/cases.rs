//! Rights beyond single requests: mixed requests, waits, requests that cause others, and the parts
//! of responses.

use thalweg_cluster::OFFSETS_TOPIC;
use thalweg_config::AccessMode;
use thalweg_harness::raw::{Connection, kafka_frame, native_response, newest_frame};
use thalweg_harness::{until_async, within};
use thalweg_protocol::access::Operation::{All, Create, Describe, DescribeConfigs, Read, Write};
use thalweg_protocol::access::ResourceKind::{Group, Topic};
use thalweg_protocol::access::{Acl, Pattern};
use thalweg_protocol::kafka::consumer_group_describe::ConsumerGroupDescribeRequest;
use thalweg_protocol::kafka::create_topics::{CreatableTopic, CreateTopicsRequest};
use thalweg_protocol::kafka::describe_groups::DescribeGroupsRequest;
use thalweg_protocol::kafka::describe_log_dirs::DescribeLogDirsRequest;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::native::{self, ApiError};
use thalweg_protocol::{ErrorCode, MemberEpoch, Offset, TopicId, kafka};

use super::setup::{PASSWORD, RightsSetup, USER, allow, batch, create, fetch, find, join, produce};

const FORBIDDEN_TOPIC: kafka::ErrorCode = kafka::ErrorCode::TOPIC_AUTHORIZATION_FAILED;

fn code(error: Option<&ApiError>) -> Option<ErrorCode> {
    error.map(|error| error.code)
}

fn metadata(name: &str) -> MetadataRequest {
    let topic = MetadataTopic { name: Some(name.to_owned()), ..Default::default() };
    MetadataRequest {
        topics: Some(vec![topic]),
        include_cluster_authorized_operations: true,
        include_topic_authorized_operations: true,
        ..Default::default()
    }
}

#[tokio::test]
async fn refused_items_keep_their_places() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let mine = setup.topic("mine").await;
    let other = setup.topic("other").await;
    setup.set_acls([allow(Write, Topic, "mine")]).await;
    let unknown = TopicId::from_bytes([7; 16]);
    let topics = [other, mine, unknown, other, mine].map(|id| produce(id).topics.remove(0)).into();
    let produced = setup.native.native(&native::ProduceRequest { topics, ..produce(mine) }).await;
    let results = produced.unwrap().topics.into_iter().map(|topic| {
        let partition = &topic.partitions[0];
        (topic.topic, code(partition.error.as_ref()), partition.base_offset.get())
    });
    let refused = (other, Some(ErrorCode::NotAuthorized), -1);
    let missing = (unknown, Some(ErrorCode::UnknownTopic), -1);
    assert_eq!(
        results.collect::<Vec<_>>(),
        [refused, (mine, None, 1), missing, refused, (mine, None, 2)]
    );
}

#[tokio::test]
async fn refused_produce_without_acks_closes_the_connection() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic_id = setup.topic("orders").await;
    let partition_data = vec![ProducePartition { records: Some(batch()), ..Default::default() }];
    let topic_data = vec![ProduceTopic { topic_id, partition_data, ..Default::default() }];
    setup
        .kafka
        .send(&kafka_frame(13, &ProduceRequest { acks: 0, topic_data, ..Default::default() }))
        .await;
    assert_eq!(setup.kafka.receive().await, None);
}

#[tokio::test]
async fn find_needs_the_right_to_read() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    setup.set_acls([allow(Write, Topic, "orders")]).await;
    let refused = setup.native.native(&find(topic)).await;
    assert_eq!(code(refused.as_ref().err()), Some(ErrorCode::NotAuthorized));
    setup.set_acls([allow(Read, Topic, "orders")]).await;
    assert_eq!(setup.native.native(&find(topic)).await.unwrap().hits.len(), 1);
}

#[tokio::test]
async fn revocation_applies_to_a_waiting_fetch() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    setup.set_acls([allow(Read, Topic, "orders")]).await;
    setup.native.send(&newest_frame(&fetch(topic, 1, 60_000))).await;
    // Requests begin in their order, so the fetch waits once this one has its response.
    setup.native.native(&fetch(topic, 0, 0)).await.unwrap();
    setup.set_acls([]).await;
    setup.append(topic).await;
    let frame = setup.native.receive().await.unwrap();
    let version = native::Api::Fetch.range().version_max;
    let fetched = native_response::<native::FetchRequest>(version, frame).unwrap();
    let partition = &fetched.topics[0].partitions[0];
    assert_eq!(code(partition.error.as_ref()), Some(ErrorCode::NotAuthorized));
    assert!(partition.records.is_empty());
}

/// The partition has no change that would make the broker look at it.
#[tokio::test]
async fn revocation_applies_to_an_idle_fetch_session() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    setup.topic("orders").await;
    for is_waiting in [false, true] {
        setup.set_acls([allow(Read, Topic, "orders")]).await;
        let partitions =
            vec![FetchPartition { fetch_offset: Offset::new(1), ..Default::default() }];
        let topics =
            vec![FetchTopic { topic: "orders".to_owned(), partitions, ..Default::default() }];
        let open = FetchRequest { session_epoch: 0, topics, ..Default::default() };
        let session_id = setup.kafka.kafka(12, &open).await.session_id;
        let next = |session_epoch, max_wait_ms| FetchRequest {
            session_id,
            session_epoch,
            max_wait_ms,
            min_bytes: 1,
            ..Default::default()
        };
        assert!(setup.kafka.kafka(12, &next(1, 1)).await.responses.is_empty());
        if !is_waiting {
            setup.set_acls([]).await;
        }
        setup.kafka.send(&kafka_frame(12, &next(2, 60_000))).await;
        if is_waiting {
            setup.set_acls([]).await;
        }
        // The response to a later request ends the wait.
        setup.kafka.send(&kafka_frame(12, &metadata("orders"))).await;
        let response = within(setup.kafka.receive_kafka::<FetchRequest>(12)).await.unwrap();
        let refused = &response.responses[0];
        assert_eq!(refused.topic, "orders");
        assert_eq!(refused.partitions[0].error_code, FORBIDDEN_TOPIC);
        setup.kafka.receive().await.unwrap();
    }
}

#[tokio::test]
async fn new_password_ends_a_waiting_fetch() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    setup.set_acls([allow(Read, Topic, "orders")]).await;
    let mut reader = Connection::native_login(&setup.broker.address(), USER, PASSWORD).await;
    reader.send(&newest_frame(&fetch(topic, 1, 60_000))).await;
    reader.native(&fetch(topic, 0, 0)).await.unwrap();
    let change =
        native::AccessChange::SetPassword { user: USER.to_owned(), password: "new".into() };
    let request = native::AlterAccessRequest { changes: vec![change], validate_only: false };
    setup.admin.native(&request).await.unwrap();
    setup.append(topic).await;
    assert_eq!(reader.receive().await, None);
}

#[tokio::test]
async fn denial_on_a_topic_beats_the_right_on_the_cluster() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    setup.topic("ledger").await;
    setup.topic("scratch").await;
    let denial = Acl::deny(USER, All, Pattern::prefixed(Topic, "ledger"));
    setup.set_acls([Acl::allow(USER, All, Pattern::cluster()), denial]).await;
    let names = vec!["ledger".to_owned(), "scratch".to_owned()];
    let deleted = setup.native.native(&native::DeleteTopicsRequest { names }).await.unwrap();
    let codes: Vec<_> = deleted.topics.iter().map(|it| code(it.error.as_ref())).collect();
    assert_eq!(codes, [Some(ErrorCode::NotAuthorized), None]);
    let created = setup.native.native(&create("ledger.eu")).await.unwrap();
    assert_eq!(code(created.topics[0].error.as_ref()), Some(ErrorCode::NotAuthorized));
}

#[tokio::test]
async fn refusal_of_a_similar_name_reveals_no_topic() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    setup.topic("pay.secret").await;
    let name = "pay_secret".to_owned();
    let topic =
        CreatableTopic { name, num_partitions: 1, replication_factor: 1, ..Default::default() };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    for (allowed, is_named) in [("pay_secret", false), ("*", true)] {
        setup.set_acls([allow(All, Topic, allowed)]).await;
        let message = setup.kafka.kafka(7, &request).await.topics.remove(0).error_message.unwrap();
        assert_eq!(message.contains("pay.secret"), is_named, "{message}");
    }
}

#[tokio::test]
async fn metadata_creates_a_topic_only_with_the_right() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    for acls in [vec![allow(Describe, Topic, "new")], vec![allow(Create, Topic, "new")]] {
        setup.set_acls(acls).await;
        assert_eq!(
            setup.kafka.kafka(12, &metadata("new")).await.topics[0].error_code,
            FORBIDDEN_TOPIC
        );
        assert_eq!(setup.topic_id("new"), None);
    }
    setup.set_acls([allow(Describe, Topic, "new"), allow(Create, Topic, "new")]).await;
    setup.kafka.kafka(12, &metadata("new")).await;
    assert!(setup.topic_id("new").is_some());
}

#[tokio::test]
async fn masks_have_the_authorized_operations() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    setup.commit("workers", topic).await;
    setup.set_acls([allow(Write, Topic, "orders"), allow(Read, Group, "workers")]).await;
    let described = setup.kafka.kafka(10, &metadata("orders")).await;
    assert_eq!(described.topics[0].topic_authorized_operations, (1 << 4) | (1 << 8));
    assert_eq!(described.cluster_authorized_operations, 0);
    let request = DescribeGroupsRequest {
        groups: vec!["workers".to_owned()],
        include_authorized_operations: true,
    };
    assert_eq!(
        setup.kafka.kafka(5, &request).await.groups[0].authorized_operations,
        (1 << 3) | (1 << 8)
    );
}

#[tokio::test]
async fn settings_of_a_topic_need_their_own_right() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    setup
        .set_acls([
            allow(Create, Topic, "*"),
            allow(Describe, Topic, "*"),
            allow(DescribeConfigs, Topic, "shown"),
        ])
        .await;
    let topic = |name: &str| CreatableTopic {
        name: name.to_owned(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request =
        CreateTopicsRequest { topics: vec![topic("shown"), topic("hidden")], ..Default::default() };
    let created = setup.kafka.kafka(7, &request).await.topics;
    let created = created
        .iter()
        .map(|it| (it.topic_config_error_code, it.configs.as_ref().unwrap().is_empty()));
    assert_eq!(
        created.collect::<Vec<_>>(),
        [(kafka::ErrorCode::NONE, false), (FORBIDDEN_TOPIC, true)]
    );
    let names = Some(vec!["shown".to_owned(), "hidden".to_owned()]);
    let described = setup.native.native(&native::DescribeTopicsRequest { names }).await.unwrap();
    assert_eq!(
        described.topics.iter().map(|it| it.configs.is_empty()).collect::<Vec<_>>(),
        [false, true]
    );
}

#[tokio::test]
async fn old_describe_log_dirs_without_the_right_is_empty() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    assert_eq!(setup.kafka.kafka(1, &DescribeLogDirsRequest { topics: None }).await.results, []);
}

/// The records of the topic name all groups, their members and their topics.
#[tokio::test]
async fn only_super_users_fetch_the_offsets_topic() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let topic = setup.topic("orders").await;
    setup.commit("workers", topic).await;
    setup.set_acls([allow(All, Topic, "*")]).await;
    let request = fetch(setup.topic_id(OFFSETS_TOPIC).unwrap(), 0, 0);
    let of_user = setup.native.native(&request).await.unwrap();
    assert_eq!(
        code(of_user.topics[0].partitions[0].error.as_ref()),
        Some(ErrorCode::NotAuthorized)
    );
    assert_eq!(setup.admin.native(&request).await.unwrap().topics[0].partitions[0].error, None);
}

#[tokio::test]
async fn pattern_matches_only_describable_topics() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let mine = setup.topic("logs-mine").await;
    setup.topic("logs-other").await;
    setup.commit("workers", mine).await;
    setup.set_acls([allow(Read, Group, "workers"), allow(Read, Topic, "logs-mine")]).await;
    let joined = setup.native.native(&join("workers", &[], Some("logs-.*"))).await.unwrap();
    let names: Vec<_> = joined.target.unwrap().into_iter().map(|topic| topic.name).collect();
    assert_eq!(names, ["logs-mine"]);
    setup.set_acls([allow(Read, Group, "workers"), allow(Read, Topic, "*")]).await;
    let heartbeat = native::GroupHeartbeatRequest {
        epoch: joined.epoch,
        subscription: None,
        ..join("workers", &[], None)
    };
    let has_both =
        async || setup.native.native(&heartbeat).await.unwrap().target.unwrap().len() == 2;
    until_async("the pattern matches the granted topic", has_both).await;
}

#[tokio::test]
async fn group_reveals_no_forbidden_topic() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let mine = setup.topic("mine").await;
    let secret = setup.topic("secret").await;
    setup.commit("workers", mine).await;
    setup.commit("workers", secret).await;
    setup.set_acls([allow(Describe, Group, "workers"), allow(Describe, Topic, "mine")]).await;
    let groups = vec!["workers".to_owned()];
    let all = native::FetchOffsetsRequest {
        group: "workers".to_owned(),
        member: String::new(),
        epoch: MemberEpoch::NONE,
        topics: None,
    };
    let fetched = setup.native.native(&all).await.unwrap().topics;
    assert_eq!(fetched.iter().map(|it| it.topic).collect::<Vec<_>>(), [mine]);
    let describe = native::DescribeGroupsRequest { groups: groups.clone() };
    let described = setup.native.native(&describe).await.unwrap().groups.remove(0);
    assert_eq!(described.offsets.iter().map(|it| it.topic).collect::<Vec<_>>(), [mine]);

    setup.admin.native(&join("workers", &["secret"], None)).await.unwrap();
    let error = setup.native.native(&describe).await.unwrap().groups.remove(0).error.unwrap();
    assert!(
        error.message.contains("a topic of this group") && !error.message.contains("secret"),
        "{error:?}"
    );
    let request = ConsumerGroupDescribeRequest { group_ids: groups, ..Default::default() };
    assert_eq!(setup.kafka.kafka(1, &request).await.groups[0].error_code, FORBIDDEN_TOPIC);
}

#[tokio::test]
async fn heartbeat_of_another_member_reveals_no_topic_name() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let secret = setup.topic("secret").await;
    setup.commit("workers", secret).await;
    setup.set_acls([allow(Read, Group, "workers")]).await;
    let joined = setup.admin.native(&join("workers", &["secret"], None)).await.unwrap();
    assert_eq!(joined.target.unwrap()[0].name, "secret");
    let heartbeat = native::GroupHeartbeatRequest {
        epoch: joined.epoch,
        subscription: None,
        ..join("workers", &[], None)
    };
    assert_eq!(setup.native.native(&heartbeat).await.unwrap().target.unwrap()[0].name, "");
}

#[tokio::test]
async fn report_mode_audits_a_denial_and_serves_the_request() {
    let mut setup = RightsSetup::start(AccessMode::Report).await;
    let topic = setup.topic("orders").await;
    let produced = setup.native.native(&produce(topic)).await.unwrap();
    assert_eq!(produced.topics[0].partitions[0].error, None);
    assert_eq!(setup.native.native(&create("new")).await.unwrap().topics[0].error, None);
    for (outcome, request, resource) in
        [("would_deny", "produce", "topic:orders"), ("allowed", "create_topics", "topic:new")]
    {
        let user = ("principal", "User:billing");
        setup
            .broker
            .audited(&[user, ("outcome", outcome), ("request", request), ("resource", resource)])
            .await;
    }
    let users = native::DescribeAccessRequest { users: true, acls: None, quotas: false };
    assert_eq!(setup.native.native(&users).await.unwrap_err().code, ErrorCode::NotAuthorized);
}
