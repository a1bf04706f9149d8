//! Tests with a broker or a cluster of their own, as users write them.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]

use std::net::TcpStream;

use thalweg_client::admin::AccessChange;
use thalweg_client::{Acks, BrokerId, Client, ErrorCode, NewTopic, Record, StartAt};
use thalweg_test::{TestBroker, TestCluster};

#[tokio::test]
async fn records_survive_an_outage() {
    let mut broker = TestBroker::start();
    let client = broker.client();
    client.admin().create_topic(NewTopic::new("orders")).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    producer.send(Record::to("orders").value("before")).await.unwrap().await.unwrap();

    let address = broker.address().to_owned();
    broker.stop();
    let receipt = producer.send(Record::to("orders").value("during")).await.unwrap();
    broker.resume();
    assert_eq!(broker.address(), address, "clients find it again");
    receipt.await.unwrap();

    assert_eq!(read_orders(&client).await, ["before", "during"]);
}

async fn read_orders(client: &Client) -> Vec<String> {
    let orders = client.consumer().topic("orders", StartAt::Earliest).stop_at_end();
    let mut orders = orders.build().await.unwrap();
    let mut values = Vec::new();
    while let Some(order) = orders.next().await {
        values.push(String::from_utf8(order.unwrap().value.unwrap().to_vec()).unwrap());
    }
    values
}

#[tokio::test(flavor = "multi_thread")]
async fn brokers_of_several_tests_know_nothing_of_each_other() {
    let one = TestBroker::start();
    let other = TestBroker::start_with(&["default_partitions=3"]);
    one.client().admin().create_topic(NewTopic::new("orders")).await.unwrap();
    assert!(other.client().admin().list_topics().await.unwrap().is_empty());
}

#[tokio::test]
async fn acknowledged_record_is_in_the_end_offset() {
    let broker = TestBroker::start();
    let client = broker.client();
    client.admin().create_topic(NewTopic::new("orders")).await.unwrap();
    let producer = client.producer().acks(Acks::Leader).idempotence(false).build().await.unwrap();
    for count in 1..=200 {
        producer.send(Record::to("orders").value("tea")).await.unwrap().await.unwrap();
        let orders = client.admin().describe_topic("orders").await.unwrap();
        assert_eq!(orders.partitions[0].high_watermark.get(), count);
    }
}

fn add_user() -> Vec<AccessChange> {
    vec![AccessChange::AddUser { user: "billing".to_owned(), password: "pencil".into() }]
}

#[tokio::test]
async fn anybody_adds_a_user_that_survives_an_outage() {
    let mut broker = TestBroker::start();
    let admin = broker.client().admin();
    admin.alter_access(add_user()).await.unwrap();
    broker.stop();
    broker.resume();
    assert_eq!(admin.list_users().await.unwrap().len(), 1);
}

#[tokio::test]
async fn secured_or_lasting_broker_refuses_such_a_user() {
    let secured = TestBroker::start_secure_with(&["access.anonymous=true"]);
    let anonymous = secured.client_builder().build().unwrap();
    let error = anonymous.admin().alter_access(add_user()).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::NotAuthorized), "{error}");

    let folder = tempfile::tempdir().unwrap();
    let lasting = TestBroker::start_with(&[&format!("data_dirs={}", folder.path().display())]);
    let error = lasting.client().admin().alter_access(add_user()).await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::SecurityDisabled), "{error}");
}

#[test]
fn wrong_settings_are_named() {
    let started = std::panic::catch_unwind(|| TestBroker::start_with(&["no.such.setting=1"]));
    let message = *started.unwrap_err().downcast::<String>().unwrap();
    assert!(message.contains("no.such.setting"), "{message}");
}

#[tokio::test]
async fn secured_broker_serves_only_clients_that_log_in() {
    let mut broker = TestBroker::start_secure();
    let client = broker.client();
    client.admin().create_topic(NewTopic::new("orders")).await.unwrap();
    broker.stop();
    broker.resume();
    assert_eq!(client.admin().list_topics().await.unwrap().len(), 1);

    let plain = Client::builder().bootstrap(broker.address()).build().unwrap();
    let anonymous = broker.client_builder().build().unwrap();
    for refused in [plain, anonymous, broker.client_as("admin", "wrong")] {
        let error = refused.admin().list_topics().await.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::AuthenticationFailed), "{error}");
    }
    assert!(!format!("{broker:?}").contains(broker.admin_password().unwrap()));
}

async fn publish(client: &Client, value: &str) {
    let producer = client.producer().build().await.unwrap();
    producer.send(Record::to("orders").value(value)).await.unwrap().await.unwrap();
}

#[tokio::test]
async fn cluster_continues_without_its_first_broker() {
    let mut cluster = TestCluster::start(3);
    cluster.stop(BrokerId::new(1));
    assert!(TcpStream::connect(cluster.broker(BrokerId::new(1)).address()).is_err());
    let client = cluster.client();
    client.admin().create_topic(NewTopic::new("orders").replication_factor(2)).await.unwrap();
    publish(&client, "during").await;
    assert_eq!(read_orders(&client).await, ["during"]);

    cluster.resume();
    let brokers = client.admin().describe_cluster().await.unwrap().brokers;
    let online = brokers.iter().filter(|broker| !broker.is_fenced).map(|broker| broker.id);
    assert_eq!(online.collect::<Vec<_>>(), cluster.ids());
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn records_survive_an_outage_of_all_brokers() {
    let mut cluster = TestCluster::start(3);
    let client = cluster.client();
    let bootstrap = cluster.bootstrap();
    client.admin().create_topic(NewTopic::new("orders")).await.unwrap();
    publish(&client, "before").await;
    for id in cluster.ids() {
        cluster.stop(id);
    }
    cluster.resume();
    assert_eq!(cluster.bootstrap(), bootstrap);
    publish(&client, "after").await;
    assert_eq!(read_orders(&client).await, ["before", "after"]);
}

#[tokio::test]
async fn small_clusters_start_with_their_settings() {
    for brokers in [1, 2] {
        // The second setting replaces a default of `TestCluster`.
        let settings = ["default_partitions=4", "groups.offsets_partitions=1"];
        let cluster = TestCluster::start_with(brokers, &settings);
        let admin = cluster.client().admin();
        admin.create_topic(NewTopic::new("orders")).await.unwrap();
        let partitions = admin.describe_topic("orders").await.unwrap().partitions;
        assert_eq!((partitions.len(), partitions[0].replicas.len()), (4, brokers));
    }
}

#[test]
#[should_panic(expected = "a cluster needs at least one broker")]
fn empty_cluster_is_refused() {
    TestCluster::start(0);
}

#[test]
#[should_panic(expected = "there is no broker 0; the ids are 1 to 1")]
fn unknown_broker_is_named() {
    TestCluster::start(1).stop(BrokerId::new(0));
}

#[test]
#[cfg(target_os = "linux")]
fn stopped_broker_keeps_its_port() {
    let mut broker = TestBroker::start();
    broker.stop();
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    let error = socket.bind(broker.address().parse().unwrap()).unwrap_err();
    assert_eq!(error.kind(), std::io::ErrorKind::AddrInUse);
}
