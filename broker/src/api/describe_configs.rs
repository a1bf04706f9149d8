//! Describes the settings of topics and of this broker, with their sources.

use std::sync::Arc;

use thalweg_protocol::{BrokerId, ErrorCode};

use super::in_pool::answer_all;
use super::named_topics::check_size;
use super::{Call, Context, Failure, Services, Started, Wait};
use crate::cluster::{Configs, Rules, stored_defaults};
use crate::config::{BrokerConfig, DescribedSetting, SettingSource, TopicConfig};

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) resources: Vec<Resource>,
}

/// The owner of settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Resource {
    Topic(String),
    /// This broker, or [`BrokerId::NONE`]. Others have to be asked themselves.
    Broker(BrokerId),
}

/// The settings of each resource, in the order of the request.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) settings: Vec<Result<Settings, Failure>>,
}

#[derive(Debug)]
pub(crate) enum Settings {
    Topic(Vec<DescribedSetting>),
    Broker {
        config: Arc<BrokerConfig>,
        /// The number of replicas that new topics get in this cluster.
        replication_factor: usize,
    },
}

/// The approximate size of a setting in a response, with its description.
const SETTING_BYTES: usize = 320;

/// More settings than a resource has.
const SETTINGS_MAX: usize = 100;

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, services: Arc<Services>, _: Context) -> Started<Response> {
        answer_all(services, self.resources.len(), move |services| {
            check_size(services, self.resources.iter().map(|_| SETTINGS_MAX * SETTING_BYTES))?;
            let settings = self.resources.iter().map(|resource| describe(services, resource));
            Ok(Response { settings: settings.collect() })
        })
    }
}

fn describe(services: &Services, resource: &Resource) -> Result<Settings, Failure> {
    let image = services.metadata.image();
    let me = services.table.me();
    match resource {
        Resource::Topic(name) => {
            let topic = image.topic_named(name).ok_or_else(|| {
                Failure::new(ErrorCode::UnknownTopic, format!("there is no topic {name:?}"))
            })?;
            let replicas = topic.partitions.first().map_or(1, |first| first.replicas.len());
            Ok(Settings::Topic(topic_settings(&services.config, replicas, &topic.configs)))
        }
        Resource::Broker(broker) if [me, BrokerId::NONE].contains(broker) => {
            let config = Arc::clone(&services.config);
            let replication_factor = Rules::of(&config).replication_factor(image.brokers().len());
            Ok(Settings::Broker { config, replication_factor })
        }
        Resource::Broker(broker) => {
            let message = format!("this is broker {me}; ask broker {broker} for its settings");
            Err(Failure::new(ErrorCode::InvalidRequest, message))
        }
    }
}

/// All settings of a topic with `replicas` replicas, which stores `configs`. Settings that the controller has added to
/// each such topic count as defaults.
pub(crate) fn topic_settings(
    config: &BrokerConfig,
    replicas: usize,
    configs: &Configs,
) -> Vec<DescribedSetting> {
    let added = stored_defaults(replicas, &config.topic_defaults);
    let is_chosen = |(key, value): &(&String, &String)| added.get(*key) != Some(*value);
    let chosen = configs.iter().filter(is_chosen).map(|(key, value)| (key.clone(), value.clone()));
    let chosen: Configs = chosen.collect();
    let mut settings = TopicConfig::describe_with_kafkas(&config.topic_defaults, &chosen);
    for setting in settings.iter_mut().filter(|it| it.source != SettingSource::Topic) {
        // The default of `min.insync.replicas` depends on the number of replicas.
        if let Some(value) = added.get(setting.key) {
            setting.value.clone_from(value);
        }
    }
    settings
}
