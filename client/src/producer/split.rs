//! Splits a batch that is larger than its topic allows.

use thalweg_protocol::Sequence;
use thalweg_protocol::batch::{Batch as WireBatch, BatchBuilder, RecordRef, Scratch};

use super::accumulator::Accumulator;
use super::batch::Batch;
use super::receipt::{BatchOutcome, SplitBatchPart};
use super::sequence::ProducerIdentity;

impl Batch {
    /// The same records in batches of at most `bytes_max` bytes before compression; a larger record
    /// gets its own. They have no sequences yet, and share the memory reservation of this batch.
    pub(crate) fn split(self, bytes_max: usize, accumulator: &Accumulator) -> Vec<Self> {
        let records = WireBatch::decode(&self.bytes)
            .and_then(|batch| batch.records_within(self.uncompressed_bytes, &mut Scratch::new()))
            .expect("a batch that this producer has built is valid");
        let mut builder = accumulator.builder_of_parts(bytes_max);
        let mut parts = Vec::new();
        for record in &records {
            let record = record.expect("a batch that this producer has built is valid");
            if !append(&mut builder, &record) {
                parts.push(self.part(&mut builder, accumulator));
                let is_appended = append(&mut builder, &record);
                assert!(is_appended, "an empty batch holds any record");
            }
        }
        parts.push(self.part(&mut builder, accumulator));
        let mut first = 0;
        let mut reserved_bytes = self.reserved_bytes;
        let mut outcomes = Vec::with_capacity(parts.len());
        for part in &mut parts {
            outcomes.push(SplitBatchPart { first, outcome: part.outcome.clone() });
            first += part.records;
            part.reserved_bytes = part.uncompressed_bytes.min(reserved_bytes);
            reserved_bytes -= part.reserved_bytes;
        }
        if let Some(last) = parts.last_mut() {
            last.reserved_bytes += reserved_bytes;
        }
        self.outcome.split(outcomes);
        parts
    }

    fn part(&self, builder: &mut BatchBuilder, accumulator: &Accumulator) -> Self {
        let records = builder.record_count().unsigned_abs();
        let uncompressed_bytes = builder.bytes();
        Self {
            bytes: accumulator.build(builder, ProducerIdentity::NONE, Sequence::NONE),
            records,
            uncompressed_bytes,
            outcome: BatchOutcome::new(),
            started_at: self.started_at,
            reserved_bytes: 0,
            attempts: self.attempts,
        }
    }
}

/// False if the batch is full.
fn append(builder: &mut BatchBuilder, record: &RecordRef<'_>) -> bool {
    let headers: Vec<_> = record.headers.iter().collect();
    builder.try_append_with(record.timestamp, record.key, record.value, &headers).is_some()
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TimestampMs;
    use thalweg_protocol::batch::Compression;

    use super::*;
    use crate::clock::now;
    use crate::producer::options::ProducerOptions;

    #[test]
    fn parts_hold_same_records_and_memory() {
        for compression in [Compression::None, Compression::Zstd] {
            let options = ProducerOptions { compression, ..ProducerOptions::default() };
            let mut builder = BatchBuilder::new(compression, 1 << 20);
            let value = |index: u8| vec![index; if index == 5 { 3000 } else { 300 }];
            for index in 0..9 {
                let key = [index];
                let headers: &[(&str, Option<&[u8]>)] = &[("a", Some(&key)), ("a", None)];
                let time = TimestampMs::new(1000 - i64::from(index));
                builder.try_append(time, Some(&key), Some(&value(index)), headers).unwrap();
            }
            let uncompressed_bytes = builder.bytes();
            let whole = Batch {
                bytes: builder.build_unsequenced(),
                records: 9,
                uncompressed_bytes,
                outcome: BatchOutcome::new(),
                started_at: now(),
                reserved_bytes: 8192,
                attempts: 1,
            };
            let parts = whole.split(1000, &Accumulator::new(&options));
            let counts: Vec<_> = parts.iter().map(|part| part.records).collect();
            assert_eq!(counts, [2, 2, 1, 1, 2, 1]);
            assert_eq!(parts.iter().map(|part| part.reserved_bytes).sum::<usize>(), 8192);
            let mut index = 0;
            for part in &parts {
                let batch = WireBatch::decode(&part.bytes).unwrap();
                batch.verify_checksum().unwrap();
                for record in &batch.records().unwrap() {
                    let record = record.unwrap();
                    assert_eq!(record.timestamp.get(), 1000 - i64::from(index));
                    let key = [index];
                    assert_eq!(record.key, Some(&key[..]));
                    assert_eq!(record.value, Some(&value(index)[..]));
                    let headers = record.headers.iter().map(|header| (header.key, header.value));
                    assert!(headers.eq([(&b"a"[..], Some(&key[..])), (&b"a"[..], None)]));
                    index += 1;
                }
            }
            assert_eq!(index, 9);
        }
    }
}
