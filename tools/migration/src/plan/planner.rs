//! Plans the copying of one partition: fetches from the source, appends to the mirror, deletions.
//!
//! The source must have the same records as the `Overlap` before anything is appended; a
//! contradiction is a *divergence*. A *piece* is a run of fetched batches that waits for its
//! append. `Confirm` is an empty append, which returns the mirror's offsets and proves that the
//! topic is still a mirror.
//!
//! Keeps one request to each side in flight. Only the mirror's log decides where copying
//! continues, so any number of planners may work on one partition.
//!
//! ```text
//! Locating  -> Searching: the mirror's leader has confirmed its end
//! Searching -> Reading:   the mirror's last batch with records is found, or the log has none
//! Reading   -> Draining:  after the overlap, the source fails or does not respond for 10 s
//! Draining  -> Locating:  the queued pieces are appended
//! Reading   -> Locating:  a request to the mirror fails
//! Reading   -> Halted:    the source contradicts the mirror
//! ```
//!
//! Invariants: the queued pieces continue the mirror without a gap; a deletion names an offset
//! that the mirror has committed, and that the source had deleted before a confirmation; nothing
//! is queued before the source has confirmed the overlap; a divergence is final.
//!
//! An append names the end at which it belongs, and is refused elsewhere. The copier that loses
//! compares the overlap again. Batches keep every byte under their checksum.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::batch::Batch;
use thalweg_protocol::{Offset, TimestampMs};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;

use super::freshness::{Checked, Freshness};
use super::messages::{
    FetchId, MirrorState, SourceAnswer, SourceRequest, TargetAnswer, TargetRequest,
};
use super::overlap::{Agreement, Overlap};
use super::reading::{MirrorBatches, Reading, ReadingFault, Taken};
use super::stop::CopyStop;

/// After this time without a response, the source may have been created again unnoticed.
const SILENCE_MS_MAX: i64 = 10_000;
/// No fetch begins while this much waits for an append.
const QUEUED_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Pieces are copied into one append up to this size. Larger pieces are sent as they were fetched.
const MERGED_BYTES_MAX: usize = 512 * 1024;
const PAUSE_MS_MIN: i64 = 20;
const PAUSE_MS_MAX: i64 = 1_000;
/// The pause before a damaged batch is fetched again.
const DAMAGE_PAUSE_MS: i64 = 5_000;

/// The findings of earlier copiers about a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Resume {
    pub checked: Option<Checked>,
    /// If so, copying continues only after an equal record was found on both sides.
    pub was_diverged: bool,
}

/// The totals of a planner's own appends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Copied {
    pub bytes: u64,
    pub records: u64,
    /// Offsets that the source has deleted before they were copied.
    pub skipped: u64,
    /// The gaps above the source's log start.
    pub gaps: u64,
}

/// The state of a partition as its planner knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PlannerProgress {
    /// The mirror's committed offsets; `None` until its leader has responded.
    pub mirror: Option<MirrorState>,
    pub source_start: Offset,
    pub source_end: Option<Offset>,
    /// Whether the source has confirmed the overlap, and nothing has failed since.
    pub is_following: bool,
    /// The last time at which the source had nothing that the mirror lacks now.
    pub caught_up_at: Option<TimestampMs>,
    pub checked: Option<Checked>,
    /// Whether the mirror of a compacted topic may have missed a tombstone or a marker.
    pub is_unverified: bool,
    pub stop: Option<CopyStop>,
    pub copied: Copied,
}

#[derive(Clone, Debug, Default)]
enum Phase {
    #[default]
    Locating,
    /// The batch before this offset may be the last with records.
    Searching(Offset),
    Reading(Reading),
    /// The source may have another history, and the pieces that were fetched before are still
    /// appended.
    Draining,
    Halted,
}

/// The request that is in flight to the mirror.
#[derive(Clone, Debug)]
enum Sent {
    /// With the source's log start as it was known before the request.
    Confirm(Offset),
    Read,
    /// With the size of the batches, which have moved from the piece into the request.
    Append(MirrorBatches, usize),
    Delete(Offset),
}

/// A time in which a side gets no request.
#[derive(Clone, Copy, Debug, Default)]
struct Pause {
    since: Option<TimestampMs>,
    length_ms: i64,
}

impl Pause {
    /// Begins a pause that is twice as long as the last pause.
    fn back_off(&mut self, now: TimestampMs) {
        *self = Self::of(now, (2 * self.length_ms).clamp(PAUSE_MS_MIN, PAUSE_MS_MAX));
    }

    const fn of(now: TimestampMs, length_ms: i64) -> Self {
        Self { since: Some(now), length_ms }
    }

    /// A clock that is set back ends the pause.
    fn lasts(self, now: TimestampMs) -> bool {
        self.since.is_some_and(|since| (0..self.length_ms).contains(&now.since(since)))
    }
}

/// The planner of one partition. Poll both sides after each answer, and a few times a second.
#[derive(Clone, Debug, Default)]
pub struct Planner {
    phase: Phase,
    /// The high watermark is the end that this planner has committed or located.
    mirror: Option<MirrorState>,
    queue: VecDeque<MirrorBatches>,
    /// The request in flight to the source, with the time at which it was made.
    fetch: Option<(FetchId, TimestampMs)>,
    fetches: u64,
    /// The last response of the source in this reading.
    heard_at: Option<TimestampMs>,
    sent: Option<Sent>,
    source_start: Offset,
    /// The source had deleted below this offset while the topic was still a mirror.
    confirmed_start: Offset,
    /// All in-sync replicas have deleted below this offset. The log start in a response is only
    /// that of the leader.
    deleted_end: Offset,
    source_pause: Pause,
    target_pause: Pause,
    /// The pause before a last stable offset below the end is read again.
    stable_pause: Pause,
    freshness: Freshness,
    /// An earlier copier has found a divergence, and no equal record has disproved it yet.
    needs_proof: bool,
    /// Set only by planted defects.
    skips_overlap: bool,
    stop: Option<CopyStop>,
    copied: Copied,
}

impl Planner {
    pub fn new(resume: Resume) -> Self {
        let freshness = Freshness::new(resume.checked);
        Self { freshness, needs_proof: resume.was_diverged, ..Self::default() }
    }

    /// Sets the `delete.retention.ms` of a compacted topic, or `None` for other topics.
    pub const fn set_tombstone_retention(&mut self, retention_ms: Option<i64>) {
        self.freshness.tombstone_retention_ms = retention_ms;
    }

    /// Both sides had the same keys below this end of the source, which was read at that time.
    pub const fn keys_compared(&mut self, checked: Checked) {
        self.freshness.checked = Some(checked);
    }

    pub fn progress(&self, now: TimestampMs) -> PlannerProgress {
        PlannerProgress {
            mirror: self.mirror,
            source_start: self.source_start,
            source_end: self.freshness.source_end(),
            is_following: self.is_following(),
            caught_up_at: self.freshness.caught_up_at,
            checked: self.freshness.checked,
            is_unverified: self.freshness.is_unverified(now),
            stop: self.stop,
            copied: self.copied,
        }
    }

    /// Whether the source has confirmed the overlap, and nothing has failed since.
    pub const fn is_following(&self) -> bool {
        matches!(&self.phase, Phase::Reading(reading) if !reading.is_comparing())
    }

    /// Whether the source has ever confirmed the overlap to this planner.
    pub fn is_confirmed(&self) -> bool {
        self.freshness.source_end().is_some()
    }

    /// The offsets that the append in flight passes, because the source has deleted them.
    pub fn skipping(&self) -> Option<Range<Offset>> {
        let Some(Sent::Append(piece, _)) = &self.sent else { return None };
        let start = piece.expected_end;
        (piece.skipped > 0).then(|| start..start.plus(piece.skipped.cast_signed()))
    }

    /// Whether fetches wait until the mirror has taken more of the fetched batches.
    pub fn is_backed_up(&self) -> bool {
        self.queue.iter().map(|piece| piece.batches.len()).sum::<usize>() >= QUEUED_BYTES_MAX
    }

    /// The next request to the source, if none is in flight.
    pub fn poll_source(&mut self, now: TimestampMs) -> Option<(FetchId, SourceRequest)> {
        if self.fetch.is_some() || self.source_pause.lasts(now) || self.is_backed_up() {
            return None;
        }
        if self.was_silent(now) {
            self.check_again();
        }
        let Phase::Reading(reading) = &self.phase else { return None };
        self.fetches += 1;
        self.fetch = Some((FetchId(self.fetches), now));
        Some((FetchId(self.fetches), reading.request()))
    }

    /// Gives up the request in flight to the source, so that it can be sent with other partitions.
    pub const fn withdraw_fetch(&mut self) {
        self.fetch = None;
    }

    pub fn source_answered(&mut self, now: TimestampMs, id: FetchId, answer: SourceAnswer) {
        let Some((_, asked_at)) = self.fetch.take_if(|(pending, _)| *pending == id) else { return };
        if self.was_silent(now) {
            return self.check_again();
        }
        let Phase::Reading(reading) = &mut self.phase else { return };
        self.heard_at = Some(now);
        match reading.take(answer) {
            Ok(None) => {}
            Ok(Some(taken)) => {
                let position = reading.position();
                self.take(now, asked_at, taken);
                self.stop.take_if(|stop| match *stop {
                    CopyStop::Damaged { offset } | CopyStop::Ancient { offset } => {
                        offset < position
                    }
                    _ => false,
                });
            }
            Err(ReadingFault::HistoryMayDiffer) => {
                self.source_pause.back_off(now);
                self.recheck_source();
            }
            Err(ReadingFault::Stop(stop)) if stop.is_divergence() => self.diverge(stop),
            Err(ReadingFault::Stop(stop)) => {
                self.stop = Some(stop);
                self.source_pause = Pause::of(now, DAMAGE_PAUSE_MS);
            }
        }
    }

    /// Compares the overlap again. Call it when the source's leader, epoch or connection changes.
    pub fn recheck_source(&mut self) {
        if planted(Defect::IgnoreSourceElection) {
            return;
        }
        self.check_again();
    }

    /// A quota has held up the source's response for this time, on a connection that has not
    /// broken.
    pub fn excuse_silence(&mut self, now: TimestampMs, throttled_ms: i64) {
        self.heard_at = self.heard_at.map(|heard_at| heard_at.plus(throttled_ms).min(now));
    }

    fn was_silent(&self, now: TimestampMs) -> bool {
        self.heard_at.is_some_and(|heard_at| now.since(heard_at).abs() > SILENCE_MS_MAX)
    }

    /// Restarts the comparison of the overlap. If that comparison has ended, the overlap is
    /// outdated: the queue is drained, and the mirror's end is located again.
    fn check_again(&mut self) {
        self.fetch = None;
        self.heard_at = None;
        if let Phase::Reading(reading) = &mut self.phase
            && !reading.rewind()
        {
            self.phase = Phase::Draining;
        }
    }

    fn take(&mut self, now: TimestampMs, asked_at: TimestampMs, taken: Taken) {
        match taken.agreement {
            Some(Agreement::Equal) => self.needs_proof = false,
            Some(_) if self.needs_proof => return self.diverge(CopyStop::StillDiverged),
            Some(Agreement::CompactedAway) => self.freshness.checked = None,
            Some(Agreement::Deleted) | None => {}
        }
        self.source_pause = Pause::default();
        self.source_start = taken.source_start;
        self.queue.extend(taken.piece);
        self.freshness.read_end(Checked { end: taken.source_end, at: asked_at });
        self.freshness.reach(now, self.end());
    }

    fn diverge(&mut self, stop: CopyStop) {
        self.halt();
        self.stop = Some(stop);
    }

    /// Drops the fetched batches, and makes no more requests.
    pub fn halt(&mut self) {
        self.queue.clear();
        self.phase = Phase::Halted;
        self.fetch = None;
    }

    fn end(&self) -> Offset {
        self.mirror.map_or(Offset::ZERO, |mirror| mirror.high_watermark)
    }

    /// The next request to the mirror, if none is in flight. Each request must get one answer.
    pub fn poll_target(&mut self, now: TimestampMs) -> Option<TargetRequest> {
        if self.sent.is_some() || self.target_pause.lasts(now) {
            return None;
        }
        if matches!(self.phase, Phase::Draining) && self.queue.is_empty() {
            self.locate_again();
        }
        let (sent, request) = match self.phase {
            Phase::Locating => (Sent::Confirm(Offset::ZERO), TargetRequest::Confirm),
            Phase::Searching(end) => (Sent::Read, TargetRequest::Read { offset: end.plus(-1) }),
            Phase::Reading(_) | Phase::Draining => {
                self.deletion().or_else(|| self.append()).or_else(|| self.stable_check(now))?
            }
            Phase::Halted => return None,
        };
        self.sent = Some(sent);
        Some(request)
    }

    /// The next request that moves the mirror's log start up to the source's. A `Confirm` precedes
    /// the `Delete`, so that a deletion which the source makes after a promotion is never copied.
    ///
    /// Deletions come before appends, so that a mirror is empty when the source's gap is appended.
    fn deletion(&self) -> Option<(Sent, TargetRequest)> {
        let MirrorState { mut log_start, high_watermark: end, .. } = self.mirror?;
        if self.queue.front().is_some_and(|piece| piece.is_overtaken) {
            // All in-sync replicas must be empty. A next leader that still has records would append
            // the gap without a seal, the control batch at which a log forgets its producers.
            log_start = log_start.min(self.deleted_end);
        }
        let mut is_due = self.source_start.min(end) > log_start;
        if planted(Defect::AppendBeforeDeleting) {
            is_due &= self.source_start <= end;
        }
        if !is_due {
            return None;
        }
        let mut before = self.confirmed_start.min(end);
        if planted(Defect::DeleteUnconfirmed) {
            before = self.source_start.min(end);
        }
        Some(if before > log_start {
            (Sent::Delete(before), TargetRequest::Delete { before })
        } else {
            (Sent::Confirm(self.source_start), TargetRequest::Confirm)
        })
    }

    fn append(&mut self) -> Option<(Sent, TargetRequest)> {
        let mut piece = self.queue.pop_front()?;
        let mut parts = vec![std::mem::take(&mut piece.batches)];
        let mut bytes = parts[0].len();
        while let Some(next) = self.queue.pop_front_if(|next| {
            !next.is_overtaken && bytes + next.batches.len() <= MERGED_BYTES_MAX
        }) {
            bytes += next.batches.len();
            piece.end = next.end;
            piece.records += next.records;
            piece.gaps += next.gaps;
            parts.push(next.batches);
        }
        let batches = if parts.len() == 1 { parts.remove(0) } else { Bytes::from(parts.concat()) };
        let MirrorBatches { expected_end, end, .. } = piece;
        Some((Sent::Append(piece, bytes), TargetRequest::Append { expected_end, batches, end }))
    }

    /// The last stable offset may pass a marker only after the response to its append.
    fn stable_check(&self, now: TimestampMs) -> Option<(Sent, TargetRequest)> {
        let mirror = self.mirror?;
        (mirror.last_stable < mirror.high_watermark && !self.stable_pause.lasts(now))
            .then_some((Sent::Confirm(self.source_start), TargetRequest::Confirm))
    }

    pub fn target_answered(&mut self, now: TimestampMs, answer: TargetAnswer) {
        let sent = self.sent.take();
        match (sent, answer) {
            _ if matches!(self.phase, Phase::Halted) => {}
            (Some(Sent::Confirm(start)), TargetAnswer::Appended(mirror)) => {
                self.confirmed(now, start, mirror);
            }
            (Some(Sent::Read), TargetAnswer::Read(batches)) => self.search(now, &batches),
            (Some(Sent::Append(piece, bytes)), TargetAnswer::Appended(mirror)) => {
                self.appended(now, &piece, bytes, mirror);
            }
            (Some(Sent::Delete(before)), TargetAnswer::Deleted) => {
                self.deleted_end = before;
                if let Some(mirror) = &mut self.mirror {
                    mirror.log_start = before;
                }
            }
            _ => self.target_failed(now),
        }
    }

    fn target_failed(&mut self, now: TimestampMs) {
        if planted(Defect::SkipRecheck) {
            self.skips_overlap |= self.is_following();
        }
        self.target_pause.back_off(now);
        self.locate_again();
    }

    fn locate_again(&mut self) {
        self.queue.clear();
        self.phase = Phase::Locating;
        self.fetch = None;
        self.heard_at = None;
        self.source_start = Offset::ZERO;
        self.confirmed_start = Offset::ZERO;
        self.deleted_end = Offset::ZERO;
    }

    fn confirmed(&mut self, now: TimestampMs, source_start: Offset, mirror: MirrorState) {
        // Another copier may have appended, too.
        let continues =
            !matches!(self.phase, Phase::Locating) && mirror.high_watermark == self.end();
        self.update(now, mirror, mirror.high_watermark);
        if mirror.is_full {
            return;
        }
        if continues {
            self.confirmed_start = source_start;
        } else {
            self.locate_again();
            self.search_below(mirror.high_watermark);
        }
    }

    fn appended(
        &mut self,
        now: TimestampMs,
        piece: &MirrorBatches,
        bytes: usize,
        mirror: MirrorState,
    ) {
        self.copied.bytes += bytes as u64;
        self.copied.records += piece.records;
        self.copied.skipped += piece.skipped;
        self.copied.gaps += piece.gaps;
        self.target_pause = Pause::default();
        self.update(now, mirror, piece.end);
        self.freshness.reach(now, piece.end);
    }

    /// Stores the mirror's offsets as far as `end`, and pauses while the mirror is full.
    fn update(&mut self, now: TimestampMs, mirror: MirrorState, end: Offset) {
        self.mirror = Some(MirrorState {
            log_start: mirror.log_start.min(end),
            high_watermark: end,
            last_stable: mirror.last_stable.min(end),
            is_full: mirror.is_full,
        });
        self.stable_pause = Pause::of(now, PAUSE_MS_MAX);
        if planted(Defect::IgnoreFullMirror) {
            return;
        }
        if mirror.is_full {
            self.target_pause = Pause::of(now, PAUSE_MS_MAX);
            self.locate_again();
        }
    }

    fn search_below(&mut self, offset: Offset) {
        if planted(Defect::SkipOverlap) {
            self.skips_overlap = true;
        }
        let has_batches = self.mirror.is_some_and(|mirror| mirror.log_start < offset);
        self.phase = if has_batches && !std::mem::take(&mut self.skips_overlap) {
            Phase::Searching(offset)
        } else {
            Phase::Reading(Reading::new(self.end(), Overlap::default()))
        };
    }

    fn search(&mut self, now: TimestampMs, batches: &Bytes) {
        let Phase::Searching(end) = self.phase else { return };
        let is_valid =
            |batch: &Batch| batch.header.base_offset < end && batch.verify_checksum().is_ok();
        let Some(batch) = Batch::decode(batches).ok().filter(is_valid) else {
            return self.target_failed(now);
        };
        match Overlap::of(&batch) {
            Some(overlap) => self.phase = Phase::Reading(Reading::new(self.end(), overlap)),
            None => self.search_below(batch.header.base_offset),
        }
    }

    /// Cheap enough for the copier, which calls it after each answer.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        self.check_offsets()?;
        self.check_phase()
    }

    fn check_phase(&self) -> Result<(), Violation> {
        let Self { phase, fetch, stop, .. } = self;
        let may_fetch = matches!(phase, Phase::Reading(_));
        invariant!(may_fetch || fetch.is_none(), "only a reading fetches", phase, fetch);
        let pieces = self.queue.len();
        let may_append = self.is_following() || matches!(phase, Phase::Draining);
        invariant!(may_append || pieces == 0, "pieces follow a confirmed overlap", phase, pieces);
        if stop.is_some_and(CopyStop::is_divergence) {
            invariant!(matches!(phase, Phase::Halted), "a divergence is final", phase, stop);
        }
        Ok(())
    }

    fn check_offsets(&self) -> Result<(), Violation> {
        if let Some(mirror) = self.mirror {
            let is_ordered = mirror.log_start.max(mirror.last_stable) <= mirror.high_watermark;
            invariant!(is_ordered, "no offset of the mirror exceeds its end", mirror);
        }
        let mut end = match &self.sent {
            Some(Sent::Append(piece, _)) => piece.end,
            _ => self.end(),
        };
        for piece in &self.queue {
            let begin = piece.expected_end;
            let piece_end = piece.end;
            invariant!(begin == end && begin < piece_end, "pieces continue the mirror", begin, end);
            end = piece_end;
        }
        if let Phase::Reading(reading) = &self.phase {
            let read_end = reading.end();
            invariant!(read_end == end, "the reading continues the pieces", read_end, end);
        }
        if let Some(Sent::Delete(before)) = self.sent {
            let end = self.end();
            let start = self.source_start;
            let is_allowed = before <= end && before <= start;
            invariant!(is_allowed, "a deletion follows the source", before, end, start);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use thalweg_safeguards::invariants::panic_on_this_thread;

    use super::*;

    #[test]
    #[should_panic(expected = "the reading continues the pieces")]
    fn lost_piece_is_a_violation() {
        panic_on_this_thread();
        let phase = Phase::Reading(Reading::new(Offset::new(5), Overlap::default()));
        Planner { phase, ..Planner::default() }.check_invariants().unwrap();
    }

    #[test]
    #[should_panic(expected = "a divergence is final")]
    fn copying_after_a_divergence_is_a_violation() {
        panic_on_this_thread();
        let stop = Some(CopyStop::StillDiverged);
        Planner { stop, ..Planner::default() }.check_invariants().unwrap();
    }
}
