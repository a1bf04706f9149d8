//! Carries out the [orders](thalweg_cluster::ErasureOrder) of erasure on this broker's replicas,
//! and confirms them.
//!
//! A *round* takes each replica with an order as far as it can go, and ends after one rewrite.
//! `eraser/check.rs` decides. Nothing is stored: after a restart the check begins again, and finds
//! the segments that still have named records.

mod check;

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use thalweg_cluster::request::ConfirmErasures;
use thalweg_cluster::{ErasedCopy, ErasureConfirmation, ErasureOrder, Image, MetadataHandle};
use thalweg_metrics::{ErasureMetrics, amount};
use thalweg_partition::{ExplainedWait, Partition, PartitionTable, Throttle};
use thalweg_protocol::erasure::{ErasedOffsets, ErasedRange};
use thalweg_protocol::native::ErasureWait;
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_runtime::{Clock, Monotonic, Outage};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::{BadRange, CompactionError, JournalMark, RepairError, Unerased};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use self::check::{CheckStage, CheckedOrder, ErasureCheck, OtherCopies};

/// The pause between two rounds, unless a segment was rewritten.
const INTERVAL: Duration = Duration::from_millis(250);

/// The pause after a failure, which may come at the end of a long rewrite.
const RETRY_AFTER: Duration = Duration::from_secs(5);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The number of bytes after which a rewrite consults the throttle again.
const UNSPENT_BYTES_MAX: u64 = 256 * 1024;

/// Gets the bytes that were read or written, and returns whether to go on.
type Pace<'a> = &'a mut dyn FnMut(u64) -> bool;

/// The result of a round.
#[derive(Debug, Default)]
pub struct ErasureRound {
    pub confirmations: Vec<ErasureConfirmation>,
    /// Whether the next round should follow at once.
    pub has_rewritten: bool,
}

/// A replica with an order.
struct OrderedReplica {
    /// A replica that is opened again gets a new check.
    partition: Weak<Partition>,
    check: ErasureCheck,
    retry_at: Monotonic,
}

pub struct Eraser {
    table: Arc<PartitionTable>,
    clock: Arc<dyn Clock>,
    metrics: Arc<ErasureMetrics>,
    replicas: BTreeMap<TopicPartition, OrderedReplica>,
}

impl Eraser {
    pub const fn new(
        table: Arc<PartitionTable>,
        clock: Arc<dyn Clock>,
        metrics: Arc<ErasureMetrics>,
    ) -> Self {
        Self { table, clock, metrics, replicas: BTreeMap::new() }
    }

    /// Runs rounds until the broker stops, at the rate of `throttle`. Blocks.
    pub fn run(
        mut self,
        metadata: &MetadataHandle,
        throttle: &Throttle,
        runtime: &Handle,
        stop: &CancellationToken,
    ) {
        let wait = |pause: Duration| {
            let sleep = async { tokio::time::sleep(pause).await };
            !stop.is_cancelled()
                && (pause.is_zero() || runtime.block_on(stop.run_until_cancelled(sleep)).is_some())
        };
        let clock = Arc::clone(&self.clock);
        let mut unspent = 0;
        let mut pace = |bytes: u64| {
            unspent += bytes;
            unspent < UNSPENT_BYTES_MAX
                || wait(throttle.spend(std::mem::take(&mut unspent), clock.now()))
        };
        let outage = Outage::default();
        let mut pause = Duration::ZERO;
        while wait(pause) {
            let image = metadata.image();
            throttle.set_unerased_bytes(self.unerased_bytes(&image));
            let ErasureRound { confirmations, has_rewritten } = self.round(&image, &mut pace);
            pause = if has_rewritten { Duration::ZERO } else { INTERVAL };
            if confirmations.is_empty() {
                continue;
            }
            let confirm = metadata.execute(ConfirmErasures { confirmations }, REQUEST_TIMEOUT);
            if let Some(Err(error)) = runtime.block_on(stop.run_until_cancelled(confirm)) {
                thalweg_runtime::warn_or_debug!(outage.failed(), %error, "cannot confirm erasures yet");
            } else {
                outage.end();
            }
        }
    }

    /// Blocks on the disks.
    pub fn round(&mut self, image: &Image, pace: Pace<'_>) -> ErasureRound {
        self.follow(image);
        let copy = ErasedCopy::Replica { broker: self.table.me() };
        let mut round = ErasureRound::default();
        for (topic_partition, order) in image.erasures().orders() {
            let (Some(entry), Ok(partition)) =
                (image.partition(topic_partition), self.table.get(topic_partition))
            else {
                continue;
            };
            let number = order.number;
            let partition_epoch = entry.partition_epoch;
            let mut replica = self.take(&partition, CheckedOrder { number, partition_epoch });
            let is_awaited = image.awaited_copies(topic_partition).contains(&copy);
            if is_awaited && self.clock.now() >= replica.retry_at {
                let mut attempt =
                    Attempt { eraser: self, image, order, partition: &partition, pace };
                let wait = attempt.advance(&mut replica).err();
                round.has_rewritten = matches!(wait, Some((ErasureWait::Rewriting, _)));
                if wait.is_none() {
                    let partition = topic_partition;
                    let confirmation =
                        ErasureConfirmation { partition, number, partition_epoch, copy };
                    round.confirmations.push(confirmation);
                }
                partition.erasure().set_replica_wait(wait);
            }
            self.replicas.insert(topic_partition, replica);
            if round.has_rewritten {
                break;
            }
        }
        round
    }

    /// The size of the segments that the checks have yet to search or to rewrite.
    fn unerased_bytes(&self, image: &Image) -> u64 {
        let copy = ErasedCopy::Replica { broker: self.table.me() };
        let mut bytes = 0;
        for (topic_partition, order) in image.erasures().orders() {
            let from = match self.replicas.get(&topic_partition).map(|it| it.check.stage()) {
                Some(CheckStage::Searching { from, .. }) => from,
                Some(CheckStage::Thinned { .. }) => continue,
                None => Offset::ZERO,
            };
            if let Ok(partition) = self.table.get(topic_partition)
                && image.awaited_copies(topic_partition).contains(&copy)
            {
                bytes += partition.reader().bytes_to_erase(&order.offsets, from);
            }
        }
        bytes
    }

    /// Forgets the orders that have ended, and shows the others.
    fn follow(&mut self, image: &Image) {
        let erasures = image.erasures();
        let ended = self.replicas.extract_if(.., |key, _| erasures.order(*key).is_none());
        for partition in ended.filter_map(|(_, replica)| replica.partition.upgrade()) {
            partition.reader().set_erased(None);
            partition.erasure().set_replica_wait(None);
        }
        for partition in erasures.partitions_with_gaps().filter_map(|it| self.table.get(it).ok()) {
            partition.erasure().note_gaps();
        }
        let now = self.clock.stamp();
        let ages_ms = erasures.orders().map(|(_, order)| now.since(order.ordered).max(0));
        let oldest = Duration::from_millis(ages_ms.max().unwrap_or(0).unsigned_abs());
        self.metrics.oldest_order.set(oldest.as_secs_f64());
        self.metrics.open_orders.set(amount(erasures.orders().len() as u64));
    }

    fn take(&mut self, partition: &Arc<Partition>, order: CheckedOrder) -> OrderedReplica {
        let known = self.replicas.remove(&partition.topic_partition());
        let partition = Arc::downgrade(partition);
        let mut replica =
            known.filter(|known| known.partition.ptr_eq(&partition)).unwrap_or(OrderedReplica {
                partition,
                check: ErasureCheck::new(order),
                retry_at: Monotonic::ZERO,
            });
        replica.check.follow(order);
        replica
    }
}

/// The work on one replica in one round.
struct Attempt<'a> {
    eraser: &'a Eraser,
    image: &'a Image,
    order: &'a ErasureOrder,
    partition: &'a Partition,
    pace: Pace<'a>,
}

impl Attempt<'_> {
    /// Succeeds if the replica may confirm.
    fn advance(&mut self, replica: &mut OrderedReplica) -> Result<(), ExplainedWait> {
        if self.partition.offline_reason().is_some() || self.partition.dir().is_offline() {
            return Err((ErasureWait::Offline, "the replica or its disk is offline".to_owned()));
        }
        let erased = erased_offsets(self.order);
        self.partition.reader().set_erased(Some(Arc::clone(&erased)));
        loop {
            let from = match replica.check.stage() {
                CheckStage::Searching { from, .. } => from,
                CheckStage::Thinned { mark } => return self.check_other_copies(mark),
            };
            let stepped = self.search(&mut replica.check, &erased, from);
            if let Err(violation) = replica.check.check_invariants() {
                return Err((ErasureWait::Failed, violation.to_string()));
            }
            if let Err((ErasureWait::Failed | ErasureWait::NoSpace, _)) = stepped {
                replica.retry_at = self.eraser.clock.now().plus(RETRY_AFTER);
            }
            stepped?;
        }
    }

    /// Takes the search to its next finding.
    fn search(
        &mut self,
        check: &mut ErasureCheck,
        erased: &ErasedOffsets,
        from: Offset,
    ) -> Result<(), ExplainedWait> {
        let partition = self.partition;
        let found = partition.reader().find_unerased(erased, from, self.pace);
        match found.map_err(|error| self.failed(&error.into()))? {
            Some(Unerased::Segment(base_offset)) => {
                check.found_segment(base_offset);
                Err(self.rewrite(base_offset))
            }
            Some(Unerased::Damage(range)) => {
                check.found_damage(range);
                Ok(())
            }
            None => {
                let mark = partition.dir().journal_mark(partition.topic_partition());
                check.reached_end(mark).map_or(Ok(()), |range| Err(self.wait_for_repair(range)))
            }
        }
    }

    fn rewrite(&mut self, base_offset: Offset) -> ExplainedWait {
        let partition = self.partition;
        let wait = (ErasureWait::Rewriting, format!("the segment at offset {base_offset}"));
        partition.erasure().set_replica_wait(Some(wait.clone()));
        match partition.erase(base_offset, self.pace) {
            Ok(records) => {
                self.eraser.metrics.rewritten_segments.increment(1);
                self.eraser.metrics.removed_records.increment(records);
                tracing::info!(%partition, %base_offset, records, "records erased from a segment");
                wait
            }
            Err(error) => self.failed(&error),
        }
    }

    fn wait_for_repair(&self, range: BadRange) -> ExplainedWait {
        let BadRange { from, next_good } = range;
        if next_good <= self.partition.reader().local_start()
            && let Err(error) = self.partition.reclaim()
        {
            // No replica repairs deleted records, so only a split of the segment removes them.
            return (ErasureWait::Failed, error.to_string());
        }
        let last = next_good.plus(-1);
        (ErasureWait::Damaged, format!("the offsets {from} to {last} are damaged"))
    }

    fn failed(&self, error: &RepairError) -> ExplainedWait {
        let partition = self.partition;
        let wait = match error {
            RepairError::Rewrite(error) if error.is_passing() => {
                return (ErasureWait::Unknown, error.to_string());
            }
            RepairError::NoSpace { .. } => ErasureWait::NoSpace,
            RepairError::Rewrite(CompactionError::Refused(_)) if partition.dir().is_full() => {
                ErasureWait::NoSpace
            }
            _ => ErasureWait::Failed,
        };
        self.eraser.metrics.failures.increment(1);
        let is_new = partition.is_new_fault("erasure", error);
        thalweg_runtime::warn_or_debug!(is_new, %partition, %error, "cannot erase records yet");
        (wait, error.to_string())
    }

    /// `mark` is that of the replica's own directory. The others get no new frames of it.
    fn check_other_copies(&self, mark: JournalMark) -> Result<(), ExplainedWait> {
        let Self { eraser, image, order, partition, .. } = *self;
        let topic_partition = partition.topic_partition();
        let mut has_other_folder = false;
        let mut has_old_frames = false;
        for directory in eraser.table.directories().iter().filter(|it| !it.dir().is_offline()) {
            let dir = directory.dir();
            let is_own = Arc::ptr_eq(dir, partition.dir());
            has_other_folder |= !is_own && dir.any_folder_of(topic_partition).is_some();
            let mark = if is_own { mark } else { dir.journal_mark(topic_partition) };
            has_old_frames |= !directory.erase_journal_below(mark);
        }
        let entry = image.partition(topic_partition);
        let is_tiered = image.topic(topic_partition.topic).is_some_and(|topic| topic.is_tiered());
        let copies = OtherCopies {
            is_in_sync: entry.is_some_and(|entry| entry.isr.contains(&eraser.table.me())),
            has_other_folder,
            has_old_frames,
            has_store_cache: is_tiered && partition.erasure().settled_store() < order.number,
        };
        if let Some(wait) = copies.wait() {
            return Err((wait, String::new()));
        }
        let found = partition.reader().find_old_file();
        let found = found.map_err(|error| (ErasureWait::Failed, error.to_string()))?;
        let found = found.or_else(|| partition.dir().deleted_folder_of(topic_partition));
        found.map_or(Ok(()), |path| Err((ErasureWait::OldFiles, path.display().to_string())))
    }
}

fn erased_offsets(order: &ErasureOrder) -> Arc<ErasedOffsets> {
    if planted(Defect::EraseInAnyEpoch) {
        let leader_epoch = LeaderEpoch::new(i32::MAX);
        let widen = |range| ErasedRange { leader_epoch, includes_earlier_epochs: true, ..range };
        return Arc::new(order.offsets.ranges().map(widen).collect());
    }
    Arc::clone(&order.offsets)
}
