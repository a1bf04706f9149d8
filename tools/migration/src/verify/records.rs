//! Compares the records of a partition in the source (`theirs`) and in its mirror (`ours`), offset
//! by offset. A record that only the mirror has is no difference: the source may have removed it
//! since.

use std::collections::VecDeque;
use std::ops::Range;

use thalweg_operations::Failure;
use thalweg_protocol::Offset;
use thalweg_protocol::batch::{Batch, BatchHeader};

use crate::compare::{Cursor, Logs, Place, digests};
use crate::plan::Side;

/// The offsets in the first step of the backward search for a divergence.
const SEARCH_OFFSETS_MIN: i64 = 64;

/// The records of one side that are not compared yet.
struct Pending {
    cursor: Cursor,
    /// The offset and the hash of each record.
    records: VecDeque<(Offset, u64)>,
}

impl Pending {
    fn add(&mut self, batch: Option<&Batch>) {
        let range = self.cursor.start..self.cursor.end;
        self.records.extend(batch.into_iter().flat_map(digests).filter(|it| range.contains(&it.0)));
    }

    /// The next record, if the log has one.
    async fn peek(
        &mut self,
        logs: &mut Logs<'_>,
        place: &mut Place,
    ) -> Result<Option<(Offset, u64)>, Failure> {
        while self.records.is_empty()
            && let Some(batch) = logs.next(place, &mut self.cursor).await?
        {
            self.add(Some(&batch));
        }
        Ok(self.records.front().copied())
    }
}

/// Returns the number of equal records and markers at these offsets, or the first difference. The
/// mirror may lack records only if the topic is compacted.
pub(super) async fn compare_records(
    logs: &mut Logs<'_>,
    place: &mut Place,
    Range { start, end }: Range<Offset>,
    is_compacted: bool,
) -> Result<Result<u64, String>, Failure> {
    let pending =
        |side| Pending { cursor: Cursor::new(side, start, end), records: VecDeque::new() };
    let mut theirs = pending(Side::Source);
    let mut ours = pending(Side::Mirror);
    let mut equal = 0;
    loop {
        if theirs.records.is_empty() && ours.records.is_empty() {
            let one = logs.next(place, &mut theirs.cursor).await?;
            let other = logs.next(place, &mut ours.cursor).await?;
            // Nearly all batches are unchanged, and need no decoding.
            let identity = |header: &BatchHeader| (header.base_offset, header.length, header.crc);
            if let Some((one, other)) = one.as_ref().zip(other.as_ref())
                && identity(&one.header) == identity(&other.header)
                && one.header.base_offset >= start
            {
                equal += u64::from(one.header.record_count.unsigned_abs());
                continue;
            }
            theirs.add(one.as_ref());
            ours.add(other.as_ref());
        }
        let Some((offset, digest)) = theirs.peek(logs, place).await? else { return Ok(Ok(equal)) };
        match ours.peek(logs, place).await? {
            Some((our_offset, _)) if our_offset < offset => drop(ours.records.pop_front()),
            Some((our_offset, our_digest)) if our_offset == offset => {
                if our_digest != digest {
                    return Ok(Err(format!("the records at offset {offset} differ")));
                }
                equal += 1;
                theirs.records.pop_front();
                ours.records.pop_front();
            }
            _ if is_compacted || offset < ours.cursor.start => drop(theirs.records.pop_front()),
            _ => return Ok(Err(format!("the mirror lacks the record at offset {offset}"))),
        }
    }
}

/// The offset below `copied_end` from which the source has other records than a promoted topic,
/// because it has lost its end and was written again. Searches backwards until a record is equal.
pub(crate) async fn find_divergence(
    logs: &mut Logs<'_>,
    place: &mut Place,
    copied_end: Offset,
) -> Result<Option<Offset>, Failure> {
    if copied_end == Offset::ZERO {
        return Ok(None);
    }
    let common_start = logs.common_start(place).await?;
    let common_end = copied_end.min(logs.end(Side::Source, place).await?);
    let mut end = common_end;
    let mut divergence = None;
    let mut has_match = false;
    while end > common_start && !has_match {
        let start =
            end.plus(-common_end.since(end).max(SEARCH_OFFSETS_MIN).min(end.since(common_start)));
        let pending =
            |side| Pending { cursor: Cursor::new(side, start, end), records: VecDeque::new() };
        let mut theirs = pending(Side::Source);
        let mut ours = pending(Side::Mirror);
        while let Some((offset, digest)) = theirs.peek(logs, place).await?
            && let Some((our_offset, our_digest)) = ours.peek(logs, place).await?
        {
            if offset == our_offset && digest != our_digest {
                divergence = Some(offset);
                break;
            }
            has_match |= offset == our_offset;
            let earlier = if offset < our_offset { &mut theirs } else { &mut ours };
            earlier.records.pop_front();
        }
        end = start;
    }
    if !has_match && divergence.is_none() {
        require_copies(logs, place, common_start.min(common_end)).await?;
    }
    Ok(divergence)
}

/// Fails if the source has records below `deleted_end`, where the target has no copies to compare.
pub(crate) async fn require_copies(
    logs: &Logs<'_>,
    place: &Place,
    deleted_end: Offset,
) -> Result<(), Failure> {
    if logs.start(Side::Source, place).await? >= deleted_end {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "the target has deleted those below offset {deleted_end}; if the source was restored or \
         has lost records, save its records with `thalweg consume`"
    )))
}

/// The warning after a lasting failure of [`find_divergence`].
pub(crate) fn uncompared(place: &Place, failure: Failure) -> String {
    format!(
        "{place}: the copied records were not compared, so the source may have other records at \
         their offsets: {}",
        failure.into_text()
    )
}
