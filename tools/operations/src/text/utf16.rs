//! Converts UTF-16 to UTF-8.

use std::io::{self, Read};

/// The size of one read.
const READ_BYTES: usize = 64 * 1024;

/// The byte order of UTF-16 code units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ByteOrder {
    Little,
    Big,
}

impl ByteOrder {
    pub(super) const fn unit(self, pair: [u8; 2]) -> u16 {
        match self {
            Self::Little => u16::from_le_bytes(pair),
            Self::Big => u16::from_be_bytes(pair),
        }
    }
}

/// Reads UTF-16 from a source and returns UTF-8.
pub(super) struct Utf16<R> {
    source: R,
    order: ByteOrder,
    /// The bytes of an incomplete character.
    rest: Vec<u8>,
    text: Vec<u8>,
    /// The number of bytes of the text that were returned already.
    taken: usize,
}

impl<R: Read> Utf16<R> {
    pub(super) const fn new(source: R, order: ByteOrder) -> Self {
        Self { source, order, rest: Vec::new(), text: Vec::new(), taken: 0 }
    }

    /// Decodes the next bytes of the source; the text is empty at its end.
    fn fill(&mut self) -> io::Result<()> {
        self.text = Vec::new();
        self.taken = 0;
        while self.text.is_empty() {
            let kept = self.rest.len();
            self.rest.resize(kept + READ_BYTES, 0);
            let read = self.source.read(self.rest.get_mut(kept..).unwrap_or_default());
            self.rest.truncate(kept + *read.as_ref().unwrap_or(&0));
            if read? == 0 {
                let is_whole = self.rest.is_empty();
                return if is_whole { Ok(()) } else { Err(invalid("it ends within a character")) };
            }
            self.decode()?;
        }
        Ok(())
    }

    fn decode(&mut self) -> io::Result<()> {
        let (pairs, _) = self.rest.as_chunks::<2>();
        let mut units: Vec<u16> = pairs.iter().map(|pair| self.order.unit(*pair)).collect();
        // Keep the first half of a surrogate pair until the second one arrives.
        units.pop_if(|last| (0xD800..0xDC00).contains(last));
        let text =
            String::from_utf16(&units).map_err(|_| invalid("half a character is missing"))?;
        self.rest.drain(..units.len() * 2);
        self.text = text.into_bytes();
        Ok(())
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        if self.taken == self.text.len() {
            self.fill()?;
        }
        let read = self.text.get(self.taken..).unwrap_or_default().read(target)?;
        self.taken += read;
        Ok(read)
    }
}

fn invalid(problem: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("it is no valid UTF-16: {problem}"))
}
