//! The id of an entry in the metadata log. Brokers compare ids to find out whether their logs are equal.

use super::field::fields;
use super::image::{MetadataIndex, Term};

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

    /// The end of a voter's log. In an election the later term counts as the longer log, then the higher index.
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
