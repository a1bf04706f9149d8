//! Describes the settings, offsets and sizes of topics.

use std::sync::Arc;

use thalweg_cluster::{Partition, Topic, TopicSettings};
use thalweg_config::DescribedSetting;
use thalweg_partition::Description as LogDescription;
use thalweg_protocol::TopicPartition;

use super::in_pool::answer_all;
use super::named_topics::{Missing, by_name, check_size, count, size};
use super::{
    Authorized, Call, Checked, Failure, Guard, Operation, Permit, Resource, Services, Started, View,
};

/// Topic names; `None` for all topics.
#[derive(Debug)]
pub struct Request {
    pub names: Option<Vec<String>>,
}

#[derive(Debug)]
pub struct Response {
    pub topics: Vec<Result<Description, Missing>>,
}

#[derive(Debug)]
pub struct Description {
    pub topic: Arc<Topic>,
    pub partitions: Vec<PartitionDescription>,
    pub configs: Vec<DescribedSetting>,
}

/// A partition's metadata, and the offsets of this broker's replica.
#[derive(Debug)]
pub struct PartitionDescription {
    pub partition: Arc<Partition>,
    pub log: Result<LogDescription, Failure>,
}

/// The size of a setting in a response, without its name, value and documentation.
const SETTING_BYTES: usize = 8;

/// The most topics in a response that documents their settings. The documentation is the same for
/// each topic, and would be most of a longer response.
const DOCUMENTED_MAX: usize = 100;

impl Call for Request {
    type Response = Response;

    /// The handler finds topics through the view, and shows settings only with the right to
    /// describe them.
    fn rule(&mut self, _: &Guard<'_>) -> Authorized<Response> {
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Response> {
        let topics = count(&services, self.names.as_deref());
        let view = Guard::new(&services, &context).view();
        answer_all(services, topics, move |services| answer(services, &view, &self))
    }
}

fn answer(services: &Services, view: &View, request: &Request) -> Result<Response, Failure> {
    let topics = by_name(view, request.names.as_deref());
    let defaults = services.defaults();
    let configs = |topic: &Topic| TopicSettings::sources(topic, &defaults).describe();
    let typical = topics.iter().flatten().next().map_or_default(|it| configs(it));
    let setting_bytes =
        typical.iter().map(|setting| SETTING_BYTES + setting.key.len() + setting.value.len()).sum();
    let doc_bytes: usize = typical.iter().map(|it| it.doc.len()).sum();
    let check = |bytes| check_size(services, topics.iter().map(|topic| size(topic, bytes)));
    check(setting_bytes)?;
    let has_docs = topics.len() <= DOCUMENTED_MAX && check(setting_bytes + doc_bytes).is_ok();
    let shown = |setting: DescribedSetting| DescribedSetting {
        doc: if has_docs { setting.doc } else { "" },
        ..setting
    };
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
        configs: if view.allows(Operation::DescribeConfigs, Resource::Topic(topic.name.as_str())) {
            configs(&topic).into_iter().map(shown).collect()
        } else {
            Vec::new()
        },
        topic,
    };
    Ok(Response { topics: topics.into_iter().map(|topic| topic.map(describe)).collect() })
}
