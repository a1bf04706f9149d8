//! The result of a run, printed as a table or as JSON.
//!
//! A *control* is comparable work on this machine without a broker.

use std::collections::BTreeMap;

use serde::Serialize;

use super::chain::FaultyRecords;
use super::latency::{Latencies, Percentiles};
use super::machine::{Control, Controls, Machine, Pauses};
use super::number::{GB, float, rate, rounded, share};
use super::phase::Phase;
use super::plan::{Plan, PlanJson, Workload};

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct WorkloadReport {
    pub(super) workload: &'static str,
    /// The options of the run.
    pub(super) settings: PlanJson,
    /// The number of records acknowledged within the measured time; in a run with readers only, of
    /// records read.
    pub(super) records: u64,
    pub(super) seconds: f64,
    pub(super) records_per_second: f64,
    /// Bytes of values.
    pub(super) bytes_per_second: f64,
    /// The rate of the readers, if there are writers as well.
    pub(super) read_records_per_second: Option<f64>,
    /// The main latency of the workload: one of the two below.
    pub(super) latency_us: Option<Percentiles>,
    /// The time that `latency_us` measures, in words.
    pub(super) latency_of: &'static str,
    /// The time until a record is acknowledged.
    pub(super) acknowledged_us: Option<Percentiles>,
    /// The time until a reader has the record.
    pub(super) arrived_us: Option<Percentiles>,
    pub(super) errors: u64,
    pub(super) errors_by_code: BTreeMap<String, u64>,
    pub(super) first_error: Option<String>,
    /// This field and the following ones are `None` if the broker's metrics are unknown.
    pub(super) broker_cpu_seconds_per_gb: Option<f64>,
    pub(super) client_cpu_seconds_per_gb: Option<f64>,
    pub(super) broker_cpu_us_per_record: Option<f64>,
    /// The number of group commits.
    pub(super) flushes: Option<f64>,
    pub(super) bytes_per_flush: Option<f64>,
    pub(super) logs_per_flush: Option<f64>,
    pub(super) machine: Machine,
    /// The speed of the run as a share of its control's.
    pub(super) share_of_machine: Option<f64>,
    /// Comparable work without a broker.
    pub(super) control: Option<Control>,
    /// The same for the bare loop with new memory, to which a log always writes.
    pub(super) share_of_fresh: Option<f64>,
    /// The control with memory that was not used before.
    pub(super) fresh: Option<Control>,
    /// How long requests wait for a core; only with a rate.
    pub(super) pauses_us: Option<Pauses>,
    /// Only with `--verify`.
    pub(super) verified: Option<FaultyRecords>,
    /// Whether `--verify` has found no fault.
    pub(super) is_intact: Option<bool>,
}

impl WorkloadReport {
    pub(super) fn new(plan: &Plan, phase: Phase, machine: Machine, controls: Controls) -> Self {
        let bytes_per_flush = phase.bytes_per_flush();
        let Phase { outcome, broker, .. } = phase;
        let per_gb = |seconds: f64| rounded(share(seconds, float(outcome.bytes) / GB), 3);
        let per_record = |seconds: f64| rounded(share(seconds * 1e6, float(outcome.records)), 3);
        let waited = outcome.latencies.percentiles();
        let arrived_us = phase.arrivals.as_ref().and_then(Latencies::percentiles);
        // If writers run at full speed, the time until a reader has a record only shows how far the
        // reader lags.
        let (latency_us, latency_of) = match plan.workload {
            Workload::EndToEnd => (arrived_us, "from sending a record until its reader has it"),
            _ => (waited, phase.latency_of),
        };
        let bytes_per_second = rate(outcome.bytes, outcome.time);
        let share_of = |control: &Option<Control>| {
            let p50 = latency_us.map(|latency| latency.p50);
            control.as_ref()?.share(bytes_per_second, p50)
        };
        let logs = broker.flushed_logs.zip(broker.flushes);
        Self {
            workload: plan.workload.name(),
            settings: PlanJson::from(plan),
            records: outcome.records,
            seconds: rounded(outcome.time.as_secs_f64(), 3),
            records_per_second: rounded(rate(outcome.records, outcome.time), 1),
            bytes_per_second: rounded(bytes_per_second, 0),
            read_records_per_second: phase.read_records_per_second.map(|rate| rounded(rate, 1)),
            latency_us,
            latency_of,
            acknowledged_us: waited.filter(|_| plan.workload != Workload::Consume),
            arrived_us,
            errors: outcome.errors.total(),
            errors_by_code: outcome.errors.by_code().clone(),
            first_error: outcome.errors.first().map(str::to_owned),
            broker_cpu_seconds_per_gb: broker.cpu_seconds.map(per_gb),
            client_cpu_seconds_per_gb: phase.client_cpu_seconds.map(per_gb),
            broker_cpu_us_per_record: broker.cpu_seconds.map(per_record),
            flushes: broker.flushes,
            bytes_per_flush: bytes_per_flush.map(|bytes| rounded(bytes, 0)),
            logs_per_flush: logs.map(|(logs, flushes)| rounded(share(logs, flushes), 1)),
            machine,
            share_of_machine: share_of(&controls.control),
            control: controls.control,
            share_of_fresh: share_of(&controls.fresh),
            fresh: controls.fresh,
            pauses_us: controls.pauses,
            verified: phase.verification.map(|it| it.verdict),
            is_intact: phase.verification.map(|it| it.is_intact),
        }
    }
}
