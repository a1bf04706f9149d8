//! `thalweg bench machine`: measures this machine without a broker. It covers the pauses of CPU
//! cores, memory, disk, loopback, and the [bare loop](super::bare_loop).

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde::Serialize;
use thalweg_client::Compression;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;

use super::super::figure::{Figure, show_figures};
use super::super::folder::folder;
use super::super::latency::Latencies;
use super::super::number::{length, rate};
use super::super::payload::{Payload, PayloadKind};
use super::bare_loop::BareLoop;
use super::describe::Machine;
use super::echo::Echo;
use super::pauses::Pauses;
use super::transfer::{self, Transfer};

const KIB: usize = 1024;
const MIB: usize = 1024 * 1024;

/// The maximum number of bytes that each loop writes or sends.
const LOOP_BYTES: u64 = 2 << 30;

/// Pauses are rare, so they are measured for this many times the duration of the other
/// measurements.
const PAUSES_TIMES: u32 = 2;

#[derive(Debug, Args)]
pub struct MachineArgs {
    /// Where to create the files (default: on the disk of the current folder)
    #[arg(long, value_name = "FOLDER")]
    data_dir: Option<PathBuf>,

    /// Maximum duration of each measurement
    #[arg(short, long, value_name = "TIME", default_value = "1s", value_parser = thalweg_command::wait::parse)]
    duration: Duration,
}

#[derive(Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(crate) struct MachineReport {
    machine: Machine,
    figures: Vec<Figure>,
    pauses_us: Pauses,
}

impl MachineArgs {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let folder = folder(self.data_dir.as_deref())?;
        let machine = Machine::describe(folder.path(), None);
        let measured = self.measure(folder.path());
        let (figures, pauses_us) =
            measured.map_err(|error| Failure::failed(format!("cannot measure: {error}")))?;
        folder.close().map_err(|error| {
            Failure::failed(format!("cannot remove a temporary folder: {error}"))
        })?;
        if !console.is_json() {
            return Ok(show_figures(console, &figures, &machine)?);
        }
        console.json(&MachineReport { machine, figures, pauses_us })
    }

    fn measure(&self, folder: &Path) -> io::Result<(Vec<Figure>, Pauses)> {
        // Measure pauses first, while the kernel has no dirty pages to write to disk.
        let pauses = Pauses::measure(PAUSES_TIMES * self.duration)?;
        let still = "cores standing still";
        let mut figures = vec![
            Figure::new(still, pauses.all.share * 100.0, "% of the time"),
            Figure::new("wait for a core, p99", pauses.all.p99, "µs"),
            Figure::new("wait for a core, longest", pauses.all.max, "µs"),
        ];
        self.throughput(folder, &mut figures)?;
        for (what, synced_in) in [("echo of 1 KiB", None), ("echo of 1 KiB, synced", Some(folder))]
        {
            let latencies = Echo { bytes: KIB, synced_in }.run()?;
            figures.extend(p50(what, &latencies));
        }
        remove_files(folder)?;
        for record_bytes in [KIB, 100] {
            for batch_bytes in [MIB, 16 * KIB] {
                figures.push(self.bare_loop(folder, record_bytes, batch_bytes)?);
                remove_files(folder)?;
            }
        }
        Ok((figures, pauses))
    }

    fn throughput(&self, folder: &Path, figures: &mut Vec<Figure>) -> io::Result<()> {
        let time = self.duration;
        let mut add = |what: &str, Transfer { bytes, time }: Transfer| {
            figures.push(Figure::new(what, rate(bytes, time) / 1e9, "GB/s"));
        };
        add("copy memory, 64 KiB", transfer::copy());
        transfer::touch_memory(folder, LOOP_BYTES)?;
        let written = transfer::page_cache(folder, "cache", LOOP_BYTES, time)?;
        add("write to the page cache, 64 KiB", written);
        remove_files(folder)?;
        for (what, group_bytes) in
            [("write and fdatasync, 64 KiB", 64 * KIB), ("write and fdatasync, 1 MiB", MIB)]
        {
            add(what, transfer::synced(folder, group_bytes, LOOP_BYTES, time)?);
        }
        add("loopback stream, 1 MiB", transfer::stream(1, 2 * LOOP_BYTES, time)?);
        Ok(())
    }

    fn bare_loop(
        &self,
        folder: &Path,
        record_bytes: usize,
        batch_bytes: usize,
    ) -> io::Result<Figure> {
        transfer::touch_memory(folder, LOOP_BYTES)?;
        let bare_loop = BareLoop {
            payload: &Payload::new(&PayloadKind::Random, record_bytes)?,
            record_bytes,
            batch_bytes,
            compression: Compression::None,
            connections: 1,
            bytes: LOOP_BYTES,
            kept_bytes: u64::MAX,
            time_max: self.duration,
            folder,
        };
        let Transfer { bytes, time } = bare_loop.run()?;
        let what = format!("bare produce loop, {record_bytes} B in {} KiB", batch_bytes / KIB);
        let records_per_second = rate(bytes, time) / length(record_bytes);
        Ok(Figure::new(what, records_per_second / 1e6, "M records/s"))
    }
}

fn p50(what: &str, latencies: &Latencies) -> Option<Figure> {
    let measured = latencies.percentiles()?;
    Some(Figure::new(format!("{what}, p50"), measured.p50, "µs"))
}

fn remove_files(folder: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        std::fs::remove_file(entry?.path())?;
    }
    Ok(())
}
