//! Values that follow from the id of their record, so that a reader can tell whether they are
//! unchanged.

use std::ops::Range;

use fastrand::Rng;

use super::operation::RecordId;

impl RecordId {
    /// Stands for a record whose content is not what any producer sends. The checker reports it as
    /// never written.
    pub const UNKNOWN: Self = Self { producer: u32::MAX, number: u32::MAX };

    /// The value of this record: its id, and random text that hardly compresses, with a length in
    /// this range.
    pub fn value(self, padding_bytes: Range<usize>) -> String {
        self.padded(self.random().usize(padding_bytes))
    }

    /// The record with exactly this value, or [`Self::UNKNOWN`].
    pub fn of(value: Option<&[u8]>) -> Self {
        let parse = || {
            let text = std::str::from_utf8(value?).ok()?;
            let mut parts = text.split('/');
            let producer = parts.next()?.parse().ok()?;
            let number = parts.next()?.parse().ok()?;
            let id = Self { producer, number };
            (id.padded(parts.next_back()?.len()) == text).then_some(id)
        };
        parse().unwrap_or(Self::UNKNOWN)
    }

    /// The value names the length of its padding, so that a truncated value is not valid.
    fn padded(self, bytes: usize) -> String {
        let mut value = format!("{self}/{bytes}/");
        let mut random = self.random();
        value.extend((0..bytes).map(|_| random.alphanumeric()));
        value
    }

    fn random(self) -> Rng {
        Rng::with_seed(u64::from(self.producer) << 32 | u64::from(self.number))
    }
}
