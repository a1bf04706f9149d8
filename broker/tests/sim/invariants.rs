//! The invariants that are checked after every step.
//!
//! - Log start <= high watermark <= log end; a leader's high watermark never falls within its
//!   epoch; each epoch has one leader.
//! - A log start rises only by a command, or by retention in true time (`clocks`).
//! - Below the high watermark every replica holds the same records.
//! - An acknowledged record is committed exactly once and keeps its offset.
//! - Every replica that the controller could elect now holds every committed record; in a `synced`
//!   topic, on its disk. A replica on a damaged disk cannot be elected while it is recovering.
//! - In a `synced` topic such a replica also knows the last committed batch of each producer, so it
//!   accepts the next one.
//! - Only a damaged disk has damaged ranges. Their records count as present until the repair, after
//!   which the whole log is compared again.
//! - No election loses records that were committed while the topic was `synced`, even if it is
//!   `replicated` by then.
//! - Nothing is committed while fewer than `min.insync.replicas` are in sync.
//! - Compaction keeps the last record of each key, and a deleted key stays deleted.
//! - The record read at an offset never changes, and a consumer gets no error for an offset that
//!   exists. A follower returns only committed records, and never reports an offset as out of
//!   range.
//! - Each broker's metadata is a prefix of the controller's, and lacks nothing older than a second
//!   while the broker may serve reads that must be current.
//! - A leader refuses writes with `acks=1` once another broker has led for a second.
//!
//! Exception: records of `replicated` topics above the start offset of an uncleanly elected
//! leader's epoch: they are lost, and no replica may return them any more.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{EntryId, Image, LEASE_MAX, MetadataIndex};
use thalweg_partition::{Partition, ReplicaDurability};
use thalweg_protocol::{LeaderEpoch, Offset, Sequence, TopicPartition};
use thalweg_runtime::Monotonic;

use crate::broker::Process;
use crate::clocks::TrueAges;
use crate::consumer::Consumer;
use crate::expected_log::ExpectedLog;
use crate::machine::{Machine, broker_of, index_of};
use crate::messages::Address;
use crate::moves::FoundFolders;
use crate::observed_log::{LeaderState, ObservedLog};
use crate::quorum::BROKERS_MAX;
use crate::records::{Record, records_of};
use crate::topic::is_synced;

/// The violated invariant as text.
pub type CheckResult = Result<(), String>;

pub fn ensure(holds: bool, wrong: impl FnOnce() -> String) -> CheckResult {
    if holds { Ok(()) } else { Err(wrong()) }
}

#[derive(Debug, Default)]
pub struct Invariants {
    pub ages: TrueAges,
    expected: BTreeMap<TopicPartition, ExpectedLog>,
    /// By machine.
    observed: [BTreeMap<TopicPartition, ObservedLog>; BROKERS_MAX],
    entries: BTreeMap<MetadataIndex, EntryId>,
    /// The controller's latest image.
    image: Arc<Image>,
    /// The last image before the latest recovery of the cluster.
    before_recovery: Arc<Image>,
    /// When the controller had applied each entry.
    applied: Vec<(Duration, MetadataIndex)>,
    /// For each partition and epoch, the machine that led and since when.
    led: BTreeMap<(TopicPartition, LeaderEpoch), (usize, Duration)>,
    /// By machine.
    found: BTreeMap<usize, FoundFolders>,
    /// The image, and whether each machine was damaged, at the last check of the electable
    /// replicas.
    electable_in: (Arc<Image>, [bool; BROKERS_MAX]),
}

impl Invariants {
    /// The controller's latest image.
    pub const fn image(&self) -> &Arc<Image> {
        &self.image
    }

    /// Checks the broker on this machine after an event.
    pub fn check(&mut self, machines: &mut [Machine], index: usize, now: Duration) -> CheckResult {
        self.ages.observe(&machines[index], now);
        let time_of_process = machines[index].time_of_process(now);
        let is_damaged = machines[index].is_damaged;
        let damaged_replicas = machines[index].damaged_replicas.clone();
        let Some(process) = &mut machines[index].process else { return Ok(()) };
        self.check_metadata(process, now)?;
        self.check_lease(process, now, time_of_process)?;
        let acknowledged =
            process.replicas.as_mut().map(|replicas| replicas.serving.take_acknowledged());
        let led_shards = process.replicas.as_mut().map(|it| it.renew_led_shards(&self.image));
        if let Some(replicas) = &process.replicas {
            let is_gone = |topic_partition: &TopicPartition, _: &mut ObservedLog| {
                replicas.table.get(*topic_partition).is_err()
            };
            for (topic_partition, observed) in self.observed[index].extract_if(.., is_gone) {
                // A leader may commit records and give up its replica in one step.
                let theirs = acknowledged
                    .iter()
                    .flatten()
                    .filter(|it| it.topic_partition == topic_partition);
                let batch_ends = theirs.map(|it| end_of(&it.batch, it.base_offset));
                // No producer gets an acknowledgement for the records of a shard.
                let shard = led_shards
                    .iter()
                    .flatten()
                    .find(|shard| shard.topic_partition() == topic_partition);
                let shard_end = shard.map(|it| usize::try_from(it.high_watermark().get()).unwrap());
                let end = batch_ends.chain(shard_end).max().unwrap_or(0);
                let records = &observed.records[..end.min(observed.records.len())];
                self.expected.entry(topic_partition).or_default().commit(records)?;
            }
            let image = process.core.image();
            let is_applied = replicas.has_applied(&image);
            for partition in replicas.table.online() {
                self.check_replica(index, process.address, &partition, (&image, is_applied))
                    .and_then(|()| {
                        self.check_replaced(index, process, &partition, (now, time_of_process))
                    })
                    .and_then(|()| {
                        let is_excused =
                            is_damaged || damaged_replicas.contains(&partition.topic_partition());
                        ensure(is_excused || !partition.is_damaged(), || {
                            format!("an intact disk has the damage {:?}", partition.damage())
                        })
                    })
                    .map_err(|wrong| format!("{} on broker {}: {wrong}", partition, index + 1))?;
            }
        }
        for acknowledged in acknowledged.into_iter().flatten() {
            let expected = self.expected.entry(acknowledged.topic_partition).or_default();
            if expected.may_lose && machines[index].has_failed() {
                // The disk failed right after the commit, perhaps with the only copy: there is
                // nothing to compare with.
                continue;
            }
            expected.acknowledge(&acknowledged.batch, acknowledged.base_offset)?;
        }
        self.check_electable(machines, index)
    }

    fn check_metadata(&mut self, process: &mut Process, now: Duration) -> CheckResult {
        for entry in process.take_committed() {
            let known = *self.entries.entry(entry.index).or_insert(entry);
            ensure(known == entry, || format!("metadata entry {} has changed", entry.index))?;
        }
        let image = process.core.image();
        if (image.recovery(), image.index()) > (self.image.recovery(), self.image.index()) {
            if image.recovery() > self.image.recovery() {
                self.before_recovery = Arc::clone(&self.image);
            }
            self.applied.push((now, image.index()));
            self.image = image;
        }
        let last = process.core.last();
        if let Some(failure) = &process.membership.failure {
            return Err(format!("{:?} would stop: {failure}", process.address));
        }
        let known = self.entries.get(&last.index);
        ensure(last == EntryId::NONE || known == Some(&last), || {
            format!(
                "{:?} holds a metadata entry {last:?}, the controller {known:?}",
                process.address
            )
        })
    }

    /// Checks that the broker has all metadata older than a second, if it may serve reads that must
    /// be current.
    fn check_lease(
        &self,
        process: &Process,
        now: Duration,
        time_of_process: Monotonic,
    ) -> CheckResult {
        let old = self.applied.partition_point(|(at, _)| *at + LEASE_MAX <= now);
        let Some((_, needed)) = old.checked_sub(1).map(|place| self.applied[place]) else {
            return Ok(());
        };
        let last = process.core.last().index;
        ensure(last >= needed || !process.has_current_metadata(time_of_process), || {
            format!(
                "{:?} may serve current reads with the metadata up to {last}, and lacks {needed}",
                process.address
            )
        })
    }

    /// Checks that a leader refuses writes with `acks=1` if another broker has led a later epoch
    /// for a second.
    fn check_replaced(
        &mut self,
        index: usize,
        process: &Process,
        partition: &Partition,
        (now, time_of_process): (Duration, Monotonic),
    ) -> CheckResult {
        let (topic_partition, Some((epoch, _))) =
            (partition.topic_partition(), partition.electable_followers())
        else {
            return Ok(());
        };
        self.led.entry((topic_partition, epoch)).or_insert((index, now));
        if self.image.partition(topic_partition).is_some_and(|entry| entry.unclean_epoch > epoch) {
            // A leader watches only its electable followers. An unclean election gives up its
            // further records.
            return Ok(());
        }
        let mut later = self
            .led
            .range((topic_partition, epoch)..)
            .take_while(|((other, _), _)| *other == topic_partition);
        let next = later.find(|(_, (leader, since))| *leader != index && *since + LEASE_MAX <= now);
        ensure(next.is_none() || !process.may_write_alone(topic_partition, time_of_process), || {
            format!("accepts writes with acks=1 in epoch {epoch}, long after {next:?}")
        })
    }

    fn check_replica(
        &mut self,
        index: usize,
        address: Address,
        partition: &Arc<Partition>,
        (image, is_applied): (&Image, bool),
    ) -> CheckResult {
        let topic_partition = partition.topic_partition();
        self.fill_damage(index, partition);
        let expected = self.expected.entry(topic_partition).or_default();
        let observed = self.observed[index].entry(topic_partition).or_default();
        if observed.start != address.start {
            observed.restart(address.start);
        }
        let log_start = partition.reader().local_start();
        let log_end = partition.reader().log_end();
        let high_watermark = partition.high_watermark();
        ensure(log_start <= high_watermark && high_watermark <= log_end, || {
            format!("the high watermark {high_watermark} is outside the log {log_start}..{log_end}")
        })?;
        if partition.settings().tiering.is_some() || partition.head().is_some() {
            expected.released = i64::MAX;
        }
        ensure(expected.may_have_gaps || log_start.get() <= expected.released, || {
            format!("the records below {log_start} are deleted without a command or retention")
        })?;
        observed.follow_log(partition, &expected.erased)?;
        let entry =
            image.partition(topic_partition).filter(|entry| entry.leader == broker_of(index));
        let entry = entry.filter(|entry| partition.leads_in(entry.leader_epoch));
        if let Some(entry) = entry {
            // An uncleanly elected leader may have failed before it led. Then the next leader
            // reveals the loss.
            expected.start_uncleanly(entry.unclean_epoch, &observed.records)?;
        }
        let committed = usize::try_from(high_watermark.get()).unwrap();
        ensure(committed <= observed.counted_end, || {
            format!(
                "the high watermark is {committed}, but its own records count as replicated only below {}",
                observed.counted_end
            )
        })?;
        let lost_start = expected.lost_start(&observed.records, entry.map(|it| it.leader_epoch));
        let committed = committed.min(observed.records.len()).min(lost_start);
        expected.commit(&observed.records[..committed])?;
        let is_replicated = partition.durability() == ReplicaDurability::Replicated;
        let was_replicated = std::mem::replace(&mut observed.was_replicated, is_replicated);
        expected.note_durability(entry.is_some(), !is_replicated && !was_replicated);
        observed.compare(&expected.committed);
        ensure(observed.matching >= committed, || {
            let ours = observed.records[observed.matching];
            let known = expected.committed.get(observed.matching);
            format!(
                "holds {ours:?} below its high watermark {committed}, but {known:?} is committed there"
            )
        })?;
        // A mirror copies the gaps of its source. A later leader may have replaced an uncommitted
        // gap with records.
        let gaps_end = if expected.may_have_gaps { committed } else { usize::MAX };
        observed.check_gaps(&expected.committed, gaps_end)?;
        // A leader keeps the former minimum until it has applied the image.
        let had_min_isr = !is_applied && observed.leader_state.is_some_and(|it| it.has_min_isr);
        let minimum =
            || image.topic(topic_partition.topic).map_or(usize::MAX, |it| it.insync_replicas_min());
        let leader_state = entry.map(|entry| LeaderState {
            epoch: entry.leader_epoch,
            high_watermark,
            has_min_isr: had_min_isr || entry.isr.len() >= minimum(),
        });
        if let Some(leader_state) = &leader_state {
            let leader = *expected.leaders.entry(leader_state.epoch).or_insert(address);
            ensure(leader == address, || {
                format!("epoch {} is also led by {leader:?}", leader_state.epoch)
            })?;
            observed.check_leader(leader_state)?;
        }
        observed.leader_state = leader_state;
        Ok(())
    }

    /// A damaged leader may commit records that it cannot read. Takes these records from another
    /// replica that has them intact in the same epoch; without such a replica the commit fails.
    fn fill_damage(&mut self, index: usize, partition: &Partition) {
        let topic_partition = partition.topic_partition();
        for offset in partition.damage().iter().flat_map(|it| it.from.get()..it.next_good.get()) {
            let epoch = partition.reader().epoch_at(Offset::new(offset));
            let offset = usize::try_from(offset).unwrap();
            if offset < self.committed(topic_partition).len() {
                continue;
            }
            let others = self.observed.iter().enumerate().filter(|(other, _)| *other != index);
            let mut copies =
                others.filter_map(|(_, logs)| *logs.get(&topic_partition)?.records.get(offset)?);
            let copy = copies.find(|record| Some(record.epoch) == epoch);
            let ours = self.observed[index].get_mut(&topic_partition);
            if let Some(record) = ours.and_then(|log| log.records.get_mut(offset)) {
                *record = copy;
            }
        }
    }

    /// Checks every replica that could be elected now: alive, unfenced, and in the ISR or eligible.
    /// Only the machine `acted` can have changed since the last check, so the others are checked
    /// only if the demands on them have changed.
    fn check_electable(&mut self, machines: &[Machine], acted: usize) -> CheckResult {
        let mut has_failed = [None; BROKERS_MAX];
        let damaged = std::array::from_fn(|it| machines.get(it).is_some_and(Machine::has_damage));
        let before = std::mem::replace(&mut self.electable_in, (Arc::clone(&self.image), damaged));
        let is_same_cluster = Arc::ptr_eq(&before.0, &self.image) && before.1 == damaged;
        for (topic_partition, expected) in &mut self.expected {
            let has_same_demands = !expected.take_has_changed() && is_same_cluster;
            let Some(entry) = self.image.partition(*topic_partition) else { continue };
            if entry.unclean_epoch > expected.last_unclean() {
                // The loss is known only when the elected leader takes over.
                continue;
            }
            // The winner of a recovery may have the earlier records only in memory, while the
            // controller awaits its sync. Any later commit needs that sync.
            let is_recovered = entry.awaits_sync
                && self.before_recovery.partition(*topic_partition).is_some_and(|before| {
                    expected.committed.last().is_none_or(|last| last.epoch <= before.leader_epoch)
                });
            let electable = entry.isr.iter().chain(&entry.eligible);
            for broker in electable.filter(|it| !has_same_demands || index_of(**it) == acted) {
                let Some(known) = self.image.broker(*broker).filter(|it| !it.fenced) else {
                    continue;
                };
                let index = index_of(*broker);
                // The controller replaces a leader with a failed disk after the next heartbeat.
                let is_alive = machines[index].process.is_some()
                    && machines[index].incarnation() == known.incarnation
                    && !*has_failed[index].get_or_insert_with(|| machines[index].has_failed());
                if !is_alive
                    || machines[index].may_be_damaged(*topic_partition)
                        && entry.recovering.contains(broker)
                {
                    continue;
                }
                let mut none = ObservedLog::default();
                let observed = self.observed[index].get_mut(topic_partition).unwrap_or(&mut none);
                observed.compare(&expected.committed);
                // This broker may not know yet that the topic is `replicated`.
                let may_be_unsynced = expected.may_lose || is_recovered;
                let counted_end = if may_be_unsynced { usize::MAX } else { observed.counted_end };
                let matching = observed.matching.min(counted_end);
                ensure(matching >= expected.committed.len(), || {
                    format!(
                        "{topic_partition}: broker {broker} may be elected (ISR {:?}, eligible {:?}, epoch {}) and holds the first {matching} of {} committed records, of which {} were acknowledged",
                        entry.isr,
                        entry.eligible,
                        entry.leader_epoch,
                        expected.committed.len(),
                        expected.acknowledged
                    )
                })?;
                // In a topic that may lose records, producers must handle unknown sequences anyway.
                if index == acted && !expected.may_lose && observed.damage.is_empty() {
                    check_producers(&machines[index], *topic_partition, expected)?;
                }
            }
        }
        Ok(())
    }

    /// Checks the records that a consumer has read, or the error that it got.
    pub fn check_consumer(&self, consumer: &mut Consumer) -> CheckResult {
        let offset = consumer.offset;
        let refused = consumer.refused.take();
        let Some(expected) = self.expected.get(&consumer.topic_partition) else { return Ok(()) };
        if refused.is_some() && offset.get() < i64::try_from(expected.deleted).unwrap() {
            consumer.seek(expected.deleted);
        } else if refused.is_some()
            && let Some(start) = expected.last_loss()
        {
            consumer.seek(start.min(usize::try_from(offset.get()).unwrap()));
        } else if let Some(code) = refused {
            return Err(format!("a consumer at offset {offset} got the error: {code}"));
        }
        for record in consumer.take_read() {
            let record_offset = usize::try_from(record.offset).unwrap();
            let committed = expected.committed.get(record_offset);
            ensure(committed == Some(&record) || expected.is_lost(record_offset, &record), || {
                format!("a consumer read {record:?}, but {committed:?} is committed there")
            })?;
        }
        Ok(())
    }

    /// Notes the folders that a broker finds at its start.
    pub fn started(&mut self, machine: &Machine) {
        let last_epoch = |topic_partition, log: &ObservedLog| {
            let led = self
                .led
                .iter()
                .filter(|((it, _), (by, _))| (*it, *by) == (topic_partition, machine.index));
            let last = log.records.iter().flatten().next_back()?.epoch;
            Some((topic_partition, led.map(|((_, epoch), _)| *epoch).fold(last, LeaderEpoch::max)))
        };
        let logs = self.observed[machine.index].iter();
        let logs =
            logs.filter_map(|(topic_partition, log)| last_epoch(*topic_partition, log)).collect();
        self.found.entry(machine.index).or_default().started(machine, logs);
    }

    /// Checks the deletions of folders that the broker has found at its start, and returns their
    /// number.
    pub fn check_folders(&mut self, machine: &Machine) -> Result<u64, String> {
        self.found.entry(machine.index).or_default().check(machine)
    }

    /// These logs were compacted.
    pub fn rewritten(&mut self, index: usize, partitions: &[TopicPartition]) {
        for topic_partition in partitions {
            self.observed[index].entry(*topic_partition).or_default().reread();
        }
    }

    /// Forgets the metadata entries after `last`, which were lost with the controller.
    pub fn metadata_lost(&mut self, last: MetadataIndex) {
        self.entries.split_off(&last.next());
        self.applied.retain(|(_, index)| *index <= last);
    }

    /// Records below this offset were deleted on purpose.
    pub fn deleted(&mut self, topic_partition: TopicPartition, below: Offset) {
        let expected = self.expected.entry(topic_partition).or_default();
        expected.released = expected.released.max(below.get());
        expected.deleted = expected.deleted.max(usize::try_from(below.get()).unwrap());
    }

    /// An order may name these records, so replicas may lack them.
    pub fn may_be_erased(&mut self, topic_partition: TopicPartition, records: &[Record]) {
        let erased = &mut self.expected.entry(topic_partition).or_default().erased;
        erased.extend(records.iter().map(|record| ((record.offset, record.epoch), *record)));
    }

    /// A leader may start over at this offset, without knowing the producers of the earlier
    /// records.
    pub fn forget_producers(&mut self, topic_partition: TopicPartition, below: Offset) {
        self.expected
            .entry(topic_partition)
            .or_default()
            .forget_producers(usize::try_from(below.get()).unwrap());
    }

    /// The partition is a mirror, whose own checks judge the offsets without a record.
    pub fn allow_gaps(&mut self, topic_partition: TopicPartition) {
        self.expected.entry(topic_partition).or_default().may_have_gaps = true;
    }

    /// Another cluster has committed these records.
    pub fn inherit(&mut self, topic_partition: TopicPartition, records: &[Record]) {
        let records: Vec<_> = records.iter().copied().map(Some).collect();
        self.expected.entry(topic_partition).or_default().commit(&records).unwrap();
    }

    /// `None` until a replica of the partition was checked.
    pub fn expected(&self, topic_partition: TopicPartition) -> Option<&ExpectedLog> {
        self.expected.get(&topic_partition)
    }

    /// The committed records of the partition.
    pub fn committed(&self, topic_partition: TopicPartition) -> &[Record] {
        self.expected.get(&topic_partition).map_or(&[], |expected| &expected.committed)
    }

    /// The records of the partition's replica on this machine, as of the last check.
    pub fn observed(&self, index: usize, topic_partition: TopicPartition) -> Option<&ObservedLog> {
        self.observed[index].get(&topic_partition)
    }

    /// The number of leader epochs in which a replica led.
    pub fn epochs(&self) -> usize {
        self.expected.values().map(|expected| expected.leaders.len()).sum()
    }

    /// Whether every replica is in sync and holds exactly the committed records. In a `synced`
    /// topic the leader must also have reported that they are synced.
    pub fn is_settled(&mut self, image: &Image, topic_partition: TopicPartition) -> bool {
        let committed =
            self.expected.get(&topic_partition).map_or(&[][..], |expected| &expected.committed);
        let Some(entry) = image.partition(topic_partition) else { return false };
        entry.isr.len() == entry.replicas.len()
            && !(entry.awaits_sync
                && image.topic(topic_partition.topic).is_some_and(|topic| is_synced(topic)))
            && entry.brokers().all(|broker| {
                let observed = self.observed[index_of(broker)].get_mut(&topic_partition);
                observed.is_some_and(|observed| {
                    observed.compare(committed);
                    (observed.matching, observed.records.len())
                        == (committed.len(), committed.len())
                        && observed.damage.is_empty()
                })
            })
    }
}

/// The offset after a produced batch; 0 if its acknowledgement names no offset.
fn end_of(batch: &bytes::Bytes, base_offset: Option<Offset>) -> usize {
    base_offset.map_or(0, |base| usize::try_from(base.get()).unwrap() + records_of(batch).count())
}

/// Checks that a replica that could be elected knows the last batch of each producer; as the leader
/// it would otherwise refuse the next one.
fn check_producers(
    machine: &Machine,
    topic_partition: TopicPartition,
    expected: &ExpectedLog,
) -> CheckResult {
    let Some(partition) = machine.partition(topic_partition) else { return Ok(()) };
    for (producer, committed) in &expected.sequences {
        let known = partition.last_sequence(*producer).map(Sequence::get);
        ensure(known >= Some(*committed), || {
            format!(
                "{topic_partition}: broker {} may be elected and knows sequence {known:?} of producer {producer}, but {committed} is committed",
                machine.index + 1
            )
        })?;
    }
    Ok(())
}
