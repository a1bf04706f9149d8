//! Two brokers: clients that ask the wrong one, tools that ask a follower on purpose, and a broker
//! that is away.

use thalweg_client::AlterTopic;
use thalweg_config::Address;
use thalweg_harness::{until, until_async};
use thalweg_protocol::kafka::create_topics::{
    CreatableTopic, CreateTopicsRequest, CreatedTopic, ReplicaAssignment,
};
use thalweg_protocol::kafka::describe_cluster::DescribeClusterRequest;
use thalweg_protocol::kafka::describe_producers::{
    DescribeProducersRequest, DescribeProducersTopic,
};
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::init_producer_id::InitProducerIdRequest;
use thalweg_protocol::kafka::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use thalweg_protocol::kafka::{CurrentLeader, ErrorCode, NodeEndpoint};
use thalweg_protocol::{BrokerId, PartitionIndex, Sequence};
use thalweg_test::internal::one_broker::{Fixture, within};

use crate::kafka::client::KafkaClient;
use crate::kafka::data::{batch, fetch, fetched_values, idempotent_batch, produce};
use crate::kafka::groups::{RawMember, commit, offset_fetch};

/// The controller comes last, so that it is dropped last: the other broker sends it a request when
/// it stops.
pub async fn start() -> [Fixture; 2] {
    let controller = Fixture::start_with(|config| config.groups.offsets_partitions = 1);
    let port = controller.broker().addresses()[0].port();
    let other = Fixture::start_with(|config| {
        config.groups.offsets_partitions = 1;
        config.join = vec![Address::new("127.0.0.1", port)];
    });
    // A new broker is fenced at first, and would not lead a new partition.
    let live = || controller.broker().cluster().unwrap().1.live_brokers().count();
    until("a broker is fenced", || live() == 2).await;
    [other, controller]
}

pub fn id(fixture: &Fixture) -> BrokerId {
    fixture.broker().cluster().unwrap().0
}

/// Waits until all brokers know the topic.
pub async fn until_known(brokers: &[Fixture], topic: &str) {
    let knows = |it: &Fixture| it.broker().cluster().unwrap().1.topic_named(topic).is_some();
    until("all brokers know the topic", || brokers.iter().all(knows)).await;
}

/// Creates the topic "events" with one partition on these brokers.
pub async fn create_events(brokers: &[Fixture], broker_ids: Vec<BrokerId>) -> CreatedTopic {
    let topic = CreatableTopic {
        name: "events".to_owned(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![ReplicaAssignment {
            partition_index: PartitionIndex::new(0),
            broker_ids,
        }],
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], ..Default::default() };
    let created = KafkaClient::connect(&brokers[1]).await.call(7, &request).await.topics.remove(0);
    assert_eq!((created.error_code, &created.error_message), (ErrorCode::NONE, &None));
    until_known(brokers, "events").await;
    created
}

#[tokio::test]
async fn client_of_a_follower_is_sent_to_the_leader() {
    let brokers = start().await;
    let [leader, follower] = &brokers;
    let mut client = KafkaClient::connect(follower).await;
    let created = create_events(&brokers, vec![id(leader), id(follower)]).await;
    let leader_epoch = client.topic(12, "events").await.partitions[0].leader_epoch;
    let refusal =
        (ErrorCode::NOT_LEADER_OR_FOLLOWER, CurrentLeader { leader_id: id(leader), leader_epoch });
    let endpoints = [NodeEndpoint {
        node_id: id(leader),
        host: "127.0.0.1".to_owned(),
        port: leader.broker().addresses()[0].port().into(),
        rack: None,
    }];

    let mut request = produce(-1, &[("events", batch(&["refused"]))]);
    request.topic_data[0].topic_id = created.topic_id;
    for version in 10..=13 {
        let mut response = client.call(version, &request).await;
        let entry = response.responses[0].partition_responses.remove(0);
        assert_eq!((entry.error_code, entry.current_leader), refusal, "Produce {version}");
        assert_eq!(response.node_endpoints, endpoints, "Produce {version}");
    }
    let mut request = fetch("events", 0, 0);
    request.topics[0].topic_id = created.topic_id;
    for version in 12..=18 {
        let mut response = client.call(version, &request).await;
        let entry = response.responses[0].partitions.remove(0);
        assert_eq!((entry.error_code, entry.current_leader), refusal, "Fetch {version}");
        let expected: &[_] = if version >= 16 { &endpoints } else { &[] };
        assert_eq!(response.node_endpoints, expected, "Fetch {version}");
    }

    // Like clients, ask again while the leader opens its log.
    let mut client = KafkaClient::connect(leader).await;
    within(async { while client.fetch(12, "events", 0).await.error_code != ErrorCode::NONE {} })
        .await;
    assert_eq!(client.produce(10, "events", batch(&["stored"])).await.error_code, ErrorCode::NONE);
    assert_eq!(fetched_values(&client.fetch(12, "events", 0).await), ["stored"]);
}

#[tokio::test]
async fn member_at_another_broker_finds_its_coordinator() {
    let brokers = start().await;
    let mut client = KafkaClient::connect(&brokers[1]).await;
    assert_eq!(client.topic(12, "t").await.error_code, ErrorCode::NONE);
    let find = FindCoordinatorRequest { key: "g".to_owned(), ..Default::default() };
    let found = client.call(3, &find).await;
    assert_eq!(found.error_code, ErrorCode::NONE);
    until_known(&brokers, "__consumer_offsets").await;
    let coordinator = brokers.iter().find(|it| id(it) == found.node_id).unwrap();
    let other = brokers.iter().find(|it| id(it) != found.node_id).unwrap();

    let RawMember { mut client, request: join, .. } = RawMember::new(other, "g", 9).await;
    let heartbeat = HeartbeatRequest {
        group_id: "g".to_owned(),
        member_id: "member".to_owned(),
        ..Default::default()
    };
    let codes = [
        client.call(9, &join).await.error_code,
        client.call(4, &heartbeat).await.error_code,
        client.call(8, &commit("g", 0)).await.topics[0].partitions[0].error_code,
        client.call(7, &offset_fetch("g")).await.error_code,
    ];
    assert_eq!(codes, [ErrorCode::NOT_COORDINATOR; 4]);

    let found = client.call(3, &find).await;
    assert_eq!(format!("{}:{}", found.host, found.port), coordinator.address());
    let mut client = KafkaClient::connect(coordinator).await;
    let joined = within(async {
        loop {
            // Like clients, ask again while the coordinator takes over and loads.
            match client.call(9, &join).await.error_code {
                ErrorCode::NOT_COORDINATOR | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS => {}
                code => return code,
            }
        }
    });
    assert_eq!(joined.await, ErrorCode::MEMBER_ID_REQUIRED);
}

/// `kafka-replica-verification` and `kafka-transactions describe-producers --broker-id` ask each
/// replica.
#[tokio::test]
async fn follower_answers_tools_that_compare_replicas() {
    let brokers = start().await;
    let [leader, follower] = &brokers;
    let created = create_events(&brokers, vec![id(leader), id(follower)]).await;
    let mut client = KafkaClient::connect(leader).await;
    let producer = client.call(4, &InitProducerIdRequest::default()).await;
    let records = idempotent_batch(
        &["a", "b"],
        producer.producer_id,
        producer.producer_epoch,
        Sequence::FIRST,
    );
    until_async("the leader has stored the records", async || {
        client.produce(10, "events", records.clone()).await.error_code == ErrorCode::NONE
    })
    .await;

    let mut client = KafkaClient::connect(follower).await;
    let replica_id = BrokerId::new(-2);
    let mut request = fetch("events", 0, 0);
    request.topics[0].topic_id = created.topic_id;
    request.replica_id = replica_id;
    request.replica_state.replica_id = replica_id;
    for version in 4..=18 {
        until_async("the follower knows that the records are committed", async || {
            let fetched =
                client.call(version, &request).await.responses.remove(0).partitions.remove(0);
            fetched.high_watermark.get() == 2 && fetched_values(&fetched) == ["a", "b"]
        })
        .await;
    }
    let latest = ListOffsetsPartition { timestamp: -1, ..Default::default() };
    let topics = vec![ListOffsetsTopic { name: "events".to_owned(), partitions: vec![latest] }];
    for (replica_id, expected) in [(-2, (0, 2)), (-1, (6, -1))] {
        let replica_id = BrokerId::new(replica_id);
        let topics = topics.clone();
        let request = ListOffsetsRequest { replica_id, topics, ..Default::default() };
        let listed = client.call(7, &request).await.topics.remove(0).partitions.remove(0);
        assert_eq!((listed.error_code.get(), listed.offset.get()), expected);
    }
    let partition_indexes = vec![PartitionIndex::new(0)];
    let topics = vec![DescribeProducersTopic { name: "events".to_owned(), partition_indexes }];
    let described = client.call(0, &DescribeProducersRequest { topics }).await;
    let found = &described.topics[0].partitions[0].active_producers[0];
    assert_eq!((found.producer_id, found.last_sequence.get()), (producer.producer_id, 1));
}

#[tokio::test]
async fn stopped_broker_is_listed_as_fenced_and_offline() {
    let mut brokers = start().await;
    let [stopped, running] = [id(&brokers[0]), id(&brokers[1])];
    create_events(&brokers, vec![stopped]).await;
    let mut client = KafkaClient::connect(&brokers[1]).await;
    let before = client.topic(12, "events").await.partitions.remove(0);
    brokers[0].stop();
    let live = || brokers[1].broker().cluster().unwrap().1.live_brokers().count();
    until("the broker is fenced", || live() == 1).await;

    for (include_fenced_brokers, expected) in
        [(false, &[(running, false)][..]), (true, &[(running, false), (stopped, true)])]
    {
        let request = DescribeClusterRequest { include_fenced_brokers, ..Default::default() };
        let listed = client.call(2, &request).await.brokers;
        let listed: Vec<_> = listed.iter().map(|it| (it.broker_id, it.is_fenced)).collect();
        assert_eq!(listed, expected);
    }
    let after = client.topic(12, "events").await.partitions.remove(0);
    assert_eq!((after.leader_id, after.offline_replicas), (BrokerId::NONE, vec![stopped]));
    assert!(after.leader_epoch >= before.leader_epoch, "{}", after.leader_epoch);
}

/// With the default minimum, a topic with two replicas needs only one of them.
#[tokio::test]
async fn acks_1_needs_the_minimum_only_in_a_synced_topic() {
    let mut brokers = start().await;
    create_events(&brokers, vec![id(&brokers[1]), id(&brokers[0])]).await;
    brokers[0].stop();
    let admin = brokers[1].client().admin();
    let mut client = KafkaClient::connect(&brokers[1]).await;
    let mut write = async || {
        let response = client.call(7, &produce(1, &[("events", batch(&["v"]))])).await;
        response.responses[0].partition_responses[0].error_code
    };
    assert_eq!(write().await, ErrorCode::NONE);

    for (key, value, expected) in [
        ("min.insync.replicas", "2", ErrorCode::NOT_ENOUGH_REPLICAS),
        ("durability", "replicated", ErrorCode::NONE),
    ] {
        admin.alter_topic(AlterTopic::new("events").set(key, value)).await.unwrap();
        until_async(&format!("{key}={value} is in force"), async || write().await == expected)
            .await;
    }
}
