//! Every query of the dashboard and of the alerts has a value, although the cluster's only clients
//! use Kafka's protocol.

use thalweg_harness::raw::Connection;
use thalweg_harness::{until_async, within};
use thalweg_protocol::kafka::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use thalweg_protocol::kafka::create_topics::{
    CreatableConfig, CreatableTopic, CreateTopicsRequest,
};
use thalweg_protocol::kafka::end_txn::EndTxnRequest;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::incremental_alter_configs::{
    ConfigChange, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
};
use thalweg_protocol::kafka::init_producer_id::InitProducerIdRequest;
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::produce::ProduceRequest;
use thalweg_protocol::kafka::share_acknowledge::{SharePartition, ShareTopic};
use thalweg_protocol::kafka::share_fetch::ShareFetchRequest;
use thalweg_protocol::kafka::share_group_heartbeat::ShareGroupHeartbeatRequest;
use thalweg_protocol::kafka::{ErrorCode, Request};
use thalweg_protocol::{MemberEpoch, Sequence, TopicId};

use super::queries::{of_alerts, of_dashboard};
use super::server::Prometheus;
use crate::cluster::brokers::{BROKERS, Cluster};
use crate::cluster::keys::Keys;
use crate::load::kafka::{batch_of, produce_request, write_of};

/// Parts of the queries to which no client can give a value within a test: they need a restart, a
/// copier, an operator's pause, or jobs that have waited for days.
const BEYOND_CLIENTS: [&str; 5] = [
    "changes(process_start_time_seconds",
    "thalweg_migrate_",
    "limit=\"paused\"",
    "queue_held_bytes",
    "queue_hold_ends_seconds",
];

const GROUP_RESOURCE: i8 = 32;

const TOPICS: [(&str, &[(&str, &str)]); 4] = [
    ("jobs", &[]),
    ("table", &[("cleanup.policy", "compact"), ("segment.ms", "100")]),
    ("tiny", &[("max.message.bytes", "1")]),
    ("archive", &[("remote.storage.enable", "true"), ("segment.ms", "100")]),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Prometheus"]
async fn every_query_has_a_value_with_kafkas_clients() {
    let keys = Keys::init(&[]);
    let store = tempfile::tempdir().unwrap();
    let mut settings = keys.settings();
    settings.push(format!("tiering.url=file://{}", store.path().display()));
    let mut settings: Vec<_> = settings.iter().map(String::as_str).collect();
    settings.extend(["tls.mode=optional", "access.mode=open", "groups.offsets_partitions=1"]);
    settings.extend(["groups.lag_interval_ms=200ms", "tiering.upload_delay_ms=100ms"]);
    settings.push("storage.compaction_check_interval_ms=200ms");
    let mut cluster = Cluster::start(&settings);
    cluster.run(&["cluster", "set", "space_limit.*=1GiB"]).good();
    let ports: Vec<_> = (0..BROKERS).map(|place| cluster.broker(place).http.clone()).collect();
    let ports: Vec<_> = ports.iter().map(|url| url.rsplit('/').next().unwrap()).collect();
    let prometheus = Prometheus::start(&ports, "3s").await;
    let mut load = KafkaLoad::start(&cluster).await;

    let mut open = queries();
    until_async("every query has a value", async || {
        load.round().await;
        open.retain(|query| prometheus.query(query).iter().all(|(_, value)| value.is_nan()));
        if open.is_empty() { Ok(()) } else { Err(open.clone()) }
    })
    .await;
}

/// The queries of the dashboard. An alert has no value in a healthy cluster, so each of its
/// selectors stands for it. Those of a histogram must have counted something.
fn queries() -> Vec<String> {
    let panel = |query: String| query.replace("$__rate_interval", "5m").replace("$instance", ".*");
    let mut queries: Vec<_> = of_dashboard().into_iter().map(panel).collect();
    assert!(queries.len() > 40, "the dashboard's queries were not found: {}", queries.len());
    for (_, query) in of_alerts() {
        for (start, _) in query.match_indices("thalweg_") {
            let rest = &query[start..];
            let name_end = rest.find(|it: char| !it.is_ascii_lowercase() && it != '_');
            let (name, rest) = rest.split_at(name_end.unwrap_or(rest.len()));
            let labels = if rest.starts_with('{') { &rest[..=rest.find('}').unwrap()] } else { "" };
            let filter = if name.ends_with("_bucket") { " > 0" } else { "" };
            queries.push(format!("{name}{labels}{filter}"));
        }
    }
    queries.retain(|query| !BEYOND_CLIENTS.iter().any(|part| query.contains(part)));
    queries
}

/// A producer, a transactional producer, a group and a share group. Each request goes to all
/// brokers, of which one serves it, and the others count an error.
struct KafkaLoad {
    /// The address of each broker, and the connection to it.
    brokers: Vec<(String, Connection)>,
    jobs: TopicId,
    worker_epoch: MemberEpoch,
    share_epoch: i32,
}

impl KafkaLoad {
    async fn start(cluster: &Cluster) -> Self {
        let mut brokers = Vec::new();
        for place in 0..BROKERS {
            let address = cluster.address(place);
            let connection = Connection::connect(&address).await;
            brokers.push((address, connection));
        }
        let config = |(name, value): &(&str, &str)| CreatableConfig {
            name: (*name).to_owned(),
            value: Some((*value).to_owned()),
        };
        let topics = TOPICS.map(|(name, configs)| CreatableTopic {
            name: name.to_owned(),
            num_partitions: 1,
            replication_factor: 3,
            configs: configs.iter().map(config).collect(),
            ..Default::default()
        });
        let request = CreateTopicsRequest { topics: topics.to_vec(), ..Default::default() };
        let created = brokers[0].1.kafka(7, &request).await.topics;
        assert!(created.iter().all(|topic| topic.error_code == ErrorCode::NONE), "{created:?}");
        let one_lock = ConfigChange {
            name: "share.partition.max.record.locks".to_owned(),
            config_operation: 0,
            value: Some("1".to_owned()),
        };
        let resources = vec![IncrementalAlterConfigsResource {
            resource_type: GROUP_RESOURCE,
            resource_name: "workers".to_owned(),
            configs: vec![one_lock],
        }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        let altered = brokers[0].1.kafka(1, &request).await.responses;
        assert_eq!(altered[0].error_code, ErrorCode::NONE, "{altered:?}");
        Self {
            brokers,
            jobs: created[0].topic_id,
            worker_epoch: MemberEpoch::new(0),
            share_epoch: 0,
        }
    }

    async fn ask_all<R: Request>(&mut self, version: i16, request: &R) -> Vec<R::Response> {
        let mut responses = Vec::new();
        for (address, connection) in &mut self.brokers {
            match within(connection.try_kafka(version, request)).await {
                Ok(response) => responses.push(response),
                // On a busy machine, a broker may turn its clients away for a while.
                Err(_) => *connection = Connection::connect(address).await,
            }
        }
        responses
    }

    async fn round(&mut self) {
        for (topic, _) in TOPICS {
            self.ask_all(9, &write_of(topic, -1, "value")).await;
        }
        self.ask_all(
            2,
            &FindCoordinatorRequest { key: "readers".to_owned(), ..Default::default() },
        )
        .await;
        self.transact().await;
        self.consume().await;
        self.work().await;
    }

    async fn transact(&mut self) {
        let id = "payments".to_owned();
        let request = InitProducerIdRequest {
            transactional_id: Some(id.clone()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let responses = self.ask_all(5, &request).await;
        let Some(given) = responses.iter().find(|it| it.error_code == ErrorCode::NONE) else {
            return;
        };
        let batch = batch_of("paid").build_transactional(
            given.producer_id,
            given.producer_epoch,
            Sequence::new(0),
        );
        let write = ProduceRequest {
            transactional_id: Some(id.clone()),
            ..produce_request("jobs", -1, batch)
        };
        self.ask_all(12, &write).await;
        let end = EndTxnRequest {
            transactional_id: id,
            producer_id: given.producer_id,
            producer_epoch: given.producer_epoch,
            committed: true,
        };
        self.ask_all(5, &end).await;
    }

    async fn consume(&mut self) {
        let partitions =
            vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
        let topic = FetchTopic { topic: "jobs".to_owned(), partitions, ..Default::default() };
        self.ask_all(12, &FetchRequest { topics: vec![topic], ..Default::default() }).await;
        let join = ConsumerGroupHeartbeatRequest {
            group_id: "readers".to_owned(),
            member_id: "reader".to_owned(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(vec!["table".to_owned()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        };
        for joined in self.ask_all(1, &join).await {
            let partitions = vec![CommitPartition::default()];
            let topic = CommitTopic { name: "table".to_owned(), partitions, ..Default::default() };
            let commit = OffsetCommitRequest {
                group_id: join.group_id.clone(),
                member_id: join.member_id.clone(),
                generation_id_or_member_epoch: joined.member_epoch.get(),
                topics: vec![topic],
                ..Default::default()
            };
            self.ask_all(9, &commit).await;
        }
    }

    /// Takes a job and never finishes it, so that the limit of locks holds up the rest.
    async fn work(&mut self) {
        let join = ShareGroupHeartbeatRequest {
            group_id: "workers".to_owned(),
            member_id: "worker".to_owned(),
            member_epoch: self.worker_epoch,
            subscribed_topic_names: Some(vec!["jobs".to_owned()]),
            ..Default::default()
        };
        let mut responses = self.ask_all(1, &join).await.into_iter();
        let joined = responses.find(|it| it.error_code == ErrorCode::NONE);
        self.worker_epoch = joined.map_or(MemberEpoch::new(0), |it| it.member_epoch);
        let fetch = ShareFetchRequest {
            group_id: Some(join.group_id),
            member_id: Some(join.member_id),
            share_session_epoch: self.share_epoch,
            max_records: 1,
            topics: vec![ShareTopic {
                topic_id: self.jobs,
                partitions: vec![SharePartition::default()],
            }],
            ..Default::default()
        };
        let responses = self.ask_all(2, &fetch).await;
        let has_session = responses.iter().any(|it| it.error_code == ErrorCode::NONE);
        self.share_epoch = if has_session { self.share_epoch + 1 } else { 0 };
    }
}
