//! Takes the records below the log start out of a partition's first file.
//!
//! A file leaves the backup only with its last record, so deleted records stay readable in it. That
//! spares most runs a rewrite. A run that keeps no earlier state must not keep them either.

use bytes::Bytes;
use thalweg_client::Offset;
use thalweg_operations::failure::Failure;
use thalweg_protocol::TopicPartition;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::erasure::BatchThinner;

use super::folder::BackupFolder;
use super::manifest::BackedUpSegment;
use super::medium::FileError;
use super::segment::{SegmentWriter, headers, read_segment};

/// Whole batches without their records below `log_start`. A batch that has later offsets, too,
/// keeps its base offset.
pub(super) fn trim_batches(batches: &Bytes, log_start: i64) -> Result<Bytes, Failure> {
    let log_start = Offset::new(log_start);
    let mut reader = BatchReader::new(batches.clone());
    let mut kept = batches.clone();
    while let Some(batch) = reader.next() {
        let batch = batch.map_err(Failure::from_error)?;
        if batch.header.next_offset() <= log_start {
            kept = batches.slice(batches.len() - reader.rest().len()..);
            continue;
        }
        if batch.header.base_offset < log_start {
            let thinned = BatchThinner::default().thin_where(&batch, |offset| offset < log_start);
            if let Some(thinned) = thinned.map_err(Failure::from_error)? {
                kept = [&thinned.bytes()[..], &reader.rest()[..]].concat().into();
            }
        }
        break;
    }
    Ok(kept)
}

/// The file without its records below `log_start`: a new file of `run`, unless it has none. The
/// file is from an earlier run, and has the offset `log_start`.
pub(super) fn trim_file(
    folder: &BackupFolder,
    run: u32,
    topic_partition: TopicPartition,
    segment: BackedUpSegment,
    log_start: i64,
) -> Result<BackedUpSegment, FileError> {
    // The first read also finds damage, before anything is written.
    let mut is_changed = false;
    let mut base_offset = None;
    read_segment(folder, topic_partition, &segment, &mut |batches| {
        let kept = trim_batches(batches, log_start)?;
        is_changed |= kept != *batches;
        base_offset = base_offset.or_else(|| Some(headers(&kept).next()?.base_offset.get()));
        Ok(())
    })?;
    let Some(base_offset) = base_offset.filter(|_| is_changed) else { return Ok(segment) };
    let writer = SegmentWriter::create(folder, run, topic_partition, base_offset);
    let mut writer = writer.map_err(FileError::Interrupted)?;
    read_segment(folder, topic_partition, &segment, &mut |batches| {
        writer.append(&trim_batches(batches, log_start)?, segment.end_offset)
    })?;
    writer.close().map_err(FileError::Interrupted)
}
