//! Replays what real clients sent to a real Kafka, and compares our responses with Kafka's, field
//! by field.
//!
//! `make kafka-record` has written the transcripts in `tests/golden/kafka`. Each is replayed to a
//! broker of its own, in the recorded order of requests and responses. The responses may only
//! differ as `replay/differences.txt` says, and every difference in that list has to occur.

mod allowed;
mod compare;
mod counterparts;
mod exchange;
mod transcript;
mod value;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::Path;

use futures_util::future::join_all;
use thalweg_broker::base::{Clock, SystemClock};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_test::internal::one_broker::{PATIENCE, within};
use tokio::time::Instant;

use self::counterparts::Counterparts;
use self::exchange::Exchange;
use self::transcript::{Step, Transcript};
use self::value::Value;
use crate::kafka::client::KafkaClient;
use crate::kafka::groups;

#[tokio::test]
async fn recorded_clients_get_kafkas_responses() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/kafka");
    let paths = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let transcripts: Vec<_> = paths.map(|path| Transcript::read(&path)).collect();
    let replays = join_all(transcripts.iter().map(replay)).await;

    let mut found = BTreeMap::<String, BTreeSet<&str>>::new();
    for (transcript, differences) in transcripts.iter().zip(replays) {
        for difference in differences {
            found.entry(difference).or_default().insert(&transcript.client);
        }
    }
    let allowed = allowed::patterns();
    let mut faults = Vec::new();
    for (difference, clients) in &found {
        if !allowed.iter().any(|pattern| allowed::matches(pattern, difference)) {
            faults.push(format!("{difference}    {clients:?}"));
        }
    }
    for pattern in &allowed {
        if !found.keys().any(|difference| allowed::matches(pattern, difference)) {
            faults.push(format!("{pattern}: no longer occurs, so remove it from the list"));
        }
    }
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

/// Sends a client's requests to a new broker, and returns how the responses differ from Kafka's.
async fn replay(transcript: &Transcript) -> Vec<String> {
    let fixture = groups::start_without_topics(|_| {}).await;
    let mut first = KafkaClient::connect(&fixture).await;
    let served = first.call(0, &ApiVersionsRequest::default()).await.api_keys;
    let elapsed_ms = SystemClock::new().wall().get() - transcript.recorded_ms;
    let mut known = Counterparts::new(elapsed_ms);
    let mut connections = HashMap::new();
    let mut differences = Vec::new();
    for step in &transcript.steps {
        match step {
            Step::Send(place) => {
                let exchange = &transcript.exchanges[*place];
                if !exchange.is_served(&served) {
                    differences.push(format!("{}: not served", exchange.title()));
                    continue;
                }
                let connection = match connections.entry(exchange.connection) {
                    Entry::Occupied(connection) => connection.into_mut(),
                    Entry::Vacant(place) => place.insert(KafkaClient::connect(&fixture).await),
                };
                connection.send_bytes(&exchange.request_with(&known)).await;
            }
            Step::Receive(place) => {
                let exchange = &transcript.exchanges[*place];
                if !exchange.is_served(&served) {
                    continue;
                }
                let connection = connections.get_mut(&exchange.connection).unwrap();
                let title = exchange.title();
                let kafkas = exchange.decode(exchange.response.as_ref().unwrap());
                let mut ours = receive(exchange, connection).await;
                // The request that causes the rebalance may still be on its way. Members repeat
                // heartbeats, too.
                let rebalances = error_code(&kafkas) == Some(ErrorCode::REBALANCE_IN_PROGRESS);
                let deadline = Instant::now() + PATIENCE;
                while rebalances && error_code(&ours) == Some(ErrorCode::NONE) {
                    assert!(Instant::now() < deadline, "no rebalance after {title}");
                    connection.send_bytes(&exchange.request_with(&known)).await;
                    ours = receive(exchange, connection).await;
                }
                let found = compare::differences(&kafkas, &ours, &mut known);
                differences.extend(found.into_iter().map(|found| format!("{title} {found}")));
            }
            Step::Close { connection } => drop(connections.remove(connection)),
        }
    }
    differences
}

async fn receive(exchange: &Exchange, connection: &mut KafkaClient) -> Value {
    let frame = within(connection.frame()).await;
    exchange.decode(&frame.expect("the broker has closed the connection"))
}

fn error_code(response: &Value) -> Option<ErrorCode> {
    let Some(Value::Number(code)) = response.get("error_code") else { return None };
    i16::try_from(*code).ok().map(ErrorCode::new)
}
