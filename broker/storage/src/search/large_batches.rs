//! The one buffer of a process for batches that decompress to many megabytes. The checks of
//! producers' batches and the key indexes take turns with it, so that their memory does not add up.
//!
//! The buffer is kept, and takes as much memory as its largest batch. The allocator would return a
//! freed buffer only after a while, and meanwhile take further memory for the next batch.

use std::sync::{LazyLock, Mutex};

use thalweg_protocol::batch::{Scratch, UNCOMPRESSED_BYTES_MAX};
use thalweg_safeguards::MutexExt;

/// The usual size of the buffer. All users must ask for the same size: a larger buffer would
/// replace it, and both would take memory for a while.
pub const LARGE_SCRATCH_BYTES: usize = 32 << 20;

/// A batch whose records are larger needs the [shared buffer](with_large_scratch).
pub(super) const OWN_SCRATCH_BYTES_MAX: usize = 1 << 20;

static SHARED: LazyLock<SharedScratch> = LazyLock::new(SharedScratch::default);

/// Runs `work` on one batch, with a buffer of at least `bytes`. Blocks while another thread has the
/// buffer, so `work` must not wait for a disk.
pub fn with_large_scratch<T>(bytes: usize, work: impl FnOnce(&mut Scratch) -> T) -> T {
    SHARED.with(bytes, work)
}

#[derive(Default)]
struct SharedScratch {
    scratch: Mutex<Scratch>,
    /// Held while waiting for `scratch`. Otherwise a thread with a queue of batches would take the
    /// buffer again before the waiting thread has woken up.
    next_turn: Mutex<()>,
}

impl SharedScratch {
    fn with<T>(&self, bytes: usize, work: impl FnOnce(&mut Scratch) -> T) -> T {
        let next_turn = self.next_turn.locked();
        let mut scratch = self.scratch.locked();
        drop(next_turn);
        if scratch.held_bytes() < bytes {
            // Allocate the buffer in one step: growing it would temporarily need half as much
            // again.
            *scratch = Scratch::with_room(bytes);
        }
        let result = work(&mut scratch);
        if scratch.held_bytes() > UNCOMPRESSED_BYTES_MAX {
            // Only a topic with a raised `max.message.bytes` needs more.
            *scratch = Scratch::default();
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::*;

    #[test]
    fn buffer_is_kept_unless_it_is_very_large() {
        const KEPT: usize = UNCOMPRESSED_BYTES_MAX;
        let shared = SharedScratch::default();
        let held_bytes = |needed| shared.with(needed, |scratch| scratch.held_bytes());
        // The bytes that a batch may need, and those that are held during and after its work.
        for (needed, during, after) in
            [(KEPT, KEPT, KEPT), (1, KEPT, KEPT), (KEPT + 1, KEPT + 1, 0), (1, 1, 1)]
        {
            assert_eq!([held_bytes(needed), held_bytes(0)], [during, after]);
        }
    }

    #[test]
    fn waiting_thread_gets_the_next_turn() {
        let shared = SharedScratch::default();
        let has_run = AtomicBool::new(false);
        std::thread::scope(|scope| {
            shared.with(0, |_| {
                let other =
                    scope.spawn(|| shared.with(0, |_| has_run.store(true, Ordering::SeqCst)));
                while shared.next_turn.try_lock().is_ok() && !other.is_finished() {
                    std::thread::yield_now();
                }
                assert!(!has_run.load(Ordering::SeqCst));
            });
            assert!(shared.with(0, |_| has_run.load(Ordering::SeqCst)));
        });
    }
}
