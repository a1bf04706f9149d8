//! Invalid bytes: the broker responds or closes the connection, and continues to serve others.

use bytes::Bytes;
use fastrand::Rng;
use thalweg_harness::mutate;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::{ErrorCode, request_frame};
use thalweg_test::internal::one_broker::{Fixture, within};

use crate::kafka::client::KafkaClient;
use crate::kafka::data::batch;

/// One message of each API, direction and version, as Kafka's own classes encode it.
const MESSAGES: &str = include_str!("../../../protocol/tests/golden/kafka/messages.txt");

/// How often each request is sent, each time with other changes.
const ROUNDS: usize = 20;

/// The correlation id of a valid request behind an invalid one.
const SENTINEL: i32 = 0x5e47_14e1;

/// Requests without their length.
fn requests() -> Vec<Vec<u8>> {
    let request = |line: &str| {
        let [_, "request", _, hex] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
        let byte = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        Some((0..hex.len()).step_by(2).map(byte).collect())
    };
    MESSAGES.lines().filter_map(request).collect()
}

#[tokio::test]
async fn broker_survives_altered_requests() {
    let mut fixture = Fixture::start();
    let requests = requests();
    let mut rng = Rng::with_seed(7);
    let mut answered = 0;
    let mut closed = 0;
    for _ in 0..ROUNDS {
        for request in &requests {
            let mut altered = request.clone();
            mutate(&mut rng, &mut altered, &requests);
            let length = u32::try_from(altered.len()).unwrap().to_be_bytes();
            let sentinel = request_frame(0, SENTINEL, None, &ApiVersionsRequest::default());
            let sent = [&length[..], &altered, &sentinel.concat()].concat();
            let mut client = KafkaClient::connect(&fixture).await;
            client.send_bytes(&vec![sent.into()]).await;
            // The response to the valid request comes last. It ends long polls, too.
            let is_last = |frame: &Bytes| frame.starts_with(&SENTINEL.to_be_bytes());
            let mut last = within(client.frame()).await;
            while last.as_ref().is_some_and(|frame| !is_last(frame)) {
                last = within(client.frame()).await;
            }
            if last.is_some() { answered += 1 } else { closed += 1 }
        }
    }
    assert!(answered > 100 && closed > 100, "{answered} were answered, {closed} closed");
    let produced = KafkaClient::connect(&fixture).await.produce(7, "after", batch(&["v"])).await;
    assert_eq!(produced.error_code, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    let metrics = metrics(&fixture).await;
    assert!(metrics.contains("\nthalweg_task_panics_total 0\n"), "{metrics}");
    assert!(fixture.stop(), "the broker stops cleanly");
}

pub async fn metrics(fixture: &Fixture) -> String {
    fixture.get("/metrics").await.1
}
