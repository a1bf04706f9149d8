//! Commits within transactions: adds each [`PendingOffset`], resolves it when its marker arrives,
//! and aborts the orphans, which get no marker.

use std::collections::BTreeSet;
use std::time::Duration;

use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ProducerId, TimestampMs, TopicPartition, TransactionNumber};
use thalweg_safeguards::PRODUCER_KEPT_MS;
use thalweg_safeguards::defects::{Defect, planted};

use super::stored::{LastMarker, PendingOffset};
use crate::error::GroupError;
use crate::offsets::{self, stored_offset};
use crate::options::GroupContext;
use crate::record::{Name, ShardRecord};
use crate::request::{CommittedOffset, Each, TransactionalCommit};
use crate::state::Groups;
use crate::transaction::{TransactionError, TransactionOutcome, age};

/// The maximum number of transactions with a pending offset in one partition of a group. They share
/// one record.
const PENDING_MAX: usize = 64;

/// The time for which the number of a producer's last marker is kept.
const LAST_MARKER_KEPT: Duration = Duration::from_hours(24);

/// Beyond this number of last markers, the oldest expire early. As in a partition, a marker stays
/// for as long as a request that it has overtaken may be under way.
const LAST_MARKERS_MAX: usize = 10_000;

/// Adds pending offsets. Each partition succeeds or fails separately.
pub(crate) fn commit(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    request: &TransactionalCommit,
) -> Result<Each<()>, GroupError> {
    // A deposed coordinator must not refuse either, because a refusal makes the client abort.
    groups.needs_barrier = true;
    check_offset_connection(groups, request)?;
    check_permit(groups, request)?;
    let commit = &request.commit;
    let producer = request.pair.id;
    let mut each = offsets::check_commit(groups, context, commit, true)?;
    for (item, (topic_partition, checked)) in commit.items.iter().zip(&mut each) {
        if checked.is_err() {
            continue;
        }
        let mut list = groups.pending_offsets.list(&commit.group, *topic_partition).to_vec();
        list.retain(|pending| pending.producer != producer);
        if list.len() >= PENDING_MAX {
            let name = context.name_of_partition(*topic_partition);
            *checked = Err(TransactionError::TooManyPending { name, max: PENDING_MAX }.into());
            continue;
        }
        let offset = stored_offset(item, context.wall);
        list.push(PendingOffset { producer, number: request.permit, offset });
        let group = groups.group_for_offsets(&commit.group, context.wall);
        groups.write_pending(&group, *topic_partition, list);
    }
    Ok(each)
}

/// Refuses a commit on a connection that its client has replaced. Commits have no sequence, so
/// a late copy would overwrite a newer pending offset.
fn check_offset_connection(
    groups: &mut Groups,
    request: &TransactionalCommit,
) -> Result<(), TransactionError> {
    if planted(Defect::CommitOnOldConnection) {
        return Ok(());
    }
    let newest = groups.pending_offsets.connections.entry(request.pair.id).or_default();
    if newest.has_replaced(request.pair, request.connection) {
        return Err(TransactionError::OldConnection);
    }
    newest.note(request.pair, request.connection);
    Ok(())
}

/// Refuses a commit that the marker of its transaction has overtaken, or whose permit is from a
/// deposed coordinator.
fn check_permit(groups: &Groups, request: &TransactionalCommit) -> Result<(), TransactionError> {
    if planted(Defect::CommitAfterMarker) {
        return Ok(());
    }
    if request.permit <= groups.pending_offsets.last_number(request.pair.id) {
        return Err(TransactionError::OutdatedPermit {
            pair: request.pair,
            number: request.permit,
        });
    }
    Ok(())
}

/// Applies a marker, unless its number is known. Returns the number of the producer's last
/// marker.
pub(crate) fn write_marker(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    outcome: TransactionOutcome,
) -> TransactionNumber {
    let producer = outcome.pair.id;
    let number = outcome.number;
    let last = groups.pending_offsets.last_number(producer);
    let mut is_ignored = number <= last;
    if planted(Defect::ApplyOldMarkerToOffsets) {
        is_ignored = false;
    }
    if planted(Defect::SkipMarkerWithoutOffsets) {
        is_ignored |= !groups.pending_offsets.has_producer(producer);
    }
    if is_ignored {
        return last;
    }
    for (group, topic_partition) in groups.pending_offsets.keys_of(producer) {
        resolve_pending(groups, context, &group, topic_partition, outcome);
    }
    // This record comes last, so that a repeated marker completes a round of which a crash has
    // left only a part.
    groups
        .write(ShardRecord::LastMarker(producer, Some(LastMarker { number, time: context.wall })));
    number
}

fn resolve_pending(
    groups: &mut Groups,
    context: &GroupContext<'_>,
    group: &Name,
    topic_partition: TopicPartition,
    outcome: TransactionOutcome,
) {
    let mut list = groups.pending_offsets.list(group, topic_partition).to_vec();
    let is_ended = |pending: &PendingOffset| {
        pending.producer == outcome.pair.id && pending.number <= outcome.number
    };
    let Some(index) = list.iter().position(is_ended) else { return };
    let own = list.remove(index);
    // An entry with a lower number is an orphan.
    if outcome.marker == Marker::Commit && own.number == outcome.number {
        let group = groups.group_for_offsets(group, context.wall);
        let offset = CommittedOffset { commit_time: context.wall, ..own.offset };
        groups.write_offset(&group, topic_partition, offset, context);
        if let Some(group) = groups.table.get_mut(&group) {
            group.figures.note_reader();
        }
        // Older entries must not overwrite this offset if their transactions commit later.
        list.drain(..index);
    }
    groups.write_pending(group, topic_partition, list);
}

/// The transactions with an offset that has been pending for at least this time.
pub(crate) fn suspect_orphans(
    groups: &Groups,
    context: &GroupContext<'_>,
    time: Duration,
) -> Vec<(ProducerId, TransactionNumber)> {
    let wall = context.wall;
    let all = groups.pending_offsets.all();
    let old = all.filter(|pending| age(pending.offset.commit_time, wall) >= time);
    let suspects: BTreeSet<_> = old.map(|pending| (pending.producer, pending.number)).collect();
    suspects.into_iter().collect()
}

/// Removes the pending offsets of a transaction that no coordinator knows. Returns whether it
/// still had any.
pub(crate) fn abort_orphan(
    groups: &mut Groups,
    producer: ProducerId,
    number: TransactionNumber,
) -> bool {
    let mut was_pending = false;
    for (group, topic_partition) in groups.pending_offsets.keys_of(producer) {
        let mut list = groups.pending_offsets.list(&group, topic_partition).to_vec();
        let orphans =
            list.extract_if(.., |pending| pending.producer == producer && pending.number == number);
        was_pending |= orphans.count() > 0;
        groups.write_pending(&group, topic_partition, list);
    }
    was_pending
}

/// Forgets producers that have had no transaction here for a long time, or exceed the limit.
pub(crate) fn expire_markers(groups: &mut Groups, wall: TimestampMs) {
    let table = &groups.pending_offsets;
    let idle = table.last_markers.iter().filter(|(id, _)| !table.has_producer(**id));
    let mut idle: Vec<_> = idle.map(|(producer, marker)| (marker.time, *producer)).collect();
    idle.sort_unstable();
    for (time, producer) in idle {
        let is_displaced = groups.pending_offsets.last_markers.len() > LAST_MARKERS_MAX
            && wall.since(time) >= PRODUCER_KEPT_MS;
        if !is_displaced && age(time, wall) < LAST_MARKER_KEPT {
            break;
        }
        groups.write(ShardRecord::LastMarker(producer, None));
    }
    groups.pending_offsets.forget_connections();
}
