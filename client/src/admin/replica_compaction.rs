//! Compaction on single replicas. Each replica compacts its own log, and
//! [`Admin::compact`] asks only the leader.

use futures_util::future::BoxFuture;
use thalweg_protocol::native::{CompactTopic, CompactTopicsRequest};
use thalweg_protocol::{BrokerId, ErrorCode, Offset, PartitionIndex, TopicId};

use super::{Admin, CompactionStatus};
use crate::error::AdminError;
use crate::record::Partition;
use crate::router::{TargetBroker, only};

impl Admin {
    /// Like [`Admin::compact`], for the replica on `broker`.
    pub async fn compact_replica(
        &self,
        topic: TopicId,
        partition: impl Into<Partition>,
        broker: BrokerId,
    ) -> Result<CompactionStatus, AdminError> {
        self.ask_replica_compaction(topic, partition.into().0, broker, true, None).await
    }

    /// Like [`Admin::compact_replica`], but no record from `end` on replaces another. Brokers of
    /// 0.6.0 ignore `end`.
    pub async fn compact_replica_below(
        &self,
        topic: TopicId,
        partition: impl Into<Partition>,
        broker: BrokerId,
        end: Offset,
    ) -> Result<CompactionStatus, AdminError> {
        self.ask_replica_compaction(topic, partition.into().0, broker, true, Some(end)).await
    }

    /// Like [`Admin::compaction_status`], for the replica on `broker`.
    pub async fn replica_compaction_status(
        &self,
        topic: TopicId,
        partition: impl Into<Partition>,
        broker: BrokerId,
    ) -> Result<CompactionStatus, AdminError> {
        self.ask_replica_compaction(topic, partition.into().0, broker, false, None).await
    }

    fn ask_replica_compaction(
        &self,
        topic: TopicId,
        partition: PartitionIndex,
        broker: BrokerId,
        run: bool,
        end: Option<Offset>,
    ) -> BoxFuture<'_, Result<CompactionStatus, AdminError>> {
        Box::pin(async move {
            let what = if run { "compact" } else { "get the compaction state of" };
            let operation = format!("{what} partition {partition} on broker {broker}");
            let known = self.router.image();
            if known.address(broker).is_none() {
                // If the refresh fails, the broker stays unknown.
                drop(self.router.refresh(known.version).await);
            }
            // `TargetBroker::Broker` would take the answer of another broker instead.
            let Some(address) = self.router.image().address(broker).cloned() else {
                let message = "the cluster has no such broker that runs".to_owned();
                return Err(AdminError::Refused {
                    operation,
                    code: ErrorCode::NotLeader,
                    message,
                    detail: None,
                });
            };
            let topics = vec![CompactTopic { topic, partitions: vec![partition] }];
            let request = CompactTopicsRequest { topics, run, end };
            self.router
                .ask_cluster(&operation, TargetBroker::Among(&[address]), &request, |answer, _| {
                    let mut compacted = only(only(answer.topics)?.partitions)?;
                    compacted.error.take().map_or_else(|| Ok(CompactionStatus::new(compacted)), Err)
                })
                .await
        })
    }
}
