//! Creates the [heads](thalweg_storage::Head) of the partitions that this broker leads, and raises
//! their log starts by retention. Pure.
//!
//! Each *retention round* returns the log starts that the controller should raise, and the
//! partitions whose lists of objects the driver should read.
//!
//! Retention sees the objects, followed by the local records above the remote end, so no byte
//! counts twice. Between rounds only the oldest object is remembered. All other objects count as a
//! single segment, with the head's newest time. So the expiry of all objects needs no request to
//! the store.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use thalweg_cluster::StartRaise;
use thalweg_partition::PartitionTable;
use thalweg_protocol::{LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::ObjectRef;
use thalweg_storage::{ActivePolicy, Head, RetentionLimits, RetentionState, SegmentAge, expired};
use thalweg_tiering::{Chain, Oldest};

use super::led::Led;

/// The state of a partition that this broker leads.
#[derive(Clone, Debug)]
pub struct RetentionFacts {
    pub partition: TopicPartition,
    pub epoch: LeaderEpoch,
    pub head: Option<Head>,
    pub local_start: Offset,
    pub high_watermark: Offset,
    /// Queues keep the records from here on, whatever their age.
    pub age_end: Offset,
    pub limits: RetentionLimits,
    /// The segments above the remote end.
    pub local: Vec<SegmentAge>,
}

impl RetentionFacts {
    /// May block on the disk.
    pub fn of(led: &Led) -> Self {
        let reader = led.partition.reader();
        // In this order: once the replica has a head, its local start may rise, and must not become
        // the log start.
        let local_start = reader.local_start();
        let head = led.head.or_else(|| led.partition.head());
        Self {
            partition: led.partition.topic_partition(),
            epoch: led.epoch,
            head,
            local_start,
            high_watermark: led.partition.high_watermark(),
            age_end: led.partition.age_end(),
            limits: led.settings.retention,
            local: head.map_or_else(Vec::new, |head| reader.ages_from(head.remote_end)),
        }
    }

    /// Whether the limits are still in force. Ask after reading the time of the round.
    pub fn is_current(&self, table: &PartitionTable) -> bool {
        let settings = || table.get(self.partition).ok()?.settings().tiering;
        table.has_current_settings() && settings().is_some_and(|it| it.retention == self.limits)
    }
}

/// The inputs of retention besides the objects.
#[derive(Clone, Copy, Debug)]
struct OnDisk<'a> {
    limits: RetentionLimits,
    high_watermark: Offset,
    age_end: Offset,
    /// The segments above the remote end.
    ages: &'a [SegmentAge],
}

/// Work for the driver.
#[derive(Debug, Default)]
pub struct RetentionRound {
    /// For the controller.
    pub raises: Vec<StartRaise>,
    /// The oldest objects of each chain go to [`LogStarts::list_read`].
    pub reads: Vec<Chain>,
    /// The bytes in the store that only queues keep. Lacks partitions whose list is not read yet.
    pub held_bytes: Vec<(TopicPartition, u64)>,
}

#[derive(Debug)]
enum List {
    Reading,
    /// It is read again in the next round.
    Failed,
    Read {
        /// The oldest objects. After the first round, only the first of them remains.
        oldest: Vec<ObjectRef>,
        /// Whether no round has used the list yet.
        is_new: bool,
    },
}

/// The knowledge about the objects of `head`, which holds until the epoch or the log start changes.
#[derive(Debug)]
struct Known {
    epoch: LeaderEpoch,
    head: Head,
    list: List,
    /// The part of the head's uploaded bytes that is below the log start, by the last read.
    expired_bytes: Option<u64>,
    /// Whether the suspicion has changed since the read began, so that another read must follow.
    /// Objects that stay lost renew the suspicion in each sweep, so no read is given up for that.
    is_outdated: bool,
}

/// The records below `end` were in the store at `time`. Retention uses this as an upper bound for
/// the time of their last append, which a clock may have stamped while it was ahead, and which
/// cannot be corrected in the object.
#[derive(Clone, Copy, Debug)]
struct Uploaded {
    end: Offset,
    time: TimestampMs,
}

#[derive(Debug, Default)]
pub struct LogStarts {
    known: BTreeMap<TopicPartition, Known>,
    uploaded: BTreeMap<TopicPartition, Uploaded>,
}

impl LogStarts {
    /// Forgets the partitions that this broker no longer leads, and the lists whose log start has
    /// risen.
    pub fn observe(&mut self, all: &[Led]) {
        let mut former = std::mem::take(&mut self.known);
        let mut uploaded = std::mem::take(&mut self.uploaded);
        for led in all {
            let topic_partition = led.partition.topic_partition();
            let known = former
                .remove(&topic_partition)
                .and_then(|known| known.follow(led.epoch, led.head?));
            self.known.extend(known.map(|known| (topic_partition, known)));
            self.uploaded.extend(uploaded.remove_entry(&topic_partition));
        }
    }

    /// Whether the partition needs a round before the interval of retention is over.
    pub fn is_urgent(&self, led: &Led) -> bool {
        let known = self.known.get(&led.partition.topic_partition());
        led.head.is_none_or(|head| head.last.is_some() && known.is_none_or(Known::needs_round))
    }

    /// `now` is the expiry time; without it, only sizes count. Appends in the future are lowered
    /// only to a `trusted` time.
    pub fn round(
        &mut self,
        all: &[RetentionFacts],
        now: Option<TimestampMs>,
        trusted: Option<TimestampMs>,
    ) -> RetentionRound {
        let mut round = RetentionRound::default();
        for facts in all {
            let RetentionFacts { partition, epoch, .. } = *facts;
            let raise = |log_start| StartRaise { partition, leader_epoch: epoch, log_start };
            let Some(head) = facts.head else {
                round.raises.push(raise(facts.local_start));
                continue;
            };
            let disk = OnDisk {
                limits: facts.limits,
                high_watermark: facts.high_watermark,
                age_end: facts.age_end,
                ages: &facts.local,
            };
            let uploaded = trusted.map(|time| self.note_uploaded(partition, &head, time));
            let bytes = self.remote_bytes(partition, epoch, &head).unwrap_or(0);
            let mut known = self.known.remove(&partition).and_then(|it| it.follow(epoch, head));
            let log_start = match known.as_mut().and_then(Known::take_oldest) {
                Some(oldest) => {
                    let held = estimate_held_bytes(disk, &head, &oldest, bytes, now);
                    round.held_bytes.push((partition, held.unwrap_or(0)));
                    retained_start(disk, &head, &oldest, bytes, now, uploaded)
                }
                None => retained_start(disk, &head, &[], 0, now, uploaded),
            };
            if head.last.is_none() {
                round.held_bytes.push((partition, 0));
            }
            if known.as_ref().is_none_or(Known::needs_read)
                && let Some(chain) = Chain::of(partition, &head)
            {
                let expired_bytes = known.and_then(|known| known.expired_bytes);
                let list = List::Reading;
                known = Some(Known { epoch, head, list, expired_bytes, is_outdated: false });
                round.reads.push(chain);
            }
            self.known.extend(known.map(|known| (partition, known)));
            round.raises.extend((log_start > head.log_start).then(|| raise(log_start)));
        }
        round
    }

    /// Keeps the earliest observation whose records are not all deleted.
    fn note_uploaded(
        &mut self,
        topic_partition: TopicPartition,
        head: &Head,
        now: TimestampMs,
    ) -> Uploaded {
        let current = Uploaded { end: head.remote_end, time: now };
        let uploaded = self.uploaded.entry(topic_partition).or_insert(current);
        if uploaded.end <= head.log_start || uploaded.end > current.end || uploaded.time > now {
            *uploaded = current;
        }
        *uploaded
    }

    /// Takes the oldest objects of a chain; `None` if they could not be read.
    pub fn list_read(&mut self, chain: &Chain, oldest: Option<Oldest>) {
        let is_asked = |known: &&mut Known| {
            (known.head.log_start, known.head.last) == (chain.log_start, Some(chain.last))
        };
        let Some(known) = self.known.get_mut(&chain.partition).filter(is_asked) else { return };
        let uploaded_bytes = known.head.uploaded_bytes;
        known.expired_bytes =
            oldest.as_ref().map(|oldest| uploaded_bytes.saturating_sub(oldest.bytes()));
        known.list = oldest
            .map_or(List::Failed, |oldest| List::Read { oldest: oldest.objects, is_new: true });
    }

    /// The size of the head's objects from the log start on; `None` until their list was read.
    pub fn remote_bytes(
        &self,
        topic_partition: TopicPartition,
        epoch: LeaderEpoch,
        head: &Head,
    ) -> Option<u64> {
        if head.last.is_none() {
            return Some(0);
        }
        let known = self.known.get(&topic_partition).filter(|known| known.holds(epoch, head))?;
        Some(head.uploaded_bytes.saturating_sub(known.expired_bytes?))
    }

    /// Visits all partitions, so only tests and the simulator call it.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        self.known
            .iter()
            .try_for_each(|(topic_partition, known)| known.check_invariants(*topic_partition))
    }
}

impl Known {
    fn holds(&self, epoch: LeaderEpoch, head: &Head) -> bool {
        self.epoch == epoch && self.head.log_start == head.log_start
    }

    /// The knowledge that still holds for a later head.
    fn follow(mut self, epoch: LeaderEpoch, head: Head) -> Option<Self> {
        self.is_outdated |= head.suspicion != self.head.suspicion;
        self.holds(epoch, &head).then_some(self)
    }

    const fn needs_round(&self) -> bool {
        match self.list {
            List::Reading => false,
            List::Failed => self.is_outdated,
            List::Read { is_new, .. } => is_new || self.is_outdated,
        }
    }

    const fn needs_read(&self) -> bool {
        match self.list {
            List::Reading => false,
            List::Failed => true,
            List::Read { .. } => self.is_outdated,
        }
    }

    /// The objects for one round. Later rounds get only the oldest object, until it is outdated.
    fn take_oldest(&mut self) -> Option<Vec<ObjectRef>> {
        let List::Read { oldest, is_new } = &mut self.list else { return None };
        let is_usable = std::mem::take(is_new) || !self.is_outdated;
        let first = Vec::from_iter(oldest.first().copied());
        is_usable.then(|| std::mem::replace(oldest, first))
    }

    fn check_invariants(&self, topic_partition: TopicPartition) -> Result<(), Violation> {
        let Self { head, expired_bytes, .. } = *self;
        invariant!(
            head.last.is_some(),
            "only a head with objects has a list",
            topic_partition,
            head
        );
        match &self.list {
            List::Reading => {}
            List::Failed => {
                invariant!(
                    expired_bytes.is_none(),
                    "a failed read leaves no size",
                    topic_partition
                );
            }
            List::Read { oldest, is_new } => {
                let has_size = expired_bytes.is_some_and(|bytes| bytes <= head.uploaded_bytes);
                invariant!(
                    has_size,
                    "expired bytes were uploaded",
                    topic_partition,
                    expired_bytes,
                    head
                );
                let kept = oldest.len();
                invariant!(
                    *is_new || kept <= 1,
                    "a round keeps only the oldest object",
                    topic_partition,
                    kept
                );
            }
        }
        Ok(())
    }
}

/// The first offset that retention keeps in a partition without local records, as far as its
/// `oldest` objects show it.
pub(super) fn start_by_objects(
    head: &Head,
    oldest: &Oldest,
    limits: RetentionLimits,
    now: TimestampMs,
) -> Offset {
    let disk =
        OnDisk { limits, high_watermark: head.remote_end, age_end: head.remote_end, ages: &[] };
    let uploaded = Uploaded { end: head.remote_end, time: now };
    retained_start(disk, head, &oldest.objects, oldest.bytes(), Some(now), Some(uploaded))
}

/// The first offset that retention keeps. `oldest` are the first objects, and `bytes` is the size
/// of all. With too few known objects or bytes, it keeps more than it must.
fn retained_start(
    disk: OnDisk<'_>,
    head: &Head,
    oldest: &[ObjectRef],
    bytes: u64,
    now: Option<TimestampMs>,
    uploaded: Option<Uploaded>,
) -> Offset {
    let gaps = oldest.iter().take_while(|object| object.is_gap());
    let log_start = gaps.last().map_or(head.log_start, |gap| gap.name.end);
    let mut ages: Vec<SegmentAge> = oldest.iter().map(ObjectRef::age).collect();
    if let Some(uploaded) = uploaded {
        for age in ages.iter_mut().filter(|age| age.end <= uploaded.end) {
            age.last_append = age.last_append.min(uploaded.time);
        }
    }
    if ages.last().map_or(head.log_start, |age| age.end) < head.remote_end {
        let bytes = bytes.saturating_sub(ages.iter().map(|age| age.bytes).sum());
        let end = head.remote_end;
        let newest = head.newest;
        ages.push(SegmentAge { end, bytes, largest_timestamp: newest, last_append: newest });
    }
    ages.extend(disk.ages);
    let count = |now, end: Offset| {
        let state = RetentionState { log_start, high_watermark: disk.high_watermark.min(end), now };
        expired(&ages, &disk.limits, &state, ActivePolicy::MayExpire).len()
    };
    // Without a time, only sizes count, and they wait for no queue.
    let count = count(now, disk.age_end).max(count(None, disk.high_watermark));
    ages.iter().take(count).map(|age| age.end).fold(log_start, Offset::max)
}

/// The part of the store's `bytes` that is past its retention, if a queue holds the oldest object.
/// Only the times of that object and of the newest are known, so this assumes an even rate.
fn estimate_held_bytes(
    disk: OnDisk<'_>,
    head: &Head,
    oldest: &[ObjectRef],
    bytes: u64,
    now: Option<TimestampMs>,
) -> Option<u64> {
    let oldest = oldest.first().map(ObjectRef::age).filter(|age| age.end > disk.age_end)?;
    let first = oldest.last_append.max(oldest.largest_timestamp);
    let due_ms = u64::try_from(now?.plus(-disk.limits.ms?).since(first)).ok()?;
    let all_ms = head.newest.since(first).max(1).unsigned_abs();
    u64::try_from(u128::from(bytes) * u128::from(due_ms.min(all_ms)) / u128::from(all_ms)).ok()
}
