//! The file `expected.json` of a recording.
//!
//! Recordings are never made again, so a field for a later feature needs a default.

use std::collections::BTreeMap;

use serde::Deserialize;

pub type Settings = BTreeMap<String, String>;

#[derive(Debug, Deserialize)]
pub struct Expected {
    /// In seconds since 1970.
    pub recorded_at: i64,
    pub metadata_version: u16,
    /// The ports of 127.0.0.1 on which the brokers have listened.
    pub ports: Vec<u16>,
    /// The folders of each broker, relative to the recording.
    pub data_folders: Vec<Vec<String>>,
    /// Whether the brokers have demanded logins.
    pub is_secured: bool,
    /// The value of a record whose erasure is ordered, but which one broker still has.
    pub open_erasure: Option<String>,
    pub data: Contents,
    /// The result of a restore, if the release has backups.
    pub backup: Option<Contents>,
    /// The result of an attach, if the release has tiered topics.
    pub store: Option<Contents>,
}

/// All that a cluster must have.
#[derive(Clone, Debug, Deserialize)]
pub struct Contents {
    pub topics: BTreeMap<String, StoredTopic>,
    /// These topics expire ten minutes after the recording.
    pub trash: BTreeMap<String, StoredTopic>,
    pub groups: BTreeMap<String, Vec<StoredOffset>>,
    /// By the name of the group.
    #[serde(default)]
    pub unread: BTreeMap<String, UnreadRecords>,
    pub queues: BTreeMap<String, StoredQueue>,
    /// The password of each user.
    pub passwords: BTreeMap<String, String>,
    pub acls: Vec<BTreeMap<String, String>>,
    pub quotas: Vec<StoredQuota>,
    pub schemas: Vec<StoredSchema>,
    /// The settings of `thalweg cluster set`.
    pub settings: Settings,
}

#[derive(Clone, Debug, Deserialize)]
pub struct StoredTopic {
    pub settings: Settings,
    /// The next offset of each partition, once no transaction is open.
    pub ends: Vec<i64>,
    pub records: Vec<StoredRecord>,
    pub is_mirror: bool,
}

/// Also a line of `consume --format json`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
pub struct StoredRecord {
    pub partition: i32,
    pub offset: i64,
    /// `None` if Thalweg has chosen the time and further headers, as for a dead letter.
    pub timestamp: Option<i64>,
    pub key: Option<String>,
    pub value: Option<String>,
    pub value_base64: Option<String>,
    pub headers: Vec<(String, Option<String>)>,
    /// Also true in a transaction that was left open.
    #[serde(default)]
    pub is_aborted: bool,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
pub struct StoredOffset {
    pub topic: String,
    pub partition: i32,
    pub committed: Option<i64>,
    pub metadata: String,
}

/// The records that a group must get in the partitions in which it has no commit.
#[derive(Clone, Debug, Deserialize)]
pub struct UnreadRecords {
    pub topic: String,
    pub records: Vec<StoredRecord>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct StoredQueue {
    /// It has one partition.
    pub topic: String,
    pub settings: Settings,
    /// The unfinished jobs, by their offsets.
    pub jobs: Vec<StoredJob>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct StoredJob {
    pub offset: i64,
    pub value: String,
    /// The number of its next delivery, from 1.
    pub attempt: u16,
    /// The end of its delay, in milliseconds since 1970.
    pub due_at: Option<i64>,
    /// Whether it waits for a delayed job with its key.
    pub is_blocked: bool,
}

#[derive(Clone, Debug, Deserialize, PartialEq)]
pub struct StoredQuota {
    pub user: String,
    pub key: String,
    pub value: f64,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct StoredSchema {
    pub subject: String,
    pub version: i32,
    pub id: i32,
    pub format: String,
    pub schema: String,
    pub compatibility: String,
}
