//! Record batches: the same format from producers, on disk and to consumers.
//!
//! Owns Kafka's batch format 2 with its five codecs: the header ([`BatchHeader`]), reading
//! ([`BatchReader`], [`Records`]), building ([`BatchBuilder`], [`BatchRewriter`] for compaction,
//! and [`Recompressor`]), the leader's checks ([`check_produced`]), control records ([`control`])
//! and skipping aborted transactions ([`AbortFilter`]). Never does I/O. Reading a record neither
//! copies nor allocates.
//!
//! Invariants: invalid bytes cause neither panics nor allocations above the given limit; base
//! offset and leader epoch are not under the checksum, so that a batch is checked once and then
//! stored, replicated and sent unchanged.

mod abort_filter;
mod attributes;
mod builder;
mod check;
mod codecs;
mod compression;
pub mod control;
mod error;
mod header;
mod keyless;
mod reader;
mod recompressor;
mod record;
mod records;
mod rewriter;
mod scratch;
mod times;
mod visitor;

pub use abort_filter::AbortFilter;
pub use attributes::{Attributes, TimestampType, UnknownTimestampType};
pub use builder::{BatchBuilder, NO_HEADERS, RecordHeader};
pub use check::{
    BatchLimits, BriefCheck, DelayLimit, ValidBatch, check_briefly, check_briefly_visiting,
    check_copied, check_produced, check_transactional, check_visiting,
};
pub use compression::{Compression, UnknownCompression};
pub use error::{BatchError, RecordFault};
pub use header::{
    BatchHeader, HEADER_BYTES, LENGTH_END, MAGIC, SEAL_BYTES, checksum, patched_head, stamped_head,
    verify_checksum,
};
pub use keyless::is_keyless;
pub use reader::{Batch, BatchReader};
pub use recompressor::Recompressor;
pub use record::{HeaderRef, Headers, HeadersIter, HeadersRef, Record, RecordRef};
pub use records::{OwnedRecords, RecordIter, Records};
pub use rewriter::{BatchRewriter, cut_below, excerpt, offsets_only, without_records};
pub use scratch::{RATIO_MAX, Scratch, UNCOMPRESSED_BYTES_MAX};
pub use times::plain_times;
pub use visitor::RecordVisitor;
