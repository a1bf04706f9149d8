//! Checks changes of the cluster's settings.

use std::collections::BTreeSet;

use thalweg_config::{AUTO_CREATE_TOPICS, Defaults, TopicOverrides, TopicRule, TopicRuleError};
use thalweg_protocol::BrokerId;
use thalweg_units::{ByteSize, Millis};

use super::plan::ControllerPlan;
use super::{Refusal, Rules, defaults, omissions};
use crate::metadata::cluster_settings::{
    BALANCE, Balance, CATCH_UP_RATE, ClusterSettings, HEAL_AFTER, SHARE_DISKS, SettingEdit,
};
use crate::metadata::image::Image;
use crate::metadata::record::{MetadataRecord, SettingsChanged};

const HEAL_AFTER_MAX: Millis = Millis::hours(365 * 24);

const TOPIC_RULES_MAX: usize = 1_000;

/// The number of characters of a wrong name or value that a refusal repeats.
const QUOTED_MAX: usize = 100;

/// Changes settings: all of them, or none. Returns no record if nothing changes. `rules` has the
/// defaults of the controller's configuration.
pub(crate) fn change_settings(
    image: &Image,
    asked: &[SettingEdit],
    rules: &Rules,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let mut edits = Vec::new();
    let mut seen = BTreeSet::new();
    for edit in asked {
        let SettingEdit { broker, name, .. } = edit;
        let refuse = |reason| Refusal::ClusterSetting { name: shortened(name), reason };
        check_name(*broker, name).map_err(refuse)?;
        if !seen.insert((broker, name)) {
            return Err(refuse("it is named twice".to_owned()));
        }
        let text = edit.value.as_deref();
        let value = if Defaults::is_name(name) {
            normalized_default(name, text)
        } else {
            text.map(|text| normalized(name, text)).transpose()
        };
        let value = value.map_err(refuse)?;
        // Kafka's tools reset the throttles of all brokers that a move has named, also of those
        // that are gone.
        if value.is_some() && *broker != BrokerId::NONE && image.broker(*broker).is_none() {
            return Err(Refusal::UnknownBroker { broker: *broker });
        }
        if image.settings().get(*broker, name) != value.as_ref() {
            edits.push(SettingEdit { value, ..edit.clone() });
        }
    }
    edits.extend(omissions::end_holds(image, asked));
    let mut plan = ControllerPlan::on(image);
    plan.add(Vec::from_iter((!edits.is_empty()).then(|| SettingsChanged { edits }.into())))?;
    check_topic_rules(plan.image(), asked)?;
    defaults::follow(&mut plan, image, rules)?;
    Ok(plan.into_records())
}

/// Checks the rules that `asked` has set in `image` against the other rules.
fn check_topic_rules(image: &Image, asked: &[SettingEdit]) -> Result<(), Refusal> {
    let all = image.settings().topic_rules();
    for rule in asked.iter().filter_map(|edit| all.get(&edit.name)) {
        let reason = if all.len() > TOPIC_RULES_MAX {
            format!("a cluster has at most {TOPIC_RULES_MAX} rules; use prefixes, or reset some")
        } else if let Some(other) = all.values().find(|other| rule.contradicts(other)) {
            format!("no topic could keep both this rule and {other}")
        } else {
            continue;
        };
        return Err(Refusal::ClusterSetting { name: rule.name(), reason });
    }
    Ok(())
}

fn check_name(broker: BrokerId, name: &str) -> Result<(), String> {
    let is_of_cluster = [BALANCE, HEAL_AFTER, CATCH_UP_RATE, SHARE_DISKS].contains(&name)
        || Defaults::is_name(name)
        || TopicRule::is_name(name);
    if ClusterSettings::KAFKA_NAMES.contains(&name) || is_of_cluster && broker == BrokerId::NONE {
        Ok(())
    } else if is_of_cluster {
        Err(format!("it applies to the whole cluster, not to broker {broker}"))
    } else if TopicOverrides::is_known(name) {
        Err(format!("it is a setting of topics; its default is {}", Defaults::name_of(name)))
    } else {
        Err(format!(
            "the settings are {BALANCE}, {HEAL_AFTER}, {CATCH_UP_RATE}, {SHARE_DISKS}, \
             {AUTO_CREATE_TOPICS}, defaults for topics such as topic_defaults.retention.ms, and \
             rules such as space_limit.PREFIX*, partitions.max.PREFIX*, replicas.min.PREFIX* and \
             retention.ms.max.PREFIX*"
        ))
    }
}

/// The value of a default as it is stored.
fn normalized_default(name: &str, text: Option<&str>) -> Result<Option<String>, String> {
    if text.is_some_and(|text| text.len() > QUOTED_MAX) {
        return Err(format!("expected a value of at most {QUOTED_MAX} bytes"));
    }
    Defaults::check(&shortened(name), text).map_err(|error| error.to_string())
}

/// The value as it is stored.
fn normalized(name: &str, text: &str) -> Result<String, String> {
    let stored = match name {
        BALANCE => Balance::from_name(text.trim())
            .map(|mode| mode.to_string())
            .ok_or_else(|| "expected on, heal or off".to_owned()),
        SHARE_DISKS => (text.trim().to_ascii_lowercase().parse::<bool>())
            .map(|is_on| is_on.to_string())
            .map_err(|_| "expected true or false".to_owned()),
        HEAL_AFTER => match text.parse::<Millis>() {
            Ok(time) if time.ms() <= HEAL_AFTER_MAX.ms() => Ok(time.ms().to_string()),
            _ => Err(format!("expected a time such as 15min, at most {HEAL_AFTER_MAX}")),
        },
        _ if TopicRule::is_name(name) => match TopicRule::parse(name, text) {
            Ok(rule) => Ok(rule.value()),
            Err(error @ TopicRuleError::Value(_)) => Err(error.to_string()),
            Err(error) => return Err(error.to_string()),
        },
        _ => match text.parse::<ByteSize>() {
            Ok(size) => Ok(size.bytes().to_string()),
            Err(_) => Err("expected a number of bytes such as 50MiB".to_owned()),
        },
    };
    stored.map_err(|expected| format!("{expected}, not {:?}", shortened(text)))
}

fn shortened(text: &str) -> String {
    text.chars().take(QUOTED_MAX).collect()
}
