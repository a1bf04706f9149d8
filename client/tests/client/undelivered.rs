//! Proves that a producer loses no record silently: it delivers the record, or counts and logs it.
//!
//! How: drops the producer or its runtime, or lets the fake broker refuse batches, and then reads
//! the broker's log, the producer's figures and the warnings.

use std::sync::Arc;
use std::time::Duration;

use tempfile::NamedTempFile;
use thalweg_client::{Producer, Record, SendError};
use thalweg_harness::until;
use tokio::sync::Semaphore;
use tracing::Level;
use tracing::subscriber::DefaultGuard;

use crate::support::{FakeCluster, Faults, ProduceFault};

/// Collects the warnings of this thread.
struct Warnings {
    file: NamedTempFile,
    _subscriber: DefaultGuard,
}

impl Warnings {
    fn collect() -> Self {
        let file = NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_max_level(Level::WARN).with_ansi(false);
        let subscriber = subscriber.with_writer(file.reopen().unwrap()).finish();
        Self { file, _subscriber: tracing::subscriber::set_default(subscriber) }
    }

    fn lines(&self) -> Vec<String> {
        std::fs::read_to_string(self.file.path()).unwrap().lines().map(str::to_owned).collect()
    }
}

async fn send_unawaited(producer: &Producer, records: usize) {
    for _ in 0..records {
        drop(producer.send(Record::to("events").value("v")).await.unwrap());
    }
}

#[tokio::test]
async fn dropped_producer_delivers_and_then_ends() {
    let warnings = Warnings::collect();
    let cluster = FakeCluster::start_with_events().await;
    let builder = cluster.client().producer().linger(Duration::from_hours(1));
    let producer = builder.build().await.unwrap();
    send_unawaited(&producer, 999).await;
    let last = producer.send(Record::to("events").value("v")).await.unwrap();
    let metrics = producer.metrics();
    drop(producer);
    assert_eq!(last.await.unwrap().offset.get(), 999);
    until("the producer ends", || metrics.is_closed() && cluster.connections() == 0).await;
    assert_eq!((metrics.stats().records, metrics.stats().records_failed), (1000, 0));
    assert_eq!(warnings.lines(), [""; 0]);
}

#[tokio::test]
async fn dropped_producer_logs_what_misses_its_deadline() {
    let warnings = Warnings::collect();
    let cluster = FakeCluster::start_with_events().await;
    cluster.state().produce_gate = Some(Arc::new(Semaphore::new(0)));
    let builder = cluster.client().producer().delivery_timeout(Duration::from_millis(200));
    let producer = builder.build().await.unwrap();
    send_unawaited(&producer, 7).await;
    let metrics = producer.metrics();
    drop(producer);
    until("the producer ends", || metrics.is_closed()).await;
    assert_eq!(metrics.stats().records_failed, 7);
    let lines = warnings.lines();
    assert!(lines.iter().any(|line| line.contains("not delivered records=7")), "{lines:?}");
}

#[test]
fn end_of_runtime_logs_undelivered_records() {
    let warnings = Warnings::collect();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (_cluster, producer, last) = runtime.block_on(async {
        let cluster = FakeCluster::start_with_events().await;
        let builder = cluster.client().producer().linger(Duration::from_hours(1));
        let producer = builder.build().await.unwrap();
        send_unawaited(&producer, 2).await;
        let last = producer.send(Record::to("events").value("v")).await.unwrap();
        (cluster, producer, last)
    });
    drop(runtime);
    assert!(matches!(last.try_get(), Some(Err(SendError::Closed))), "{last:?}");
    assert_eq!(producer.stats().records_failed, 3);
    let lines = warnings.lines();
    assert!(matches!(&lines[..], [line] if line.contains("runtime ends records=3")), "{lines:?}");
}

#[tokio::test]
async fn refusals_are_counted_and_logged_without_flood() {
    let warnings = Warnings::collect();
    let cluster = FakeCluster::start_with_events().await;
    cluster.state().faults = Faults::script([Some(ProduceFault::Invalid); 20]);
    let producer = cluster.client().producer().build().await.unwrap();
    for _ in 0..20 {
        let receipt = producer.send(Record::to("events").value("v")).await.unwrap();
        assert!(!receipt.await.unwrap_err().is_temporary());
    }
    let metrics = producer.metrics();
    assert_eq!(metrics.stats().records_failed, 20);
    drop(producer);
    until("the producer ends", || metrics.is_closed()).await;
    let lines = warnings.lines();
    let count = |line: &String| -> Option<u64> {
        line.split_once("records=")?.1.split(' ').next()?.parse().ok()
    };
    assert_eq!(lines.iter().filter_map(count).sum::<u64>(), 20, "{lines:?}");
    // Two lines, unless the machine is so busy that the interval passes.
    assert!(lines.len() < 10, "{lines:?}");
}

#[cfg(feature = "metrics")]
#[tokio::test]
async fn reports_of_two_producers_add_up() {
    let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
    let _recorder = metrics::set_default_local_recorder(&recorder);
    let cluster = FakeCluster::start_with_events().await;
    let mut reports = Vec::new();
    for records in [2, 3] {
        let builder = cluster.client().producer().linger(Duration::from_hours(1));
        let producer = builder.build().await.unwrap();
        send_unawaited(&producer, records).await;
        reports.push(tokio::spawn(producer.metrics().report()));
    }
    futures_util::future::try_join_all(reports).await.unwrap();
    let text = recorder.handle().render();
    let value = |name: &str| {
        let line = text.lines().find(|line| line.starts_with(name)).expect(name);
        line.rsplit(' ').next().unwrap()
    };
    assert_eq!(value("thalweg_producer_records_total{client="), "5");
    assert_eq!(value("thalweg_producer_buffered_bytes{client="), "0");
}
