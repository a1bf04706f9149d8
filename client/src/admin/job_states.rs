//! The states of jobs, the results of their changes, and the limits that hold them up.
//!
//! The wire messages may grow, so each conversion returns `None` for a value that this release
//! lacks.

use thalweg_protocol::native as wire;

/// The state of an unfinished job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum JobState {
    /// A worker can get the job, unless a limit holds up the queue.
    Ready,
    /// A worker has the job.
    Locked,
    /// The job waits for its back-off or its time of delivery.
    Delayed,
    /// The job waits for a redriven job of its key, or is redriven and waits for its turn.
    Waiting,
    /// The dead letter of the job is not written yet.
    Dead,
}

impl JobState {
    pub(super) const fn of(value: wire::JobState) -> Option<Self> {
        Some(match value {
            wire::JobState::Ready => Self::Ready,
            wire::JobState::Locked => Self::Locked,
            wire::JobState::Delayed => Self::Delayed,
            wire::JobState::Waiting => Self::Waiting,
            wire::JobState::Dead => Self::Dead,
            _ => return None,
        })
    }

    pub(super) const fn to_wire(self) -> wire::JobState {
        match self {
            Self::Ready => wire::JobState::Ready,
            Self::Locked => wire::JobState::Locked,
            Self::Delayed => wire::JobState::Delayed,
            Self::Waiting => wire::JobState::Waiting,
            Self::Dead => wire::JobState::Dead,
        }
    }
}

/// The result of the change of one job. Only `Changed` has changed the job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum JobOutcome {
    /// The change is stored.
    Changed,
    /// The job is finished already.
    Finished,
    /// The job of a retry is not delayed.
    Ready,
    /// A worker has the job.
    Locked,
    /// The job waits for an earlier job of its key.
    Waiting,
    /// The job is dead, and its letter is not written yet.
    Dead,
    /// The job of a redrive is not finished, so it runs anyway.
    Unfinished,
    /// An earlier redrive has dealt with the letter.
    Repeated,
    /// The log has no record for workers at the offset.
    Gone,
    /// The record at the offset is not the job of the letter.
    Differs,
    /// The queue has no room for further unfinished jobs of the partition.
    Full,
    /// The queue no longer knows whether the letter was redriven, for example after a reset.
    Forgotten,
}

impl JobOutcome {
    pub(super) const fn of(value: wire::JobOutcome) -> Option<Self> {
        Some(match value {
            wire::JobOutcome::Changed => Self::Changed,
            wire::JobOutcome::Finished => Self::Finished,
            wire::JobOutcome::Ready => Self::Ready,
            wire::JobOutcome::Locked => Self::Locked,
            wire::JobOutcome::Waiting => Self::Waiting,
            wire::JobOutcome::Dead => Self::Dead,
            wire::JobOutcome::Unfinished => Self::Unfinished,
            wire::JobOutcome::Repeated => Self::Repeated,
            wire::JobOutcome::Gone => Self::Gone,
            wire::JobOutcome::Differs => Self::Differs,
            wire::JobOutcome::Full => Self::Full,
            wire::JobOutcome::Forgotten => Self::Forgotten,
            _ => return None,
        })
    }
}

/// The cause for which a queue does not deliver due records of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum QueueLimit {
    /// The queue is paused.
    Paused,
    /// `share.partition.max.record.locks` records are locked.
    Locks,
    /// The partition has the most delayed, locked and retried records, or keys with unfinished
    /// records.
    Entries,
    /// The queues at the partition's leader have used up their memory for such records.
    Memory,
    /// The saved queues at the coordinator have used up their memory.
    SavedState,
    /// The records are in a store that does not respond.
    Store,
    /// The next record is damaged.
    Damage,
}

impl QueueLimit {
    /// All limits of this release.
    pub const ALL: &[Self] = &[
        Self::Paused,
        Self::Locks,
        Self::Entries,
        Self::Memory,
        Self::SavedState,
        Self::Store,
        Self::Damage,
    ];

    /// The name in JSON and in metrics.
    pub const fn name(self) -> &'static str {
        self.to_wire().name()
    }

    pub(super) const fn of(value: wire::QueueLimit) -> Option<Self> {
        Some(match value {
            wire::QueueLimit::Paused => Self::Paused,
            wire::QueueLimit::Locks => Self::Locks,
            wire::QueueLimit::Entries => Self::Entries,
            wire::QueueLimit::Memory => Self::Memory,
            wire::QueueLimit::SavedState => Self::SavedState,
            wire::QueueLimit::Store => Self::Store,
            wire::QueueLimit::Damage => Self::Damage,
            _ => return None,
        })
    }

    const fn to_wire(self) -> wire::QueueLimit {
        match self {
            Self::Paused => wire::QueueLimit::Paused,
            Self::Locks => wire::QueueLimit::Locks,
            Self::Entries => wire::QueueLimit::Entries,
            Self::Memory => wire::QueueLimit::Memory,
            Self::SavedState => wire::QueueLimit::SavedState,
            Self::Store => wire::QueueLimit::Store,
            Self::Damage => wire::QueueLimit::Damage,
        }
    }
}
