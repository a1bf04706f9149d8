//! The offsets from which queues need the records of partitions.
//!
//! A *queue hold* keeps the default retention and compaction away from the unfinished jobs and the
//! dead letters of a queue. Only the coordinators know the queues, so the removal of records asks
//! for a lookup in all shards, which a task outside of this package carries out.
//!
//! Invariant: without a recent and complete lookup, every record counts as held.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{Offset, PartitionIndex, TopicId, TopicPartition};
use thalweg_runtime::Monotonic;
use tokio::sync::{Notify, watch};

/// The use of an older lookup asks for the next.
const RENEW_AFTER: Duration = Duration::from_secs(3);

/// An older lookup permits no removal: a new queue, a reset or a redrive may need more records.
const VALID_FOR: Duration = Duration::from_secs(10);

/// The hold of one queue on one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicHold {
    pub queue: String,
    /// The first held offsets. A partition that is not listed is held from 0 on.
    pub starts: BTreeMap<PartitionIndex, Offset>,
    /// The time until the hold ends unless a worker comes; `None` if it never ends.
    pub ends_in: Option<Duration>,
}

impl TopicHold {
    /// The start in a partition of which no record is held.
    pub const NOTHING: Offset = Offset::new(i64::MAX);

    pub fn start_in(&self, partition: PartitionIndex) -> Offset {
        self.starts.get(&partition).copied().unwrap_or(Offset::ZERO)
    }

    /// Only the hold on a dead-letter topic lists no partition.
    pub(crate) fn is_for_letters(&self) -> bool {
        self.starts.is_empty()
    }
}

/// The holds of all queues of the cluster.
pub type HoldsByTopic = HashMap<TopicId, Vec<TopicHold>>;

#[derive(Debug)]
struct Lookup {
    began: Monotonic,
    /// `None` if a shard has not answered.
    holds: Option<Arc<HoldsByTopic>>,
}

/// The newest lookup, and the request for the next.
#[derive(Debug, Default)]
pub struct QueueHolds {
    newest: watch::Sender<Option<Lookup>>,
    wanted: Notify,
}

impl QueueHolds {
    /// The longest time for a lookup.
    pub const LOOKUP_MAX: Duration = Duration::from_secs(3);

    /// The longest wait for a lookup, which may have to follow another.
    pub(crate) const WAIT_MAX: Duration = Self::LOOKUP_MAX.saturating_mul(2);

    /// Waits until a lookup is asked for.
    pub async fn wanted(&self) {
        self.wanted.notified().await;
    }

    /// Takes the result of a lookup; `None` if it is incomplete.
    pub fn publish(&self, began: Monotonic, holds: Option<Arc<HoldsByTopic>>) {
        self.newest.send_replace(Some(Lookup { began, holds }));
    }

    /// The result of the newest lookup, for reports. It may be too old for a removal.
    pub fn newest(&self) -> Option<Arc<HoldsByTopic>> {
        self.newest.borrow().as_ref()?.holds.clone()
    }

    /// Asks for a lookup that begins from now on.
    pub(crate) fn ask(&self) {
        self.wanted.notify_one();
    }

    /// Whether a lookup has ended, with any result, that began at `time` or later.
    pub(crate) fn has_lookup_since(&self, time: Monotonic) -> bool {
        self.newest.borrow().as_ref().is_some_and(|lookup| lookup.began >= time)
    }

    /// Asks for a lookup, and waits a limited time for its end.
    pub async fn renew(&self, now: Monotonic) {
        let mut lookups = self.newest.subscribe();
        self.ask();
        let is_new = |lookup: &Option<Lookup>| lookup.as_ref().is_some_and(|it| it.began >= now);
        drop(tokio::time::timeout(Self::WAIT_MAX, lookups.wait_for(is_new)).await);
    }

    /// The first offset that any queue holds; `None` if that is not known.
    pub(crate) fn first_held(&self, partition: TopicPartition, now: Monotonic) -> Option<Offset> {
        let newest = self.newest.borrow();
        let age = newest.as_ref().map_or(Duration::MAX, |lookup| now.since(lookup.began));
        if age > RENEW_AFTER {
            self.ask();
        }
        let holds = newest.as_ref()?.holds.as_ref().filter(|_| age <= VALID_FOR)?;
        let of_topic = holds.get(&partition.topic).into_iter().flatten();
        let starts = of_topic.map(|hold| hold.start_in(partition.partition));
        Some(starts.min().unwrap_or(TopicHold::NOTHING))
    }
}
