//! Two brokers, and a client that asks the wrong one: the response sends it to the other.

use thalweg_broker::config::Address;
use thalweg_harness::until;
use thalweg_protocol::kafka::create_topics::{
    CreatableTopic, CreateTopicsRequest, ReplicaAssignment,
};
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::{CurrentLeader, ErrorCode, NodeEndpoint};
use thalweg_protocol::{BrokerId, PartitionIndex};

use crate::client::KafkaClient;
use crate::data::{batch, fetch, fetched_values, produce};
use crate::groups::{Member, commit, offset_fetch};
use crate::support::{Fixture, within};

/// The controller comes last, so that it is dropped last: the other broker sends it a request when it stops.
async fn start() -> [Fixture; 2] {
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

fn id(fixture: &Fixture) -> BrokerId {
    fixture.broker().cluster().unwrap().0
}

/// Waits until all brokers know the topic.
async fn until_known(brokers: &[Fixture], topic: &str) {
    let knows = |it: &Fixture| it.broker().cluster().unwrap().1.topic_named(topic).is_some();
    until("all brokers know the topic", || brokers.iter().all(knows)).await;
}

#[tokio::test]
async fn client_of_a_follower_is_sent_to_the_leader() {
    let brokers = start().await;
    let [leader, follower] = &brokers;
    let mut client = KafkaClient::connect(follower).await;
    let broker_ids = vec![id(leader), id(follower)];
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
    let created = client.call(7, &request).await.topics.remove(0);
    assert_eq!((created.error_code, created.error_message), (ErrorCode::NONE, None));
    until_known(&brokers, "events").await;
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

    let Member { mut client, request: join, .. } = Member::new(other, "g", 9).await;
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
