//! Describes the settings, offsets and sizes of topics.

use std::sync::Arc;

use thalweg_protocol::TopicPartition;

use super::in_pool::answer_all;
use super::named_topics::{Missing, by_name, check_size, count, size};
use super::{Call, Context, Failure, Services, Started, Wait};
use crate::cluster::{Partition, Topic};
use crate::config::{DescribedSetting, TopicConfig};
use crate::partition::Description as LogDescription;

/// Topic names; `None` for all topics.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) names: Option<Vec<String>>,
}

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) topics: Vec<Result<Description, Missing>>,
}

#[derive(Debug)]
pub(crate) struct Description {
    pub(crate) topic: Arc<Topic>,
    pub(crate) partitions: Vec<PartitionDescription>,
    pub(crate) configs: Vec<DescribedSetting>,
}

/// A partition's metadata, and the offsets of this broker's replica.
#[derive(Debug)]
pub(crate) struct PartitionDescription {
    pub(crate) partition: Arc<Partition>,
    pub(crate) log: Result<LogDescription, Failure>,
}

/// The approximate size of a setting and its source in a response.
const SETTING_BYTES: usize = 64;

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, services: Arc<Services>, _: Context) -> Started<Response> {
        let topics = count(&services, self.names.as_deref());
        answer_all(services, topics, move |services| answer(services, &self))
    }
}

fn answer(services: &Services, request: &Request) -> Result<Response, Failure> {
    let topics = by_name(&services.metadata.image(), request.names.as_deref());
    let settings = topics.iter().flatten().next().map_or(0, |topic| configs(services, topic).len());
    check_size(services, topics.iter().map(|topic| size(topic, settings * SETTING_BYTES)))?;
    let describe = |topic: Arc<Topic>| Description {
        partitions: topic
            .partitions
            .iter()
            .map(|partition| PartitionDescription {
                log: services
                    .table
                    .get(TopicPartition::new(topic.id, partition.index))
                    .map(|partition| partition.describe())
                    .map_err(Failure::from),
                partition: Arc::clone(partition),
            })
            .collect(),
        configs: configs(services, &topic),
        topic,
    };
    Ok(Response { topics: topics.into_iter().map(|topic| topic.map(describe)).collect() })
}

/// All settings of the topic, with their sources.
fn configs(services: &Services, topic: &Topic) -> Vec<DescribedSetting> {
    TopicConfig::describe(&services.config.topic_defaults, &topic.configs)
}
