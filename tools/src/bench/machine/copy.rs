//! Copies a batch from the CPU's cache to memory outside of it, as an append does.

use std::hint::black_box;
use std::time::Duration;

use thalweg_operations::clock::Started;

use super::super::number::wide;

const BATCH_BYTES: usize = 64 * 1024;

/// More than any cache holds.
const TARGET_BYTES: usize = 256 * 1024 * 1024;

/// How often the target is filled.
const ROUNDS: u64 = 4;

/// Returns the copied bytes and the time.
pub(super) fn copy() -> (u64, Duration) {
    let batch = vec![1_u8; BATCH_BYTES];
    let mut target = vec![0_u8; TARGET_BYTES];
    // The first round makes the kernel allocate the pages.
    fill(&mut target, &batch);
    let started = Started::now();
    for _ in 0..ROUNDS {
        fill(black_box(&mut target), black_box(&batch));
    }
    (ROUNDS * wide(TARGET_BYTES), started.elapsed())
}

fn fill(target: &mut [u8], batch: &[u8]) {
    for chunk in target.chunks_exact_mut(BATCH_BYTES) {
        chunk.copy_from_slice(batch);
    }
}
