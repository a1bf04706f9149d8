//! A broker fails halfway: it loses its duties, sends Kafka's clients away, and names the cause.

use bytes::Bytes;
use thalweg_client::admin::AlterCluster;
use thalweg_client::{Admin, BrokerId, Client};
use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, DEADLINE, until};
use thalweg_launcher::proxy::Peer;
use thalweg_protocol::batch::{BatchBuilder, Compression, NO_HEADERS};
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic, FetchedPartition};
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::init_producer_id::InitProducerIdRequest;
use thalweg_protocol::kafka::metadata::MetadataRequest;
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::kafka::{ErrorCode, Request};
use thalweg_protocol::{Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs};
use tokio::time::timeout;

use super::brokers::{BROKERS, Cluster, id, in_sync, lead, place, topic_until, voters};
use super::stored::check;
use super::workload::{create_topics, start_load};

pub const TOPIC: &str = "synced";

/// Makes the broker `distance` places after the controller the leader of a new topic, and returns
/// its index.
async fn leader_beside_controller(cluster: &Cluster, distance: usize) -> (Admin, usize) {
    let client = cluster.client();
    let admin = client.admin();
    voters(&admin).await;
    create_topics(&client, &[TOPIC]).await;
    let leader = (place(admin.describe_cluster().await.unwrap().controller) + distance) % BROKERS;
    lead(&admin, &[TOPIC], leader).await;
    (admin, leader)
}

pub fn others(place: usize) -> [usize; 2] {
    [1, 2].map(|step| (place + step) % BROKERS)
}

/// Waits until `/readyz` fails with the text, and checks that the metric and the log name the
/// cause, too.
pub async fn is_sick(broker: &Broker, cause: &str, text: &str) {
    until(&format!("the broker is sick: {cause}"), || {
        let (status, body) = broker.get("/readyz");
        (status == 503 && body.contains(text) && shows(broker, cause)).then_some(())
    })
    .await;
    broker.log_until(text);
}

pub async fn is_ready(broker: &Broker) {
    until("the broker is ready", || broker.get("/readyz").0 == 200).await;
}

/// Whether the broker's metric names this cause of sickness.
pub fn shows(broker: &Broker, cause: &str) -> bool {
    broker.metrics().by_label("thalweg_sick", "cause")[cause] > 0.0
}

/// Waits until the broker neither leads nor is in sync.
pub async fn has_no_duties(admin: &Admin, place: usize) {
    topic_until(admin, TOPIC, "served by the others", |topic| {
        topic.partitions.iter().all(|it| it.leader.get() > 0 && !it.isr.contains(&id(place)))
    })
    .await;
}

/// Under load, `fault` makes a leader sick. Writes go on without it, it returns afterwards, and no
/// record is lost.
async fn is_replaced(distance: usize, fault: impl Fn(&Cluster, usize), cause: &str, text: &str) {
    let mut cluster = Cluster::start_with_shims(None, &[]);
    let (admin, victim) = leader_beside_controller(&cluster, distance).await;
    let client = cluster.client();
    let load = start_load(&client, &[TOPIC]).await;
    load.goes_on().await;
    fault(&cluster, victim);
    is_sick(cluster.broker(victim), cause, text).await;
    has_no_duties(&admin, victim).await;
    load.goes_on().await;
    for other in others(victim) {
        is_ready(cluster.broker(other)).await;
    }
    let resigned = async {
        while admin.describe_cluster().await.is_ok_and(|it| it.controller == id(victim)) {}
    };
    timeout(DEADLINE, resigned).await.expect("the sick broker is still the controller");
    cluster.block(&[]);
    cluster.shim(victim).release_syncs();
    in_sync(&admin, TOPIC).await;
    is_ready(cluster.broker(victim)).await;
    check(&client, &load.finish().await.journal).await;
}

fn block_port(cluster: &Cluster, place: usize) {
    cluster.block_port(place, &others(place).map(Peer::Broker));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn leader_with_a_blocked_port_is_replaced() {
    is_replaced(1, block_port, "unreachable", "connections between it and a peer fail").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn controller_with_a_blocked_port_is_replaced() {
    is_replaced(0, block_port, "unreachable", "connections between it and a peer fail").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn one_end_of_a_cut_link_is_replaced() {
    let mut cluster = Cluster::start(&["quarantine_ms=1s"]);
    let (admin, leader) = leader_beside_controller(&cluster, 1).await;
    let follower = (leader + 1) % BROKERS;
    let client = cluster.client();
    let load = start_load(&client, &[TOPIC]).await;
    load.goes_on().await;
    let ends = [leader, follower].map(Peer::Broker);
    cluster.block(&[(ends[0], ends[1]), (ends[1], ends[0])]);
    let victim = until("one end is in quarantine", || {
        [leader, follower].into_iter().find(|end| shows(cluster.broker(*end), "unreachable"))
    })
    .await;
    has_no_duties(&admin, victim).await;
    load.goes_on().await;
    cluster.block(&[]);
    in_sync(&admin, TOPIC).await;
    is_ready(cluster.broker(victim)).await;
    check(&client, &load.finish().await.journal).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn controller_with_a_slow_disk_is_replaced() {
    let slow_down = |cluster: &Cluster, place| {
        // Each small segment needs syncs of its own, so the disk would fall ever further behind and
        // count as hanging.
        cluster.run(&["topic", "alter", TOPIC, "--reset", "segment.bytes"]).good();
        cluster.shim(place).delay_syncs(700);
    };
    is_replaced(0, slow_down, "slow_disk", "its disk syncs far more slowly").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn controller_with_a_hanging_disk_is_replaced() {
    let hang = |cluster: &Cluster, place| cluster.shim(place).hold_syncs();
    is_replaced(0, hang, "hanging_disk", "hangs: a write or sync takes more than 2 s").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn broker_that_crashes_twice_stays_out_until_needed() {
    let mut cluster = Cluster::start(&["quarantine_ms=1h"]);
    let (admin, victim) = leader_beside_controller(&cluster, 1).await;
    for _ in 0..2 {
        in_sync(&admin, TOPIC).await;
        cluster.kill(victim);
        cluster.start_one(victim);
    }
    is_sick(cluster.broker(victim), "flapping", "it has failed repeatedly").await;
    has_no_duties(&admin, victim).await;
    cluster.kill((victim + 1) % BROKERS);
    is_ready(cluster.broker(victim)).await;
    cluster.broker(victim).run_with(&["produce", TOPIC], b"one\n").good();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn clock_that_differs_is_named() {
    let mut cluster = Cluster::start_with_shims(None, &[]);
    let (_, victim) = leader_beside_controller(&cluster, 1).await;
    cluster.shim(victim).shift_clock(-600);
    let broker = cluster.broker(victim);
    broker.log_until("s from that of the controller");
    until("/readyz names the clock", || {
        let (status, body) = broker.get("/readyz");
        (status == 200 && body.contains("the clock differs by")).then_some(())
    })
    .await;
    let difference = broker.metrics().sum("thalweg_clock_difference_seconds", "");
    assert!((590.0..=601.0).contains(&difference), "{difference}");
}

/// Sends a request past the broker's proxy, again on a new connection whenever the broker closes
/// one.
async fn ask<R: Request>(broker: &Broker, version: i16, request: &R) -> R::Response {
    let asked = async {
        loop {
            let mut connection = Connection::connect(&broker.address).await;
            if let Ok(response) = connection.try_kafka(version, request).await {
                return response;
            }
        }
    };
    timeout(DEADLINE, asked).await.expect("the broker answers")
}

/// The leader of the topic's first partition, according to Kafka's Metadata.
async fn named_leader(broker: &Broker) -> BrokerId {
    let all = MetadataRequest { topics: None, ..Default::default() };
    let topics = ask(broker, 8, &all).await.topics;
    topics.iter().find(|it| it.name.as_deref() == Some(TOPIC)).unwrap().partitions[0].leader_id
}

async fn fetch(broker: &Broker, offset: i64) -> FetchedPartition {
    let fetch_offset = Offset::new(offset);
    let partition_max_bytes = 1 << 20;
    let partitions =
        vec![FetchPartition { fetch_offset, partition_max_bytes, ..Default::default() }];
    let topics = vec![FetchTopic { topic: TOPIC.to_owned(), partitions, ..Default::default() }];
    let request = FetchRequest { topics, ..Default::default() };
    ask(broker, 11, &request).await.responses.remove(0).partitions.remove(0)
}

fn produce_request(producer: ProducerId) -> ProduceRequest {
    let (epoch, sequence) = match producer {
        ProducerId::NONE => (ProducerEpoch::NONE, Sequence::NONE),
        _ => (ProducerEpoch::new(0), Sequence::new(0)),
    };
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    builder.try_append(TimestampMs::new(1), None, Some(b"x"), NO_HEADERS).unwrap();
    let records: Bytes = builder.build(producer, epoch, sequence);
    let partition_data = vec![ProducePartition { records: Some(records), ..Default::default() }];
    let topic = ProduceTopic { name: TOPIC.to_owned(), partition_data, ..Default::default() };
    ProduceRequest { acks: -1, timeout_ms: 600_000, topic_data: vec![topic], ..Default::default() }
}

async fn produce(broker: &Broker) -> ErrorCode {
    ask(broker, 9, &produce_request(ProducerId::NONE)).await.responses[0].partition_responses[0]
        .error_code
}

/// A leader with one committed record, and an open connection of a Kafka client to it.
async fn connected_leader(cluster: &mut Cluster) -> (Admin, usize, Connection) {
    let (admin, leader) = leader_beside_controller(cluster, 1).await;
    let broker = cluster.broker(leader);
    let stored = async { while produce(broker).await != ErrorCode::NONE {} };
    timeout(DEADLINE, stored).await.expect("the leader takes a record");
    (admin, leader, Connection::connect(&broker.address).await)
}

/// Checks that a write is not kept waiting: the broker closes the connection, or refuses the write.
async fn write_is_turned_away(connection: &mut Connection) {
    let answer =
        timeout(DEADLINE, connection.try_kafka(9, &produce_request(ProducerId::NONE))).await;
    if let Ok(response) = answer.expect("the client still waits") {
        let code = response.responses[0].partition_responses[0].error_code;
        assert_eq!(code, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn isolated_leader_sends_kafka_clients_away() {
    let mut cluster = Cluster::start(&["groups.offsets_partitions=1"]);
    let (admin, victim, mut connection) = connected_leader(&mut cluster).await;
    cluster.run(&["consume", TOPIC, "--group", "readers", "--count", "1"]).good();
    lead(&admin, &["__consumer_offsets"], victim).await;
    let beat = HeartbeatRequest { group_id: "readers".to_owned(), ..Default::default() };
    let broker = cluster.broker(victim);
    let coordinates =
        async { while ask(broker, 3, &beat).await.error_code != ErrorCode::UNKNOWN_MEMBER_ID {} };
    timeout(DEADLINE, coordinates).await.expect("the broker coordinates the group");
    cluster.isolate(victim);
    write_is_turned_away(&mut connection).await;
    let broker = cluster.broker(victim);
    assert_eq!(produce(broker).await, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(named_leader(broker).await, BrokerId::NONE);
    let committed = fetch(broker, 0).await;
    assert!(committed.records.is_some_and(|records| !records.is_empty()));
    let at_end = fetch(broker, committed.high_watermark.get()).await;
    assert_eq!(at_end.error_code, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(ask(broker, 3, &beat).await.error_code, ErrorCode::NOT_COORDINATOR);
    let find = FindCoordinatorRequest { key: "readers".to_owned(), ..Default::default() };
    assert_ne!(ask(broker, 3, &find).await.error_code, ErrorCode::NONE);
    is_sick(broker, "cut_off", "from most other brokers").await;
    cluster.block(&[]);
    is_ready(cluster.broker(victim)).await;
}

/// An unclean election of the other replica would lose these writes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn isolated_last_replica_in_sync_takes_no_writes() {
    let mut cluster = Cluster::start(&[]);
    let admin = cluster.client().admin();
    voters(&admin).await;
    cluster.run(&["topic", "create", TOPIC, "-p", "1", "-r", "2"]).good();
    let both = topic_until(&admin, TOPIC, "in sync", |it| it.partitions[0].isr.len() == 2).await;
    let victim = place(both.partitions[0].replicas[0]);
    let follower = place(both.partitions[0].replicas[1]);
    cluster.pause(follower);
    let broker = cluster.broker(victim);
    let writes_alone = async { while produce(broker).await != ErrorCode::NONE {} };
    timeout(DEADLINE, writes_alone).await.expect("the follower leaves the ISR");
    cluster.isolate(victim);
    cluster.resume(follower);
    let broker = cluster.broker(victim);
    is_sick(broker, "cut_off", "from most other brokers").await;
    assert_eq!(produce(broker).await, ErrorCode::NOT_LEADER_OR_FOLLOWER);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn isolated_controller_is_not_ready() {
    let mut cluster = Cluster::start(&[]);
    let (_, victim) = leader_beside_controller(&cluster, 0).await;
    cluster.isolate(victim);
    is_sick(cluster.broker(victim), "cut_off", "from most other brokers").await;
    cluster.block(&[]);
    is_ready(cluster.broker(victim)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn last_broker_still_names_itself_as_leader() {
    let mut cluster = Cluster::start(&[]);
    let (_, survivor, mut connection) = connected_leader(&mut cluster).await;
    for other in others(survivor) {
        cluster.kill(other);
    }
    write_is_turned_away(&mut connection).await;
    let broker = cluster.broker(survivor);
    let named = async { while named_leader(broker).await != id(survivor) {} };
    timeout(DEADLINE, named).await.expect("Kafka's clients can read its records");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn leader_cut_off_from_the_controller_is_not_ready() {
    let mut cluster = Cluster::start(&[]);
    let (_, victim, mut connection) = connected_leader(&mut cluster).await;
    let controller = (victim + BROKERS - 1) % BROKERS;
    let ends = [victim, controller].map(Peer::Broker);
    cluster.block(&[(ends[0], ends[1]), (ends[1], ends[0])]);
    // With a shorter log of metadata, the victim cannot win an election.
    let admin = Client::builder().bootstrap(cluster.address(controller)).build().unwrap().admin();
    admin
        .alter_cluster(AlterCluster::new().set("topic_defaults.retention.ms", "1d"))
        .await
        .unwrap();
    write_is_turned_away(&mut connection).await;
    is_sick(cluster.broker(victim), "cut_off", "cut off from the controller").await;
    cluster.block(&[]);
    is_ready(cluster.broker(victim)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn leader_with_a_hanging_disk_closes_connections() {
    let mut cluster = Cluster::start_with_shims(None, &[]);
    let (_, victim, mut connection) = connected_leader(&mut cluster).await;
    cluster.shim(victim).hold_syncs();
    write_is_turned_away(&mut connection).await;
    let address = cluster.broker(victim).address.clone();
    let all = MetadataRequest::default();
    let refused =
        async { while Connection::connect(&address).await.try_kafka(8, &all).await.is_ok() {} };
    timeout(DEADLINE, refused).await.expect("it still gives clients its outdated metadata");
}

/// The leader's image may lack the block of ids that another broker has just reserved. librdkafka
/// ends at the final error.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn producer_id_just_beyond_the_image_is_tried_again() {
    let mut cluster = Cluster::start(&[]);
    let (_, leader, _) = connected_leader(&mut cluster).await;
    let broker = &*cluster.broker(leader);
    let given = ask(broker, 4, &InitProducerIdRequest::default()).await.producer_id;
    let error_for = async |ahead: i64| {
        let request = produce_request(ProducerId::new(given.get() + ahead));
        ask(broker, 9, &request).await.responses[0].partition_responses[0].error_code
    };
    let refused =
        async { while error_for(1 << 40).await != ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER {} };
    timeout(DEADLINE, refused).await.expect("an id of another cluster is refused for good");
    assert_eq!(error_for(10_000).await, ErrorCode::LEADER_NOT_AVAILABLE);
}
