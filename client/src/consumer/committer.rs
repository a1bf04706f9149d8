//! Commits offsets of a consumer from any task.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::native::TransactionalWriter;
use thalweg_protocol::{LeaderEpoch, PartitionIndex, TopicId, TopicName, TopicPartition};
use tokio::sync::oneshot;

use super::commit::{CommitError, CommitOffset, GroupPartition};
use super::consumed::ConsumedRecord;
use super::group::{CommitItem, ExplicitCommit, GroupCommands, GroupTaskCommand};
use super::options::ConsumerOptions;
use super::progress::ConsumerProgress;
use super::shared::ConsumerShared;
use super::work::{WhenDropped, Work};
use crate::error::ConfigError;
use crate::router::Router;

/// Commits offsets of a [`Consumer`](crate::Consumer) from other tasks than the reading one. Cheap
/// to clone. Does not keep the consumer in its group.
///
/// [`Consumer::process`](crate::Consumer::process) is the simple way to work concurrently. A
/// program with its own tasks registers each record with [`begin`](Self::begin). Every commit then
/// stops at the first unfinished record of its partition:
///
/// ```no_run
/// # async fn work_on(record: &thalweg_client::ConsumedRecord) {}
/// # async fn example(client: thalweg_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// let mut consumer = client.consumer().group("alerts").subscribe(["events"]).build().await?;
/// let committer = consumer.committer();
/// while let Some(record) = consumer.next().await {
///     let record = record?;
///     let work = committer.begin(&record);
///     tokio::spawn(async move {
///         work_on(&record).await;
///         work.finish();
///     });
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Committer {
    pub(super) router: Arc<Router>,
    pub(super) options: Arc<ConsumerOptions>,
    pub(super) shared: Arc<ConsumerShared>,
    /// `None` without a group.
    pub(super) commands: Option<GroupCommands>,
}

impl Committer {
    /// Registers a record in progress. Call this before the next call of
    /// [`Consumer::next`](crate::Consumer::next), which would mark the record as done. The records
    /// of a `Stream` may be registered at any time.
    pub fn begin(&self, record: &ConsumedRecord) -> Work {
        let known = self.known(record.topic.as_str(), record.partition);
        let progress = known.map(|(_, progress)| progress);
        Work::begin(&self.shared, progress, record, WhenDropped::Abandoned)
    }

    /// Commits each partition up to its first unfinished record, and leaves out the partitions that
    /// the member has lost. Afterwards it fails if [abandoned](Work) work holds back a partition.
    pub async fn commit_finished(&self) -> Result<(), CommitError> {
        let items = {
            let buffer = self.shared.buffer();
            let owned = buffer.partitions.iter().filter(|state| !state.progress.is_released());
            let finished = owned.filter_map(|state| {
                Some(CommitItem::of(state, state.progress.uncommitted_work()?))
            });
            finished.collect()
        };
        self.send(items, None).await?;
        self.shared.buffer().abandoned().map_or(Ok(()), Err)
    }

    /// Commits the given records as done, and with them all earlier records of their partitions, up
    /// to the first unfinished [`Work`]. A record that is committed already changes nothing.
    pub async fn commit_records<'a>(
        &self,
        records: impl IntoIterator<Item = &'a ConsumedRecord>,
    ) -> Result<(), CommitError> {
        let mut last: BTreeMap<(&TopicName, PartitionIndex), &ConsumedRecord> = BTreeMap::new();
        for record in records {
            let known = last.entry((&record.topic, record.partition)).or_insert(record);
            if record.offset > known.offset {
                *known = record;
            }
        }
        self.commit(last.into_values().map(CommitOffset::after).collect()).await
    }

    /// Commits the given offsets with their metadata, each up to the first unfinished [`Work`].
    /// Fails with [`CommitError::MovesBack`] if one lies below the committed offset, unless a
    /// [seek](crate::Consumer::seek) has gone back.
    pub async fn commit_offsets(
        &self,
        offsets: impl IntoIterator<Item = CommitOffset>,
    ) -> Result<(), CommitError> {
        let offsets: Vec<_> = offsets.into_iter().collect();
        for CommitOffset { topic, partition, offset, .. } in &offsets {
            if let Some((_, progress)) = self.known(topic, *partition)
                && !progress.is_over()
                && progress.moves_back(*offset)
            {
                let topic = TopicName::new(topic).map_err(ConfigError::from)?;
                return Err(CommitError::MovesBack {
                    partition: GroupPartition { topic, partition: *partition },
                    offset: *offset,
                    committed: progress.committed(),
                });
            }
        }
        self.commit(offsets).await
    }

    async fn commit(&self, offsets: Vec<CommitOffset>) -> Result<(), CommitError> {
        let mut items = Vec::new();
        for offset in offsets {
            items.push(self.item(offset).await?);
        }
        self.send(items, None).await
    }

    /// The topic's id and the assignment, if the consumer has ever read the partition.
    fn known(
        &self,
        topic: &str,
        partition: PartitionIndex,
    ) -> Option<(TopicId, Arc<ConsumerProgress>)> {
        let buffer = self.shared.buffer();
        let state = buffer.partitions.get(buffer.find(topic, partition)?)?;
        Some((state.id, state.read_progress()))
    }

    async fn item(&self, wanted: CommitOffset) -> Result<CommitItem, CommitError> {
        let topic = TopicName::new(&wanted.topic).map_err(ConfigError::from)?;
        let (id, progress) = self.known(&wanted.topic, wanted.partition).unzip();
        let id = if let Some(id) = id {
            id
        } else {
            let group = self.options.group.group.as_deref().unwrap_or_default();
            let operation = format!("commit an offset of topic {topic} for group {group}");
            self.router.topic_id(&operation, &topic).await.map_err(CommitError::Lookup)?
        };
        let offset = progress.as_ref().map_or(wanted.offset, |it| it.declare_done(wanted.offset));
        let is_held_back = offset < wanted.offset;
        Ok(CommitItem {
            topic_partition: TopicPartition::new(id, wanted.partition),
            topic,
            offset,
            leader_epoch: if is_held_back { LeaderEpoch::UNCHECKED } else { wanted.leader_epoch },
            metadata: wanted.metadata,
            progress,
        })
    }

    pub(super) async fn send(
        &self,
        mut items: Vec<CommitItem>,
        transaction: Option<TransactionalWriter>,
    ) -> Result<(), CommitError> {
        let Some(commands) = &self.commands else {
            return Err(CommitError::NoGroup);
        };
        if items.is_empty() {
            return Ok(());
        }
        items.sort_by_key(|item| item.topic_partition);
        let (reply, outcome) = oneshot::channel();
        if !commands
            .send(GroupTaskCommand::Commit(ExplicitCommit { items, transaction, reply }))
            .await
        {
            return Err(CommitError::Closed);
        }
        outcome.await.unwrap_or(Err(CommitError::Closed))
    }
}
