//! Turns a change into the next snapshot.
//!
//! The snapshot takes over the manifests of its parent. Only those with removed files are written
//! again, and small ones once there are ten of them, so that the list stays short.

use std::collections::{HashMap, HashSet};

use iceberg::spec::{
    ManifestFile, PartitionSpecRef, SchemaRef, Snapshot, SnapshotSummaryCollector, Summary,
    TableMetadata,
};
use thalweg_operations::clock::wall_clock;

use super::change::Change;
use super::error::TableError;
use super::folder::StoreFolder;
use super::manifests::{SnapshotWriter, read_files};
use super::names::{file_name, random, version_of};

const SMALL_MANIFESTS_MAX: usize = 10;

/// A manifest with at least so many files is not small. Rewritten manifests have at most twice as
/// many, apart from added files.
const MANIFEST_FILES_MIN: usize = 100;

pub(super) const TOTAL_ROWS: &str = "total-records";
pub(super) const TOTAL_FILES: &str = "total-data-files";
pub(super) const TOTAL_BYTES: &str = "total-files-size";

/// The totals of a summary, each with the figures that raise and lower it.
const TOTALS: [[&str; 3]; 6] = [
    [TOTAL_ROWS, "added-records", "deleted-records"],
    [TOTAL_FILES, "added-data-files", "deleted-data-files"],
    [TOTAL_BYTES, "added-files-size", "removed-files-size"],
    ["total-delete-files", "added-delete-files", "removed-delete-files"],
    ["total-position-deletes", "added-position-deletes", "removed-position-deletes"],
    ["total-equality-deletes", "added-equality-deletes", "removed-equality-deletes"],
];

/// Stores the snapshot's files. `manifests` are those of the current snapshot of `metadata`.
pub(super) async fn write(
    folder: &StoreFolder,
    metadata: &TableMetadata,
    manifests: Vec<ManifestFile>,
    schema: SchemaRef,
    change: &Change,
) -> Result<Snapshot, TableError> {
    // The owner of a foreign catalog may have added partitions. The first spec then still applies.
    let Some(spec) = metadata.partition_specs_iter().find(|spec| spec.fields().is_empty()) else {
        let problem = "allows only partitioned files, which the exporter does not write";
        return Err(TableError::invalid(metadata.location(), problem));
    };
    let writer = SnapshotWriter {
        folder,
        change: &change.id,
        snapshot_id: (random() >> 1).cast_signed(),
        parent_id: metadata.current_snapshot_id(),
        sequence_number: metadata.next_sequence_number(),
        schema,
        spec,
    };
    let manifests = next_manifests(&writer, manifests, change).await?;
    Ok(Snapshot::builder()
        .with_snapshot_id(writer.snapshot_id)
        .with_parent_snapshot_id(writer.parent_id)
        .with_sequence_number(writer.sequence_number)
        // Readers order snapshots by time, and another exporter's clock may be ahead.
        .with_timestamp_ms(wall_clock().get().max(metadata.last_updated_ms() + 1))
        .with_manifest_list(writer.write_list(manifests).await?)
        .with_summary(summary(metadata, spec, change))
        .with_schema_id(writer.schema.schema_id())
        .build())
}

async fn next_manifests(
    writer: &SnapshotWriter<'_>,
    manifests: Vec<ManifestFile>,
    change: &Change,
) -> Result<Vec<ManifestFile>, TableError> {
    let merges = manifests.iter().filter(|it| is_small(it)).count() >= SMALL_MANIFESTS_MAX;
    let touched: HashSet<&str> = change.removed.iter().map(|it| it.manifest.as_str()).collect();
    let mut removed: HashSet<&str> = change.removed.iter().map(|it| it.data.file_path()).collect();
    let mut next = Vec::new();
    let mut existing = Vec::new();
    for manifest in manifests {
        let is_rewritten =
            touched.contains(manifest.manifest_path.as_str()) || merges && is_small(&manifest);
        if !is_rewritten {
            next.push(manifest);
            continue;
        }
        let files = read_files(writer.folder, &manifest).await?;
        existing.extend(files.into_iter().filter(|file| !removed.remove(file.data.file_path())));
        while existing.len() >= 2 * MANIFEST_FILES_MIN {
            let full = existing.drain(..MANIFEST_FILES_MIN).collect();
            next.push(writer.write_manifest(full, &[]).await?);
        }
    }
    // Otherwise the file's rows would be in the table twice.
    if let Some(path) = removed.into_iter().next() {
        return Err(TableError::invalid(
            path,
            "cannot be removed, because its manifest is outdated",
        ));
    }
    if !existing.is_empty() || !change.added.is_empty() {
        next.push(writer.write_manifest(existing, &change.added).await?);
    }
    Ok(next)
}

/// The manifests of other programs are never small, because they may have facts that we would drop.
fn is_small(manifest: &ManifestFile) -> bool {
    let counts = [manifest.added_files_count, manifest.existing_files_count];
    let files: u32 = counts.into_iter().flatten().sum();
    (files as usize) < MANIFEST_FILES_MIN
        && version_of(file_name(&manifest.manifest_path)).is_some()
}

fn summary(metadata: &TableMetadata, spec: &PartitionSpecRef, change: &Change) -> Summary {
    let schema = || SchemaRef::clone(metadata.current_schema());
    let mut collector = SnapshotSummaryCollector::default();
    for file in &change.added {
        collector.add_file(file, schema(), PartitionSpecRef::clone(spec));
    }
    for file in &change.removed {
        collector.remove_file(&file.data, schema(), PartitionSpecRef::clone(spec));
    }
    let mut figures = collector.build();
    for [name, added, removed] in TOTALS {
        let Some(before) = total(metadata, name) else { continue };
        let added = figure(&figures, added).unwrap_or(0);
        let removed = figure(&figures, removed).unwrap_or(0);
        figures.insert(name.to_owned(), (before + added).saturating_sub(removed).to_string());
    }
    Summary { operation: change.operation.clone(), additional_properties: figures }
}

/// `None` if another program has left the total out of the current snapshot.
pub(super) fn total(metadata: &TableMetadata, name: &str) -> Option<u64> {
    let snapshot = metadata.current_snapshot();
    snapshot.map_or(Some(0), |snapshot| figure(&snapshot.summary().additional_properties, name))
}

fn figure(figures: &HashMap<String, String>, name: &str) -> Option<u64> {
    figures.get(name)?.parse().ok()
}
