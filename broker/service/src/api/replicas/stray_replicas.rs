//! Lists and removes folders that were set aside because the metadata did not contain their
//! partitions.

use std::path::Path;

use thalweg_protocol::native::{StrayReplica, StrayReplicasRequest, StrayReplicasResponse};
use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_storage::{LogDir, METADATA_FILE, PartitionMetadata};

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::in_pool::answer_all;
use crate::api::native_fields::split;
use crate::api::{Authorized, Call, Checked, Failure, Guard, Operation, Resource, Started};

impl Call for StrayReplicasRequest {
    type Response = StrayReplicasResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let operation = if self.remove.is_empty() { Operation::Describe } else { Operation::Alter };
        guard.whole(operation, Resource::Cluster)
    }

    /// Lists the folders of all directories and removes the requested ones.
    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        // `usize::MAX` items always run in the read pool, which may wait for the disk.
        answer_all(services, usize::MAX, move |services| {
            let mut replicas = Vec::new();
            for directory in services.table.directories() {
                let dir = directory.dir();
                // The description of the cluster reports directories that cannot be read.
                let found = dir.folders().unwrap_or_default();
                for (topic_partition, path) in found.strays {
                    let TopicPartition { topic, partition } = topic_partition;
                    let name = topic_name(dir, &path);
                    let bytes = size(dir, &path);
                    let is_named = self
                        .remove
                        .iter()
                        .any(|named| (named.topic, named.partition) == (topic, partition));
                    let (removed, error) =
                        split(if is_named { remove(dir, topic_partition) } else { Ok(false) });
                    if removed == Some(true) {
                        let intent = Intent::on_cluster(format!(
                            "remove the stray folder {}",
                            path.display()
                        ));
                        AuditedChanges::begin(&context, false, [intent])
                            .conclude([AuditedEffect::Stored]);
                    }
                    replicas.push(StrayReplica {
                        topic,
                        partition,
                        name,
                        path: path.display().to_string(),
                        bytes,
                        removed: removed.unwrap_or(false),
                        error,
                    });
                }
            }
            Ok(StrayReplicasResponse { replicas })
        })
    }
}

/// The topic's name, or an empty string if the file does not contain it.
fn topic_name(dir: &LogDir, folder: &Path) -> String {
    let file = dir.fs().read_small(&folder.join(METADATA_FILE), PartitionMetadata::BYTES_MAX);
    let metadata = file.ok().and_then(|bytes| PartitionMetadata::decode(&bytes).ok());
    metadata.map_or_default(|metadata| metadata.name)
}

fn size(dir: &LogDir, folder: &Path) -> u64 {
    let files = dir.fs().list(folder).unwrap_or_default();
    files.iter().filter_map(|file| dir.fs().open(file).ok()?.length().ok()).sum()
}

fn remove(dir: &LogDir, topic_partition: TopicPartition) -> Result<bool, Failure> {
    dir.remove_stray(topic_partition)
        .map_err(|error| Failure::new(ErrorCode::StorageOffline, error.to_string()))
}
