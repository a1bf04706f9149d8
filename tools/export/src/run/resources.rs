//! The options, connections and limits that the tables of one run share.

use std::sync::Arc;
use std::time::Duration;

use indicatif::ProgressBar;
use serde::Serialize;
use thalweg_client::Client;
use thalweg_operations::{Failure, MemoryBudget};
use thalweg_registry_client::Decoder;
use thalweg_verdicts::Verdict;
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;

use crate::positions::TableGap;
use crate::table::Tables;

/// The most rounds that read at once. Further rounds wait in order.
pub(crate) const READING_ROUNDS_MAX: usize = 3;

/// The memory for the rows of all tables, including the files that are being stored. The process
/// also needs the prefetched batches of each reading round, and the files of one merge.
const ROWS_BYTES_MAX: usize = 88 << 20;

/// The tables wait while so many events are not printed.
const EVENTS_MAX: usize = 256;

#[derive(Clone, Debug, Default)]
pub struct ExportOptions {
    pub follow: bool,
    /// The time from one round to the next. A round that takes longer commits, and begins again.
    pub interval: Duration,
    /// The group that gets a copy of the positions.
    pub group: Option<String>,
    pub new_history: bool,
    pub skip_damaged: bool,
    pub value_schema: Option<String>,
    /// How long a run that does not follow waits for open transactions.
    pub transaction_wait_max: Duration,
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
        let verdict: Verdict = self.gaps.iter().map(|gap| gap.finding(&self.topic)).collect();
        verdict.report().warnings.iter().map(|warning| format!("warning: {warning}")).collect()
    }
}

pub struct ExportResources {
    pub(super) client: Client,
    pub(super) tables: Tables,
    pub(super) decoder: Decoder,
    pub(super) options: ExportOptions,
    pub(super) reading_rounds: Semaphore,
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
            memory: MemoryBudget::new(ROWS_BYTES_MAX),
            progress: ProgressBar::hidden(),
            stop: CancellationToken::new(),
            events,
        };
        (Arc::new(resources), receiver)
    }

    pub(super) async fn report(&self, event: ExportEvent) {
        // Without a receiver, the process is ending.
        drop(self.events.send(event).await);
    }

    pub(super) async fn note(&self, line: String) {
        self.report(ExportEvent::Note(line)).await;
    }
}
