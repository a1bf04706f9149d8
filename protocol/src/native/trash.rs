//! Deletes a topic into the trash, and lists, restores and purges the topics there.

use super::wire::message;
use super::{Api, ApiError, Request};
use crate::{TimestampMs, TopicId};

message! {
    /// Deletes one topic like `DeleteTopics`, and tells until when that can be undone. Needs the
    /// right `delete` on the topic.
    pub struct DeleteTopicRequest {
        /// Its name.
        pub name: String,
        /// Whether its records go at once, whatever its `trash.ms` is.
        pub purge: bool,
        /// Only tells what the deletion would do.
        pub validate_only: bool,
    }

    /// The deleted topic.
    pub struct DeleteTopicResponse {
        /// Why the deletion failed.
        pub error: Option<ApiError>,
        /// Its id.
        pub topic: TopicId,
        /// The time at which it leaves the trash; absent if the deletion is final.
        pub expiry: Option<TimestampMs>,
    }
}

impl Request for DeleteTopicRequest {
    const API: Api = Api::DeleteTopic;
    type Response = DeleteTopicResponse;
}

message! {
    /// Requests the deleted topics that can be restored. Each broker knows only its own disks, so
    /// ask all brokers.
    #[derive(Copy)]
    pub struct ListTrashRequest {
        /// A live topic to list as if it had just been deleted.
        pub assumed: Option<TopicId>,
    }

    /// The topics whose former names the caller may describe, sorted by id.
    pub struct ListTrashResponse {
        /// The last entry of the metadata log that this broker knows. Of two lists, the list with
        /// the higher index is newer.
        pub metadata_index: u64,
        /// The topics.
        pub topics: Vec<TrashEntry>,
        /// Whether the caller lacks the right to restore them.
        pub is_restore_denied: bool,
    }

    /// A topic in the trash.
    pub struct TrashEntry {
        /// Its id.
        pub topic: TopicId,
        /// Its name before the deletion.
        pub name: String,
        /// The time of the deletion.
        pub deleted: TimestampMs,
        /// The time at which it is purged; absent if only a request purges it.
        pub expiry: Option<TimestampMs>,
        /// Its number of partitions.
        pub partitions: u32,
        /// The size of its replicas on this broker's disks, and of the stored objects of the
        /// partitions that this broker leads.
        pub bytes: u64,
        /// Whether this broker is about to purge it, because a disk needs the space.
        pub is_space_needed: bool,
    }
}

impl Request for ListTrashRequest {
    const API: Api = Api::ListTrash;
    type Response = ListTrashResponse;
}

message! {
    /// Takes a topic out of the trash. Needs the right `alter` on the cluster.
    ///
    /// Fails with `UnknownTopic` if the topic is neither in the trash nor live under that name,
    /// and with `TopicExists` if a name is taken. Fails with `GroupNotEmpty` while a group with
    /// members reads a newer topic of that name, even a deleted topic, because the members would
    /// overwrite the restored offsets. A broker knows only the groups that it coordinates, so first
    /// send `check_groups_only` to all brokers.
    pub struct RestoreTopicRequest {
        /// The topic's id.
        pub topic: TopicId,
        /// The name that it gets; absent for its former name.
        pub name: Option<String>,
        /// The new name of the topic that has that name now, if there is such a topic.
        pub displaced_name: Option<String>,
        /// Only checks this broker's groups.
        pub check_groups_only: bool,
    }

    /// The result.
    pub struct RestoreTopicResponse {
        /// Why the restore failed, or why the groups do not allow it.
        pub error: Option<ApiError>,
    }
}

impl Request for RestoreTopicRequest {
    const API: Api = Api::RestoreTopic;
    type Response = RestoreTopicResponse;
}

message! {
    /// Removes a topic from the trash for good. Needs the right `delete` on its former name. Fails
    /// with `UnknownTopic` if the topic is not in the trash.
    #[derive(Copy)]
    pub struct PurgeTopicRequest {
        /// The topic's id.
        pub topic: TopicId,
    }

    /// The result. The brokers remove the topic's files shortly after.
    pub struct PurgeTopicResponse {
        /// Why the purge failed.
        pub error: Option<ApiError>,
    }
}

impl Request for PurgeTopicRequest {
    const API: Api = Api::PurgeTopic;
    type Response = PurgeTopicResponse;
}
