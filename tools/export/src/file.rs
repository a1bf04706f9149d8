//! `thalweg export file`: writes a topic to one Parquet file.
//!
//! The file gets its name only when it is complete. Memory holds one row group at a time.

use std::fs::Permissions;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use serde_json::json;
use tempfile::NamedTempFile;
use thalweg_client::{Client, ConsumedRecord, StartAt};
use thalweg_command::console::Console;
use thalweg_command::signals::until_interrupted;
use thalweg_command::stderr;
use thalweg_operations::Failure;
use thalweg_operations::read::{Gap, RangeReader, ReadRequest, Reason, Start, StartFrom};
use thalweg_operations::values::{count, grouped};
use thalweg_protocol::batch::RecordRef;
use thalweg_registry_client::Decoder;

use crate::rows::{Rows, SchemaSource};
use crate::spinner::show_spinner;

const PREFETCH_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The number of rows between two updates of the progress.
const PROGRESS_ROWS: u64 = 4096;

#[derive(Debug, Args)]
pub struct Options {
    /// The topic
    topic: String,

    /// The Parquet file to write
    #[arg(long, value_name = "FILE")]
    to: PathBuf,

    /// Where to start: beginning, an offset, a time (2018-02-01T12:30:00Z, @milliseconds), or how
    /// long ago (1h)
    #[arg(long, value_name = "POSITION", default_value = "beginning", allow_hyphen_values = true)]
    #[arg(value_parser = StartFrom::parse_without_last)]
    from: StartFrom,

    /// The JSON Schema that gives columns to plain JSON: SUBJECT or SUBJECT@VERSION
    #[arg(long, value_name = "SUBJECT")]
    value_schema: Option<String>,

    /// Replace the file if it exists
    #[arg(long)]
    force: bool,
}

/// `timeout` is the longest wait for an open transaction.
pub async fn run(
    options: &Options,
    client: &Client,
    decoder: Decoder,
    timeout: Duration,
    console: &mut Console,
) -> Result<(), Failure> {
    until_interrupted(Box::pin(options.export(client, decoder, timeout, console))).await
}

impl Options {
    async fn export(
        &self,
        client: &Client,
        decoder: Decoder,
        timeout: Duration,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let mut file = self.temporary_file()?;
        let mut reader = self.open_reader(client, timeout).await?;
        let source = SchemaSource::new(decoder, self.value_schema.as_deref()).await?;
        let mut rows = Rows::for_one_file(&self.topic, &source).await?;
        let progress = ProgressBar::hidden();
        show_spinner(&progress, console);
        while let Some(record) = reader.next().await.transpose()? {
            rows.push(record.partition, &borrowed(&record), 0).await?;
            file.write_all(&rows.take_encoded()).map_err(|error| self.cannot_write(&error))?;
            if rows.count().is_multiple_of(PROGRESS_ROWS) {
                progress.set_position(rows.count());
            }
        }
        let finished = rows.finish()?;
        let [rest] = &finished.files[..] else { unreachable!("the rows are for one file") };
        self.complete(file, &rest.bytes).map_err(|error| self.cannot_write(&error))?;
        progress.finish_and_clear();
        self.report(finished.rows, finished.undecoded, console)
    }

    fn temporary_file(&self) -> Result<NamedTempFile, Failure> {
        let shown = self.to.display();
        if self.to.to_string_lossy().contains("://") || self.to.is_dir() {
            return Err(Failure::usage(format!("--to {shown}: expected the name of a file"))
                .with_hint("`thalweg export run` keeps a table in a folder or a bucket"));
        }
        if self.to.exists() && !(self.force && self.to.is_file()) {
            let hint = self.to.is_file().then_some("`--force` replaces it");
            return Err(Failure::failed(format!("{shown} exists")).with_hints(hint));
        }
        let folder = self.to.parent().filter(|folder| !folder.as_os_str().is_empty());
        tempfile::Builder::new()
            .prefix(".thalweg-export-")
            // The user's umask applies, as to any new file.
            .permissions(Permissions::from_mode(0o666))
            .tempfile_in(folder.unwrap_or(Path::new(".")))
            .map_err(|error| self.cannot_write(&error))
    }

    async fn open_reader(
        &self,
        client: &Client,
        timeout: Duration,
    ) -> Result<RangeReader, Failure> {
        let request = ReadRequest {
            start: Start::At(self.from.0),
            transaction_wait: timeout,
            prefetch_bytes_max: Some(PREFETCH_BYTES_MAX),
            ..ReadRequest::new(&self.topic)
        };
        let reader = RangeReader::open(client, &request).await?;
        let lines = Gap::describe_all(&self.topic, reader.gaps());
        let may_pass = reader.gaps().iter().any(|gap| gap.reason != Reason::Deleted);
        // As in `run`, deleted records are a loss only if the user has named their offsets.
        if may_pass || (!lines.is_empty() && matches!(self.from.0.fixed(), StartAt::Offset(_))) {
            let text = format!("the file would be incomplete:\n  {}", lines.join("\n  "));
            return Err(Failure::failed(text).with_hint(if may_pass {
                "a longer `--timeout` waits longer"
            } else {
                "`--from beginning` writes the records that are left"
            }));
        }
        for line in lines {
            stderr::note(&format!("warning: {line}"));
        }
        Ok(reader)
    }

    fn complete(&self, mut file: NamedTempFile, rest: &[u8]) -> io::Result<()> {
        file.write_all(rest)?;
        file.as_file().sync_all()?;
        if self.force { file.persist(&self.to) } else { file.persist_noclobber(&self.to) }?;
        Ok(())
    }

    fn report(&self, rows: u64, undecoded: u64, console: &mut Console) -> Result<(), Failure> {
        let topic = &self.topic;
        let file = self.to.to_string_lossy();
        if console.is_json() {
            let summary =
                json!({"topic": topic, "file": file, "rows": rows, "undecoded": undecoded});
            return console.json(&summary);
        }
        let written = format!("{topic}: wrote {} to {file}", count(rows, "row"));
        Ok(console.line(&match undecoded {
            0 => written,
            _ => format!("{written}, {} of them undecoded; see _record.error", grouped(undecoded)),
        })?)
    }

    fn cannot_write(&self, error: &io::Error) -> Failure {
        Failure::failed(format!("cannot write {}: {error}", self.to.display()))
    }
}

pub(crate) fn borrowed(record: &ConsumedRecord) -> RecordRef<'_> {
    RecordRef {
        offset: record.offset,
        timestamp: record.timestamp,
        key: record.key.as_deref(),
        value: record.value.as_deref(),
        headers: record.headers.borrow(),
    }
}
