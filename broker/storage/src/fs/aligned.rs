//! Memory for writes that bypass the page cache.

use std::ops::{Deref, DerefMut};

/// The unit in which file systems allocate and write.
pub(crate) const BLOCK_BYTES: usize = 4096;

/// Bytes whose address is a multiple of [`BLOCK_BYTES`].
#[derive(Debug, Default)]
pub(crate) struct AlignedBuffer {
    memory: Vec<u8>,
    start: usize,
}

impl AlignedBuffer {
    /// Replaces the buffer by zeros if it is shorter than `bytes`.
    pub(crate) fn make_room(&mut self, bytes: usize) {
        if self.len() < bytes {
            self.memory = vec![0; bytes.next_power_of_two() + BLOCK_BYTES];
            self.start = self.memory.as_ptr().align_offset(BLOCK_BYTES);
        }
    }
}

impl Deref for AlignedBuffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.memory[self.start..]
    }
}

impl DerefMut for AlignedBuffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.start..]
    }
}
