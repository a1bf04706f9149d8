//! Prometheus' text format, version 0.0.4.

use std::collections::BTreeMap;
use std::fmt::{Display, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use metrics_exporter_prometheus::formatting::{
    sanitize_label_value, write_help_line, write_type_line,
};

use super::declaration::{Metric, MetricUnit};
use super::histogram::{Histogram, HistogramCounts};

/// The content type of this text.
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The value of one series.
#[derive(Clone, Debug)]
pub(super) enum Number {
    Whole(Arc<AtomicU64>),
    /// The bits of an `f64`.
    Real(Arc<AtomicU64>),
    Samples(Histogram),
}

/// The labels of one series, each as `name="value"`.
pub(super) type Labels = Vec<String>;

/// Writes a metric with all its series; nothing if it has none.
pub(super) fn write_metric(text: &mut String, metric: &Metric, series: &BTreeMap<Labels, Number>) {
    if series.is_empty() {
        return;
    }
    // The declared names include the unit.
    write_help_line(text, metric.name, None, None, metric.help);
    write_type_line(text, metric.name, None, None, metric.kind.name());
    for (labels, number) in series {
        match number {
            Number::Whole(whole) => {
                write_sample(text, metric, "", labels, whole.load(Ordering::Relaxed));
            }
            Number::Real(bits) => {
                let real = f64::from_bits(bits.load(Ordering::Relaxed));
                write_sample(text, metric, "", labels, real);
            }
            Number::Samples(histogram) => {
                write_histogram(text, metric, labels, &histogram.counts());
            }
        }
    }
}

fn write_histogram(text: &mut String, metric: &Metric, labels: &Labels, counts: &HistogramCounts) {
    let buckets = counts.up_to.iter().map(|(bound, count)| (in_unit(metric.unit, *bound), *count));
    for (bound, count) in buckets.chain([("+Inf".to_owned(), counts.total)]) {
        let bound = format!("le=\"{bound}\"");
        write_sample(text, metric, "_bucket", labels.iter().chain([&bound]), count);
    }
    write_sample(text, metric, "_sum", labels, in_unit(metric.unit, counts.sum));
    write_sample(text, metric, "_count", labels, counts.total);
}

/// The exporter's function for this would escape the labels again for each line.
fn write_sample<'a>(
    text: &mut String,
    metric: &Metric,
    suffix: &str,
    labels: impl IntoIterator<Item = &'a String>,
    value: impl Display,
) {
    text.extend([metric.name, suffix]);
    let mut has_labels = false;
    for label in labels {
        text.extend([if has_labels { "," } else { "{" }, label]);
        has_labels = true;
    }
    if has_labels {
        text.push('}');
    }
    // Writing to a string cannot fail.
    _ = writeln!(text, " {value}");
}

/// Histograms count times in nanoseconds; Prometheus expects seconds.
fn in_unit(unit: MetricUnit, sample: u64) -> String {
    match unit {
        MetricUnit::Seconds => Duration::from_nanos(sample).as_secs_f64().to_string(),
        MetricUnit::Count | MetricUnit::Bytes => sample.to_string(),
    }
}

/// The first labels of `metric`, with these values.
pub(super) fn labels(metric: &Metric, values: &[&str]) -> Labels {
    let label = |(name, value): (&&str, &&str)| {
        // `sanitize_label_value` mistakes two backslashes for a single escaped one. Without this,
        // two directories or groups could get the same series, and Prometheus would reject the
        // whole response.
        let value = sanitize_label_value(&value.replace('\\', r"\\"));
        format!("{name}=\"{value}\"")
    };
    metric.labels.iter().zip(values).map(label).collect()
}
