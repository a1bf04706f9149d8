//! Questions to a broker about the ends of the logs that it leads, in the request that clients use for them.

use thalweg_protocol::native::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic, ListedTopic,
    OffsetQuery,
};
use thalweg_protocol::{Isolation, LeaderEpoch, TopicPartition};

use super::by_topic::by_topic;
use crate::coordinator::LogEnds;

/// Asks for both ends of each log.
pub(crate) fn from_log_ends(partitions: Vec<TopicPartition>) -> ListOffsetsRequest {
    let both = |at| [(at, OffsetQuery::Earliest), (at, OffsetQuery::Latest)];
    let partition = |at: TopicPartition, query| ListOffsetsPartition {
        partition: at.partition,
        leader_epoch: LeaderEpoch::UNCHECKED,
        query,
    };
    let asked = partitions.into_iter().flat_map(both).collect();
    let topics =
        by_topic(asked, partition, |topic, partitions| ListOffsetsTopic { topic, partitions });
    ListOffsetsRequest { topics, isolation: Isolation::ReadUncommitted, for_lag: true }
}

/// The ends of those logs that the broker leads.
pub(crate) fn to_log_ends(response: ListOffsetsResponse) -> Vec<(TopicPartition, LogEnds)> {
    let of_topic = |ListedTopic { topic, partitions }: ListedTopic| {
        let (pairs, _) = partitions.as_chunks::<2>();
        let ends = pairs.iter().filter_map(|[first, last]| {
            let is_known = first.error.is_none() && last.error.is_none();
            let ends = LogEnds { log_start: first.offset, high_watermark: last.offset };
            is_known.then_some((TopicPartition { topic, partition: first.partition }, ends))
        });
        ends.collect::<Vec<_>>()
    };
    response.topics.into_iter().flat_map(of_topic).collect()
}
