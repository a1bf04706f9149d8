//! Collects the facts about the records that an attach would cost. Changes nothing.
//!
//! [Heads](thalweg_storage::Head) alone do not show these losses, so this broker's replica is
//! compared with the objects in the store.

use std::ops::Range;
use std::sync::Arc;

use thalweg_cluster::Image;
use thalweg_partition::{Partition, PartitionTable};
use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::{BrokerId, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition};
use thalweg_runtime::run_blocking;
use thalweg_storage::{Head, LogReader};
use thalweg_tiering::{
    Chain, Objects, RemoteError, StoreError, StoreErrorKind, is_loss_mark, object_sizes,
};
use thalweg_verdicts::{Fingerprint, HistoryComparison};
use tokio::time::Instant;

use super::block_checks::BlockCheck;
use super::comparison::{DifferenceSearch, StoreComparison};
use super::hidden::Continued;
use super::own_log::{LocalReplica, OwnLog, Standing};
use super::partition_facts::PartitionFacts;

/// This cluster's copy of a partition that has a head after the attach.
pub(crate) struct OwnCopy<'a> {
    pub(crate) continued: &'a Continued,
    own: OwnLog,
    replica: Option<Arc<Partition>>,
    /// A view without a cache, which could hide that an object is lost.
    objects: Objects,
    /// The check of the blocks whose records the next leader may delete on its disk.
    pub(crate) blocks: BlockCheck,
}

impl<'a> OwnCopy<'a> {
    /// `None` if this cluster lacks the partition.
    pub(crate) fn of(
        continued: &'a Continued,
        image: &Image,
        table: &PartitionTable,
        objects: &Objects,
    ) -> Option<Self> {
        let topic_partition = continued.topic_partition;
        let entry = image.partition(topic_partition)?;
        let standing = if entry.replicas.len() == 1 {
            Standing::Sole
        } else if entry.isr.contains(&table.me()) {
            Standing::InSync
        } else {
            Standing::Outside
        };
        let replica = table.get(topic_partition).ok();
        let own = OwnLog {
            head: image.tiering().head(topic_partition),
            is_tiered: image.topic(topic_partition.topic)?.is_tiered(),
            is_served: !image.tiering().is_awaiting(topic_partition.topic),
            replica: replica.as_ref().map(|replica| LocalReplica {
                offsets: replica.reader().local_start()..replica.reader().log_end(),
                standing,
                keeps_records: replica.keeps_records_under(&continued.head),
            }),
        };
        let to_read = own.offsets_to_read(&continued.head);
        let blocks = BlockCheck::new(topic_partition, continued.head.attach_points, to_read);
        Some(Self { continued, own, replica, objects: objects.uncached_view(), blocks })
    }

    pub(crate) async fn read_blocks(&mut self, deadline: Instant) -> Result<(), StoreError> {
        let Some(chain) = self.continued.chain() else { return Ok(()) };
        self.blocks.read_until(&self.objects, &chain, deadline).await
    }

    /// Includes the damaged blocks that were read so far. The histories can differ only if the
    /// catalog `is_adopted`.
    pub(crate) async fn facts(
        &self,
        is_adopted: bool,
        now: TimestampMs,
    ) -> Result<PartitionFacts, StoreError> {
        let stored = self.continued.head;
        let mut facts = PartitionFacts {
            topic: self.continued.topic.clone(),
            topic_partition: self.continued.topic_partition,
            stored,
            own: self.own.clone(),
            shared_end: None,
            comparison: StoreComparison::default(),
            lacking: Vec::new(),
            unread: self.blocks.unread(),
            below_log_start: None,
            passes_cut: false,
        };
        if is_adopted {
            let reader = self.replica.as_ref().map(|replica| replica.reader().clone());
            let below = self.continued.own_records(&self.own, reader, &self.objects, now);
            facts.below_log_start = below.await;
        }
        let Some(chain) = self.continued.chain() else { return Ok(facts) };
        facts.lacking = self.lacking(&chain).await?;
        if self.own.shares_last_object(&stored) {
            facts.shared_end = Some(stored.remote_end);
        } else if is_adopted {
            facts.shared_end = self.shared_end(&chain).await?;
            facts.comparison = self.compare(&chain).await?;
            facts.passes_cut = self.passes_cut(&chain).await?;
        }
        Ok(facts)
    }

    async fn passes_cut(&self, chain: &Chain) -> Result<bool, StoreError> {
        let Some(replica) = &self.replica else { return Ok(false) };
        if !self.own.is_restored() || !replica.reader().may_have_markers() {
            return Ok(false);
        }
        let stored_end = self.continued.head.remote_end;
        if stored_end > replica.reader().log_end() {
            return Ok(true);
        }
        // The store may end with the commit of a transaction that the restore has aborted.
        let last = self.headers_at(replica, chain, stored_end.plus(-1)).await?;
        Ok(last.is_some_and(|(own, stored)| own.attributes.is_control() && own.crc != stored.crc))
    }

    /// Looks only at the offsets that the next leader may delete.
    async fn lacking(&self, chain: &Chain) -> Result<Vec<Range<Offset>>, StoreError> {
        let deletable = self.own.deletable(&self.continued.head);
        if deletable.is_empty() {
            return Ok(Vec::new());
        }
        let chain = Chain { log_start: deletable.start, ..*chain };
        let mut lacking = match self.missing_objects(&chain).await {
            Ok(missing) => missing,
            Err(RemoteError::Store(error)) if error.cause != StoreErrorKind::NoCatalog => {
                return Err(error);
            }
            Err(_) => vec![deletable],
        };
        lacking.extend_from_slice(&self.blocks.damaged);
        Ok(lacking)
    }

    async fn missing_objects(&self, chain: &Chain) -> Result<Vec<Range<Offset>>, RemoteError> {
        let sizes = object_sizes(&**self.objects.store(), chain.partition).await?;
        let mut missing = Vec::new();
        for object in self.objects.all_with_holes(chain).await? {
            let is_missing = match sizes.get(&object.name) {
                Some(bytes) if !object.is_lost() => {
                    self.objects.has_wrong_size(chain, &object, *bytes).await?
                }
                _ => true,
            };
            missing.extend(is_missing.then_some(object.name.first..object.name.end));
        }
        for name in sizes.keys() {
            if is_loss_mark(name) && self.objects.confirms_loss(chain, name).await? {
                missing.push(name.first..name.end);
            }
        }
        Ok(missing)
    }

    async fn shared_end(&self, chain: &Chain) -> Result<Option<Offset>, StoreError> {
        let Some(last) = self.own.head.and_then(|head| head.last) else {
            return Ok(Some(Offset::ZERO));
        };
        let offset = last.name.end.plus(-1);
        if !chain.contains(offset) {
            return Ok(None);
        }
        let trailer = readable(self.objects.find(chain, offset).await)?;
        Ok(trailer.filter(|trailer| trailer.object.name == last.name).map(|_| last.name.end))
    }

    async fn compare(&self, chain: &Chain) -> Result<StoreComparison, StoreError> {
        let (Some(replica), Some(local)) = (&self.replica, &self.own.replica) else {
            return Ok(StoreComparison::default());
        };
        let overlap = self.own.overlap(&self.continued.head);
        let mut search = DifferenceSearch::new(overlap, local.keeps_records);
        while let Some(offset) = search.next_offset() {
            let history = self.history_at(replica, chain, offset).await?;
            search.observe(offset, history);
        }
        let mut found = search.found();
        if let Some(first) = found.differing.filter(|_| !self.own.is_served) {
            let reader = replica.reader().clone();
            let has_records = run_blocking(move || has_records_from(&reader, first)).await;
            found.differing = has_records.then_some(first);
        }
        Ok(found)
    }

    /// The batches with this offset in the replica and in the store.
    async fn headers_at(
        &self,
        replica: &Partition,
        chain: &Chain,
        offset: Offset,
    ) -> Result<Option<(BatchHeader, BatchHeader)>, StoreError> {
        let reader = replica.reader().clone();
        let own = run_blocking(move || reader.batch_at(offset).ok().flatten()).await;
        let block = readable(self.objects.block_with(chain, offset).await)?;
        let stored = block.as_ref().and_then(|block| block.headers_from(offset).next());
        Ok(own.zip(stored))
    }

    async fn history_at(
        &self,
        replica: &Partition,
        chain: &Chain,
        offset: Offset,
    ) -> Result<HistoryComparison, StoreError> {
        let Some((own, stored)) = self.headers_at(replica, chain, offset).await? else {
            return Ok(HistoryComparison::Unknown);
        };
        // A restore turns the markers of the last commits into abort markers.
        let is_same_marker = own.attributes.is_control()
            && stored.attributes.is_control()
            && (own.producer, own.max_timestamp) == (stored.producer, stored.max_timestamp);
        // An erasure or a deletion may have thinned only one of the two.
        let may_be_same = (own.is_thinned() || stored.is_thinned())
            && (own.base_offset, own.last_offset_delta)
                == (stored.base_offset, stored.last_offset_delta)
            && (own.producer, own.leader_epoch) == (stored.producer, stored.leader_epoch);
        if may_be_same && own.record_count > 0 && stored.record_count == 0 {
            return Ok(HistoryComparison::Unknown);
        }
        let is_same_batch = may_be_same && own.base_timestamp == stored.base_timestamp;
        let crc = if is_same_marker || is_same_batch { stored.crc } else { own.crc };
        let checksum = (own.record_count > 0).then_some(crc);
        let own = Fingerprint { epoch: Some(own.leader_epoch.get()), checksum };
        let stored =
            Fingerprint { epoch: Some(stored.leader_epoch.get()), checksum: Some(stored.crc) };
        Ok(own.compare(stored))
    }
}

/// This cluster's records beyond the end of an adopted catalog. They stay, because a drill's
/// records cannot be told from real records that were not uploaded yet.
#[derive(Default)]
pub(crate) struct KeptRecords {
    /// The first such offset of each partition.
    pub(crate) starts: Vec<(TopicName, PartitionIndex, Offset)>,
    /// The partitions in which only other brokers may have such records.
    pub(crate) unchecked: Vec<(TopicName, PartitionIndex)>,
}

impl KeptRecords {
    /// Blocks on the disk.
    pub(crate) fn find(image: &Image, catalog: &Image, table: &PartitionTable) -> Self {
        let mut kept = Self::default();
        for (topic, entry) in image.partitions() {
            let is_tiered =
                topic.is_tiered() || catalog.topic(topic.id).is_some_and(|it| it.is_tiered());
            if !is_tiered {
                continue;
            }
            let topic_partition = TopicPartition::new(topic.id, entry.index);
            let head = catalog.tiering().head(topic_partition).unwrap_or(Head::at(Offset::ZERO));
            let stored_end = head.remote_end;
            // Without a leader, the logs still end where their brokers have reported.
            let is_covered = |broker: BrokerId| {
                entry.reported_end(broker).is_some_and(|(_, end)| end <= stored_end)
            };
            if entry.leader == BrokerId::NONE && entry.brokers().all(is_covered) {
                continue;
            }
            let Ok(replica) = table.get(topic_partition) else {
                kept.unchecked.push((topic.name.clone(), entry.index));
                continue;
            };
            let start = stored_end.max(replica.reader().local_start());
            if !replica.starts_over_under(&head) && has_records_from(replica.reader(), start) {
                kept.starts.push((topic.name.clone(), entry.index, start));
            } else if entry.replicas.len() > 1 && !entry.isr.contains(&table.me()) {
                kept.unchecked.push((topic.name.clone(), entry.index));
            }
        }
        kept
    }
}

/// Markers are no records: a restore appends them to abort the open transactions.
fn has_records_from(reader: &LogReader, mut offset: Offset) -> bool {
    while offset < reader.log_end() {
        match reader.batch_at(offset) {
            Ok(Some(batch)) if batch.record_count == 0 || batch.attributes.is_control() => {
                offset = batch.next_offset().max(offset.next());
            }
            _ => return true,
        }
    }
    false
}

/// Turns damage into `None`.
fn readable<T>(loaded: Result<T, RemoteError>) -> Result<Option<T>, StoreError> {
    match loaded {
        Err(RemoteError::Store(error)) => Err(error),
        loaded => Ok(loaded.ok()),
    }
}
