//! Metrics match the actions of the test exactly.
#![expect(clippy::float_cmp, reason = "whole numbers, which floating point holds exactly")]

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use thalweg_client::Offset;
use thalweg_harness::raw::{Connection, greeting};
use thalweg_harness::until_async;
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, read, values};
use thalweg_units::ByteSize;
use tokio::io::AsyncReadExt;

use crate::one_broker::bad_input::long_poll;
use crate::support::sendfile::{SENDFILE_BYTES, can_send, large_value};
use crate::support::trash::{put_into_trash, restore};

/// The response of `/metrics`.
pub struct ScrapedMetrics(String);

impl ScrapedMetrics {
    pub async fn now(fixture: &Fixture) -> Self {
        let (status, body) = fixture.get("/metrics").await;
        assert_eq!(status, 200, "{body}");
        Self(body)
    }

    /// Polls until `series` has this value, then reads all metrics once more. Events in other tasks
    /// are counted with a delay, and a counter that is updated before `series` may have been read
    /// before it.
    pub async fn once(fixture: &Fixture, series: &str, value: f64) -> Self {
        until_async(&format!("{series} is {value}"), async || {
            let found = Self::now(fixture).await.find(series);
            if found == Some(value) { Ok(()) } else { Err(found) }
        })
        .await;
        Self::now(fixture).await
    }

    fn find(&self, series: &str) -> Option<f64> {
        let number = |line: &str| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok();
        self.0.lines().find_map(number)
    }

    #[track_caller]
    pub fn get(&self, series: &str) -> f64 {
        self.find(series).unwrap_or_else(|| panic!("no {series} in\n{}", self.0))
    }

    /// The sum of all series of a metric.
    fn sum(&self, metric: &str) -> f64 {
        let ours =
            |line: &&str| line.strip_prefix(metric).is_some_and(|rest| rest.starts_with('{'));
        let number = |line: &str| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap();
        self.0.lines().filter(ours).map(number).sum()
    }

    /// Checks that the phases of each kind of request add up to its total time.
    fn phases_add_up_to_the_total(&self) {
        for kind in ["produce", "create_topics", "init_producer", "list_offsets"] {
            let labels = format!("{{protocol=\"native\",request=\"{kind}\"");
            let mut parts = 0.0;
            let mut counts = Vec::new();
            for phase in ["queue", "handling", "waiting", "sending"] {
                let figure = |of| {
                    self.get(&format!(
                        "thalweg_request_phase_seconds_{of}{labels},phase=\"{phase}\"}}"
                    ))
                };
                parts += figure("sum");
                counts.push(figure("count"));
            }
            let whole = self.get(&format!("thalweg_request_seconds_sum{labels}}}"));
            assert!(
                (parts - whole).abs() < 1e-6,
                "{kind}: the phases take {parts} s, the total is {whole} s"
            );
            let requests = self.get(&format!("thalweg_requests_total{labels}}}"));
            assert_eq!([counts[0], counts[1], counts[3]], [requests; 3], "{kind}: {counts:?}");
            assert!(counts[2] <= requests && requests > 0.0, "{kind}: {counts:?}");
            self.all(&[(&format!("thalweg_requests_waiting{labels}}}"), 0.0)]);
        }
    }

    #[track_caller]
    fn all(&self, table: &[(&str, f64)]) {
        for (series, value) in table {
            let found = self.get(series);
            assert!((found - value).abs() < 1e-9, "{series} is {found}, not {value}");
        }
    }
}

#[tokio::test]
async fn records_and_requests_are_counted_exactly() {
    count_records_and_requests().await;
}

async fn count_records_and_requests() -> ScrapedMetrics {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "counted", 2, &[]).await;
    let twice = client.admin().create_topic(thalweg_client::NewTopic::new("counted")).await;
    twice.unwrap_err();
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "counted", 0, &numbered("v", 123)).await;
    publish(&producer, "counted", 1, &numbered("w", 7)).await;
    read(&client, "counted", 130).await;
    client.admin().delete_records("counted", 1, Offset::new(3)).await.unwrap();
    drop((producer, client));

    // These gauges are updated periodically, not with each change.
    ScrapedMetrics::once(&fixture, "thalweg_waiting_request_memory_bytes", 0.0).await;
    ScrapedMetrics::once(&fixture, "thalweg_answer_memory_bytes", 0.0).await;
    let shown = ScrapedMetrics::once(&fixture, "thalweg_connections", 0.0).await;
    let directory = fixture.data().display().to_string();
    let state = |state| {
        format!("thalweg_log_directory_state{{directory=\"{directory}\",state=\"{state}\"}}")
    };
    shown.all(&[
        ("thalweg_ready", 1.0),
        ("thalweg_topics", 1.0),
        ("thalweg_task_panics_total", 0.0),
        ("thalweg_produced_records_total{topic=\"counted\"}", 130.0),
        ("thalweg_fetched_records_total{topic=\"counted\"}", 130.0),
        ("thalweg_duplicate_batches_total{topic=\"counted\"}", 0.0),
        ("thalweg_partition_log_start_offset{topic=\"counted\",partition=\"0\"}", 0.0),
        ("thalweg_partition_high_watermark_offset{topic=\"counted\",partition=\"0\"}", 123.0),
        ("thalweg_partition_log_end_offset{topic=\"counted\",partition=\"0\"}", 123.0),
        ("thalweg_partition_log_start_offset{topic=\"counted\",partition=\"1\"}", 3.0),
        ("thalweg_partition_high_watermark_offset{topic=\"counted\",partition=\"1\"}", 7.0),
        ("thalweg_partition_log_end_offset{topic=\"counted\",partition=\"1\"}", 7.0),
        ("thalweg_partitions{state=\"leading\"}", 2.0),
        ("thalweg_partitions{state=\"following\"}", 0.0),
        ("thalweg_partitions{state=\"read_only\"}", 0.0),
        ("thalweg_partitions{state=\"offline\"}", 0.0),
        (&state("online"), 1.0),
        (&state("read_only"), 0.0),
        ("thalweg_requests_total{protocol=\"native\",request=\"create_topics\"}", 2.0),
        ("thalweg_request_seconds_count{protocol=\"native\",request=\"create_topics\"}", 2.0),
        ("thalweg_requests_total{protocol=\"native\",request=\"delete_records\"}", 1.0),
        ("thalweg_request_errors_total{protocol=\"native\",request=\"create_topics\",code=\"TopicExists\"}", 1.0),
        ("thalweg_requests_in_flight", 0.0),
        ("thalweg_connections_in_handshake", 0.0),
        ("thalweg_request_memory_bytes", 0.0),
        ("thalweg_request_memory_waits_total", 0.0),
    ]);
    assert_eq!(shown.sum("thalweg_request_errors_total"), 1.0, "{}", shown.0);
    assert_eq!(shown.sum("thalweg_malformed_requests_total"), 0.0);

    figures_are_consistent(&shown);
    shown
}

fn figures_are_consistent(shown: &ScrapedMetrics) {
    let batches = shown.get("thalweg_produced_batches_total{topic=\"counted\"}");
    assert!((2.0..=130.0).contains(&batches), "{batches}");
    shown.all(&[("thalweg_acknowledged_batches_total{topic=\"counted\"}", batches)]);
    let bytes = shown.get("thalweg_produced_bytes_total{topic=\"counted\"}");
    shown.all(&[("thalweg_fetched_bytes_total{topic=\"counted\"}", bytes)]);
    assert_eq!(shown.sum("thalweg_partition_log_bytes"), bytes);
    let produced = "{protocol=\"native\",request=\"produce\"}";
    let requests = shown.get(&format!("thalweg_requests_total{produced}"));
    shown.all(&[(
        "thalweg_request_seconds_bucket{protocol=\"native\",request=\"produce\",le=\"+Inf\"}",
        requests,
    )]);
    shown.phases_add_up_to_the_total();
    let logs = shown.sum("thalweg_partition_log_bytes");
    assert_eq!(shown.sum("thalweg_log_directory_log_bytes"), logs);

    let accepted = shown.get("thalweg_connections_accepted_total");
    assert_eq!(shown.sum("thalweg_connections_closed_total"), accepted);
    let syncs = shown.sum("thalweg_syncs_total");
    assert!(syncs >= 2.0 && syncs == shown.sum("thalweg_sync_seconds_count"), "{syncs}");
    assert_eq!(shown.sum("thalweg_sync_failures_total"), 0.0);
}

#[tokio::test]
#[ignore = "needs Prometheus"]
async fn promtool_accepts_the_metrics() {
    let text = count_records_and_requests().await.0;
    let unpacked = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/prometheus/usr/bin/promtool");
    let tool = if Path::new(unpacked).is_file() { unpacked } else { "promtool" };
    let mut tool = Command::new(tool)
        .args(["check", "metrics"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("promtool is missing; `make metrics-check` gets it");
    tool.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
    let output = tool.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[tokio::test]
async fn bytes_and_connections_are_counted_exactly() {
    let fixture = Fixture::start();
    let mut raw = Connection::connect(&fixture.address()).await;
    ScrapedMetrics::once(&fixture, "thalweg_connections_in_handshake", 1.0).await;
    let sent = greeting();
    raw.write(&sent).await.unwrap();
    let mut length = [0; 4];
    raw.stream.read_exact(&mut length).await.unwrap();
    let mut answer = vec![0; usize::try_from(u32::from_be_bytes(length)).unwrap()];
    raw.stream.read_exact(&mut answer).await.unwrap();
    let received = sent.len();
    let answered = length.len() + answer.len();
    let shown = ScrapedMetrics::once(&fixture, "thalweg_sent_bytes_total", number(answered)).await;
    shown.all(&[
        ("thalweg_received_bytes_total", number(received)),
        ("thalweg_connections", 1.0),
        ("thalweg_connections_in_handshake", 0.0),
    ]);

    // A client that uses another protocol.
    let mut stranger = Connection::connect(&fixture.address()).await;
    stranger.write(&[0; 64]).await.unwrap();
    stranger.closed().await;
    let shown = ScrapedMetrics::once(&fixture, "thalweg_connections", 1.0).await;
    shown.all(&[
        ("thalweg_connections_accepted_total", 2.0),
        ("thalweg_connections_closed_total{reason=\"protocol\"}", 1.0),
        ("thalweg_malformed_requests_total{protocol=\"native\"}", 1.0),
    ]);
    assert!(shown.get("thalweg_received_bytes_total") > number(received));

    drop(raw);
    let shown = ScrapedMetrics::once(&fixture, "thalweg_connections", 0.0).await;
    shown.all(&[("thalweg_connections_closed_total{reason=\"client\"}", 1.0)]);
}

#[tokio::test]
async fn only_large_slices_go_by_sendfile() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let producer = client.producer().build().await.unwrap();
    create(&client, "small", 1, &[]).await;
    publish(&producer, "small", 0, &numbered("value", 500)).await;
    read(&client, "small", 500).await;
    assert_eq!(ScrapedMetrics::now(&fixture).await.get(SENDFILE_BYTES), 0.0);

    // Several partitions, so that slices and headers alternate in a response.
    create(&client, "large", 3, &[]).await;
    let mut sent: Vec<String> = (0..6).map(large_value).collect();
    for (partition, pair) in (0..).zip(sent.chunks(2)) {
        publish(&producer, "large", partition, pair).await;
    }
    let mut received = values(&read(&client, "large", sent.len()).await);
    received.sort_unstable();
    sent.sort_unstable();
    assert!(received == sent, "the records have changed");

    let can_send = can_send();
    until_async("the file system decides on sendfile", async || {
        let bytes = ScrapedMetrics::now(&fixture).await.get(SENDFILE_BYTES);
        if (bytes > 0.0) == can_send { Ok(()) } else { Err(bytes) }
    })
    .await;
}

fn number(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap())
}

#[tokio::test]
async fn in_flight_requests_end_with_the_connection() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "quiet", 1, &[]).await;
    let topic = client.admin().describe_topic("quiet").await.unwrap().id;
    drop(client);
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&long_poll(7, topic)).await;
    let waiting = "thalweg_requests_waiting{protocol=\"native\",request=\"fetch\"}";
    let shown = ScrapedMetrics::once(&fixture, waiting, 1.0).await;
    shown.all(&[
        ("thalweg_requests_in_flight", 1.0),
        ("thalweg_requests_waiting{protocol=\"native\",request=\"produce\"}", 0.0),
    ]);
    drop(raw);
    ScrapedMetrics::once(&fixture, "thalweg_requests_in_flight", 0.0).await;
}

/// Prometheus sees no increase in a series that starts above 0, so the first burst of errors would
/// not trigger an alert.
#[tokio::test]
async fn counters_of_alerts_begin_at_zero() {
    let fixture = Fixture::start();
    let shown = ScrapedMetrics::now(&fixture).await;
    for series in [
        "thalweg_connections_closed_total{reason=\"connections_max\"}",
        "thalweg_connections_closed_total{reason=\"handshakes_max\"}",
        "thalweg_malformed_requests_total{protocol=\"native\"}",
        "thalweg_request_errors_total{protocol=\"native\",request=\"produce\",code=\"StorageFull\"}",
    ] {
        assert_eq!(shown.get(series), 0.0, "{series}");
    }
}

#[tokio::test]
async fn refused_connections_are_counted_by_reason() {
    let fixture = Fixture::start_with(|config| config.limits.connections_per_address_max = 1);
    let _first = Connection::greeted(&fixture.address()).await;
    Connection::connect(&fixture.address()).await.closed().await;
    let shown = ScrapedMetrics::once(&fixture, "thalweg_connections", 1.0).await;
    shown.all(&[
        ("thalweg_connections_accepted_total", 2.0),
        ("thalweg_connections_closed_total{reason=\"connections_per_address_max\"}", 1.0),
    ]);
}

#[tokio::test]
async fn metrics_after_a_crash_and_on_a_full_disk() {
    let mut fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "three", 3, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "three", 0, &numbered("v", 10)).await;
    drop((producer, client));
    fixture.abandon();
    fixture.restart_with(|_| {});
    let shown = ScrapedMetrics::now(&fixture).await;
    shown.all(&[
        ("thalweg_unclean_sole_leader_starts_total", 3.0),
        ("thalweg_partitions{state=\"leading\"}", 3.0),
    ]);
    assert_eq!(shown.sum("thalweg_recovered_logs_total"), 3.0);
    assert!(shown.sum("thalweg_recovery_seconds") > 0.0);
    assert_eq!(shown.sum("thalweg_recovery_cut_bytes_total"), 0.0);

    assert!(fixture.stop());
    fixture.restart_with(|config| {
        config.storage.free_bytes_min = Some(ByteSize::gib(1024 * 1024));
    });
    let shown = ScrapedMetrics::now(&fixture).await;
    shown.all(&[
        ("thalweg_ready", 0.0),
        ("thalweg_unclean_sole_leader_starts_total", 0.0),
        ("thalweg_partitions{state=\"leading\"}", 0.0),
        ("thalweg_partitions{state=\"read_only\"}", 3.0),
    ]);
    assert_eq!(shown.sum("thalweg_recovered_logs_total"), 0.0);
}

#[tokio::test]
async fn topic_above_the_limit_is_refused() {
    let fixture = Fixture::start_with(|config| config.limits.topics_max = 1);
    let client = fixture.client();
    create(&client, "first", 1, &[]).await;
    let second = client.admin().create_topic(thalweg_client::NewTopic::new("second")).await;
    let error = second.unwrap_err().to_string();
    assert!(error.contains("topics_max allows 1"), "{error}");
    let errors = "thalweg_request_errors_total";
    let labels = "protocol=\"native\",request=\"create_topics\",code=\"TooManyPartitions\"";
    ScrapedMetrics::now(&fixture).await.all(&[(&format!("{errors}{{{labels}}}"), 1.0)]);
    client.admin().delete_topic("first").await.unwrap();
    create(&client, "second", 1, &[]).await;
}

/// The series must not remain until the restart, because they would count towards the limit.
#[tokio::test]
async fn series_of_a_deleted_topic_are_removed() {
    let fixture = Fixture::start_with(|config| {
        config.metrics.topic_series_max = 1;
        config.metrics.partition_series_max = 2;
    });
    let client = fixture.client();
    for name in ["first", "second"] {
        create(&client, name, 2, &[]).await;
        let producer = client.producer().build().await.unwrap();
        publish(&producer, name, 0, &numbered("v", 5)).await;
        read(&client, name, 5).await;
        let shown = ScrapedMetrics::now(&fixture).await;
        shown.all(&[
            (&format!("thalweg_produced_records_total{{topic=\"{name}\"}}"), 5.0),
            (&format!("thalweg_partition_log_end_offset{{topic=\"{name}\",partition=\"0\"}}"), 5.0),
            ("thalweg_partitions_without_series", 0.0),
        ]);
        drop(producer);
        client.admin().delete_topic(name).await.unwrap();
        let label = format!("topic=\"{name}\"");
        let is_gone = async || !ScrapedMetrics::now(&fixture).await.0.contains(&label);
        until_async("the series of a deleted topic end", is_gone).await;
    }
    assert!(!ScrapedMetrics::now(&fixture).await.0.contains("topic=\"(other)\""));
}

#[tokio::test]
async fn series_follow_the_name_of_a_restored_topic() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let mut deleted = Vec::new();
    for count in [5, 2] {
        create(&client, "t", 1, &[]).await;
        let producer = fixture.client().producer().build().await.unwrap();
        publish(&producer, "t", 0, &numbered("v", count)).await;
        deleted.push(put_into_trash(&client, "t").await);
        let is_gone = async || !ScrapedMetrics::now(&fixture).await.0.contains("topic=");
        until_async("the series of a deleted topic end", is_gone).await;
    }
    restore(&client, deleted[1], "t").await;
    restore(&client, deleted[0], "t").await;
    for (name, end) in [("t", 5.0), ("displaced", 2.0)] {
        let series =
            format!("thalweg_partition_log_end_offset{{topic=\"{name}\",partition=\"0\"}}");
        ScrapedMetrics::once(&fixture, &series, end).await;
    }
    let producer = fixture.client().producer().build().await.unwrap();
    publish(&producer, "displaced", 0, &numbered("v", 1)).await;
    ScrapedMetrics::once(&fixture, "thalweg_produced_records_total{topic=\"displaced\"}", 1.0)
        .await;
}
