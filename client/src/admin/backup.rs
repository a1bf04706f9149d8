//! The requests of a backup: the cluster's id, batches as they are stored, the latest commits of
//! transactions, and users with their keys.

use bytes::Bytes;
use thalweg_protocol::access::Secret;
use thalweg_protocol::native::{
    ApiError, ExportAccessRequest, ExportCommitsRequest, ExportCommitsResponse, FetchPartition,
    FetchRequest, FetchTopic, FetchedPartition, MetadataRequest,
};
use thalweg_protocol::{
    ClusterId, ErrorCode, Isolation, LeaderEpoch, Offset, PartitionIndex, TopicId,
};

use super::{Admin, name};
use crate::error::AdminError;
use crate::metadata::CachedTopic;
use crate::router::{TargetBroker, only};

/// The place in a log from which [`Admin::read_batches`] reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchPosition {
    /// The topic's id, so that a later topic of the same name is not read instead.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// An offset below the high watermark.
    pub offset: Offset,
    /// The leader epoch of the batch before the offset, or -1.
    pub last_epoch: LeaderEpoch,
}

/// The result of [`Admin::read_batches`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredBatches {
    /// One or more whole batches, whose checksums the client has not verified. The first may begin
    /// below the offset.
    Read(Bytes),
    /// The log no longer has this position: its records were deleted or truncated.
    Gone,
    /// The records at the position are damaged, and no replica can repair them.
    Damaged {
        /// The offset from which the log can be read again.
        next: Offset,
    },
}

impl Admin {
    /// The cluster's id. Needs no right.
    pub async fn cluster_id(&self) -> Result<ClusterId, AdminError> {
        let request = MetadataRequest { names: Some(Vec::new()), ids: Vec::new() };
        let operation = "identify the cluster";
        self.router.ask_cluster(operation, self.any(), &request, |it, _| Ok(it.cluster)).await
    }

    /// Reads all batches below the high watermark from a partition's leader, unchanged. They
    /// include markers, batches of open and aborted transactions, and batches that compaction has
    /// emptied. Only the first batch may exceed `bytes_max`.
    pub async fn read_batches(
        &self,
        topic: &str,
        from: BatchPosition,
        bytes_max: u32,
    ) -> Result<StoredBatches, AdminError> {
        let topic = name(topic)?;
        let BatchPosition { partition, offset, last_epoch, .. } = from;
        let operation = format!("read offset {offset} in partition {partition} of topic {topic}");
        let make = |_: &CachedTopic, leader_epoch| {
            let wanted = FetchPartition { partition, leader_epoch, last_epoch, offset, bytes_max };
            let topics = vec![FetchTopic { topic: from.topic, partitions: vec![wanted] }];
            let isolation = Isolation::ReadUncommitted;
            FetchRequest { wait_ms_max: 0, bytes_min: 0, bytes_max, topics, rack: None, isolation }
        };
        self.router
            .ask_leader(&operation, &topic, partition, make, |answer| {
                stored_batches(only(only(answer.topics)?.partitions)?, offset)
            })
            .await
    }

    /// Returns the response of every broker.
    #[doc(hidden)]
    pub async fn export_commits(
        &self,
        request: &ExportCommitsRequest,
    ) -> Result<Vec<ExportCommitsResponse>, AdminError> {
        self.router.ask_every_broker("list commits", self.any(), request, |_| None).await
    }

    /// All users with the keys of their passwords, and all ACLs and quotas, in the form in which
    /// brokers store them. Only for `admin` and super users. Returns `None` if access is open.
    pub async fn export_access(&self) -> Result<Option<Secret>, AdminError> {
        let operation = "copy users, ACLs and quotas";
        let request = ExportAccessRequest {};
        let asked =
            self.router
                .ask_cluster(operation, TargetBroker::Controller, &request, |it, _| Ok(it.records));
        match asked.await {
            Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Ok(None),
            exported => exported.map(Some),
        }
    }
}

fn stored_batches(fetched: FetchedPartition, offset: Offset) -> Result<StoredBatches, ApiError> {
    match fetched.error {
        // A quota is used up, or the high watermark of a new leader lags. The error is retried.
        None if fetched.records.is_empty() => {
            Err(ApiError::new(ErrorCode::TimedOut, "the leader returns no records yet"))
        }
        None => Ok(StoredBatches::Read(fetched.records)),
        Some(error) => match error.code {
            ErrorCode::OffsetOutOfRange | ErrorCode::LogTruncated => Ok(StoredBatches::Gone),
            ErrorCode::Corrupt if fetched.next_good > offset => {
                Ok(StoredBatches::Damaged { next: fetched.next_good })
            }
            _ => Err(error),
        },
    }
}
