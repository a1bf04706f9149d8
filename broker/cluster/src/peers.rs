//! Calls from brokers to the controller or to each other and their replies, and the traits through
//! which brokers call each other.
//!
//! Brokers exchange the calls as opaque bodies; `encoding` defines their format. `server/`
//! implements the traits with sockets, the simulator without.

mod encoding;

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use futures_util::{StreamExt, stream};
use thalweg_protocol::{BrokerEpoch, BrokerId, DirectoryId, ErrorCode, TimestampMs};
use thalweg_runtime::transport::PeerError;

use crate::balancer::BalanceReport;
use crate::controller::RegisteredDirectory;
use crate::forming::BlankBroker;
use crate::log::metadata_log::{MetadataPart, MetadataPosition};
use crate::metadata::entry_id::{LastEntry, MetadataIndex};
use crate::metadata::field::fields;
use crate::metadata::image::{Broker, Endpoint};
use crate::metadata::request_id::RequestId;
use crate::metadata::voters::VoterId;
use crate::metadata_error::RequestResult;
use crate::own_problem::OwnProblem;
use crate::request::ControllerRequest;
use crate::usage::BrokerUsage;

/// The number of brokers to which the loss is measured at a time. Each needs dozens of sockets.
const MEASUREMENTS_MAX: usize = 8;

/// The time for measuring the loss to one address.
const MEASUREMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// A call to the controller, to a voter, or to any broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterCall {
    /// Executes a change. A repeated request gets the result of the first one.
    Submit {
        /// Distinguishes repeated requests from new ones.
        id: RequestId,
        /// The [`ControllerRequest`], encoded in a version that the controller supports.
        request: Bytes,
    },
    /// Shows that a broker is alive.
    Heartbeat(Heartbeat),
    /// Reads committed metadata.
    FetchMetadata {
        /// The position of the caller's copy.
        position: MetadataPosition,
        /// The maximum time to wait for another entry.
        wait_max: Duration,
        /// The maximum size of the reply. A single larger entry is still sent.
        bytes_max: usize,
    },
    /// Asks any broker for its view of the controller.
    DescribeController,
    /// Passes a message to a voter.
    Raft {
        /// The voter. A broker that has become another voter since refuses the message.
        to: VoterId,
        /// A request in the encoding of the voters.
        message: Bytes,
    },
    /// Asks any broker to get ready to vote, without a vote yet. Repeated calls have no further
    /// effect.
    PrepareVoter,
    /// Asks a voter whether it would vote for the caller, whose log ends with `last`. Changes
    /// nothing.
    SupportElection { to: VoterId, last: LastEntry },
    /// Tells a voter that the controller is about to stop, and no longer leads.
    Resigned,
    /// Asks any broker whether a log directory of `broker` is an older copy of the registered one.
    CheckDirectory { broker: BrokerId, directory: RegisteredDirectory },
    /// Tells any broker the addresses of the caller, which the metadata may not have yet.
    Announce { broker: BrokerId, endpoints: Vec<Endpoint> },
    /// Tells the controller how a broker is doing.
    ReportUsage(BrokerUsage),
    /// Asks for the state of the balancer.
    DescribeBalance,
    /// Asks any broker to measure the packet loss to all others.
    MeasureLoss,
    /// Asks any broker for its wall clock.
    ReadClock,
    /// Asks any broker for the problems that only it knows of.
    DescribeProblems,
}

fields! {
    /// A heartbeat of one start of a broker.
    pub struct Heartbeat {
        pub broker: BrokerId,
        /// The random number of this start.
        pub incarnation: u64,
        /// The last metadata entry that the broker has applied.
        pub applied: MetadataIndex,
        /// Unusable log directories.
        pub offline: Vec<DirectoryId>,
        /// Log directories that are full or whose sync took too long.
        pub troubled: Vec<DirectoryId>,
    }

    /// The controller's view of a broker that sent a heartbeat.
    #[derive(Copy)]
    pub struct HeartbeatReply {
        /// Whether this start is registered. If not, another one has replaced it.
        pub registered: bool,
        pub fenced: bool,
        /// The controller's last committed entry.
        pub last: MetadataIndex,
    }

    /// The packet loss between the broker that measures and one other broker.
    #[derive(Copy)]
    pub struct MeasuredLoss {
        pub peer: BrokerId,
        /// The share of round trips that lost a packet.
        pub percent: u32,
    }

    /// A broker's view of the controller.
    #[derive(Copy)]
    pub struct ControllerView {
        /// The controller according to the broker's metadata.
        pub controller: BrokerId,
        /// Whether it answered the broker's last heartbeat, or is the broker itself.
        pub is_reachable: bool,
        /// The last metadata entry that the broker has applied.
        pub last: MetadataIndex,
        /// The number of recoveries of the cluster.
        pub recovery: u32,
    }
}

/// The reply to a `ClusterCall`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterReply {
    /// The result of a change.
    Submitted {
        /// The encoded [`ControllerResponse`](crate::ControllerResponse), or the reason why there
        /// is none.
        result: Result<Bytes, ControllerCallFailure>,
        /// The metadata entry with the change.
        index: MetadataIndex,
    },
    /// The heartbeat was processed, unless the broker is not registered.
    Heartbeat(HeartbeatReply),
    /// The metadata after the caller's position.
    Metadata {
        /// Entries or a part of a snapshot.
        part: MetadataPart,
        /// The controller's last committed entry.
        last: MetadataIndex,
    },
    /// Another broker is the controller.
    NotController {
        /// The controller, if known.
        controller: Option<BrokerId>,
        /// Its addresses.
        endpoints: Vec<Endpoint>,
    },
    /// This broker's view of the controller.
    Controller(ControllerView),
    /// This broker belongs to no cluster yet.
    WithoutCluster(BlankBroker),
    /// The call failed. Nothing was changed unless the code says otherwise.
    Failed(ControllerCallFailure),
    /// The voter's response to a message, in the encoding of the voters.
    Raft(Bytes),
    /// The broker is ready to be named as this voter.
    Voter(VoterId),
    /// Whether the voter supports an election.
    Election(bool),
    /// The call has no other result.
    Noted,
    /// Whether the directory is an older copy.
    OlderCopy(bool),
    /// The registration has an older copy of a disk. The caller must repeat it with this epoch of
    /// the registered start.
    ConfirmOlderCopy(BrokerEpoch),
    /// The registered and announced addresses of all brokers, including the one that replies.
    Addresses(Vec<(BrokerId, Vec<Endpoint>)>),
    /// The wall clock of the broker that replies. Also confirms a report of the usage.
    Time(TimestampMs),
    /// The state of the balancer.
    Balance {
        report: BalanceReport,
        /// The controller's last committed entry.
        last: MetadataIndex,
    },
    /// The packet loss to each broker for which it could be measured.
    Loss(Vec<MeasuredLoss>),
    /// The problems that only this broker knows of.
    Problems(Vec<OwnProblem>),
}

impl ClusterReply {
    /// The entry that an observer must have stored to count as caught up, if this reply carries
    /// metadata.
    pub const fn last_entry(&self) -> Option<MetadataIndex> {
        if let Self::Metadata { last, .. } = self { Some(*last) } else { None }
    }

    pub(crate) const fn failed(code: ErrorCode, message: String) -> Self {
        Self::Failed(ControllerCallFailure { code, message })
    }
}

fields! {
    /// Why the controller did not execute a call.
    #[derive(thiserror::Error)]
    #[error("{message}")]
    pub struct ControllerCallFailure {
        /// The error code, on which the caller acts.
        pub code: ErrorCode,
        /// The reason, for people.
        pub message: String,
    }
}

/// Sends calls to the controller. The implementation knows the addresses of brokers, and follows
/// [`ClusterReply::NotController`] to the controller.
pub trait ControllerLink: Debug + Send + Sync + 'static {
    /// Executes a request without encoding it, if this broker is the controller. `None`: send the
    /// request as a call.
    fn execute_here<'a>(
        &'a self,
        _id: RequestId,
        _request: &'a ControllerRequest,
        _timeout: Duration,
    ) -> BoxFuture<'a, Option<RequestResult>> {
        Box::pin(async { None })
    }

    /// Sends one call. Ends by the timeout.
    fn call(
        &self,
        call: ClusterCall,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<ClusterReply, PeerError>>;
}

/// Sends calls to a certain broker, whether or not it is the controller.
pub trait BrokerLink: Debug + Send + Sync + 'static {
    /// Sends one call. Ends by the timeout.
    fn call_broker(
        &self,
        broker: BrokerId,
        call: ClusterCall,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<ClusterReply, PeerError>>;
}

/// The result of probing one address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probed {
    /// The address refuses connections.
    Refused,
    /// A broker answered with the random number of its start.
    Incarnation(u64),
    /// No response arrived in time.
    Silent,
}

/// Tests the address of a broker with new connections.
pub trait Probe: Debug + Send + Sync + 'static {
    /// Asks which start of a broker answers at an address. Ends by the timeout.
    fn probe(&self, endpoint: Endpoint, timeout: Duration) -> BoxFuture<'_, Probed>;

    /// The percentage of round trips to an address that lose a packet; `None` if it cannot be
    /// measured, for example because nothing answers. Ends by the timeout.
    fn measure_loss(&self, endpoint: Endpoint, timeout: Duration) -> BoxFuture<'_, Option<u32>>;
}

/// Asks which start answers at each address of a broker.
pub async fn probe_broker(probe: &dyn Probe, broker: &Broker, timeout: Duration) -> Vec<Probed> {
    let probes = broker.endpoints.iter().map(|at| probe.probe(at.clone(), timeout));
    join_all(probes.collect::<Vec<_>>()).await
}

/// Measures the packet loss to each of `peers`, at the first of its addresses that answers.
pub(crate) async fn measure_loss(probe: &dyn Probe, peers: Vec<Arc<Broker>>) -> Vec<MeasuredLoss> {
    let measure = async |peer: Arc<Broker>| {
        for endpoint in &peer.endpoints {
            if let Some(percent) = probe.measure_loss(endpoint.clone(), MEASUREMENT_TIMEOUT).await {
                return Some(MeasuredLoss { peer: peer.id, percent });
            }
        }
        None
    };
    let measurements: Vec<_> = peers.into_iter().map(measure).collect();
    let found: Vec<_> =
        stream::iter(measurements).buffer_unordered(MEASUREMENTS_MAX).collect().await;
    found.into_iter().flatten().collect()
}

/// Answers calls of other brokers.
pub trait CallHandler: Debug + Send + Sync + 'static {
    /// Executes one call. Ends by the timeout.
    fn answer(&self, call: ClusterCall, timeout: Duration) -> BoxFuture<'_, ClusterReply>;

    /// Called when the last connection for calls from one start of a broker has closed.
    fn disconnected(&self, incarnation: u64) -> BoxFuture<'_, ()>;
}
