//! Writes a shard's rounds in order, and sends their responses and markers once they are committed.
//!
//! Runs on the data runtime, because the control runtime never touches a log file. Responses of rounds without records
//! wait too, because they are based on the previous rounds.

use std::sync::{Arc, OnceLock};

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::{LeaderEpoch, PartitionIndex};
use thalweg_storage::CheckedBatch;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::batches::batches;
use super::error::CoordinatorError;
use crate::base::{Clock, Tasks};
use crate::partition::{Commit, Outcome, Partition};
use thalweg_groups::{Answer, Markers, Record};

/// The channel for the response to one request.
pub(super) type Reply = oneshot::Sender<Result<Answer, CoordinatorError>>;

/// A response and its channel.
pub(super) type Answered = (Reply, Result<Answer, CoordinatorError>);

/// One round: the records to write, and the responses and markers that depend on them.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) records: Vec<Record>,
    pub(super) answers: Vec<Answered>,
    pub(super) markers: Vec<Markers>,
}

/// Markers whose decisions are committed, with the shard that has made them.
#[derive(Debug)]
pub(super) struct Released {
    pub(super) shard: PartitionIndex,
    pub(super) shard_epoch: LeaderEpoch,
    pub(super) markers: Vec<Markers>,
}

/// The rounds of all shards whose markers wait to be sent. Beyond them, markers are dropped, and their shards repeat them.
pub(super) const RELEASED_MAX: usize = 4_096;

/// The maximum number of rounds that are being written. Beyond it, the shard's worker waits.
pub(super) const ROUNDS_MAX: usize = 64;

/// Reports to the shard's worker that a record could not be written or confirmed as durable. The worker's state in memory is
/// then unreliable.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteFailure {
    happened: CancellationToken,
    reason: Arc<OnceLock<String>>,
}

impl WriteFailure {
    /// Keeps the first reason.
    pub(super) fn report(&self, reason: String) {
        // Fails if a reason is set already.
        _ = self.reason.set(reason);
        self.happened.cancel();
    }

    pub(super) fn has_happened(&self) -> bool {
        self.happened.is_cancelled()
    }

    /// Waits for a failure.
    pub(super) async fn happens(&self) {
        self.happened.cancelled().await;
    }

    /// The error for requests to the shard.
    pub(super) fn error(&self, shard: PartitionIndex) -> CoordinatorError {
        match self.reason.get() {
            Some(reason) => CoordinatorError::NotWritten { shard, reason: reason.clone() },
            None => CoordinatorError::Reloading { shard },
        }
    }
}

/// The writer of one shard.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) shard: PartitionIndex,
    pub(super) partition: Arc<Partition>,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) tasks: Tasks,
    pub(super) failure: WriteFailure,
    pub(super) markers: mpsc::Sender<Released>,
    /// The append permit. While it is held, no other writer appends, and the shard is not reloaded.
    pub(super) append_permit: Option<OwnedSemaphorePermit>,
}

impl Writer {
    /// Appends rounds in order until the channel is closed.
    pub(super) async fn run(self, mut rounds: mpsc::Receiver<Written>) {
        let (waiting, commits) = mpsc::channel(ROUNDS_MAX);
        let (shard, failure) = (self.shard, self.failure.clone());
        // Commits complete in the order of the appends, so a separate task waits for one after the other. It continues
        // after the last append.
        let (sender, shard_epoch) = (self.markers.clone(), self.leader_epoch);
        let release = move |markers: Vec<Markers>| {
            if !markers.is_empty() {
                drop(sender.try_send(Released { shard, shard_epoch, markers }));
            }
        };
        let answering = answer(commits, shard, failure, release.clone());
        self.tasks.spawn("group answers", &Handle::current(), answering);
        while let Some(round) = rounds.recv().await {
            if planted(Defect::MarkBeforeDecision) {
                release(round.markers.clone());
            }
            let commit =
                if self.failure.has_happened() { Err(()) } else { self.append(&round.records) };
            if waiting.send((commit, round.answers, round.markers)).await.is_err() {
                break;
            }
        }
        drop(self.append_permit);
    }

    /// Appends the records of a round. Returns the future of their commit, unless they are committed already.
    fn append(&self, records: &[Record]) -> Result<Option<Commit>, ()> {
        let mut commit = None;
        let bytes_max = self.partition.settings().batch_bytes_max;
        for bytes in batches(records, self.clock.wall(), bytes_max) {
            let header = BatchHeader::decode(&bytes).expect("the batch was just built");
            let batch = CheckedBatch::new(header, bytes);
            let now = self.clock.wall();
            match self.partition.append(&batch, self.leader_epoch, true, now) {
                Ok(accepted) => commit = accepted.commit.or(commit),
                Err(error) => {
                    tracing::warn!(partition = %self.partition, %error, "groups could not be written; reloading them");
                    self.failure.report(error.to_string());
                    return Err(());
                }
            }
        }
        Ok(commit)
    }
}

/// A written round: the future of its commit, its responses and its markers.
type PendingRound = (Result<Option<Commit>, ()>, Vec<Answered>, Vec<Markers>);

/// Sends responses and releases markers once the records on which they are based are committed.
async fn answer(
    mut rounds: mpsc::Receiver<PendingRound>,
    shard: PartitionIndex,
    failure: WriteFailure,
    release: impl Fn(Vec<Markers>),
) {
    while let Some((commit, answers, markers)) = rounds.recv().await {
        let committed = match commit {
            // The round may be based on one that failed, whose records are lost.
            Ok(None) => !failure.has_happened(),
            Ok(Some(commit)) => is_committed(commit).await,
            Err(()) => false,
        };
        if committed {
            release(markers);
        } else {
            failure.report("its records were not committed".to_owned());
        }
        for (reply, answer) in answers {
            let answer = if committed { answer } else { Err(failure.error(shard)) };
            // Sending fails if the client has timed out.
            let _ = reply.send(answer);
        }
    }
}

async fn is_committed(commit: Commit) -> bool {
    if planted(Defect::AckCommitEarly) {
        return true;
    }
    commit.await == Ok(Outcome::Committed)
}
