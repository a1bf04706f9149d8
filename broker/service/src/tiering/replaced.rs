//! Predicts which records on the disks an attachment of the store would cost. Changes nothing.
//!
//! An *attachment* continues the tiered topics from a *catalog*, the copy of their metadata in the
//! store, after a loss of metadata or in a new cluster. Each leader then aligns its log with the
//! store. Its records are *replaced* where the store has other records at the same offsets, and
//! *dropped* where the store should have them but does not. A partition's *head* has its log start
//! and the *remote end* of its uploads; its *chain* is the objects between the two. A *seam* marks
//! where an earlier attachment has continued the chain.
//!
//! Heads alone do not show these losses, so this broker's replica is compared with the objects. The
//! replicas of other brokers cannot be read here. Unless this replica is in sync, they count as
//! having all records that they may have, and as deleting them.

use std::ops::Range;
use std::sync::Arc;

use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::{BrokerId, Offset, PartitionIndex, TopicName, TopicPartition};
use thalweg_storage::object::Seams;
use thalweg_storage::{Head, LogReader};
use thalweg_tiering::{Cause, Chain, Objects, RemoteError, StoreError, is_loss_mark, object_sizes};
use tokio::time::Instant;

use super::block_checks::BlockCheck;
use super::hidden::{Continued, HiddenRange, Hiding};
use crate::base::run_blocking;
use crate::cluster::Image;
use crate::partition::{Partition, Table};

/// This cluster's copy of a partition that has objects after the attachment.
pub(crate) struct OwnCopy<'a> {
    continued: &'a Continued,
    chain: Chain,
    objects: Objects,
    /// The head before the attachment.
    head: Option<Head>,
    replica: Option<Arc<Partition>>,
    /// This cluster's records below it were deleted or have expired, so they cannot be compared.
    deleted_end: Offset,
    /// Whether the partition is open to clients. Consumers may then have passed any offset that it
    /// has used, with or without a record.
    is_served: bool,
    /// Whether `replica` is the only replica.
    is_sole: bool,
    /// Whether the next leader has the same committed records as `replica`.
    is_in_sync: bool,
    /// The check of the blocks whose records the next leader may delete on its disk.
    pub(crate) blocks: BlockCheck,
}

impl<'a> OwnCopy<'a> {
    pub(crate) fn of(
        continued: &'a Continued,
        image: &Image,
        table: &Table,
        objects: &Objects,
    ) -> Option<Self> {
        let replica = table.get(continued.at).ok();
        let entry = image.partition(continued.at)?;
        let is_sole = entry.replicas.len() == 1 && replica.is_some();
        let is_in_sync = is_sole || entry.isr.contains(&table.me());
        let head = image.tiering().head(continued.at);
        let objects = objects.uncached_view();
        let chain = continued.chain()?;
        let check = |offsets| BlockCheck::new(continued.at, chain.seams, offsets);
        let blocks = check(chain.log_start..chain.log_start);
        let is_served = !image.tiering().is_awaiting(continued.at.topic);
        let disk_start = continued.disk_start(image, table);
        // After an attachment that has left a gap, the head no longer shows the deletion.
        let has_gap = is_served && head.is_some_and(|head| head.remote_end < disk_start);
        // Local retention and `--without-remote` leave out only records that the store has.
        let deleted_end = if image.topic(continued.at.topic)?.is_tiered() && !has_gap {
            head.map_or(Offset::ZERO, |head| head.log_start)
        } else {
            disk_start
        };
        let mut copy = Self {
            continued,
            chain,
            objects,
            head,
            replica,
            deleted_end,
            is_served,
            is_sole,
            is_in_sync,
            blocks,
        };
        if !copy.keeps_records() {
            copy.blocks = check(copy.on_disks());
        }
        Some(copy)
    }

    fn keeps_records(&self) -> bool {
        let head = &self.continued.head;
        self.is_in_sync && self.replica.as_ref().is_some_and(|it| it.keeps_records_under(head))
    }

    pub(crate) async fn read_blocks(&mut self, deadline: Instant) -> Result<(), StoreError> {
        self.blocks.read_until(&self.objects, &self.chain, deadline).await
    }

    /// The offsets that the store lacks, and that the next leader may delete on its disk. Includes
    /// the damaged blocks that were read so far.
    pub(crate) async fn dropped(&self) -> Result<Vec<HiddenRange>, StoreError> {
        let held = match &self.replica {
            _ if self.keeps_records() => return Ok(Vec::new()),
            Some(replica) if self.is_sole => self.overlap(replica.reader()),
            _ => self.chain.log_start..self.chain.last.name.end,
        };
        if held.is_empty() {
            return Ok(Vec::new());
        }
        let mut lacking = match self.lacking(&Chain { log_start: held.start, ..self.chain }).await {
            Ok(lacking) => lacking,
            Err(RemoteError::Store(error)) if error.cause != Cause::NoCatalog => return Err(error),
            Err(_) => vec![held.clone()],
        };
        lacking.extend_from_slice(&self.blocks.damaged);
        let within =
            lacking.into_iter().map(|hole| hole.start.max(held.start)..hole.end.min(held.end));
        let dropped = within.filter_map(|offsets| self.continued.hides(offsets, Hiding::Dropped));
        Ok(dropped.collect())
    }

    /// The offsets of the chain that a disk may have, without those that local retention has
    /// deleted here.
    fn on_disks(&self) -> Range<Offset> {
        let remote_end = self.chain.last.name.end;
        let Some(replica) = &self.replica else { return self.chain.log_start..remote_end };
        let own = self.overlap(replica.reader());
        if self.is_in_sync { own } else { own.start..remote_end }
    }

    async fn lacking(&self, chain: &Chain) -> Result<Vec<Range<Offset>>, RemoteError> {
        let sizes = object_sizes(&**self.objects.store(), chain.partition).await?;
        let mut lacking = Vec::new();
        for object in self.objects.all_with_holes(chain).await? {
            let is_lacking = match sizes.get(&object.name) {
                Some(bytes) if !object.is_lost() => {
                    self.objects.has_wrong_size(chain, &object, *bytes).await?
                }
                _ => true,
            };
            lacking.extend(is_lacking.then_some(object.name.first..object.name.end));
        }
        for name in sizes.keys() {
            if is_loss_mark(name) && self.objects.confirms_loss(chain, name).await? {
                lacking.push(name.first..name.end);
            }
        }
        Ok(lacking)
    }

    /// The offsets at which an adopted catalog may replace records. `planned` is the controller's
    /// estimate from the heads.
    pub(crate) async fn replaced(
        &self,
        planned: Option<Range<Offset>>,
    ) -> Result<Option<Range<Offset>>, StoreError> {
        let ranges = [self.replaced_on_disks(planned).await?, self.replaced_and_deleted().await?];
        let ranges = ranges.into_iter().flatten();
        Ok(ranges.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end)))
    }

    /// Consumers may have read records that were deleted since. Their offsets count as
    /// replaced, unless both histories provably share them.
    async fn replaced_and_deleted(&self) -> Result<Option<Range<Offset>>, StoreError> {
        // A deletion raises the remote end, but not the saved end.
        let saved_end = self.head.map_or(Offset::ZERO, |head| head.saved_end);
        let shared_end = self.fork().map_or(saved_end, |fork| fork.min(saved_end));
        let mut start = shared_end.max(self.chain.log_start);
        if start < self.deleted_end {
            let equal_end = self.equal_end(self.first_difference().await?).await?;
            let proven_end = self.shared_end().await?.max(equal_end);
            start = start.max(proven_end.unwrap_or(start));
        }
        Ok((start < self.deleted_end).then_some(start..self.deleted_end))
    }

    async fn replaced_on_disks(
        &self,
        planned: Option<Range<Offset>>,
    ) -> Result<Option<Range<Offset>>, StoreError> {
        let own_last = self.head.and_then(|head| head.last);
        if own_last == Some(self.chain.last) {
            return Ok(planned);
        }
        let estimate = planned.as_ref().map(|offsets| offsets.start);
        let is_abandoned = own_last.is_some_and(|last| !self.chain.seams.admit(&last.name));
        // The offset from which records may differ although this broker cannot compare them.
        let mut unproven = match self.shared_end().await? {
            Some(_) if self.is_sole => None,
            Some(shared_end) => estimate.or(self.fork()).map(|start| start.max(shared_end)),
            None => estimate.or(self.fork().filter(|_| is_abandoned || !self.is_sole)),
        };
        let differing = self.first_difference().await?;
        // Groups are moved back to the start, so a wide estimate would repeat valid records.
        if unproven.is_some() {
            unproven = unproven.max(self.equal_end(differing).await?);
        }
        let start = differing.into_iter().chain(unproven).min();
        let end = planned.map_or(self.chain.last.name.end, |offsets| offsets.end);
        Ok(start.map(|start| start..end).filter(|offsets| !offsets.is_empty()))
    }

    /// Whether a comparison proves that the store has another record at `offset` than the leader.
    pub(crate) async fn is_replaced_at(&self, offset: Offset) -> Result<bool, StoreError> {
        let Some(replica) = self.replica.as_ref().filter(|_| self.is_in_sync) else {
            return Ok(false);
        };
        let is_comparable = self.overlap(replica.reader()).contains(&offset);
        Ok(is_comparable && self.contradicts_at(replica, offset).await? == Some(true))
    }

    /// Whether [`conflict`](Self::conflict) can compare the records of the next leader.
    pub(crate) const fn can_find_conflict(&self) -> bool {
        self.is_in_sync && self.replica.is_some()
    }

    /// The offsets at which the next leader would keep other records than the store has. A leader
    /// compares only epochs, which two drills or two copies of a disk may share.
    pub(crate) async fn conflict(&self) -> Result<Option<HiddenRange>, StoreError> {
        if !self.keeps_records() {
            return Ok(None);
        }
        let Some(start) = self.first_difference().await? else { return Ok(None) };
        Ok(self.continued.hides(start..self.chain.last.name.end, Hiding::Abandoned))
    }

    /// The end of this cluster's objects, if the catalog continues all of them.
    async fn shared_end(&self) -> Result<Option<Offset>, StoreError> {
        let Some(last) = self.head.and_then(|head| head.last) else {
            return Ok(Some(Offset::ZERO));
        };
        let offset = last.name.end.plus(-1);
        if !self.chain.contains(offset) {
            return Ok(None);
        }
        let trailer = readable(self.objects.find(&self.chain, offset).await)?;
        Ok(trailer.filter(|trailer| trailer.object.name == last.name).map(|_| last.name.end))
    }

    /// The first offset after an attachment that only one of the two histories has.
    fn fork(&self) -> Option<Offset> {
        let both = [self.head.map_or(Seams::NONE, |head| head.seams), self.chain.seams];
        let all = both.iter().flat_map(Seams::all);
        let unshared =
            all.filter(|seam| !both.iter().all(|seams| seams.all().any(|it| it == *seam)));
        unshared.map(|seam| seam.end).min()
    }

    /// The offset from which the replica has other records than the store. Two histories never
    /// meet again, so equal last batches prove that there is no such offset.
    async fn first_difference(&self) -> Result<Option<Offset>, StoreError> {
        let Some(replica) = &self.replica else { return Ok(None) };
        let overlap = self.overlap(replica.reader());
        let mut equal_end = overlap.start;
        let mut first = overlap.end.plus(-1);
        if overlap.is_empty() || !self.differs_at(replica, first).await? {
            return Ok(None);
        }
        while equal_end < first {
            let middle = equal_end.plus((first.get() - equal_end.get()) / 2);
            if self.differs_at(replica, middle).await? {
                first = middle;
            } else {
                equal_end = middle.next();
            }
        }
        if self.is_served {
            return Ok(Some(first));
        }
        let reader = replica.reader().clone();
        Ok(run_blocking(move || has_records_from(&reader, first)).await.then_some(first))
    }

    /// The offset below which a comparison proves that the next leader has the store's records.
    async fn equal_end(&self, differing: Option<Offset>) -> Result<Option<Offset>, StoreError> {
        let Some(replica) = self.replica.as_ref().filter(|_| self.is_in_sync) else {
            return Ok(None);
        };
        let overlap = self.overlap(replica.reader());
        let end = differing.unwrap_or(overlap.end);
        let is_equal =
            overlap.start < end && self.contradicts_at(replica, end.plus(-1)).await? == Some(false);
        Ok(is_equal.then_some(end))
    }

    /// Batches that cannot be compared differ, unless the replica keeps its records anyway.
    async fn differs_at(&self, replica: &Partition, offset: Offset) -> Result<bool, StoreError> {
        let compared = self.contradicts_at(replica, offset).await?;
        Ok(compared.unwrap_or_else(|| !replica.keeps_records_under(&self.continued.head)))
    }

    /// `None` if the batches cannot be compared.
    async fn contradicts_at(
        &self,
        replica: &Partition,
        offset: Offset,
    ) -> Result<Option<bool>, StoreError> {
        let reader = replica.reader().clone();
        let own = run_blocking(move || reader.batch_at(offset).ok().flatten()).await;
        let block = readable(self.objects.block_with(&self.chain, offset).await)?;
        let stored = block.as_ref().and_then(|block| block.headers_from(offset).next());
        Ok(own.zip(stored).map(|(own, stored)| contradicts(&own, &stored)))
    }

    /// The offsets that both the disk and the chain have.
    fn overlap(&self, reader: &LogReader) -> Range<Offset> {
        let start = reader.local_start().max(self.chain.log_start);
        start..reader.log_end().min(self.chain.last.name.end)
    }
}

/// This cluster's records beyond the end of an adopted catalog. They stay, because a drill's
/// records cannot be told from real records that were not uploaded yet.
#[derive(Default)]
pub(crate) struct KeptRecords {
    /// The first such offset of each partition.
    pub(crate) starts: Vec<(TopicName, PartitionIndex, Offset)>,
    /// The number of partitions in which only other brokers may have such records.
    pub(crate) unchecked: usize,
}

impl KeptRecords {
    /// Blocks on the disk.
    pub(crate) fn find(image: &Image, catalog: &Image, table: &Table) -> Self {
        let mut kept = Self::default();
        for (topic, entry) in image.partitions() {
            let is_tiered =
                topic.is_tiered() || catalog.topic(topic.id).is_some_and(|it| it.is_tiered());
            if !is_tiered {
                continue;
            }
            let at = TopicPartition::new(topic.id, entry.index);
            let head = catalog.tiering().head(at).unwrap_or(Head::at(Offset::ZERO));
            let stored_end = head.remote_end;
            // Without a leader, the logs still end where their brokers have reported.
            let is_covered = |broker: BrokerId| {
                entry.reported_end(broker).is_some_and(|(_, end)| end <= stored_end)
            };
            if entry.leader == BrokerId::NONE && entry.brokers().all(is_covered) {
                continue;
            }
            let Ok(replica) = table.get(at) else {
                kept.unchecked += 1;
                continue;
            };
            let start = stored_end.max(replica.reader().local_start());
            if !replica.starts_over_under(&head) && has_records_from(replica.reader(), start) {
                kept.starts.push((topic.name.clone(), entry.index, start));
            } else if entry.replicas.len() > 1 && !entry.isr.contains(&table.me()) {
                kept.unchecked += 1;
            }
        }
        kept
    }
}

/// A start from an older copy of a disk uses its epochs again, so the checksums count, too.
fn contradicts(own: &BatchHeader, stored: &BatchHeader) -> bool {
    own.leader_epoch != stored.leader_epoch || (own.record_count > 0 && own.crc != stored.crc)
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
