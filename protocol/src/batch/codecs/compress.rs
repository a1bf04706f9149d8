//! Compresses the records of a batch and keeps the state of the codecs.

use std::fmt;

use lz4_flex::block::CompressTable;
use snap::raw::Encoder;

use super::output::NoMemory;
use super::{gzip, lz4, snappy, zstandard};
use crate::batch::compression::Compression;

/// A codec with its level and state.
pub(in crate::batch) struct BatchCompressor {
    codec: Compression,
    level: Option<i32>,
    lz4: Option<CompressTable>,
    snappy: Option<Encoder>,
    zstd: Option<zstandard::Compressor>,
}

impl BatchCompressor {
    /// Creates a compressor with a level, or the default one for `None`. Only gzip (1 to 9) and
    /// zstd have levels.
    pub(in crate::batch) const fn new(codec: Compression, level: Option<i32>) -> Self {
        Self { codec, level, lz4: None, snappy: None, zstd: None }
    }

    pub(in crate::batch) const fn codec(&self) -> Compression {
        self.codec
    }

    pub(in crate::batch) const fn level(&self) -> Option<i32> {
        self.level
    }

    /// Compresses `data` into `out` and replaces its content. After an error, the content is
    /// undefined.
    pub(in crate::batch) fn compress(
        &mut self,
        data: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), NoMemory> {
        out.clear();
        match self.codec {
            Compression::None => {
                out.extend_from_slice(data);
                Ok(())
            }
            Compression::Gzip => gzip::compress(data, self.level, out),
            Compression::Snappy => {
                snappy::compress(self.snappy.get_or_insert_with(Encoder::new), data, out)
            }
            Compression::Lz4 => {
                lz4::compress(self.lz4.get_or_insert_with(CompressTable::large), data, out)
            }
            Compression::Zstd => zstandard::compress(&mut self.zstd, data, self.level, out),
        }
    }
}

impl fmt::Debug for BatchCompressor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BatchCompressor")
            .field("codec", &self.codec)
            .field("level", &self.level)
            .finish_non_exhaustive()
    }
}
