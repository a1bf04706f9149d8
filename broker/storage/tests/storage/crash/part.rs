//! One partition under test: its log, the expected content, and its producers.

use std::collections::BTreeSet;

use fastrand::Rng;
use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression};
use thalweg_protocol::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicId,
    TopicPartition,
};
use thalweg_storage::{
    AppendOutcome, Appended, CheckedBatch, Continuation, Log, LogReader, ProducerBatch,
    ProducerLimits, SequenceCheck, TransactionMembership,
};

use super::history::{OperationHistory, StoredBatchModel};
use crate::lives::{REMEMBERED, RunResult, Sequenced, SequencedWriter, build, ensure};

const WRITERS: i64 = 3;

#[derive(Debug)]
pub(crate) struct CrashedLog {
    pub(crate) id: TopicPartition,
    pub(crate) log: Option<Log>,
    pub(crate) is_created: bool,
    pub(crate) history: OperationHistory,
    pub(crate) leader_epoch: i32,
    /// A bit of synced data was flipped, so one batch may be unreadable or different.
    pub(crate) is_damaged: bool,
    /// The number of batches that are no longer readable as written.
    pub(crate) spoiled: usize,
    /// The recovery point after the last start, if that start has inherited a tail.
    pub(crate) inherited_from: Option<Offset>,
    writers: Vec<SequencedWriter>,
    /// Producers whose state was discarded at least once.
    discarded: BTreeSet<i64>,
}

/// The result of an append.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AttemptedAppend {
    Appended,
    /// The directory rejected it, because it is full or offline, or the machine went down.
    Refused(String),
}

/// A batch to append.
#[derive(Debug)]
struct Sent {
    batch: CheckedBatch,
    records: i32,
    sequenced: Option<Sequenced>,
}

impl CrashedLog {
    pub(crate) fn new(index: u8) -> Self {
        let topic = TopicId::from_bytes([index + 1; 16]);
        let first_producer = i64::from(index) * 1000;
        let writer = |nth| SequencedWriter::new(first_producer + nth);
        Self {
            id: TopicPartition::new(topic, PartitionIndex::new(i32::from(index))),
            log: None,
            is_created: false,
            history: OperationHistory::default(),
            leader_epoch: 0,
            is_damaged: false,
            spoiled: 0,
            inherited_from: None,
            writers: (0..WRITERS).map(writer).collect(),
            discarded: BTreeSet::new(),
        }
    }

    pub(crate) fn log(&mut self) -> &mut Log {
        self.log.as_mut().expect("the log is open")
    }

    /// Whether the log has not been synced in place since it inherited a tail.
    pub(crate) fn has_inherited_tail(&self) -> bool {
        let recovery_point = self.log.as_ref().map(|log| log.reader().recovery_point());
        self.inherited_from.is_some() && self.inherited_from == recovery_point
    }

    /// Appends a random batch, with or without an idempotent producer.
    pub(crate) fn append(&mut self, rng: &mut Rng, now: i64) -> RunResult<AttemptedAppend> {
        // The index after the last one stands for a producer that is not idempotent.
        let writer = self.writers.get(rng.usize(0..=self.writers.len())).copied();
        // The producer of a damaged batch is forgotten and then rejected, which is better than
        // storing a record twice.
        let writer = writer.filter(|_| !self.is_damaged);
        let records = rng.i32(1..=4);
        let sent = send(rng, records, writer.map(|writer| writer.sequenced()), now);
        // Producers whose state was discarded go on as if nothing had happened.
        let sent = Sent { batch: sent.batch.continuing(), ..sent };
        self.append_new(&sent, now)
    }

    fn append_new(&mut self, sent: &Sent, now: i64) -> RunResult<AttemptedAppend> {
        let base = self.log().log_end().get();
        ensure!(base == self.history.end(), "log end is {base}, not {}", self.history.end());
        let records = sent.records;
        let epoch = self.leader_epoch;
        let stored =
            StoredBatchModel::new(sent.batch.bytes(), base, records, epoch, sent.sequenced);
        let result = self.log().append(&sent.batch, LeaderEpoch::new(epoch), TimestampMs::new(now));
        let appended = match result {
            Ok(outcome) => outcome.appended().ok_or("a new batch was not appended")?,
            Err(error) => {
                self.history.open_append = Some(stored);
                return Ok(AttemptedAppend::Refused(error.to_string()));
            }
        };
        let expected = Appended {
            base_offset: Offset::new(base),
            last_offset: Offset::new(stored.end() - 1),
            log_append_time: None,
            duplicate: false,
        };
        ensure!(appended == expected, "an append answered {appended:?}, not {expected:?}");
        self.history.appended(stored);
        if let Some(sequenced) = sent.sequenced {
            let mut writers = self.writers.iter_mut();
            let writer = writers.find(|writer| writer.producer == sequenced.producer);
            writer.expect("one of ours").next = sequenced.first + records;
        }
        Ok(AttemptedAppend::Appended)
    }

    /// Discards the state of all producers, as if they had been idle for long.
    pub(crate) fn expire_producers(&mut self) {
        let known: Vec<_> = self.log().producers().ids().map(ProducerId::get).collect();
        self.discarded.extend(known);
        self.log().expire_producers(TimestampMs::new(i64::MAX));
    }

    /// Sends a remembered batch again. It must get the offsets of the original. Returns false if
    /// there is none.
    pub(crate) fn repeat(&mut self, rng: &mut Rng, now: i64) -> RunResult<bool> {
        let writer = self.writers[rng.usize(0..self.writers.len())];
        if self.discarded.contains(&writer.producer) {
            return Ok(false);
        }
        let start = self.log().local_start().get();
        let known = self.history.of_producer(writer.producer, start);
        let recent = known.len().saturating_sub(REMEMBERED);
        let Some((stored, _)) = rng.choice(known.get(recent..).unwrap_or_default()) else {
            return Ok(false);
        };
        let stored = (*stored).clone();
        let header = BatchHeader::decode(&stored.bytes).expect("the test's own batch");
        let batch = CheckedBatch::new(header, stored.bytes.clone());
        let epoch = LeaderEpoch::new(self.leader_epoch);
        let before = self.log().log_end();
        match self.log().append(&batch, epoch, TimestampMs::new(now)) {
            Ok(AppendOutcome::Appended(appended)) => ensure!(
                appended.duplicate
                    && appended.base_offset.get() == stored.base
                    && appended.last_offset.get() == stored.end() - 1
                    && self.log().log_end() == before,
                "a repeated batch at {} was answered {appended:?}",
                stored.base
            ),
            other => return Err(format!("a repeated batch was answered {other:?}")),
        }
        Ok(true)
    }

    /// Sends a batch that skips sequences. It must be rejected.
    pub(crate) fn skip_sequences(&mut self, rng: &mut Rng, now: i64) -> RunResult {
        let writer = self.writers[rng.usize(0..self.writers.len())];
        let first = writer.next + rng.i32(1..=5);
        let producer = writer.producer;
        let epoch = writer.epoch;
        let sent = send(rng, 2, Some(Sequenced { producer, epoch, first }), now);
        let epoch = LeaderEpoch::new(self.leader_epoch);
        let answer = self.log().append(&sent.batch, epoch, TimestampMs::new(now));
        ensure!(answer.is_err(), "a gap before sequence {first} was answered {answer:?}");
        Ok(())
    }

    /// Compares everything that can be read from the log with its expected content.
    pub(crate) fn check(&mut self) -> RunResult {
        self.log().check_invariants().map_err(|violation| violation.to_string())?;
        let reader = self.log().reader();
        let start = reader.local_start().get();
        let end = reader.log_end().get();
        ensure!(end == self.history.end(), "log end is {end}, not {}", self.history.end());
        ensure!(
            start >= self.history.start,
            "log start went back from {} to {start}",
            self.history.start
        );
        if self.is_damaged {
            return self.check_damaged(&reader, start, end);
        }
        self.check_bytes(&reader, start, end)?;
        for batch in self.history.batches.iter().filter(|batch| batch.base >= start) {
            let epoch = reader.epoch_at(Offset::new(batch.base)).map(LeaderEpoch::get);
            let expected = batch.leader_epoch;
            ensure!(
                epoch == Some(expected),
                "epoch at {} is {epoch:?}, not {expected}",
                batch.base
            );
        }
        self.check_producers(self.log.as_ref().expect("the log is open"), start)
    }

    fn check_bytes(&self, reader: &LogReader, start: i64, end: i64) -> RunResult {
        let mut found = Vec::new();
        let mut at = start;
        while at < end {
            let read = reader.read(Offset::new(at), 10_000, Offset::new(end), true);
            let read = read.map_err(|error| format!("read at {at}: {error}"))?;
            ensure!(read.next().get() > at, "a read at {at} below the log end {end} gave nothing");
            found.extend_from_slice(read.bytes());
            at = read.next().get();
        }
        let expected = self.history.bytes_from(start);
        if found != expected {
            let at = found.iter().zip(&expected).take_while(|(one, other)| one == other).count();
            let found = found.len();
            let expected = expected.len();
            return Err(format!(
                "{found} bytes can be read, not {expected}, or others from byte {at} after {start} on"
            ));
        }
        // Read one batch at an offset inside it, which has to be found by the index.
        for batch in self.history.batches.iter().filter(|batch| batch.base >= start).step_by(5) {
            let inside = Offset::new(batch.end() - 1);
            let read = reader.read(inside, 1, Offset::new(end), true);
            let read = read.map_err(|error| format!("read at {inside}: {error}"))?;
            ensure!(*read.bytes() == batch.bytes, "a read at {inside} gave another batch");
        }
        Ok(())
    }

    /// One flipped bit damages its own batch, and at worst some that follow directly. All others
    /// must be read as written.
    fn check_damaged(&mut self, reader: &LogReader, start: i64, end: i64) -> RunResult {
        let readable = self.history.batches.iter().filter(|batch| batch.base >= start);
        let mut is_spoiled = Vec::new();
        for batch in readable {
            let read = reader.read(Offset::new(batch.base), 1, Offset::new(end), true);
            let bytes = read.map_or_default(thalweg_storage::Read::into_bytes);
            ensure!(bytes.is_empty() || bytes == batch.bytes, "damage at {} was read", batch.base);
            is_spoiled.push(bytes.is_empty());
        }
        self.spoiled = is_spoiled.iter().filter(|spoiled| **spoiled).count();
        let first = is_spoiled.iter().take_while(|spoiled| !**spoiled).count();
        let mut run = is_spoiled.iter().skip(first);
        let together = run.by_ref().take_while(|spoiled| **spoiled).count();
        ensure!(
            together == self.spoiled,
            "one flipped bit spoils {} batches in several places",
            self.spoiled
        );
        Ok(())
    }

    /// The state of producers must match the log's batches.
    fn check_producers(&self, log: &Log, start: i64) -> RunResult {
        for producer in self.history.producers() {
            let known = self.history.of_producer(producer, start);
            let expected: Vec<_> =
                known.iter().map(|(stored, it)| remembered(stored, *it)).collect();
            let Some((newest, _)) = known.last().map(|(stored, it)| (*stored, *it)) else {
                continue;
            };
            let found = log.producers().batches(ProducerId::new(producer));
            let found: Vec<_> = found.map_or(Vec::new(), |(epoch, batches)| {
                let batches = batches.iter();
                let batches = batches.filter(|batch| batch.base_offset().get() >= start);
                let row = |batch: &thalweg_storage::RememberedBatch| {
                    (epoch.get(), batch.first.get(), batch.last.get(), batch.last_offset.get())
                };
                batches.map(row).collect()
            });
            let expected = &expected[expected.len().saturating_sub(REMEMBERED)..];
            if self.discarded.contains(&producer) {
                let may_continue =
                    log.producers().discarded_end().is_some_and(|end| producer < end.get());
                ensure!(
                    expected.ends_with(&found) && (may_continue || !found.is_empty()),
                    "discarded producer {producer} is remembered by {found:?} of {expected:?}, and cannot continue"
                );
                continue;
            }
            ensure!(
                found == expected,
                "producer {producer} is remembered by {found:?}, not by {expected:?}"
            );
            let stored = newest;
            let it = newest.sequenced.expect("of a producer");
            let repeated = check_sequence(log, it, stored.records);
            ensure!(
                matches!(repeated, Ok(SequenceCheck::Duplicate(_))),
                "the newest batch of producer {producer}, sent again, is {repeated:?}"
            );
            let next = Sequenced { first: it.first + stored.records, ..it };
            let next = check_sequence(log, next, 1);
            ensure!(
                matches!(next, Ok(SequenceCheck::New)),
                "the next batch of producer {producer} is {next:?}"
            );
        }
        Ok(())
    }

    /// A restart or a truncation has removed batches. Producers continue where the log ends for
    /// them; one that the log may have forgotten gets a new id.
    pub(crate) fn align_writers(&mut self) {
        let start = self.log().local_start().get();
        for writer in &mut self.writers {
            let known = self.history.of_producer(writer.producer, start);
            if let Some((stored, it)) = known.last() {
                writer.epoch = it.epoch;
                writer.next = it.first + stored.records;
            } else if writer.next > 0 {
                *writer = SequencedWriter::new(writer.producer + WRITERS);
            }
        }
    }

    /// Restarts one producer with a higher epoch.
    pub(crate) fn fence_writer(&mut self, rng: &mut Rng) {
        let at = rng.usize(0..self.writers.len());
        let writer = &mut self.writers[at];
        // The log does not know an epoch without batches.
        if writer.next > 0 {
            writer.epoch += 1;
            writer.next = 0;
        }
    }
}

fn remembered(stored: &StoredBatchModel, it: Sequenced) -> (i16, i32, i32, i64) {
    (it.epoch, it.first, it.first + stored.records - 1, stored.end() - 1)
}

fn check_sequence(
    log: &Log,
    it: Sequenced,
    records: i32,
) -> Result<SequenceCheck, thalweg_storage::SequenceError> {
    let batch = ProducerBatch {
        producer: ProducerId::new(it.producer),
        epoch: ProducerEpoch::new(it.epoch),
        first: Sequence::new(it.first),
        last: Sequence::new(it.first + records - 1),
        continuation: Continuation::Never,
        membership: TransactionMembership::Plain,
    };
    let limits = ProducerLimits { producers_max: 1000, expiration_ms: i64::MAX };
    log.producers().check(&batch, &limits, TimestampMs::new(0))
}

/// A batch of random size. Most are small, some span several pages.
fn send(rng: &mut Rng, records: i32, sequenced: Option<Sequenced>, now: i64) -> Sent {
    let compression = if rng.u8(0..8) == 0 { Compression::Lz4 } else { Compression::None };
    let mut builder = BatchBuilder::new(compression, 1 << 20);
    for _ in 0..records {
        let bytes = match rng.u8(0..10) {
            0 => 3000,
            1..=3 => 400,
            _ => 40,
        };
        let mut value = vec![0; rng.usize(0..=bytes)];
        rng.fill(&mut value);
        let added = builder.try_append(TimestampMs::new(now), None, Some(&value), &[]);
        assert!(added.is_some(), "the batch has room");
    }
    let bytes = build(builder, sequenced);
    let header = BatchHeader::decode(&bytes).expect("the test's own batch");
    Sent { batch: CheckedBatch::new(header, bytes), records, sequenced }
}
