//! Checks the heads, the newest catalog and the replicas against each other after every step.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_cluster::{Catalog, Image, Ownership};
use thalweg_partition::Partition;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use thalweg_service::tiering::newest_catalog;
use thalweg_storage::Head;

use super::bucket::SimulatedBucket;
use super::objects::{StoredObjects, place_of};
use crate::clocks::TrueAges;
use crate::invariants::{CheckResult, Invariants, ensure};
use crate::machine::{Machine, broker_of};
use crate::records::Record;
use crate::totals::{Occurrence, SimulationTotals};

/// An offset for each partition, which only rises.
#[derive(Debug, Default)]
pub struct RisingOffsets(BTreeMap<TopicPartition, Offset>);

impl RisingOffsets {
    pub fn raise(&mut self, topic_partition: TopicPartition, to: Offset) {
        self.0.insert(topic_partition, self.of(topic_partition).max(to));
    }

    fn of(&self, topic_partition: TopicPartition) -> Offset {
        self.0.get(&topic_partition).copied().unwrap_or(Offset::ZERO)
    }
}

#[derive(Debug)]
pub struct Checks {
    bucket: SimulatedBucket,
    pub objects: StoredObjects,
    /// The controller's image and the store's changes at the last check.
    image: Arc<Image>,
    changes: Option<u64>,
    pub newest: Option<Catalog>,
    /// The cluster is new to the store or has lost metadata, and has not taken the store over
    /// since.
    pub may_be_foreign: bool,
    /// A script has taken objects or catalogs away, and they are not back yet.
    pub has_losses: bool,
    /// The log starts that an operator has asked for.
    pub requested: RisingOffsets,
    /// The offsets below which replicas may lack records that no catalog lists.
    pub excused: RisingOffsets,
    /// The last record in the objects of each head in `image`.
    lasts: BTreeMap<TopicPartition, Record>,
    /// The log end of each replica at its last check.
    ends: BTreeMap<(usize, TopicPartition), Offset>,
}

impl Checks {
    pub fn new(bucket: &SimulatedBucket) -> Self {
        Self {
            bucket: bucket.clone(),
            objects: StoredObjects::new(bucket),
            image: Arc::default(),
            changes: None,
            newest: None,
            may_be_foreign: !bucket.store.keys().is_empty(),
            has_losses: false,
            requested: RisingOffsets::default(),
            excused: RisingOffsets::default(),
            lasts: BTreeMap::new(),
            ends: BTreeMap::new(),
        }
    }

    /// Checks the metadata, the store, and the replicas on the machine that has `acted`.
    pub fn check(
        &mut self,
        (machines, acted): (&[Machine], usize),
        invariants: &mut Invariants,
        totals: &mut SimulationTotals,
    ) -> CheckResult {
        let before = std::mem::replace(&mut self.image, Arc::clone(invariants.image()));
        let is_new_image = !Arc::ptr_eq(&before, &self.image);
        if is_new_image {
            self.follow_image(&before, invariants, totals)?;
        }
        for (topic_partition, head) in self.image.tiering().heads() {
            // An unclean election does not undo this deletion.
            invariants.deleted(topic_partition, head.log_start);
        }
        if self.has_losses {
            self.newest = None;
            self.changes = None;
            return Ok(());
        }
        let was_owner = self.is_owner(&before);
        let has_changed = self.follow_store()?;
        if !self.is_owner(&self.image) {
            self.lasts.clear();
            let is_expected =
                self.may_be_foreign || self.image.tiering().claim().take_over.is_some();
            return ensure(is_expected, || {
                let newest = self.newest.as_ref();
                let claim = self.image.tiering().claim();
                format!(
                    "the cluster has lost its store: {:?}, {claim:?}",
                    newest.map(Catalog::label)
                )
            });
        }
        if has_changed || !was_owner {
            self.check_all_heads(machines, invariants)?;
        } else if is_new_image {
            self.check_heads(&before, invariants)?;
        }
        for partition in machines[acted].replicas().iter().flat_map(|it| it.table.online()) {
            let checked = self.check_replica(acted, &partition, invariants, totals);
            checked.map_err(|wrong| format!("{partition} on broker {}: {wrong}", acted + 1))?;
        }
        Ok(())
    }

    pub fn is_owner(&self, image: &Image) -> bool {
        let newest = self.newest.as_ref().map(|catalog| catalog.label().name);
        matches!(image.tiering().ownership(newest), Ownership::Owner | Ownership::Unused)
    }

    /// Checks the changes of the heads, and notes the records that they release.
    fn follow_image(
        &mut self,
        before: &Image,
        invariants: &mut Invariants,
        totals: &mut SimulationTotals,
    ) -> CheckResult {
        let image = Arc::clone(&self.image);
        let is_recovered = image.recovery() > before.recovery();
        let takes_over = image.tiering().claim().take_over.is_some();
        self.may_be_foreign = is_recovered || self.may_be_foreign && !takes_over;
        for (topic_partition, head) in image.tiering().heads_since(before.tiering()) {
            match (before.tiering().head(topic_partition), head) {
                (Some(old), None) => {
                    self.excused.raise(topic_partition, old.remote_end);
                    invariants.deleted(topic_partition, old.remote_end);
                }
                (Some(old), Some(new)) if !is_recovered && !takes_over => {
                    self.check_change(topic_partition, &old, &new, &invariants.ages, totals)
                        .map_err(|it| format!("{topic_partition}: {it}"))?;
                }
                _ => {}
            }
            self.excused.raise(topic_partition, head.map_or(Offset::ZERO, |head| head.log_start));
        }
        for (topic_partition, head) in image.tiering().heads() {
            let entry = image.partition(topic_partition).unwrap();
            ensure(
                entry.leader == BrokerId::NONE
                    || !image.tiering().is_awaiting(topic_partition.topic),
                || format!("{topic_partition} has a leader before the store is attached"),
            )?;
            let is_elected = before.partition(topic_partition).is_none_or(|it| {
                (it.leader, it.leader_epoch) != (entry.leader, entry.leader_epoch)
            });
            if before
                .partition(topic_partition)
                .is_some_and(|it| it.unclean_epoch < entry.unclean_epoch)
            {
                // The offsets may get other records than those that the operator has meant.
                self.requested.0.remove(&topic_partition);
            }
            if is_elected && entry.unclean_epoch != LeaderEpoch::UNCHECKED {
                // The leader may drop all that it has below the remote end.
                self.excused.raise(topic_partition, head.remote_end);
                invariants.forget_producers(topic_partition, head.remote_end);
            }
        }
        Ok(())
    }

    fn check_change(
        &self,
        topic_partition: TopicPartition,
        old: &Head,
        new: &Head,
        ages: &TrueAges,
        totals: &mut SimulationTotals,
    ) -> CheckResult {
        ensure(old.log_start <= new.log_start && old.remote_end <= new.remote_end, || {
            format!("the head has fallen from {old:?} to {new:?}")
        })?;
        if new.last != old.last && new.last.is_some_and(|last| last.is_lost()) {
            totals.note(Occurrence::LostRange, 1);
        }
        if new.log_start
            <= self
                .requested
                .of(topic_partition)
                .max(self.excused.of(topic_partition))
                .max(old.log_start)
        {
            totals.note(Occurrence::RequestedLogStart, (old.log_start < new.log_start).into());
            return Ok(());
        }
        totals.note(Occurrence::RetainedLogStart, 1);
        let configs = &self.image.topic(topic_partition.topic).unwrap().configs;
        ensure(
            ["retention.ms", "retention.bytes"].iter().any(|it| configs.get(*it).is_some()),
            || format!("the log start has risen to {} without a reason", new.log_start),
        )?;
        ages.check_expired(&self.image, topic_partition, new.log_start)
    }

    /// Returns whether the newest catalog is another one, or an object that was needed has changed.
    fn follow_store(&mut self) -> Result<bool, String> {
        let changes = Some(self.bucket.changes());
        if std::mem::replace(&mut self.changes, changes) == changes {
            return Ok(false);
        }
        let name = self.bucket.inspect(newest_catalog(&self.bucket.store)).unwrap();
        let is_new = name != self.newest.as_ref().map(|catalog| catalog.label().name);
        if is_new {
            let read =
                name.map(|it| Catalog::decode(it, &self.bucket.store.object(&it.key()).unwrap()));
            self.newest = read.transpose().map_err(|error| error.to_string())?;
        }
        Ok(self.objects.forget_changed() || is_new)
    }

    /// Checks the heads of the newest catalog, and of all copies of the metadata that know it.
    fn check_all_heads(&mut self, machines: &[Machine], invariants: &Invariants) -> CheckResult {
        self.check_heads(&Image::default(), invariants)?;
        let processes = machines.iter().filter_map(|machine| machine.process.as_ref());
        let copies: Vec<_> =
            processes.map(|it| it.core.image()).filter(|it| self.is_owner(it)).collect();
        let copies = copies.iter().map(|image| ("a copy of the metadata", &**image));
        let catalog = self.newest.iter().map(|it| ("the newest catalog", it.image()));
        let objects_of = |topic_partition, head: Head| (topic_partition, head.log_start, head.last);
        let mut checked: Vec<_> = self
            .image
            .tiering()
            .heads()
            .map(|(topic_partition, head)| objects_of(topic_partition, head))
            .collect();
        for (whose, image) in catalog.chain(copies) {
            for (topic_partition, head) in image.tiering().heads() {
                if !checked.contains(&objects_of(topic_partition, head)) {
                    checked.push(objects_of(topic_partition, head));
                    let result = self.objects.check(
                        (topic_partition, &head),
                        self.excused.of(topic_partition),
                        invariants,
                    );
                    result.map_err(|wrong| format!("{topic_partition}: {whose} {wrong}"))?;
                }
            }
        }
        Ok(())
    }

    /// Checks the heads of the controller's image, and reads the objects that they did not have
    /// `before`.
    fn check_heads(&mut self, before: &Image, invariants: &Invariants) -> CheckResult {
        let image = Arc::clone(&self.image);
        for (topic_partition, head) in image.tiering().heads_since(before.tiering()) {
            let Some(head) = head else { continue };
            let listed_end = self.listed_end(topic_partition);
            ensure(head.saved_end <= listed_end, || {
                format!(
                    "{topic_partition}: the newest catalog ends at {listed_end}, below the saved end: {head:?}"
                )
            })?;
            if before.tiering().head(topic_partition).is_none_or(|old| old.last != head.last) {
                let result = self.objects.check(
                    (topic_partition, &head),
                    self.excused.of(topic_partition),
                    invariants,
                );
                match result.map_err(|wrong| format!("{topic_partition}: the image {wrong}"))? {
                    Some(last) => self.lasts.insert(topic_partition, last),
                    None => self.lasts.remove(&topic_partition),
                };
            }
        }
        self.objects.check_outcomes(invariants)
    }

    /// The remote end in the newest catalog.
    fn listed_end(&self, topic_partition: TopicPartition) -> Offset {
        let head = self
            .newest
            .as_ref()
            .and_then(|catalog| catalog.image().tiering().head(topic_partition));
        head.map_or(Offset::ZERO, |head| head.remote_end)
    }

    fn check_replica(
        &mut self,
        machine: usize,
        partition: &Partition,
        invariants: &Invariants,
        totals: &mut SimulationTotals,
    ) -> CheckResult {
        let topic_partition = partition.topic_partition();
        let reader = partition.reader();
        let local_start = reader.local_start();
        let log_end = reader.log_end();
        let former_end = self.ends.insert((machine, topic_partition), log_end);
        let Some((entry, head)) =
            self.image.partition(topic_partition).zip(self.image.tiering().head(topic_partition))
        else {
            return Ok(());
        };
        ensure(
            local_start <= self.listed_end(topic_partition).max(self.excused.of(topic_partition)),
            || {
                format!(
                    "has deleted the records below {local_start}, which the newest catalog lacks"
                )
            },
        )?;
        if entry.leader != broker_of(machine) || !partition.leads_in(entry.leader_epoch) {
            return Ok(());
        }
        let has_started_over = local_start == log_end && former_end.is_some_and(|it| it < log_end);
        totals.note(Occurrence::StartAtRemoteEnd, has_started_over.into());
        ensure(head.last.is_none_or(|last| last.name.epoch <= entry.leader_epoch), || {
            format!("leads in epoch {}, below an epoch in the store", entry.leader_epoch)
        })?;
        ensure(log_end >= head.remote_end, || {
            format!("will use the offsets from {log_end} on again, which are in the store")
        })?;
        // The other invariants compare the replicas with the committed records.
        let Some(last) = self.lasts.get(&topic_partition) else { return Ok(()) };
        let known = invariants.committed(topic_partition).get(place_of(head.remote_end) - 1);
        ensure(known.is_some_and(|it| it == last || it.is_unknown()), || {
            format!("the store ends with {last:?}, but {known:?} is committed there")
        })
    }
}
