//! The number by which a file shows that it belongs to its partition and its name.

use thalweg_protocol::{Offset, TopicPartition};

/// The checksum of a small file is valid in any folder. Its tag is valid in only one place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileTag(u32);

impl FileTag {
    /// The tag of a file that has `offset` in its name.
    pub fn of(partition: TopicPartition, offset: Offset) -> Self {
        let mut crc = crc32fast::Hasher::new();
        crc.update(partition.topic.as_bytes());
        crc.update(&partition.partition.get().to_be_bytes());
        crc.update(&offset.get().to_be_bytes());
        Self(crc.finalize())
    }

    pub(crate) const fn new(number: u32) -> Self {
        Self(number)
    }

    pub(crate) const fn get(self) -> u32 {
        self.0
    }
}
