//! The description of one decoder.

/// A decoder and how to test it.
#[derive(Clone)]
pub struct Decoder {
    pub name: &'static str,
    /// Valid inputs, written by real programs.
    pub seeds: Vec<Vec<u8>>,
    /// Corrects checksums and lengths after a mutation, so that the decoder does not reject the
    /// input before it reaches the mutated part.
    pub mend: fn(&mut Vec<u8>),
    /// Decodes the input and returns whether it was accepted.
    pub run: fn(&[u8]) -> bool,
    /// The memory limit for an input of this length.
    pub heap_bytes_max: fn(usize) -> usize,
    /// Whether the decoder opens files, which is about a thousand times slower.
    pub opens_folders: bool,
}

impl Decoder {
    /// A decoder that works in memory.
    pub fn quick(
        name: &'static str,
        seeds: Vec<Vec<u8>>,
        mend: fn(&mut Vec<u8>),
        run: fn(&[u8]) -> bool,
    ) -> Self {
        // Decoded values are larger than their encoding, and growing lists double their capacity.
        let heap_bytes_max = |length| 64 * 1024 + 48 * length;
        Self { name, seeds, mend, run, heap_bytes_max, opens_folders: false }
    }
}
