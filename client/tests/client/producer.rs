//! Tests all guarantees of a producer except order: routing, batching, limits, deadlines, shutdown.
//!
//! How: one behavior per test, against a fake broker on loopback that can be delayed, killed and
//! restarted.

use std::sync::Arc;
use std::time::Duration;

use thalweg_client::{
    Acks, AdminError, CallError, Client, ConfigError, DeliveryError, ErrorCode, Offset,
    PasswordMechanism, Record, SendError, StartAt, TimestampMs, Tls,
};
use thalweg_harness::until;
use thalweg_protocol::batch::Batch;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::support::{FakeCluster, Faults, ProduceFault};

const MS: Duration = Duration::from_millis(1);

/// The time limit of every wait.
const LIMIT: Duration = Duration::from_secs(20);

/// Delays responses to produce requests until permits are added.
fn hold(cluster: &FakeCluster) -> Arc<Semaphore> {
    let gate = Arc::new(Semaphore::new(0));
    cluster.state().produce_gate = Some(gate.clone());
    gate
}

fn requests(cluster: &FakeCluster) -> usize {
    cluster.state().produce_requests.len()
}

#[tokio::test]
async fn record_arrives_unchanged() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().build().await.unwrap();
    let record = Record::to("events")
        .key("k")
        .value(b"v")
        .header("h", b"x")
        .header_null("h")
        .timestamp(TimestampMs::new(1234));
    let delivered = producer.send(record).await.unwrap().await.unwrap();
    assert_eq!((delivered.partition.get(), delivered.offset), (0, Offset::ZERO));
    let stored = cluster.state().topics["events"].partitions[0].batches[0].clone();
    let batch = Batch::decode(&stored).unwrap();
    let records = batch.records().unwrap();
    let record = records.iter().next().unwrap().unwrap();
    assert_eq!(record.timestamp, TimestampMs::new(1234));
    assert_eq!((record.key, record.value), (Some(&b"k"[..]), Some(&b"v"[..])));
    let headers: Vec<_> = record.headers.iter().map(|h| (h.key.to_vec(), h.value)).collect();
    assert_eq!(headers, [(b"h".to_vec(), Some(&b"x"[..])), (b"h".to_vec(), None)]);
}

#[tokio::test]
async fn keys_go_where_kafka_java_client_sends_them() {
    let cluster = FakeCluster::start(2).await;
    cluster.create("events", 7);
    let producer = cluster.client().producer().build().await.unwrap();
    // Murmur2 hashes from Kafka's Java client.
    for (key, hash) in [("21", -973_932_308_i32), ("foobar", -790_332_482), ("abc", 479_470_107)] {
        let record = Record::to("events").key(key).value(key);
        let delivered = producer.send(record).await.unwrap().await.unwrap();
        assert_eq!(delivered.partition.get(), (hash & 0x7fff_ffff) % 7, "{key}");
    }
}

#[tokio::test]
async fn send_all_keeps_order_in_each_partition() {
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", 3);
    let producer = cluster.client().producer().batch_bytes(2048).build().await.unwrap();
    let values: Vec<String> = (0..2000).map(|number| format!("{number:04}")).collect();
    // Consecutive equal keys, single keys, and records without a key.
    let keys = [Some("a"), Some("a"), Some("b"), None, Some("c"), None, None];
    let keyed = || values.iter().zip(keys.iter().cycle());
    let receipts = producer
        .send_all(keyed().map(|(value, key)| {
            let record = Record::to("events").value(value);
            match key {
                Some(key) => record.key(*key),
                None => record,
            }
        }))
        .await
        .unwrap();
    assert_eq!(receipts.records(), 2000);
    receipts.await.unwrap();
    let mut stored = 0;
    for partition in &cluster.state().topics["events"].partitions {
        let mut last = None;
        for batch in &partition.batches {
            for record in &Batch::decode(batch).unwrap().records().unwrap() {
                let value = String::from_utf8(record.unwrap().value.unwrap().to_vec()).unwrap();
                assert!(last.as_ref() < Some(&value), "{value} after {last:?}");
                last = Some(value);
                stored += 1;
            }
        }
    }
    assert_eq!(stored, 2000);
}

#[tokio::test]
async fn send_all_error_concerns_first_refused_record() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().batch_bytes(2048).build().await.unwrap();
    let large = "x".repeat(4096);
    let values = ["first", large.as_str(), "never"];
    let sent = producer.send_all(values.map(|value| Record::to("events").value(value))).await;
    let refusal = sent.unwrap_err();
    assert!(matches!(*refusal.error, SendError::RecordTooLarge { .. }), "{refusal:?}");
    assert!(refusal.to_string().contains("raise record_bytes_max"), "{refusal}");
    assert_eq!((refusal.index, refusal.receipts.records(), refusal.is_temporary()), (1, 1, false));
    refusal.receipts.await.unwrap();
    let stored = cluster.state().topics["events"].partitions[0].batches.clone();
    let batch = Batch::decode(&stored[0]).unwrap();
    assert_eq!((stored.len(), batch.records().unwrap().iter().count()), (1, 1));
}

#[tokio::test]
async fn send_all_borrows_records_in_spawned_task() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().build().await.unwrap();
    let task = tokio::spawn(async move {
        let values = ["a".to_owned(), "b".to_owned()];
        let records = values.iter().map(|value| Record::to("events").value(value));
        producer.send_all(records).await?.await
    });
    task.await.unwrap().unwrap();
    assert_eq!(cluster.values("events", 0), [b"a", b"b"]);
}

#[tokio::test]
async fn copy_keeps_missing_key_and_all_headers() {
    let cluster = FakeCluster::start_with_events().await;
    cluster.create("late", 1);
    let client = cluster.client();
    let producer = client.producer().build().await.unwrap();
    let first_of = async |topic: &str| {
        let consumer = client.consumer().topic(topic, StartAt::Earliest);
        consumer.build().await.unwrap().next().await.unwrap().unwrap()
    };
    let record = Record::to("events").value("v").header("h", "1").header_null("h");
    producer.send(record).await.unwrap().await.unwrap();
    let original = first_of("events").await;
    producer.send(Record::copy_of(&original).to("late")).await.unwrap().await.unwrap();
    let copy = first_of("late").await;
    assert_eq!((copy.key, copy.value, copy.headers.len()), (None, original.value, 2));
    assert_eq!(copy.headers, original.headers);
}

#[tokio::test]
async fn builders_refuse_options_without_effect() {
    let ignored = |error: ConfigError| match error {
        ConfigError::Ignored { option, .. } => option,
        other => panic!("{other}"),
    };
    let client = || Client::builder().bootstrap("127.0.0.1:1");
    for (builder, option) in [
        (client().mechanism(PasswordMechanism::Plain), "mechanism"),
        (client().retry_backoff(9 * MS, MS), "retry_backoff"),
        (client().tls(Tls::new().key_password_file("password")), "key_password_file"),
    ] {
        assert_eq!(ignored(builder.build().unwrap_err()), option);
    }
    let producer = || client().build().unwrap().producer();
    for (builder, option) in [
        (producer().transaction_timeout(LIMIT), "transaction_timeout"),
        (producer().record_bytes_max(4096), "record_bytes_max"),
        (producer().acks(Acks::None).storage_full_timeout(MS), "storage_full_timeout"),
        (producer().delivery_timeout(MS).storage_full_timeout(LIMIT), "storage_full_timeout"),
    ] {
        let Err(SendError::Config(error)) = builder.build().await else { panic!("{option}") };
        assert_eq!(ignored(error), option);
    }
}

#[tokio::test]
async fn records_without_key_fill_batch_then_switch_partition() {
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", 4);
    let producer = cluster.client().producer().batch_bytes(2048).build().await.unwrap();
    for _ in 0..1000 {
        drop(producer.send(Record::to("events").value(&[7; 100])).await.unwrap());
    }
    producer.flush().await.unwrap();
    let counts: Vec<_> = (0..4).map(|index| cluster.values("events", index).len()).collect();
    assert_eq!(counts.iter().sum::<usize>(), 1000);
    assert!(counts.iter().all(|count| *count > 100), "{counts:?}");
    assert!(requests(&cluster) < 250, "records are sent in batches");
}

#[tokio::test]
async fn single_record_is_sent_at_once_and_later_ones_batched() {
    let cluster = FakeCluster::start_with_events().await;
    let gate = hold(&cluster);
    let producer = cluster.client().producer().build().await.unwrap();
    let first = producer.send(Record::to("events").value("first")).await.unwrap();
    until("the first request", || requests(&cluster) == 1).await;
    let begun = tokio::time::Instant::now();
    for _ in 0..50 {
        drop(producer.send(Record::to("events").value("more")).await.unwrap());
        for _ in 0..5 {
            tokio::task::yield_now().await;
        }
    }
    // One request for each 5 ms of the default linger time; none yet on a fast machine.
    let lingers = usize::try_from(begun.elapsed().as_millis() / 5).unwrap();
    assert!(requests(&cluster) <= 1 + lingers, "{} in {lingers} lingers", requests(&cluster));
    gate.add_permits(100);
    producer.flush().await.unwrap();
    assert_eq!(first.await.unwrap().offset, Offset::ZERO);
    assert_eq!(cluster.state().produce_requests[0], [(0, 1)]);
    assert_eq!(cluster.values("events", 0).len(), 51);
}

#[tokio::test]
async fn linger_collects_records_into_one_batch() {
    let cluster = FakeCluster::start_with_events().await;
    let builder = cluster.client().producer().linger(Duration::from_mins(1));
    let producer = builder.build().await.unwrap();
    let mut last = None;
    for _ in 0..30 {
        last = Some(producer.send(Record::to("events").value("v")).await.unwrap());
        tokio::task::yield_now().await;
    }
    producer.flush().await.unwrap();
    assert_eq!(last.unwrap().await.unwrap().offset.get(), 29);
    assert_eq!(cluster.state().produce_requests, [vec![(0, 30)]]);
}

#[tokio::test]
async fn batch_is_sent_after_linger_time() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().linger(20 * MS).build().await.unwrap();
    let begun = tokio::time::Instant::now();
    let receipt = producer.send(Record::to("events").value("v")).await.unwrap();
    let delivered = timeout(LIMIT, receipt).await.expect("sent without a flush").unwrap();
    assert_eq!(delivered.offset, Offset::ZERO);
    assert!(begun.elapsed() >= 20 * MS, "sent too early");
}

#[tokio::test]
async fn request_carries_batches_of_several_partitions() {
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", 3);
    let builder = cluster.client().producer().linger(Duration::from_mins(1));
    let producer = builder.build().await.unwrap();
    for partition in 0..3 {
        let record = Record::to("events").partition(partition).value("v");
        drop(producer.send(record).await.unwrap());
    }
    producer.flush().await.unwrap();
    assert_eq!(cluster.state().produce_requests, [vec![(0, 1), (1, 1), (2, 1)]]);
}

#[tokio::test]
async fn at_most_five_batches_of_partition_are_in_flight() {
    let cluster = FakeCluster::start_with_events().await;
    let gate = hold(&cluster);
    let builder = cluster.client().producer().batch_bytes(1024).linger(Duration::ZERO);
    let producer = builder.build().await.unwrap();
    for _ in 0..100 {
        drop(producer.send(Record::to("events").value(&[7; 200])).await.unwrap());
        tokio::task::yield_now().await;
    }
    until("five requests", || requests(&cluster) == 5).await;
    for _ in 0..200 {
        tokio::task::yield_now().await;
    }
    assert_eq!(requests(&cluster), 5);
    gate.add_permits(1000);
    producer.flush().await.unwrap();
    assert_eq!(cluster.values("events", 0).len(), 100);
}

/// Regression: the connection refused requests above the broker's limit. The refused producers
/// paused while the others took every free place, until their records failed without an attempt.
#[tokio::test]
async fn producers_of_one_client_take_turns() {
    let cluster = FakeCluster::start_with_events().await;
    cluster.state().requests_in_flight_max = 8;
    let gate = hold(&cluster);
    let client = cluster.client();
    let mut producers = Vec::new();
    for number in 0..4 {
        let producer = client.producer().batch_bytes(1024).build().await.unwrap();
        for _ in 0..4 {
            drop(producer.send(Record::to("events").value(&[number; 600])).await.unwrap());
        }
        until("four requests of the producer", || producer.stats().in_flight == 4).await;
        producers.push(producer);
    }
    for limit in 8..=16 {
        until("the next request", || requests(&cluster) >= limit).await;
        assert_eq!(requests(&cluster), limit, "the broker's limit is kept");
        gate.add_permits(1);
    }
    gate.add_permits(16);
    for producer in &producers {
        producer.flush().await.unwrap();
        assert_eq!(producer.stats().retries, 0);
    }
    let senders: Vec<u8> = cluster.values("events", 0).iter().map(|value| value[0]).collect();
    assert_eq!(senders, [[0_u8; 4], [1; 4], [2; 4], [3; 4]].concat());
}

#[tokio::test]
async fn send_waits_at_memory_limit() {
    let cluster = FakeCluster::start_with_events().await;
    let gate = hold(&cluster);
    let builder = cluster.client().producer().batch_bytes(4096);
    let builder = builder.memory_bytes_max(16 * 1024).send_timeout(1000 * MS);
    let producer = builder.build().await.unwrap();
    let mut taken = 0;
    let full = loop {
        match producer.send(Record::to("events").value(&[7; 1000])).await {
            Ok(_) => taken += 1,
            Err(error) => break error,
        }
        assert!(producer.memory_bytes() <= 16 * 1024);
        assert!(taken < 20, "the memory limit is never reached");
    };
    assert!(matches!(full, SendError::MemoryFull { memory_bytes_max: 16_384, .. }), "{full}");
    assert!(taken > 8, "{taken}");
    let waiting = tokio::spawn(async move {
        let receipt = loop {
            match producer.send(Record::to("events").value("last")).await {
                Ok(receipt) => break receipt,
                Err(SendError::MemoryFull { .. }) => {}
                Err(error) => panic!("{error}"),
            }
        };
        receipt.await
    });
    gate.add_permits(1000);
    assert_eq!(waiting.await.unwrap().unwrap().offset.get(), taken);
}

#[tokio::test]
async fn killed_broker_loses_and_reorders_nothing() {
    const RECORDS: usize = 300_000;
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", 3);
    let producer = cluster.client().producer().build().await.unwrap();
    let chaos = tokio::spawn({
        let cluster = cluster.clone();
        async move {
            for stored in [1, RECORDS / 3, RECORDS / 2] {
                let total = || {
                    (0..3)
                        .map(|p| cluster.state().topics["events"].partitions[p].log_end)
                        .sum::<i64>()
                };
                until("progress", || total() >= i64::try_from(stored).unwrap()).await;
                cluster.kill(0);
                tokio::time::sleep(20 * MS).await;
                cluster.restart(0).await;
            }
        }
    });
    for number in 0..RECORDS {
        let key = (number % 50).to_string();
        let value = number.to_string();
        drop(producer.send(Record::to("events").key(&key).value(&value)).await.unwrap());
    }
    producer.close().await.unwrap();
    chaos.await.unwrap();
    let mut seen = vec![false; RECORDS];
    for partition in 0..3 {
        let mut last = None;
        for value in cluster.values("events", partition) {
            let number: usize = String::from_utf8(value).unwrap().parse().unwrap();
            assert!(last < Some(number), "{number} after {last:?}");
            assert!(!std::mem::replace(&mut seen[number], true), "{number} twice");
            last = Some(number);
        }
    }
    assert!(seen.into_iter().all(|seen| seen));
}

#[tokio::test]
async fn receipt_without_broker_ends_at_delivery_deadline() {
    let cluster = FakeCluster::start_with_events().await;
    // Deadlines are first checked after a second.
    let delivery_timeout = 1500 * MS;
    let builder = cluster.client().producer().delivery_timeout(delivery_timeout);
    let producer = builder.build().await.unwrap();
    producer.send(Record::to("events").value("a")).await.unwrap().await.unwrap();
    cluster.kill(0);
    let begun = tokio::time::Instant::now();
    let receipt = producer.send(Record::to("events").value("b")).await.unwrap();
    let error = timeout(LIMIT, receipt).await.expect("the deadline").unwrap_err();
    let is_unreachable =
        matches!(error, SendError::DeadlinePassed { last: DeliveryError::Call(_), .. });
    assert!(is_unreachable && error.is_temporary(), "{error:?}");
    assert!(matches!(producer.last_error(), Some(DeliveryError::Call(_))));
    assert!(begun.elapsed() >= delivery_timeout, "given up early");
    let flushed = producer.flush().await.unwrap_err();
    assert_eq!((flushed.records_failed, flushed.batches_failed), (1, 1));
    assert!(producer.flush().await.is_ok(), "reported once");
}

#[tokio::test]
async fn missing_response_ends_as_maybe_stored() {
    let cluster = FakeCluster::start_with_events().await;
    let _gate = hold(&cluster);
    let builder = cluster.client().producer().delivery_timeout(1000 * MS);
    let producer = builder.build().await.unwrap();
    let receipt = producer.send(Record::to("events").value("a")).await.unwrap();
    let error = timeout(LIMIT, receipt).await.expect("the deadline").unwrap_err();
    assert!(error.maybe_stored(), "{error}");
    assert_eq!(cluster.values("events", 0).len(), 1, "it is stored");
}

#[tokio::test]
async fn close_delivers_everything_and_refuses_records() {
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", 2);
    let producer = cluster.client().producer().build().await.unwrap();
    let clone = producer.clone();
    for _ in 0..100 {
        drop(producer.send(Record::to("events").value("v")).await.unwrap());
    }
    producer.close().await.unwrap();
    let stored = cluster.values("events", 0).len() + cluster.values("events", 1).len();
    assert_eq!(stored, 100);
    let refused = clone.send(Record::to("events").value("v")).await;
    assert!(matches!(refused, Err(SendError::Closed)));
}

#[tokio::test]
async fn discarding_producer_resolves_receipts_and_ends_tasks() {
    let cluster = FakeCluster::start_with_events().await;
    let _gate = hold(&cluster);
    let tasks = || tokio::runtime::Handle::current().metrics().num_alive_tasks();
    let before = tasks();
    let client = cluster.client();
    // One batch at a time: the second one waits for the response to the first.
    let producer = client.producer().in_flight_max(1).discard_on_drop().build().await.unwrap();
    let in_flight = producer.send(Record::to("events").value("a")).await.unwrap();
    until("the request", || requests(&cluster) == 1).await;
    let waiting = producer.send(Record::to("events").value("b")).await.unwrap();
    drop((producer, client));
    let error = in_flight.await.unwrap_err();
    assert!(matches!(error, SendError::OutcomeUnknown { .. }), "{error}");
    assert!(matches!(waiting.await, Err(SendError::Closed)));
    until("all connections end", || cluster.connections() == 0).await;
    // One task of the fake broker keeps the delayed response.
    until("all tasks end", || tasks() <= before + 1).await;
}

#[tokio::test]
async fn unknown_topics_and_partitions_are_named_in_errors() {
    let cluster = FakeCluster::start(1).await;
    cluster.create("events", 2);
    let producer = cluster.client().producer().build().await.unwrap();
    let error = producer.send(Record::to("nothing").value("v")).await.unwrap_err();
    assert!(matches!(&error, SendError::UnknownTopic { topic } if topic == "nothing"), "{error}");
    let record = Record::to("events").partition(2).value("v");
    let error = producer.send(record.clone()).await.unwrap_err();
    assert!(matches!(error, SendError::UnknownPartition { partitions: 2, .. }), "{error}");
    let error = producer.send(Record::to("a/b").value("v")).await.unwrap_err();
    assert!(matches!(error, SendError::Config(_)), "{error}");
    let admin = cluster.client().admin();
    admin.alter_topic(thalweg_client::AlterTopic::new("events").partitions(3)).await.unwrap();
    let delivered = producer.send(record).await.unwrap().await.unwrap();
    assert_eq!(delivered.partition.get(), 2, "added partitions are found");
}

#[tokio::test]
async fn oversized_record_is_refused_before_sending() {
    let cluster = FakeCluster::start_with_events().await;
    let builder = cluster.client().producer().batch_bytes(1024);
    let producer = builder.build().await.unwrap();
    drop(producer.send(Record::to("events").value(&[7; 800])).await.unwrap());
    let error = producer.send(Record::to("events").value(&[7; 1000])).await.unwrap_err();
    assert!(matches!(error, SendError::RecordTooLarge { bytes_max: 1024, .. }), "{error}");
    producer.flush().await.unwrap();
}

#[tokio::test]
async fn refused_batch_does_not_affect_later_ones() {
    let cluster = FakeCluster::start_with_events().await;
    let builder = cluster.client().producer().batch_bytes(1024).linger(Duration::ZERO);
    let producer = builder.build().await.unwrap();
    producer.send(Record::to("events").value("first")).await.unwrap().await.unwrap();
    cluster.state().faults = Faults::script([Some(ProduceFault::Invalid)]);
    let mut receipts = Vec::new();
    for number in 0..4_u8 {
        let value = [number; 800];
        receipts.push(producer.send(Record::to("events").value(&value)).await.unwrap());
    }
    let flushed = producer.flush().await.unwrap_err();
    assert_eq!(flushed.records_failed, 1);
    assert_eq!(receipts.remove(0).await.unwrap_err().code(), Some(ErrorCode::InvalidRecord));
    for (receipt, offset) in receipts.into_iter().zip(1..) {
        assert_eq!(receipt.await.unwrap().offset.get(), offset);
    }
    let epochs = cluster.state().topics["events"].partitions[0].producer_epochs();
    assert_eq!(epochs, [1], "sequences restart under a new epoch");
}

#[tokio::test]
async fn forgotten_producer_gets_new_epoch() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().build().await.unwrap();
    for number in 0..3 {
        if number == 2 {
            cluster.state().faults = Faults::script([Some(ProduceFault::Forgotten)]);
        }
        let receipt = producer.send(Record::to("events").value("v")).await.unwrap();
        assert_eq!(receipt.await.unwrap().offset.get(), number);
    }
    assert_eq!(cluster.state().init_requests, 2);
}

#[tokio::test]
async fn unknown_producer_id_is_replaced() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().build().await.unwrap();
    producer.send(Record::to("events").value("v")).await.unwrap().await.unwrap();
    // Simulate a cluster without its data: it knows neither the producer nor its id.
    cluster.state().next_producer = 0;
    cluster.state().faults = Faults::script([Some(ProduceFault::Forgotten)]);
    let receipt = producer.send(Record::to("events").value("v")).await.unwrap();
    assert_eq!(receipt.await.unwrap().offset.get(), 1);
    let state = cluster.state();
    assert_eq!((state.init_requests, state.next_producer), (3, 1));
}

#[tokio::test]
async fn stats_count_deliveries_and_retries() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().build().await.unwrap();
    assert_eq!(producer.stats(), thalweg_client::ProducerStats::default());
    // The first attempt is refused temporarily, so that the batch is sent twice and stored once.
    cluster.state().faults = Faults::script([Some(ProduceFault::Overloaded)]);
    for _ in 0..3 {
        producer.send(Record::to("events").value("v")).await.unwrap().await.unwrap();
    }
    producer.flush().await.unwrap();
    let stats = producer.stats();
    assert_eq!((stats.records, stats.batches, stats.retries), (3, 3, 1));
    assert_eq!((stats.in_flight, stats.buffered_bytes), (0, 0));
    assert!(stats.bytes > 3 * 61, "{stats:?}");
}

#[tokio::test]
async fn weaker_acks_send_no_sequences() {
    let cluster = FakeCluster::start_with_events().await;
    for (acks, offset) in [(Acks::Leader, 0), (Acks::None, -1)] {
        let producer = cluster.client().producer().acks(acks).build().await.unwrap();
        let receipt = producer.send(Record::to("events").value("v")).await.unwrap();
        assert_eq!(receipt.await.unwrap().offset.get(), offset);
        producer.close().await.unwrap();
    }
    until("both are stored", || cluster.values("events", 0).len() == 2).await;
    assert_eq!(cluster.state().init_requests, 0);
    let both = cluster.client().producer().acks(Acks::Leader).idempotence(true);
    assert!(matches!(both.build().await, Err(SendError::Config(_))));
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn records_for_deleted_topic_fail_with_its_name() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = cluster.client().producer().build().await.unwrap();
    producer.send(Record::to("events").value("v")).await.unwrap().await.unwrap();
    cluster.client().admin().delete_topic("events").await.unwrap();
    let receipt = producer.send(Record::to("events").value("v")).await.unwrap();
    let error = receipt.await.unwrap_err();
    assert!(matches!(error, SendError::UnknownTopic { .. }), "{error}");
    let error = producer.send(Record::to("events").value("v")).await.unwrap_err();
    assert!(matches!(error, SendError::UnknownTopic { .. }), "reported at once now: {error}");
    cluster.create("events", 1);
    let receipt = producer.send(Record::to("events").value("anew")).await.unwrap();
    assert_eq!(receipt.await.unwrap().offset, Offset::ZERO, "the recreated topic accepts records");
}

#[tokio::test]
async fn repeatedly_failing_broker_is_paused() {
    let cluster = FakeCluster::start(1).await;
    cluster.kill(0);
    until("refusing connections", || std::net::TcpStream::connect(cluster.address(0)).is_err())
        .await;
    let client = Client::builder()
        .bootstrap(cluster.address(0))
        .retry_backoff(MS, 5 * MS)
        .breaker(3, Duration::from_mins(1))
        .api_timeout(1000 * MS)
        .build()
        .unwrap();
    let error = client.admin().list_topics().await.unwrap_err();
    let AdminError::Unreachable { last, attempts, .. } = &error else {
        panic!("{error}");
    };
    assert!(matches!(last, CallError::Resting { failures: 3, .. }), "{error}");
    assert!(*attempts > 3, "{error}");
}
