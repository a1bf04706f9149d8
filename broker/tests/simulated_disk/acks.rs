//! Which producers wait for a sync although they ask only for the leader's acknowledgement. The
//! disk completes no sync meanwhile, so a request that waits runs into its timeout.

use thalweg_client::{Acks, NewTopic, Record};
use thalweg_harness::Gate;
use thalweg_harness::raw::Connection;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::produce::ProduceRequest;

use crate::kafka::data::{batch, produce};
use crate::simulated_disk::machine::{BrokerOnDisk, TOPIC};

const REPLICATED: &str = "replicated";

/// A broker with a `synced` and a `replicated` topic, and the closed gate before its syncs.
fn start_without_syncs() -> (BrokerOnDisk, Gate) {
    let mut machine = BrokerOnDisk::start();
    let client = machine.client();
    let replicated = NewTopic::new(REPLICATED).partitions(1).config("durability", "replicated");
    machine.run(async { client.admin().create_topic(replicated).await }).unwrap();
    machine.create_topic(1, &[]);
    machine.publish(0, "before");
    let syncs = Gate::before("flusher", &machine.disk);
    syncs.close();
    (machine, syncs)
}

#[test]
fn kafka_acks_1_waits_for_the_sync_of_a_synced_topic() {
    let (machine, syncs) = start_without_syncs();
    let address = machine.broker().addresses()[0].to_string();
    let write = |version: i16, topics: &[&str], timeout_ms: i32| -> Vec<ErrorCode> {
        let batches: Vec<_> = topics.iter().map(|topic| (*topic, batch(&["v"]))).collect();
        let mut request = ProduceRequest { timeout_ms, ..produce(1, &batches) };
        let image = machine.broker().cluster().unwrap().1;
        for topic in &mut request.topic_data {
            topic.topic_id = image.topic_named(&topic.name).unwrap().id;
        }
        let call = async { Connection::connect(&address).await.kafka(version, &request).await };
        let topics = machine.run(call).responses;
        topics.iter().map(|topic| topic.partition_responses[0].error_code).collect()
    };
    let late = ErrorCode::REQUEST_TIMED_OUT;
    for version in 3..=13 {
        assert_eq!(write(version, &[TOPIC], 20), [late], "Produce {version}");
    }
    assert_eq!(write(9, &[REPLICATED], 30_000), [ErrorCode::NONE]);
    assert_eq!(write(9, &[REPLICATED, TOPIC], 20), [ErrorCode::NONE, late]);
    syncs.open();
    assert_eq!(write(9, &[TOPIC], 30_000), [ErrorCode::NONE]);
    assert_eq!(write(9, &[REPLICATED, TOPIC], 30_000), [ErrorCode::NONE; 2]);
}

#[test]
fn native_acks_leader_waits_for_no_sync() {
    let (machine, syncs) = start_without_syncs();
    let producer = machine.client().producer().acks(Acks::Leader).idempotence(false);
    let delivered = machine.run(async {
        let producer = producer.build().await.unwrap();
        producer.send(Record::to(TOPIC).value("after")).await.unwrap().await
    });
    assert_eq!(delivered.unwrap().offset.get(), 1);
    syncs.wait_for_sync();
}
