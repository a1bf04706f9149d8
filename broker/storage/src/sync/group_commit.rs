//! Group commit of one log directory, as a pure state machine: which logs to sync now, and which
//! ends to publish afterwards.
//!
//! One round of syncs is in flight at a time. Appends during a round join the next one, so a slower
//! disk gets larger groups, and no append waits for a timer.
//!
//! ```text
//!     appended(a, 7)  begin -> [(a, 7)]  appended(a, 9)  finished(a) -> publish (a, 7)
//!                                        ^ after the end was taken: not covered
//!     begin -> [(a, 9)]
//! ```
//!
//! Never reads a clock, syncs a file or publishes an end. The flusher does that, following the
//! return values. Times are monotonic and count from any fixed point.
//!
//! Invariants: an end is published only after a sync that began when everything below it was
//! written; after a failed sync nothing is published; every append joins a round no later than its
//! due time.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_protocol::Offset;

/// How soon appended bytes have to be on stable storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// In the next round, for a `synced` topic.
    Now,
    /// Within this time and the bounds of [`FlushLimits`], for a `replicated` topic.
    Within(Duration),
}

/// How long bytes of `replicated` topics may stay unsynced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FlushLimits {
    /// Counted from the first unsynced append.
    pub wait_max: Duration,
    /// The limit of unsynced bytes of one log.
    pub bytes_max: u64,
}

impl Default for FlushLimits {
    fn default() -> Self {
        // While one log writes this much to the disk, syncs of other logs were measured to wait for
        // a tenth of a second at most. With 1 GiB they waited for most of a second.
        Self { wait_max: Duration::from_secs(5), bytes_max: 64 << 20 }
    }
}

/// A log and the end up to which it is, or will be, on stable storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flush<K> {
    pub log: K,
    /// The offset after the last record that is covered.
    pub end: Offset,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncResult {
    /// Everything written before the sync began is on stable storage.
    Synced,
    /// It is unknown which data is on stable storage. The directory goes offline.
    Failed,
}

/// The state of group commit. `K` identifies a log.
#[derive(Debug)]
pub struct GroupCommit<K> {
    limits: FlushLimits,
    dirty: BTreeMap<K, Dirty>,
    /// The logs of the round in flight, and the ends to publish for them.
    in_flight: BTreeMap<K, Offset>,
    failed: bool,
}

#[derive(Clone, Copy, Debug)]
struct Dirty {
    end: Offset,
    bytes: u64,
    due: Duration,
}

impl<K: Clone + Ord> GroupCommit<K> {
    pub fn new(limits: FlushLimits) -> Self {
        Self { limits, dirty: BTreeMap::new(), in_flight: BTreeMap::new(), failed: false }
    }

    /// Call this after `bytes` were written to `log`, whose end is now `end`. Returns when its sync
    /// is due.
    pub fn appended(
        &mut self,
        log: K,
        end: Offset,
        bytes: u64,
        urgency: Urgency,
        now: Duration,
    ) -> Duration {
        let latest = match urgency {
            Urgency::Now => now,
            Urgency::Within(time) => now.saturating_add(time.min(self.limits.wait_max)),
        };
        let dirty = self.dirty.entry(log).or_insert(Dirty { end, bytes: 0, due: latest });
        dirty.end = end;
        dirty.bytes = dirty.bytes.saturating_add(bytes);
        dirty.due = dirty.due.min(latest);
        if dirty.bytes >= self.limits.bytes_max {
            dirty.due = dirty.due.min(now);
        }
        dirty.due
    }

    /// Call this after `log` was truncated to `end`. The round in flight must not publish a higher
    /// end, even if new records take these offsets.
    pub fn truncated(&mut self, log: &K, end: Offset) {
        if let Some(dirty) = self.dirty.get_mut(log) {
            dirty.end = dirty.end.min(end);
        }
        if let Some(taken) = self.in_flight.get_mut(log) {
            *taken = end.min(*taken);
        }
    }

    /// Call this when `log` is closed or deleted. Its result in the round in flight is ignored.
    pub fn removed(&mut self, log: &K) {
        self.dirty.remove(log);
        self.in_flight.remove(log);
    }

    /// Begins a round with every log that is due. Returns nothing if no log is due, a round is in
    /// flight, or a sync has failed. The syncs must begin after this call.
    pub fn begin(&mut self, now: Duration) -> Vec<Flush<K>> {
        if self.failed || !self.in_flight.is_empty() {
            return Vec::new();
        }
        let due = self.dirty.extract_if(.., |_, dirty| dirty.due <= now);
        self.in_flight = due.map(|(log, dirty)| (log, dirty.end)).collect();
        let flushes = self.in_flight.iter();
        flushes.map(|(log, end)| Flush { log: log.clone(), end: *end }).collect()
    }

    /// Begins a round with every dirty log, due or not, for a clean stop.
    pub fn begin_all(&mut self) -> Vec<Flush<K>> {
        self.begin(Duration::MAX)
    }

    /// Takes the results for some or all logs of the round in flight, and returns the ends to
    /// publish. The round ends with its last log.
    pub fn finished(
        &mut self,
        results: impl IntoIterator<Item = (K, SyncResult)>,
    ) -> Vec<Flush<K>> {
        let mut publish = Vec::new();
        for (log, result) in results {
            let Some(end) = self.in_flight.remove(&log) else { continue };
            self.failed |= result == SyncResult::Failed;
            if !self.failed {
                publish.push(Flush { log, end });
            }
        }
        publish
    }

    /// When the next round should begin. `None` while a round is in flight (the next one can begin
    /// when it ends), when nothing is dirty, or after a failure.
    pub fn next_due(&self) -> Option<Duration> {
        if self.failed || !self.in_flight.is_empty() {
            return None;
        }
        self.dirty.values().map(|dirty| dirty.due).min()
    }

    /// Whether `log` has to be synced in a later round.
    pub fn is_dirty(&self, log: &K) -> bool {
        self.dirty.contains_key(log)
    }

    /// Whether a sync has failed. No further round begins.
    pub fn has_failed(&self) -> bool {
        self.failed
    }

    /// Whether nothing is dirty and no round is in flight.
    pub fn is_idle(&self) -> bool {
        self.dirty.is_empty() && self.in_flight.is_empty()
    }
}

#[cfg(test)]
mod tests;
