//! The index, term and id of an entry in the metadata log. Brokers compare ids to find out whether
//! their logs are equal.

use thalweg_protocol::number;

use super::field::fields;

number! {
    /// The position of an entry in the metadata log, counted from 1; 0 is before the first.
    #[derive(Default)]
    MetadataIndex(u64)
}

impl MetadataIndex {
    pub const ZERO: Self = Self::new(0);

    /// The next index. Saturates at the maximum.
    #[must_use]
    pub const fn next(self) -> Self {
        Self::new(self.get().saturating_add(1))
    }
}

number! {
    /// The term in which an entry was proposed: always 1 until controllers are elected by votes.
    #[derive(Default)]
    Term(u64)
}

impl Term {
    pub const FIRST: Self = Self::new(1);
}

fields! {
    /// Identifies an entry of the metadata log and its content.
    #[derive(Copy)]
    pub struct EntryId {
        pub index: MetadataIndex,
        /// The term in which it was proposed.
        pub term: Term,
        /// The CRC-32 of its bytes.
        pub checksum: u32,
    }

    /// The end of a voter's log. In an election the later term counts as the longer log, then the
    /// higher index.
    #[derive(Copy, Default, PartialOrd, Ord)]
    pub struct LastEntry {
        pub term: Term,
        pub index: MetadataIndex,
    }
}

impl EntryId {
    /// The position before the first entry.
    pub const NONE: Self = Self { index: MetadataIndex::ZERO, term: Term::new(0), checksum: 0 };
}
