//! Proves that appending runs stores what appending each batch stores, with fewer writes.

use fastrand::Rng;
use thalweg_protocol::batch::TimestampType;
use thalweg_protocol::{LeaderEpoch, Offset};
use thalweg_storage::{Appended, CheckedBatch, LogOptions};

use crate::transactions::bench::{Bench, NOW, pair, plain, transactional};

/// Batches of two producers, with duplicates, gaps, fenced epochs and transactional batches among
/// them.
fn random_batches(rng: &mut Rng) -> Vec<CheckedBatch> {
    let mut next_sequences = [0, 0];
    let batch = |_| {
        let is_second = rng.u8(0..6) == 0;
        let id = i64::from(is_second);
        let next = &mut next_sequences[usize::from(is_second)];
        match rng.u8(0..20) {
            0 => plain(pair(id, 1), (*next - 1).max(0)),
            1 => plain(pair(id, 1), *next + 1),
            2 => plain(pair(id, 0), *next),
            3 => transactional(pair(id, 1), *next, 1),
            _ => {
                *next += 1;
                plain(pair(id, 1), *next - 1)
            }
        }
    };
    (0..80).map(batch).collect()
}

fn append_alone(bench: &mut Bench, batch: &CheckedBatch) -> Option<Appended> {
    bench.append(batch).ok()?.appended()
}

fn stored_bytes(bench: &Bench) -> Vec<u8> {
    let reader = bench.reader();
    let mut offset = Offset::ZERO;
    let mut bytes = Vec::new();
    while offset < reader.log_end() {
        let read = reader.read(offset, 10_000, reader.log_end(), true).unwrap();
        bytes.extend_from_slice(read.bytes());
        offset = read.next();
    }
    bytes
}

#[test]
fn runs_equal_single_appends() {
    for seed in 0..100 {
        let mut rng = Rng::with_seed(seed);
        let timestamp_type =
            if rng.bool() { TimestampType::CreateTime } else { TimestampType::LogAppendTime };
        let options = LogOptions { segment_bytes: 1000, timestamp_type, ..LogOptions::default() };
        let mut alone = Bench::with(options.clone());
        let mut together = Bench::with(options);
        let batches = random_batches(&mut rng);
        let expected: Vec<_> = batches.iter().map(|it| append_alone(&mut alone, it)).collect();
        let mut results = Vec::new();
        while results.len() < batches.len() {
            let left: Vec<_> = batches[results.len()..].iter().collect();
            let run = together.log().append_run(&left, LeaderEpoch::FIRST, NOW).unwrap();
            if run.is_empty() {
                results.push(append_alone(&mut together, left[0]));
            }
            results.extend(run.into_iter().map(Some));
        }
        assert_eq!(results, expected, "seed {seed}");
        assert_eq!(stored_bytes(&together), stored_bytes(&alone), "seed {seed}");
        assert_eq!(together.reader().segment_count(), alone.reader().segment_count());
        assert!(together.disk.writes() < alone.disk.writes(), "seed {seed}");
    }
}
