//! The store, the topics and the last checks that a history with tiered topics adds to the common
//! scenario.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use futures_util::FutureExt;
use thalweg_cluster::{AttachOrder, CatalogName, ControllerRequest, Image, Topic, TopicChange};
use thalweg_protocol::{PartitionIndex, TopicPartition};
use thalweg_service::tiering::{TakeOvers, VERSIONS_KEPT, newest_catalog};
use thalweg_storage::object::{CATALOG_FOLDER, ObjectName, Thinning};
use thalweg_tiering::{ObjectRange, Objects, SimFaults, SimStore, Store};

use super::bucket::{SimulatedBucket, is_test_object};
use super::checks::Checks;
use super::objects::place_of;
use super::plan::{STOP_UPLOADS, Setting, StoreAccess, Timing, choose_settings};
use crate::client::ClientRole;
use crate::consumer::Consumer;
use crate::invariants::{CheckResult, ensure};
use crate::messages::Node;
use crate::mixed::OUTPUT;
use crate::producer::{Producer, Workload};
use crate::scenario::{RECOVERY_MAX, TOPIC};
use crate::themes::Theme;
use crate::topic::{TopicPlan, is_compacted};
use crate::totals::Occurrence;
use crate::trash::original;
use crate::world::World;

/// A tiered topic that an operator may delete while it gets records.
pub const PASSING_TOPIC: &str = "passing";

/// Room for a few trailers.
const TRAILER_BYTES_MAX: usize = 8 * 1024;

/// The interval between two checks of the whole store at the end of a history.
const LOOK_INTERVAL: Duration = Duration::from_millis(200);

pub struct TieringScenario {
    pub(super) bucket: SimulatedBucket,
    pub(super) checks: Checks,
    /// The partition of [`PASSING_TOPIC`] while it exists.
    passing: Option<TopicPartition>,
    /// The machines that have a wrong store, or no store.
    misconfigured: BTreeSet<usize>,
    /// The controller's outgoing messages are blocked until this time. The fault that loses the
    /// controller waits for it.
    pub(super) muted_until: Option<Duration>,
    /// Whether the phase of faults is over. No operation begins after that phase.
    pub(super) has_ended: bool,
}

/// The store that a broker is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Given {
    Right,
    /// An empty folder, as if the right one were not mounted.
    Wrong,
    Nothing,
}

/// The topics that are tiered, unless an operator has switched tiering off for a while.
pub(super) fn tiered_topics(image: &Image) -> impl Iterator<Item = &Topic> {
    let topics = [TOPIC, OUTPUT].into_iter().filter_map(|name| original(image, name));
    topics.map(|topic| &**topic).filter(|topic| !is_compacted(topic))
}

impl World {
    /// Gives all brokers the store. Call it before they start, or before they have a tiered topic.
    pub fn add_store(&mut self, store: SimStore, timing: Timing) {
        let bucket = SimulatedBucket::new(store);
        let checks = Checks::new(&bucket);
        let passing = None;
        let misconfigured = BTreeSet::new();
        self.tiering = Some(TieringScenario {
            bucket,
            checks,
            passing,
            misconfigured,
            muted_until: None,
            has_ended: false,
        });
        for index in 0..self.machines.len() {
            self.machines[index].tiering = Some(StoreAccess { timing, objects: None });
            self.give_store(index, Given::Right);
        }
    }

    /// Chooses the store and the timers of a seed.
    pub fn choose_store(&mut self, seed: u64) {
        self.add_store(SimStore::new(seed), Timing::new(&mut Rng::with_seed(!seed)));
    }

    pub(super) fn tiering_scenario(&mut self) -> &mut TieringScenario {
        self.tiering.as_mut().unwrap()
    }

    /// Changes the store of a broker. Its planners forget everything, as in a restart.
    pub(super) fn give_store(&mut self, index: usize, given: Given) {
        let store: Option<Arc<dyn Store>> = match given {
            Given::Right => Some(Arc::new(self.tiering_scenario().bucket.clone())),
            Given::Wrong => Some(Arc::new(SimStore::new(0))),
            Given::Nothing => None,
        };
        self.tiering_scenario().misconfigured.retain(|other| *other != index);
        self.tiering_scenario().misconfigured.extend((given != Given::Right).then_some(index));
        let machine = &mut self.machines[index];
        machine.tiering.as_mut().unwrap().objects =
            store.map(|store| Objects::new(store, TRAILER_BYTES_MAX));
        machine.process.iter_mut().for_each(|process| process.tiering = None);
        self.history.log(Node::Broker(index), || format!("store: {given:?}"));
    }

    /// Changes settings of the tiered topics. Returns whether that has changed the metadata.
    pub(super) fn configure(&mut self, settings: &[Setting]) -> Result<bool, String> {
        let edit = |(name, to): &Setting| ((*name).to_owned(), Some((*to).to_owned()).into());
        let change = |topic: &Topic| TopicChange {
            name: topic.name.to_string(),
            configs: settings.iter().map(edit).collect(),
            ..TopicChange::default()
        };
        let changes = tiered_topics(self.invariants.image()).map(change).collect();
        self.request(&ControllerRequest::AlterTopics { changes, validate_only: false })
    }

    /// Switches tiering on, and returns the clients that a history with tiered topics has besides
    /// `roles`.
    pub fn begin_tiering(&mut self, roles: &[ClientRole]) -> Result<Vec<ClientRole>, String> {
        // The checks of transactions need all records that no reader has got. A mirror has no
        // retention.
        let may_expire = self.transactions.is_none() && self.migration.is_none();
        let settings = choose_settings(may_expire, &mut self.planner);
        ensure(self.configure(&settings)?, || format!("vacuous: {settings:?} are refused"))?;
        let mut added = Vec::new();
        if !roles.iter().any(|role| matches!(role, ClientRole::Consumer(_))) {
            let partitions = tiered_topics(self.invariants.image()).flat_map(Topic::partition_ids);
            added.extend(
                partitions.map(|topic_partition| {
                    ClientRole::Consumer(Consumer::new(topic_partition, None))
                }),
            );
        }
        // A recovery may undo a deletion, but cannot bring back the records.
        if self.theme != Theme::Recoveries && self.planner.u8(..4) == 0 {
            added.push(self.create_passing_topic(&settings)?);
        }
        Ok(added)
    }

    /// Returns its producer.
    fn create_passing_topic(&mut self, settings: &[Setting]) -> Result<ClientRole, String> {
        let plan = TopicPlan { partitions: 1, is_compacted: false, ..self.topic.clone().unwrap() };
        let mut topic = plan.request(PASSING_TOPIC);
        topic.configs.extend(settings.iter().map(|(name, to)| ((*name).into(), (*to).into())));
        let topic_partition = self.add_topic(topic)?;
        self.tiering_scenario().passing = Some(topic_partition);
        let workload = Workload { pause_ms_max: 300, slow_after_records: 100, ..plan.workload };
        Ok(ClientRole::Producer(Producer::new(topic_partition, 0, workload)))
    }

    /// The keys and the bytes of the objects of the partition's head.
    pub fn objects_of(&self, partition: TopicPartition) -> Result<Vec<(String, Bytes)>, String> {
        let image = self.invariants.image();
        let scenario = self.tiering.as_ref().filter(|it| it.checks.is_owner(image));
        let Some((scenario, head)) = scenario.zip(image.tiering().head(partition)) else {
            return Ok(Vec::new());
        };
        let objects = scenario.checks.objects.list(partition, &head)?;
        let keys = objects.iter().map(|object| object.name.key(partition));
        Ok(keys
            .filter_map(|key| Some((key.clone(), scenario.bucket.store.object(&key)?)))
            .collect())
    }

    /// Checks the store, and the broker on this machine after an event.
    pub fn check_tiering(&mut self, index: usize) -> CheckResult {
        let Some(scenario) = &mut self.tiering else { return Ok(()) };
        let access = self.machines[index].tiering.as_ref();
        if let Some(objects) = access.and_then(|access| access.objects.as_ref()) {
            objects.check_invariants().map_err(|violation| violation.to_string())?;
        }
        scenario.checks.check((&self.machines, index), &mut self.invariants, &mut self.totals)?;
        let image = self.invariants.image();
        if let Some(deleted) =
            scenario.passing.take_if(|topic_partition| image.partition(*topic_partition).is_none())
        {
            self.forget_topic(deleted.topic);
        }
        Ok(())
    }

    /// The operator's regular work: attaches the store after a recovery, and resumes the uploads in
    /// the end. Meanwhile some requests that have timed out arrive.
    pub fn tend_store(&mut self) -> CheckResult {
        let Some(scenario) = &self.tiering else { return Ok(()) };
        let bucket = scenario.bucket.clone();
        let has_ended = scenario.has_ended;
        let image = Arc::clone(self.invariants.image());
        let claim = image.tiering().claim();
        let needs_store = !claim.awaiting.is_empty() || !scenario.checks.is_owner(&image);
        while (has_ended || self.rng.u8(..4) > 0) && bucket.apply_late() {
            self.totals.note(Occurrence::LateStoreRequest, 1);
            self.check_tiering(self.controller)?;
        }
        if needs_store && claim.take_over.is_none() && self.rng.bool() {
            self.attach(true)?;
        }
        if has_ended {
            self.skip_deleted();
            let mut settings = tiered_topics(&image).filter_map(|it| it.configs.get(STOP_UPLOADS));
            if settings.any(|it| it == "true") {
                self.configure(&[(STOP_UPLOADS, "false")])?;
            }
        }
        Ok(())
    }

    /// Deleted records may have become a lost range, at which a consumer stops until its operator
    /// moves it.
    fn skip_deleted(&mut self) {
        for client in &mut self.clients {
            if let ClientRole::Consumer(consumer) = &mut client.role
                && let Some(log) = self.invariants.expected(consumer.topic_partition)
                && place_of(consumer.offset) < log.deleted
            {
                consumer.disconnected();
                consumer.seek(log.deleted);
                // The operator has this offset from the current leader. A former leader may lack
                // it.
                if let Some(entry) = self.invariants.image().partition(consumer.topic_partition) {
                    client.leaders.learn_epoch(consumer.topic_partition, entry.leader_epoch);
                }
            }
        }
    }

    /// Does what `thalweg remote attach` does, unless the store fails.
    pub(super) fn attach(&mut self, take_over: bool) -> CheckResult {
        let bucket = self.tiering_scenario().bucket.clone();
        let read = async {
            let Some(name) = newest_catalog(&bucket).await.ok()? else { return Some(None) };
            Some(Some((name, bucket.get(&name.key(), ObjectRange::All).await.ok()?.bytes)))
        };
        let Some(newest) = read.now_or_never().unwrap() else { return Ok(()) };
        let image = Arc::clone(self.invariants.image());
        let is_foreign = !self.tiering_scenario().checks.is_owner(&image);
        let order = AttachOrder {
            ignore_catalog: newest.is_none() || self.tiering_scenario().checks.has_losses,
            newest,
            take_over,
            discard_local: true,
            ..AttachOrder::default()
        };
        if self.request(&ControllerRequest::AttachStore { order, validate_only: false })? {
            self.totals.note(Occurrence::Attachment, 1);
            self.totals.note(Occurrence::AdoptedCatalog, is_foreign.into());
        }
        Ok(())
    }

    /// Ends the operations and the faults of the store.
    pub fn end_tier_operations(&mut self) {
        let Some(scenario) = &mut self.tiering else { return };
        scenario.has_ended = true;
        scenario.bucket.set_faults(SimFaults::default());
        scenario.bucket.set_outage(None);
        let failed = scenario.bucket.store.counts().faults;
        self.totals.note(Occurrence::FailedStoreRequest, failed);
        for index in self.tiering_scenario().misconfigured.clone() {
            self.give_store(index, Given::Right);
        }
    }

    /// Waits until the newest catalog lists all records, and the store has nothing else.
    pub fn judge_tiering(&mut self) -> CheckResult {
        if self.tiering.is_none() {
            return Ok(());
        }
        self.tend_store()?;
        let end = self.now + RECOVERY_MAX;
        while let Err(wrong) = self.check_is_tidy() {
            ensure(self.now < end, || format!("{wrong}\n{}", self.describe()))?;
            let next = self.now + LOOK_INTERVAL;
            while self.now < next {
                self.step()?;
            }
        }
        self.tiering.as_mut().unwrap().checks.objects.check_outcomes(&self.invariants)
    }

    /// The keys of the catalogs that stay, and of the objects that take-overs have spared.
    fn kept_after_take_overs(&self) -> BTreeSet<String> {
        let TieringScenario { bucket, checks, .. } = self.tiering.as_ref().unwrap();
        let Some(newest) = &checks.newest else { return BTreeSet::new() };
        let take_overs =
            bucket.inspect(TakeOvers::read(&bucket.store, newest.label().name)).unwrap();
        let mut catalogs = Vec::new();
        let mut kept = BTreeSet::new();
        for key in bucket.store.keys() {
            match key.split('/').collect::<Vec<_>>()[..] {
                [CATALOG_FOLDER, name] => catalogs.extend(CatalogName::parse(name)),
                [topic, index, name] => {
                    let topic_partition = TopicPartition::new(
                        topic.parse().unwrap(),
                        PartitionIndex::new(index.parse().unwrap()),
                    );
                    if take_overs.spares(topic_partition, &ObjectName::parse(name).unwrap()) {
                        kept.insert(key);
                    }
                }
                _ => {}
            }
        }
        let newest = catalogs.iter().rev().take(VERSIONS_KEPT);
        let older = catalogs.iter().filter(|name| take_overs.keeps(**name));
        kept.extend(newest.chain(older).map(|name| name.key()));
        kept
    }

    fn check_is_tidy(&self) -> CheckResult {
        let TieringScenario { bucket, checks, .. } = self.tiering.as_ref().unwrap();
        let image = self.invariants.image();
        let mut needed = self.kept_after_take_overs();
        for topic_partition in image.tiered_topics().flat_map(|topic| topic.partition_ids()) {
            let head = image.tiering().head(topic_partition);
            let end = self.invariants.committed(topic_partition).len();
            let saved = head.filter(|head| place_of(head.saved_end) == end);
            let head = saved.ok_or_else(|| {
                format!("{topic_partition} ends at {end}, but has the head {head:?}")
            })?;
            // A take-over may spare deleted records.
            if checks.newest.as_ref().is_some_and(|newest| newest.label().name.era() == 0) {
                checks.objects.check_lacks(
                    topic_partition,
                    &head,
                    &Thinning::below(head.log_start),
                )?;
            }
            needed.extend(
                checks
                    .objects
                    .list(topic_partition, &head)?
                    .iter()
                    .map(|it| it.name.key(topic_partition)),
            );
        }
        let mut keys = bucket.store.keys().into_iter();
        let orphan = keys.find(|key| !needed.contains(key) && !is_test_object(key));
        orphan.map_or(Ok(()), |key| Err(format!("a needless object stays in the store: {key}")))
    }
}
