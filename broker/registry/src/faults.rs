//! The faults that a replay has met. They come from another registry's records, or from an
//! incomplete import.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use thalweg_protocol::Offset;

use crate::subject::{Subject, VersionKey};

/// The most faults of a kind that are kept if the state does not bound their number.
const KEPT_MAX: usize = 1_000;

/// A context, and an id in it.
pub(crate) type ContextId = (Box<str>, i32);

#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {
    /// The ids whose versions have different schemas.
    pub(crate) ambiguous_ids: BTreeSet<ContextId>,
    /// The ambiguous ids whose texts are not parsed yet, and may be spellings of one schema.
    pub(crate) uncompared_ids: BTreeSet<ContextId>,
    /// The versions that were written again, each with the id whose schema was lost by that.
    pub(crate) overwritten: BTreeMap<VersionKey, i32>,
    /// The versions that do not exist, although others refer to them.
    pub(crate) missing_targets: BTreeSet<VersionKey>,
    /// The scopes with a setting that has no effect here.
    pub(crate) unsupported: BTreeSet<Subject>,
    /// The offset and the reason of skipped records, by the hash of their keys.
    pub(crate) skipped: BTreeMap<u64, (Offset, String)>,
}

impl Faults {
    pub(crate) fn count(&self) -> usize {
        self.ambiguous_ids.len()
            + self.overwritten.len()
            + self.missing_targets.len()
            + self.unsupported.len()
            + self.skipped.len()
    }

    pub(crate) fn note_overwritten(&mut self, key: VersionKey, lost_id: i32) {
        if self.overwritten.len() < KEPT_MAX {
            self.overwritten.insert(key, lost_id);
        }
    }

    /// Notes why a record was skipped, if it was. As in a compaction, only the last record of a key
    /// counts.
    pub(crate) fn note_record(&mut self, offset: Offset, key: Option<&[u8]>, reason: Option<&str>) {
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(key);
        self.skipped.remove(&hash);
        if let Some(reason) = reason.filter(|_| self.skipped.len() < KEPT_MAX) {
            self.skipped.insert(hash, (offset, reason.to_owned()));
        }
    }
}
