//! The state that a load's tasks share with the test: the journal, the counts of records, and the
//! times at which each partition has acknowledged them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use thalweg_client::{ConsumedRecord, Delivered, Offset, SendError};
use thalweg_test::history::{Action, Journal, Outcome, Reader, RecordId, TopicPartition};
use tokio::sync::watch;

/// Numbers of records.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoadCounts {
    pub sent: u64,
    pub acknowledged: u64,
    pub failed: u64,
    pub unknown: u64,
    /// Records that the follower has read.
    pub read: u64,
    /// The size of the values without a result.
    pub in_flight_bytes: usize,
}

impl fmt::Display for LoadCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { acknowledged, failed, unknown, .. } = self;
        write!(f, "{acknowledged} records acknowledged, {failed} failed, {unknown} unknown")
    }
}

/// The acknowledgements of one partition. Times are those of the journal.
#[derive(Default)]
struct Times {
    /// When the newest acknowledged record was sent.
    newest_sent: Duration,
    /// When the last acknowledgement arrived, or the measurement of gaps began.
    last: Duration,
    longest_gap: Duration,
}

impl Times {
    fn longest_gap_until(&self, now: Duration) -> Duration {
        self.longest_gap.max(now.saturating_sub(self.last))
    }
}

#[derive(Default)]
struct State {
    total: LoadCounts,
    topics: BTreeMap<&'static str, LoadCounts>,
    partitions: BTreeMap<TopicPartition, Times>,
    is_stopped: bool,
    is_frozen: bool,
    /// The first error that a client must not get.
    failure: Option<String>,
}

impl State {
    fn count(&mut self, topic: &'static str, change: impl Fn(&mut LoadCounts)) {
        change(&mut self.total);
        change(self.topics.entry(topic).or_default());
    }

    fn of_topic(&self, topic: &str) -> LoadCounts {
        self.topics.get(topic).copied().unwrap_or_default()
    }
}

#[derive(Clone)]
pub struct Progress {
    pub(super) journal: Journal,
    state: Arc<watch::Sender<State>>,
}

impl Progress {
    pub(super) fn new(journal: &Journal, partitions: Vec<TopicPartition>) -> Self {
        let partitions = partitions.into_iter().map(|it| (it, Times::default())).collect();
        let state = watch::Sender::new(State { partitions, ..State::default() });
        Self { journal: journal.clone(), state: Arc::new(state) }
    }

    pub fn total(&self) -> LoadCounts {
        self.state.borrow().total
    }

    pub fn of_topic(&self, topic: &str) -> LoadCounts {
        self.state.borrow().of_topic(topic)
    }

    /// Waits for this number of acknowledgements from one topic or from all, or for a failure.
    pub async fn reaches(&self, topic: Option<&str>, acknowledged: u64) {
        let is_reached = |state: &State| {
            let counts = topic.map_or(state.total, |topic| state.of_topic(topic));
            counts.acknowledged >= acknowledged || state.failure.is_some()
        };
        self.state.subscribe().wait_for(is_reached).await.unwrap();
    }

    pub(super) fn all_acknowledged_after(&self, time: Duration) -> bool {
        self.state.borrow().partitions.values().all(|times| times.last > time)
    }

    /// Whether every partition has acknowledged a record that was sent after `time`.
    pub fn all_written_after(&self, time: Duration) -> bool {
        self.state.borrow().partitions.values().all(|times| times.newest_sent > time)
    }

    /// The longest time without an acknowledgement, which may still last, and its partition.
    pub fn longest_gap(&self) -> (Duration, TopicPartition) {
        let now = self.journal.now();
        let state = self.state.borrow();
        let partitions = state.partitions.iter();
        partitions.map(|(name, times)| (times.longest_gap_until(now), *name)).max().unwrap()
    }

    /// Begins to measure the times without an acknowledgement anew.
    pub fn forget_gaps(&self) {
        self.change(|state| {
            for times in state.partitions.values_mut() {
                times.last = self.journal.now();
                times.longest_gap = Duration::ZERO;
            }
        });
    }

    /// Ignores all later responses. The writers go on, but their results stay unknown.
    pub fn freeze(&self) {
        self.change(|state| state.is_frozen = true);
    }

    pub(super) fn stop(&self) {
        self.state.send_modify(|state| state.is_stopped = true);
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.state.borrow().is_stopped
    }

    pub(super) fn fail(&self, failure: String) {
        self.change(|state| {
            if state.failure.is_none() {
                self.journal.add_problem(failure.clone());
                state.failure = Some(failure);
            }
        });
    }

    /// Panics if a client of this load got an error that it must not get.
    pub fn check_failure(&self) {
        let failure = self.state.borrow().failure.clone();
        assert_eq!(failure, None, "a client of the load has failed");
    }

    pub(super) fn add_read(&self, topic: &'static str, reader: Reader, record: &ConsumedRecord) {
        self.change(|state| {
            state.count(topic, |counts| counts.read += 1);
            self.journal.add_record(reader, record);
        });
    }

    /// Call this before a record is sent.
    pub(super) fn begin(
        &self,
        partition: TopicPartition,
        record: RecordId,
        bytes: usize,
    ) -> InFlight<'_> {
        self.change(|state| {
            state.count(partition.topic, |counts| {
                counts.sent += 1;
                counts.in_flight_bytes += bytes;
            });
        });
        let start = self.journal.now();
        InFlight { progress: self, partition, record, bytes, start, outcome: Outcome::Unknown }
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        self.state.send_if_modified(|state| {
            let acknowledged = state.total.acknowledged;
            if !state.is_frozen {
                change(state);
            }
            // Tasks wait for nothing else.
            state.total.acknowledged > acknowledged || state.failure.is_some()
        });
    }
}

/// A record that enters the journal when it is dropped, by default with an unknown result.
pub(super) struct InFlight<'a> {
    progress: &'a Progress,
    partition: TopicPartition,
    record: RecordId,
    bytes: usize,
    start: Duration,
    outcome: Outcome<Option<i64>>,
}

impl InFlight<'_> {
    pub(super) fn acknowledge(mut self, at: Delivered) {
        let progress = self.progress;
        self.partition.partition = at.partition.get();
        progress.change(|state| {
            self.end(state, Outcome::Ok((at.offset != Offset::NONE).then(|| at.offset.get())));
            let now = progress.journal.now();
            let times = state.partitions.get_mut(&self.partition).unwrap();
            times.newest_sent = times.newest_sent.max(self.start);
            times.longest_gap = times.longest_gap_until(now);
            times.last = now;
        });
    }

    pub(super) fn give_up(mut self, error: &SendError) {
        let progress = self.progress;
        let outcome = if error.maybe_stored() { Outcome::Unknown } else { Outcome::Failed };
        progress.change(|state| self.end(state, outcome));
    }

    fn end(&mut self, state: &mut State, outcome: Outcome<Option<i64>>) {
        self.outcome = outcome;
        state.count(self.partition.topic, |counts| {
            counts.in_flight_bytes -= self.bytes;
            match outcome {
                Outcome::Ok(_) => counts.acknowledged += 1,
                Outcome::Failed => counts.failed += 1,
                Outcome::Unknown => counts.unknown += 1,
            }
        });
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        let send = Action::Send { record: self.record, outcome: self.outcome };
        self.progress.journal.add(self.partition, self.start, send);
    }
}
