//! Finds the file system of a folder in the table of mounts.

use std::fs;
use std::path::{Path, PathBuf};

/// The type of the folder's file system, such as `ext4`; `None` on systems without `/proc`.
pub fn file_system(folder: &Path) -> Option<String> {
    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    innermost(&fs::read_to_string("/proc/self/mounts").ok()?, &folder)
}

/// The type of the innermost mount that contains `folder`.
fn innermost(mounts: &str, folder: &Path) -> Option<String> {
    let fields = |line: &str| {
        let mut fields = line.split_whitespace().skip(1);
        Some((PathBuf::from(fields.next()?), fields.next()?.to_owned()))
    };
    let around = mounts.lines().filter_map(fields).filter(|(point, _)| folder.starts_with(point));
    // A later mount on the same point hides the earlier one; `max_by_key` returns the last maximum.
    around.max_by_key(|(point, _)| point.components().count()).map(|(_, kind)| kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn innermost_mount_is_found() {
        let mounts =
            "/dev/vda / ext4 rw 0 0\ntmpfs /tmp tmpfs rw 0 0\n/dev/vdb /tmp/data xfs rw 0 0\n";
        let at = |folder: &str| innermost(mounts, Path::new(folder)).unwrap();
        assert_eq!([at("/srv"), at("/tmp/x"), at("/tmp/data/a")], ["ext4", "tmpfs", "xfs"]);
    }
}
