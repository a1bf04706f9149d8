//! Lists and removes folders that were set aside because the metadata did not contain their
//! partitions, and the bytes that a start has kept for administrators.

use std::path::{Path, PathBuf};

use thalweg_protocol::native::LeftoverKind::{self, DamagedJournal, StrayFolder, TruncatedTail};
use thalweg_protocol::native::{
    StrayId, StrayReplica, StrayReplicasRequest, StrayReplicasResponse,
};
use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_storage::LogDir;

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::in_pool::answer_all;
use crate::api::logs::leftovers::{WHOLE_DIRECTORY, name_in_folder};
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
            for dir in services.table.directories().iter().map(|directory| directory.dir()) {
                for stray in strays_of(dir) {
                    let TopicPartition { topic, partition } = stray.topic_partition;
                    let is_named = self.remove.contains(&StrayId { topic, partition });
                    let (removed, error) =
                        split(if is_named { remove(dir, &stray) } else { Ok(false) });
                    let path = stray.path.display().to_string();
                    if removed == Some(true) {
                        let what = if stray.kind == TruncatedTail { "file" } else { "folder" };
                        let intent = Intent::on_cluster(format!("remove the stray {what} {path}"));
                        AuditedChanges::begin(&context, false, [intent])
                            .conclude([AuditedEffect::Stored]);
                    }
                    replicas.push(StrayReplica {
                        topic,
                        partition,
                        name: stray.name,
                        path,
                        bytes: stray.bytes,
                        removed: removed.unwrap_or(false),
                        error,
                    });
                }
            }
            Ok(StrayReplicasResponse { replicas })
        })
    }
}

struct Stray {
    kind: LeftoverKind,
    topic_partition: TopicPartition,
    name: String,
    path: PathBuf,
    bytes: u64,
}

fn strays_of(dir: &LogDir) -> Vec<Stray> {
    // The description of the cluster reports directories that cannot be read.
    let found = dir.folders().unwrap_or_default();
    let folder = |kind, topic_partition, path: PathBuf| {
        let files = dir.fs().list(&path).unwrap_or_default();
        let bytes = files.iter().map(|file| size(dir, file)).sum();
        let name = name_in_folder(dir, &path).unwrap_or_default();
        Stray { kind, topic_partition, name, path, bytes }
    };
    let mut strays: Vec<_> =
        found.strays.into_iter().map(|(id, path)| folder(StrayFolder, id, path)).collect();
    for (topic_partition, in_use) in found.partitions {
        for path in dir.truncated_tails(topic_partition).unwrap_or_default() {
            let name = name_in_folder(dir, &in_use).unwrap_or_default();
            let bytes = size(dir, &path);
            strays.push(Stray { kind: TruncatedTail, topic_partition, name, path, bytes });
        }
    }
    strays.extend(dir.damaged_journal().map(|path| folder(DamagedJournal, WHOLE_DIRECTORY, path)));
    strays
}

fn size(dir: &LogDir, file: &Path) -> u64 {
    dir.fs().open(file).and_then(|file| file.length()).unwrap_or(0)
}

fn remove(dir: &LogDir, stray: &Stray) -> Result<bool, Failure> {
    let removed = if stray.kind == StrayFolder {
        dir.remove_stray(stray.topic_partition).map_err(|error| error.to_string())
    } else {
        let failed = |error| format!("cannot remove {}: {error}", stray.path.display());
        dir.remove_kept(&stray.path).map(|()| true).map_err(failed)
    };
    removed.map_err(|message| Failure::new(ErrorCode::StorageOffline, message))
}
