//! `thalweg republish`: publishes chosen records of one topic to another topic.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_command::table::Table;
use thalweg_operations::Failure;
use thalweg_operations::publish::{CopyKind, CopyRequest, Publisher, Republished, republish};
use thalweg_operations::read::RecordAddress;

use crate::complete;

/// Options of `thalweg republish`.
#[derive(Debug, Args)]
#[command(
    after_help = "A copy has the key, value, headers and timestamp of its record. It keeps its partition if both topics \
    have as many partitions. For the dead letters of a queue, try `thalweg queue redrive` first, which publishes nothing."
)]
pub(crate) struct RepublishArgs {
    /// The topic of the records
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    topic: String,

    /// The records, such as 0/4711
    #[arg(value_name = "PARTITION/OFFSET", required = true)]
    records: Vec<RecordAddress>,

    /// The topic of the copies
    #[arg(long, value_name = "TOPIC", add = ArgValueCandidates::new(complete::topics))]
    to: String,

    /// Publish dead letters in their jobs' order, without delays and the headers __dlq.errors.*
    #[arg(long)]
    as_jobs: bool,

    /// Publish the copies even if their schema ids name other schemas in that topic, or if they
    /// may override newer values in a compacted topic
    #[arg(long)]
    yes: bool,

    #[command(flatten)]
    connect: Connect,
}

impl RepublishArgs {
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { topic, records, to, as_jobs, yes, connect } = &self;
        let request = CopyRequest {
            source: topic,
            places: records,
            target: to,
            kind: if *as_jobs { CopyKind::Job } else { CopyKind::Record },
            is_confirmed: *yes,
        };
        let done = runtime()?.block_on(async {
            republish(&connect.client()?, &Publisher::default(), request).await
        })?;
        for warning in &done.warnings {
            console.note(&format!("warning: {warning}"));
        }
        let copies = done.result;
        if console.is_json() {
            return console.json(&copies);
        }
        let mut table = Table::new(&["RECORD", "COPY"]);
        for Republished { source_partition, source_offset, partition, offset } in copies {
            table.row([
                format!("{topic} {source_partition}/{source_offset}"),
                format!("{to} {partition}/{offset}"),
            ]);
        }
        Ok(console.table(&table)?)
    }
}
