//! Publishes the input, from the first line to the last receipt.
//!
//! The input arrives in chunks of lines (`LineChunk`). Each line becomes a record for the `Sink`,
//! which is a producer or a transaction; `KEEPS_DELIVERED` is false for a transaction. A *send
//! receipt* is the future result of one record. Receipts are awaited in the order of the lines, so
//! that an error can name its line.

use std::collections::VecDeque;
use std::pin::pin;

use thalweg_client::{Client, Delivered, Receipt, SendError};
use thalweg_command::signals::EndSignals;
use thalweg_operations::failure::{Failure, undelivered};
use thalweg_operations::publish::{
    CopyCheck, Draft, LineFormat, SchemaCheck, TombstoneRouter, TopicRules, invalid_index,
    own_refusal,
};
use thalweg_operations::{text, values};

use super::lines::InputChunks;
use super::piece::{LineChunk, LinePosition};
use super::progress::ProduceProgress;
use super::sink::Sink;
use super::summary::ProduceCounts;

/// The hint for lines that are not text.
const EXACT_HINT: &str =
    "if the records are meant to be binary, `--format bytes` publishes the bytes between line ends";

const STOPPING: &str = "stopping once the lines that were read are delivered; another Ctrl-C or \
    SIGTERM ends the command at once, and may lose those lines";

/// A record that was sent, and its line.
struct Sent {
    position: LinePosition,
    receipt: Receipt,
}

/// One run of the command.
pub(super) struct Run<'a, S> {
    shape: &'a LineFormat,
    rules: TopicRules,
    copy_check: CopyCheck,
    router: TombstoneRouter,
    schemas: SchemaCheck,
    input: InputChunks,
    sink: &'a mut S,
    /// Records without a receipt, in the order of their lines.
    waiting: VecDeque<Sent>,
    counts: ProduceCounts,
    progress: ProduceProgress,
}

impl<'a, S: Sink> Run<'a, S> {
    pub(super) fn new(
        client: &Client,
        shape: &'a LineFormat,
        rules: TopicRules,
        input: InputChunks,
        sink: &'a mut S,
        progress: ProduceProgress,
    ) -> Self {
        let copy_check = CopyCheck::new(client, shape, rules);
        let router = TombstoneRouter::new(client, shape, rules);
        let schemas = SchemaCheck::new(client, shape, rules);
        let waiting = VecDeque::new();
        let counts = ProduceCounts::default();
        Self { shape, rules, copy_check, router, schemas, input, sink, waiting, counts, progress }
    }

    /// Publishes all lines and waits for all receipts. The first signal stops reading the input,
    /// the second ends the run at once. In a transaction, the first signal ends the run.
    pub(super) async fn all(&mut self, mut signals: EndSignals) -> Result<(), Failure> {
        let stopper = self.input.stopper();
        let stopping = self.progress.late_note(STOPPING);
        let mut publishing = pin!(self.publish());
        let signal = tokio::select! {
            result = &mut publishing => {
                // Ctrl-C also ends the writer of a pipe. A transaction must not take that for the
                // end of its input.
                if S::KEEPS_DELIVERED || !signals.has_arrived() {
                    return result;
                }
                signals.next().await
            }
            signal = signals.next() => signal,
        };
        stopper.stop();
        if !S::KEEPS_DELIVERED {
            return Err(Failure::failed(format!("ended by {signal}")));
        }
        tokio::select! {
            result = publishing => result.and_then(|()| {
                let rest = match stopper.unfinished_bytes() {
                    0 => String::new(),
                    bytes => format!(
                        ", but not the {} of a last line without an end",
                        values::count(bytes, "byte")
                    ),
                };
                Err(Failure::failed(format!("ended by {signal}; all lines that were read are delivered{rest}")))
            }),
            signal = signals.next() => Err(Failure::failed(format!(
                "ended at once by another {signal}; lines that are not acknowledged may be stored or not"
            ))),
            never = stopping => match never {},
        }
    }

    async fn publish(&mut self) -> Result<(), Failure> {
        let sent = self.send_all().await;
        // Records that were sent before the failure are still delivered and counted.
        let delivered = self.deliver_rest().await;
        sent.and(delivered)
    }

    async fn send_all(&mut self) -> Result<(), Failure> {
        loop {
            let first = self.first_waiting();
            let Self { input, waiting, progress, .. } = self;
            let next = async {
                tokio::select! {
                    piece = input.next() => Next::Piece(piece),
                    // Report a failed delivery even while no input arrives.
                    (position, result) = oldest(waiting), if !waiting.is_empty() => Next::Settled(position, result),
                }
            };
            match progress.during(first, next).await {
                Next::Piece(Some(piece)) => self.send(&piece?).await?,
                Next::Piece(None) => return Ok(()),
                Next::Settled(position, result) => self.settle(position, result)?,
            }
        }
    }

    async fn send(&mut self, piece: &LineChunk) -> Result<(), Failure> {
        for warning in &piece.warnings {
            self.progress.note(warning);
        }
        // JSON needs no check here, because a line that is not text fails to parse below.
        let refused = if self.shape.is_json() { None } else { piece.first_line_without_text() };
        let has_begun = self.counts.sent > 0;
        self.router.renew();
        for (position, line) in piece.lines() {
            // Once records are sent, all lines before the refused line follow, so that the user can
            // continue there.
            if let Some((refused_position, refused_line)) = refused
                && (position == refused_position || !has_begun)
            {
                let failure =
                    Failure::failed(format!("the line is {}", text::problem(refused_line)));
                return Err(self.failed(refused_position, failure.with_hint(EXACT_HINT)));
            }
            let draft = self
                .shape
                .draft(line)
                .map_err(|problem| self.failed(position, Failure::failed(problem)))?;
            let Some(draft) = draft else { continue };
            let checked = self.copy_check.check_override(self.shape, line, &draft);
            checked.map_err(|failure| self.failed(position, failure))?;
            let warnings = self.schemas.check(self.shape, &draft).await;
            for warning in warnings.map_err(|failure| self.failed(position, failure))? {
                let position = self.input.describe(position);
                self.progress.note(&format!("warning: {position}: {warning}"));
            }
            let kept = self.rules.kept_partition(self.shape, line);
            let kept = kept.map_err(|failure| self.failed(position, failure))?;
            let warnings = self.copy_check.warnings(&draft, kept).await;
            for warning in warnings.map_err(|failure| self.failed(position, failure))? {
                let position = self.input.describe(position);
                self.progress.note(&format!("warning: {position}: {warning}"));
            }
            if let Some(key) = self.router.key_of(&draft) {
                let partitions = self.router.partitions(key).await;
                for partition in partitions.map_err(|failure| self.failed(position, failure))? {
                    self.send_record(position, &draft, Some(partition)).await?;
                }
            } else {
                self.send_record(position, &draft, kept).await?;
            }
            self.counts.bytes += u64::try_from(line.len()).unwrap_or(u64::MAX);
        }
        while let Some(oldest) = self.waiting.front()
            && let Some(result) = oldest.receipt.try_get()
        {
            let position = oldest.position;
            self.waiting.pop_front();
            self.settle(position, result)?;
        }
        self.progress.advance(piece.read_bytes);
        Ok(())
    }

    async fn send_record(
        &mut self,
        position: LinePosition,
        draft: &Draft<'_>,
        partition: Option<i32>,
    ) -> Result<(), Failure> {
        let record = self.shape.record(draft, partition);
        let receipt = match self.sink.try_send(&record) {
            Ok(Some(receipt)) => Ok(receipt),
            Ok(None) => {
                let first = self.first_waiting().or(Some(position));
                self.progress.during(first, self.sink.send(record)).await
            }
            Err(error) => Err(error),
        };
        // In a transaction, the refusal of an earlier line also fails the sending of this line.
        let receipt = receipt.map_err(|problem| {
            self.invalid_line().unwrap_or_else(|| self.failed(position, problem))
        })?;
        self.waiting.push_back(Sent { position, receipt });
        self.counts.sent += 1;
        Ok(())
    }

    /// Waits for all receipts. Returns the first error.
    async fn deliver_rest(&mut self) -> Result<(), Failure> {
        // Flush, so as not to wait for a long linger.
        self.progress.during(self.first_waiting(), self.sink.flush()).await;
        let mut first = Ok(());
        while !self.waiting.is_empty() {
            let (position, result) = oldest(&mut self.waiting).await;
            // Only the first error is worth a search for its line.
            if first.is_ok() || result.is_ok() {
                first = first.and(self.settle(position, result));
            }
        }
        first
    }

    /// Counts a delivered record, or returns the error with the line that caused it.
    fn settle(
        &mut self,
        position: LinePosition,
        result: Result<Delivered, SendError>,
    ) -> Result<(), Failure> {
        match result {
            Ok(_) => {
                self.counts.delivered += 1;
                if self.waiting.is_empty() {
                    self.progress.all_delivered(self.counts.delivered);
                }
                Ok(())
            }
            Err(error) => {
                // A refused batch fails all its records. Name the line that has caused the refusal,
                // which may be a later line than this.
                let has_later_cause = matches!(error, SendError::TransactionFailed)
                    || invalid_index(&error).is_some_and(|index| index > 0);
                let cause = if has_later_cause { self.invalid_line() } else { None };
                Err(cause.unwrap_or_else(|| self.failed(position, undelivered(&error))))
            }
        }
    }

    /// The failure of the first waiting line that has caused the refusal of its batch.
    fn invalid_line(&self) -> Option<Failure> {
        self.waiting.iter().find_map(|sent| {
            let error = own_refusal(&sent.receipt)?;
            Some(self.failed(sent.position, undelivered(&error)))
        })
    }

    fn first_waiting(&self) -> Option<LinePosition> {
        self.waiting.front().map(|sent| sent.position)
    }

    fn failed(&self, position: LinePosition, failure: Failure) -> Failure {
        failure.map_text(|cause| format!("{}: {cause}", self.input.describe(position)))
    }

    /// Removes the progress bar, and returns the totals.
    pub(super) fn end(self) -> ProduceCounts {
        self.progress.finish();
        self.counts
    }
}

/// The next event.
enum Next {
    Piece(Option<Result<LineChunk, Failure>>),
    Settled(LinePosition, Result<Delivered, SendError>),
}

/// Waits for the oldest receipt and removes it. Cancel-safe: a dropped call changes nothing.
async fn oldest(waiting: &mut VecDeque<Sent>) -> (LinePosition, Result<Delivered, SendError>) {
    let Some(Sent { position, receipt }) = waiting.front_mut() else {
        return std::future::pending().await;
    };
    let settled = (*position, receipt.await);
    waiting.pop_front();
    settled
}
