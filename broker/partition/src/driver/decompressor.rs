//! Validates batches with compressed records. Small batches are validated by the thread that
//! receives them; large ones one at a time on a separate thread. That thread also compares a batch
//! with the stored one that has the same sequence numbers.
//!
//! A batch of a few KiB may decompress to tens of MiB, which takes tens of milliseconds and that
//! much memory. On an async worker, that would stall all connections of the worker; on many threads
//! at once, it would multiply the broker's memory. So a single thread with a low priority does it.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;
use thalweg_protocol::TimestampMs;
use thalweg_protocol::batch::{RecordVisitor, ValidBatch};
use thalweg_runtime::{Tasks, set_thread_niceness};
use thalweg_storage::{AppendError, CheckedBatch, Repetition, SequenceError, with_large_scratch};
use tokio::sync::oneshot;

use super::partition::Partition;
use crate::error::PartitionError;

/// Maximum number of bytes that an async worker decompresses itself, which takes a few
/// milliseconds.
pub(crate) const SMALL_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Maximum number of waiting batches. Each connection has at most one; further batches are refused.
const WAITING_MAX: usize = 256;

/// The thread's priority: on busy cores it gets about a tenth of a core.
const NICENESS: i32 = 10;

/// Validates large batches, and compares repeated ones. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Decompressor {
    queue: SyncSender<Next>,
}

/// The handle of the thread; [`DecompressorWorker::stop`] ends it.
#[derive(Debug)]
pub struct DecompressorWorker {
    queue: SyncSender<Next>,
    thread: Option<JoinHandle<()>>,
}

enum Next {
    Work(Work),
    Stop,
}

/// Decompresses a batch, and sends the result.
type Work = Box<dyn FnOnce() + Send>;

impl Decompressor {
    /// Starts the thread; `tasks` reports its panic.
    pub fn start(tasks: &Tasks) -> io::Result<(Self, DecompressorWorker)> {
        let (queue, waiting) = sync_channel(WAITING_MAX);
        let thread = tasks.spawn_thread("decompressor", move || run(&waiting))?;
        Ok((Self { queue: queue.clone() }, DecompressorWorker { queue, thread: Some(thread) }))
    }

    /// Validates a batch whose [brief check](Partition::check_briefly) is unfinished. Returns the
    /// `visitor`, which has seen its records.
    pub async fn check<V: RecordVisitor + Send + 'static>(
        &self,
        partition: &Arc<Partition>,
        records: &Bytes,
        now: TimestampMs,
        mut visitor: Option<V>,
    ) -> Result<(ValidBatch, Option<V>), PartitionError> {
        let target = Arc::clone(partition);
        let records = records.clone();
        let check = move || {
            let valid = with_large_scratch(target.uncompressed_bytes_max(), |scratch| {
                target.check_visiting(&records, now, scratch, visitor.as_mut())
            })?;
            Ok((valid, visitor))
        };
        self.run(partition, check).await
    }

    /// Compares a repeated batch with the stored one, and returns the batch to append again.
    pub async fn compare(
        &self,
        partition: &Arc<Partition>,
        repetition: Repetition,
    ) -> Result<CheckedBatch, PartitionError> {
        let name = partition.to_string();
        let compare =
            move || repetition.compare().map_err(|error| PartitionError::Append { name, error });
        let compared = self.run(partition, compare).await;
        // kafkajs drops the message of the response, and refers its user to the broker's log.
        if let Err(PartitionError::Append { error, .. }) = &compared
            && matches!(error, AppendError::Sequence(SequenceError::OtherBytes { .. }))
        {
            thalweg_runtime::warn_or_debug!(
                partition.is_new_fault("comparing", error), %partition, %error,
                "refused other records under a stored sequence; with kafkajs, await each send"
            );
        }
        compared
    }

    /// Runs `work` on the thread.
    async fn run<T: Send + 'static>(
        &self,
        partition: &Partition,
        work: impl FnOnce() -> Result<T, PartitionError> + Send + 'static,
    ) -> Result<T, PartitionError> {
        let (done, outcome) = oneshot::channel();
        let work = move || {
            // Skip the work if the request's connection was closed meanwhile.
            if !done.is_closed() {
                let _ = done.send(work());
            }
        };
        match self.queue.try_send(Next::Work(Box::new(work))) {
            Ok(()) => {}
            Err(TrySendError::Full(_)) => {
                let waiting = WAITING_MAX;
                return Err(PartitionError::DecompressorBusy {
                    name: partition.to_string(),
                    waiting,
                });
            }
            Err(TrySendError::Disconnected(_)) => {
                return Err(PartitionError::Stopping { name: partition.to_string() });
            }
        }
        // The request was dropped by a stop, or by a panic that was counted: nothing was appended.
        outcome
            .await
            .unwrap_or_else(|_gone| Err(PartitionError::Stopping { name: partition.to_string() }))
    }
}

impl DecompressorWorker {
    /// Ends the thread after the waiting batches.
    pub fn stop(mut self) {
        // Sending fails only after a panic, which was counted and logged.
        drop(self.queue.send(Next::Stop));
        if let Some(thread) = self.thread.take() {
            drop(thread.join());
        }
    }
}

fn run(waiting: &Receiver<Next>) {
    // If this fails, large batches slow down other requests, but are still validated.
    if let Err(error) = set_thread_niceness(NICENESS) {
        tracing::debug!(%error, "the priority of the decompressor thread could not be lowered");
    }
    while let Ok(Next::Work(work)) = waiting.recv() {
        work();
    }
}
