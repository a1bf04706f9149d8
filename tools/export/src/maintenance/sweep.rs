//! Deletes the files of expired snapshots, and those of commits that have lost or were killed.

use std::collections::HashSet;

use futures_util::future::try_join_all;
use iceberg::spec::SnapshotRef;

use super::plan::KeptFiles;
use crate::table::{DATA_FOLDER, METADATA_FOLDER, Table, TableError, file_name, version_of};

const PARALLEL_DELETIONS_MAX: usize = 16;

/// The fate of the metadata files that the current one lists as its predecessors.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PreviousMetadata {
    /// A reader may just have read the pointer.
    Kept,
    Deleted,
}

/// The oldest snapshot is first.
pub(super) fn snapshots(table: &Table) -> Vec<&SnapshotRef> {
    let mut snapshots: Vec<_> = table.metadata().snapshots().collect();
    snapshots.sort_by_key(|snapshot| snapshot.sequence_number());
    snapshots
}

/// Also safe if `table` is no longer at the newest version.
pub(super) async fn sweep(table: &Table, previous: PreviousMetadata) -> Result<(), TableError> {
    let kept = kept_files(table, previous).await?;
    for folder in [DATA_FOLDER, METADATA_FOLDER] {
        let listing = table.list(folder).await?;
        let mut names = listing.temporary;
        names.extend(listing.objects.into_iter().map(|object| object.name));
        names.retain(|name| !kept.contains(name));
        for names in names.chunks(PARALLEL_DELETIONS_MAX) {
            try_join_all(names.iter().map(|name| table.delete(folder, name))).await?;
        }
    }
    Ok(())
}

async fn kept_files(table: &Table, previous: PreviousMetadata) -> Result<KeptFiles, TableError> {
    let name = |path: &str| file_name(path).to_owned();
    let mut names = HashSet::from([name(table.metadata_location())]);
    if previous == PreviousMetadata::Kept {
        let log = table.metadata().metadata_log();
        names.extend(log.iter().map(|entry| name(&entry.metadata_file)));
    }
    let snapshots = snapshots(table);
    if let Some(oldest) = snapshots.first() {
        names.insert(name(oldest.manifest_list()));
        for manifest in table.manifests_of(oldest).await? {
            let files = table.files_of(&manifest).await?;
            names.extend(files.iter().map(|file| name(file.data.file_path())));
            names.insert(name(&manifest.manifest_path));
        }
    }
    // Without its number, the second snapshot may name any file.
    let second_snapshot =
        snapshots.get(1).map(|second| version_of(&name(second.manifest_list())).unwrap_or(0));
    Ok(KeptFiles { current_version: table.version(), second_snapshot, names })
}
