//! The conditions for `sendfile`: a large record, and a suitable file system.

use thalweg_storage::fs::{FileSystem, OsFileSystem};

pub const SENDFILE_BYTES: &str = "thalweg_sendfile_bytes_total";

/// Whether the file system of temporary folders allows `sendfile`.
pub fn can_send() -> bool {
    let folder = tempfile::tempdir().unwrap();
    let file = OsFileSystem.create(&folder.path().join("probe")).unwrap();
    file.map(1).unwrap().can_send()
}

/// Random letters, so that the record stays large if it is compressed.
pub fn large_value(seed: u64) -> String {
    let mut random = fastrand::Rng::with_seed(seed);
    std::iter::repeat_with(|| random.alphanumeric()).take(300_000).collect()
}
