//! The reasons why records in the store cannot be read.

use std::io;
use std::ops::Range;

use thalweg_protocol::{Offset, TopicPartition};
use thalweg_storage::ReadError;
use thalweg_storage::object::{ObjectName, Trailer, UnreadableBlock};

use crate::store::StoreError;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RemoteError {
    /// The records may still exist.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Two loads have found the object missing, short or damaged.
    #[error(
        "the object /{key} in the store is missing or damaged ({problem}), so offsets {} to {} cannot be read; restore the object from a copy of the store, or skip these offsets",
        offsets.start, offsets.end
    )]
    Damaged { key: String, offsets: Range<Offset>, problem: String },
    #[error("offsets {} to {} were lost before their upload to /{key}; skip these offsets", offsets.start, offsets.end)]
    Lost { key: String, offsets: Range<Offset> },
}

impl RemoteError {
    pub(crate) fn lost(trailer: &Trailer) -> Self {
        let name = trailer.object.name;
        Self::Lost { key: name.key(trailer.partition), offsets: name.first..name.end }
    }

    pub fn unreadable(partition: TopicPartition, name: ObjectName, block: UnreadableBlock) -> Self {
        Self::Damaged { key: name.key(partition), offsets: block.offsets, problem: block.problem }
    }

    /// The error for a read that begins at `from`. No other replica can repair an object.
    pub fn into_read_error(self, from: Offset) -> ReadError {
        match self {
            Self::Store(error) => ReadError::Io {
                action: "read",
                path: "records in the store".into(),
                source: io::Error::other(error),
            },
            Self::Damaged { key, offsets, .. } | Self::Lost { key, offsets } => {
                ReadError::Corrupt {
                    path: key.into(),
                    from: from.max(offsets.start),
                    next_good: offsets.end,
                    is_lost: true,
                }
            }
        }
    }
}
