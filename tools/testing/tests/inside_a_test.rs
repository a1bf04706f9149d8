//! A test with a broker of its own, as users write them.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]

use thalweg_client::{Client, ErrorCode, NewTopic, Record, StartAt};
use thalweg_test::TestBroker;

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

    let orders = client.consumer().topic("orders", StartAt::Earliest).stop_at_end();
    let mut orders = orders.build().await.unwrap();
    let mut values = Vec::new();
    while let Some(order) = orders.next().await {
        values.push(order.unwrap().value.unwrap());
    }
    assert_eq!(values, ["before", "during"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn brokers_of_several_tests_know_nothing_of_each_other() {
    let (one, other) = (TestBroker::start(), TestBroker::start_with(&["default_partitions=3"]));
    one.client().admin().create_topic(NewTopic::new("orders")).await.unwrap();
    assert!(other.client().admin().list_topics().await.unwrap().is_empty());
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
