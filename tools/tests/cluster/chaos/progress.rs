//! Measures for how long partitions acknowledge no records.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use thalweg_test::history::TopicPartition;

use super::partitions;

/// The acknowledgements of one partition. Times count from the start of the run.
#[derive(Clone, Copy, Debug, Default)]
struct Acknowledged {
    /// When the newest acknowledged record was sent.
    newest_sent: Duration,
    /// When the last acknowledgement arrived, or the measurement began.
    last: Duration,
    longest_gap: Duration,
}

#[derive(Debug)]
pub struct Progress(Mutex<BTreeMap<TopicPartition, Acknowledged>>);

impl Progress {
    pub fn new() -> Self {
        Self(Mutex::new(partitions().map(|it| (it, Acknowledged::default())).collect()))
    }

    pub fn acknowledged(&self, partition: TopicPartition, sent: Duration, now: Duration) {
        let mut all = self.0.lock().unwrap();
        let known = all.get_mut(&partition).unwrap();
        known.newest_sent = known.newest_sent.max(sent);
        known.longest_gap = known.longest_gap.max(now.saturating_sub(known.last));
        known.last = known.last.max(now);
    }

    /// Forgets the gaps so far.
    pub fn measure_from(&self, now: Duration) {
        for known in self.0.lock().unwrap().values_mut() {
            known.last = now;
            known.longest_gap = Duration::ZERO;
        }
    }

    /// Whether every partition has acknowledged a record that was sent after `time`.
    pub fn all_written_after(&self, time: Duration) -> bool {
        self.0.lock().unwrap().values().all(|known| known.newest_sent > time)
    }

    /// The longest time without an acknowledgement, which may still last, and its partition.
    pub fn longest_gap(&self, now: Duration) -> (Duration, TopicPartition) {
        let gap = |known: &Acknowledged| known.longest_gap.max(now.saturating_sub(known.last));
        self.0.lock().unwrap().iter().map(|(it, known)| (gap(known), *it)).max().unwrap()
    }
}
