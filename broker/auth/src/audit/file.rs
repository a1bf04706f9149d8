//! Appends lines to `audit.file`.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

#[derive(Debug, Default)]
pub(crate) struct AuditFile {
    pub(crate) path: PathBuf,
    /// Only for the broker of a test.
    pub(crate) skips_syncs: bool,
}

impl AuditFile {
    /// Appends the lines and syncs them. Opens the file each time, so that a rotation only has to
    /// move it away.
    pub(super) fn append(&self, lines: &[String]) -> io::Result<()> {
        let mut file = OpenOptions::new().append(true).create(true).mode(0o600).open(&self.path)?;
        let metadata = file.metadata()?;
        let mut text = String::new();
        if metadata.is_file() && ends_within_line(&self.path, metadata.len()) {
            text.push('\n');
        }
        text.extend(lines.iter().flat_map(|line| [line.as_str(), "\n"]));
        file.write_all(text.as_bytes())?;
        // A pipe or a terminal, as behind `/dev/stdout`, cannot be synced.
        if metadata.is_file() && !self.skips_syncs { file.sync_data() } else { Ok(()) }
    }
}

/// Whether a crash or a full disk has left half a line, which would spoil the next one.
fn ends_within_line(path: &Path, bytes: u64) -> bool {
    let mut last = [0];
    let read = |position| File::open(path)?.read_exact_at(&mut last, position);
    bytes.checked_sub(1).map(read).is_some_and(|read| read.is_ok()) && last != *b"\n"
}
