//! The names of a table's files.
//!
//! ```text
//!     data/00042-5c0f3e9a1b7d2468e1a09b3c7d5f8246.parquet
//!          ^     ^               ^ 16 random digits for the file
//!          |     16 random digits for its change
//!          the version that the change is to become
//! ```

pub const DATA_FOLDER: &str = "data";
pub const METADATA_FOLDER: &str = "metadata";

pub(super) const DATA_SUFFIX: &str = ".parquet";
pub(super) const MANIFEST_SUFFIX: &str = ".manifest.avro";
pub(super) const MANIFEST_LIST_SUFFIX: &str = ".list.avro";
pub(super) const METADATA_SUFFIX: &str = ".metadata.json";

const VERSION_DIGITS_MIN: usize = 5;
const RANDOM_DIGITS: usize = 32;

/// The beginning of the names of all files of one change.
#[derive(Clone, Debug)]
pub(super) struct ChangeId {
    pub(super) version: u64,
    pub(super) text: String,
}

impl ChangeId {
    pub(super) fn new(version: u64) -> Self {
        Self { version, text: format!("{version:0VERSION_DIGITS_MIN$}-{:016x}", random()) }
    }

    /// A name without a suffix, which no other call returns.
    pub(super) fn new_name(&self) -> String {
        format!("{}{:016x}", self.text, random())
    }

    pub(super) fn new_key(&self, folder: &str, suffix: &str) -> String {
        format!("{folder}/{}{suffix}", self.new_name())
    }
}

/// Comes from the operating system, so that two exporters never draw the same numbers.
pub(super) fn random() -> u64 {
    let (high, low) = uuid::Uuid::new_v4().as_u64_pair();
    high ^ low
}

/// The version for which an exporter has written a file, or its temporary file. `None` for the
/// pointer, and for the files of other programs.
pub fn version_of(name: &str) -> Option<u64> {
    let name = name.split_once('#').map_or(name, |(name, _)| name);
    let suffixes = [DATA_SUFFIX, MANIFEST_SUFFIX, MANIFEST_LIST_SUFFIX, METADATA_SUFFIX];
    let stem = suffixes.iter().find_map(|suffix| name.strip_suffix(suffix))?;
    let (version, random) = stem.split_once('-')?;
    let is_ours = version.len() >= VERSION_DIGITS_MIN
        && version.bytes().all(|byte| byte.is_ascii_digit())
        && random.len() == RANDOM_DIGITS
        && random.bytes().all(|byte| byte.is_ascii_hexdigit());
    version.parse().ok().filter(|_| is_ours)
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}
