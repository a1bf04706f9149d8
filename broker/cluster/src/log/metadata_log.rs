//! The interface of the metadata log: propose, subscribe, take snapshots, and copy it to other
//! brokers.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::TimestampMs;
use thalweg_protocol::text::shell_word;
use thalweg_storage::LOST_METADATA_FILE;

use super::frames::LOG_HEAD_BYTES;
use crate::metadata::entry_id::{EntryId, MetadataIndex};
use crate::metadata::field::variants;
use crate::metadata::image::Image;
use crate::metadata::record::MetadataRecord;
use crate::metadata::record_error::RecordError;
use crate::metadata::replay_error::ReplayError;

/// Called for each committed entry with the image that includes it, in order and without gaps.
pub type Subscriber = Box<dyn FnMut(Arc<Image>) + Send>;

/// Records to append as one entry.
#[derive(Clone, Copy, Debug)]
pub struct Proposal<'a> {
    /// [`Image::changed`] of the image on which they were planned. If another change was committed
    /// since, all brokers skip the entry.
    pub planned_on: MetadataIndex,
    /// The current time, for people.
    pub time: TimestampMs,
    pub records: &'a [MetadataRecord],
}

variants! {
    /// The progress of an observer's copy of the metadata.
    #[derive(Copy)]
    pub enum MetadataPosition {
        /// It contains everything up to an entry.
        After {
            /// The entry, or [`EntryId::NONE`].
            last: EntryId,
        } = 1,
        /// It contains the start of a snapshot.
        Within {
            /// The last entry that the snapshot includes.
            snapshot: EntryId,
            /// The number of bytes copied so far.
            bytes: u64,
        } = 2,
    }

    /// The data that follows a position.
    pub enum MetadataPart {
        /// Committed entries in their encoded form; none if the copy is complete.
        Entries {
            entries: Vec<Bytes>,
        } = 1,
        /// A part of a snapshot. A part from byte 0 starts a new snapshot.
        Snapshot {
            /// The last entry that the snapshot includes.
            snapshot: EntryId,
            /// The position of the first byte in the snapshot.
            from: u64,
            /// The size of the whole snapshot.
            total: u64,
            piece: Bytes,
        } = 2,
        /// The position does not exist in this log: the histories differ. The observer stops and
        /// reports it.
        Unknown {
            /// The last entry of this log.
            last: EntryId,
        } = 3,
    }
}

/// A durable sequence of entries, and the image that results from them.
///
/// Blocking: call it only from the metadata thread.
pub trait MetadataLog: Send + 'static {
    /// The image as of the last committed entry.
    fn image(&self) -> Arc<Image>;

    /// Passes every later image to `subscriber`, which replaces the previous subscriber.
    fn subscribe(&mut self, subscriber: Subscriber);

    fn last(&self) -> EntryId;

    /// Appends the records as one entry, atomically. Returns its index once the entry is committed
    /// (durable here, or on a majority) and the subscriber has received its image.
    ///
    /// Returns [`MetadataLogError::Superseded`] and changes nothing if another change was committed
    /// since the records were planned. After a [`MetadataLogError::is_final`] error, every later
    /// proposal fails too.
    fn propose(&mut self, proposal: Proposal<'_>) -> Result<MetadataIndex, MetadataLogError>;

    /// Ensures that no other broker has changed the cluster since `planned_on`, so that a response
    /// which changes nothing is current. Returns the same errors as [`propose`](Self::propose).
    fn confirm(&mut self, planned_on: MetadataIndex) -> Result<(), MetadataLogError> {
        let is_current = self.image().changed() == planned_on;
        if is_current { Ok(()) } else { Err(MetadataLogError::Superseded) }
    }

    /// Returns the data that an observer at `position` lacks, at most `bytes_max` bytes: committed
    /// entries, or parts of a snapshot if the entries are too many or no longer in memory.
    fn read_after(&mut self, position: MetadataPosition, bytes_max: usize) -> MetadataPart;

    /// The progress of this log as a copy of the controller's.
    fn position(&self) -> MetadataPosition;

    /// Stores the data that the controller has sent for this position.
    fn take_over(&mut self, part: MetadataPart) -> Result<(), MetadataLogError>;

    /// The error after which the log accepts no more entries, if there was one.
    fn failure(&self) -> Option<String>;

    /// Writes a snapshot of the image and drops the entries that it includes.
    fn snapshot(&mut self) -> Result<MetadataIndex, MetadataLogError>;
}

/// Why the metadata log could not be opened or written.
#[derive(Debug, thiserror::Error)]
pub enum MetadataLogError {
    /// An operation of the file system failed.
    #[error("{}: cannot {action}: {source}", path.display())]
    Io {
        /// The operation that failed, as a verb: "read".
        action: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// The disk is full. Nothing was changed, and the caller may try again.
    #[error("{}: not enough space for {bytes} bytes of metadata: {source}; check `df` and the inodes (`df -i`)", path.display())]
    Full {
        path: PathBuf,
        /// The number of bytes that did not fit.
        bytes: usize,
        source: io::Error,
    },
    /// Synced bytes are damaged. Nothing was changed.
    #[error(
        "{}: damaged at byte {position}: {reason}; the metadata is not read past this point and nothing was changed: restore the folder from a copy, even an older copy. {}",
        path.display(),
        without_copy(path, *position)
    )]
    Corrupt {
        path: PathBuf,
        /// The position at which the damage starts.
        position: u64,
        reason: String,
    },
    /// The log of a voter is damaged. Nothing was changed. An older copy of it must not be used,
    /// because the voter could then vote twice.
    #[error(
        "{}: damaged at byte {position}: {reason}; nothing was changed: if a majority of the other voters runs, remove the folder {} and start the broker again, which then becomes a new voter",
        path.display(),
        folder.display()
    )]
    DamagedVoter {
        path: PathBuf,
        /// The folder that contains it.
        folder: PathBuf,
        /// The position at which the damage starts.
        position: u64,
        reason: String,
    },
    /// A required file is missing. Nothing was changed.
    #[error("{}: missing, but {} is there: the metadata folder is incomplete. If other brokers have the metadata, move the folder away and start with `--join`; otherwise restore it from a copy, even an older copy. {REPUBLISH}", path.display(), because.display())]
    Missing {
        path: PathBuf,
        /// The file that proves that the missing one existed.
        because: PathBuf,
    },
    /// The folder lacks entries that it has had. Nothing was changed.
    #[error("{}: the metadata ends with entry {last}, but had entry {had}", folder.display())]
    Outdated { folder: PathBuf, last: MetadataIndex, had: MetadataIndex },
    /// A later release wrote the file. Nothing was changed.
    #[error("{}: format {found}, this release knows 1 to {known}: start the later release", path.display())]
    Format {
        path: PathBuf,
        found: u16,
        /// The newest format that this release supports.
        known: u16,
    },
    /// An entry contains a record that this release cannot decode. Nothing was changed.
    #[error("{}: entry {index}: {source}", path.display())]
    Record { path: PathBuf, index: MetadataIndex, source: RecordError },
    /// A proposed entry does not fit the image, or a later release wrote a committed one. Nothing
    /// was changed.
    #[error("metadata entry {index}: {source}")]
    Replay { index: MetadataIndex, source: ReplayError },
    /// The controller's log and this copy have different histories. Nothing was changed.
    #[error(
        "the metadata here ends with entry {} (term {}, checksum {:#010x}), which the controller does not know; its last one is {}: one of the two is an older copy, or the cluster was recovered without this broker; if the controller is right, run `thalweg cluster recover --forget-metadata --data-dir` with this broker's data folder, then start it with `--join`",
        own.index, own.term, own.checksum, controller.index
    )]
    Diverged {
        /// The last entry here.
        own: EntryId,
        /// The controller's last entry.
        controller: EntryId,
    },
    /// The data from the controller does not continue this log. Nothing was changed.
    #[error("metadata from the controller was refused: {reason}")]
    Foreign { reason: String },
    /// Another entry has changed the cluster since the records were planned. Nothing was changed;
    /// plan again.
    #[error("the metadata has changed since the records were planned")]
    Superseded,
    /// Another broker leads the voters. Nothing was changed.
    #[error("another broker is the controller")]
    NotLeader,
    /// The broker has lost the lead of the voters, or too few of them answered.
    #[error("no majority of the voters has confirmed the change; it may still take effect")]
    Unconfirmed,
    /// The records of one proposal are too large. Nothing was changed.
    #[error(
        "a metadata entry of {bytes} bytes is larger than the limit of {bytes_max}: send smaller requests"
    )]
    TooLarge { bytes: usize, bytes_max: usize },
    /// An earlier write or sync failed. The content on disk is unknown, so nothing more is written.
    #[error(
        "the metadata log has failed, and accepts no entries until the broker restarts: {first}"
    )]
    Failed { first: String },
}

/// The last resort if no metadata can be read.
pub(crate) const REPUBLISH: &str = "Without a copy and without other brokers, start with an empty data folder, and publish the records again that `thalweg log dump --records` reads from the old folder";

/// How a broker goes on without a copy of the file at `path`, which is damaged from `position` on.
fn without_copy(path: &Path, position: u64) -> String {
    // Damage in a snapshot or in the head of a log has position 0. The first log needs its first
    // entry, too.
    let is_first_log = path.file_stem().is_some_and(|base| base == "00000000000000000000");
    let unusable_max = if is_first_log { LOG_HEAD_BYTES as u64 } else { 0 };
    let Some(data_dir) = path.ancestors().nth(2).filter(|_| position > unusable_max) else {
        return REPUBLISH.to_owned();
    };
    let marker = shell_word(&data_dir.join(LOST_METADATA_FILE).to_string_lossy());
    let file = shell_word(&path.to_string_lossy());
    format!(
        "Without a copy and without other brokers, give up the changes from there on with `touch {marker}` and `truncate -s {position} {file}`: the broker then starts, and deletes no records until you have checked the settings"
    )
}

impl MetadataLogError {
    /// Describes the damage of stored metadata, without advice. `None` for other errors.
    pub fn damage(&self) -> Option<String> {
        match self {
            Self::Corrupt { path, position, reason }
            | Self::DamagedVoter { path, position, reason, .. } => {
                Some(format!("{}: at byte {position}: {reason}", path.display()))
            }
            Self::Missing { path, .. } => Some(format!("{} is missing", path.display())),
            Self::Outdated { .. } => Some(self.to_string()),
            _ => None,
        }
    }

    /// Whether the log accepts no more proposals.
    pub const fn is_final(&self) -> bool {
        !matches!(
            self,
            Self::Full { .. }
                | Self::Replay { .. }
                | Self::TooLarge { .. }
                | Self::Foreign { .. }
                | Self::Superseded
                | Self::NotLeader
                | Self::Unconfirmed
        )
    }
}
