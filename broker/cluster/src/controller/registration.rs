//! Registers a starting broker: chooses its id, gives it a new broker epoch, and decides which of
//! its replicas may still be elected.

use std::sync::Arc;

use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId, DirectoryId};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::{LastStop, LogDir};

use super::partition_draft::{PartitionDraft, raise_leader_epochs};
use super::plan::ControllerPlan;
use super::{Refusal, Rules, configs, election, producer_ids, recovery, versions};
use crate::metadata::cluster_settings::{Balance, SettingEdit};
use crate::metadata::field::fields;
use crate::metadata::image::{Broker, Endpoint, Image, Topic};
use crate::metadata::record::{
    BrokerRegistered, ClusterCreated, LeaderEpochsRaised, METADATA_VERSION_MIN, MetadataRecord,
    SettingsChanged,
};

/// The number of the first broker if none was configured.
const FIRST_BROKER: BrokerId = BrokerId::new(1);

fields! {
    /// The registration that a broker sends when it starts.
    pub struct Registration {
        /// The cluster of its log directories. If the metadata is empty, the cluster to create.
        pub cluster: ClusterId,
        /// Its number, or [`BrokerId::NONE`] to get one assigned: always the same for the same log
        /// directories.
        pub broker: BrokerId,
        /// A random number that identifies this start; 0 if it has none.
        pub incarnation: u64,
        /// Its addresses, one for each listener.
        pub endpoints: Vec<Endpoint>,
        pub rack: Option<String>,
        pub release: String,
        /// The newest version of the metadata's records that it supports.
        pub metadata_version_max: u16,
        /// Its log directories that are online.
        pub directories: Vec<RegisteredDirectory>,
    }

    /// The state of a log directory at the start of its broker.
    pub struct RegisteredDirectory {
        pub id: DirectoryId,
        /// The marks that it contains, the newest last. A broker adds one before each registration
        /// and removes the older ones after it. A directory without the mark of the last
        /// registration is an older copy.
        pub marks: Vec<u64>,
        /// Whether its logs are complete up to the last write: after a clean stop, and after a kill
        /// that left the page cache intact.
        pub is_intact: bool,
    }
}

impl RegisteredDirectory {
    /// An intact directory without marks.
    pub const fn new(id: DirectoryId) -> Self {
        Self { id, marks: Vec::new(), is_intact: true }
    }

    /// Describes a log directory to the controller.
    pub fn of(dir: &LogDir) -> Self {
        let is_intact = dir.last_stop() != LastStop::Unclean;
        Self { id: dir.directory_id(), marks: dir.marks(), is_intact }
    }
}

/// The records of a registration, and the number and new epoch that they give the broker.
pub(crate) struct PlannedRegistration {
    pub(crate) records: Vec<MetadataRecord>,
    pub(crate) broker: BrokerId,
    pub(crate) epoch: BrokerEpoch,
}

/// Registers a broker's start, and creates the cluster if there is none. Migrates older metadata
/// first.
///
/// In a cluster with other brokers, the broker is fenced until it has opened its logs, and leads
/// nothing, because its replicas may have lost records. A single broker leads again immediately:
/// there is no other replica to compare with.
pub(crate) fn register(
    image: &Image,
    asked: &Registration,
    rules: &Rules,
) -> Result<PlannedRegistration, Refusal> {
    let broker = broker_id(image, asked)?;
    check(image, broker, asked)?;
    let known = image.broker(broker);
    if rules.is_standalone && known.is_none() && !image.is_empty() {
        return Err(Refusal::TemporaryCluster);
    }
    if let Some(known) = known
        && known.incarnation == asked.incarnation
        && asked.incarnation != 0
    {
        // The response to the first request was lost.
        return Ok(PlannedRegistration { records: Vec::new(), broker, epoch: known.epoch });
    }
    let mut plan = ControllerPlan::on(image);
    if image.is_empty() {
        let metadata_version = asked.metadata_version_max.min(rules.metadata_version_first);
        let created =
            ClusterCreated { cluster: asked.cluster, metadata_version, controller: broker };
        plan.add(vec![created.into()])?;
        plan.add(producer_ids::begin_with(rules.producer_id_first).into_iter().collect())?;
        if rules.balance_first != Balance::On {
            plan.add(vec![
                SettingsChanged { edits: vec![SettingEdit::balance(rules.balance_first)] }.into(),
            ])?;
        }
    } else {
        plan.add(versions::migrate(image, broker, rules)?)?;
    }
    // The need begins only with the cluster, so that older clusters start as before.
    if image.is_empty() || !rules.needs_access_choice {
        plan.add(set_access_choice(plan.image(), rules.needs_access_choice))?;
    }
    let is_alone = image.brokers().all(|other| other.id == broker);
    let epoch = BrokerEpoch::new(image.broker_epoch_last.get() + 1);
    let registered = registered(known.map(AsRef::as_ref), broker, epoch, asked, !is_alone);
    let has_older_copy = !registered.older_copies.is_empty();
    plan.add(vec![registered.into()])?;
    if has_older_copy {
        // The metadata may come from the same older copy, so that assigned producer ids are missing
        // in it.
        plan.add(vec![producer_ids::skip_lost(image)])?;
    }
    if is_alone {
        lead_again(&mut plan, broker)?;
    } else {
        plan.change_partitions(
            |partition| partition.replica(broker).is_some(),
            |now, topic, draft| {
                restart(known.map(AsRef::as_ref), broker, asked, topic, rules, draft);
                election::elect(now, draft);
            },
        )?;
    }
    Ok(PlannedRegistration { records: plan.into_records(), broker, epoch })
}

/// Stores whether the cluster needs a choice of open access. Releases up to 0.6.0 keep that setting
/// without reading it.
pub(super) fn set_access_choice(image: &Image, is_needed: bool) -> Vec<MetadataRecord> {
    let is_change = image.settings().needs_access_choice() != is_needed;
    let edits = vec![SettingEdit::access_choice(is_needed)];
    Vec::from_iter(is_change.then(|| SettingsChanged { edits }.into()))
}

/// The number that the broker requests, or that of the owner of its directories, or that of the
/// dead broker at its addresses, or the next free one.
fn broker_id(image: &Image, asked: &Registration) -> Result<BrokerId, Refusal> {
    let mut asked_for = asked.broker;
    for directory in &asked.directories {
        let mut owners = image.brokers().filter(|one| one.directories.contains(&directory.id));
        let Some(owner) = owners.next().map(|owner| owner.id) else { continue };
        if asked_for == BrokerId::NONE {
            asked_for = owner;
        } else if owner != asked_for {
            let directory = directory.id;
            let broker = asked_for;
            return Err(Refusal::OthersDirectory { broker, directory, owner });
        }
    }
    if asked_for != BrokerId::NONE {
        return Ok(asked_for);
    }
    if let Some(dead) = predecessor(image, asked).filter(|known| known.fenced) {
        return Ok(dead.id);
    }
    // Do not reuse the number of a removed broker, so that logs and messages remain unambiguous.
    let removed = image.removed_brokers().iter().map(|one| one.id);
    let last = image.brokers().map(|one| one.id).chain(removed).max();
    Ok(last.map_or(FIRST_BROKER, |last| BrokerId::new(last.get().saturating_add(1))))
}

/// The registered broker with exactly the addresses of a blank one, which has neither an id nor a
/// known log directory. It may still run. Once it is dead, the blank broker gets its id: otherwise
/// it would keep replicas and a vote that nobody serves.
///
/// A broker that was lost before a recovery has no successor. Its partitions wait for its logs
/// until an operator removes it, which is possible only while no process has its id.
pub(crate) fn predecessor<'a>(image: &'a Image, asked: &Registration) -> Option<&'a Arc<Broker>> {
    let owns_directory = |known: &Arc<Broker>| {
        asked.directories.iter().any(|directory| known.directories.contains(&directory.id))
    };
    let has_id = asked.broker != BrokerId::NONE;
    if has_id || asked.endpoints.is_empty() || image.brokers().any(owns_directory) {
        return None;
    }
    let has_same_addresses = |known: &&Arc<Broker>| {
        includes(&known.endpoints, &asked.endpoints) && includes(&asked.endpoints, &known.endpoints)
    };
    let last = image.brokers().filter(has_same_addresses).max_by_key(|known| known.epoch);
    last.filter(|known| !recovery::predates_recovery(image, known))
}

fn includes(all: &[Endpoint], some: &[Endpoint]) -> bool {
    some.iter()
        .all(|one| all.iter().any(|other| (&one.host, one.port) == (&other.host, other.port)))
}

fn check(image: &Image, broker: BrokerId, asked: &Registration) -> Result<(), Refusal> {
    if broker.get() < 0 {
        return Err(Refusal::BrokerId { broker });
    }
    if !image.is_empty() && image.cluster() != asked.cluster {
        let expected = image.cluster();
        let found = asked.cluster;
        return Err(Refusal::ForeignCluster { broker, expected, found });
    }
    let is_registered = |id: &DirectoryId| asked.directories.iter().any(|one| one.id == *id);
    let mut removed = image.removed_brokers().iter();
    if let Some(removed) = removed.find(|one| one.directories.iter().any(is_registered)) {
        return Err(Refusal::RemovedBroker { broker: removed.id });
    }
    let found = asked.metadata_version_max;
    let needed = image.metadata_version().max(METADATA_VERSION_MIN);
    if found < needed {
        return Err(Refusal::OldRelease { broker, release: asked.release.clone(), found, needed });
    }
    Ok(())
}

/// The record of the registration. `known` is the broker's previous registration.
fn registered(
    known: Option<&Broker>,
    broker: BrokerId,
    epoch: BrokerEpoch,
    asked: &Registration,
    fenced: bool,
) -> BrokerRegistered {
    let online: Vec<DirectoryId> = asked.directories.iter().map(|one| one.id).collect();
    // Keep a missing disk in the list, so that it is recognized when it returns.
    let known_directories = known.into_iter().flat_map(|known| &known.directories);
    let offline: Vec<DirectoryId> =
        known_directories.copied().filter(|one| !online.contains(one)).collect();
    let newest = |one: &RegisteredDirectory| Some((one.id, *one.marks.last()?));
    let known_marks = known.into_iter().flat_map(|known| &known.marks);
    let marks = asked.directories.iter().filter_map(newest);
    let marks = marks.chain(known_marks.copied().filter(|(one, _)| offline.contains(one)));
    let is_older = |one: &&RegisteredDirectory| known.is_some_and(|it| is_older_copy(it, one));
    let older_copies = asked.directories.iter().filter(is_older).map(|one| one.id);
    BrokerRegistered {
        broker,
        epoch,
        endpoints: asked.endpoints.clone(),
        rack: asked.rack.clone(),
        release: asked.release.clone(),
        marks: marks.collect(),
        directories: online.into_iter().chain(offline.iter().copied()).collect(),
        fenced,
        incarnation: asked.incarnation,
        metadata_version_max: asked.metadata_version_max,
        older_copies: older_copies.collect(),
        offline,
        troubled: Vec::new(),
        stopping: false,
    }
}

/// Makes a single broker lead the same partitions in a new epoch, so that records and responses
/// from before the restart are not mistaken for newer ones.
fn lead_again(plan: &mut ControllerPlan, broker: BrokerId) -> Result<(), Refusal> {
    if plan.image().partitions().any(|(_, partition)| partition.leader == broker) {
        plan.add(vec![LeaderEpochsRaised { broker }.into()])?;
        // That record adds 1, which may give an epoch of a namesake.
        let image = plan.image();
        let raised = image.topics().flat_map(|topic| {
            raise_leader_epochs(topic, image.leader_epoch_min(topic.public_name(), topic.id))
        });
        let raised = raised.collect();
        plan.add(raised)?;
    }
    plan.change_partitions(
        |partition| partition.leader == BrokerId::NONE,
        |now, _, draft| election::elect(now, draft),
    )
}

/// Changes one replica after the start of its broker. Whatever the last stop was, a disk may have
/// lost records since: a replica that remains electable is recovering.
///
/// | its directory | its topic | decision |
/// |---|---|---|
/// | is missing, or not chosen yet | | leaves the ISR, unless it is the last member |
/// | is an older copy | | may lack committed records: no longer electable |
/// | is intact | | leaves the ISR, unless it is the last member |
/// | may have lost its last writes | waits for syncs | the same |
/// | may have lost its last writes | does not, or did not until recently | unclean: compared with other unclean replicas |
fn restart(
    known: Option<&Broker>,
    broker: BrokerId,
    asked: &Registration,
    topic: &Topic,
    rules: &Rules,
    draft: &mut PartitionDraft<'_>,
) {
    let directory = draft.entry().replica(broker).map(|replica| replica.directory);
    // Nothing is committed without an electable replica, so one that has no folder yet has nothing
    // to lose.
    if directory != Some(DirectoryId::NONE) {
        draft.recovers(broker);
    }
    let Some(found) = asked.directories.iter().find(|one| Some(one.id) == directory) else {
        return draft.fence(broker);
    };
    let mut awaits_sync = draft.entry().awaits_sync;
    if planted(Defect::TrustUnsyncedReplica) {
        awaits_sync = false;
    }
    if known.is_some_and(|known| is_older_copy(known, found)) {
        draft.lost_records(broker);
    } else if found.is_intact || configs::waits_for_syncs(topic, rules) && !awaits_sync {
        draft.fence(broker);
        draft.keep_from_commits(broker);
    } else {
        draft.stopped_uncleanly(broker);
    }
}

/// Whether the directory lacks the mark with which its broker has last registered it.
pub(crate) fn is_older_copy(known: &Broker, found: &RegisteredDirectory) -> bool {
    let last = known.marks.iter().find(|(directory, _)| *directory == found.id);
    last.is_some_and(|(_, mark)| !found.marks.contains(mark))
}
