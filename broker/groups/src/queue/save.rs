//! The saves of queue partitions, and the calls that carry them. `docs/formats/disk-format.md`
//! describes a save.
//!
//! The leader of a partition stores a queue's progress there in the group's shard, as *saves*. The
//! leader has read the log up to the *scanned end*, and keeps *entries* for the unfinished records
//! below it. `thalweg-queues` encodes the entries.

use bytes::Bytes;
use thalweg_progress::{QueueProgress, QueueSummary, SUMMARY_MARK};
use thalweg_protocol::codec::Reader;
use thalweg_protocol::native::Wire;
use thalweg_protocol::{
    LeaderEpoch, Offset, TimestampMs, TopicPartition, encode_enum, encode_struct,
};

/// The most bytes of the entries of one save, so that it fits into a batch of 1 MiB.
pub const ENTRIES_BYTES_MAX: usize = 1_030_000;

/// The stored state on which a save builds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Basis {
    /// The save with this id.
    Save { id: u64 },
    /// The commit of a queue partition without saves. Its time tells two resets to the same offset
    /// apart.
    Commit { offset: Offset, time: TimestampMs },
}

/// The first offset of a leader epoch, in the log that a queue has scanned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ScannedEpoch {
    pub epoch: LeaderEpoch,
    pub start: Offset,
}

/// The state of a queue partition, or its changes since the previous save.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Save {
    /// A random number.
    pub id: u64,
    pub follows: Basis,
    /// The epoch in which the sender leads the partition; [`LeaderEpoch::COPIED`] in a save from
    /// another cluster.
    pub leader_epoch: LeaderEpoch,
    /// 0 for a snapshot of all entries, otherwise the number of a delta since that snapshot.
    pub slot: u8,
    pub start: Offset,
    /// The leader epoch of the record before the scanned end; without that record, the epoch of the
    /// sender.
    pub end_epoch: LeaderEpoch,
    /// The epochs below the scanned end, the newest first. Only a snapshot has them; a new
    /// `end_epoch` needs a snapshot.
    pub epochs: Vec<ScannedEpoch>,
    /// No lock lasts longer than this after the save was sent.
    pub lock_ms: u32,
    pub progress: QueueProgress,
    pub entries: Bytes,
}

/// The stored state of a queue partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opened {
    pub basis: Basis,
    /// The leader epoch of the commit, or a negative number.
    pub commit_epoch: LeaderEpoch,
    /// The newest snapshot and its deltas, in order; empty if the basis is a commit.
    pub saves: Vec<Save>,
}

/// The request of a leader about one queue partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QueueStep {
    Open {
        leader_epoch: LeaderEpoch,
        /// Whether a topic that is new to the queue becomes one of its topics.
        may_add_topic: bool,
    },
    /// Asks whether the stored state is still this one. A leader without changes notices a reset in
    /// this way.
    Compare {
        basis: Basis,
    },
    Save {
        save: Save,
    },
    /// Names the share consumers that have lately waited for jobs at this leader. It concerns all
    /// partitions of the call.
    Idle {
        members: Vec<String>,
    },
}

/// The result of a [`QueueStep`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepOutcome {
    Opened {
        state: Opened,
    },
    /// The save is stored, or the comparison holds.
    Confirmed,
    /// The leader is deposed, its state is outdated, or the shard's broker does not know the
    /// partition yet.
    Refused,
    /// The reply has no room for the stored state; ask again.
    Postponed,
    /// The topic does not belong to the queue, and the open may not add it.
    ForeignTopic,
    /// Like `Confirmed`. Besides, a member may be waiting at this leader while another leader has
    /// its records.
    Hurry,
}

/// The steps of one queue in the partitions that one broker leads. A repeated call does no harm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueCall {
    pub group: String,
    pub steps: Vec<(TopicPartition, QueueStep)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueReply {
    /// In the order of the steps.
    pub outcomes: Vec<StepOutcome>,
    /// Whether the saves of the shard's broker exceed their memory, so that scans must pause.
    pub is_full: bool,
}

/// The stored state of a queue in one partition, for an export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExportedSaves {
    pub topic_partition: TopicPartition,
    pub start: Offset,
    /// The newest snapshot and its deltas, in order.
    pub saves: Vec<Save>,
    /// Whether the log may have been replaced since the queue's state was stored.
    pub is_outdated: bool,
}

/// The places at which the unfinished jobs of a queue begin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueStarts {
    pub group: String,
    /// The time until it counts as abandoned unless a worker comes; 0 if it does already.
    pub abandoned_in_ms: u64,
    /// By partition. -1 if the partition's leader has not chosen the start yet. In its topics, a
    /// partition that is not listed starts at 0.
    pub starts: Vec<(TopicPartition, Offset)>,
}

/// The meaning of the offsets with which a queue starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueStart {
    /// Creates the queue, or turns an idle group into a queue. The offsets apply only where it has
    /// none.
    Create,
    /// Replaces the offsets and the saves of a queue without members.
    Reset,
    /// The same, and creates the queue if no group has its name, as Kafka does.
    ResetOrCreate,
}

encode_enum! { Wire: Basis as u8 { 0 => Save { id }, 1 => Commit { offset, time } } }

encode_enum! {
    Wire: QueueStep as u8 {
        0 => Open { leader_epoch, may_add_topic },
        1 => Compare { basis },
        2 => Save { save },
        3 => Idle { members }
    }
}

encode_enum! {
    Wire: StepOutcome as u8 {
        0 => Opened { state }, 1 => Confirmed, 2 => Refused, 3 => Postponed, 4 => ForeignTopic,
        5 => Hurry,
    }
}

encode_struct! {
    Wire:
    ScannedEpoch { epoch: LeaderEpoch, start: Offset }
    Save {
        id: u64,
        follows: Basis,
        leader_epoch: LeaderEpoch,
        slot: u8,
        start: Offset,
        end_epoch: LeaderEpoch,
        epochs: Vec<ScannedEpoch>,
        lock_ms: u32,
        progress: QueueProgress,
        entries: Bytes,
    }
    Opened { basis: Basis, commit_epoch: LeaderEpoch, saves: Vec<Save> }
    QueueCall { group: String, steps: Vec<(TopicPartition, QueueStep)> }
    QueueReply { outcomes: Vec<StepOutcome>, is_full: bool }
    QueueStarts { group: String, abandoned_in_ms: u64, starts: Vec<(TopicPartition, Offset)> }
}

impl Save {
    /// `None` for a save from before metadata version 6.
    pub fn summary(&self) -> Option<QueueSummary> {
        let summary = self.entries.starts_with(&SUMMARY_MARK);
        let mut reader = Reader::new(summary.then(|| self.entries.slice(SUMMARY_MARK.len()..))?);
        QueueSummary::decode(&mut reader, "summary").ok()
    }

    /// Whether a copier or a restore has made it, and not a leader.
    pub fn is_copied(&self) -> bool {
        self.leader_epoch == LeaderEpoch::COPIED
    }

    /// Its approximate size, in memory and in a call.
    pub const fn bytes(&self) -> usize {
        size_of::<Self>() + self.epochs.len() * size_of::<ScannedEpoch>() + self.entries.len()
    }
}
