//! Compares the results of a Prometheus that scrapes a broker with the counts of its clients.
#![expect(clippy::cast_precision_loss, reason = "counts far below 2^53")]

use std::process::Command;

use thalweg_client::{Client, NewTopic};
use thalweg_harness::{Broker, run, until};
use thalweg_test::history::{Journal, assert_none, check_strictly};

use super::group::StalledGroup;
use super::queries::of_alerts;
use super::server::Prometheus;
use super::{program, say};
use crate::load::{Content, Finished, Load, Writer, WriterPace, identify_noise, noise, partitions};

/// The number of scrapes under load, enough for rates over most of them.
const SCRAPES_MIN: f64 = 20.0;

const VALUE_BYTES: usize = 200;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Prometheus"]
async fn prometheus_agrees_with_clients() {
    let folder = tempfile::tempdir().unwrap();
    let often = ["groups.lag_interval_ms=200ms", "storage.compaction_check_interval_ms=200ms"];
    let mut broker = Broker::start_set(&folder.path().join("data"), &often, &[]);
    let target = broker.http.trim_start_matches("http://").to_owned();
    let prometheus = Prometheus::start(&[&target], "200ms").await;
    // A separate client, whose connections close before the others.
    connect(&broker).admin().create_topic(NewTopic::new("load").partitions(3)).await.unwrap();
    let client = connect(&broker);
    // `increase` needs a first sample from before the load.
    prometheus.wait_for("thalweg_produced_records_total{topic=\"load\"}", 0.0).await;

    let group = StalledGroup::start(&client, 12).await;
    let load = start_load(&client).await;
    let scraped = "count_over_time(thalweg_produced_records_total{topic=\"load\"}[1h])";
    until("Prometheus scrapes", || prometheus.value(scraped) >= Some(SCRAPES_MIN)).await;
    rates_are_seen(&prometheus).await;
    group.is_behind(&prometheus, 12).await;
    promtool_accepts(&broker.get("/metrics").1);
    let Finished { journal, counts } = load.finish().await;
    group.leave(&prometheus).await;
    assert!(counts.acknowledged > 1_000, "vacuous: {counts}");
    assert_none(&journal.judge(check_strictly));

    let records = counts.acknowledged as f64;
    let of_load = |metric: &str| format!("thalweg_{metric}{{topic=\"load\"}}");
    for metric in ["produced_records_total", "fetched_records_total"] {
        prometheus.wait_for(&of_load(metric), records).await;
    }
    prometheus
        .wait_for("sum(thalweg_partition_high_watermark_offset{topic=\"load\"})", records)
        .await;
    prometheus.wait_for("sum(thalweg_requests_waiting{request=\"produce\"})", 0.0).await;
    increases_match(&prometheus, records).await;
    no_alert_fires(&prometheus);

    client.admin().delete_topic("load").await.unwrap();
    let left = "count({topic=\"load\"})";
    until("the series of a deleted topic end", || prometheus.value(left).is_none()).await;
    drop(client);
    broker.kill();
    prometheus.wait_for("up{job=\"thalweg\"}", 0.0).await;
    prometheus.wait_for("count(ALERTS{alertname=\"ThalwegBrokerDown\"})", 1.0).await;
    say(&format!("PROMETHEUS: {} records in and out, as it says", counts.acknowledged));
}

fn connect(broker: &Broker) -> Client {
    Client::builder().bootstrap(&broker.address).build().unwrap()
}

/// Starts a producer, and a consumer that reads each record once.
async fn start_load(client: &Client) -> Load {
    let journal = Journal::start(&["load"]).identify_with(identify_noise);
    let writer = Writer {
        uses_partitioner: true,
        content: Box::new(|id| Content::of_value(noise(id, VALUE_BYTES))),
        pace: WriterPace::Window(50),
        ..Writer::new(0, client.producer(), partitions("load", 0..3))
    };
    let mut load = Load::start(&journal, vec![writer]).await;
    load.follow(client, "load");
    load
}

/// Rates are above zero during the load.
async fn rates_are_seen(prometheus: &Prometheus) {
    for query in [
        "sum(rate(thalweg_produced_records_total{topic=\"load\"}[5s]))",
        "sum(rate(thalweg_fetched_records_total{topic=\"load\"}[5s]))",
        "sum(rate(thalweg_fetched_bytes_total{topic=\"load\"}[5s]))",
        "sum(rate(thalweg_sent_bytes_total[5s]))",
        "sum(rate(thalweg_syncs_total[5s]))",
        "sum(rate(process_cpu_seconds_total[5s]))",
        "histogram_quantile(0.99, sum by (le) (rate(thalweg_request_seconds_bucket{request=\"produce\"}[5s])))",
        "sum(rate(thalweg_request_phase_seconds_sum{phase=\"waiting\",request=\"produce\"}[5s]))",
        "sum(rate(thalweg_request_phase_seconds_sum{phase=\"sending\",request=\"fetch\"}[5s]))",
    ] {
        until(query, || prometheus.value(query).is_some_and(|rate| rate > 0.0)).await;
    }
}

fn promtool_accepts(text: &str) {
    let promtool = program("promtool");
    assert!(text.contains("thalweg_produced_records_total{topic=\"load\"}"), "{text}");
    let ran = run(Command::new(promtool).args(["check", "metrics"]), text.as_bytes());
    // `promtool` reports some errors as warnings, with exit code 0. A valid text has no output.
    assert_eq!((ran.code, &*ran.stdout, &*ran.stderr), (0, "", ""));
}

/// Totals must be exact. The results of `increase` may differ by what Prometheus extrapolates: at
/// most 1.1 scrape intervals before the first and after the last sample.
async fn increases_match(prometheus: &Prometheus, records: f64) {
    let value = async |query: &str| some(prometheus, query).await;
    let batches = value("thalweg_produced_batches_total{topic=\"load\"}").await;
    let bytes_in = value("thalweg_produced_bytes_total{topic=\"load\"}").await;
    // Each record was read exactly once.
    prometheus.wait_for("thalweg_fetched_bytes_total{topic=\"load\"}", bytes_in).await;
    prometheus.wait_for("thalweg_acknowledged_batches_total{topic=\"load\"}", batches).await;
    prometheus.wait_for("sum(thalweg_partition_log_bytes{topic=\"load\"})", bytes_in).await;
    // A batch header has 61 bytes, and each record adds 7 to 12 bytes to its value of 200 bytes.
    let values = records * VALUE_BYTES as f64;
    let least = values + 7.0 * records + 61.0 * batches;
    let most = values + 12.0 * records + 61.0 * batches;
    assert!((least..=most).contains(&bytes_in), "{bytes_in} bytes, not {least} to {most}");

    for (metric, counted) in [
        ("produced_records_total", records),
        ("fetched_records_total", records),
        ("produced_bytes_total", bytes_in),
        ("fetched_bytes_total", bytes_in),
    ] {
        let series = format!("thalweg_{metric}{{topic=\"load\"}}[10m]");
        let samples = value(&format!("count_over_time({series})")).await;
        let beyond = 1.0 + 2.2 / (samples - 1.0);
        let increase = value(&format!("increase({series})")).await;
        let rate = value(&format!("rate({series})")).await * 600.0;
        for answer in [increase, rate] {
            let share = answer / counted;
            assert!((0.999..=beyond).contains(&share), "{metric}: {answer} for {counted}");
        }
    }
}

/// Waits for a result. There is none for a moment after a scrape that took longer than the
/// interval.
async fn some(prometheus: &Prometheus, query: &str) -> f64 {
    until(query, || prometheus.value(query)).await
}

/// All alerts are loaded, and none fires for a healthy broker.
fn no_alert_fires(prometheus: &Prometheus) {
    let rules = prometheus.ask("/api/v1/rules");
    let groups = rules["data"]["groups"].as_array().unwrap();
    let rules: Vec<_> = groups.iter().flat_map(|it| it["rules"].as_array().unwrap()).collect();
    assert_eq!(rules.len(), of_alerts().len(), "{rules:?}");
    for rule in rules {
        assert_eq!(rule["health"], "ok", "{rule}");
    }
    assert_eq!(prometheus.query("ALERTS{alertstate=\"firing\"}"), []);
}
