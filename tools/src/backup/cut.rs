//! Chooses a consistent *cut*: the transactions that a restore shows. Never reads the cluster.
//!
//! Under steady transactions, there is no moment at which all logs end between two transactions. So
//! a run reads the ends of all logs and shards twice, waits for the markers of all decided commits,
//! and copies up to a third reading. Both first readings span a log's *window*:
//!
//! ```text
//!     orders:0   .. a7 C7 b3 | a8 C8 | C3 a9 C9 |
//!     orders:1   .. a7 C7 a8 C8 | b3 | C3 a9    |
//!                            window            ^ the end of the copy
//! ```
//!
//! A transaction with a marker before or within any window is completely in the copy. The cut has
//! those with a marker before a window, here 7 and 8 of producer `a`. It also has all transactions
//! whose records or offsets these have read, which have markers within a window at the latest. A
//! restore aborts all others, so that their applications do that work again.
//!
//! Invariant: with a transaction, the cut has all earlier transactions of its producer.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use thalweg_client::PartitionIndex;
use thalweg_client::admin::ProducerId;
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::batch::{Batch, BatchReader, patched_head};
use thalweg_protocol::native::TransactionalOffset;
use thalweg_protocol::{TopicPartition, TransactionNumber};

/// The commit markers among the batches that one pass has copied from a partition.
#[derive(Default)]
pub(super) struct MarkerScan {
    window: Range<i64>,
    /// The last transaction of each producer with a marker before the window.
    before: BTreeMap<ProducerId, TransactionNumber>,
    /// The markers from the window on.
    commits: Vec<ScannedCommit>,
    /// For each producer that has had a marker, the first offset of its next transaction.
    first_offsets: BTreeMap<ProducerId, Option<i64>>,
    /// Whether compaction has removed records from the batches.
    pub(super) is_compacted: bool,
}

struct ScannedCommit {
    producer: ProducerId,
    number: TransactionNumber,
    /// The transaction has no record below this offset.
    first_offset: i64,
    marker_offset: i64,
}

/// The last transaction of each producer that a restore shows.
#[derive(Default)]
pub(super) struct Cut(BTreeMap<ProducerId, TransactionNumber>);

impl MarkerScan {
    pub(super) fn new(window: Range<i64>) -> Self {
        Self { window, ..Self::default() }
    }

    /// Forgets the batches of a copy that begins again.
    pub(super) fn clear(&mut self) {
        *self = Self::new(self.window.clone());
    }

    pub(super) fn has_commits(&self) -> bool {
        !self.before.is_empty() || !self.commits.is_empty()
    }

    /// Adds batches whose checksums are verified.
    pub(super) fn add(&mut self, batches: &Bytes) {
        for batch in BatchReader::new(batches.clone()).map_while(Result::ok) {
            let header = &batch.header;
            if header.attributes.is_transactional() {
                let marker = ControlRecord::from_batch(&batch).ok().flatten();
                self.add_batch(header.producer, header.base_offset.get(), marker);
            }
        }
    }

    fn add_batch(&mut self, producer: ProducerId, offset: i64, marker: Option<ControlRecord>) {
        let Some(ControlRecord { marker, coordinator_epoch }) = marker else {
            if let Some(first) = self.first_offsets.get_mut(&producer) {
                first.get_or_insert(offset);
            }
            return;
        };
        // A producer's first transaction may have begun before the scan.
        let first = self.first_offsets.insert(producer, None);
        let first_offset = first.map_or(0, |first| first.unwrap_or(offset));
        let number = TransactionNumber::new(coordinator_epoch);
        match marker {
            Marker::Abort => {}
            Marker::Commit if offset < self.window.start => {
                self.before.insert(producer, number);
            }
            Marker::Commit => {
                let marker_offset = offset;
                self.commits.push(ScannedCommit { producer, number, first_offset, marker_offset });
            }
        }
    }
}

impl Cut {
    /// `offsets` are in the order of each shard's log, and begin before the groups were read.
    pub(super) fn choose(
        scans: &BTreeMap<TopicPartition, MarkerScan>,
        offsets: &[TransactionalOffset],
        shard_windows: &BTreeMap<PartitionIndex, Range<i64>>,
    ) -> Self {
        let mut cut = Self::default();
        for (producer, number) in scans.values().flat_map(|scan| &scan.before) {
            cut.add(*producer, *number);
        }
        let window_of = |offset: &TransactionalOffset| {
            shard_windows.get(&offset.marker.shard).cloned().unwrap_or_default()
        };
        let mut histories = BTreeMap::<_, Vec<_>>::new();
        for offset in offsets {
            if offset.marker.offset.get() < window_of(offset).start {
                cut.add(offset.producer, offset.number);
            }
            let read = TopicPartition::new(offset.topic, offset.partition);
            histories.entry((offset.group.as_str(), read)).or_default().push(offset);
        }
        let mut has_grown = true;
        while std::mem::take(&mut has_grown) {
            for ((_, read), history) in &histories {
                let last = history.iter().rposition(|it| cut.has(it.producer, it.number));
                let Some(last) = last else { continue };
                // After a rebalance, a producer continues from the offset of another producer.
                for earlier in &history[..last] {
                    if earlier.marker.offset.get() < window_of(earlier).end {
                        has_grown |= cut.add(earlier.producer, earlier.number);
                    }
                }
                if let Some(scan) = scans.get(read) {
                    has_grown |= cut.add_input(scan, history[last].offset.get());
                }
            }
        }
        cut
    }

    /// Adds the transactions with records below `end`. Returns whether any was new.
    fn add_input(&mut self, scan: &MarkerScan, end: i64) -> bool {
        let mut has_grown = false;
        for commit in scan.commits.iter().take_while(|it| it.marker_offset < scan.window.end) {
            if commit.first_offset < end {
                has_grown |= self.add(commit.producer, commit.number);
            }
        }
        has_grown
    }

    /// Returns whether the transaction is new.
    fn add(&mut self, producer: ProducerId, number: TransactionNumber) -> bool {
        let is_new = !self.has(producer, number);
        if is_new {
            self.0.insert(producer, number);
        }
        is_new
    }

    pub(super) fn has(&self, producer: ProducerId, number: TransactionNumber) -> bool {
        self.0.get(&producer).is_some_and(|last| number <= *last)
    }

    /// The offsets of the commit markers whose transactions are beyond the cut, in ascending order.
    pub(super) fn later_commits(&self, scan: &MarkerScan) -> Vec<i64> {
        let later = scan.commits.iter().filter(|commit| !self.has(commit.producer, commit.number));
        later.map(|commit| commit.marker_offset).collect()
    }
}

/// Replaces the markers at the offsets of [`Cut::later_commits`] by abort markers.
pub(super) fn abort_later_commits(batches: &Bytes, later_commits: &[i64]) -> Bytes {
    let all = || BatchReader::new(batches.clone()).map_while(Result::ok);
    let is_later =
        |batch: &Batch| later_commits.binary_search(&batch.header.base_offset.get()).is_ok();
    if later_commits.is_empty() || !all().any(|batch| is_later(&batch)) {
        return batches.clone();
    }
    let mut replaced = Vec::with_capacity(batches.len());
    for batch in all() {
        let commit = ControlRecord::from_batch(&batch).ok().flatten();
        let Some(commit) = commit.filter(|_| is_later(&batch)) else {
            replaced.extend_from_slice(batch.bytes());
            continue;
        };
        let header = &batch.header;
        let abort = ControlRecord { marker: Marker::Abort, ..commit };
        let abort = abort.to_batch(header.producer, header.producer_epoch, header.max_timestamp);
        let head = patched_head(&abort, header.base_offset, header.leader_epoch);
        replaced.extend_from_slice(&head);
        replaced.extend_from_slice(&abort[head.len()..]);
    }
    replaced.into()
}

#[cfg(test)]
mod tests {
    use thalweg_client::{LeaderEpoch, Offset, TimestampMs, TopicId};
    use thalweg_protocol::native::ShardPosition;

    use super::*;

    const SHARD: PartitionIndex = PartitionIndex::new(0);

    fn producer(letter: u8) -> ProducerId {
        ProducerId::new(letter.into())
    }

    /// Scans words such as `a` for a record of that producer, and `a7` for the commit marker of its
    /// transaction 7. Brackets enclose the window.
    fn scan(log: &str) -> MarkerScan {
        let offset_of = |bracket: char| {
            let words = log.split(bracket).next().unwrap().replace('[', "");
            i64::try_from(words.split_whitespace().count()).unwrap()
        };
        let mut scan = MarkerScan::new(offset_of('[')..offset_of(']'));
        for (offset, word) in (0..).zip(log.replace(['[', ']'], "").split_whitespace()) {
            let commit =
                |coordinator_epoch| ControlRecord { marker: Marker::Commit, coordinator_epoch };
            scan.add_batch(
                producer(word.as_bytes()[0]),
                offset,
                word[1..].parse().ok().map(commit),
            );
        }
        scan
    }

    /// Transaction `name` has read the first log up to `offset`. The shard's window is `10..20`.
    fn committed(name: &str, offset: i64, position: i64) -> TransactionalOffset {
        TransactionalOffset {
            marker: ShardPosition { shard: SHARD, offset: Offset::new(position) },
            producer: producer(name.as_bytes()[0]),
            number: TransactionNumber::new(name[1..].parse().unwrap()),
            group: "copiers".to_owned(),
            topic: TopicId::NONE,
            partition: PartitionIndex::new(0),
            offset: Offset::new(offset),
            leader_epoch: LeaderEpoch::UNCHECKED,
            metadata: String::new(),
            commit_time: TimestampMs::NONE,
        }
    }

    #[track_caller]
    fn check(logs: [&str; 2], offsets: &[TransactionalOffset], later_commits: [&[i64]; 2]) {
        let partition = |index| TopicPartition::new(TopicId::NONE, PartitionIndex::new(index));
        let scans: BTreeMap<_, _> = (0..).map(partition).zip(logs.map(scan)).collect();
        let cut = Cut::choose(&scans, offsets, &BTreeMap::from([(SHARD, 10..20)]));
        let found: Vec<_> = scans.values().map(|scan| cut.later_commits(scan)).collect();
        assert_eq!(found, later_commits);
    }

    #[test]
    fn marker_before_one_window_counts_in_all_logs() {
        check(["a [ a1 a ] a2 b b5", "a a1 [ a a2 ]"], &[], [&[3, 5], &[3]]);
    }

    #[test]
    fn offset_that_a_group_may_show_needs_its_records() {
        let offsets = [committed("a1", 0, 9), committed("a2", 0, 10)];
        check(["[ ]", "[ a a1 a a2 ]"], &offsets, [&[], &[3]]);
    }

    #[test]
    fn transaction_needs_those_whose_records_it_has_read() {
        let offsets = [committed("c1", 3, 15)];
        check(["a a1 [ a a2 a a3 ]", "c c1 [ ]"], &offsets, [&[5], &[]]);
    }

    #[test]
    fn transaction_needs_those_whose_offset_it_continues() {
        let offsets = [committed("a1", 0, 11), committed("b1", 0, 12), committed("a2", 0, 13)];
        check(["[ a a1 a a2 ]", "b b1 [ ]"], &offsets, [&[3], &[]]);
    }

    /// Only a reader of uncommitted records gets that far.
    #[test]
    fn transaction_after_all_windows_is_never_shown() {
        check(["[ a ] a1", "c c1 [ ]"], &[committed("c1", 1, 15)], [&[1], &[]]);
    }
}
