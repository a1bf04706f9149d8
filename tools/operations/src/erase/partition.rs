//! Takes one partition from its plan to its order.
//!
//! ```text
//! Tombstones -> Compacting   only in a compacted topic: any tombstones are acknowledged
//! Compacting -> Ordering     each replica has compacted the last record of each key
//! Ordering   -> Ordered      the leader has accepted all ranges
//! any        -> Refused      another attempt would fail in the same way
//! ```
//!
//! Without a hit, replicas compact only as far as one of them has already. So no consumer loses a
//! value that `min.compaction.lag.ms` promises, however busy the topic is.
//!
//! The order of a compacted partition has no ranges. Its end proves that no replaced file and no
//! journal has the records. Each step may be repeated, so it may be cancelled at any time.

use std::collections::BTreeMap;

use thalweg_client::{Admin, AdminError, BrokerId, Client, Offset, OffsetQuery, Record, SendError};
use thalweg_protocol::native::{DescribedPartition, ERASED_RANGES_MAX};
use thalweg_verdicts::table::erase;
use thalweg_verdicts::{Finding, Subject};

use super::plan::{PROTECTED, PlannedPartition, PlannedTopic, breaks_protection};
use super::verdict::partition_subject;

/// The runs of compaction that a replica gets without any progress. The first may begin before a
/// follower knows that the tombstones are committed.
const FRUITLESS_RUNS_MAX: u32 = 8;

#[derive(Debug)]
pub(super) struct PartitionProgress<'a> {
    pub(super) topic: &'a PlannedTopic,
    pub(super) planned: &'a PlannedPartition,
    stage: ErasureStage,
    is_refused: bool,
    /// The reason why the stage has not ended.
    cause: String,
}

#[derive(Debug)]
enum ErasureStage {
    Tombstones,
    /// `runs` has the cleaned end of each replica, and the runs that were requested at that end.
    Compacting {
        end: Offset,
        runs: BTreeMap<BrokerId, (Offset, u32)>,
    },
    Ordering {
        sent_requests: usize,
    },
    Ordered {
        number: u64,
    },
}

/// The reason why a stage has not ended.
enum StageError {
    Later(String),
    Refused(String),
}

impl From<AdminError> for StageError {
    fn from(error: AdminError) -> Self {
        if error.code().is_some_and(|code| !code.is_retriable()) {
            Self::Refused(error.to_string())
        } else {
            Self::Later(error.to_string())
        }
    }
}

impl<'a> PartitionProgress<'a> {
    pub(super) fn new(topic: &'a PlannedTopic, planned: &'a PlannedPartition) -> Self {
        let stage = if topic.is_compacted {
            ErasureStage::Tombstones
        } else {
            ErasureStage::Ordering { sent_requests: 0 }
        };
        let cause = "the command has ended before".to_owned();
        Self { topic, planned, stage, is_refused: false, cause }
    }

    /// The number of the order, once the leader has accepted all of it.
    pub(super) const fn order(&self) -> Option<u64> {
        if let ErasureStage::Ordered { number } = self.stage { Some(number) } else { None }
    }

    pub(super) const fn can_advance(&self) -> bool {
        self.order().is_none() && !self.is_refused
    }

    pub(super) fn subject(&self) -> Subject {
        partition_subject(&self.topic.name, self.planned.partition)
    }

    /// The reason why the partition has no order.
    pub(super) fn finding(&self) -> Option<Finding> {
        let code = match self.stage {
            ErasureStage::Tombstones | ErasureStage::Compacting { .. } => erase::NOT_COMPACTED,
            ErasureStage::Ordering { .. } => erase::NOT_ORDERED,
            ErasureStage::Ordered { .. } => return None,
        };
        Some(Finding::new(code, self.subject()).with("cause", &self.cause))
    }

    /// Goes as far as it can without waiting for a compaction.
    pub(super) async fn advance(&mut self, client: &Client) {
        while self.can_advance() {
            match self.step(client).await {
                Ok(next) => self.stage = next,
                Err(StageError::Later(cause)) => {
                    self.cause = cause;
                    return;
                }
                Err(StageError::Refused(cause)) => {
                    self.cause = cause;
                    self.is_refused = true;
                }
            }
        }
    }

    async fn step(&mut self, client: &Client) -> Result<ErasureStage, StageError> {
        let Self { topic, planned, .. } = *self;
        let admin = client.admin();
        match &mut self.stage {
            ErasureStage::Tombstones if planned.tombstones.is_empty() || topic.is_mirror => {
                // This also excludes brokers of 0.6.0, which would compact all records.
                admin.validate_erasure(&topic.name, topic.id, planned.partition, &[]).await?;
                let end = highest_cleaned_end(&admin, topic, planned).await?.max(planned.hits_end);
                Ok(ErasureStage::Compacting { end, runs: BTreeMap::new() })
            }
            ErasureStage::Tombstones => {
                // No key is deleted for a user who may not finish. Only a request shows the right
                // to compact.
                admin.validate_erasure(&topic.name, topic.id, planned.partition, &[]).await?;
                let described = describe(&admin, topic, planned).await?;
                let broker = described.isr.first().copied();
                let broker =
                    broker.ok_or_else(|| StageError::Later("no replica is in sync".to_owned()))?;
                admin.compact_replica(topic.id, planned.partition, broker).await?;
                let written = write_tombstones(client, topic, planned).await;
                written.map_err(|error| StageError::Refused(format!("no tombstone: {error}")))?;
                let end = admin.list_offset(&topic.name, planned.partition, OffsetQuery::Latest);
                Ok(ErasureStage::Compacting { end: end.await?.offset, runs: BTreeMap::new() })
            }
            ErasureStage::Compacting { end, runs } => {
                compact(&admin, topic, planned, *end, runs).await?;
                if topic.is_mirror && !planned.tombstones.is_empty() {
                    // The copied tombstone may be aborted, or may not have arrived.
                    let cause = "a mirror takes no tombstone, so only another search shows whether \
                                 those of its source have removed the values";
                    return Err(StageError::Refused(cause.to_owned()));
                }
                Ok(ErasureStage::Ordering { sent_requests: 0 })
            }
            ErasureStage::Ordering { sent_requests } => {
                let mut requests = planned.ranges.chunks(ERASED_RANGES_MAX).skip(*sent_requests);
                let ranges = requests.next().unwrap_or_default();
                let is_last = requests.next().is_none();
                let number =
                    admin.erase_records(&topic.name, topic.id, planned.partition, ranges).await?;
                Ok(if is_last {
                    ErasureStage::Ordered { number }
                } else {
                    ErasureStage::Ordering { sent_requests: *sent_requests + 1 }
                })
            }
            ErasureStage::Ordered { number } => Ok(ErasureStage::Ordered { number: *number }),
        }
    }
}

async fn write_tombstones(
    client: &Client,
    topic: &PlannedTopic,
    planned: &PlannedPartition,
) -> Result<(), SendError> {
    let producer = client.producer().build().await?;
    let mut receipts = Vec::new();
    for key in &planned.tombstones {
        let tombstone = Record::to(&topic.name).key(key).partition(planned.partition);
        receipts.push(producer.send(tombstone).await?);
    }
    for receipt in receipts {
        receipt.await?;
    }
    Ok(())
}

/// The partition as it is now: a move may have added a replica, or its topic may be protected.
async fn describe(
    admin: &Admin,
    topic: &PlannedTopic,
    planned: &PlannedPartition,
) -> Result<DescribedPartition, StageError> {
    let described = admin.describe_topic_metadata(&topic.name).await?;
    if breaks_protection(&described, std::slice::from_ref(planned)) {
        return Err(StageError::Refused(PROTECTED.to_owned()));
    }
    let described = described.partitions.into_iter().find(|it| it.partition == planned.partition);
    described.ok_or_else(|| StageError::Refused("it is gone".to_owned()))
}

/// A value that the search has missed, because only a follower still has it, was replaced by a
/// record below this offset.
async fn highest_cleaned_end(
    admin: &Admin,
    topic: &PlannedTopic,
    planned: &PlannedPartition,
) -> Result<Offset, StageError> {
    let described = describe(admin, topic, planned).await?;
    let mut end = Offset::ZERO;
    for broker in described.replicas {
        if !described.isr.contains(&broker) {
            return Err(StageError::Later(format!("broker {broker} is not in sync")));
        }
        let status = admin.replica_compaction_status(topic.id, planned.partition, broker).await?;
        end = end.max(status.cleaned_end);
    }
    Ok(end)
}

/// Succeeds if all replicas have compacted up to `end`, and otherwise requests the missing runs.
async fn compact(
    admin: &Admin,
    topic: &PlannedTopic,
    planned: &PlannedPartition,
    end: Offset,
    runs: &mut BTreeMap<BrokerId, (Offset, u32)>,
) -> Result<(), StageError> {
    let described = describe(admin, topic, planned).await?;
    let mut result = Ok(());
    for broker in described.replicas {
        if !described.isr.contains(&broker) {
            result = Err(StageError::Later(format!("broker {broker} is not in sync")));
            continue;
        }
        let status = admin.replica_compaction_status(topic.id, planned.partition, broker).await?;
        if status.cleaned_end >= end {
            continue;
        }
        result = Err(StageError::Later(format!("broker {broker} is still compacting")));
        if status.waits {
            continue;
        }
        let (cleaned_end, requested) = runs.entry(broker).or_insert((status.cleaned_end, 0));
        *requested = if *cleaned_end == status.cleaned_end { *requested + 1 } else { 1 };
        *cleaned_end = status.cleaned_end;
        if *requested > FRUITLESS_RUNS_MAX {
            let cause = status.failure.or(status.hold);
            let cause = cause.as_deref().unwrap_or("an open transaction may hold it back");
            return Err(StageError::Refused(format!("broker {broker}: {cause}")));
        }
        if planned.hits_end == Offset::ZERO {
            admin.compact_replica_below(topic.id, planned.partition, broker, end).await?;
        } else {
            admin.compact_replica(topic.id, planned.partition, broker).await?;
        }
    }
    result
}
