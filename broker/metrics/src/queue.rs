//! The gauges of one queue, which sum the figures of its partitions.

use metrics::Gauge;
use thalweg_protocol::native::QueueLimit;

use super::names;
use super::registry::{Registry, amount};
use crate::queue_progress::QueueFigures;

#[derive(Debug)]
pub(super) struct QueueGauges {
    /// One gauge for each state of the records.
    records: Vec<Gauge>,
    unexamined: Gauge,
    dead_jobs: Gauge,
    lost_jobs: Gauge,
    oldest_due: Gauge,
    /// The limits that have a series.
    limits: Vec<QueueLimit>,
}

impl QueueGauges {
    pub(super) fn new(registry: &Registry, group: &str) -> Self {
        let records = |state| registry.gauge(names::QUEUE_RECORDS, &[group, state]);
        Self {
            records: QueueFigures::STATES.into_iter().map(records).collect(),
            unexamined: registry.gauge(names::QUEUE_UNEXAMINED, &[group]),
            dead_jobs: registry.gauge(names::QUEUE_DEAD_JOBS, &[group]),
            lost_jobs: registry.gauge(names::QUEUE_LOST_JOBS, &[group]),
            oldest_due: registry.gauge(names::QUEUE_OLDEST_DUE, &[group]),
            limits: Vec::new(),
        }
    }

    pub(super) fn show(&mut self, registry: &Registry, group: &str, partitions: &[QueueFigures]) {
        for (state, gauge) in self.records.iter().enumerate() {
            gauge.set(amount(partitions.iter().map(|it| it.counts()[state]).sum()));
        }
        self.unexamined.set(amount(partitions.iter().map(|it| it.unexamined).sum()));
        self.dead_jobs.set(amount(partitions.iter().map(|it| it.dead_jobs).sum()));
        self.lost_jobs.set(amount(partitions.iter().map(|it| it.lost_jobs).sum()));
        self.oldest_due
            .set(partitions.iter().filter_map(|it| it.due_age).max().unwrap_or_default());
        let shown = std::mem::take(&mut self.limits);
        for limit in QueueLimit::ALL {
            let limited = partitions.iter().filter(|it| it.limit == Some(*limit));
            let count = limited.map(|it| it.limited).sum();
            if count > 0 {
                registry.gauge(names::QUEUE_LIMITED, &[group, limit.name()]).set(amount(count));
                self.limits.push(*limit);
            } else if shown.contains(limit) {
                registry.remove(names::QUEUE_LIMITED, &[group, limit.name()]);
            }
        }
    }

    pub(super) fn end(self, registry: &Registry, group: &str) {
        for state in QueueFigures::STATES {
            registry.remove(names::QUEUE_RECORDS, &[group, state]);
        }
        for metric in [
            names::QUEUE_UNEXAMINED,
            names::QUEUE_DEAD_JOBS,
            names::QUEUE_LOST_JOBS,
            names::QUEUE_OLDEST_DUE,
        ] {
            registry.remove(metric, &[group]);
        }
        for limit in self.limits {
            registry.remove(names::QUEUE_LIMITED, &[group, limit.name()]);
        }
    }
}
