//! Raises the metadata version, and converts what earlier versions have stored.
//!
//! The version never falls, and a broker that does not support it is refused. It rises to
//! [`METADATA_VERSION_MIN`] with the first registration; `migration.rs` decides when a broker sends
//! that. A higher version needs a request, from an operator or from the [`UpgradeTimer`], so that
//! the brokers can be downgraded for a while.
//!
//! # The path of an upgrade from the previous release
//!
//! 1. Each broker registers with the highest metadata version of its release. While the cluster's
//!    version is lower, `plan.rs` refuses later kinds of records, and senders check the version
//!    before they use a later call.
//! 2. `versions.rs` (pure) raises the version if all brokers run and support it: for
//!    `broker/service/src/api/cluster/upgrade_cluster.rs`, or for the timer that
//!    `broker/src/server/start/upgrade.rs` drives.
//! 3. From then on `registration.rs` refuses brokers of earlier releases, which cannot read the
//!    metadata either.

use std::time::Duration;

use thalweg_config::{Defaults, TRASH_MS};
use thalweg_protocol::BrokerId;
use thalweg_runtime::Monotonic;

use super::plan::ControllerPlan;
use super::topic_settings::TopicSettings;
use super::{Refusal, Rules, configs, replicas};
use crate::metadata::cluster_settings::{Balance, SettingEdit};
use crate::metadata::image::{Factor, Image};
use crate::metadata::record::{
    ControllerChanged, METADATA_VERSION, METADATA_VERSION_MIN, MetadataRecord,
    MetadataVersionRaised, OPERATIONS_SINCE, SEVERAL_BROKERS_SINCE, SHARING_SINCE, SettingsChanged,
    TRASH_SINCE,
};

/// Raises older metadata to [`METADATA_VERSION_MIN`], when `broker` registers. Does not wait for
/// the other brokers, because one of them may never return.
pub(super) fn migrate(
    image: &Image,
    broker: BrokerId,
    rules: &Rules,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let Some(found) = image.unmigrated_version() else { return Ok(Vec::new()) };
    let mut plan = ControllerPlan::on(image);
    plan.add(vec![MetadataVersionRaised { version: METADATA_VERSION_MIN }.into()])?;
    if found < SEVERAL_BROKERS_SINCE {
        plan.add(complete_first_version(image, broker, rules))?;
    }
    if found < OPERATIONS_SINCE {
        plan.add(keep_placement(image, rules))?;
    }
    if found < TRASH_SINCE {
        plan.add(Vec::from_iter(keep_deletions_final(rules)))?;
    }
    if found < SHARING_SINCE {
        // An existing cluster may run well with disks at which a new cluster stops topics.
        plan.add(vec![SettingsChanged { edits: vec![SettingEdit::share_disks(false)] }.into()])?;
    }
    replicas::limit_minimums(&mut plan, image, rules)?;
    Ok(plan.into_records())
}

/// Raises the version to `version`, unless the cluster has it already.
pub(crate) fn upgrade(image: &Image, version: u16) -> Result<Vec<MetadataRecord>, Refusal> {
    let found = image.metadata_version();
    if found >= version {
        return Ok(Vec::new());
    }
    if found < METADATA_VERSION_MIN {
        // Otherwise the conversions of `migrate` would be skipped.
        return Err(Refusal::NotUpgraded { found, needed: METADATA_VERSION_MIN });
    }
    check_upgrade(image, version)?;
    Ok(vec![MetadataVersionRaised { version }.into()])
}

/// Version 1 stored neither a controller nor `min.insync.replicas`.
fn complete_first_version(image: &Image, broker: BrokerId, rules: &Rules) -> Vec<MetadataRecord> {
    let minimums = image.topics().filter_map(|topic| {
        let settings = TopicSettings::of(topic, &rules.topic_defaults);
        configs::record(topic, &settings.to_stored(topic.replication_factor()))
    });
    minimums.chain([ControllerChanged { controller: broker }.into()]).collect()
}

/// Earlier versions did not record which factors and placements an operator had chosen, so the
/// migration keeps all of them.
fn keep_placement(image: &Image, rules: &Rules) -> Vec<MetadataRecord> {
    let factors = image.topics().filter_map(|topic| {
        replicas::factor_record(topic, Factor::new(topic.replication_factor(), false))
    });
    let edits = vec![SettingEdit::balance(rules.balance_first.min(Balance::Heal))];
    factors.chain([SettingsChanged { edits }.into()]).collect()
}

/// The users of an existing cluster may rely on deletions being final, so the trash stays off
/// unless an operator has chosen a default.
fn keep_deletions_final(rules: &Rules) -> Option<MetadataRecord> {
    let name = Defaults::name_of(TRASH_MS);
    let edit = SettingEdit { broker: BrokerId::NONE, name, value: Some(0.to_string()) };
    let is_chosen = rules.topic_defaults.contains_key(TRASH_MS);
    (!is_chosen).then(|| SettingsChanged { edits: vec![edit] }.into())
}

/// Checks that all brokers run and support `version`. A broker that does not run may be in the
/// middle of a downgrade.
pub fn check_upgrade(image: &Image, version: u16) -> Result<(), Refusal> {
    if let Some(old) = image.brokers().find(|one| one.metadata_version_max < version) {
        return Err(Refusal::OldBroker { broker: old.id, release: old.release.clone() });
    }
    match image.brokers().find(|one| one.fenced || one.stopping) {
        Some(away) => Err(Refusal::UpgradeWithout { broker: away.id }),
        None => Ok(()),
    }
}

/// Decides when the version is raised without an operator. Every broker has a timer, so that a
/// change of the controller does not restart the delay. The timer is kept in memory only: a restart
/// can only postpone the upgrade.
#[derive(Debug)]
pub struct UpgradeTimer {
    delay: Duration,
    /// A version above the cluster's that all brokers support, and the time since which they have
    /// done so.
    supported: Option<(u16, Monotonic)>,
}

impl UpgradeTimer {
    pub const fn new(delay: Duration) -> Self {
        Self { delay, supported: None }
    }

    /// The version to which the cluster is to be raised now. Call this with each new image, and
    /// regularly.
    pub fn due(&mut self, image: &Image, now: Monotonic) -> Option<u16> {
        let supported = image.brokers().map(|one| one.metadata_version_max);
        let version = supported.fold(METADATA_VERSION, u16::min);
        let former = self.supported.take().filter(|(former, _)| *former == version);
        if version <= image.metadata_version() {
            return None;
        }
        let since = former.map_or(now, |(_, since)| since);
        self.supported = Some((version, since));
        (now.since(since) >= self.delay && check_upgrade(image, version).is_ok()).then_some(version)
    }
}
