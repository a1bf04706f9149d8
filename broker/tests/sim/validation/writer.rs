//! A producer of the validated topic. It has one batch in flight, and repeats no batch.

use std::collections::BTreeMap;
use std::time::Duration;

use fastrand::Rng;
use thalweg_protocol::batch::{BatchBuilder, Compression};
use thalweg_protocol::{
    ErrorCode, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicPartition,
};
use thalweg_schema_formats::VALUE_SCHEMA_HEADER;

use crate::client::{AddressedRequest, LeaderCache};
use crate::machine::EPOCH_MS;
use crate::messages::{ClientRequest, ClientResponse};
use crate::records::number_of;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The number of batches after which a writer slows down.
const SLOW_AFTER_BATCHES: usize = 60;

/// A batch with one record.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sent {
    /// `None` for a record without an id.
    pub(super) schema: Option<i64>,
    /// The end of `_schemas` at the last registration that was confirmed before the batch.
    pub(super) confirmed_end: Offset,
}

#[derive(Debug)]
pub struct ValidatedWriter {
    pub topic_partition: TopicPartition,
    pub registry: TopicPartition,
    /// The writer sends nothing after this time.
    pub until: Duration,
    /// The schema of each record, by the record's number.
    pub(super) written: BTreeMap<u64, Option<i64>>,
    /// The batch that was not checked yet, with its error.
    pub(super) answered: Option<(Sent, Option<ErrorCode>)>,
    /// The ids of all confirmed registrations, in any subject.
    confirmed: Vec<i64>,
    confirmed_end: Offset,
    producer: ProducerId,
    sequence: i32,
    /// The batch in flight, with the number and the deadline of its request.
    sent: Option<(u64, Duration, Sent)>,
    next: Duration,
}

impl ValidatedWriter {
    pub fn new(
        topic_partition: TopicPartition,
        registry: TopicPartition,
        first_producer: i64,
    ) -> Self {
        Self {
            topic_partition,
            registry,
            until: Duration::MAX,
            written: BTreeMap::new(),
            answered: None,
            confirmed: Vec::new(),
            confirmed_end: Offset::ZERO,
            producer: ProducerId::new(first_producer),
            sequence: 0,
            sent: None,
            next: Duration::ZERO,
        }
    }

    /// Lets the next batch follow at once.
    pub(super) fn learn(&mut self, id: i64, end: Offset) {
        self.confirmed.push(id);
        self.confirmed_end = self.confirmed_end.max(end);
        self.next = Duration::ZERO;
    }

    pub fn run(
        &mut self,
        now: Duration,
        leaders: &mut LeaderCache,
        rng: &mut Rng,
    ) -> Vec<AddressedRequest> {
        if self.sent.take_if(|(_, until, _)| *until <= now).is_some() {
            leaders.forget(self.topic_partition);
            self.renew_producer();
        }
        if self.sent.is_some() || now < self.next || now >= self.until {
            return Vec::new();
        }
        let Some((leader, epoch)) = leaders.find(self.topic_partition) else { return Vec::new() };
        let pause_ms_max = if self.written.len() < SLOW_AFTER_BATCHES { 500 } else { 2_000 };
        self.next = now + Duration::from_millis(rng.u64(..pause_ms_max));
        let schema = match rng.u8(..10) {
            0..5 => self.confirmed.last().copied(),
            5..8 => rng.choice(&self.confirmed).copied(),
            8 => Some(rng.i64(1..20)),
            _ => None,
        };
        let number = leaders.next_number();
        let sent = Sent { schema, confirmed_end: self.confirmed_end };
        self.sent = Some((number, now + ANSWER_TIMEOUT, sent));
        let batches = vec![self.batch(schema, now)];
        vec![(
            leader,
            number,
            ClientRequest::Produce { topic_partition: self.topic_partition, epoch, batches },
        )]
    }

    /// The value is the record's number, as the other checks expect, so a header has the id.
    fn batch(&mut self, schema: Option<i64>, now: Duration) -> bytes::Bytes {
        let number = number_of(self.producer, self.sequence);
        self.written.insert(number, schema);
        let framed = |id: i64| [&[0][..], &u32::try_from(id).unwrap().to_be_bytes()].concat();
        // An empty header stands for no id, because the first bytes of a number resemble an id.
        let header = schema.map_or_default(framed);
        let time = TimestampMs::new(EPOCH_MS + i64::try_from(now.as_millis()).unwrap());
        let mut builder = BatchBuilder::new(Compression::None, 4_096);
        let headers = [(VALUE_SCHEMA_HEADER, Some(&header[..]))];
        builder.try_append(time, None, Some(&number.to_be_bytes()), &headers).unwrap();
        builder.build(self.producer, ProducerEpoch::new(0), Sequence::new(self.sequence))
    }

    /// A failed batch may be stored, so its sequence cannot be used again.
    fn renew_producer(&mut self) {
        self.producer = ProducerId::new(self.producer.get() + 1);
        self.sequence = 0;
    }

    /// Returns false if no batch waits for this response.
    pub fn served(
        &mut self,
        number: u64,
        served: &ClientResponse,
        leaders: &mut LeaderCache,
    ) -> bool {
        let Some((.., sent)) = self.sent.take_if(|(awaited, ..)| *awaited == number) else {
            return false;
        };
        if let ClientResponse::Failed(code) = *served {
            self.answered = Some((sent, Some(code)));
            self.renew_producer();
            if code != ErrorCode::InvalidRecord {
                leaders.forget(self.topic_partition);
            }
        } else {
            self.answered = Some((sent, None));
            self.sequence += 1;
        }
        true
    }

    pub fn disconnected(&mut self) {
        if self.sent.take().is_some() {
            self.renew_producer();
        }
    }
}
