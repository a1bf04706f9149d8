//! Compares the records of a partition in the source (`theirs`) and in its mirror (`ours`), offset
//! by offset. A record that only the mirror has is no difference: the source may have removed it
//! since. Unless retention or compaction explains that, it gets a warning.

use std::ops::Range;

use thalweg_operations::Failure;
use thalweg_protocol::Offset;
use thalweg_verdicts::table::verify;
use thalweg_verdicts::{Finding, Verdict};

use super::keys::compare_keys;
use super::result::VerifiedPart;
use crate::audit::deleted_here;
use crate::compare::{ComparedPartition, Logs, PairedLogs, Pairing, Side};
use crate::findings::{about_partition, about_records, is_difference};

/// The offsets in the first step of the backward search for a divergence.
const SEARCH_OFFSETS_MIN: i64 = 64;

/// Compares a mirror with its source. Returns the equal records and the notes, or the first
/// difference.
pub(super) async fn compare_partition(
    logs: &mut Logs<'_>,
    place: &mut ComparedPartition,
    is_compacted: bool,
) -> Result<Result<VerifiedPart, Finding>, Failure> {
    // In this order, a copier that runs meanwhile causes no finding.
    let start = logs.start(Side::Mirror, place).await?;
    let source_start = logs.start(Side::Source, place).await?;
    let end = logs.end(Side::Mirror, place).await?;
    let source_end = logs.end(Side::Source, place).await?;
    let mut part = match judge_bounds(place, &(source_start..source_end), &(start..end)) {
        Ok(verdict) => VerifiedPart { verdict, ..VerifiedPart::default() },
        Err(difference) => return Ok(Err(difference)),
    };
    part.equal.partitions = 1;
    part.equal.lag_records = source_end.since(end.max(source_start)).max(0);
    let offsets = start.max(source_start)..end;
    match compare_records(logs, place, offsets, is_compacted, &mut part.verdict).await? {
        Ok(records) => part.equal.records = records,
        Err(difference) => return Ok(Err(difference)),
    }
    if is_compacted {
        match compare_keys(logs, place, end).await? {
            Ok(keys) => part.equal.keys = keys,
            Err(difference) => {
                let finding = about_partition(
                    verify::KEY_DIFFERS,
                    &place.name,
                    place.topic_partition.partition,
                );
                return Ok(Err(finding.with("difference", difference)));
            }
        }
    }
    Ok(Ok(part))
}

/// Returns the notes about the offsets that only one log covers, or the difference.
fn judge_bounds(
    place: &ComparedPartition,
    theirs: &Range<Offset>,
    ours: &Range<Offset>,
) -> Result<Verdict, Finding> {
    let topic = &place.name;
    let partition = place.topic_partition.partition;
    if theirs.end < ours.end {
        return Err(about_records(verify::MIRROR_LONGER, topic, partition, theirs.end..ours.end));
    }
    let mut verdict = Verdict::default();
    verdict.extend(deleted_here(topic, partition, theirs.start, ours.start));
    // The next copier skips these offsets. A mirror without any offset has not begun yet.
    if Offset::ZERO < ours.end && ours.end < theirs.start {
        let offsets = ours.end..theirs.start;
        verdict.add(about_records(verify::DELETED_THERE, topic, partition, offsets));
    }
    Ok(verdict)
}

/// Returns the number of equal records and markers at these offsets, or the first difference. The
/// mirror may lack records only if the topic is compacted.
async fn compare_records(
    logs: &mut Logs<'_>,
    place: &mut ComparedPartition,
    offsets: Range<Offset>,
    is_compacted: bool,
    notes: &mut Verdict,
) -> Result<Result<u64, Finding>, Failure> {
    let mut paired = PairedLogs::new(offsets);
    let mut equal = 0;
    while let Some(pairing) = paired.next(logs, place).await? {
        let (code, offset) = match pairing {
            Pairing::Equal(records) => {
                equal += records;
                continue;
            }
            Pairing::Different(offset) => (verify::RECORD_DIFFERS, offset),
            Pairing::Only(Side::Source, offset)
                if !is_compacted && offset >= paired.start(Side::Mirror) =>
            {
                (verify::RECORD_MISSING, offset)
            }
            Pairing::Only(Side::Mirror, offset)
                if !is_compacted
                    && offset >= paired.start(Side::Source)
                    && !notes.has(verify::ONLY_IN_MIRROR) =>
            {
                (verify::ONLY_IN_MIRROR, offset)
            }
            Pairing::Only(..) => continue,
        };
        let offsets = offset..offset.next();
        let finding = about_records(code, &place.name, place.topic_partition.partition, offsets);
        if is_difference(&finding) {
            return Ok(Err(finding));
        }
        notes.add(finding);
    }
    Ok(Ok(equal))
}

/// The offset below `copied_end` from which the source has other records than a promoted topic,
/// because it has lost its end and was written again. Searches backwards until a record is equal.
pub(crate) async fn find_divergence(
    logs: &mut Logs<'_>,
    place: &mut ComparedPartition,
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
        let mut paired = PairedLogs::new(start..end);
        while let Some(pairing) = paired.next(logs, place).await? {
            if let Pairing::Different(offset) = pairing {
                divergence = Some(offset);
                break;
            }
            has_match |= matches!(pairing, Pairing::Equal(_));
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
    place: &ComparedPartition,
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
