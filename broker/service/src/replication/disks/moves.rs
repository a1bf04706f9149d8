//! Takes the orders and drains of operators, and knows the progress of the moves between disks.
//!
//! An *order* names the disk on which a replica is to lie. That disk stores the order until the
//! replica is there, so it survives a restart. The methods may wait for a disk.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_cluster::{DiskUsage, Image, MetadataHandle};
use thalweg_partition::{Partition, PartitionTable};
use thalweg_protocol::{DirectoryId, PartitionIndex, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::MutexExt;
use thalweg_storage::LogDir;
use thalweg_units::readable_size;
use tokio::sync::Notify;

use super::balancer::{DiskMoveReason, order_percent, sum_once};
use super::measure::{local_disks, orders, why_held};
use super::refusal::DiskMoveRefusal;
use crate::replication::usage::disk_usage;

/// The pause after a failed move, before the same replica is copied again.
const RETRY_AFTER: Duration = Duration::from_mins(1);

/// A move that runs, or an order that waits.
#[derive(Clone, Debug)]
pub struct DiskMoveProgress {
    pub partition: TopicPartition,
    pub from: Arc<LogDir>,
    pub to: Arc<LogDir>,
    pub reason: DiskMoveReason,
    pub total_bytes: u64,
    pub remaining_bytes: u64,
    /// The number of offsets that remain to be copied.
    pub remaining_offsets: i64,
    /// Why it does not advance, unless it only waits for its turn.
    pub waits_for: Option<String>,
}

/// A directory that is being drained, or is empty after its drain.
#[derive(Clone, Debug)]
pub struct DiskDrain {
    pub dir: Arc<LogDir>,
    pub replicas: usize,
    pub bytes: u64,
    pub waits_for: Option<String>,
}

/// The state that requests share with the mover's thread.
#[derive(Debug)]
pub struct DiskMoves {
    pub(super) table: Arc<PartitionTable>,
    pub(super) metadata: MetadataHandle,
    /// Allows one change of the orders and drains at a time.
    changing: Mutex<()>,
    pub(super) changed: Notify,
    running: Mutex<Option<DiskMoveProgress>>,
    /// The recent failure of each replica that has had one, with its time.
    failures: Mutex<BTreeMap<TopicPartition, (Monotonic, String)>>,
}

/// Orders and drains.
impl DiskMoves {
    pub fn new(table: Arc<PartitionTable>, metadata: MetadataHandle) -> Self {
        Self {
            table,
            metadata,
            changing: Mutex::default(),
            changed: Notify::new(),
            running: Mutex::default(),
            failures: Mutex::default(),
        }
    }

    /// The log directory with this path.
    pub fn directory(&self, path: &str) -> Result<&Arc<LogDir>, DiskMoveRefusal> {
        // Kafka's tools insist on absolute paths.
        let is_named = |own: &Path| {
            own == Path::new(path) || std::path::absolute(own).is_ok_and(|it| it == Path::new(path))
        };
        self.dirs().find(|dir| is_named(dir.path())).ok_or_else(|| {
            let known: Vec<_> = self.dirs().map(|dir| shown(dir)).collect();
            let broker = self.table.me();
            DiskMoveRefusal::UnknownFolder { broker, path: path.into(), known: known.join(", ") }
        })
    }

    /// The replica of this broker with that name.
    pub fn replica(
        &self,
        topic: &str,
        partition: PartitionIndex,
    ) -> Result<TopicPartition, DiskMoveRefusal> {
        let image = self.metadata.image();
        let broker = self.table.me();
        let known = image.topic_named(topic).filter(|it| it.partition(partition).is_some());
        let topic = topic.to_owned();
        let Some(known) = known else {
            return Err(DiskMoveRefusal::UnknownPartition { topic, partition });
        };
        let replica = TopicPartition::new(known.id, partition);
        let directory = self.directory_of(&image, replica);
        directory.map(|_| replica).ok_or(DiskMoveRefusal::NoReplica { broker, topic, partition })
    }

    /// Orders replicas into `target`, instead of any earlier target. For a replica that is there
    /// already, this ends its move.
    pub fn order(
        &self,
        replicas: &[TopicPartition],
        target: &Arc<LogDir>,
    ) -> Result<(), DiskMoveRefusal> {
        // With one directory every replica is there already, and no thread would remove the order.
        if replicas.is_empty() || self.dirs().count() == 1 {
            return Ok(());
        }
        let _one_at_a_time = self.changing.locked();
        let named: BTreeSet<_> = replicas.iter().copied().collect();
        let mut incoming = named.clone();
        incoming.extend(target.incoming());
        self.check_takes(target, &named, &incoming)?;
        for other in self.dirs().filter(|dir| !Arc::ptr_eq(dir, target) && !dir.is_offline()) {
            keep_orders(other, |partition| !named.contains(&partition))?;
        }
        target.set_incoming(&Vec::from_iter(incoming)).map_err(unusable)?;
        let ordered = self.table.directories().iter().filter(|it| Arc::ptr_eq(it.dir(), target));
        ordered.for_each(|directory| directory.set_unconfirmed(false));
        self.failures.locked().retain(|partition, _| !named.contains(partition));
        self.changed.notify_one();
        Ok(())
    }

    /// Checks that `target` can take the `named` replicas, with all others that are `incoming`.
    fn check_takes(
        &self,
        target: &LogDir,
        named: &BTreeSet<TopicPartition>,
        incoming: &BTreeSet<TopicPartition>,
    ) -> Result<(), DiskMoveRefusal> {
        let image = self.metadata.image();
        let is_elsewhere = |partition: &&TopicPartition| {
            self.directory_of(&image, **partition) != Some(target.directory_id())
        };
        if !named.iter().any(|partition| is_elsewhere(&partition)) {
            return Ok(());
        }
        if let Some(refusal) = target.refusal() {
            return Err(unusable(refusal));
        }
        let path = shown(target);
        if target.is_draining() {
            return Err(DiskMoveRefusal::Draining { broker: self.table.me(), path });
        }
        let running = self.running().filter(|it| it.to.directory_id() == target.directory_id());
        let copied = running.map_or(0, |it| it.total_bytes.saturating_sub(it.remaining_bytes));
        let arriving = incoming.iter().filter(is_elsewhere);
        let (within, across): (Vec<_>, Vec<_>) = arriving
            .filter_map(|partition| self.table.get(*partition).ok())
            .partition(|replica| replica.dir().disk_id() == target.disk_id());
        let size = |replica: &Arc<Partition>| replica.reader().bytes_on_disk();
        // Each move within a file system frees its space before the next move begins.
        let largest = within.iter().map(size).max().unwrap_or(0);
        let needed = (largest + across.iter().map(size).sum::<u64>()).saturating_sub(copied);
        let percent = order_percent(across.iter().all(|it| it.dir().is_full()), across.is_empty());
        let room = disk_usage(&self.table, target).map_or(0, |usage| usage.room_below(percent));
        if needed > room {
            let [needed, room] = [needed, room].map(readable_size);
            return Err(DiskMoveRefusal::NoSpace { path, needed, room, percent });
        }
        Ok(())
    }

    /// Begins or ends the drain of `dir`. A drain also cancels the orders into it.
    pub fn set_draining(&self, dir: &Arc<LogDir>, drains: bool) -> Result<(), DiskMoveRefusal> {
        let _one_at_a_time = self.changing.locked();
        if drains && !dir.is_draining() {
            self.check_drain(dir)?;
            keep_orders(dir, |_| false)?;
        }
        dir.set_draining(drains).map_err(|error| unusable(format!("{}: {error}", shown(dir))))?;
        self.changed.notify_one();
        Ok(())
    }

    fn check_drain(&self, dir: &Arc<LogDir>) -> Result<(), DiskMoveRefusal> {
        let broker = self.table.me();
        let path = shown(dir);
        let is_first = self.dirs().next().is_some_and(|first| Arc::ptr_eq(first, dir));
        if is_first {
            return Err(DiskMoveRefusal::HasMetadata { broker, path });
        }
        let mut others = local_disks(&self.table, &self.metadata.image(), |_| false);
        others.retain(|disk| disk.usage.directory != dir.directory_id());
        let replicas = self.table.held_by(dir.directory_id());
        let sizes = replicas.iter().map(|replica| replica.reader().bytes_on_disk());
        let can_stay = others.iter().any(|it| it.file_system == dir.disk_id() && !it.is_draining);
        let needed = if can_stay { sizes.max().unwrap_or(0) } else { sizes.sum() };
        let room = sum_once(&others, |disk| disk.room_below(DiskUsage::FULL_PERCENT));
        let room = u64::try_from(room).unwrap_or(u64::MAX);
        if needed > room {
            let [needed, room] = [needed, room].map(readable_size);
            return Err(DiskMoveRefusal::NoRoom { broker, path, needed, room });
        }
        Ok(())
    }

    /// Removes the orders that are carried out, whose replicas are gone, or whose directory is
    /// draining. Call it while no move runs, because an order to stay must outlast a move that can
    /// no longer be stopped.
    pub(super) fn remove_finished_orders(&self) {
        let _one_at_a_time = self.changing.locked();
        let image = self.metadata.image();
        for dir in self.dirs().filter(|dir| !dir.is_offline()) {
            let may_arrive = |id| id != dir.directory_id() && !dir.is_draining();
            // After a failure, the next call tries again.
            drop(keep_orders(dir, |it| self.directory_of(&image, it).is_some_and(may_arrive)));
        }
    }
}

/// Progress.
impl DiskMoves {
    /// The running move first, and then the orders that wait.
    pub fn moves(&self) -> Vec<DiskMoveProgress> {
        // The orders first: an order outlasts its move, so no move is missed between the two.
        let mut orders = orders(&self.table);
        let running = self.running();
        if let Some(running) = &running {
            orders.remove(&running.partition);
        }
        let image = self.metadata.image();
        let targets = self.dirs().filter(|dir| orders.values().any(|id| *id == dir.directory_id()));
        let usages: Vec<_> = targets.filter_map(|dir| disk_usage(&self.table, dir)).collect();
        let waiting = |(partition, to): (TopicPartition, DirectoryId)| {
            let from =
                self.dir(self.directory_of(&image, partition).filter(|from| *from != to)?)?;
            let usage = usages.iter().find(|usage| usage.directory == to);
            let to = self.dir(to)?;
            let offsets = self.table.get(partition).map_or(0, |replica| {
                replica.reader().log_end().since(replica.reader().local_start())
            });
            let total_bytes = self.size_of(partition);
            let percent = order_percent(from.is_full(), from.disk_id() == to.disk_id());
            let lacks_space = usage.is_none_or(|usage| usage.room_below(percent) < total_bytes);
            let no_space = lacks_space.then(|| format!("{} has no space for it", shown(to)));
            Some(DiskMoveProgress {
                partition,
                from: Arc::clone(from),
                to: Arc::clone(to),
                reason: DiskMoveReason::Order,
                total_bytes,
                remaining_bytes: total_bytes,
                remaining_offsets: offsets,
                waits_for: self.why_waiting(&image, partition).or(no_space),
            })
        };
        running.into_iter().chain(orders.into_iter().filter_map(waiting)).collect()
    }

    pub fn drains(&self) -> Vec<DiskDrain> {
        self.dirs().filter(|dir| dir.is_draining()).map(|dir| self.drain_of(dir)).collect()
    }

    fn drain_of(&self, dir: &Arc<LogDir>) -> DiskDrain {
        let image = self.metadata.image();
        let all = image.partitions().map(|(topic, it)| TopicPartition::new(topic.id, it.index));
        let mut left: BTreeSet<_> =
            all.filter(|it| self.directory_of(&image, *it) == Some(dir.directory_id())).collect();
        // A replica counts until its log is open on the other disk, and a copy may still arrive.
        let running = self.running();
        let involves =
            |it: &&DiskMoveProgress| Arc::ptr_eq(&it.from, dir) || Arc::ptr_eq(&it.to, dir);
        left.extend(running.iter().filter(involves).map(|running| running.partition));
        let disks = local_disks(&self.table, &image, |_| false);
        let room = disks.iter().filter_map(|it| it.room_below(DiskUsage::FULL_PERCENT)).max();
        let why_waiting = |partition: &TopicPartition| {
            let no_room = (room < Some(self.size_of(*partition)))
                .then(|| "no other folder can take it, and stay at or below 85 %".to_owned());
            let reason = self.why_waiting(&image, *partition).or(no_room)?;
            let topic = image.topic(partition.topic)?.public_name();
            Some(format!("{topic}:{}: {reason}", partition.partition))
        };
        let is_idle = |partition: &&TopicPartition| {
            running.as_ref().is_none_or(|running| running.partition != **partition)
        };
        DiskDrain {
            dir: Arc::clone(dir),
            replicas: left.len(),
            bytes: left.iter().map(|partition| self.size_of(*partition)).sum(),
            waits_for: left.iter().filter(is_idle).find_map(why_waiting),
        }
    }

    fn why_waiting(&self, image: &Image, partition: TopicPartition) -> Option<String> {
        let held = match self.table.get(partition) {
            Ok(replica) => why_held(image, self.table.me(), &replica),
            Err(_) => Some("its log is offline"),
        };
        let failure = || Some(self.failures.locked().get(&partition)?.1.clone());
        held.map(str::to_owned).or_else(failure)
    }

    fn running(&self) -> Option<DiskMoveProgress> {
        self.running.locked().clone()
    }

    pub(super) fn set_running(&self, running: Option<DiskMoveProgress>) {
        *self.running.locked() = running;
    }

    pub(super) fn note_failure(&self, partition: TopicPartition, reason: String, now: Monotonic) {
        self.failures.locked().insert(partition, (now, reason));
    }

    /// The replicas whose moves have just failed. Forgets the older failures.
    pub(super) fn recently_failed(&self, now: Monotonic) -> BTreeSet<TopicPartition> {
        let mut failures = self.failures.locked();
        failures.retain(|_, (time, _)| now.since(*time) < RETRY_AFTER);
        failures.keys().copied().collect()
    }

    pub(super) fn dirs(&self) -> impl Iterator<Item = &Arc<LogDir>> {
        self.table.directories().iter().map(|directory| directory.dir())
    }

    fn dir(&self, id: DirectoryId) -> Option<&Arc<LogDir>> {
        self.dirs().find(|dir| dir.directory_id() == id)
    }

    /// The committed directory of this broker's replica.
    fn directory_of(&self, image: &Image, partition: TopicPartition) -> Option<DirectoryId> {
        let replica = image.partition(partition)?.replica(self.table.me())?;
        Some(replica.directory).filter(|id| *id != DirectoryId::NONE)
    }

    fn size_of(&self, partition: TopicPartition) -> u64 {
        self.table.get(partition).map_or(0, |replica| replica.reader().bytes_on_disk())
    }
}

fn keep_orders(
    dir: &LogDir,
    keeps: impl Fn(TopicPartition) -> bool,
) -> Result<(), DiskMoveRefusal> {
    let mut incoming = dir.incoming();
    incoming.retain(|partition| keeps(*partition));
    dir.set_incoming(&incoming).map_err(unusable)
}

fn unusable(error: impl std::fmt::Display) -> DiskMoveRefusal {
    DiskMoveRefusal::Unusable(error.to_string())
}

fn shown(dir: &LogDir) -> String {
    dir.path().display().to_string()
}
