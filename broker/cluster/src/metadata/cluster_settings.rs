//! The settings that the metadata stores for the whole cluster. They change at run time, and all
//! brokers see the same values.
//!
//! A [default](Defaults) that is stored for one broker is that broker's report of its own
//! configuration. The report stays while the broker is down, and ends with its removal.
//!
//! A *held default* is a default of the cluster that the controller has set to its former value,
//! because the brokers' configurations would keep less.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::time::Duration;

pub use thalweg_config::Balance;
use thalweg_config::{
    AUTO_CREATE_TOPICS, AppliedDefaults, Defaults, Disagreement, KafkaSetting, TopicRule,
};
use thalweg_protocol::BrokerId;
use thalweg_units::{ByteSize, Millis};

use super::field::fields;

pub(crate) const BALANCE: &str = "balance";
pub(crate) const HEAL_AFTER: &str = "heal_after_ms";
pub(crate) const CATCH_UP_RATE: &str = "replica_catch_up_bytes_per_second_max";
pub const SHARE_DISKS: &str = "share_disks";
/// The topic settings whose defaults are held, separated by commas.
pub(crate) const HELD_DEFAULTS: &str = "held_defaults";
/// Set from the creation of a cluster until a controller's settings admit everybody.
const NEEDS_ACCESS_CHOICE: &str = "needs_access_choice";
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const DISK_MOVE_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Longer than a restart or an upgrade of a machine takes.
const HEAL_AFTER_DEFAULT: Millis = Millis::minutes(15);

fields! {
    /// The change of one setting.
    pub struct SettingEdit {
        /// The broker to which it applies, or [`BrokerId::NONE`] for the cluster.
        pub broker: BrokerId,
        pub name: String,
        /// `None` restores the default.
        pub value: Option<String>,
    }
}

impl SettingEdit {
    /// The edit that sets the mode of the balancer.
    pub fn balance(mode: Balance) -> Self {
        Self { broker: BrokerId::NONE, name: BALANCE.to_owned(), value: Some(mode.to_string()) }
    }

    /// The edit that switches `share_disks` on or off.
    pub fn share_disks(is_on: bool) -> Self {
        let value = Some(is_on.to_string());
        Self { broker: BrokerId::NONE, name: SHARE_DISKS.to_owned(), value }
    }

    /// The edit that lists the topic settings whose defaults are held.
    pub(crate) fn held_defaults(keys: &[&str]) -> Self {
        let value = (!keys.is_empty()).then(|| keys.join(","));
        Self { broker: BrokerId::NONE, name: HELD_DEFAULTS.to_owned(), value }
    }

    /// The edit that sets [`ClusterSettings::needs_access_choice`].
    pub(crate) fn access_choice(is_needed: bool) -> Self {
        let value = is_needed.then(|| true.to_string());
        Self { broker: BrokerId::NONE, name: NEEDS_ACCESS_CHOICE.to_owned(), value }
    }

    /// Whether the setting is `share_disks`, or a rule for topics.
    pub(crate) fn is_of_sharing(&self) -> bool {
        self.name == SHARE_DISKS || TopicRule::is_name(&self.name)
    }
}

/// The stored settings. The controller has checked each value, and stores it in normal form.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterSettings {
    /// The values by broker and name. No broker has an empty map.
    values: BTreeMap<BrokerId, BTreeMap<String, String>>,
    /// Those of the cluster's values that are rules, by name.
    topic_rules: BTreeMap<String, TopicRule>,
}

impl ClusterSettings {
    /// The throttles that Kafka's tools set, for one broker or for all. The rate of leaders has no
    /// effect.
    pub const KAFKA_NAMES: [&'static str; 3] =
        [FOLLOWER_RATE, "leader.replication.throttled.rate", DISK_MOVE_RATE];

    pub fn balance(&self) -> Balance {
        let stored: Option<String> = self.parsed(BrokerId::NONE, BALANCE);
        stored.as_deref().and_then(Balance::from_name).unwrap_or(Balance::On)
    }

    /// The time for which a replica must be offline before the balancer replaces it.
    pub fn heal_after(&self) -> Duration {
        self.heal_after_ms().duration()
    }

    /// The bytes per second that each broker copies for replicas that are behind; 0 means no limit.
    /// With `None`, the configuration of each broker applies.
    pub fn catch_up_rate(&self) -> Option<u64> {
        self.parsed(BrokerId::NONE, CATCH_UP_RATE)
    }

    /// The bytes per second that Kafka's tools allow the broker to copy for moves.
    pub fn move_rate(&self, broker: BrokerId) -> Option<u64> {
        self.parsed(broker, FOLLOWER_RATE).or_else(|| self.parsed(BrokerId::NONE, FOLLOWER_RATE))
    }

    /// The value of `share_disks`.
    pub(super) fn share_disks(&self) -> bool {
        self.parsed(BrokerId::NONE, SHARE_DISKS).unwrap_or(true)
    }

    /// The bytes per second that Kafka's tools allow the broker to copy between its disks.
    pub fn disk_move_rate(&self, broker: BrokerId) -> Option<u64> {
        self.parsed(broker, DISK_MOVE_RATE).or_else(|| self.parsed(BrokerId::NONE, DISK_MOVE_RATE))
    }

    /// The rules for topics, by name.
    pub const fn topic_rules(&self) -> &BTreeMap<String, TopicRule> {
        &self.topic_rules
    }

    /// With `None`, the configuration of each broker applies.
    pub fn auto_create_topics(&self) -> Option<bool> {
        self.parsed(BrokerId::NONE, AUTO_CREATE_TOPICS)
    }

    /// The defaults that a broker has reported, or those of the cluster for [`BrokerId::NONE`].
    pub fn defaults(&self, broker: BrokerId) -> Defaults {
        Defaults::from_entries(self.stored(broker))
    }

    /// The defaults that apply on a broker whose configuration has `own`.
    pub fn applied_defaults(&self, own: &Defaults) -> AppliedDefaults {
        let reported: Vec<_> = self.reported_defaults().into_values().collect();
        AppliedDefaults::new(self.defaults(BrokerId::NONE), own, &reported)
    }

    /// Whether a broker needs a setting to admit everybody beyond loopback. False for the clusters
    /// of releases up to 0.6.0, and for those that have chosen open access.
    pub fn needs_access_choice(&self) -> bool {
        self.get(BrokerId::NONE, NEEDS_ACCESS_CHOICE).is_some()
    }

    /// The topic settings whose defaults are held.
    pub fn held_defaults(&self) -> Vec<&str> {
        let keys = self.get(BrokerId::NONE, HELD_DEFAULTS).into_iter().flat_map(|it| it.split(','));
        keys.filter(|key| self.get(BrokerId::NONE, &Defaults::name_of(key)).is_some()).collect()
    }

    /// A message with its remedy for each disagreement, and one for all held defaults.
    pub fn warnings_of_defaults(&self) -> Vec<String> {
        self.disagreements().iter().map(Disagreement::message).chain(self.held_message()).collect()
    }

    fn held_message(&self) -> Option<String> {
        let keys = self.held_defaults();
        let names: Vec<_> = keys.iter().copied().map(Defaults::name_of).collect();
        let in_kafka: Vec<_> = keys.into_iter().map(KafkaSetting::name_of_default).collect();
        let reported = self.reported_defaults();
        let describe = |name: &String| {
            let held = self.get(BrokerId::NONE, name)?;
            let values = reported.values().filter_map(|defaults| defaults.value(name));
            let others: BTreeSet<_> =
                values.filter(|value| value != held).map(|value| format!("{value:?}")).collect();
            let others = Vec::from_iter(others).join(" or ");
            Some(format!("{name} stays {held:?} instead of {others}"))
        };
        let held: Vec<_> = names.iter().filter_map(describe).collect();
        (!held.is_empty()).then(|| {
            format!(
                "the configuration of a broker would keep fewer records than before, so {}, also for \
                 new topics. If that is a mistake, correct the configuration and restart. To confirm \
                 the change, which deletes those records, run `thalweg cluster set --reset {options}`, \
                 or kafka-configs with `--entity-type brokers --entity-default --alter \
                 --delete-config {setting}`",
                held.join(", and "),
                options = names.join(" --reset "),
                setting = in_kafka.join(",")
            )
        })
    }

    pub fn disagreements(&self) -> Vec<Disagreement> {
        Disagreement::find(&self.defaults(BrokerId::NONE), &self.reported_defaults())
    }

    /// Every report has `auto_create_topics`. A broker without that entry has only throttles.
    pub fn reported_defaults(&self) -> BTreeMap<BrokerId, Defaults> {
        let brokers = self.values.keys().copied().filter(|broker| *broker != BrokerId::NONE);
        let reports = brokers.map(|broker| (broker, self.defaults(broker)));
        reports.filter(|(_, defaults)| defaults.auto_create_topics.is_some()).collect()
    }

    /// The names and values that are set for a broker, or for the cluster if `broker` is
    /// [`BrokerId::NONE`].
    pub fn stored(&self, broker: BrokerId) -> impl Iterator<Item = (&str, &str)> {
        let values = self.values.get(&broker).into_iter().flatten();
        values.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The settings of the balancer, each with its value or its default, for people.
    pub fn in_force(&self) -> Vec<(&'static str, Option<String>)> {
        vec![
            (BALANCE, Some(self.balance().to_string())),
            (HEAL_AFTER, Some(self.heal_after_ms().to_string())),
            (CATCH_UP_RATE, self.catch_up_rate().map(|rate| ByteSize::new(rate).to_string())),
        ]
    }

    pub(crate) fn get(&self, broker: BrokerId, name: &str) -> Option<&String> {
        self.values.get(&broker)?.get(name)
    }

    pub(super) fn apply(&mut self, edit: &SettingEdit) {
        if edit.broker == BrokerId::NONE {
            match edit.value.as_ref().and_then(|value| TopicRule::parse(&edit.name, value).ok()) {
                Some(rule) => self.topic_rules.insert(edit.name.clone(), rule),
                None => self.topic_rules.remove(&edit.name),
            };
        }
        let values = self.values.entry(edit.broker).or_default();
        match &edit.value {
            Some(value) => values.insert(edit.name.clone(), value.clone()),
            None => values.remove(&edit.name),
        };
        if values.is_empty() {
            self.forget(edit.broker);
        }
    }

    pub(super) fn forget(&mut self, broker: BrokerId) {
        self.values.remove(&broker);
    }

    /// The edits that lead from the defaults to these settings.
    pub(super) fn to_edits(&self) -> Vec<SettingEdit> {
        let mut edits = Vec::new();
        for (&broker, values) in &self.values {
            let edit = |(name, value)| SettingEdit { broker, name, value: Some(value) };
            edits.extend(values.clone().into_iter().map(edit));
        }
        edits
    }

    fn heal_after_ms(&self) -> Millis {
        self.parsed(BrokerId::NONE, HEAL_AFTER).unwrap_or(HEAL_AFTER_DEFAULT)
    }

    fn parsed<T: FromStr>(&self, broker: BrokerId, name: &str) -> Option<T> {
        self.get(broker, name)?.parse().ok()
    }
}
