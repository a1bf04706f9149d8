//! The description of a backup that all its commands print.

use serde::Serialize;
use thalweg_broker::cluster::ExportedAccess;
use thalweg_client::TimestampMs;
use thalweg_operations::failure::Failure;
use thalweg_operations::timestamp;
use thalweg_operations::values::{count, size};

use super::manifest::Manifest;
use crate::console::Console;

#[derive(Serialize)]
pub(super) struct Summary {
    cluster: String,
    started_at: i64,
    topics: usize,
    partitions: usize,
    bytes: u64,
    groups: usize,
    users: Option<usize>,
    acls: Option<usize>,
    quotas: Option<usize>,
    pub(super) copied_bytes: Option<u64>,
    pub(super) new_cluster: Option<String>,
}

impl Summary {
    pub(super) fn of(manifest: &Manifest, access: Option<&ExportedAccess>) -> Self {
        Self {
            cluster: manifest.cluster.to_string(),
            started_at: manifest.started_at,
            topics: manifest.topics.len(),
            partitions: manifest.partitions().count(),
            bytes: manifest.bytes(),
            groups: manifest.groups.len(),
            users: access.map(ExportedAccess::user_count),
            acls: access.map(ExportedAccess::acl_count),
            quotas: access.map(ExportedAccess::quota_count),
            copied_bytes: None,
            new_cluster: None,
        }
    }

    /// Prints the summary; for people, with the command's `result` below it.
    pub(super) fn print(&self, result: &str, console: &mut Console) -> Result<(), Failure> {
        if console.is_json() {
            return console.json(self);
        }
        let time = timestamp::print(TimestampMs::new(self.started_at));
        console.line(&format!("backup of cluster {} at {time}", self.cluster))?;
        let (topics, partitions) =
            (count(self.topics, "topic"), count(self.partitions, "partition"));
        let mut parts = vec![topics, partitions, size(self.bytes), count(self.groups, "group")];
        for (number, noun) in [(self.users, "user"), (self.acls, "ACL"), (self.quotas, "quota")] {
            parts.extend(number.map(|number| count(number, noun)));
        }
        console.line(&parts.join(", "))?;
        Ok(console.line(result)?)
    }
}
