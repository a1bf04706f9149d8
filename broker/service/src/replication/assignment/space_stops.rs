//! Tells the open replicas whether their partitions are stopped for lack of space. Followers are
//! told, too, so that a new leader knows it before its first append.

use thalweg_cluster::{Image, Partition, StopsInForce, Topic};
use thalweg_protocol::TopicPartition;

use super::Assignment;

impl Assignment {
    /// Visits all topics only if the stops have changed.
    pub(super) fn adopt_space_stops(&mut self, image: &Image) {
        let former = std::mem::replace(&mut self.space_stops, StopsInForce::of(image));
        if former != self.space_stops {
            image.topics().for_each(|topic| self.set_space_stops(topic));
        } else if !former.is_empty() {
            let changed = image.changed_topics(&self.done).filter_map(|topic| topic.new);
            changed.for_each(|topic| self.set_space_stops(topic));
        }
    }

    /// Why the partition takes no records, with the remedy.
    pub(super) fn space_stop(&self, topic: &Topic, entry: &Partition) -> Option<String> {
        self.space_stops.refusal(topic, entry)
    }

    fn set_space_stops(&self, topic: &Topic) {
        for entry in topic.partitions.iter().filter(|it| it.replica(self.options.broker).is_some())
        {
            if let Ok(replica) = self.options.table.get(TopicPartition::new(topic.id, entry.index))
            {
                replica.set_space_stop(self.space_stop(topic, entry));
            }
        }
    }
}
