//! The list of a tiered partition's earlier objects, which each object has in its trailer.
//!
//! ```text
//!     | 65,536 objects | 256 objects | 256 objects | 1 | 1 | 1 |
//!       level 2          level 1       level 1       level 0
//! ```
//!
//! 256 entries of one level collapse into an entry of
//! the next level, which points to the last of their objects. The list of that object still has the
//! other 255 entries. So three trailers reach 16 million objects.

use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{Offset, TimeRange, TimestampMs};

use super::reference::{ObjectRef, signed};

const COLLAPSED_ENTRIES: usize = 256;

/// One object, or consecutive objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListEntry {
    /// 0 for a single object.
    pub level: u8,
    pub first: Offset,
    pub objects: u64,
    pub batch_bytes: u64,
    pub largest_timestamp: TimestampMs,
    /// The times of the records; all times if they are unknown.
    pub times: TimeRange,
    pub last: ObjectRef,
}

impl ListEntry {
    pub const fn single(object: ObjectRef) -> Self {
        let ObjectRef { name, batch_bytes, largest_timestamp, .. } = object;
        Self {
            level: 0,
            first: name.first,
            objects: 1,
            batch_bytes,
            largest_timestamp,
            times: TimeRange::ALL,
            last: object,
        }
    }

    pub const fn end(&self) -> Offset {
        self.last.name.end
    }

    fn followed_by(self, next: Self) -> Self {
        Self {
            objects: self.objects.saturating_add(next.objects),
            batch_bytes: self.batch_bytes.saturating_add(next.batch_bytes),
            largest_timestamp: self.largest_timestamp.max(next.largest_timestamp),
            times: self.times.hull(next.times),
            last: next.last,
            ..self
        }
    }

    fn encode(&self, writer: &mut Writer) {
        self.last.encode(writer);
        writer.u8(self.level);
        if self.level > 0 {
            writer.put(&self.first.get().to_be_bytes());
            writer.u64(self.objects);
            writer.u64(self.batch_bytes);
            writer.put(&self.largest_timestamp.get().to_be_bytes());
        }
    }

    fn decode(reader: &mut Reader) -> Result<Self, DecodeError> {
        let last = ObjectRef::decode(reader)?;
        let level = reader.u8("level")?;
        if level == 0 {
            return Ok(Self::single(last));
        }
        Ok(Self {
            level,
            first: signed(reader, "first offset of an entry")?,
            objects: reader.u64("objects of an entry")?,
            batch_bytes: reader.u64("size of an entry")?,
            largest_timestamp: signed(reader, "largest timestamp of an entry")?,
            times: TimeRange::ALL,
            last,
        })
    }
}

/// Consecutive objects of a partition, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectList {
    entries: Vec<ListEntry>,
}

impl ObjectList {
    pub fn entries(&self) -> &[ListEntry] {
        &self.entries
    }

    pub fn end(&self) -> Option<Offset> {
        self.entries.last().map(ListEntry::end)
    }

    /// The list without the entries that lie below `log_start`.
    #[must_use]
    pub fn since(&self, log_start: Offset) -> Self {
        Self { entries: self.entries.iter().filter(|it| it.end() > log_start).copied().collect() }
    }

    /// The list with one more object, which begins at the end of the list.
    #[must_use]
    pub fn with(self, object: ObjectRef) -> Self {
        self.with_entry(ListEntry::single(object))
    }

    pub(super) fn times_mut(&mut self) -> impl Iterator<Item = &mut TimeRange> {
        self.entries.iter_mut().map(|entry| &mut entry.times)
    }

    pub(super) fn with_entry(mut self, single: ListEntry) -> Self {
        assert!(self.end().is_none_or(|end| end == single.first), "objects leave no gap");
        self.entries.push(single);
        let mut level = 0;
        while let Some(start) = self.entries.len().checked_sub(COLLAPSED_ENTRIES)
            && self.entries.iter().skip(start).all(|entry| entry.level == level)
        {
            level += 1;
            let collapsed = self.entries.drain(start..).reduce(ListEntry::followed_by);
            self.entries.extend(collapsed.map(|entry| ListEntry { level, ..entry }));
        }
        self
    }

    pub(super) fn encode(&self, writer: &mut Writer) {
        self.entries.iter().for_each(|entry| entry.encode(writer));
    }

    pub(super) fn decode(reader: &mut Reader) -> Result<Self, DecodeError> {
        let mut list = Self::default();
        while reader.remaining() > 0 {
            let entry = ListEntry::decode(reader)?;
            if list.end().is_some_and(|end| end != entry.first)
                || !(Offset::ZERO..=entry.last.name.first).contains(&entry.first)
            {
                let found = entry.first.get();
                return Err(DecodeError::Value { what: "first offset of an entry", found });
            }
            list.entries.push(entry);
        }
        Ok(list)
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::LeaderEpoch;

    use super::super::name::ObjectName;
    use super::*;

    fn object(number: i64) -> ObjectRef {
        let first = Offset::new(number);
        let end = Offset::new(number + 1);
        ObjectRef {
            name: ObjectName { first, end, epoch: LeaderEpoch::FIRST, random: 7 },
            bytes: 30,
            batch_bytes: 10,
            trailer_bytes: 20,
            largest_timestamp: TimestampMs::new(number % 1_000),
            last_append: TimestampMs::new(5),
            last_epoch: LeaderEpoch::FIRST,
        }
    }

    #[test]
    fn entries_collapse_level_by_level() {
        let list = (0..65_536 + 256 + 2).map(object).fold(ObjectList::default(), ObjectList::with);
        let shape =
            |entry: &ListEntry| (entry.level, entry.first.get(), entry.objects, entry.batch_bytes);
        assert_eq!(
            list.entries().iter().map(shape).collect::<Vec<_>>(),
            [
                (2, 0, 65_536, 655_360),
                (1, 65_536, 256, 2_560),
                (0, 65_792, 1, 10),
                (0, 65_793, 1, 10)
            ]
        );
        assert_eq!(list.entries()[0].largest_timestamp.get(), 999);
        assert_eq!(list.since(Offset::new(65_536)).entries(), &list.entries()[1..]);
        let mut writer = Writer::new();
        list.encode(&mut writer);
        assert_eq!(ObjectList::decode(&mut Reader::new(writer.into_bytes())), Ok(list));
    }
}
