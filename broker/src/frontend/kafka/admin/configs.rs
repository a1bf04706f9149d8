//! Shows settings of topics, groups and this broker, and changes topics, groups, defaults,
//! throttles and log levels.
//!
//! `DescribeConfigs` reports exactly the settings that were set, as they were written; Kafka
//! reports a normal form, such as `true` for `TRUE`. Only values with Thalweg's units, such as
//! `7d`, come back as plain numbers.
//!
//! `AlterConfigs` keeps the settings `mirror.*`.
//!
//! Differences from Kafka:
//!
//! - `DescribeConfigs` with documentation for thousands of topics: Once the response would exceed
//!   `limits.answer_bytes_max`, the remaining settings get no documentation. The documentation is
//!   the same for every topic, and 20,000 copies take more than 100 MB.

use thalweg_cluster::{ClusterSettings, SettingChange, TopicChange};
use thalweg_config::{Defaults, GroupSettings, TopicOverrides};
use thalweg_protocol::kafka::alter_configs::{
    AlterConfigsRequest, AlterConfigsResource, AlterConfigsResponse, AlterConfigsResult,
};
use thalweg_protocol::kafka::describe_configs::{
    DescribeConfigsRequest, DescribeConfigsResource, DescribeConfigsResponse, DescribedConfig,
    DescribedResource,
};
use thalweg_protocol::kafka::incremental_alter_configs::{
    ConfigChange, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
    IncrementalAlterConfigsResponse,
};
use thalweg_protocol::kafka::{self, ApiKey};
use thalweg_protocol::{BrokerId, ErrorCode, TopicName};
use thalweg_service::api::Failure;
use thalweg_service::api::configs::alter_configs::{self, BrokerChange, ConfigAlteration, Results};
use thalweg_service::api::configs::describe_configs::{
    DescribedConfigs, Request, Response, SettingsOf,
};

use super::entries::{Entries, check_distinct};
use super::settings;
use crate::frontend::kafka::error::error_code;
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply, error_codes};

/// The types of resources on the wire.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const GROUP: i8 = 32;

/// The owner of settings: its type and name on the wire.
type Owner = (i8, String);

impl Translate for DescribeConfigsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let Self { resources, include_synonyms, include_documentation } = self;
        let resources = resources.into_iter().map(|resource| {
            let found = find(&resource);
            (resource, found)
        });
        let (entries, resources) = Entries::split(resources);
        let respond = move |result: Result<Response, Failure>| {
            let doc_bytes_max = result.as_ref().map_or(0, |response| response.doc_bytes_max);
            let doc_bytes_left = include_documentation.then_some(doc_bytes_max);
            let mut details = Details { has_synonyms: include_synonyms, doc_bytes_left };
            let results = entries.join(result.map(|response| response.settings));
            let error_codes = error_codes(&results);
            let results = results.into_iter().map(|it| details.trim(describe(it))).collect();
            Reply::new(error_codes, DescribeConfigsResponse { results, ..Default::default() })
        };
        context.begin(Request { resources, lists_sources: include_synonyms }, respond)
    }
}

/// The optional parts of a response.
struct Details {
    has_synonyms: bool,
    /// `None` if no documentation is wanted, or no more fits. It is the same for every topic, so a
    /// client can do without it.
    doc_bytes_left: Option<usize>,
}

impl Details {
    /// Removes the parts that the response does not get.
    fn trim(&mut self, mut resource: DescribedResource) -> DescribedResource {
        for config in &mut resource.configs {
            if !self.has_synonyms {
                config.synonyms = Vec::new();
            }
            let bytes = config.documentation.as_ref().map_or(0, String::len);
            self.doc_bytes_left = self.doc_bytes_left.and_then(|left| left.checked_sub(bytes));
            if self.doc_bytes_left.is_none() {
                config.documentation = None;
            }
        }
        resource
    }
}

fn describe(
    (resource, result): (DescribeConfigsResource, Result<DescribedConfigs, Failure>),
) -> DescribedResource {
    let DescribeConfigsResource { resource_type, resource_name, configuration_keys } = resource;
    let error_code = error_code(ApiKey::DescribeConfigs, &result);
    let (configs, error_message) = match result {
        Ok(settings) => (list(settings, configuration_keys.as_deref()), Some(String::new())),
        Err(failure) => (Vec::new(), Some(failure.message)),
    };
    DescribedResource { error_code, error_message, resource_type, resource_name, configs }
}

fn find(resource: &DescribeConfigsResource) -> Result<SettingsOf, Failure> {
    let resource_type = resource.resource_type;
    let name = &resource.resource_name;
    match resource_type {
        TOPIC => {
            check_name(name)?;
            let keys = resource.configuration_keys.clone().unwrap_or_default();
            Ok(SettingsOf::Topic { name: name.clone(), keys })
        }
        BROKER => broker(name).map(SettingsOf::Broker),
        BROKER_LOGGER => one_broker(name).map(SettingsOf::Loggers),
        GROUP => Ok(SettingsOf::Group(name.clone())),
        _ => Err(refuse(format!("resource type {resource_type} of {name:?} has no settings here"))),
    }
}

/// An empty name stands for what all brokers have in common.
fn broker(name: &str) -> Result<BrokerId, Failure> {
    match name.parse() {
        Ok(id @ 0..) => Ok(BrokerId::new(id)),
        _ if name.is_empty() => Ok(BrokerId::NONE),
        _ => Err(refuse(format!("broker {name:?}: expected a number that is not negative"))),
    }
}

fn one_broker(name: &str) -> Result<BrokerId, Failure> {
    if name.is_empty() {
        return Err(refuse("each broker has its own loggers: name a broker".to_owned()));
    }
    broker(name)
}

fn check_name(topic: &str) -> Result<(), Failure> {
    let name = TopicName::new(topic);
    name.map(drop).map_err(|error| Failure::new(ErrorCode::InvalidTopicName, error.to_string()))
}

fn refuse(message: String) -> Failure {
    Failure::new(ErrorCode::InvalidRequest, message)
}

/// The settings with these names, or all of them.
fn list(settings: DescribedConfigs, keys: Option<&[String]>) -> Vec<DescribedConfig> {
    let mut configs = match settings {
        // The handler has chosen them.
        DescribedConfigs::Topic(settings) => {
            return settings.into_iter().map(settings::of_topic).collect();
        }
        DescribedConfigs::Group(config, own) => settings::of_group(&config, own),
        DescribedConfigs::Broker(broker) => settings::of_broker(broker),
        DescribedConfigs::Loggers(loggers) => {
            loggers.into_iter().map(settings::of_logger).collect()
        }
    };
    if let Some(keys) = keys.filter(|keys| !keys.is_empty()) {
        configs.retain(|config| keys.contains(&config.name));
    }
    configs
}

impl Translate for AlterConfigsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let resources = self.resources.into_iter().map(|resource| {
            let AlterConfigsResource { resource_type, resource_name, configs } = resource;
            let configs = configs.into_iter().map(|config| Ok((config.name, config.value.into())));
            change((resource_type, resource_name), true, configs)
        });
        alter(context, resources, self.validate_only, |responses| AlterConfigsResponse {
            responses,
            ..Default::default()
        })
    }
}

impl Translate for IncrementalAlterConfigsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let resources = self.resources.into_iter().map(|resource| {
            let IncrementalAlterConfigsResource { resource_type, resource_name, configs } =
                resource;
            change((resource_type, resource_name), false, configs.into_iter().map(setting_change))
        });
        alter(context, resources, self.validate_only, |responses| IncrementalAlterConfigsResponse {
            responses,
            ..Default::default()
        })
    }
}

/// The change of the settings of a topic, a broker or a group.
fn change(
    owner: Owner,
    replaces_configs: bool,
    configs: impl Iterator<Item = Result<(String, SettingChange), Failure>>,
) -> (Owner, Result<ConfigAlteration, Failure>) {
    let (resource_type, name) = &owner;
    let change = match *resource_type {
        TOPIC => configs.collect::<Result<Vec<_>, _>>().and_then(|mut configs| {
            check_name(name)?;
            check_distinct(configs.iter().map(|(name, _)| name))?;
            // Mirroring tools delete every setting that their source does not set, including those
            // of other releases.
            configs
                .retain(|(key, change)| change.text().is_some() || TopicOverrides::is_known(key));
            let name = name.clone();
            Ok(ConfigAlteration::Topic(TopicChange {
                name,
                configs,
                replaces_configs,
                ..Default::default()
            }))
        }),
        BROKER => configs.collect::<Result<Vec<_>, _>>().and_then(|configs| {
            broker_change(broker(name)?, replaces_configs, configs).map(ConfigAlteration::Broker)
        }),
        BROKER_LOGGER if replaces_configs => {
            Err(refuse("only IncrementalAlterConfigs changes the levels of loggers".to_owned()))
        }
        BROKER_LOGGER => configs.collect::<Result<Vec<_>, _>>().and_then(|levels| {
            Ok(ConfigAlteration::Loggers(one_broker(name)?, single_values(levels)?))
        }),
        GROUP => configs
            .collect::<Result<Vec<_>, _>>()
            .and_then(|changes| group_change(name, replaces_configs, changes)),
        _ => Err(refuse(format!("resource type {resource_type} of {name:?} has no settings here"))),
    };
    (owner, change)
}

/// The new values of settings that are no lists; `None` restores the default.
fn single_values(
    configs: Vec<(String, SettingChange)>,
) -> Result<Vec<(String, Option<String>)>, Failure> {
    check_distinct(configs.iter().map(|(name, _)| name))?;
    let value = |(name, change): (String, SettingChange)| match change {
        SettingChange::Set { value } => Ok((name, Some(value))),
        SettingChange::Reset => Ok((name, None)),
        _ => Err(Failure::new(ErrorCode::InvalidConfig, format!("{name} is no list; set it"))),
    };
    configs.into_iter().map(value).collect()
}

fn group_change(
    group: &str,
    replaces_configs: bool,
    configs: Vec<(String, SettingChange)>,
) -> Result<ConfigAlteration, Failure> {
    let mut changes = single_values(configs)?;
    for name in GroupSettings::names().filter(|_| replaces_configs) {
        if changes.iter().all(|(given, _)| given != name) {
            changes.push((name.to_owned(), None));
        }
    }
    Ok(ConfigAlteration::Group(group.to_owned(), changes))
}

/// Requests can change the throttles, and for all brokers together the defaults for topics.
fn broker_change(
    broker: BrokerId,
    replaces_configs: bool,
    configs: Vec<(String, SettingChange)>,
) -> Result<BrokerChange, Failure> {
    check_distinct(configs.iter().map(|(name, _)| name))?;
    let is_for_all = broker == BrokerId::NONE;
    let stored_name = |(name, change): (String, SettingChange)| match settings::default_name(&name)
    {
        Some(default) if is_for_all => Ok((default, change)),
        Some(_) => Err(refuse(format!(
            "{name} applies to the whole cluster, not to broker {broker}: use --entity-default"
        ))),
        None if ClusterSettings::KAFKA_NAMES.contains(&name.as_str()) => Ok((name, change)),
        None => Err(refuse(format!(
            "{name:?} is neither a throttle nor a default for topics, such as log.retention.ms: \
             other settings of brokers are in their configuration files, and apply after a restart"
        ))),
    };
    let mut settings = configs.into_iter().map(stored_name).collect::<Result<Vec<_>, _>>()?;
    let throttles = ClusterSettings::KAFKA_NAMES.map(str::to_owned);
    for name in throttles.into_iter().chain(Defaults::names().filter(|_| is_for_all)) {
        if replaces_configs && settings.iter().all(|(given, _)| *given != name) {
            settings.push((name, SettingChange::Reset));
        }
    }
    Ok(BrokerChange { broker, settings, replaces_configs })
}

fn setting_change(change: ConfigChange) -> Result<(String, SettingChange), Failure> {
    let ConfigChange { name, config_operation, value } = change;
    let change = match (config_operation, value) {
        (0, Some(value)) => SettingChange::Set { value },
        (1, _) => SettingChange::Reset,
        (2, Some(values)) => SettingChange::Append { values },
        (3, Some(values)) => SettingChange::Subtract { values },
        (0 | 2 | 3, None) => return Err(refuse(format!("{name}: the value is missing"))),
        (other, _) => {
            return Err(refuse(format!("{name}: operation {other} is unknown; expected 0 to 3")));
        }
    };
    Ok((name, change))
}

/// Has the valid changes made, and responds to all.
fn alter<R: kafka::Request>(
    context: &RequestContext<'_, R>,
    resources: impl Iterator<Item = (Owner, Result<ConfigAlteration, Failure>)>,
    validate_only: bool,
    response: impl FnOnce(Vec<AlterConfigsResult>) -> R::Response + Send + 'static,
) -> IncomingRequest {
    let (entries, changes) = Entries::split_distinct(resources);
    let respond = move |result: Result<Results, Failure>| {
        let results = entries.join(result);
        let error_codes = error_codes(&results);
        let result = |((resource_type, resource_name), result): (Owner, Result<(), Failure>)| {
            AlterConfigsResult {
                error_code: error_code(R::API, &result),
                error_message: result.err().map(|failure| failure.message),
                resource_type,
                resource_name,
            }
        };
        Reply::new(error_codes, response(results.into_iter().map(result).collect()))
    };
    let request = alter_configs::Request { changes, validate_only };
    context.begin(request, respond)
}
