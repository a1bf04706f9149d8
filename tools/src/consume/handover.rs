//! Hands the printed records of a member to the reader of its output, and knows which of them may
//! be committed.
//!
//! A record in a file or on a terminal is *done* once it is written. A pipe holds many records, and
//! its reader may take many at once into a buffer, and then fail. So a record is done there when
//! the reader has taken it, and has come back for more:
//!
//! ```text
//!     | done | taken by the last read | in the pipe | unsent |.|
//!                                     ^ taken       ^ sent    ^ the last byte waits
//! ```
//!
//! The last byte is sent only into an empty pipe, so that the reader has to come back for it. The
//! last record is done when the reader has taken that byte, and is still there a moment later. The
//! reader may still be working on it, so that record is taken back if the reader ends without
//! coming back for more.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, Write};
use std::time::Duration;

use thalweg_client::{CommitOffset, ConsumedRecord, GroupPartition, LeaderEpoch, Offset};
use thalweg_command::console::Console;
use thalweg_command::pipe::OutputPipe;
use thalweg_command::reader::is_reader_gone;
use tokio::time::Instant;

/// The time between two looks at the pipe.
pub(super) const CHECK_EVERY: Duration = Duration::from_millis(5);

/// The time in which a reader can still fail on the last record.
const LAST_RECORD_WAIT: Duration = Duration::from_millis(250);

/// With this much unsent, the member takes no further record.
const UNSENT_BYTES_MAX: usize = 64 * 1024;

/// A record that is printed, and not done.
#[derive(Clone, Debug)]
struct PrintedRecord {
    /// The number of bytes up to its end.
    end: u64,
    partition: GroupPartition,
    /// The offset to commit once it is done; `None` if the member has lost its partition.
    next: Option<Offset>,
    leader_epoch: LeaderEpoch,
}

#[derive(Debug)]
pub(super) struct Handover {
    pipe: Option<OutputPipe>,
    unsent: Vec<u8>,
    sent: u64,
    taken: u64,
    /// When `taken` has last risen, or the first record has begun to wait.
    progress_at: Instant,
    last_record_wait: Duration,
    printed: VecDeque<PrintedRecord>,
    /// The records that count as done although the reader has taken nothing since.
    presumed: VecDeque<PrintedRecord>,
    /// The offsets after the done records, until they are committed.
    done: BTreeMap<GroupPartition, (Offset, LeaderEpoch)>,
    /// The partitions of which a record was read, and not printed.
    skipped: BTreeSet<GroupPartition>,
}

impl Handover {
    pub(super) fn new() -> Self {
        Self {
            pipe: OutputPipe::open(),
            unsent: Vec::new(),
            sent: 0,
            taken: 0,
            progress_at: Instant::now(),
            last_record_wait: LAST_RECORD_WAIT,
            printed: VecDeque::new(),
            presumed: VecDeque::new(),
            done: BTreeMap::new(),
            skipped: BTreeSet::new(),
        }
    }

    /// The place for the bytes of the next record, which [`Self::add`] ends.
    pub(super) fn out<'a>(&'a mut self, console: &'a mut Console) -> &'a mut dyn Write {
        if self.pipe.is_some() { &mut self.unsent } else { console.out() }
    }

    /// Ends a printed record, which must not [follow a skipped one](Self::follows_skipped).
    pub(super) fn add(&mut self, record: &ConsumedRecord) {
        if self.printed.is_empty() {
            self.progress_at = Instant::now();
        }
        let end = self.sent + self.unsent.len() as u64;
        self.printed.push_back(PrintedRecord {
            end,
            partition: partition_of(record),
            next: Some(record.offset.next()),
            leader_epoch: record.leader_epoch,
        });
    }

    /// Has the start of a partition without a committed offset committed, so that the next run does
    /// not begin at a later end or time.
    pub(super) fn begin(&mut self, partition: GroupPartition, start: Offset) {
        self.done.insert(partition, (start, LeaderEpoch::UNCHECKED));
    }

    /// Keeps all commits before a record that is not printed.
    pub(super) fn skip(&mut self, record: &ConsumedRecord) {
        self.skipped.insert(partition_of(record));
    }

    /// Whether a commit of this record would pass a record that is not printed.
    pub(super) fn follows_skipped(&self, record: &ConsumedRecord) -> bool {
        !self.skipped.is_empty() && self.skipped.contains(&partition_of(record))
    }

    /// Lets the reader end right after the last record, as it may if it knows their number.
    pub(super) const fn expect_reader_to_end(&mut self) {
        self.last_record_wait = Duration::ZERO;
    }

    /// Lets the reader end after its last record, unless further records wait for it.
    pub(super) fn let_idle_reader_end(&mut self) {
        if self.printed.is_empty() {
            self.presumed.clear();
        }
    }

    /// If the reader is gone, its last records are no longer done. Returns the offsets to which
    /// their partitions go back.
    pub(super) fn take_back(&mut self) -> BTreeMap<GroupPartition, Offset> {
        let mut offsets = BTreeMap::new();
        if !is_reader_gone() {
            return offsets;
        }
        while let Some(record) = self.presumed.pop_back() {
            if let Some(next) = record.next {
                let offset = next.plus(-1);
                self.done.insert(record.partition.clone(), (offset, LeaderEpoch::UNCHECKED));
                offsets.insert(record.partition.clone(), offset);
            }
            self.printed.push_front(record);
        }
        offsets
    }

    /// The number of printed records that are not done.
    pub(super) fn waiting(&self) -> usize {
        self.printed.len()
    }

    pub(super) const fn is_full(&self) -> bool {
        self.unsent.len() >= UNSENT_BYTES_MAX
    }

    /// The time since the reader has last taken anything.
    pub(super) fn stalled_for(&self) -> Duration {
        self.progress_at.elapsed()
    }

    /// Whether every record that the consumer has returned is done.
    pub(super) fn is_all_done(&self) -> bool {
        self.printed.is_empty() && self.skipped.is_empty()
    }

    /// The offsets after the done records that are not committed yet.
    pub(super) fn offsets(&self) -> Vec<CommitOffset> {
        let offset = |(at, &(next, epoch)): (&GroupPartition, &(Offset, LeaderEpoch))| {
            CommitOffset::new(at.topic.as_str(), at.partition, next).leader_epoch(epoch)
        };
        self.done.iter().map(offset).collect()
    }

    pub(super) fn committed(&mut self) {
        self.done.clear();
    }

    /// Commits nothing more of what was read from partitions that the member has lost.
    pub(super) fn forget(&mut self, partitions: &[GroupPartition]) {
        self.done.retain(|partition, _| !partitions.contains(partition));
        self.skipped.retain(|partition| !partitions.contains(partition));
        self.presumed.retain(|record| !partitions.contains(&record.partition));
        for record in self.printed.iter_mut().filter(|it| partitions.contains(&it.partition)) {
            record.next = None;
        }
    }

    /// Sends what fits into the output, and finds the records that are done. Blocks for at most
    /// [`CHECK_EVERY`] on a pipe. Fails if the reader is gone, and has left records.
    pub(super) fn advance(&mut self, console: &mut Console) -> io::Result<()> {
        let Some(pipe) = &self.pipe else {
            console.flush()?;
            self.finish_up_to(u64::MAX);
            return Ok(());
        };
        // Before the look into the pipe, so that the look sees the last read of such a reader.
        let is_gone = is_reader_gone();
        // Notes in the same pipe count as unread records, which errs on the safe side.
        let taken = self.sent.saturating_sub(pipe.unread_bytes()?);
        if taken > self.taken {
            self.finish_up_to(self.taken);
            self.presumed.clear();
            self.taken = taken;
            self.progress_at = Instant::now();
        }
        let is_empty = taken == self.sent;
        let has_stayed = !is_gone && self.stalled_for() >= self.last_record_wait;
        if is_empty && self.unsent.is_empty() && (has_stayed || self.last_record_wait.is_zero()) {
            if !self.printed.is_empty() && !self.last_record_wait.is_zero() {
                self.presumed.clone_from(&self.printed);
            }
            self.finish_up_to(taken);
        }
        if is_gone && !self.printed.is_empty() {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        let kept = usize::from(!(is_empty && self.unsent.len() == 1));
        self.send(kept, if self.is_full() { CHECK_EVERY } else { Duration::ZERO })
    }

    /// Sends the last byte early if a note would otherwise end up inside of a line.
    pub(super) fn make_room_for_note(&mut self) -> io::Result<()> {
        if self.pipe.as_ref().is_some_and(OutputPipe::has_notes) { self.end_line() } else { Ok(()) }
    }

    /// Sends all that fits, also the last byte.
    pub(super) fn end_line(&mut self) -> io::Result<()> {
        self.send(0, Duration::ZERO)
    }

    /// Sends all but `kept` bytes, as far as they fit. A write ends with a record if it can, so
    /// that an interrupted command leaves whole lines.
    fn send(&mut self, kept: usize, mut wait_max: Duration) -> io::Result<()> {
        let Some(pipe) = &self.pipe else { return Ok(()) };
        let first = self.sent;
        let index = |position: u64| usize::try_from(position - first).unwrap_or(usize::MAX);
        let last = first + self.unsent.len().saturating_sub(kept) as u64;
        let mut result = Ok(());
        while self.sent < last {
            let mut end = last.min(self.sent + OutputPipe::WRITE_BYTES_MAX as u64);
            if end < last {
                let whole = self.printed.partition_point(|record| record.end <= end);
                let boundary = whole.checked_sub(1).map(|place| self.printed[place].end);
                end = boundary.filter(|boundary| *boundary > self.sent).unwrap_or(end);
            }
            let bytes = &self.unsent[index(self.sent)..index(end)];
            match pipe.write(bytes, std::mem::take(&mut wait_max)) {
                Ok(written @ 1..) => self.sent += written as u64,
                other => {
                    result = other.map(drop);
                    break;
                }
            }
        }
        self.unsent.drain(..index(self.sent));
        result
    }

    fn finish_up_to(&mut self, end: u64) {
        while let Some(record) = self.printed.pop_front_if(|record| record.end <= end) {
            if let Some(next) = record.next {
                self.done.insert(record.partition, (next, record.leader_epoch));
            }
        }
    }
}

fn partition_of(record: &ConsumedRecord) -> GroupPartition {
    GroupPartition { topic: record.topic.clone(), partition: record.partition }
}
