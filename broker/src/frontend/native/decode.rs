//! Decodes frames of the native protocol to requests of `api`.

mod body;
mod groups;

use std::time::Duration;

use thalweg_protocol::codec::Reader;
use thalweg_protocol::native::{self, Api, RequestHeader};
use thalweg_protocol::{ErrorCode, Offset, TopicPartition};

use self::body::whole;
use super::replicas::{to_fetch, to_read, to_synced};
use crate::api::{
    Failure, Request, compact_topics, delete_records, describe_replicas, describe_topics,
    elect_leaders, fetch, init_producer,
};
use crate::api::{
    leader_epoch, list_offsets, metadata, peers, produce, rebuild_replicas, remove_broker,
    stray_replicas, topics, upgrade_cluster, voters,
};
use crate::cluster::{NewTopic, TopicChange, TopicSelector};
use crate::partition::OffsetQuery;

/// A decoded request.
#[derive(Debug)]
pub(crate) enum Decoded {
    /// The first request on a connection.
    Handshake(native::HandshakeRequest),
    /// A round of authentication.
    Authenticate(native::AuthenticateRequest),
    /// Asks for the broker's incarnation.
    Probe,
    /// A request for a handler.
    Request(Request),
}

/// Decodes a request on a connection whose handshake is done.
pub(crate) fn decode_request(header: &RequestHeader, body: Reader) -> Result<Request, Failure> {
    match decode(header, body)? {
        Decoded::Request(request) => Ok(request),
        Decoded::Handshake(_) => Err(Failure::new(
            ErrorCode::InvalidRequest,
            "the handshake of this connection is done; open another connection for another one",
        )),
        Decoded::Authenticate(request) => Err(Failure::new(
            ErrorCode::AuthenticationFailed,
            format!("mechanism {:?}: this broker asks for no authentication", request.mechanism),
        )),
        Decoded::Probe => Err(Failure::new(
            ErrorCode::NotAuthorized,
            "a probe is answered on a connection for brokers, before its authentication",
        )),
    }
}

/// Decodes the body of the request with this `header`.
pub(crate) fn decode(header: &RequestHeader, body: Reader) -> Result<Decoded, Failure> {
    let Some(api) = Api::from_number(header.api) else {
        return Err(Failure::new(
            ErrorCode::UnsupportedVersion,
            format!("request number {} is unknown to this broker", header.api),
        ));
    };
    let range = api.range();
    if !(range.version_min..=range.version_max).contains(&header.version) {
        return Err(Failure::new(
            ErrorCode::UnsupportedVersion,
            format!(
                "{} version {} is unknown to this broker, which speaks {} to {}",
                api.name(),
                header.version,
                range.version_min,
                range.version_max
            ),
        ));
    }
    decode_body(api, body)
}

#[expect(clippy::too_many_lines, reason = "a flat table with one arm for each request")]
fn decode_body(api: Api, body: Reader) -> Result<Decoded, Failure> {
    let request = match api {
        Api::Handshake => return whole(api, body).map(Decoded::Handshake),
        Api::Authenticate => return whole(api, body).map(Decoded::Authenticate),
        Api::Probe => {
            whole::<native::ProbeRequest>(api, body)?;
            return Ok(Decoded::Probe);
        }
        Api::Metadata => Request::Metadata(from_metadata(whole(api, body)?)),
        Api::DescribeCluster => {
            whole::<native::DescribeClusterRequest>(api, body)?;
            Request::DescribeCluster
        }
        Api::CheckCluster => {
            Request::CheckCluster(whole::<native::CheckClusterRequest>(api, body)?.stop)
        }
        Api::DescribeReplicas => {
            let native::DescribeReplicasRequest { names, behind_only } = whole(api, body)?;
            Request::DescribeReplicas(describe_replicas::Request { names, behind_only })
        }
        Api::ElectLeaders => Request::ElectLeaders(from_elect_leaders(whole(api, body)?)),
        Api::StrayReplicas => {
            let native::StrayReplicasRequest { remove } = whole(api, body)?;
            let remove = remove.iter().map(|it| TopicPartition::new(it.topic, it.partition));
            Request::StrayReplicas(stray_replicas::Request { remove: remove.collect() })
        }
        Api::RebuildReplicas => {
            let native::RebuildReplicasRequest { broker } = whole(api, body)?;
            Request::RebuildReplicas(rebuild_replicas::Request { broker })
        }
        Api::RemoveBroker => Request::RemoveBroker(from_remove_broker(whole(api, body)?)),
        Api::UpgradeCluster => Request::UpgradeCluster(from_upgrade(&whole(api, body)?)),
        Api::Voters => Request::Voters(from_voters(whole(api, body)?)),
        Api::CreateTopics => Request::CreateTopics(from_create_topics(whole(api, body)?)),
        Api::DeleteTopics => Request::DeleteTopics(from_delete_topics(whole(api, body)?)),
        Api::AlterTopics => Request::AlterTopics(from_alter_topics(whole(api, body)?)),
        Api::DescribeTopics => {
            let native::DescribeTopicsRequest { names } = whole(api, body)?;
            Request::DescribeTopics(describe_topics::Request { names })
        }
        Api::CompactTopics => Request::CompactTopics(from_compact_topics(whole(api, body)?)),
        Api::Produce => Request::Produce(from_produce(whole(api, body)?)),
        Api::Fetch => Request::Fetch(from_fetch(whole(api, body)?)),
        Api::ListOffsets => Request::ListOffsets(from_list_offsets(whole(api, body)?)),
        Api::InitProducer => {
            let native::InitProducerRequest { transactional_id, producer, epoch } =
                whole(api, body)?;
            Request::InitProducer(init_producer::Request { transactional_id, producer, epoch })
        }
        Api::LeaderEpoch => Request::LeaderEpoch(from_leader_epoch(whole(api, body)?)),
        Api::DeleteRecords => Request::DeleteRecords(from_delete_records(whole(api, body)?)),
        Api::FindCoordinator
        | Api::GroupHeartbeat
        | Api::CommitOffsets
        | Api::FetchOffsets
        | Api::DescribeGroups
        | Api::ListGroups
        | Api::DeleteGroups
        | Api::DeleteOffsets => Request::Group(groups::decode(api, body)?),
        Api::ClusterCall => {
            let native::ClusterCallRequest { body } = whole(api, body)?;
            Request::Peer(peers::Request::ClusterCall(body))
        }
        Api::ReplicaFetch => {
            Request::Peer(peers::Request::ReplicaFetch(to_fetch(whole(api, body)?)))
        }
        Api::ReplicaRead => Request::Peer(peers::Request::ReplicaRead(to_read(whole(api, body)?))),
        Api::ReplicaSynced => {
            Request::Peer(peers::Request::ReplicaSynced(to_synced(whole(api, body)?)))
        }
    };
    Ok(Decoded::Request(request))
}

/// Converts a size in bytes. A size beyond `usize` means no limit.
fn size(bytes: u32) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

fn from_metadata(request: native::MetadataRequest) -> metadata::Request {
    metadata::Request { names: request.names, ids: request.ids, creates_missing: false }
}

fn from_elect_leaders(request: native::ElectLeadersRequest) -> elect_leaders::Request {
    let election = |it: native::Election| elect_leaders::Election {
        partition: TopicPartition::new(it.topic, it.partition),
        leader: it.leader,
        unclean: it.unclean,
    };
    elect_leaders::Request { elections: request.elections.into_iter().map(election).collect() }
}

fn from_remove_broker(request: native::RemoveBrokerRequest) -> remove_broker::Request {
    remove_broker::Request { broker: request.broker, accept_loss: request.accept_loss }
}

const fn from_upgrade(request: &native::UpgradeClusterRequest) -> upgrade_cluster::Request {
    upgrade_cluster::Request { validate_only: request.validate_only }
}

fn from_voters(request: native::VotersRequest) -> voters::Request {
    voters::Request { choose: request.choose, accept_single: request.accept_single }
}

fn from_create_topics(request: native::CreateTopicsRequest) -> topics::Create {
    let topic = |topic: native::NewTopic| NewTopic {
        name: topic.name,
        partitions: (topic.partitions != -1).then_some(topic.partitions),
        replication_factor: (topic.replication_factor != -1).then_some(topic.replication_factor),
        configs: topic.configs.into_iter().map(|entry| (entry.key, entry.value)).collect(),
        ..NewTopic::default()
    };
    topics::Create {
        topics: request.topics.into_iter().map(topic).collect(),
        validate_only: request.validate_only,
    }
}

fn from_delete_topics(request: native::DeleteTopicsRequest) -> topics::Delete {
    let topic = |name| TopicSelector::Name { name };
    topics::Delete { topics: request.names.into_iter().map(topic).collect() }
}

fn from_alter_topics(request: native::AlterTopicsRequest) -> topics::Alter {
    let topic = |topic: native::AlterTopic| TopicChange {
        name: topic.name,
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: topic.configs.into_iter().map(|it| (it.key, it.value.into())).collect(),
        ..TopicChange::default()
    };
    topics::Alter {
        topics: request.topics.into_iter().map(topic).collect(),
        validate_only: request.validate_only,
    }
}

fn from_produce(request: native::ProduceRequest) -> produce::Request {
    let acks = match request.acks {
        native::Acks::None => produce::Acks::None,
        native::Acks::Leader => produce::Acks::Leader,
        native::Acks::All => produce::Acks::All,
    };
    let mut items = Vec::new();
    for topic in request.topics {
        items.extend(topic.partitions.into_iter().map(|partition| produce::Item {
            partition: TopicPartition::new(topic.topic, partition.partition),
            leader_epoch: partition.leader_epoch,
            records: partition.records,
        }));
    }
    produce::Request { acks, idempotence: produce::Idempotence::Strict, items }
}

fn from_fetch(request: native::FetchRequest) -> fetch::Request {
    let mut items = Vec::new();
    for topic in request.topics {
        items.extend(topic.partitions.into_iter().map(|partition| fetch::Item {
            partition: TopicPartition::new(topic.topic, partition.partition),
            leader_epoch: partition.leader_epoch,
            last_epoch: partition.last_epoch,
            offset: partition.offset,
            bytes_max: size(partition.bytes_max),
        }));
    }
    fetch::Request {
        wait_max: Duration::from_millis(u64::from(request.wait_ms_max)),
        bytes_min: size(request.bytes_min),
        bytes_max: size(request.bytes_max),
        items,
    }
}

fn from_list_offsets(request: native::ListOffsetsRequest) -> list_offsets::Request {
    let query = |query| match query {
        native::OffsetQuery::Earliest => OffsetQuery::Earliest,
        native::OffsetQuery::Latest => OffsetQuery::Latest,
        native::OffsetQuery::MaxTimestamp => OffsetQuery::MaxTimestamp,
        native::OffsetQuery::AtOrAfter(time) => OffsetQuery::AtOrAfter(time),
    };
    let mut items = Vec::new();
    for topic in request.topics {
        items.extend(topic.partitions.into_iter().map(|partition| list_offsets::Item {
            partition: TopicPartition::new(topic.topic, partition.partition),
            leader_epoch: partition.leader_epoch,
            query: query(partition.query),
        }));
    }
    list_offsets::Request { items }
}

fn from_leader_epoch(request: native::LeaderEpochRequest) -> leader_epoch::Request {
    let mut items = Vec::new();
    for topic in request.topics {
        items.extend(topic.partitions.into_iter().map(|partition| leader_epoch::Item {
            partition: TopicPartition::new(topic.topic, partition.partition),
            leader_epoch: partition.leader_epoch,
            wanted: partition.wanted,
        }));
    }
    leader_epoch::Request { items }
}

fn from_delete_records(request: native::DeleteRecordsRequest) -> delete_records::Request {
    let mut items = Vec::new();
    for topic in request.topics {
        items.extend(topic.partitions.into_iter().map(|partition| delete_records::Item {
            partition: TopicPartition::new(topic.topic, partition.partition),
            before: (partition.before != Offset::NONE).then_some(partition.before),
        }));
    }
    delete_records::Request { items }
}

fn from_compact_topics(request: native::CompactTopicsRequest) -> compact_topics::Request {
    let mut items = Vec::new();
    for native::CompactTopic { topic, partitions } in request.topics {
        items.extend(partitions.into_iter().map(|partition| TopicPartition::new(topic, partition)));
    }
    compact_topics::Request { items, run: request.run }
}
