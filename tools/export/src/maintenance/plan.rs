//! The decisions of maintenance. Reads no clock and no store.

use std::collections::{BTreeMap, HashSet};

use thalweg_safeguards::defects::{Defect, planted};

use crate::table::version_of;

/// The number of files of a similar size that are worth a merge.
const MERGED_FILES_MIN: usize = 10;

/// Maintenance runs once in this number of versions: ten appends, and its own commit.
const PERIOD: u64 = MERGED_FILES_MIN as u64 + 1;

/// A larger file is never merged.
const SMALL_BYTES_MAX: u64 = 12 << 20;

/// A merged file is in memory until the store has it.
const MERGED_BYTES_MAX: u64 = 48 << 20;

const SNAPSHOTS_MIN: usize = 60;

/// Each metadata file lists all snapshots, so quick commits must not keep those of a whole hour.
const SNAPSHOTS_MAX: usize = 400;

/// The time for which a query may go on reading a snapshot that is no longer the current one.
const QUERY_MS_MAX: i64 = 60 * 60 * 1000;

/// The names in one page of a bucket's listing.
const LISTED_FILES_MAX: u64 = 1000;

pub(super) const fn is_due(version: u64) -> bool {
    version.is_multiple_of(PERIOD)
}

/// A sweep lists all files, so it is rarer in a larger table. Its cost for each commit then stays
/// the same.
pub(super) const fn is_sweep_due(version: u64, data_files: u64) -> bool {
    (version / PERIOD).is_multiple_of(1 + data_files / LISTED_FILES_MAX)
}

/// The groups of files that each become one file. `sizes` has the oldest file first, and the groups
/// have indexes into it.
///
/// Files are merged with those whose size has as many digits, so a row is copied about once for
/// each digit. Their columns do not matter.
pub(super) fn merges(sizes: &[u64]) -> Vec<Vec<usize>> {
    let mut by_digits = BTreeMap::<_, Vec<_>>::new();
    for (index, &size) in sizes.iter().enumerate().filter(|(_, size)| **size <= SMALL_BYTES_MAX) {
        by_digits.entry(size.checked_ilog10()).or_default().push(index);
    }
    let mut groups = Vec::new();
    for similar in by_digits.into_values() {
        let mut group = Vec::new();
        let mut bytes = 0;
        for index in similar {
            if bytes + sizes[index] > MERGED_BYTES_MAX {
                groups.push(std::mem::take(&mut group));
                bytes = 0;
            }
            group.push(index);
            bytes += sizes[index];
        }
        if group.len() >= MERGED_FILES_MIN {
            groups.push(group);
        }
    }
    groups
}

/// The number of snapshots that expire. `created_ms` has the oldest snapshot first.
///
/// A snapshot's age counts from its successor, because a query may have begun just before that.
pub(super) fn expiring(created_ms: &[i64], now_ms: i64) -> usize {
    let is_long_ago = |replaced_ms: &&i64| now_ms.saturating_sub(**replaced_ms) >= QUERY_MS_MAX;
    let unused = created_ms.iter().skip(1).take_while(is_long_ago).count();
    let all = created_ms.len();
    unused.clamp(all.saturating_sub(SNAPSHOTS_MAX), all.saturating_sub(SNAPSHOTS_MIN))
}

/// The files that a version of a table needs.
///
/// A file can only be committed by the version whose number it has, and never returns once it is
/// removed. So if any kept snapshot names an old file, then the oldest kept snapshot does, and no
/// other has to be read. The answer holds for all later versions, too.
///
/// ```text
///     1 ... 40 41 | 42 43 ... 99 | 100
///           ^ oldest snapshot  ^ current version
///                   ^ second snapshot
///     deleted,      kept           kept: an exporter may be about to commit them
///     unless named
/// ```
#[derive(Debug)]
pub(super) struct KeptFiles {
    pub(super) current_version: u64,
    /// The version that has made the second oldest snapshot.
    pub(super) second_snapshot: Option<u64>,
    /// The names of the oldest snapshot's files, and of the metadata files that stay.
    pub(super) names: HashSet<String>,
}

impl KeptFiles {
    pub(super) fn contains(&self, name: &str) -> bool {
        let Some(version) = version_of(name) else { return true };
        if version > self.current_version {
            if planted(Defect::DeleteNextVersion) {
                return false;
            }
            return true;
        }
        // No snapshot names a metadata file, and a query reads it only at its start.
        let may_be_named = !name.ends_with(".metadata.json")
            && self.second_snapshot.is_some_and(|second| version >= second);
        may_be_named || self.names.contains(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE_MS: i64 = 60_000;

    #[test]
    fn only_enough_files_of_a_similar_size_are_merged() {
        assert!(merges(&[5_000; 9]).is_empty());
        assert!(merges(&[SMALL_BYTES_MAX + 1; 50]).is_empty());
        let mut sizes = vec![5_000; 11];
        sizes[3] = 50_000;
        assert_eq!(merges(&sizes), [vec![0, 1, 2, 4, 5, 6, 7, 8, 9, 10]]);
        assert_eq!(merges(&[SMALL_BYTES_MAX; 9]), [vec![0, 1, 2, 3], vec![4, 5, 6, 7]]);
    }

    #[test]
    fn ten_thousand_small_commits_leave_few_files() {
        // A file's footer, which a merge saves.
        const FOOTER_BYTES: u64 = 4_000;
        for payload_max in [100, 10_000, 100_000, 300_000] {
            let mut random = fastrand::Rng::with_seed(payload_max);
            let mut sizes = Vec::new();
            let mut version = 1;
            let mut appended = 0;
            let mut copied = 0;
            for _ in 0..10_000 {
                let size = FOOTER_BYTES + random.u64(..payload_max);
                sizes.push(size);
                appended += size;
                version += 1;
                assert!(sizes.len() < 100, "{payload_max}: {sizes:?}");
                if !is_due(version) {
                    continue;
                }
                let groups = merges(&sizes);
                version += u64::from(!groups.is_empty());
                for group in groups {
                    let take = |&index: &usize| std::mem::take(&mut sizes[index]) - FOOTER_BYTES;
                    let merged = FOOTER_BYTES + group.iter().map(take).sum::<u64>();
                    assert!(merged <= MERGED_BYTES_MAX);
                    copied += merged;
                    sizes.push(merged);
                }
                sizes.retain(|size| *size > 0);
            }
            assert!(copied < 5 * appended, "{payload_max}: copied {copied} of {appended} bytes");
        }
    }

    #[test]
    fn snapshots_expire_an_hour_after_their_successor() {
        let each_minute: Vec<_> = (0..100).map(|minute| minute * MINUTE_MS).collect();
        assert_eq!(expiring(&each_minute, 60 * MINUTE_MS), 0);
        assert_eq!(expiring(&each_minute, 99 * MINUTE_MS), 39);
        assert_eq!(expiring(&each_minute, 9_999 * MINUTE_MS), 100 - SNAPSHOTS_MIN);
        assert_eq!(expiring(&[], 0), 0);

        let mut after_a_quiet_day = vec![1440 * MINUTE_MS; 100];
        after_a_quiet_day[0] = 0;
        assert_eq!(expiring(&after_a_quiet_day, 1441 * MINUTE_MS), 0);
    }

    #[test]
    fn quick_commits_keep_a_bounded_number_of_snapshots() {
        assert_eq!(expiring(&[0; 1000], 0), 1000 - SNAPSHOTS_MAX);
    }

    #[test]
    fn only_old_files_of_ours_without_a_reference_are_deleted() {
        let name = |version: u64, suffix: &str| format!("{version:05}-{}{suffix}", "a".repeat(32));
        let names = [name(3, ".parquet"), name(99, ".metadata.json")].into();
        let kept = KeptFiles { current_version: 99, second_snapshot: Some(42), names };
        for (name, is_kept) in [
            (name(3, ".parquet"), true),
            (name(41, ".parquet"), false),
            (name(41, ".parquet#1"), false),
            (name(41, ".list.avro"), false),
            (name(41, ".parquet.copy"), true),
            (name(42, ".manifest.avro"), true),
            (name(98, ".metadata.json"), false),
            (name(99, ".metadata.json"), true),
            (name(100, ".metadata.json"), true),
            (name(100, ".parquet#1"), true),
            ("version-hint.text".to_owned(), true),
            ("version-hint.text#1".to_owned(), true),
        ] {
            assert_eq!(kept.contains(&name), is_kept, "{name}");
        }
    }

    #[test]
    fn larger_table_is_swept_more_rarely() {
        let due = || (1..=100 * PERIOD).filter(|version| is_due(*version));
        let sweeps = |files| due().filter(|version| is_sweep_due(*version, files)).count();
        assert_eq!([sweeps(50), sweeps(1_000), sweeps(9_500)], [100, 50, 10]);
    }
}
