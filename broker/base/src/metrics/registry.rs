//! The series of one broker, for the metrics in [`names`].
//!
//! Callers that create series for topics, partitions or groups have to bound their number; see
//! [`super::topics`]. Adding or removing a series and rendering take the metric's lock; counting
//! takes none.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::sync::{Arc, Mutex};

use metrics::{Counter, Gauge};
use thalweg_foundation::MutexExt;

use super::histogram::Histogram;
use super::names::{self, Kind, Metric};
use super::number::Number;
use super::text::{Labels, labels, write_metric};

/// The content type of [`super::Metrics::render`].
pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// All series of one broker. Clones share them.
#[derive(Clone)]
pub(super) struct Registry {
    shared: Arc<Shared>,
}

struct Shared {
    /// All metrics, by name.
    families: BTreeMap<&'static str, Family>,
    collectors: Mutex<Vec<Collector>>,
}

type Collector = Arc<dyn Fn() + Send + Sync>;

/// A metric and its series.
struct Family {
    metric: &'static Metric,
    /// Each change is a single call, so a panic leaves the map consistent.
    series: Mutex<BTreeMap<Labels, Number>>,
}

impl Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry").finish_non_exhaustive()
    }
}

impl Registry {
    /// All metrics, without series.
    pub(super) fn new() -> Self {
        let family =
            |metric: &&'static Metric| (metric.name, Family { metric, series: Mutex::default() });
        let families = names::ALL.iter().map(family).collect();
        Self { shared: Arc::new(Shared { families, collectors: Mutex::default() }) }
    }

    /// Calls `collect` before each rendering, to set gauges that are not updated continuously.
    pub(super) fn before_render(&self, collect: impl Fn() + Send + Sync + 'static) {
        let collectors = &self.shared.collectors;
        collectors.locked().push(Arc::new(collect));
    }

    /// The text for Prometheus, with metrics ordered by name and series by label.
    pub(super) fn render(&self) -> String {
        let collectors = &self.shared.collectors;
        let collectors = collectors.locked().clone();
        // Without a lock: a collector may create series.
        for collect in collectors {
            collect();
        }
        let mut text = String::new();
        for family in self.shared.families.values() {
            write_metric(&mut text, family.metric, &family.series.locked());
        }
        text
    }

    /// The series with these label values, in the order of `metric.labels`. Created at 0 if it does
    /// not exist.
    pub(super) fn counter(&self, metric: &'static Metric, values: &[&str]) -> Counter {
        assert_eq!(metric.kind, Kind::Counter, "{}", metric.name);
        match self.number(metric, values, || Number::Whole(Arc::default())) {
            Number::Whole(number) => Counter::from_arc(number),
            other => unreachable!("{} is {other:?}", metric.name),
        }
    }

    /// Like [`Registry::counter`].
    pub(super) fn gauge(&self, metric: &'static Metric, values: &[&str]) -> Gauge {
        assert_eq!(metric.kind, Kind::Gauge, "{}", metric.name);
        self.real(metric, values)
    }

    /// A counter with fractions. The caller sets or increments it, and never lowers it.
    pub(super) fn measured(&self, metric: &'static Metric, values: &[&str]) -> Gauge {
        assert_eq!(metric.kind, Kind::Counter, "{}", metric.name);
        self.real(metric, values)
    }

    /// Like [`Registry::counter`].
    pub(super) fn histogram(&self, metric: &'static Metric, values: &[&str]) -> Histogram {
        let Kind::Histogram(bounds) = metric.kind else {
            unreachable!("{} is no histogram", metric.name)
        };
        match self.number(metric, values, || Number::Samples(Histogram::new(bounds))) {
            Number::Samples(histogram) => histogram,
            other => unreachable!("{} is {other:?}", metric.name),
        }
    }

    /// Ends a series. Handles that still exist have no effect.
    pub(super) fn remove(&self, metric: &'static Metric, values: &[&str]) {
        self.family(metric).series.locked().remove(&labels(metric, values));
    }

    fn real(&self, metric: &'static Metric, values: &[&str]) -> Gauge {
        match self.number(metric, values, || Number::Real(Arc::default())) {
            Number::Real(bits) => Gauge::from_arc(bits),
            other => unreachable!("{} is {other:?}", metric.name),
        }
    }

    fn number(
        &self,
        metric: &'static Metric,
        values: &[&str],
        new: impl FnOnce() -> Number,
    ) -> Number {
        self.family(metric)
            .series
            .locked()
            .entry(labels(metric, values))
            .or_insert_with(new)
            .clone()
    }

    fn family(&self, metric: &'static Metric) -> &Family {
        let family = self.shared.families.get(metric.name);
        family.expect("`names::ALL` contains every metric")
    }
}

/// The value of a gauge.
#[expect(
    clippy::cast_precision_loss,
    reason = "Prometheus' own numbers are floating-point: exact up to 2^53, which is 9 PB or 285 years of \
              offsets at a million a second"
)]
pub const fn amount(number: u64) -> f64 {
    number as f64
}
