//! The options, connections and limits that the tables of one run share.

use std::sync::Arc;
use std::time::Duration;

use indicatif::ProgressBar;
use serde::Serialize;
use thalweg_client::{Client, StartAt};
use thalweg_operations::{Failure, MemoryBudget};
use thalweg_registry_client::Decoder;
use thalweg_verdicts::Verdict;
use thalweg_verdicts::table::export;
use tokio::sync::{Semaphore, SemaphorePermit, mpsc};
use tokio_util::sync::CancellationToken;

use crate::positions::{GapCause, TableGap};
use crate::table::Tables;

/// The most rounds that read at once. Further rounds wait in order.
pub(crate) const READING_ROUNDS_MAX: usize = 3;

/// The memory for the rows of all tables, including the files that are being stored. The process
/// also needs the prefetched batches of each reading round, and the files of one merge.
const ROWS_BYTES_MAX: usize = 88 << 20;

/// The tables wait while so many events are not printed.
const EVENTS_MAX: usize = 256;

#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct ExportOptions {
    pub follow: bool,
    /// The time from one round to the next. A round that takes longer commits, and begins again.
    pub interval: Duration,
    /// The group that gets a copy of the positions.
    pub group: Option<String>,
    /// If a new history may begin: the start of the partitions that cannot continue.
    pub new_history: Option<StartAt>,
    pub skip_damaged: bool,
    pub value_schema: Option<String>,
    /// The registry of the decoder, in the form that a table stores.
    pub schema_registry: Option<String>,
    /// Whether the user has named that registry for the tables, which then take it over.
    pub is_registry_chosen: bool,
    /// How long a run that does not follow waits for open transactions.
    pub transaction_wait_max: Duration,
    /// Whether this run only brings the table up to date for an erasure.
    pub is_for_erasure: bool,
}

#[derive(Debug)]
pub enum ExportEvent {
    Added(Addition),
    /// A line for the user.
    Note(String),
    /// The last event of a table.
    Ended {
        topic: String,
        result: Result<(), Failure>,
    },
}

/// The rows and gaps that commits have added to a table.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Addition {
    pub topic: String,
    pub rows: u64,
    pub undecoded: u64,
    pub gaps: Vec<TableGap>,
}

impl Addition {
    /// A line for each new gap.
    pub(super) fn warnings(&self) -> Vec<String> {
        let verdict: Verdict = self.gaps.iter().filter_map(|it| it.finding(&self.topic)).collect();
        let report = verdict.report();
        let warnings = report.warnings.iter().map(|warning| format!("warning: {warning}"));
        let skipped = self.gaps.iter().filter(|gap| gap.reason == GapCause::Skipped);
        warnings.chain(skipped.map(|gap| gap.describe(&self.topic))).collect()
    }

    /// The failure for a new gap that the user has not asked for.
    pub(super) fn loss(&self) -> Option<Failure> {
        self.gaps.iter().any(|gap| gap.reason == GapCause::Deleted).then(|| {
            Failure::failed("the table has a new gap; `thalweg export status` lists its gaps")
                .with_codes([export::DELETED_RECORDS.name].into())
        })
    }
}

pub struct ExportResources {
    pub(super) client: Client,
    pub(super) tables: Tables,
    pub(super) decoder: Decoder,
    pub(super) options: ExportOptions,
    reading_rounds: Semaphore,
    /// Each round holds a clone while it waits for its turn.
    waiting: Arc<()>,
    pub(super) memory: MemoryBudget,
    /// Counts the rows, and is hidden until the command shows it.
    pub(super) progress: ProgressBar,
    /// Makes each table commit what it has read, and end.
    pub stop: CancellationToken,
    events: mpsc::Sender<ExportEvent>,
}

impl ExportResources {
    pub fn new(
        client: Client,
        tables: Tables,
        decoder: Decoder,
        options: ExportOptions,
    ) -> (Arc<Self>, mpsc::Receiver<ExportEvent>) {
        let (events, receiver) = mpsc::channel(EVENTS_MAX);
        let resources = Self {
            client,
            tables,
            decoder,
            options,
            reading_rounds: Semaphore::new(READING_ROUNDS_MAX),
            waiting: Arc::default(),
            memory: MemoryBudget::new(ROWS_BYTES_MAX),
            progress: ProgressBar::hidden(),
            stop: CancellationToken::new(),
            events,
        };
        (Arc::new(resources), receiver)
    }

    /// Waits until a further round may read.
    pub(super) async fn turn(&self) -> SemaphorePermit<'_> {
        let _waiting = Arc::clone(&self.waiting);
        self.reading_rounds.acquire().await.expect("it is never closed")
    }

    pub(super) fn has_waiting_rounds(&self) -> bool {
        Arc::strong_count(&self.waiting) > 1
    }

    pub(super) async fn report(&self, event: ExportEvent) {
        // Without a receiver, the process is ending.
        drop(self.events.send(event).await);
    }

    pub(super) async fn note(&self, line: String) {
        self.report(ExportEvent::Note(line)).await;
    }
}
