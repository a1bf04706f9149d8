//! Lists and removes folders that were set aside because the metadata did not contain their partitions.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_storage::{LogDir, METADATA_FILE, PartitionMetadata};

use crate::api::in_pool::answer_all;
use crate::api::{
    Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services, Started,
    Verdict, Wait,
};

/// The folders to remove. If it is empty, nothing is removed.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) remove: Vec<TopicPartition>,
}

/// All folders that this broker has set aside, including those that this request removed.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) replicas: Vec<Stray>,
}

#[derive(Debug)]
pub(crate) struct Stray {
    pub(crate) at: TopicPartition,
    /// The topic's name when the folder was created.
    pub(crate) name: String,
    pub(crate) path: PathBuf,
    pub(crate) bytes: u64,
    /// Whether this request has removed the folder, or why it could not.
    pub(crate) removed: Result<bool, Failure>,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Response> {
        let operation = if self.remove.is_empty() { Operation::Describe } else { Operation::Alter };
        guard.require(operation, Resource::Cluster)?;
        Ok(Permit::whole())
    }

    /// Lists the folders of all directories and removes the requested ones.
    fn begin(self, services: Arc<Services>, _: Context, _: Checked<Self>) -> Started<Response> {
        answer_all(services, usize::MAX, move |services| {
            let mut replicas = Vec::new();
            for directory in services.table.directories() {
                let dir = directory.dir();
                // The description of the cluster reports directories that cannot be read.
                let found = dir.folders().unwrap_or_default();
                for (at, path) in found.strays {
                    let (name, bytes) = (topic_name(dir, &path), size(dir, &path));
                    let removed =
                        if self.remove.contains(&at) { remove(dir, at) } else { Ok(false) };
                    replicas.push(Stray { at, name, path, bytes, removed });
                }
            }
            Ok(Response { replicas })
        })
    }
}

/// The topic's name, or an empty string if the file does not contain it.
fn topic_name(dir: &LogDir, folder: &Path) -> String {
    let file = dir.fs().read_small(&folder.join(METADATA_FILE), PartitionMetadata::BYTES_MAX);
    let metadata = file.ok().and_then(|bytes| PartitionMetadata::decode(&bytes).ok());
    metadata.map(|metadata| metadata.name).unwrap_or_default()
}

fn size(dir: &LogDir, folder: &Path) -> u64 {
    let files = dir.fs().list(folder).unwrap_or_default();
    files.iter().filter_map(|file| dir.fs().open(file).ok()?.length().ok()).sum()
}

fn remove(dir: &LogDir, at: TopicPartition) -> Result<bool, Failure> {
    dir.remove_stray(at).map_err(|error| Failure::new(ErrorCode::StorageOffline, error.to_string()))
}
