//! The numbers and byte strings of Avro's binary encoding.

use prost::encoding::{decode_varint, encode_varint};

const TRUNCATED: &str = "the bytes end inside the Avro value";

/// The bytes that remain to be read.
pub(super) struct AvroInput<'a>(pub(super) &'a [u8]);

impl<'a> AvroInput<'a> {
    /// Reads an `int` or a `long`: a zigzag varint.
    #[inline]
    pub(super) fn long(&mut self) -> Result<i64, String> {
        let zigzag = decode_varint(&mut self.0).map_err(|_| "a number is truncated or too long")?;
        Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }

    /// Reads a length, and that many bytes.
    #[inline]
    pub(super) fn bytes(&mut self) -> Result<&'a [u8], String> {
        let length = self.long()?;
        self.fixed(usize::try_from(length).map_err(|_| format!("a length is {length}"))?)
    }

    #[inline]
    pub(super) fn fixed(&mut self, length: usize) -> Result<&'a [u8], String> {
        Ok(self.0.split_off(..length).ok_or(TRUNCATED)?)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or(TRUNCATED)?;
        self.0 = rest;
        Ok(*bytes)
    }

    /// Reads the number of items in the next block of an array or map; `None` after the last block.
    pub(super) fn block(&mut self) -> Result<Option<u64>, String> {
        let count = self.long()?;
        if count < 0 {
            // The block's size in bytes follows.
            self.long()?;
        }
        Ok((count != 0).then_some(count.unsigned_abs()))
    }

    pub(super) fn check_end(&self) -> Result<(), String> {
        match self.0.len() {
            0 => Ok(()),
            rest => Err(format!("{rest} bytes follow the end of the Avro value")),
        }
    }
}

pub(super) fn write_long(number: i64, output: &mut Vec<u8>) {
    encode_varint(((number << 1) ^ (number >> 63)).cast_unsigned(), output);
}

/// Writes a length, a count or an index.
pub(super) fn write_size(size: usize, output: &mut Vec<u8>) {
    encode_varint((size as u64) << 1, output);
}

pub(super) fn write_bytes(bytes: &[u8], output: &mut Vec<u8>) {
    write_size(bytes.len(), output);
    output.extend_from_slice(bytes);
}
