//! The usage of one client, in all and by topic. Pure: the caller passes the time in.

use std::time::Duration;

use thalweg_protocol::TopicId;
use thalweg_protocol::native::ClientCounts;
use thalweg_runtime::Monotonic;

/// The length of a period of a [`Meter`].
const PERIOD_SECONDS: u64 = ClientCounts::RECENT_SECONDS as u64;

/// The most topics of one client. Its bytes in further topics count only in its sums.
pub(super) const TOPICS_PER_CLIENT_MAX: usize = 2_000;

/// A counter that also knows its recent increase, from the counts of two fixed periods.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Meter {
    total: u64,
    /// The number of the period of `current`.
    period: u64,
    current: u64,
    previous: u64,
}

impl Meter {
    pub(super) fn add(&mut self, amount: u64, now: Monotonic) {
        self.advance(now);
        self.total = self.total.saturating_add(amount);
        self.current = self.current.saturating_add(amount);
    }

    pub(super) const fn total(&self) -> u64 {
        self.total
    }

    /// The increase in the time of one period before `now`. Assumes that the previous period's
    /// increase was even.
    pub(super) fn recent(mut self, now: Monotonic) -> u64 {
        self.advance(now);
        let period_ms = u128::from(PERIOD_SECONDS) * 1_000;
        let overlap_ms = period_ms - now.get().as_millis() % period_ms;
        let carried = (u128::from(self.previous) * overlap_ms + period_ms / 2) / period_ms;
        self.current.saturating_add(u64::try_from(carried).unwrap_or(u64::MAX))
    }

    fn absorb(&mut self, mut other: Self, now: Monotonic) {
        self.advance(now);
        other.advance(now);
        self.total = self.total.saturating_add(other.total);
        self.current = self.current.saturating_add(other.current);
        self.previous = self.previous.saturating_add(other.previous);
    }

    /// An earlier time counts in the current period: another connection may have read the clock
    /// later, and got the lock first.
    const fn advance(&mut self, now: Monotonic) {
        let period = now.get().as_secs() / PERIOD_SECONDS;
        if period > self.period {
            self.previous = if period == self.period + 1 { self.current } else { 0 };
            self.current = 0;
            self.period = period;
        }
    }
}

/// The usage of one topic by one client.
#[derive(Clone, Copy, Debug)]
pub(super) struct TopicUsage {
    pub(super) topic: TopicId,
    pub(super) written_bytes: Meter,
    pub(super) read_bytes: Meter,
    /// Whether the client has asked for records, even if there were none.
    pub(super) is_reader: bool,
    pub(super) last_used: Monotonic,
}

#[derive(Clone, Debug, Default)]
pub(super) struct UsageCounters {
    pub(super) connects: Meter,
    pub(super) requests: Meter,
    pub(super) written_bytes: Meter,
    pub(super) read_bytes: Meter,
    pub(super) created_partitions: Meter,
    /// In microseconds, because a busy client has many tiny pauses.
    pub(super) throttled_us: Meter,
    pub(super) last_active: Monotonic,
    /// Sorted by id.
    topics: Vec<TopicUsage>,
}

impl UsageCounters {
    /// The counts that `amount` takes from each meter.
    pub(super) fn counts(&self, amount: impl Fn(&Meter) -> u64) -> ClientCounts {
        ClientCounts {
            connects: amount(&self.connects),
            requests: amount(&self.requests),
            written_bytes: amount(&self.written_bytes),
            read_bytes: amount(&self.read_bytes),
            created_partitions: amount(&self.created_partitions),
            throttled_ms: amount(&self.throttled_us).div_ceil(1_000),
        }
    }

    pub(super) fn topics(&self) -> &[TopicUsage] {
        &self.topics
    }

    /// The entry of a topic that is used now. Adds an entry only if `has_room` allows it.
    pub(super) fn use_topic(
        &mut self,
        topic: TopicId,
        now: Monotonic,
        has_room: impl FnOnce() -> bool,
    ) -> Option<&mut TopicUsage> {
        let index = match self.topics.binary_search_by_key(&topic, |used| used.topic) {
            Ok(index) => index,
            Err(index) if self.topics.len() < TOPICS_PER_CLIENT_MAX && has_room() => {
                let new = TopicUsage {
                    topic,
                    written_bytes: Meter::default(),
                    read_bytes: Meter::default(),
                    is_reader: false,
                    last_used: now,
                };
                self.topics.insert(index, new);
                index
            }
            Err(_) => return None,
        };
        let used = &mut self.topics[index];
        used.last_used = used.last_used.max(now);
        Some(used)
    }

    /// Forgets the topics that were not used within `kept`.
    pub(super) fn forget_topics(&mut self, kept: Duration, now: Monotonic) {
        self.topics.retain(|used| now.since(used.last_used) < kept);
        self.topics.shrink_to_fit();
    }

    /// Adds the usage of another client.
    pub(super) fn absorb(&mut self, other: &Self, now: Monotonic) {
        self.connects.absorb(other.connects, now);
        self.requests.absorb(other.requests, now);
        self.written_bytes.absorb(other.written_bytes, now);
        self.read_bytes.absorb(other.read_bytes, now);
        self.created_partitions.absorb(other.created_partitions, now);
        self.throttled_us.absorb(other.throttled_us, now);
        self.last_active = self.last_active.max(other.last_active);
        for theirs in &other.topics {
            if let Some(ours) = self.use_topic(theirs.topic, theirs.last_used, || true) {
                ours.written_bytes.absorb(theirs.written_bytes, now);
                ours.read_bytes.absorb(theirs.read_bytes, now);
                ours.is_reader |= theirs.is_reader;
            }
        }
    }
}
