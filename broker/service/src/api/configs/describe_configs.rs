//! Describes the settings of topics, groups and this broker, with their sources.

use std::iter::once;
use std::sync::Arc;

use thalweg_cluster::{Configs, Endpoint, Image, Rules, TopicSettings};
use thalweg_config::{AppliedDefaults, BrokerConfig, DescribedSetting, GroupSettings};
use thalweg_protocol::{BrokerId, ErrorCode};

use super::log_level::describe_loggers;
use crate::api::in_pool::answer_all;
use crate::api::named_topics::check_size;
use crate::api::{
    Authorized, Call, Checked, Failure, Guard, Operation, Permit, Resource, Services, Started,
};

#[derive(Debug)]
pub struct Request {
    pub resources: Vec<SettingsOf>,
    /// Whether the response will list, for each setting, the value of each source.
    pub lists_sources: bool,
}

/// The owner of settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingsOf {
    Topic {
        name: String,
        /// The names of the wanted settings; empty for all.
        keys: Vec<String>,
    },
    /// This broker, or [`BrokerId::NONE`]. Others have to be asked themselves.
    Broker(BrokerId),
    /// The log levels of this broker.
    Loggers(BrokerId),
    /// A group has settings even before it exists.
    Group(String),
}

#[derive(Debug)]
pub struct Response {
    /// The settings of each resource, in the order of the request.
    pub settings: Vec<Result<DescribedConfigs, Failure>>,
    /// The part of `limits.answer_bytes_max` that is left for the texts that explain the settings.
    pub doc_bytes_max: usize,
}

#[derive(Debug)]
pub enum DescribedConfigs {
    Topic(Vec<DescribedSetting>),
    Broker(BrokerSettings),
    /// Each logger with its level.
    Loggers(Vec<(String, String)>),
    /// The broker's settings for consumer groups, and the group's own settings.
    Group(Arc<BrokerConfig>, Vec<DescribedSetting>),
}

#[derive(Debug)]
pub struct BrokerSettings {
    pub config: Arc<BrokerConfig>,
    pub defaults: AppliedDefaults,
    /// The number of replicas that new topics get in this cluster.
    pub replication_factor: usize,
    /// The addresses that clients get for its listeners.
    pub endpoints: Vec<Endpoint>,
    /// The settings that the metadata has for this broker; empty if the request is for all brokers.
    pub stored: Configs,
    pub stored_for_all: Configs,
}

/// Upper estimates of sizes in a response: a resource without its name and settings, all settings
/// of a broker or a group, and a setting or one of its sources without name and value.
const RESOURCE_BYTES: usize = 64;
const BROKER_BYTES: usize = 12 * 1024;
const GROUP_BYTES: usize = 8 * 1024;
const SETTING_BYTES: usize = 12;

impl Call for Request {
    type Response = Response;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        let check = |owner: &SettingsOf| {
            let resource = match owner {
                SettingsOf::Topic { name, .. } => Resource::Topic(name),
                SettingsOf::Broker(_) | SettingsOf::Loggers(_) => Resource::Cluster,
                SettingsOf::Group(name) => Resource::Group(name),
            };
            guard.require(Operation::DescribeConfigs, resource)
        };
        Ok(Permit::each(
            &mut self.resources,
            check,
            |_, failure| Err(failure),
            |it| &mut it.settings,
        ))
    }

    fn begin(self, Checked { services, .. }: Checked<Self>) -> Started<Response> {
        answer_all(services, self.resources.len(), move |services| answer(services, &self))
    }
}

fn answer(services: &Services, request: &Request) -> Result<Response, Failure> {
    let image = services.metadata.image();
    let defaults = services.defaults();
    let mut settings = Vec::new();
    let mut bytes = 0;
    for resource in &request.resources {
        let described = describe(services, &image, &defaults, resource);
        bytes += size(resource, &described, request.lists_sources);
        // Check after each resource: a short request can name one many times.
        check_size(services, once(bytes))?;
        settings.push(described);
    }
    let bytes_max = usize::try_from(services.config.limits.answer_bytes_max.bytes());
    Ok(Response { settings, doc_bytes_max: bytes_max.unwrap_or(usize::MAX).saturating_sub(bytes) })
}

fn describe(
    services: &Services,
    image: &Image,
    defaults: &AppliedDefaults,
    resource: &SettingsOf,
) -> Result<DescribedConfigs, Failure> {
    let me = services.table.me();
    match resource {
        SettingsOf::Topic { name, keys } => {
            let topic = image.topic_named(name).ok_or_else(|| {
                Failure::new(ErrorCode::UnknownTopic, format!("there is no topic {name:?}"))
            })?;
            let mut described = TopicSettings::sources(topic, defaults).describe_for_kafka();
            described
                .retain(|setting| keys.is_empty() || keys.iter().any(|key| key == setting.key));
            described.shrink_to_fit();
            Ok(DescribedConfigs::Topic(described))
        }
        SettingsOf::Broker(broker) if [me, BrokerId::NONE].contains(broker) => {
            let config = Arc::clone(&services.config);
            let replication_factor = Rules::of(&config).replication_factor(image.brokers().len());
            let endpoints = image.broker(me).map_or_default(|it| it.endpoints.clone());
            let stored_for = |owner| -> Configs {
                let stored = image.settings().stored(owner);
                stored.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
            };
            let stored = if *broker == me { stored_for(me) } else { Configs::new() };
            let stored_for_all = stored_for(BrokerId::NONE);
            Ok(DescribedConfigs::Broker(BrokerSettings {
                config,
                defaults: defaults.clone(),
                replication_factor,
                endpoints,
                stored,
                stored_for_all,
            }))
        }
        SettingsOf::Loggers(broker) => {
            describe_loggers(services, *broker).map(DescribedConfigs::Loggers)
        }
        SettingsOf::Group(name) => {
            let own = GroupSettings::describe(image.group_configs().of(name));
            Ok(DescribedConfigs::Group(Arc::clone(&services.config), own))
        }
        SettingsOf::Broker(broker) => {
            let message = format!("this is broker {me}; ask broker {broker} for its settings");
            Err(Failure::new(ErrorCode::InvalidRequest, message))
        }
    }
}

/// The approximate size of a resource in a response, without the texts that explain its settings.
fn size(
    resource: &SettingsOf,
    described: &Result<DescribedConfigs, Failure>,
    lists_sources: bool,
) -> usize {
    let of_setting = |setting: &DescribedSetting| {
        let entry = |value: &String| SETTING_BYTES + setting.key.len() + value.len();
        let sources = once(&setting.value).chain(setting.fallbacks.iter().map(|(_, value)| value));
        entry(&setting.value) + if lists_sources { sources.map(entry).sum::<usize>() } else { 0 }
    };
    let name = match resource {
        SettingsOf::Topic { name, .. } | SettingsOf::Group(name) => name.len(),
        SettingsOf::Broker(_) | SettingsOf::Loggers(_) => 0,
    };
    let content = match described {
        Ok(DescribedConfigs::Topic(settings)) => settings.iter().map(of_setting).sum(),
        Ok(DescribedConfigs::Broker(_)) => BROKER_BYTES,
        Ok(DescribedConfigs::Loggers(loggers)) => {
            loggers.iter().map(|(logger, level)| SETTING_BYTES + logger.len() + level.len()).sum()
        }
        Ok(DescribedConfigs::Group(..)) => GROUP_BYTES,
        Err(failure) => failure.message.len(),
    };
    RESOURCE_BYTES + name + content
}
