//! The maintenance between two appends. It keeps no state, so a restart loses nothing.

use std::cmp::Reverse;

use iceberg::spec::Operation;
use thalweg_client::TimestampMs;
use thalweg_operations::failure::Failure;
use tokio::sync::Mutex;

use super::plan;
use super::rewrite::RewrittenFile;
use super::sweep::{PreviousMetadata, snapshots, sweep};
use crate::table::{Change, Commit, Table, TableFile};

/// Small files are searched only in the newest manifests, so that the cost does not grow with the
/// table. Commits merge manifests, so these are all that are not full, and two full ones.
const SEARCHED_MANIFESTS_MAX: usize = 12;

/// Held while a merged file is in memory, so that many tables need no more memory than one.
static MERGING: Mutex<()> = Mutex::const_new(());

/// Whether [`maintain`] acts on the table's present version.
pub(crate) fn is_due(table: &Table) -> bool {
    !table.is_foreign() && table.version() > 0 && plan::is_due(table.version())
}

/// Merges small files, expires snapshots, and deletes their files, if that is due. Call it after
/// each commit; most calls send no request.
///
/// After an error the table has the same rows, but a commit may still take effect.
pub async fn maintain(table: &mut Table, now: TimestampMs) -> Result<Commit, Failure> {
    let version = table.version();
    if !is_due(table) {
        return Ok(Commit::Done);
    }
    let mut change = table.change(Operation::Replace);
    change.expired = expired_snapshots(table, now);
    // A file that cannot be merged must not let the metadata grow.
    let merged = merge_small_files(table, &mut change).await;
    let is_empty = change.removed.is_empty() && change.expired.is_empty();
    if !is_empty && table.commit(&change).await? == Commit::Conflict {
        return Ok(Commit::Conflict);
    }
    if plan::is_sweep_due(version, table.totals().files) {
        sweep(table, PreviousMetadata::Kept).await?;
    }
    merged.map(|()| Commit::Done)
}

fn expired_snapshots(table: &Table, now: TimestampMs) -> Vec<i64> {
    let snapshots = snapshots(table);
    let created_ms: Vec<_> = snapshots.iter().map(|snapshot| snapshot.timestamp_ms()).collect();
    let expiring = plan::expiring(&created_ms, now.get());
    snapshots[..expiring].iter().map(|snapshot| snapshot.snapshot_id()).collect()
}

/// After an error, `change` has the merges that were complete.
async fn merge_small_files(table: &Table, change: &mut Change) -> Result<(), Failure> {
    let files = recent_files(table).await?;
    let sizes: Vec<_> = files.iter().map(|file| file.data.file_size_in_bytes()).collect();
    for group in plan::merges(&sizes) {
        let _merging = MERGING.lock().await;
        let mut merged = RewrittenFile::new(table, group.iter().map(|&index| sizes[index]).sum())?;
        for &index in &group {
            merged = merged.copy(table, &files[index].data, Vec::new()).await?;
        }
        let merged = merged.finish().await?;
        table.add_file(change, merged.bytes.clone(), |path| merged.data_file(path)).await?;
        change.removed.extend(group.into_iter().map(|index| files[index].clone()));
    }
    Ok(())
}

/// The oldest file is first.
async fn recent_files(table: &Table) -> Result<Vec<TableFile>, Failure> {
    let mut manifests = table.manifests().await?;
    manifests.sort_by_key(|manifest| Reverse(manifest.sequence_number));
    manifests.truncate(SEARCHED_MANIFESTS_MAX);
    let mut files = Vec::new();
    for manifest in &manifests {
        files.extend(table.files_of(manifest).await?);
    }
    files.sort_by_key(|file| file.sequence_number);
    Ok(files)
}
