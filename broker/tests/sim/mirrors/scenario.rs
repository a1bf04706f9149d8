//! The topics, clients, operator and checks that a history with a mirror adds to the common
//! scenario.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{ControllerRequest, LEASE_MAX, NewTopic, OFFSETS_TOPIC};
use thalweg_groups::shard_of;
use thalweg_partition::Partition;
use thalweg_protocol::mirror::{
    EPOCHS_SKIPPED, MIRROR_END_EPOCH, MIRROR_FIRST_EPOCH, MIRROR_SOURCE,
};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicPartition};

use super::application::{NAMES, moved_consumer, transactional_producer};
use super::checks::{MirrorChecks, Sides, check_replica};
use super::copier::{copier, promoter};
use super::group::GroupChecks;
use super::link::{ClientLink, MigrationShared, Tasks};
use super::plan::{MigrationPlan, MirrorEnding, MirrorLayout};
use super::replay::visible;
use super::source::{SOURCE_EPOCH, SimulatedSource, SourceLog};
use crate::broker::Served;
use crate::client::ClientRole;
use crate::consumer::Consumer;
use crate::invariants::{CheckResult, Invariants, ensure};
use crate::machine::index_of;
use crate::messages::Node;
use crate::producer::Producer;
use crate::records::{COPIED_GROUP, RecordKind};
use crate::scenario::TOPIC;
use crate::topic::TopicPlan;
use crate::totals::{Occurrence, SimulationTotals};
use crate::trash::original;
use crate::world::{Event, World};

/// The shortest time with faults.
const SPAN_MIN: Duration = Duration::from_secs(4);

/// The operator's `--wait` during the faults. A fault of a disk happens only if something is
/// written.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The progress of the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The copiers follow the source until this time.
    Following(Duration),
    /// `promote` has waited since this time.
    Preparing(Duration),
    /// Our producers have started, and the request follows at this time.
    Promoting { due: Duration, is_forced: bool },
}

#[expect(clippy::struct_excessive_bools, reason = "independent facts about one history")]
pub struct Migration {
    plan: MigrationPlan,
    pub(super) layout: MirrorLayout,
    pub(super) shared: Rc<RefCell<MigrationShared>>,
    mirrors: Vec<MirrorChecks>,
    groups: Vec<GroupChecks>,
    /// The offset after the last record of the shard that was checked.
    shard_end: usize,
    /// The indexes of the clients that are copiers.
    copiers: Vec<usize>,
    stage: Stage,
    /// Whether an image has had the promotion. A recovery of the metadata may undo it.
    was_promoted: bool,
    /// The time at which all leaders knew of the promotion.
    complete_at: Option<Duration>,
    /// Whether a client has begun a transaction, which must end after the promotion.
    pub(super) has_transaction: bool,
    /// Whether the phase of faults is over.
    has_ended: bool,
    /// Whether the source and the operator take turns.
    is_acting: bool,
}

impl World {
    /// Creates the mirror. Unless there are shards, also creates a shard on the brokers of the
    /// mirror's first partition, or on the `keepers`.
    pub fn create_mirror(
        &mut self,
        (mut topic, topic_plan): (NewTopic, TopicPlan),
        plan: MigrationPlan,
        keepers: Option<Vec<BrokerId>>,
    ) -> CheckResult {
        self.history.log(Node::Broker(0), || format!("{plan:?}"));
        let first_epoch = (SOURCE_EPOCH.get() + EPOCHS_SKIPPED).to_string();
        let settings = [(MIRROR_SOURCE, "kafka".to_owned()), (MIRROR_FIRST_EPOCH, first_epoch)];
        topic.configs.extend(settings.map(|(name, value)| (name.to_owned(), value)));
        self.create_topic(topic, topic_plan.clone())?;
        let mirrors: Vec<_> =
            self.invariants.image().topic_named(TOPIC).unwrap().partition_ids().collect();
        for topic_partition in &mirrors {
            self.invariants.allow_gaps(*topic_partition);
        }
        let is_compacted = topic_plan.is_compacted;
        if self.invariants.image().topic_named(OFFSETS_TOPIC).is_none() {
            let first = self.invariants.image().partition(mirrors[0]).unwrap();
            let mut neighbours: Vec<_> = first.brokers().collect();
            neighbours.rotate_left(1);
            let shards = TopicPlan { segment_bytes: 8_000, is_compacted: true, ..topic_plan };
            self.add_topic(NewTopic {
                internal: true,
                partitions: None,
                replication_factor: None,
                replicas: vec![(PartitionIndex::new(0), keepers.unwrap_or(neighbours))],
                ..shards.request(OFFSETS_TOPIC)
            })?;
        }
        let shards = self.invariants.image().topic_named(OFFSETS_TOPIC).unwrap();
        let [shard, coordinator] = [COPIED_GROUP, NAMES.id]
            .map(|name| TopicPartition::new(shards.id, shard_of(name, shards.partitions.len())));
        self.migration = Some(Migration {
            plan,
            shared: Rc::new(RefCell::new(MigrationShared::new(SimulatedSource::new(
                mirrors.len(),
                is_compacted,
            )))),
            mirrors: mirrors.iter().map(|_| MirrorChecks::default()).collect(),
            groups: mirrors.iter().map(|_| GroupChecks::default()).collect(),
            layout: MirrorLayout { mirrors, shard, coordinator },
            shard_end: 0,
            copiers: Vec::new(),
            stage: Stage::Following(Duration::MAX),
            was_promoted: false,
            complete_at: None,
            has_transaction: false,
            has_ended: false,
            is_acting: false,
        });
        Ok(())
    }

    /// Creates the mirror of a seed, and returns its consumers.
    pub fn begin_mirror(&mut self, topic: TopicPlan) -> Result<Vec<ClientRole>, String> {
        let plan = MigrationPlan::new(self.theme, topic.is_compacted, &mut self.planner);
        self.create_mirror((topic.request(TOPIC), topic), plan, None)?;
        let mirrors = self.migration().layout.mirrors.iter();
        Ok(mirrors
            .map(|topic_partition| ClientRole::Consumer(Consumer::new(*topic_partition, None)))
            .collect())
    }

    pub(super) fn migration(&mut self) -> &mut Migration {
        self.migration.as_mut().unwrap()
    }

    pub(super) fn link(&mut self) -> Rc<ClientLink> {
        let rng = self.planner.fork();
        let Migration { layout, shared, .. } = self.migration();
        ClientLink::new(layout.clone(), Rc::clone(shared), rng)
    }

    /// Returns the index of the new client.
    pub(super) fn start_tasks(&mut self, tasks: Tasks) -> usize {
        self.start_clients(vec![ClientRole::Tasks(tasks)]);
        self.clients.len() - 1
    }

    pub(super) fn tasks(&mut self, client: usize) -> &mut Tasks {
        let ClientRole::Tasks(tasks) = &mut self.clients[client].role else {
            panic!("it has ended")
        };
        tasks
    }

    fn new_copier(&mut self) -> Tasks {
        let link = self.link();
        link.set_mishaps(self.migration().plan.mishaps_per_mille);
        copier(link)
    }

    /// Starts the source and the clients, and plans the promotion. Returns the earliest end of the
    /// faults.
    pub fn schedule_migration(&mut self) -> Duration {
        let span = self.plan.end().saturating_sub(self.now).max(SPAN_MIN);
        let due = self.now + span.mul_f64(0.3 + 0.7 * self.planner.f64());
        let plan = self.migration().plan;
        if plan.ending != MirrorEnding::Standby {
            self.migration().stage = Stage::Following(due);
        }
        // The source has a past, of which a part may be compacted or deleted.
        let shared = Rc::clone(&self.migration().shared);
        for _ in 0..self.planner.usize(..15) {
            shared.borrow_mut().source.act(plan.chances, self.now, &mut self.rng, &mut self.totals);
        }
        for _ in 0..2 {
            let copier = self.new_copier();
            let client = self.start_tasks(copier);
            self.migration().copiers.push(client);
        }
        let link = self.link();
        self.start_tasks(transactional_producer(link));
        if plan.moves_consumer {
            let link = self.link();
            let start = self.now + span.mul_f64(self.planner.f64());
            self.start_tasks(moved_consumer(link, Offset::ZERO, start));
        }
        let migration = self.migration();
        migration.has_transaction = true;
        migration.is_acting = true;
        self.add(self.now, Event::Migrate);
        self.now + span
    }

    /// One turn of the source, of the copiers' faults, and of the operator.
    pub fn migrate(&mut self) -> CheckResult {
        let migration = self.migration.as_ref().unwrap();
        if !migration.is_acting {
            return Ok(());
        }
        let chances = migration.plan.chances;
        let copiers = migration.copiers.clone();
        migration.shared.borrow_mut().source.act(
            chances,
            self.now,
            &mut self.rng,
            &mut self.totals,
        );
        let next = self.now + Duration::from_millis(self.rng.u64(10..250));
        self.add(next, Event::Migrate);
        for client in copiers {
            if self.rng.u32(..1_000) < chances.kill {
                let copier = self.new_copier();
                *self.tasks(client) = copier;
                self.totals.note(Occurrence::KilledCopier, 1);
            } else if self.rng.u32(..1_000) < chances.stall {
                let ms_max = self.rng.choice([1_000, 3_000, 12_000]).unwrap();
                let until = self.now + Duration::from_millis(self.rng.u64(..ms_max));
                self.tasks(client).stalled_until = until;
                self.totals.note(Occurrence::StalledCopier, 1);
            }
        }
        if self.is_mirror() { self.operate_mirror() } else { Ok(()) }
    }

    fn operate_mirror(&mut self) -> CheckResult {
        let now = self.now;
        let migration = self.migration.as_ref().unwrap();
        let Migration { stage, has_ended, .. } = *migration;
        let mut shared = migration.shared.borrow_mut();
        // A mirror that mixes two histories may have a transaction that never ends.
        let has_forked = shared.source.has_forked();
        let gives_up = match stage {
            Stage::Following(due) => {
                now >= due && migration.plan.ending == MirrorEnding::Failover
                    || has_ended && has_forked
            }
            Stage::Preparing(since) => now >= since + WAIT_MAX && (!has_ended || has_forked),
            Stage::Promoting { due, is_forced } => {
                drop(shared);
                return if now >= due { self.promote(is_forced) } else { Ok(()) };
            }
        };
        if shared.is_ready || gives_up || shared.stop.is_some() && self.rng.u8(..8) == 0 {
            let is_forced = !shared.is_ready;
            self.totals.note(Occurrence::Divergence, shared.stop.is_some().into());
            drop(shared);
            self.start_producers();
            let due = now + Duration::from_millis(self.rng.u64(..300));
            self.migration().stage = Stage::Promoting { due, is_forced };
        } else if matches!(stage, Stage::Following(due) if now >= due) {
            shared.source.is_stopped = true;
            drop(shared);
            let link = self.link();
            self.start_tasks(promoter(link));
            self.migration().stage = Stage::Preparing(now);
        }
        Ok(())
    }

    /// Each producer has an id that has written at the source.
    fn start_producers(&mut self) {
        let workload = self.topic.as_ref().unwrap().workload;
        for (topic_partition, id) in
            self.migration().layout.mirrors.clone().into_iter().zip([0, 10])
        {
            let mut producer = Producer::new(topic_partition, id, workload);
            producer.create_batch(self.now, &mut self.rng);
            if self.migration().has_ended {
                producer.until = self.now;
            }
            self.start_clients(vec![ClientRole::Producer(producer)]);
        }
    }

    /// Sends the request of `promote`. Without `--force`, first checks that nothing is lost.
    pub(super) fn promote(&mut self, is_forced: bool) -> CheckResult {
        let migration = self.migration.as_mut().unwrap();
        if !is_forced && !migration.was_promoted {
            migration.check_is_complete(&self.invariants)?;
        }
        let names = vec![TOPIC.to_owned()];
        let is_promoted = self.request(&ControllerRequest::PromoteTopics { names })?;
        let occurrence = if is_forced { Occurrence::Failover } else { Occurrence::Promotion };
        self.totals.note(occurrence, is_promoted.into());
        Ok(())
    }

    pub(super) fn is_mirror(&self) -> bool {
        original(self.invariants.image(), TOPIC).unwrap().is_mirror()
    }

    /// The replica that leads according to the controller's image.
    fn leader(&self, topic_partition: TopicPartition) -> Option<Arc<Partition>> {
        let entry =
            self.invariants.image().partition(topic_partition).filter(|it| it.leader.get() > 0)?;
        let replica = self.machines[index_of(entry.leader)].partition(topic_partition);
        replica.filter(|it| it.leads_in(entry.leader_epoch))
    }

    /// Lets the source delete records in place of our operator, until the promotion is complete.
    /// Returns whether it has.
    pub fn delete_at_source(&mut self) -> bool {
        let migration = self.migration.as_ref().filter(|it| it.mirrors[0].start_max.is_none());
        let Some(migration) = migration else { return false };
        migration.shared.borrow_mut().source.delete_any(&mut self.rng);
        true
    }

    /// Whether the checks of a mirror need all records of the partition, so that an operator must
    /// delete none.
    pub fn is_kept_for_mirror(&self, topic_partition: TopicPartition) -> bool {
        self.migration.as_ref().is_some_and(|Migration { layout, mirrors, .. }| {
            layout.shard == topic_partition
                || self.is_mirrored(topic_partition) && mirrors[0].start_max.is_none()
        })
    }

    /// Whether the partition has begun as a mirror.
    pub fn is_mirrored(&self, topic_partition: TopicPartition) -> bool {
        self.migration
            .as_ref()
            .is_some_and(|migration| migration.layout.mirrors.contains(&topic_partition))
    }

    /// The partitions that get records all the time. The shard of a mirror is idle after the
    /// promotion.
    pub fn written_partitions(&self) -> &[TopicPartition] {
        self.migration.as_ref().map_or(&self.partitions, |migration| &migration.layout.mirrors)
    }

    /// Returns what the broker has done for copiers since the last call, and tells the other checks
    /// of the deletions.
    pub fn take_served(&mut self, index: usize) -> Vec<Served> {
        let replicas = self.machines[index].process.as_mut().and_then(|it| it.replicas.as_mut());
        let served = replicas.map_or_default(|it| it.mirroring.take_served());
        for served in &served {
            match *served {
                Served::Deleted(topic_partition, log_start) => {
                    self.invariants.deleted(topic_partition, log_start);
                    self.excuse_deletion(topic_partition, log_start);
                }
                Served::Raising(topic_partition, log_start) => {
                    self.note_requested_start(topic_partition, log_start);
                }
                Served::Acknowledged(..) => {}
            }
        }
        served
    }

    /// Checks the newly committed records, and the broker on this machine after an event.
    pub fn check_migration(&mut self, index: usize, served: &[Served]) -> CheckResult {
        let Some(migration) = &self.migration else { return Ok(()) };
        let knows = |topic_partition: &TopicPartition| {
            self.leader(*topic_partition).is_some_and(|it| !it.is_mirror())
        };
        let is_complete = !self.is_mirror() && migration.layout.mirrors.iter().all(knows);
        let migration = self.migration.as_mut().unwrap();
        migration.complete_at = migration.complete_at.or(is_complete.then_some(self.now));
        // A deposed leader may still confirm a mirror until its lease ends.
        let is_fixed = migration.complete_at.is_some_and(|at| self.now > at + LEASE_MAX);
        migration.follow(&self.invariants, is_fixed, &mut self.totals)?;
        migration.follow_shard(&self.invariants, &mut self.totals)?;
        served.iter().try_for_each(|it| migration.check_served(*it, &self.invariants))?;
        for (topic_partition, checks) in migration.layout.mirrors.iter().zip(&migration.mirrors) {
            let observed = self.invariants.observed(index, *topic_partition);
            if let Some(log) =
                observed.filter(|it| it.leader_state.is_some() && it.damage.is_empty())
                && let Some(leader) = self.machines[index].partition(*topic_partition)
            {
                let checked = checks.check_leader(&leader, &log.records);
                checked.map_err(|wrong| format!("{leader}: {wrong}"))?;
            }
        }
        Ok(())
    }

    /// Ends the faults of the source and the copiers, and stops the source's clients.
    pub fn end_migration_faults(&mut self) {
        let Some(migration) = &mut self.migration else { return };
        migration.has_ended = true;
        migration.plan.chances = MigrationPlan::OF_SCRIPTS.chances;
        migration.shared.borrow_mut().source.is_stopped = true;
        if !std::mem::replace(&mut migration.is_acting, true) {
            self.add(self.now, Event::Migrate);
        }
        for client in &mut self.clients {
            if let ClientRole::Tasks(tasks) = &mut client.role {
                tasks.link.set_mishaps(0);
                tasks.stalled_until = Duration::ZERO;
            }
        }
    }

    /// Whether the mirror has the source's ends and log starts, and the offsets of its group.
    pub(super) fn has_caught_up(&self) -> bool {
        let Migration { shared, layout, mirrors, groups, .. } = self.migration.as_ref().unwrap();
        shared.borrow().source.logs.iter().enumerate().all(|(index, log)| {
            let leader = self.leader(layout.mirrors[index]);
            mirrors[index].copied_end() == log.end()
                && leader.is_some_and(|leader| leader.log_start().get() >= log.start)
                && groups[index].has(exact_position(log))
        })
    }

    /// Whether the mirror has caught up or is promoted, and no replica holds a reader back.
    pub fn has_migration_ended(&self) -> bool {
        let Some(migration) = &self.migration else { return true };
        let shared = migration.shared.borrow();
        let has_arrived = if self.is_mirror() {
            migration.stage == Stage::Following(Duration::MAX)
                && !shared.source.has_forked()
                && shared.source.logs.iter().all(|log| log.open().any_producer().is_none())
                && self.has_caught_up()
        } else {
            migration.complete_at.is_some()
                && migration.mirrors.iter().all(|checks| !checks.needs_seal)
                && (!migration.has_transaction || shared.committed_key.is_some())
        };
        let mut replicas = self.replicas_of_mirrors();
        has_arrived && replicas.all(|it| it.last_stable_offset() == it.reader().log_end())
    }

    fn replicas_of_mirrors(&self) -> impl Iterator<Item = Arc<Partition>> {
        let mirrors = self.migration.iter().flat_map(|migration| &migration.layout.mirrors);
        mirrors.flat_map(|topic_partition| {
            self.machines.iter().filter_map(|machine| machine.partition(*topic_partition))
        })
    }

    /// Reads all replicas with `read_committed`.
    pub fn judge_migration(&mut self) -> CheckResult {
        let Some(migration) = &self.migration else { return Ok(()) };
        let shared = migration.shared.borrow();
        for replica in self.replicas_of_mirrors() {
            let committed = self.invariants.committed(replica.topic_partition());
            let checked = check_replica(&replica, committed, shared.source.is_compacted);
            checked.map_err(|wrong| format!("{replica}: {wrong}"))?;
        }
        if let Some(key) = shared.committed_key {
            let records = visible(self.invariants.committed(migration.layout.mirrors[0]));
            let count = records.iter().filter(|it| it.job_key() == Some(key)).count();
            ensure(count == 1, || format!("our committed transaction is visible {count} times"))?;
            self.totals.note(Occurrence::TransactionAfterPromotion, 1);
        }
        drop(shared);
        self.totals.note(Occurrence::Standby, self.is_mirror().into());
        self.migration().is_acting = false;
        Ok(())
    }

    /// The state of the migration, for an error message.
    pub fn describe_migration(&self) -> String {
        let Some(Migration { shared, stage, mirrors, groups, .. }) = &self.migration else {
            return String::new();
        };
        let MigrationShared { source, stop, blocker, committed_key, .. } = &*shared.borrow();
        let logs =
            source.logs.iter().map(|it| (it.start..it.end(), it.histories.len(), it.position));
        let logs: Vec<_> = logs.collect();
        format!(
            "source {logs:?}; {stage:?}, {stop:?}, {blocker:?}, transaction {committed_key:?}\n{mirrors:?}\n{groups:?}\n"
        )
    }
}

/// The offset that the group must get in a mirror that has caught up.
fn exact_position(log: &SourceLog) -> Option<i64> {
    log.position.map(|position| position.min(log.end()))
}

impl Migration {
    /// Checks the mirrors' new records. From `is_fixed` on, no deletion at the source may reach
    /// them.
    fn follow(
        &mut self,
        invariants: &Invariants,
        is_fixed: bool,
        totals: &mut SimulationTotals,
    ) -> CheckResult {
        let configs = &original(invariants.image(), TOPIC).unwrap().configs;
        let end_epoch =
            configs.get(MIRROR_END_EPOCH).map(|it| LeaderEpoch::new(it.parse().unwrap()));
        self.was_promoted |= end_epoch.is_some();
        let mut shared = self.shared.borrow_mut();
        shared.occurred.drain(..).for_each(|occurrence| totals.note(occurrence, 1));
        let MigrationShared { source, stop, is_enlisted, .. } = &*shared;
        ensure(stop.is_none() || source.has_forked(), || {
            format!("a copier has stopped without a reason: {stop:?}")
        })?;
        ensure(!is_enlisted || self.was_promoted, || {
            "our transaction cannot end, because it has enlisted a mirror".to_owned()
        })?;
        for ((topic_partition, checks), log) in
            self.layout.mirrors.iter().zip(&mut self.mirrors).zip(&source.logs)
        {
            checks.start_max = checks.start_max.or(is_fixed.then_some(log.start_max));
            let sides = sides(source, log, invariants, *topic_partition);
            checks
                .follow(sides, end_epoch, totals)
                .map_err(|wrong| format!("{topic_partition}: {wrong}"))?;
        }
        Ok(())
    }

    fn follow_shard(
        &mut self,
        invariants: &Invariants,
        totals: &mut SimulationTotals,
    ) -> CheckResult {
        let shared = self.shared.borrow();
        let committed = invariants.committed(self.layout.shard);
        for record in &committed[std::mem::replace(&mut self.shard_end, committed.len())..] {
            let RecordKind::Offset { partition, offset, copy } = record.kind else { continue };
            let Some(commit) = copy.map(|index| &shared.commits[index]) else {
                self.groups[partition].consumer_committed(offset);
                totals.note(Occurrence::MovedConsumer, 1);
                continue;
            };
            totals.note(Occurrence::CopiedCommit, 1);
            let copied_end = self.mirrors[partition].copied_end();
            self.groups[partition].copier_committed(offset, commit, copied_end)?;
            let logs = self
                .layout
                .mirrors
                .iter()
                .map(|topic_partition| invariants.expected(*topic_partition).unwrap());
            let stable: Vec<_> =
                logs.zip(&self.mirrors).map(|(log, it)| it.stable_end(log)).collect();
            let has_output = commit.output.iter().zip(&stable).all(|(end, stable)| end <= stable);
            ensure(has_output || shared.source.has_forked(), || {
                format!(
                    "after a failover the group would skip input whose output is lost: {commit:?}, {stable:?}"
                )
            })?;
        }
        Ok(())
    }

    fn check_served(&self, served: Served, invariants: &Invariants) -> CheckResult {
        match served {
            Served::Acknowledged(topic_partition, end) => {
                let committed = i64::try_from(invariants.committed(topic_partition).len()).unwrap();
                ensure(end.get() <= committed, || {
                    format!(
                        "{topic_partition}: an append up to {end} is acknowledged before its commit"
                    )
                })
            }
            Served::Deleted(topic_partition, before) | Served::Raising(topic_partition, before) => {
                let index =
                    self.layout.mirrors.iter().position(|it| *it == topic_partition).unwrap();
                let log = &self.shared.borrow().source.logs[index];
                let checked = self.mirrors[index].check_deletion(before.get(), log);
                checked.map_err(|wrong| format!("{topic_partition}: {wrong}"))
            }
        }
    }

    fn check_is_complete(&mut self, invariants: &Invariants) -> CheckResult {
        let source = &self.shared.borrow().source;
        for (index, (topic_partition, log)) in
            self.layout.mirrors.iter().zip(&source.logs).enumerate()
        {
            self.mirrors[index].check_is_complete(sides(
                source,
                log,
                invariants,
                *topic_partition,
            ))?;
            self.groups[index].fix(exact_position(log).filter(|_| !source.has_forked()))?;
        }
        Ok(())
    }
}

fn sides<'a>(
    source: &SimulatedSource,
    log: &'a SourceLog,
    invariants: &'a Invariants,
    topic_partition: TopicPartition,
) -> Sides<'a> {
    Sides {
        source: log,
        mirror: invariants.expected(topic_partition).unwrap(),
        is_compacted: source.is_compacted,
    }
}
