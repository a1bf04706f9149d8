//! The control of a run: comparable work without a broker, measured when the run has ended.
//!
//! `Kind::of` chooses the work. The [bare loop](super::bare_loop) runs twice: *fresh*, into memory
//! that was not used lately, and again after the run's files are deleted. *Pauses* are the times in
//! which a CPU core is not available.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use serde::Serialize;
use thalweg_client::Acks;
use thalweg_operations::clock::Started;
use thalweg_runtime::own_cpu;

use super::super::latency::{Latencies, Percentiles};
use super::super::number::{GB, float, length, rate, rounded, share, wide};
use super::super::payload::Payload;
use super::super::plan::{BenchDurability, Plan, Workload};
use super::bare_loop::BareLoop;
use super::describe::free_memory_bytes;
use super::echo::Echo;
use super::pauses::Pauses;
use super::transfer::{self, Transfer, free_bytes, stream};
use crate::system::sync_file_system;

/// Each control ends after this time.
const TIME_MAX: Duration = Duration::from_secs(10);

/// The minimum size of a stream. A shorter one would mostly measure the start of its connections.
const STREAM_BYTES_MIN: u64 = 1024 * 1024 * 1024;

/// The most bytes that a control writes between two syncs.
const GROUP_BYTES_MAX: f64 = 64.0 * 1024.0 * 1024.0;

/// The bare loop deletes its oldest files beyond this size, so that it writes to the same memory
/// again.
const KEPT_BYTES: u64 = 4 * 1024 * 1024 * 1024;

/// Pauses are measured for as long as the run took, within these bounds, so that rare pauses appear
/// in both or in neither.
const PAUSES_TIME_MIN: Duration = Duration::from_secs(2);
const PAUSES_TIME_MAX: Duration = Duration::from_secs(10);

/// The result of a control.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct Control {
    pub(crate) what: &'static str,
    seconds: f64,
    pub(crate) records_per_second: f64,
    pub(crate) bytes_per_second: f64,
    /// Client and server together: both are threads of this process.
    cpu_seconds_per_gb: f64,
    pub(crate) latency_us: Option<Percentiles>,
}

/// The controls of a run; `None` where no control is comparable.
#[derive(Debug, Default)]
pub(crate) struct Controls {
    pub(crate) control: Option<Control>,
    /// The bare loop with new memory.
    pub(crate) fresh: Option<Control>,
    /// Only for runs with a rate: without one, records do not arrive at independent times.
    pub(crate) pauses: Option<Pauses>,
}

/// A run that has ended, with its files still in place.
pub(crate) struct FinishedRun {
    pub(crate) plan: Plan,
    pub(crate) payload: Payload,
    /// Bytes of values that were written, or read.
    pub(crate) bytes: u64,
    pub(crate) bytes_per_flush: Option<f64>,
    pub(crate) time: Duration,
}

/// The work of a control.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    BareLoop,
    /// Writes groups of this many bytes and syncs each.
    SyncedGroups(usize),
    Stream,
    Echo {
        is_synced: bool,
    },
}

impl Kind {
    /// The control that is comparable with a run.
    fn of(plan: &Plan, bytes_per_flush: Option<f64>) -> Option<Self> {
        let is_synced = plan.acks == Acks::All && plan.durability == Some(BenchDurability::Synced);
        match plan.workload {
            Workload::EndToEnd => Some(Self::Echo { is_synced }),
            Workload::Produce if plan.one_at_a_time => Some(Self::Echo { is_synced }),
            // With a rate, the throughput is fixed. With readers, it is unknown which share of the
            // machine the writers get.
            Workload::Produce if plan.rate.is_some() => None,
            Workload::Mixed => None,
            Workload::Produce if is_synced => {
                bytes_per_flush.map(|bytes| Self::SyncedGroups(group_bytes(bytes)))
            }
            Workload::Produce => Some(Self::BareLoop),
            Workload::Consume => Some(Self::Stream),
        }
    }
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a positive number, bounded here"
)]
fn group_bytes(bytes: f64) -> usize {
    bytes.clamp(1.0, GROUP_BYTES_MAX) as usize
}

impl FinishedRun {
    /// Measures all controls of the run, and deletes `run_files`.
    ///
    /// The host of a virtual machine reclaims memory that the guest does not use. While the files
    /// of the run still occupy their memory, the bare loop gets new memory, as the run did.
    pub(crate) fn measure(&self, folder: &Path, run_files: &Path) -> io::Result<Controls> {
        let pauses = self
            .plan
            .rate
            .map(|_| Pauses::measure(self.time.clamp(PAUSES_TIME_MIN, PAUSES_TIME_MAX)));
        let pauses = pauses.transpose()?;
        let Some(kind) = Kind::of(&self.plan, self.bytes_per_flush) else {
            return Ok(Controls { pauses, ..Controls::default() });
        };
        let fresh = (kind == Kind::BareLoop).then(|| self.fresh(&folder.join("fresh")));
        let fresh = fresh.transpose()?;
        if run_files.exists() {
            fs::remove_dir_all(run_files)?;
        }
        let folder = folder.join("control");
        fs::create_dir(&folder)?;
        let control = match kind {
            Kind::BareLoop => {
                self.bare_loop("the bare produce loop", self.bytes, KEPT_BYTES, &folder)
            }
            Kind::SyncedGroups(group_bytes) => self
                .control("groups of the same size, each written and synced", || {
                    transfer::synced(&folder, group_bytes, self.bytes, TIME_MAX)
                }),
            Kind::Stream => self.control("the loopback stream", || {
                let connections = wide(self.plan.consumers);
                stream(connections, self.bytes.max(STREAM_BYTES_MIN) / connections, TIME_MAX)
            }),
            Kind::Echo { is_synced } => self.echo(is_synced, &folder),
        };
        Ok(Controls { control: Some(control?), fresh, pauses })
    }

    /// The bare loop with new memory: as much as the run wrote, if disk and free memory allow it.
    fn fresh(&self, folder: &Path) -> io::Result<Control> {
        fs::create_dir(folder)?;
        // Otherwise the kernel would write the run's dirty pages to disk during the measurement.
        sync_file_system(folder)?;
        let memory_bytes = free_memory_bytes().unwrap_or(u64::MAX);
        let bytes = self.bytes.min(free_bytes(folder)? / 4).min(memory_bytes / 2);
        let control =
            self.bare_loop("the bare produce loop into new memory", bytes, u64::MAX, folder);
        fs::remove_dir_all(folder)?;
        control
    }

    fn bare_loop(
        &self,
        what: &'static str,
        bytes: u64,
        kept_bytes: u64,
        folder: &Path,
    ) -> io::Result<Control> {
        let bare_loop = BareLoop {
            payload: &self.payload,
            record_bytes: self.plan.record_bytes,
            batch_bytes: self.plan.batch_bytes,
            compression: self.plan.compression,
            connections: wide(self.plan.producers),
            bytes,
            kept_bytes,
            time_max: TIME_MAX,
            folder,
        };
        self.control(what, || bare_loop.run())
    }

    fn echo(&self, is_synced: bool, folder: &Path) -> io::Result<Control> {
        let what = if is_synced { "bare echo, each synced" } else { "bare echo" };
        let echo = Echo { bytes: self.plan.record_bytes, synced_in: is_synced.then_some(folder) };
        let mut latencies = Latencies::new();
        let control = self.control(what, || {
            let started = Started::now();
            latencies = echo.run()?;
            Ok(Transfer { bytes: 0, time: started.elapsed() })
        })?;
        Ok(Control { latency_us: latencies.percentiles(), ..control })
    }

    /// Measures `work`, which returns the bytes of values and the time that they took.
    fn control(
        &self,
        what: &'static str,
        work: impl FnOnce() -> io::Result<Transfer>,
    ) -> io::Result<Control> {
        let cpu_before = own_cpu();
        let Transfer { bytes, time } = work()?;
        let cpu = own_cpu().zip(cpu_before).map(|(now, before)| now.saturating_sub(before));
        let cpu_seconds = cpu.unwrap_or_default().as_secs_f64();
        Ok(Control {
            what,
            seconds: rounded(time.as_secs_f64(), 3),
            records_per_second: rounded(rate(bytes, time) / length(self.plan.record_bytes), 1),
            bytes_per_second: rounded(rate(bytes, time), 0),
            cpu_seconds_per_gb: rounded(share(cpu_seconds, float(bytes) / GB), 3),
            latency_us: None,
        })
    }
}

impl Control {
    /// The speed of a run as a share of the control's: of its throughput, or of its median latency.
    pub(crate) fn share(&self, bytes_per_second: f64, p50_us: Option<f64>) -> Option<f64> {
        let part = match self.latency_us {
            Some(latency) => share(latency.p50, p50_us?),
            None => share(bytes_per_second, self.bytes_per_second),
        };
        Some(rounded(part, 4))
    }
}
