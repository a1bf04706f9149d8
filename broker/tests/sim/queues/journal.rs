//! The records that a worker has got, in the terms of the history checker.

use std::fmt;
use std::time::Duration;

use thalweg_client::Verdict;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{DELIVER_AT_HEADER, Offset, TopicPartition, native};
use thalweg_queues::{Delivery, Receipt, Response};
use thalweg_test::history::{self, Attempt, RecordAt, RecordId};

use super::commands::SimulatedCommand;
use crate::machine::EPOCH_MS;
use crate::records::{Record, records_of};
use crate::scenario::TOPIC;

pub fn position(partition: i32, offset: i64) -> RecordAt {
    RecordAt::new(history::TopicPartition { topic: TOPIC, partition }, offset)
}

pub fn id_of(record: &Record) -> RecordId {
    let [producer, number] =
        [record.number >> 32, record.number & 0xffff_ffff].map(|it| u32::try_from(it).unwrap());
    RecordId { producer, number }
}

/// The time since the start of the history at which a correct wall clock shows these milliseconds.
pub fn time_of(wall_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(wall_ms - EPOCH_MS).unwrap())
}

/// A delivery that a worker can acknowledge.
#[derive(Clone, Copy, Debug)]
pub struct OpenDelivery {
    pub topic_partition: TopicPartition,
    pub receipt: Receipt,
    /// Its index in the journal.
    index: usize,
    pub checksum: u64,
}

pub struct Delivered {
    pub topic_partition: TopicPartition,
    pub record: Record,
    /// The time in the record's header, or zero.
    pub due: Duration,
    pub attempt: Attempt,
}

#[derive(Default)]
pub struct QueueJournal {
    pub delivered: Vec<Delivered>,
    pub commands: Vec<SimulatedCommand>,
}

impl QueueJournal {
    /// Adds the records of a response. `has_lock` tells whether the worker may rely on the lock of
    /// a record.
    pub fn receive(
        &mut self,
        response: &Response,
        (requested, now): (Duration, Duration),
        has_lock: impl Fn(&Record) -> bool,
    ) -> Vec<OpenDelivery> {
        let mut jobs = Vec::new();
        for (topic_partition, delivery) in &response.partitions {
            for (record, receipt, (due, checksum)) in delivery.iter().flat_map(decode) {
                let position = position(topic_partition.partition.get(), record.offset);
                let mut attempt =
                    Attempt::new(position, id_of(&record), receipt.attempt, requested, now);
                if has_lock(&record) {
                    attempt.lock(requested, response.lock);
                }
                jobs.push(OpenDelivery {
                    topic_partition: *topic_partition,
                    receipt,
                    index: self.delivered.len(),
                    checksum,
                });
                self.delivered.push(Delivered {
                    topic_partition: *topic_partition,
                    record,
                    due,
                    attempt,
                });
            }
        }
        jobs
    }

    pub fn attempt(&mut self, job: OpenDelivery) -> &mut Attempt {
        &mut self.delivered[job.index].attempt
    }
}

/// Each record with its receipt, its due time and its checksum.
fn decode(
    Delivery { records, acquired, generation }: &Delivery,
) -> Vec<(Record, Receipt, (Duration, u64))> {
    let mut receipts = acquired.iter().flat_map(|range| {
        let attempt = range.attempt;
        let leader_epoch = range.leader_epoch;
        let offsets = (range.first.get()..=range.last.get()).map(Offset::new);
        offsets.map(move |offset| Receipt {
            offset,
            attempt,
            leader_epoch,
            generation: Some(*generation),
        })
    });
    let batches = BatchReader::new(records.clone());
    let facts = batches.flat_map(|batch| batch.unwrap().records().unwrap()).map(|record| {
        let record = record.unwrap();
        let header = record.headers.last(DELIVER_AT_HEADER).flatten();
        let due = header.map(|it| time_of(str::from_utf8(it).unwrap().parse().unwrap()));
        (
            due.unwrap_or_default(),
            native::job_checksum(record.key.as_deref(), record.value.as_deref()),
        )
    });
    let with_receipt = |(record, facts): (Record, _)| {
        let receipt = receipts.next().filter(|it| it.offset.get() == record.offset);
        (record, receipt.unwrap_or_else(|| panic!("{record:?} is not among {acquired:?}")), facts)
    };
    let decoded = records_of(records).zip(facts).map(with_receipt).collect();
    assert!(receipts.next().is_none(), "a response lacks records of {acquired:?}");
    decoded
}

impl fmt::Debug for QueueJournal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} deliveries", self.delivered.len())
    }
}

/// The verdict in the form in which a history records it.
pub(super) fn recorded(verdict: native::Verdict) -> Verdict {
    match verdict {
        native::Verdict::Accept => Verdict::Accept,
        native::Verdict::Release => Verdict::Release,
        native::Verdict::Reject => Verdict::Reject,
        native::Verdict::Renew => Verdict::Renew,
        native::Verdict::Return => Verdict::Return,
        _ => panic!("a history has no verdict for {verdict:?}"),
    }
}
