//! Opens a connection to another broker: tries addresses until both sides have accepted each other.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use thalweg_protocol::codec::DecodeError;
use thalweg_protocol::frame::{
    FrameReader, HANDSHAKE_BYTES_MAX, decode_body, decode_response_header, request_frame,
};
use thalweg_protocol::native::{
    ApiError, HandshakeRequest, HandshakeResponse, PREFACE, Purpose, Request, RequestHeader, Tags,
};
use thalweg_protocol::{BrokerId, ErrorCode};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::authentication::Distrust;
use super::caller::Caller;
use super::connection::{Driver, Peer, PeerConnection};
use super::hello::PeerIdentity;
use super::resolver::{LookupError, Resolved, Resolver};
use super::secret::ClusterSecret;
use super::socket::FrameSocket;
use super::versions::{NoCommonVersion, Versions};
use crate::transport::{PeerError, prepare};

/// The largest response in bytes. Fetches ask for less, but a single batch is sent whole, however large it is.
const ANSWER_BYTES_MAX: usize = 512 * 1024 * 1024;

/// The time for each step at one address: connecting, the handshake, and the authentication, which takes two round trips.
pub(super) const ADDRESS_MAX: Duration = Duration::from_secs(2);

/// After this time without a response, the next address is tried in parallel.
const HEAD_START: Duration = Duration::from_millis(250);

/// A possible address of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Candidate {
    pub(super) host: String,
    pub(super) port: u16,
    /// The broker that must respond there; `None` for any broker of the cluster.
    pub(super) broker: Option<BrokerId>,
}

#[derive(Clone, Debug)]
pub(super) struct Credentials {
    pub(super) secret: ClusterSecret,
    pub(super) identity: PeerIdentity,
}

/// Why a connection to one address failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failed {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Lookup(#[from] LookupError),
    #[error("its answer is no frame of the protocol: {0}")]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Distrust(#[from] Distrust),
    #[error(transparent)]
    Version(#[from] NoCommonVersion),
    #[error("its release does not talk to other brokers ({0}); upgrade it")]
    OldRelease(String),
    #[error("{0}")]
    Refused(#[from] ApiError),
    #[error("what answers is no broker: name the port that clients use, not the one for HTTP")]
    NoBroker,
    #[error("broker {0} answers there")]
    OtherBroker(BrokerId),
    #[error("it is this broker's own address")]
    Itself,
    #[error("no answer in time")]
    Silent,
}

/// The address of a candidate, and why it failed.
struct Refusal {
    address: String,
    failed: Failed,
}

/// An open connection, or the reason for each address that has failed.
type Opened = Result<(PeerConnection, Driver), Vec<Refusal>>;

/// The parameters of an attempt to open a connection.
#[derive(Clone, Copy)]
pub(super) struct Opening<'a> {
    pub(super) purpose: Purpose,
    pub(super) credentials: &'a Credentials,
    pub(super) resolver: &'a Resolver,
    pub(super) deadline: Instant,
}

/// Connects to the first of `candidates` that accepts this broker. `peer` describes the wanted broker in messages.
pub(super) async fn open(
    peer: &str,
    candidates: &[Candidate],
    purpose: Purpose,
    credentials: &Credentials,
    deadline: Instant,
) -> Result<(PeerConnection, Driver), PeerError> {
    let resolver = Resolver::system();
    Opening { purpose, credentials, resolver, deadline }.any(peer, candidates).await
}

impl Opening<'_> {
    pub(super) async fn any(
        self,
        peer: &str,
        candidates: &[Candidate],
    ) -> Result<(PeerConnection, Driver), PeerError> {
        if candidates.is_empty() {
            return Err(PeerError::NoAddress { peer: peer.to_owned() });
        }
        let mut attempts = Vec::new();
        for (index, candidate) in candidates.iter().enumerate() {
            if !candidates.iter().take(index).any(|earlier| earlier == candidate) {
                attempts.push(self.candidate(candidate));
            }
        }
        first_opened(attempts).await.map_err(|refusals| summary(peer, &refusals))
    }

    async fn candidate(self, candidate: &Candidate) -> Opened {
        let Candidate { host, port, broker } = candidate;
        let refusal = |error: LookupError| Refusal {
            address: format!("{host}:{port}"),
            failed: error.into(),
        };
        // The lookup goes on without this attempt, and the next attempt gets its result.
        let half = Instant::now() + self.deadline.saturating_duration_since(Instant::now()) / 2;
        let resolved = self.resolver.resolve(host, *port, half).await;
        let Resolved { addresses, outdated } = resolved.map_err(|error| vec![refusal(error)])?;
        let attempt = |address: SocketAddr| async move {
            let opened = self.address(address, *broker).await;
            opened.map_err(|failed| vec![Refusal { address: address.to_string(), failed }])
        };
        let opened = first_opened(addresses.into_iter().map(attempt).collect()).await;
        opened.map_err(|refusals| outdated.map(refusal).into_iter().chain(refusals).collect())
    }

    async fn address(
        self,
        address: SocketAddr,
        expected: Option<BrokerId>,
    ) -> Result<(PeerConnection, Driver), Failed> {
        let Self { purpose, credentials, .. } = self;
        let mut first = self.step(FirstCalls::connect(address)).await?;
        let began = Instant::now();
        let hello = self.step(first.handshake(purpose, credentials.identity.broker)).await?;
        let round_trip = began.elapsed();
        let versions = Versions::common(&hello.apis)?;
        let identity = self.step(first.authenticate(address, expected, credentials)).await?;
        if identity.incarnation == credentials.identity.incarnation {
            return Err(Failed::Itself);
        }
        if expected.is_some_and(|expected| expected != identity.broker) {
            return Err(Failed::OtherBroker(identity.broker));
        }
        let FirstCalls { stream, mut frames, .. } = first;
        frames.set_bytes_max(ANSWER_BYTES_MAX);
        // Records are read into a buffer that is reused; calls are small.
        let frames = if purpose == Purpose::Replica { frames.trusting() } else { frames };
        Ok(PeerConnection::new(Peer { identity, address, versions, round_trip }, stream, frames))
    }

    async fn step<T, E: Into<Failed>>(
        self,
        step: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Failed> {
        let ended = timeout_at(self.deadline.min(Instant::now() + ADDRESS_MAX), step).await;
        ended.map_err(|_elapsed| Failed::Silent)?.map_err(Into::into)
    }
}

/// Returns the first success. The next attempt begins when an earlier one has failed, or when the last one has not ended for
/// a while: its address may be behind a firewall.
async fn first_opened<F: Future<Output = Opened>>(attempts: Vec<F>) -> Opened {
    let (mut left, mut running) = (attempts.into_iter(), FuturesUnordered::new());
    let mut refusals = Vec::new();
    loop {
        running.extend(left.next());
        match tokio::time::timeout(HEAD_START, running.next()).await {
            Ok(Some(Ok(opened))) => return Ok(opened),
            Ok(Some(Err(refused))) => refusals.extend(refused),
            Ok(None) => return Err(refusals),
            Err(_elapsed) => {}
        }
    }
}

/// The error if all addresses failed. The error of a broker that responded takes precedence.
fn summary(peer: &str, refusals: &[Refusal]) -> PeerError {
    let not_accepted = refusals.iter().find_map(Refusal::not_accepted);
    not_accepted.unwrap_or_else(|| {
        let reason = |Refusal { address, failed }: &Refusal| format!("{address}: {failed}");
        let reasons: Vec<_> = refusals.iter().map(reason).collect();
        PeerError::Unreachable { peer: peer.to_owned(), reason: reasons.join("; ") }
    })
}

/// Sends the requests that open a connection, one at a time.
pub(super) struct FirstCalls {
    stream: TcpStream,
    frames: FrameReader,
    correlation: u32,
}

impl FirstCalls {
    /// Connects and sends the preface.
    pub(super) async fn connect(address: SocketAddr) -> io::Result<Self> {
        let mut stream = TcpStream::connect(address).await?;
        prepare(&stream, 1)?;
        stream.write_all(&PREFACE).await?;
        Ok(Self { stream, frames: FrameReader::new(HANDSHAKE_BYTES_MAX), correlation: 0 })
    }

    /// Sends the identity of this broker and the purpose of the connection.
    pub(super) async fn handshake(
        &mut self,
        purpose: Purpose,
        caller: BrokerId,
    ) -> Result<HandshakeResponse, Failed> {
        let client_name = match caller {
            BrokerId::NONE => "a broker that joins".to_owned(),
            caller => format!("broker {caller}"),
        };
        let request = HandshakeRequest {
            client_name,
            client_version: concat!("thalweg-broker ", env!("CARGO_PKG_VERSION")).to_owned(),
            purpose,
            features: Vec::new(),
        };
        self.send(&request).await.map_err(|failed| match failed {
            // A release without support for several brokers cannot decode the purpose.
            Failed::Refused(error) if error.code == ErrorCode::MalformedRequest => {
                Failed::OldRelease(error.message)
            }
            // The first bytes are no valid frame length, so another protocol has responded.
            Failed::Io(error) if error.kind() == io::ErrorKind::InvalidData => Failed::NoBroker,
            failed => failed,
        })
    }

    async fn authenticate(
        &mut self,
        address: SocketAddr,
        expected: Option<BrokerId>,
        credentials: &Credentials,
    ) -> Result<PeerIdentity, Failed> {
        let Credentials { secret, identity } = credentials;
        let caller = Caller::new(secret, address.ip(), *identity, expected)?;
        let answer = self.send(&caller.greet()).await?;
        let (hellos, proof) = caller.prove(&answer.token)?;
        match self.send(&proof).await {
            Ok(answer) => Ok(caller.accept(&hellos, &answer.token)?),
            // The other broker has refused. If the clusters differ, that is the reason, and a clearer one than the other's
            // message.
            Err(refused) => Err(hellos.check_clusters().map_or_else(Failed::from, |()| refused)),
        }
    }

    /// Sends a request and waits for its response.
    pub(super) async fn send<R: Request>(&mut self, request: &R) -> Result<R::Response, Failed> {
        self.correlation += 1;
        let header = RequestHeader {
            api: R::API.number(),
            version: R::API.range().version_max,
            correlation: self.correlation,
            timeout_ms: 0,
            tags: Tags::default(),
        };
        let mut socket = FrameSocket { stream: &mut self.stream, frames: &mut self.frames };
        socket.send(request_frame(&header, request)).await?;
        let (header, body) = decode_response_header(socket.receive().await?)?;
        match header.error {
            Some(error) => Err(error.into()),
            None => Ok(decode_body(body)?),
        }
    }
}

impl Refusal {
    /// The error if a broker responded and does not belong to this cluster.
    fn not_accepted(&self) -> Option<PeerError> {
        let address = self.address.clone();
        let reason = match &self.failed {
            Failed::Distrust(Distrust::Cluster { broker, caller }) => {
                return Some(PeerError::OtherCluster { address, theirs: *broker, ours: *caller });
            }
            Failed::Distrust(distrust) => distrust.to_string(),
            Failed::Version(version) => version.to_string(),
            Failed::OldRelease(_) => self.failed.to_string(),
            Failed::Refused(error) if error.code == ErrorCode::AuthenticationFailed => {
                error.message.clone()
            }
            Failed::Io(_)
            | Failed::Lookup(_)
            | Failed::Decode(_)
            | Failed::Refused(_)
            | Failed::NoBroker
            | Failed::OtherBroker(_)
            | Failed::Itself
            | Failed::Silent => return None,
        };
        Some(PeerError::NotAccepted { address, reason })
    }
}
