//! The name of a replica's topic, with the series that have this name as their label.
//!
//! A topic gets another name when it enters or leaves the trash, and when a restored topic
//! displaces it. Everything else in a replica goes by the topic's id.

use thalweg_metrics::{Metrics, PartitionMetrics, TopicSeries};
use thalweg_protocol::{PartitionIndex, TopicName};

#[derive(Debug)]
pub struct Naming {
    pub(crate) topic: TopicName,
    /// The same name, or the former name of a topic in the trash.
    pub(crate) public_name: TopicName,
    pub(crate) traffic: TopicSeries,
    pub(crate) figures: Option<PartitionMetrics>,
}

impl Naming {
    pub fn new(topic: &TopicName, partition: PartitionIndex, metrics: &Metrics) -> Self {
        Self {
            topic: topic.clone(),
            public_name: topic.clone(),
            traffic: metrics.topic(topic),
            figures: Some(metrics.partition(topic, partition)),
        }
    }

    /// A topic in the trash has no series: their number is limited, and live topics need them.
    pub fn in_trash(topic: &TopicName, former_name: &TopicName) -> Self {
        Self {
            topic: topic.clone(),
            public_name: former_name.clone(),
            traffic: TopicSeries::unlisted(),
            figures: None,
        }
    }

    pub(crate) fn is_in_trash(&self) -> bool {
        self.topic != self.public_name
    }
}
