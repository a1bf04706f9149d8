//! The key index of an object: one run, as in the `.keys` file of a segment. A lookup reads one
//! slot and one bucket, or the whole run for several keys.

use std::ops::Range;

use bytes::Bytes;
use thalweg_protocol::Offset;

use crate::index::{BucketSlot, KeyEntry, KeyRun, RUN_HEADER_BYTES, SLOT_BYTES};
use crate::state::checkpoint::CheckpointDamage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectKeys {
    /// The byte of the object at which the run begins.
    pub(super) position: u64,
    pub(super) run: KeyRun,
}

/// The bucket that has the entries of one key.
#[derive(Clone, Copy, Debug)]
pub struct KeyBucket {
    keys: ObjectKeys,
    slot: BucketSlot,
    hash: u32,
}

impl ObjectKeys {
    /// The bytes of the object that the run occupies.
    pub fn range(&self) -> Range<u64> {
        self.position..self.position.saturating_add(self.run.bytes())
    }

    /// The bytes of the object that [`bucket`](Self::bucket) needs.
    pub fn slot_range(&self, key: &[u8]) -> Range<u64> {
        let slot = KeyRun::slot_position(self.run.bucket_of(KeyEntry::hash_of(key)));
        self.position + slot..self.position + slot + SLOT_BYTES as u64
    }

    pub fn bucket(&self, key: &[u8], slot: &[u8]) -> Result<KeyBucket, CheckpointDamage> {
        let hash = KeyEntry::hash_of(key);
        let slot = self.run.decode_slot(self.run.bucket_of(hash), slot)?;
        Ok(KeyBucket { keys: *self, slot, hash })
    }

    /// The base offsets of the batches that may have one of the `keys`, in rising order. `run` has
    /// the bytes of [`range`](Self::range).
    pub fn batches(&self, keys: &[Bytes], run: &[u8]) -> Result<Vec<Offset>, CheckpointDamage> {
        Ok(self.run.batches_with(keys, self.run.decode_entries(run)?))
    }

    /// Checks the bytes of [`range`](Self::range).
    pub fn verify(&self, run: &[u8]) -> Result<(), CheckpointDamage> {
        if KeyRun::decode(run.get(..RUN_HEADER_BYTES).unwrap_or(run))? != self.run {
            return Err(CheckpointDamage::Content(
                "the run of keys belongs to another object".to_owned(),
            ));
        }
        self.run.decode_entries(run).map(drop)
    }
}

impl KeyBucket {
    /// The bytes of the object that [`batches`](Self::batches) needs. May be empty.
    pub fn range(&self) -> Range<u64> {
        let start = self.keys.position + self.slot.position;
        start..start + self.slot.bytes as u64
    }

    /// The base offsets of the batches that may have the key, in rising order.
    pub fn batches(&self, bucket: &[u8]) -> Result<Vec<Offset>, CheckpointDamage> {
        let run = &self.keys.run;
        let entries = run.decode_bucket(&self.slot, bucket)?.into_iter();
        Ok(entries.filter(|it| it.hash == self.hash).map(|it| run.offset_of(it)).collect())
    }
}
