//! Records in the form in which the checks compare them: offset, epoch, producer sequence, key.

use std::str::FromStr;

use bytes::Bytes;
use thalweg_broker::coordinator::{self, Outcome};
use thalweg_protocol::batch::control::ControlRecord;
use thalweg_protocol::batch::{BatchHeader, BatchReader, RecordRef};
use thalweg_protocol::{LeaderEpoch, ProducerId, ProducerPair, TransactionNumber};

use crate::transactions::Copied;

/// Set in the number of a record that is not plain. The rest of such a number is the record's offset.
const UNSEQUENCED: u64 = 1 << 63;

/// Only histories with transactions or a queue have other records than plain ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Plain,
    Transactional {
        pair: ProducerPair,
        copied: Copied,
        batch_start: i64,
    },
    Marker(Outcome),
    /// A record of a shard, with the decision that it stores.
    Shard(Option<Outcome>),
    /// A dead letter, with the position of its record and its own timestamp.
    Letter {
        partition: i32,
        offset: i64,
        written_ms: i64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Record {
    pub offset: i64,
    /// The epoch in which it was appended.
    pub epoch: LeaderEpoch,
    /// Its producer and sequence number, from [`number_of`].
    pub number: u64,
    /// `None` in topics that are neither compacted nor read by a queue.
    pub key: Option<u8>,
    pub is_tombstone: bool,
    pub kind: Kind,
}

impl Record {
    /// Stands for a record that was deleted before the checks read it.
    pub fn unknown(offset: usize) -> Self {
        let offset = i64::try_from(offset).unwrap();
        Self {
            offset,
            epoch: LeaderEpoch::UNCHECKED,
            number: u64::MAX,
            key: None,
            is_tombstone: false,
            kind: Kind::Plain,
        }
    }

    pub fn is_unknown(&self) -> bool {
        self.number == u64::MAX
    }

    /// The key by which a queue orders the record.
    pub fn job_key(&self) -> Option<u32> {
        match self.kind {
            Kind::Transactional { copied, .. } => Some(copied.key),
            _ => self.key.map(u32::from),
        }
    }

    /// The producer id and sequence number of a plain record that is known.
    pub fn writer(&self) -> Option<(ProducerId, i32)> {
        if self.is_unknown() || self.kind != Kind::Plain {
            return None;
        }
        let producer = ProducerId::new(i64::try_from(self.number >> 32).unwrap());
        Some((producer, i32::try_from(self.number & 0xffff_ffff).unwrap()))
    }
}

/// Combines producer id and sequence number into one number that identifies the record.
pub fn number_of(producer: ProducerId, sequence: i32) -> u64 {
    (u64::try_from(producer.get()).unwrap() << 32) | u64::try_from(sequence).unwrap()
}

/// The records of whole batches.
pub fn records_of(batches: &Bytes) -> impl Iterator<Item = Record> {
    BatchReader::new(batches.clone()).flat_map(|batch| {
        let batch = batch.unwrap();
        let records = batch.records().unwrap();
        records.iter().map(|it| record_of(&batch.header, &it.unwrap())).collect::<Vec<_>>()
    })
}

/// Computes the record's number from its position in the batch, because a tombstone has no value that could contain it.
fn record_of(header: &BatchHeader, record: &RecordRef<'_>) -> Record {
    let (offset, epoch, kind) = (record.offset.get(), header.leader_epoch, kind_of(header, record));
    if kind != Kind::Plain {
        let number = UNSEQUENCED | u64::try_from(offset).unwrap();
        return Record { offset, epoch, number, key: None, is_tombstone: false, kind };
    }
    let position = i32::try_from(record.offset.get() - header.base_offset.get()).unwrap();
    let number = number_of(header.producer, header.base_sequence.get() + position);
    let value = record.value.map(|value| u64::from_be_bytes(value.try_into().unwrap()));
    assert!(value.is_none_or(|value| value == number), "record {number} has the value {value:?}");
    Record {
        offset,
        epoch,
        number,
        key: record.key.map(|key| key[0]),
        is_tombstone: value.is_none(),
        kind,
    }
}

fn kind_of(header: &BatchHeader, record: &RecordRef<'_>) -> Kind {
    let pair = ProducerPair { id: header.producer, epoch: header.producer_epoch };
    if header.attributes.is_control() {
        let control = ControlRecord::decode(record.key, record.value).unwrap().unwrap();
        let number = TransactionNumber::new(control.coordinator_epoch);
        Kind::Marker(Outcome { pair, number, marker: control.marker })
    } else if header.attributes.is_transactional() {
        Kind::Transactional {
            pair,
            copied: Copied::of(record),
            batch_start: header.base_offset.get(),
        }
    } else if header.is_idempotent() {
        Kind::Plain
    } else if let Some(offset) = number_in(record, "__dlq.errors.offset") {
        let partition = number_in(record, "__dlq.errors.partition").unwrap();
        Kind::Letter { partition, offset, written_ms: record.timestamp.get() }
    } else {
        let [key, value] = [record.key, record.value].map(|it| it.map(Bytes::copy_from_slice));
        Kind::Shard(match coordinator::Record::decode(key.unwrap(), value).unwrap() {
            Some(coordinator::Record::Transaction(_, Some(stored))) => {
                stored.ending.map(|ending| ending.outcome)
            }
            _ => None,
        })
    }
}

fn number_in<T: FromStr>(record: &RecordRef<'_>, header: &str) -> Option<T> {
    str::from_utf8(record.headers.last(header)??).ok()?.parse().ok()
}
