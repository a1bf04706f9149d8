//! The driver of the [`Ledger`]: copies tails into frames, creates files, and stores checkpoints.
//!
//! Lock order: `writer` or `storing`, then `ledger`. The ledger is never locked during I/O.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use thalweg_protocol::TopicPartition;
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use uuid::Uuid;

use super::files::{FileNumber, JournalFiles};
use super::frame::{ENTRY_HEADER_BYTES, FrameEncoder, FrameNumber, JournalEntry, JournalId};
use super::ledger::{FramePlace, JournalMark, JournalWork, Ledger};
use super::limits::JournalLimits;
use super::prepared::PreparedFiles;
use super::tail::{JournaledLog, Tail};
use crate::fs::File;

/// The figures of a journal, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct JournalUsage {
    /// The size of all files.
    pub size_bytes: u64,
    /// The size of the files that cannot be reused yet.
    pub used_bytes: u64,
    /// Logs that wait for their write-back.
    pub waiting_logs: u64,
    /// The size of all frames since the start.
    pub written_bytes: u64,
    /// Rounds since the start that found no space, and synced their logs in place.
    pub overflows: u64,
}

/// A log that waits to be synced in place.
#[derive(Debug)]
pub struct WriteBack(Arc<dyn JournaledLog>);

impl WriteBack {
    /// Blocks on the disk. After an error the directory is offline.
    pub fn run(&self) -> io::Result<()> {
        Arc::clone(&self.0).sync_in_place().map(drop)
    }
}

/// Keeps the tails of a log out of the journal until it is dropped.
#[derive(Debug)]
#[must_use = "the journal takes tails again when this is dropped"]
pub(crate) struct Withdrawal<'a> {
    journal: &'a Journal,
    partition: TopicPartition,
}

impl Drop for Withdrawal<'_> {
    fn drop(&mut self) {
        self.journal.ledger.locked().readmit(self.partition);
    }
}

#[derive(Debug)]
pub(crate) struct Journal {
    id: JournalId,
    files: JournalFiles,
    /// The handles are weak, because each log holds its directory.
    ledger: Mutex<Ledger<Weak<dyn JournaledLog>>>,
    writer: Mutex<Writer>,
    /// Allows one checkpoint at a time, so that no older checkpoint replaces a newer checkpoint.
    storing: Mutex<()>,
    written_bytes: AtomicU64,
    overflows: AtomicU64,
}

#[derive(Debug, Default)]
struct Writer {
    encoder: FrameEncoder,
    open: Option<(FileNumber, Arc<dyn File>)>,
}

impl Journal {
    pub(crate) fn new(files: JournalFiles) -> Self {
        let id = JournalId(Uuid::new_v4().as_u128());
        Self {
            id,
            files,
            ledger: Mutex::new(Ledger::new(id)),
            writer: Mutex::default(),
            storing: Mutex::default(),
            written_bytes: AtomicU64::new(0),
            overflows: AtomicU64::new(0),
        }
    }

    pub(crate) const fn files(&self) -> &JournalFiles {
        &self.files
    }

    pub(crate) fn set_limits(&self, limits: JournalLimits) {
        self.ledger.locked().set_limits(limits);
    }

    pub(crate) fn set_affordable(&self, bytes: u64) {
        self.ledger.locked().set_affordable(bytes);
    }

    /// Makes the tails of the first logs durable with one frame. Returns a result for at least one
    /// log: its tail, or `None` if the log has to be synced in place. After an error the journal
    /// must not be used again.
    pub(crate) fn copy(&self, logs: &[Arc<dyn JournaledLog>]) -> io::Result<Vec<Option<Tail>>> {
        let mut writer = self.writer.locked();
        let (place, mut tails) = self.plan_frame(logs)?;
        let Some(place) = place else { return Ok(tails) };
        let Writer { encoder, open } = &mut *writer;
        encoder.begin(tails.iter().flatten().map(entry_bytes).sum());
        for (log, planned) in logs.iter().zip(&mut tails) {
            planned.take_if(|tail| tail.bytes > 0 && !push(encoder, &**log, tail));
        }
        let frame = encoder.finish(self.id, place.number);
        let file = match open {
            Some((number, file)) if *number == place.file => file,
            _ => &mut open.insert((place.file, self.files.open_to_write(place.file)?)).1,
        };
        file.write_at(place.position as u64, &[frame])?;
        sync_frame(&**file)?;
        self.ledger.locked().frame_synced(frame.len());
        self.written_bytes.fetch_add(frame.len() as u64, Ordering::Relaxed);
        Ok(tails)
    }

    /// Takes the tails and records their entries under one lock. So a log that withdraws either
    /// finds its entry, whose bytes its sync then covers, or gets none.
    fn plan_frame(
        &self,
        logs: &[Arc<dyn JournaledLog>],
    ) -> io::Result<(Option<FramePlace>, Vec<Option<Tail>>)> {
        let mut ledger = self.ledger.locked();
        let all_in_place = || Ok((None, logs.iter().map(|_| None).collect()));
        if ledger.files() == 0 {
            return all_in_place();
        }
        let accepted = |log: &Arc<dyn JournaledLog>| {
            log.tail().filter(|tail| ledger.accepts(log.partition(), tail.bytes))
        };
        let mut tails: Vec<_> = logs.iter().map(accepted).collect();
        let wanted_bytes = tails.iter().flatten().map(entry_bytes).sum();
        if wanted_bytes == 0 {
            return Ok((None, tails));
        }
        let Some(place) = ledger.begin_frame(wanted_bytes) else {
            self.overflows.fetch_add(1, Ordering::Relaxed);
            return all_in_place();
        };
        let ends = tails.iter().scan(0, |end, tail| {
            *end += tail.as_ref().map_or(0, entry_bytes);
            Some(*end)
        });
        tails.truncate(ends.take_while(|end| *end <= place.entry_bytes_max).count());
        for (log, tail) in logs.iter().zip(&mut tails) {
            // The earlier entries of this frame may have reached the limit of logs.
            tail.take_if(|tail| !ledger.accepts(log.partition(), tail.bytes));
            if tail.as_ref().is_some_and(|tail| tail.bytes > 0) {
                ledger.add_entry(log.partition(), Arc::downgrade(log));
            }
        }
        ledger.check_invariants().map_err(|violation| io::Error::other(violation.to_string()))?;
        Ok((Some(place), tails))
    }

    /// Call this before a sync in place, and pass the result to
    /// [`synced_in_place`](Self::synced_in_place).
    pub(crate) fn next_frame(&self) -> FrameNumber {
        self.ledger.locked().next_frame()
    }

    pub(crate) fn synced_in_place(&self, log: &dyn JournaledLog, covered: FrameNumber) {
        let mut ledger = self.ledger.locked();
        // The late sync of a deleted log says nothing about a new log of the same partition.
        if ledger.log(log.partition()).is_some_and(|known| std::ptr::addr_eq(known.as_ptr(), log)) {
            ledger.synced_in_place(log.partition(), covered);
        }
    }

    /// The log of this partition, if the journal may have the only durable copy of some of its
    /// bytes.
    pub(crate) fn write_back_of(&self, partition: TopicPartition) -> Option<WriteBack> {
        let ledger = self.ledger.locked();
        ledger.log(partition).filter(|_| ledger.is_waiting(partition))?.upgrade().map(WriteBack)
    }

    pub(crate) fn withdraw(&self, partition: TopicPartition) -> Withdrawal<'_> {
        self.ledger.locked().withdraw(partition);
        Withdrawal { journal: self, partition }
    }

    /// Voids the entries of logs that are synced in place or deleted. Returns whether that needs a
    /// new checkpoint.
    pub(crate) fn void(&self, partitions: &[TopicPartition]) -> bool {
        let mut ledger = self.ledger.locked();
        partitions.iter().fold(false, |is_needed, partition| ledger.void(*partition) | is_needed)
    }

    pub(crate) fn is_checkpoint_due(&self) -> bool {
        self.ledger.locked().is_checkpoint_due()
    }

    /// Has `store` write the content of the checkpoint durably, then frees the files that it has
    /// passed.
    pub(crate) fn checkpoint<E>(
        &self,
        store: impl FnOnce(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let _one_at_a_time = self.storing.locked();
        let checkpoint = self.ledger.locked().checkpoint();
        store(&checkpoint.encode())?;
        self.ledger.locked().checkpoint_stored(checkpoint);
        Ok(())
    }

    /// Creates a file if the journal wants another file, and `has_space` accepts the size of that
    /// file. `before_use` runs once the file is on stable storage. Call this from one thread.
    pub(crate) fn grow(
        &self,
        has_space: impl FnOnce(u64) -> bool,
        before_use: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<bool> {
        let ledger = self.ledger.locked();
        let wanted = ledger.wanted_file();
        let bytes = ledger.limits().file_bytes;
        drop(ledger);
        let Some(file) = wanted.filter(|_| has_space(bytes as u64)) else { return Ok(false) };
        self.files.create(file, bytes)?;
        PreparedFiles { count: file.0 + 1, file_bytes: bytes as u64 }
            .store(&self.files, self.id)?;
        before_use()?;
        self.ledger.locked().file_created(file);
        Ok(true)
    }

    pub(crate) fn tick(&self) {
        let _between_frames = self.writer.locked();
        self.ledger.locked().tick();
    }

    pub(crate) fn partitions(&self) -> Vec<TopicPartition> {
        self.ledger.locked().partitions()
    }

    pub(crate) fn mark(&self, partition: TopicPartition) -> JournalMark {
        self.ledger.locked().mark(partition)
    }

    pub(crate) fn erase_below(&self, mark: JournalMark) -> bool {
        if mark == JournalMark::default() {
            return true;
        }
        let _between_frames = self.writer.locked();
        self.ledger.locked().erase_below(mark)
    }

    /// Erases the old frames of one file. Returns false if none are due. Call this from one thread.
    pub(crate) fn erase(&self) -> io::Result<bool> {
        let Some((file, bytes)) = self.ledger.locked().begin_erasure() else { return Ok(false) };
        let erased = self.files.erase(self.id, file, bytes.clone());
        self.ledger.locked().end_erasure(erased.is_ok().then_some(bytes));
        erased.map(|()| true)
    }

    pub(crate) fn work(&self) -> JournalWork {
        self.ledger.locked().work()
    }

    pub(crate) fn write_backs(&self, count_max: usize) -> Vec<WriteBack> {
        let ledger = self.ledger.locked();
        ledger.waiting().filter_map(Weak::upgrade).take(count_max).map(WriteBack).collect()
    }

    /// Takes no more tails. Returns false, and changes nothing, if a log still needs the journal.
    pub(crate) fn close(&self) -> bool {
        let mut writer = self.writer.locked();
        let mut ledger = self.ledger.locked();
        let is_empty = ledger.waiting().len() == 0;
        if is_empty {
            *writer = Writer::default();
            *ledger = Ledger::new(self.id);
        }
        is_empty
    }

    pub(crate) fn usage(&self) -> JournalUsage {
        let ledger = self.ledger.locked();
        let bytes = |files: usize| files as u64 * ledger.limits().file_bytes as u64;
        JournalUsage {
            size_bytes: bytes(ledger.files()),
            used_bytes: bytes(ledger.used_files()),
            waiting_logs: ledger.waiting().len() as u64,
            written_bytes: self.written_bytes.load(Ordering::Relaxed),
            overflows: self.overflows.load(Ordering::Relaxed),
        }
    }
}

/// An empty tail is durable already, and needs no entry.
const fn entry_bytes(tail: &Tail) -> usize {
    if tail.bytes == 0 { 0 } else { ENTRY_HEADER_BYTES + tail.bytes }
}

/// Returns false if the tail cannot be read.
fn push(encoder: &mut FrameEncoder, log: &dyn JournaledLog, tail: &Tail) -> bool {
    let base_offset = tail.segment.base_offset();
    let log_end = tail.pending.end;
    let entry =
        JournalEntry { partition: log.partition(), base_offset, position: tail.position, log_end };
    encoder.push(entry, tail.bytes, |target| log.read_tail(tail, target))
}

fn sync_frame(file: &dyn File) -> io::Result<()> {
    if planted(Defect::SkipJournalSync) {
        return Ok(());
    }
    file.sync()
}
