//! Publishes the input, from the first line to the last receipt.

use std::collections::VecDeque;
use std::pin::pin;

use serde::Serialize;
use thalweg_client::{Delivered, Producer, Receipt, SendError};

use super::lines::{EXACT_HINT, Input, LinePosition, Piece};
use super::progress::{Progress, retries};
use super::refusal::{culprit, is_of};
use super::shape::Shape;
use crate::clock::Started;
use crate::console::Console;
use crate::failure::{Failure, undelivered};
use crate::signals::EndSignals;
use crate::{text, values};

/// The progress so far.
#[derive(Default)]
struct Counts {
    /// Records that were sent.
    sent: u64,
    /// The size of their lines in bytes.
    bytes: u64,
    /// Records that the broker has acknowledged.
    delivered: u64,
    /// Lines that are no UTF-8 text.
    odd: u64,
}

/// The result as JSON.
#[derive(Serialize)]
struct Summary<'a> {
    topic: &'a str,
    records: u64,
    bytes: u64,
    seconds: f64,
    records_per_second: u64,
    batches: u64,
    /// The size of all batches as they were sent, after compression.
    sent_bytes: u64,
    /// The number of retries of batches.
    retries: u64,
}

/// A record that was sent, and its line.
struct Sent {
    position: LinePosition,
    receipt: Receipt,
}

/// One run of the command.
pub(super) struct Run<'a> {
    shape: &'a Shape,
    input: Input,
    producer: Producer,
    /// Records without a receipt, in the order of their lines.
    waiting: VecDeque<Sent>,
    counts: Counts,
    progress: Progress,
    started: Started,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        shape: &'a Shape,
        input: Input,
        producer: Producer,
        progress: Progress,
    ) -> Self {
        let (waiting, counts, started) = (VecDeque::new(), Counts::default(), Started::now());
        Self { shape, input, producer, waiting, counts, progress, started }
    }

    /// Publishes all lines and waits for all receipts. The first signal stops reading the input, the second ends the run at
    /// once.
    pub(super) async fn all(&mut self, mut signals: EndSignals) -> Result<(), Failure> {
        let stopper = self.input.stopper();
        let mut publishing = pin!(self.publish());
        let signal = tokio::select! {
            result = &mut publishing => return result,
            signal = signals.next() => signal,
        };
        stopper.stop();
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
            let Self { input, waiting, progress, .. } = self;
            let next = async {
                tokio::select! {
                    piece = input.next() => Next::Piece(piece),
                    // Report a failed delivery even while no input arrives.
                    (position, result) = oldest(waiting), if !waiting.is_empty() => Next::Settled(position, result),
                }
            };
            match progress.during(next).await {
                Next::Piece(Some(piece)) => self.send(&piece?).await?,
                Next::Piece(None) => return Ok(()),
                Next::Settled(position, result) => self.settle(position, result)?,
            }
        }
    }

    async fn send(&mut self, piece: &Piece) -> Result<(), Failure> {
        // An odd line of JSON is an error.
        let odd_lines = (!self.shape.is_json()).then(|| piece.odd_lines());
        for (position, line) in odd_lines.into_iter().flatten() {
            // The first odd line decides, because some lines of binary data look like text.
            if self.counts.odd == 0 {
                let problem = text::problem(line);
                if !text::is_binary(line) {
                    let problem = format!("the line is {problem}{EXACT_HINT}");
                    return Err(self.failed(position, &problem));
                }
                let position = self.input.describe(position);
                self.progress.note(&format!(
                    "warning: {position} is {problem}; such lines are published as they are"
                ));
            }
            self.counts.odd += 1;
        }
        for (position, line) in piece.lines() {
            let draft =
                self.shape.draft(line).map_err(|problem| self.failed(position, &problem))?;
            let Some(draft) = draft else { continue };
            let record = self.shape.record(&draft);
            let receipt = match self.producer.try_send(&record) {
                Ok(Some(receipt)) => Ok(receipt),
                Ok(None) => self.progress.during(self.producer.send(record)).await,
                Err(error) => Err(error),
            };
            let receipt = receipt.map_err(|error| self.failed(position, &undelivered(&error)))?;
            self.waiting.push_back(Sent { position, receipt });
            self.counts.sent += 1;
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

    /// Waits for all receipts. Returns the first error.
    async fn deliver_rest(&mut self) -> Result<(), Failure> {
        // Flush, so as not to wait for a long linger. Ignore the result, because the receipts contain the errors.
        drop(self.progress.during(self.producer.flush()).await);
        let mut first = Ok(());
        while !self.waiting.is_empty() {
            let (position, result) = oldest(&mut self.waiting).await;
            first = first.and(self.settle(position, result));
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
                let index = culprit(&error).filter(|index| *index > 0);
                let of_it = index.and_then(|index| {
                    self.waiting.iter().find(|sent| is_of(&sent.receipt, index, &error))
                });
                let position = of_it.map_or(position, |sent| sent.position);
                Err(self.failed(position, &undelivered(&error)))
            }
        }
    }

    fn failed(&self, position: LinePosition, problem: &dyn std::fmt::Display) -> Failure {
        Failure::failed(format!("{}: {problem}", self.input.describe(position)))
    }

    /// Prints the summary.
    pub(super) fn end(
        self,
        result: Result<(), Failure>,
        topic: &str,
        console: &mut Console,
    ) -> Result<(), Failure> {
        self.progress.finish();
        let time = self.started.elapsed();
        let Counts { sent, bytes, delivered, odd } = self.counts;
        let stats = self.producer.stats();
        if odd > 1 {
            console.note(&format!("warning: {} are not UTF-8 text", values::count(odd, "line")));
        }
        if result.is_err() && sent == 0 {
            console.note(&format!("nothing was sent to {topic}"));
            return result;
        }
        if result.is_err() {
            console.note(&format!(
                "{} of {} records that were sent were delivered to {topic}, in {} ({})",
                values::grouped(delivered),
                values::grouped(sent),
                values::time(time),
                retries(stats.retries),
            ));
            return result;
        }
        let per_second = values::rate(delivered, time);
        if console.is_json() {
            let seconds = time.as_secs_f64();
            console.json(&Summary {
                topic,
                records: delivered,
                bytes,
                seconds,
                records_per_second: per_second,
                batches: stats.batches,
                sent_bytes: stats.bytes,
                retries: stats.retries,
            })?;
        }
        console.note(&format!(
            "published {}, {}, to {topic} in {} ({} records/s, {}/s, {})",
            values::count(delivered, "record"),
            values::size(bytes),
            values::time(time),
            values::grouped(per_second),
            values::size(values::rate(bytes, time)),
            retries(stats.retries),
        ));
        Ok(())
    }
}

/// The next event.
enum Next {
    Piece(Option<Result<Piece, Failure>>),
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
