//! Topics, partition leaders and the addresses of brokers.

use super::wire::message;
use super::{Api, ApiError, Request, Wire};
use crate::codec::{DecodeError, Reader, Writer};
use crate::{BrokerEpoch, BrokerId, ClusterId, LeaderEpoch, PartitionIndex, TopicId};

message! {
    /// Requests brokers and the leaders of partitions, from any broker. Its metadata can be
    /// slightly out of date: a former leader then answers `NotLeader`.
    pub struct MetadataRequest {
        /// Topics by name; none: all topics. If both lists are empty, the response has only the
        /// brokers.
        pub names: Option<Vec<String>>,
        /// Further topics, by id.
        pub ids: Vec<TopicId>,
    }

    /// The cluster as the responding broker knows it.
    ///
    /// `host` and `port` are the advertised address of the listener through which the client is
    /// connected. They are empty and 0 for a broker that has no listener of that name.
    pub struct MetadataResponse {
        /// The cluster.
        pub cluster: ClusterId,
        /// The active controller.
        pub controller: BrokerId,
        /// The live brokers, each with its address for clients; all brokers while none is live.
        pub brokers: Vec<BrokerEndpoint>,
        /// The requested topics, first those by name. An unknown topic has the error
        /// `UnknownTopic`.
        pub topics: Vec<TopicMetadata>,
    }

    /// The address of a broker.
    pub struct BrokerEndpoint {
        /// The broker.
        pub id: BrokerId,
        /// Increases with every start of the broker.
        pub epoch: BrokerEpoch,
        /// The host name or address to connect to.
        pub host: String,
        /// The port to connect to.
        pub port: u16,
        /// The rack that it is in.
        pub rack: Option<String>,
    }

    /// One topic.
    pub struct TopicMetadata {
        /// Why there is no metadata.
        pub error: Option<ApiError>,
        /// Its name, or the requested one.
        pub name: String,
        /// Its id; zero if there is no such topic.
        pub id: TopicId,
        /// Whether only brokers may write to it.
        pub internal: bool,
        /// Its partitions, in order.
        pub partitions: Vec<PartitionMetadata>,
        /// The rule that maps keys to partitions. 0 is murmur2, the only rule so far. With an
        /// unknown rule, a client must refuse a record that has a key and no explicit partition,
        /// because equal keys would get into different partitions.
        pub partitioning: KeyPartitioning,
    }

    /// One partition.
    pub struct PartitionMetadata {
        /// The partition.
        pub partition: PartitionIndex,
        /// Its leader, or -1.
        pub leader: BrokerId,
        /// The leader's epoch.
        pub leader_epoch: LeaderEpoch,
        /// The brokers with a replica, the preferred leader first.
        pub replicas: Vec<BrokerId>,
        /// The brokers whose replicas are in sync.
        pub isr: Vec<BrokerId>,
        /// Empty in this release.
        pub offline: Vec<BrokerId>,
    }

    /// With `NotLeader`: the leader, as far as the responding broker knows.
    #[derive(Copy)]
    pub struct LeaderHint {
        /// The leader, or -1.
        pub leader: BrokerId,
        /// Its epoch.
        pub leader_epoch: LeaderEpoch,
    }
}

/// The rule that maps a record's key to a partition. All producers of a topic must use the same, so
/// that equal keys go to the same partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum KeyPartitioning {
    /// `(murmur2(key) & 0x7fffffff) % number of partitions`.
    #[default]
    Murmur2Modulo,
    /// A rule of a later release. Clients that do not know it must not choose partitions by key.
    Unknown(u16),
}

impl Wire for KeyPartitioning {
    const BYTES_MIN: usize = 2;

    fn encode(&self, writer: &mut Writer) {
        writer.u16(match self {
            Self::Murmur2Modulo => 0,
            Self::Unknown(number) => *number,
        });
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        Ok(match reader.u16(what)? {
            0 => Self::Murmur2Modulo,
            number => Self::Unknown(number),
        })
    }
}

impl Request for MetadataRequest {
    const API: Api = Api::Metadata;
    type Response = MetadataResponse;
}
