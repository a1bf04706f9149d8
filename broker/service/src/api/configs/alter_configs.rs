//! Changes settings of topics, brokers and groups, which Kafka's tools can name in one request.

use std::sync::Arc;

use thalweg_cluster::request::{ChangeGroupConfigs, ChangeSettings};
use thalweg_cluster::{SettingChange, SettingEdit, TopicChange, check_omitted_defaults};
use thalweg_config::{Defaults, ListEdit};
use thalweg_protocol::{BrokerId, ErrorCode};
use tokio::time::Instant;

use super::group_settings::change_group;
use super::log_level::alter_loggers;
use super::stored_settings::change_settings;
use crate::api::topics::Alter;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, begin_checked,
};

/// Changes; each succeeds or fails on its own.
#[derive(Debug)]
pub struct Request {
    pub changes: Vec<ConfigAlteration>,
    pub validate_only: bool,
}

#[derive(Debug)]
pub enum ConfigAlteration {
    Topic(TopicChange),
    Broker(BrokerChange),
    /// This broker, and new levels by logger; `None` ends a logger's temporary level.
    Loggers(BrokerId, Vec<(String, Option<String>)>),
    /// The group, and its new values by name; `None` restores the default.
    Group(String, Vec<(String, Option<String>)>),
}

/// Changes the throttles of one broker, or the throttles and defaults of all brokers.
#[derive(Debug)]
pub struct BrokerChange {
    /// [`BrokerId::NONE`] for all brokers.
    pub broker: BrokerId,
    /// By their names in the metadata.
    pub settings: Vec<(String, SettingChange)>,
    /// Whether the resets stand for settings that the request has only left out.
    pub replaces_configs: bool,
}

/// The result of each change, in the order of the request.
pub type Results = Vec<Result<(), Failure>>;

impl Call for Request {
    type Response = Results;

    /// The changes of topics become a request of their own, which has its rule.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Results> {
        let check = |change: &ConfigAlteration| match change {
            ConfigAlteration::Topic(_) => Ok(()),
            ConfigAlteration::Broker(_) | ConfigAlteration::Loggers(..) => {
                guard.require(Operation::AlterConfigs, Resource::Cluster)
            }
            ConfigAlteration::Group(group, _) => {
                guard.require(Operation::AlterConfigs, Resource::Group(group))
            }
        };
        Ok(Permit::each(&mut self.changes, check, |_, failure| Err(failure), |results| results))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Results> {
        let deadline = Instant::now() + context.timeout;
        let Self { changes, validate_only } = self;
        let mut topics = Vec::new();
        let mut others = Vec::new();
        for (place, change) in changes.into_iter().enumerate() {
            match change {
                ConfigAlteration::Topic(change) => topics.push(change),
                other => others.push((place, other)),
            }
        }
        let topics =
            begin_checked(Alter { topics, validate_only }, Arc::clone(&services), context.clone());
        Started::pending(async move {
            let topics = topics.response().await?.topics;
            let mut results: Results = topics.into_iter().map(|(_, result)| result).collect();
            for (place, change) in others {
                let result = match change {
                    ConfigAlteration::Broker(change) => {
                        alter_broker(&services, &context, change, validate_only, deadline).await
                    }
                    ConfigAlteration::Group(group, changes) => {
                        let left = deadline.saturating_duration_since(Instant::now());
                        change_group(
                            &services,
                            &context,
                            ChangeGroupConfigs { group, changes, validate_only },
                            left,
                        )
                        .await
                    }
                    ConfigAlteration::Loggers(broker, edits) => {
                        alter_loggers(&services, &context, broker, &edits, validate_only)
                    }
                    ConfigAlteration::Topic(_) => continue,
                };
                results.insert(place.min(results.len()), result);
            }
            Ok(results)
        })
    }
}

async fn alter_broker(
    services: &Services,
    context: &Context,
    BrokerChange { broker, settings, replaces_configs }: BrokerChange,
    validate_only: bool,
    deadline: Instant,
) -> Result<(), Failure> {
    let mut edits = Vec::with_capacity(settings.len());
    for (name, change) in settings {
        let value = new_value(services, &name, change)?;
        edits.push(SettingEdit { broker, name, value });
    }
    if edits.is_empty() {
        return Ok(());
    }
    if replaces_configs {
        check_omitted_defaults(&services.metadata.image(), &services.defaults(), &edits)?;
    }
    let left = deadline.saturating_duration_since(Instant::now());
    change_settings(services, context, ChangeSettings { edits, validate_only }, left).await
}

/// The value of a setting after the change; `None` if the change deletes the value.
fn new_value(
    services: &Services,
    name: &str,
    change: SettingChange,
) -> Result<Option<String>, Failure> {
    let edited = |edit: ListEdit<'_>| {
        let invalid = |message| Failure::new(ErrorCode::InvalidConfig, message);
        let no_list = || invalid(format!("{name} is no list; set it"));
        let key = Defaults::topic_key(name).ok_or_else(no_list)?;
        let defaults = services.defaults();
        let list = defaults.cluster.topics.edited_list(key, &defaults.broker.topics, &edit);
        list.map(Some).map_err(|error| invalid(error.to_string()))
    };
    match change {
        SettingChange::Set { value } => Ok(Some(value)),
        SettingChange::Reset => Ok(None),
        SettingChange::Append { values } => edited(ListEdit::Append(&values)),
        SettingChange::Subtract { values } => edited(ListEdit::Subtract(&values)),
    }
}
