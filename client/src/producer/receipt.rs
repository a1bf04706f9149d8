//! The outcome of a record. The records of a batch share one, so that a record needs no allocation.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::task::{Context, Poll, Waker};

use thalweg_protocol::{Offset, PartitionIndex, TimestampMs};

use crate::error::SendError;

/// The position of a stored record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivered {
    /// The partition.
    pub partition: PartitionIndex,
    /// The record's offset; -1 with `acks=none`, or if the broker detected a duplicate whose offset
    /// it has forgotten.
    pub offset: Offset,
    /// The time when the broker appended the record if the topic uses `LogAppendTime`; otherwise
    /// -1, and the record keeps its own timestamp.
    pub timestamp: TimestampMs,
}

/// The outcome of a batch, awaited by the receipts of its records.
#[derive(Debug)]
pub(crate) struct BatchOutcome {
    /// Set once.
    resolution: OnceLock<Resolution>,
    waiting: Mutex<Vec<Waker>>,
}

/// The end of a batch.
#[derive(Debug)]
pub(crate) enum Resolution {
    /// It is stored or failed. The offset is that of its first record.
    Done(Result<Delivered, SendError>),
    /// It was split into smaller batches, each with its own outcome. In the order of the records.
    Split(Vec<SplitBatchPart>),
}

/// A part of a split batch.
#[derive(Clone, Debug)]
pub(crate) struct SplitBatchPart {
    /// The index of its first record in the split batch.
    pub(crate) first: u32,
    pub(crate) outcome: Arc<BatchOutcome>,
}

impl BatchOutcome {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { resolution: OnceLock::new(), waiting: Mutex::new(Vec::new()) })
    }

    /// Resolves all receipts; only the first call has an effect.
    pub(crate) fn resolve(&self, result: Result<Delivered, SendError>) {
        self.set(Resolution::Done(result));
    }

    /// Makes the receipts wait for the outcomes of these parts.
    pub(crate) fn split(&self, parts: Vec<SplitBatchPart>) {
        self.set(Resolution::Split(parts));
    }

    fn set(&self, resolution: Resolution) {
        if self.resolution.set(resolution).is_ok() {
            let waiting =
                std::mem::take(&mut *self.waiting.lock().unwrap_or_else(PoisonError::into_inner));
            waiting.into_iter().for_each(Waker::wake);
        }
    }

    pub(crate) fn is_resolved(&self) -> bool {
        self.resolution.get().is_some()
    }

    /// Returns the resolution if there is one; otherwise wakes `context`'s task later.
    fn poll(&self, context: &Context<'_>) -> Poll<&Resolution> {
        if let Some(resolution) = self.resolution.get() {
            return Poll::Ready(resolution);
        }
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        // Check again under the lock: `set` sets the resolution first and takes the wakers under
        // this lock afterwards.
        if let Some(resolution) = self.resolution.get() {
            return Poll::Ready(resolution);
        }
        let waker = context.waker();
        // A task that awaits many records of a batch registers them consecutively and is woken
        // once.
        if !waiting.last().is_some_and(|last| last.will_wake(waker)) {
            waiting.push(waker.clone());
        }
        Poll::Pending
    }
}

/// Waits until all these batches are stored or failed, including the parts of split ones.
pub(crate) async fn all_done(mut outcomes: Vec<Arc<BatchOutcome>>) {
    while let Some(outcome) = outcomes.pop() {
        let parts = poll_fn(|context| {
            outcome.poll(context).map(|resolution| match resolution {
                Resolution::Done(_) => Vec::new(),
                Resolution::Split(parts) => parts.clone(),
            })
        });
        outcomes.extend(parts.await.into_iter().map(|part| part.outcome));
    }
}

/// Consecutive records of one batch.
#[derive(Clone, Debug)]
struct Span {
    outcome: Arc<BatchOutcome>,
    /// The index of the first one in the batch.
    first: u32,
    records: u32,
}

impl Span {
    /// The same records in the parts of their split batch.
    fn within(&self, parts: &[SplitBatchPart]) -> Vec<Self> {
        let end = self.first + self.records;
        let ends = parts.iter().skip(1).map(|part| part.first).chain([u32::MAX]);
        let spans = parts.iter().zip(ends).map(|(part, part_end)| {
            let from = self.first.max(part.first);
            let to = end.min(part_end);
            let records = to.saturating_sub(from);
            Self { outcome: part.outcome.clone(), first: from.saturating_sub(part.first), records }
        });
        spans.filter(|span| span.records > 0).collect()
    }
}

/// A future that resolves to the position of one stored record.
///
/// Resolves by the delivery deadline, even if the producer is dropped. It may be dropped: the
/// record is delivered anyway, and [`Producer::flush`](crate::Producer::flush) reports failures.
#[must_use = "await it to know whether the record is stored, or drop it and flush later"]
pub struct Receipt {
    pub(crate) outcome: Arc<BatchOutcome>,
    /// The record's index in its batch.
    pub(crate) delta: u32,
}

impl Receipt {
    /// The outcome, if it is known already.
    pub fn try_get(&self) -> Option<Result<Delivered, SendError>> {
        let (outcome, delta) = self.sent_in();
        match outcome.resolution.get()? {
            Resolution::Done(result) => Some(of_record(result, delta)),
            Resolution::Split(_) => None,
        }
    }

    /// The record's index in its batch, from 0. Brokers that refuse a batch name the offending
    /// record by this index.
    pub fn index_in_batch(&self) -> u32 {
        self.sent_in().1
    }

    /// The outcome of the batch that holds the record now, and the record's index there.
    fn sent_in(&self) -> (&Arc<BatchOutcome>, u32) {
        let mut outcome = &self.outcome;
        let mut delta = self.delta;
        while let Some(Resolution::Split(parts)) = outcome.resolution.get()
            && let Some(part) = parts.iter().rfind(|part| part.first <= delta)
        {
            outcome = &part.outcome;
            delta -= part.first;
        }
        (outcome, delta)
    }
}

/// The outcome of the record at `delta` in a batch.
fn of_record(result: &Result<Delivered, SendError>, delta: u32) -> Result<Delivered, SendError> {
    let first = result.as_ref().map_err(Clone::clone)?;
    let offset = if first.offset == Offset::NONE {
        Offset::NONE
    } else {
        first.offset.plus(i64::from(delta))
    };
    Ok(Delivered { offset, ..*first })
}

impl Future for Receipt {
    type Output = Result<Delivered, SendError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        loop {
            let (outcome, delta) = self.sent_in();
            match outcome.poll(context) {
                Poll::Ready(Resolution::Done(result)) => {
                    return Poll::Ready(of_record(result, delta));
                }
                // Split since `sent_in`.
                Poll::Ready(Resolution::Split(_)) => {}
                Poll::Pending => return Poll::Pending,
            }
        }
    }
}

impl fmt::Debug for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Receipt")
            .field("delta", &self.delta)
            .field("outcome", &self.try_get())
            .finish()
    }
}

/// The receipt of many records, from [`Producer::send_all`](crate::Producer::send_all): a future
/// that resolves when all of them are stored, or with the first failure in their order.
///
/// May be dropped like a [`Receipt`].
#[must_use = "await it to know whether the records are stored, or drop it and flush later"]
#[derive(Debug, Default)]
pub struct Receipts {
    /// The records in order.
    spans: Vec<Span>,
    /// The number of leading spans that are stored.
    known: usize,
    records: u64,
}

impl Receipts {
    /// The number of records.
    pub const fn records(&self) -> u64 {
        self.records
    }

    /// Adds the record at `delta` in the batch with this outcome.
    #[inline]
    pub(crate) fn add(&mut self, outcome: &Arc<BatchOutcome>, delta: u32) {
        self.records += 1;
        match self.spans.last_mut() {
            Some(last)
                if Arc::ptr_eq(&last.outcome, outcome) && last.first + last.records == delta =>
            {
                last.records += 1;
            }
            _ => self.spans.push(Span { outcome: outcome.clone(), first: delta, records: 1 }),
        }
    }
}

impl Future for Receipts {
    type Output = Result<(), SendError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        while let Some(span) = self.spans.get(self.known) {
            let parts = match span.outcome.poll(context) {
                Poll::Ready(Resolution::Done(Ok(_))) => {
                    self.known += 1;
                    continue;
                }
                Poll::Ready(Resolution::Done(Err(error))) => {
                    return Poll::Ready(Err(error.clone()));
                }
                Poll::Ready(Resolution::Split(parts)) => span.within(parts),
                Poll::Pending => return Poll::Pending,
            };
            let known = self.known;
            self.spans.splice(known..=known, parts);
        }
        Poll::Ready(Ok(()))
    }
}

/// [`Producer::send_all`](crate::Producer::send_all) has not accepted a record, and has not tried
/// the later records. The earlier records are delivered, so continue at `index`.
#[derive(Debug, thiserror::Error)]
#[error("the record at index {index} was not accepted: {error}")]
#[non_exhaustive]
pub struct SendAllError {
    /// The position of the record, from 0.
    pub index: usize,
    /// The reason.
    pub error: Box<SendError>,
    /// The receipts of the earlier records.
    pub receipts: Receipts,
}

impl SendAllError {
    pub(super) fn new(receipts: Receipts, error: SendError) -> Self {
        let index = usize::try_from(receipts.records).unwrap_or(usize::MAX);
        Self { index, error: Box::new(error), receipts }
    }

    /// Whether the record may be accepted later.
    pub fn is_temporary(&self) -> bool {
        self.error.is_temporary()
    }
}

impl From<SendAllError> for SendError {
    fn from(error: SendAllError) -> Self {
        *error.error
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivered(offset: i64) -> Delivered {
        Delivered {
            partition: PartitionIndex::new(2),
            offset: Offset::new(offset),
            timestamp: TimestampMs::NONE,
        }
    }

    #[tokio::test]
    async fn records_of_batch_get_consecutive_offsets() {
        let outcome = BatchOutcome::new();
        let receipts: Vec<_> =
            (0..3).map(|delta| Receipt { outcome: outcome.clone(), delta }).collect();
        assert!(receipts[0].try_get().is_none());
        outcome.resolve(Ok(delivered(40)));
        outcome.resolve(Err(SendError::Closed));
        for (receipt, offset) in receipts.into_iter().zip(40..) {
            assert_eq!(receipt.await.unwrap(), delivered(offset));
        }
    }

    #[tokio::test]
    async fn receipts_wait_for_every_batch() {
        let batches = [BatchOutcome::new(), BatchOutcome::new()];
        let mut receipts = Receipts::default();
        for (batch, delta) in [(&batches[0], 0), (&batches[0], 1), (&batches[1], 0)] {
            receipts.add(batch, delta);
        }
        assert_eq!(receipts.records(), 3);
        batches[0].resolve(Ok(delivered(40)));
        assert!(futures_util::poll!(&mut receipts).is_pending());
        batches[1].resolve(Err(SendError::Closed));
        assert!(matches!(receipts.await, Err(SendError::Closed)));
    }

    /// A batch of ten records, split at `firsts`.
    fn split(firsts: &[u32]) -> (Arc<BatchOutcome>, Vec<SplitBatchPart>) {
        let part = |first: &u32| SplitBatchPart { first: *first, outcome: BatchOutcome::new() };
        let whole = BatchOutcome::new();
        let parts = firsts.iter().map(part).collect::<Vec<_>>();
        whole.split(parts.clone());
        (whole, parts)
    }

    #[tokio::test]
    async fn receipt_follows_its_part_of_split_batch() {
        let whole = BatchOutcome::new();
        let receipt = |delta| Receipt { outcome: whole.clone(), delta };
        let waiting = tokio::spawn(receipt(7));
        tokio::task::yield_now().await;
        let (half, quarters) = split(&[0, 2]);
        let first = BatchOutcome::new();
        whole.split(vec![
            SplitBatchPart { first: 0, outcome: first.clone() },
            SplitBatchPart { first: 5, outcome: half.clone() },
        ]);
        assert_eq!([4, 5, 7].map(|delta| receipt(delta).index_in_batch()), [4, 0, 0]);
        first.resolve(Err(SendError::Closed));
        assert!(receipt(7).try_get().is_none());
        quarters[1].outcome.resolve(Ok(delivered(90)));
        assert_eq!(receipt(9).try_get().unwrap().unwrap(), delivered(92));
        assert_eq!(waiting.await.unwrap().unwrap(), delivered(90));
        assert!(matches!(receipt(4).await, Err(SendError::Closed)));
    }

    /// A failed part must not fail the records of another caller.
    #[tokio::test]
    async fn receipts_ignore_parts_with_records_of_others() {
        let (whole, parts) = split(&[0, 4, 8]);
        let mut receipts = Receipts::default();
        (5..9).for_each(|delta| receipts.add(&whole, delta));
        parts[0].outcome.resolve(Err(SendError::Closed));
        parts[1].outcome.resolve(Ok(delivered(40)));
        assert!(futures_util::poll!(&mut receipts).is_pending());
        parts[2].outcome.resolve(Ok(delivered(50)));
        receipts.await.unwrap();
        let mut receipts = Receipts::default();
        (3..5).for_each(|delta| receipts.add(&whole, delta));
        assert!(matches!(receipts.await, Err(SendError::Closed)));
    }

    #[tokio::test]
    async fn flush_waits_for_every_part() {
        let (whole, parts) = split(&[0, 4]);
        let mut done = std::pin::pin!(all_done(vec![whole]));
        parts[1].outcome.resolve(Ok(delivered(1)));
        assert!(futures_util::poll!(&mut done).is_pending());
        parts[0].outcome.resolve(Err(SendError::Closed));
        assert!(futures_util::poll!(&mut done).is_ready());
    }

    #[tokio::test]
    async fn unknown_offset_applies_to_every_record() {
        let outcome = BatchOutcome::new();
        outcome.resolve(Ok(delivered(-1)));
        let receipt = Receipt { outcome, delta: 7 };
        assert_eq!(receipt.await.unwrap().offset, Offset::NONE);
    }

    #[tokio::test]
    async fn outcome_wakes_waiting_task() {
        let outcome = BatchOutcome::new();
        let receipt = Receipt { outcome: outcome.clone(), delta: 0 };
        let waiting = tokio::spawn(receipt);
        tokio::task::yield_now().await;
        outcome.resolve(Err(SendError::Closed));
        assert!(matches!(waiting.await.unwrap(), Err(SendError::Closed)));
    }
}
