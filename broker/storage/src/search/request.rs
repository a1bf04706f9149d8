//! The inputs and the result of a search.

use std::ops::Range;

use thalweg_protocol::Offset;
use thalweg_protocol::batch::Record;
use thalweg_protocol::filter::RecordFilter;

use crate::read::Read;
use crate::segment::BadRange;

/// A part of the store's records. It reaches from its offset up to the offsets that were searched
/// before.
#[derive(Clone, Debug)]
pub enum RemotePiece {
    Batches(Offset, Read),
    /// The key index or the times have ruled out a match.
    Skipped(Offset),
    Damaged(Offset),
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SearchRequest<'a> {
    pub filter: &'a RecordFilter,
    pub high_watermark: Offset,
    pub offsets: Range<Offset>,
    /// Whether the search ends at the last stable offset, and hides the records of aborted
    /// transactions.
    pub is_read_committed: bool,
    /// The search stops at this number of hits; 0 counts as 1.
    pub hits_max: usize,
    /// The search stops at the hit with which keys, values and headers reach this size.
    pub hit_bytes_max: usize,
    /// The search stops after the read that reaches this size.
    pub read_bytes_max: u64,
    /// The log start of a tiered partition. The offsets from there to the local start remain to be
    /// searched, unless `remote` has them.
    pub remote_start: Option<Offset>,
    /// The records below the end of `offsets`, newest first, if that end is not above the local
    /// start.
    pub remote: &'a [RemotePiece],
}

impl<'a> SearchRequest<'a> {
    /// A search of all records below the high watermark, without limits.
    pub const fn new(filter: &'a RecordFilter, high_watermark: Offset) -> Self {
        Self {
            filter,
            high_watermark,
            offsets: Offset::ZERO..high_watermark,
            is_read_committed: false,
            hits_max: usize::MAX,
            hit_bytes_max: usize::MAX,
            read_bytes_max: u64::MAX,
            remote_start: None,
            remote: &[],
        }
    }
}

/// The result is complete if `resume` is the start of `offsets`, and nothing is `damaged`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchResult {
    /// The requested offsets, as far as they can be read.
    pub offsets: Range<Offset>,
    /// The offsets from here on were searched; the lower offsets remain. Below the end of
    /// `offsets`, unless they are empty.
    pub resume: Offset,
    /// Every match from `resume` on, newest first. The records are copies, so they pin no segment.
    pub hits: Vec<Record>,
    /// The number of other records that might match if they were decoded with their schema.
    pub undecoded: u64,
    /// The ranges from `resume` on that may have matches but cannot be read, newest first.
    pub damaged: Vec<BadRange>,
    /// Bytes of segments and key indexes.
    pub bytes_read: u64,
    /// The number of offsets that were not read thanks to the key index and the zone maps.
    pub skipped_offsets: u64,
}
