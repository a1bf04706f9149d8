//! Altered requests in Kafka's protocol, while a well-behaved client is running. The broker must
//! respond to each one or close its connection.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use fastrand::Rng;
use thalweg_harness::observe::Watch;
use thalweg_harness::raw::BlockingConnection;
use thalweg_harness::{Broker, mutate, number, runtime, say};
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::kafka::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use thalweg_protocol::kafka::{Request, request_frame};

use super::GROWTH_KIB_MAX;
use super::attacker::SETTINGS;
use super::good::{self, TARGET, TOPIC};
use crate::load::topic::Topic;

/// One message of each API, direction and version, as Kafka's own classes encode it.
const MESSAGES: &str = include_str!("../../../protocol/tests/golden/kafka/messages.txt");

/// The default, which `N` multiplies: `N=10` sends 300,000. `FUZZ_SECONDS` replaces it.
const FRAMES: u64 = 30_000;

/// Enough that the requests that wait, such as fetches and joins, do not determine the time.
const CLIENTS: u64 = 16;

/// The correlation id of the valid request behind each altered one.
const SENTINEL: i32 = 0x5e47_14e1;

/// Longer than the broker needs for any request here that does not wait for other members of a
/// group.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// When to stop.
#[derive(Clone, Copy)]
struct Goal {
    frames: u64,
    until: Option<Instant>,
}

#[derive(Debug, Default)]
struct Counts {
    frames: AtomicU64,
    connections: AtomicU64,
    closed: AtomicU64,
    late: AtomicU64,
}

/// A request without its length.
fn encoded<R: Request>(version: i16, request: &R) -> Vec<u8> {
    request_frame(version, 1, Some("hostile"), request).concat()[4..].to_vec()
}

/// Requests of every API in every version, and some with an existing topic.
fn requests() -> Vec<Vec<u8>> {
    let golden = |line: &str| {
        let [_, "request", _, hex] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
        let byte = |at: usize| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        Some((0..hex.len()).step_by(2).map(byte).collect())
    };
    let mut requests: Vec<Vec<u8>> = MESSAGES.lines().filter_map(golden).collect();
    let partition =
        ProducePartition { index: PartitionIndex::new(0), records: Some(good::batch()) };
    let topic = ProduceTopic {
        name: TARGET.to_owned(),
        partition_data: vec![partition],
        ..Default::default()
    };
    let produce = ProduceRequest {
        acks: 1,
        timeout_ms: 1_000,
        topic_data: vec![topic],
        ..Default::default()
    };
    let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
    let topic = FetchTopic { topic: TARGET.to_owned(), partitions, ..Default::default() };
    let fetch = FetchRequest { session_epoch: 0, topics: vec![topic], ..Default::default() };
    for version in [7, 9] {
        requests.extend(vec![encoded(version, &produce); 10]);
        requests.extend(vec![encoded(version + 3, &fetch); 10]);
    }
    requests
}

/// Changes a request. Half of the time only one byte, so that most requests get past the decoder.
fn alter(rng: &mut Rng, requests: &[Vec<u8>]) -> Vec<u8> {
    let mut request = rng.choice(requests).unwrap().clone();
    if rng.bool() {
        mutate(rng, &mut request, requests);
    } else {
        let place = rng.usize(4..request.len());
        request[place] ^= 1 << rng.u8(0..8);
    }
    request
}

/// Sends altered requests, the next one on a new connection if the broker has closed the last.
fn attack(address: &str, requests: &[Vec<u8>], counts: &Counts, goal: Goal, mut rng: Rng) {
    let sentinel = request_frame(0, SENTINEL, None, &ApiVersionsRequest::default()).concat();
    let mut connection: Option<BlockingConnection> = None;
    while counts.frames.load(Ordering::Relaxed) < goal.frames
        && goal.until.is_none_or(|until| Instant::now() < until)
    {
        let raw = connection.get_or_insert_with(|| {
            counts.connections.fetch_add(1, Ordering::Relaxed);
            let raw = BlockingConnection::connect(address).unwrap();
            raw.wait_at_most(ANSWER_MAX).unwrap();
            raw
        });
        let request = alter(&mut rng, requests);
        let length = u32::try_from(request.len()).unwrap().to_be_bytes();
        let bytes = [&length[..], &request, &sentinel].concat();
        // The broker may close the connection while the bytes are sent.
        drop(raw.send(&bytes));
        match is_answered(raw) {
            Ok(is_open) => {
                counts.frames.fetch_add(1, Ordering::Relaxed);
                if !is_open {
                    counts.closed.fetch_add(1, Ordering::Relaxed);
                    connection = None;
                }
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                counts.late.fetch_add(1, Ordering::Relaxed);
                connection = None;
            }
            Err(error) => panic!("{error}"),
        }
    }
}

/// Reads responses until that of the sentinel. Returns false if the broker closes the connection
/// instead.
fn is_answered(raw: &mut BlockingConnection) -> io::Result<bool> {
    while let Some(frame) = raw.frame()? {
        if frame.starts_with(&SENTINEL.to_be_bytes()) {
            return Ok(true);
        }
    }
    Ok(false)
}

#[test]
#[ignore = "slow: runs real processes"]
fn altered_kafka_requests_do_no_harm() {
    let temp = tempfile::tempdir().unwrap();
    let mut broker = Broker::start_set(&temp.path().join("data"), SETTINGS, &[]);
    let runtime = runtime();
    let client = good::client(&broker);
    runtime.block_on(async {
        good::create(&client, TOPIC, &[]).await;
        good::create(&client, TARGET, &[("retention.bytes", "10000000")]).await;
    });
    let mut published = Topic::new(TOPIC);
    let load = runtime.block_on(published.start_load(client.producer()));
    let requests = requests();
    let counts = Counts::default();
    let seed = number("SEED").unwrap_or(1);
    let before_kib = broker.anonymous_kib().unwrap();
    let watch = Watch::start(&broker);
    let began = Instant::now();
    let goal = match number("FUZZ_SECONDS") {
        Some(seconds) => {
            Goal { frames: u64::MAX, until: Some(began + Duration::from_secs(seconds)) }
        }
        None => Goal { frames: FRAMES * number("N").unwrap_or(1), until: None },
    };
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let rng = Rng::with_seed(seed + client);
            scope.spawn(|| attack(&broker.address, &requests, &counts, goal, rng));
        }
    });
    let took = began.elapsed();
    let largest_kib = watch.largest_kib();
    say(&format!(
        "HOSTILE to Kafka's protocol: {counts:?} in {took:.1?}; anonymous memory {before_kib} KiB before, {largest_kib} KiB at most"
    ));
    let acknowledged = runtime.block_on(load.finish()).counts.acknowledged;
    runtime.block_on(published.check(&client));
    assert!(acknowledged > 0, "vacuous: the well-behaved client published nothing");
    let [frames, closed, late] =
        [&counts.frames, &counts.closed, &counts.late].map(|count| count.load(Ordering::Relaxed));
    let answered = frames - closed;
    assert!(answered * 10 > frames && closed * 10 > frames, "vacuous: {counts:?}");
    // Altered joins may wait for other members of their group.
    assert!(late * 1_000 < frames, "{counts:?}");
    assert!(largest_kib < before_kib + GROWTH_KIB_MAX, "memory grew to {largest_kib} KiB");
    let panics = broker.metrics().sum("thalweg_task_panics_total", "");
    assert!(panics < 1.0, "a task has panicked");
    assert_eq!(broker.stop(), 0, "{}", broker.log());
}
