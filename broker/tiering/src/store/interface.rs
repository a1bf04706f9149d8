//! The four requests of a store.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Range;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use thalweg_storage::object::ObjectName;

use super::error::StoreError;

/// The request is sent when the future is first polled.
pub type StoreFuture<T> = BoxFuture<'static, Result<T, StoreError>>;

/// Objects by key. Keys are relative to the store's prefix, with `/` between folders.
///
/// A store keeps what it has confirmed, and lists it at once. A write that has failed may still
/// take effect, even much later.
pub trait Store: Debug + Send + Sync + 'static {
    /// Writes a whole object. Readers see all of the object or nothing.
    fn put(&self, key: &str, bytes: Bytes, condition: Condition) -> StoreFuture<ObjectVersion>;

    fn get(&self, key: &str, part: ObjectRange) -> StoreFuture<ObjectContent>;

    /// Lists one level of a folder; `""` is the top. A missing folder is empty.
    fn list(&self, folder: &str) -> StoreFuture<ObjectListing>;

    /// A missing object is no error.
    fn delete(&self, key: &str) -> StoreFuture<()>;
}

/// A write whose condition does not hold fails with
/// [`StoreErrorKind::Conflict`](super::StoreErrorKind::Conflict).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    Always,
    Absent,
    Unchanged(ObjectVersion),
}

/// Changes whenever an object gets another content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectVersion {
    pub(crate) tag: Option<String>,
    /// GCS compares this number instead of the tag.
    pub(crate) generation: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectRange {
    All,
    /// Fails with [`StoreErrorKind::Short`](super::StoreErrorKind::Short) if the object ends before
    /// the range does.
    Range(Range<u64>),
    /// The last bytes, or all bytes of a shorter object.
    Suffix(u64),
}

impl ObjectRange {
    /// `None` if an object of this size lacks the part.
    pub(crate) fn within(&self, object_bytes: u64) -> Option<Range<u64>> {
        match self {
            Self::All => Some(0..object_bytes),
            Self::Range(range) => {
                (range.start <= range.end && range.end <= object_bytes).then(|| range.clone())
            }
            Self::Suffix(bytes) => Some(object_bytes.saturating_sub(*bytes)..object_bytes),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectContent {
    pub bytes: Bytes,
    /// The size of the whole object.
    pub object_bytes: u64,
    pub version: ObjectVersion,
}

/// All lists are sorted, and their names leave out the listed folder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectListing {
    pub objects: Vec<Listed>,
    pub folders: Vec<String>,
    /// The temporary files of a store that is a folder, each named like its object, followed by `#`
    /// and a number. A crash leaves them behind. They can only be deleted.
    pub temporary: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listed {
    pub name: String,
    pub bytes: u64,
}

impl ObjectListing {
    /// The objects that have the names of a partition's objects, with their sizes.
    pub fn object_sizes(&self) -> BTreeMap<ObjectName, u64> {
        let parse = |listed: &Listed| Some((ObjectName::parse(&listed.name)?, listed.bytes));
        self.objects.iter().filter_map(parse).collect()
    }

    pub(crate) fn sorted(mut self) -> Self {
        self.objects.sort_unstable();
        self.folders.sort_unstable();
        self.folders.dedup();
        self.temporary.sort_unstable();
        self
    }
}
