//! Tests that `thalweg-test` can run the built program instead of a broker in the test's process.

use thalweg_client::{NewTopic, Record};
use thalweg_harness::thalweg;
use thalweg_test::TestBroker;

#[tokio::test]
async fn program_keeps_address_and_data_across_a_stop() {
    let mut broker = TestBroker::start_program(thalweg().get_program(), &["drain_ms_max=50ms"]);
    let client = broker.client();
    client.admin().create_topic(NewTopic::new("orders").partitions(1)).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    producer.send(Record::to("orders").value("before")).await.unwrap().await.unwrap();

    broker.stop();
    assert!(std::net::TcpStream::connect(broker.address()).is_err());
    broker.resume();
    let receipt = producer.send(Record::to("orders").value("after")).await.unwrap();
    assert_eq!(receipt.await.unwrap().offset.get(), 1);
}

#[test]
#[should_panic(expected = "no_such_setting")]
fn failed_start_of_the_program_shows_its_reason() {
    TestBroker::start_program(thalweg().get_program(), &["no_such_setting=1"]);
}
