//! Prometheus' text format, version 0.0.4.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metrics_exporter_prometheus::formatting::{
    sanitize_label_value, write_help_line, write_metric_line, write_type_line,
};

use super::histogram::Counts;
use super::names::{Kind, Metric, Unit};
use super::number::Number;

/// The labels of one series, each as `name="value"`.
pub(super) type Labels = Vec<String>;

/// Writes a metric with all its series; nothing if it has none.
pub(super) fn write_metric(text: &mut String, metric: &Metric, series: &BTreeMap<Labels, Number>) {
    if series.is_empty() {
        return;
    }
    let kind = match metric.kind {
        Kind::Counter => "counter",
        Kind::Gauge => "gauge",
        Kind::Histogram(_) => "histogram",
    };
    write_help_line(text, metric.name, metric.help);
    write_type_line(text, metric.name, kind);
    for (labels, number) in series {
        match number {
            Number::Whole(whole) => {
                write_sample(text, metric, None, labels, whole.load(Ordering::Relaxed));
            }
            Number::Real(bits) => {
                let real = f64::from_bits(bits.load(Ordering::Relaxed));
                write_sample(text, metric, None, labels, real);
            }
            Number::Samples(histogram) => {
                write_histogram(text, metric, labels, &histogram.counts());
            }
        }
    }
}

fn write_histogram(text: &mut String, metric: &Metric, labels: &Labels, counts: &Counts) {
    let buckets = counts.up_to.iter().map(|(bound, count)| (in_unit(metric.unit, *bound), *count));
    for (bound, count) in buckets.chain([("+Inf".to_owned(), counts.total)]) {
        let bound = Some(("le", bound));
        write_metric_line(text, metric.name, Some("bucket"), labels, bound, count, None);
    }
    write_sample(text, metric, Some("sum"), labels, in_unit(metric.unit, counts.sum));
    write_sample(text, metric, Some("count"), labels, counts.total);
}

fn write_sample(
    text: &mut String,
    metric: &Metric,
    suffix: Option<&'static str>,
    labels: &Labels,
    value: impl std::fmt::Display,
) {
    // The names in `names` include the unit.
    write_metric_line(text, metric.name, suffix, labels, None::<(&str, &str)>, value, None);
}

/// Histograms count times in nanoseconds; Prometheus expects seconds.
fn in_unit(unit: Unit, sample: u64) -> String {
    match unit {
        Unit::Seconds => Duration::from_nanos(sample).as_secs_f64().to_string(),
        Unit::Count | Unit::Bytes => sample.to_string(),
    }
}

/// The labels of one series of `metric`.
pub(super) fn labels(metric: &Metric, values: &[&str]) -> Labels {
    assert_eq!(metric.labels.len(), values.len(), "{} has other labels", metric.name);
    let label = |(name, value): (&&str, &&str)| {
        // `sanitize_label_value` mistakes two backslashes for a single escaped one. Without this,
        // two directories or groups could get the same series, and Prometheus would reject the
        // whole response.
        let value = sanitize_label_value(&value.replace('\\', r"\\"));
        format!("{name}=\"{value}\"")
    };
    metric.labels.iter().zip(values).map(label).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::names;
    use super::super::registry::Registry;

    /// Pins the text that dashboards, rules and scripts of users read.
    const EXACT: &str = r#"# HELP process_cpu_seconds_total CPU time of this process, user and system.
# TYPE process_cpu_seconds_total counter
process_cpu_seconds_total 0.25
# HELP thalweg_compaction_seconds Duration of successful runs, including throttling.
# TYPE thalweg_compaction_seconds histogram
thalweg_compaction_seconds_bucket{le="0.01"} 1
thalweg_compaction_seconds_bucket{le="0.05"} 1
thalweg_compaction_seconds_bucket{le="0.1"} 1
thalweg_compaction_seconds_bucket{le="0.5"} 1
thalweg_compaction_seconds_bucket{le="1"} 1
thalweg_compaction_seconds_bucket{le="5"} 2
thalweg_compaction_seconds_bucket{le="10"} 2
thalweg_compaction_seconds_bucket{le="30"} 2
thalweg_compaction_seconds_bucket{le="60"} 2
thalweg_compaction_seconds_bucket{le="300"} 2
thalweg_compaction_seconds_bucket{le="600"} 2
thalweg_compaction_seconds_bucket{le="1800"} 2
thalweg_compaction_seconds_bucket{le="3600"} 2
thalweg_compaction_seconds_bucket{le="+Inf"} 3
thalweg_compaction_seconds_sum 4002.000000001
thalweg_compaction_seconds_count 3
# HELP thalweg_log_directory_state 1 for the state that it is in, 0 for the others.
# TYPE thalweg_log_directory_state gauge
thalweg_log_directory_state{directory="/b",state="offline"} 0
thalweg_log_directory_state{directory="/b",state="online"} 1
# HELP thalweg_sync_logs Logs in one group commit.
# TYPE thalweg_sync_logs histogram
thalweg_sync_logs_bucket{directory="/b",le="1"} 0
thalweg_sync_logs_bucket{directory="/b",le="2"} 0
thalweg_sync_logs_bucket{directory="/b",le="4"} 1
thalweg_sync_logs_bucket{directory="/b",le="8"} 1
thalweg_sync_logs_bucket{directory="/b",le="16"} 1
thalweg_sync_logs_bucket{directory="/b",le="32"} 1
thalweg_sync_logs_bucket{directory="/b",le="64"} 1
thalweg_sync_logs_bucket{directory="/b",le="128"} 1
thalweg_sync_logs_bucket{directory="/b",le="256"} 1
thalweg_sync_logs_bucket{directory="/b",le="512"} 1
thalweg_sync_logs_bucket{directory="/b",le="1024"} 1
thalweg_sync_logs_bucket{directory="/b",le="4096"} 1
thalweg_sync_logs_bucket{directory="/b",le="16384"} 1
thalweg_sync_logs_bucket{directory="/b",le="+Inf"} 1
thalweg_sync_logs_sum{directory="/b"} 3
thalweg_sync_logs_count{directory="/b"} 1
# HELP thalweg_syncs_total Group commits: logs synced to disk together.
# TYPE thalweg_syncs_total counter
thalweg_syncs_total{directory="/\\"} 1
thalweg_syncs_total{directory="/\\\""} 2
thalweg_syncs_total{directory="/\\\\"} 3
thalweg_syncs_total{directory="/\\\n\"ä"} 18446744073709551615
"#;

    #[test]
    fn exact_text() {
        let registry = Registry::new();
        registry.measured(names::PROCESS_CPU, &[]).set(0.25);
        let runs = registry.histogram(names::COMPACTION_SECONDS, &[]);
        for run in [Duration::from_nanos(1), Duration::from_secs(2), Duration::from_secs(4_000)] {
            runs.record_time(run);
        }
        registry.gauge(names::DIRECTORY_STATE, &["/b", "online"]).set(1);
        registry.gauge(names::DIRECTORY_STATE, &["/b", "offline"]).set(0);
        registry.histogram(names::SYNC_LOGS, &["/b"]).record(3);
        let paths = [("/\\", 1), ("/\\\"", 2), ("/\\\\", 3), ("/\\\n\"ä", u64::MAX)];
        for (path, syncs) in paths {
            registry.counter(names::SYNCS, &[path]).increment(syncs);
        }
        assert_eq!(registry.render(), EXACT);
    }
}
