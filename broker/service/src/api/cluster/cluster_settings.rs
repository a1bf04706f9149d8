//! Lists and changes the settings that the metadata stores for the whole cluster.

use thalweg_cluster::request::ChangeSettings;
use thalweg_cluster::{ClusterSettings, Image, SHARE_DISKS, SettingEdit};
use thalweg_config::Defaults;
use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{ClusterSetting, ClusterSettingsRequest, ClusterSettingsResponse};

use crate::api::configs::change_settings;
use crate::api::{Authorized, Call, Checked, Guard, Operation, Resource, Started};

impl Call for ClusterSettingsRequest {
    type Response = ClusterSettingsResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let reads = self.changes.is_empty();
        let operation = if reads { Operation::DescribeConfigs } else { Operation::AlterConfigs };
        guard.whole(operation, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            if !self.changes.is_empty() {
                let edits = self.changes.into_iter().map(|change| SettingEdit {
                    broker: BrokerId::NONE,
                    name: change.key,
                    value: change.value,
                });
                let change = ChangeSettings { edits: edits.collect(), validate_only: false };
                change_settings(&services, &context, change, context.timeout).await?;
            }
            let image = services.metadata.image();
            let mut settings = list(&image);
            settings.extend(list_defaults(image.settings()));
            settings.extend(list_rules(image.settings()));
            Ok(ClusterSettingsResponse { settings })
        })
    }
}

/// The settings of the balancer, then the throttles that Kafka's tools have set for all brokers.
fn list(image: &Image) -> Vec<ClusterSetting> {
    let settings = image.settings();
    let stored = || settings.stored(BrokerId::NONE);
    let throttles = stored().filter(|(name, _)| ClusterSettings::KAFKA_NAMES.contains(name));
    let throttles = throttles.map(|(name, value)| (name, Some(value.to_owned())));
    let mut all: Vec<(&str, Option<String>)> = settings.in_force();
    all.push((SHARE_DISKS, Some(image.shares_disks().to_string())));
    all.extend(throttles);
    let setting = |(name, value): (&str, Option<String>)| ClusterSetting {
        key: name.to_owned(),
        value,
        is_default: stored().all(|(set, _)| set != name),
    };
    all.into_iter().map(setting).collect()
}

/// The defaults for topics. One that the cluster does not set has a value only if all brokers have
/// the built-in value.
fn list_defaults(settings: &ClusterSettings) -> impl Iterator<Item = ClusterSetting> {
    let mut of_cluster = settings.defaults(BrokerId::NONE).entries();
    let reported = settings.reported_defaults();
    Defaults::names().map(move |name| {
        let is_built_in = |value: &String| {
            reported.values().all(|defaults| defaults.value(&name).as_ref() == Some(value))
        };
        let set = of_cluster.remove(&name);
        let is_default = set.is_none();
        let value = set.or_else(|| Defaults::default().value(&name).filter(is_built_in));
        ClusterSetting { key: name, value, is_default }
    })
}

fn list_rules(settings: &ClusterSettings) -> impl Iterator<Item = ClusterSetting> {
    settings.topic_rules().iter().map(|(name, rule)| ClusterSetting {
        key: name.clone(),
        value: Some(rule.value()),
        is_default: false,
    })
}
