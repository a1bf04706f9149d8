//! Reads and writes manifests and their lists.
//!
//! Iceberg's writers encode into memory. The bytes then go through our store's client, which has
//! the user's options and tells passing errors from lasting ones.

use iceberg::io::FileIO;
use iceberg::spec::{
    DataFile, FormatVersion, Manifest, ManifestContentType, ManifestFile, ManifestList,
    ManifestListWriter, ManifestWriterBuilder, PartitionSpec, SchemaRef, Snapshot,
};

use super::error::TableError;
use super::folder::StoreFolder;
use super::names::{ChangeId, MANIFEST_LIST_SUFFIX, MANIFEST_SUFFIX, METADATA_FOLDER};

/// A data file of a snapshot.
#[derive(Clone, Debug)]
pub struct TableFile {
    pub data: DataFile,
    /// The path of the manifest that lists the file.
    pub manifest: String,
    /// That of the snapshot which has added the file.
    pub sequence_number: i64,
    snapshot_id: i64,
}

pub(super) async fn read_list(
    folder: &StoreFolder,
    snapshot: &Snapshot,
) -> Result<Vec<ManifestFile>, TableError> {
    let path = snapshot.manifest_list();
    let list = ManifestList::parse_with_version(&folder.read(path).await?, FormatVersion::V2);
    let list = list.map_err(|error| TableError::damaged(path, error))?;
    Ok(list.consume_entries().into_iter().collect())
}

/// The data files that are part of the table. A manifest of deleted rows has none.
pub(super) async fn read_files(
    folder: &StoreFolder,
    manifest: &ManifestFile,
) -> Result<Vec<TableFile>, TableError> {
    if manifest.content != ManifestContentType::Data {
        return Ok(Vec::new());
    }
    let path = &manifest.manifest_path;
    let bytes = folder.read(path).await?;
    let parsed = Manifest::parse_avro(&bytes).map_err(|error| TableError::damaged(path, error))?;
    let entries = parsed.entries().iter().filter(|entry| entry.is_alive());
    let files = entries.map(|entry| TableFile {
        data: entry.data_file.clone(),
        manifest: path.clone(),
        sequence_number: entry.sequence_number.unwrap_or(manifest.sequence_number),
        snapshot_id: entry.snapshot_id.unwrap_or(manifest.added_snapshot_id),
    });
    Ok(files.collect())
}

/// Writes the manifests and the list of one new snapshot.
pub(super) struct SnapshotWriter<'a> {
    pub(super) folder: &'a StoreFolder,
    pub(super) change: &'a ChangeId,
    pub(super) snapshot_id: i64,
    pub(super) parent_id: Option<i64>,
    pub(super) sequence_number: i64,
    pub(super) schema: SchemaRef,
    pub(super) spec: &'a PartitionSpec,
}

impl SnapshotWriter<'_> {
    /// Removed files get no entry. Readers need none, and its bounds could keep erased values.
    pub(super) async fn write_manifest(
        &self,
        existing: Vec<TableFile>,
        added: &[DataFile],
    ) -> Result<ManifestFile, TableError> {
        let key = self.change.new_key(METADATA_FOLDER, MANIFEST_SUFFIX);
        let path = self.folder.path(&key);
        let memory = FileIO::new_with_memory();
        let output = memory.new_output(&path)?;
        let schema = SchemaRef::clone(&self.schema);
        let mut writer =
            ManifestWriterBuilder::new(output, Some(self.snapshot_id), schema, self.spec.clone())
                .build_v2_data();
        for TableFile { data, sequence_number, snapshot_id, .. } in existing {
            writer.add_existing_file(data, snapshot_id, sequence_number, Some(sequence_number))?;
        }
        for file in added {
            writer.add_file(file.clone(), self.sequence_number)?;
        }
        let manifest = writer.write_manifest_file().await?;
        self.folder.put(&key, memory.new_input(&path)?.read().await?).await?;
        Ok(manifest)
    }

    /// Returns the path of the list.
    pub(super) async fn write_list(&self, list: Vec<ManifestFile>) -> Result<String, TableError> {
        let key = self.change.new_key(METADATA_FOLDER, MANIFEST_LIST_SUFFIX);
        let memory = FileIO::new_with_memory();
        let output = memory.new_output(&key)?.writer().await?;
        let mut writer =
            ManifestListWriter::v2(output, self.snapshot_id, self.parent_id, self.sequence_number);
        writer.add_manifests(list.into_iter())?;
        writer.close().await?;
        self.folder.put(&key, memory.new_input(&key)?.read().await?).await
    }
}
