//! The first request of a connection: who the client is, and what it opens the connection for.
//!
//! Until then a connection has little memory and a deadline. The first request of the native
//! protocol is its handshake. Kafka's protocol has none: a valid header is enough, and the request
//! itself is handled like all later ones.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::{LoginContext, Principal};
use thalweg_cluster::METADATA_VERSION;
use thalweg_config::{Protocol, TlsMode};
use thalweg_metrics::TlsFailure;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::frame::{
    FrameReader, HANDSHAKE_BYTES_MAX, WireProtocol, decode_request_header,
};
use thalweg_protocol::native::{Api, HandshakeRequest, HandshakeResponse, PREFACE, Purpose};
use thalweg_service::api::Failure;
use thalweg_tls::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::capacity::admission::Admitted;
use super::capacity::limits::ConnectionLimits;
use super::client_usage::{ClientOrigin, ClientUsage};
use super::closed::Closed;
use super::listener_context::{BrokerIdentity, ClientService, ListenerContext};
use super::tls::Channel;
use crate::frontend::kafka::first_client_id;
use crate::frontend::native::{Decoded, decode, encode_failure, encode_handshake};
use crate::frontend::{ConnectionCodec, Frontend};

/// The start of the feature with which a broker tells other brokers the highest metadata version
/// that it supports.
pub(super) const METADATA_VERSION_FEATURE: &str = "metadata-version-";

/// Longer client names are truncated, because they appear in logs.
const NAME_CHARS_MAX: usize = 255;

/// The client of a connection.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub(super) address: SocketAddr,
    pub(super) name: String,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.name, self.address)
    }
}

/// A connection whose client is known.
pub(super) struct Greeting {
    /// Contains what has arrived behind the handshake request.
    pub(super) frames: FrameReader,
    /// The correlation id of the handshake request, which has no response yet. `None` in Kafka's
    /// protocol.
    handshake: Option<u32>,
    pub(super) purpose: Purpose,
    /// The client's library and its version; empty in Kafka's protocol, which names them later.
    library: String,
    pub(super) peer: Peer,
    pub(super) channel: Channel,
}

/// A connection whose handshake is done.
pub(super) struct Opened {
    pub(super) codec: ConnectionCodec,
    /// Contains what has arrived behind the handshake.
    pub(super) frames: FrameReader,
    /// The response to the handshake, which is not sent yet. Empty without a handshake.
    pub(super) response: Chunks,
    pub(super) peer: Peer,
    pub(super) channel: Channel,
    pub(super) admitted: Admitted,
    /// `None` for another broker.
    pub(super) usage: Option<ClientUsage>,
    /// `None` for another broker, and on a broker without security.
    pub(super) login_context: Option<LoginContext>,
}

/// Performs the handshake of TLS if the client begins one. Then waits for the handshake request, or
/// for the header of a Kafka client's first request.
pub(super) async fn greet(
    socket: TcpStream,
    address: SocketAddr,
    within: Duration,
    listener: &ListenerContext,
) -> Result<(Stream, Greeting), Closed> {
    let greeted = async {
        let (mut stream, channel) = listener.tls.accept(socket).await?;
        let mut frames = FrameReader::new(HANDSHAKE_BYTES_MAX);
        let first = match detect(&mut stream, &mut frames, listener).await? {
            Frontend::Native => handshake(&mut stream, &mut frames, listener).await?,
            Frontend::Kafka => first_kafka_request(&mut stream, &mut frames, listener).await?,
        };
        if !channel.is_encrypted {
            check_plain(&mut stream, &first, listener).await?;
        }
        check_release(&mut stream, &first, listener).await?;
        let First { handshake, purpose, client_name, client_version: version } = first;
        let name: String = client_name.chars().take(NAME_CHARS_MAX).collect();
        let tls = channel.is_encrypted;
        let certificate = channel.certificate_user.as_deref();
        tracing::debug!(client = name, %address, version, ?purpose, tls, certificate, "connected");
        let peer = Peer { address, name };
        Ok((stream, Greeting { frames, handshake, purpose, library: version, peer, channel }))
    };
    tokio::time::timeout(within, greeted).await.map_err(|_elapsed| Closed::HandshakeLate(within))?
}

/// Refuses a connection without TLS if its kind needs TLS.
async fn check_plain(
    stream: &mut Stream,
    first: &First,
    listener: &ListenerContext,
) -> Result<(), Closed> {
    let (mode, advice) = if first.purpose.is_between_brokers() {
        let advice = "set tls.cert_file on the calling broker, or tls.mode = \"optional\" on the other brokers until then";
        (listener.brokers.security().tls_mode(), advice)
    } else if first.handshake.is_some() {
        (
            listener.tls.mode(),
            "turn TLS on in the client (on the command line, with --tls or --ca-file)",
        )
    } else {
        (listener.tls.mode(), "set security.protocol=SSL or SASL_SSL in the client")
    };
    if matches!(mode, TlsMode::Off | TlsMode::Optional) {
        return Ok(());
    }
    let reason = format!("the connection has no TLS, which the broker requires: {advice}");
    // Kafka's protocol has no error for this. Its Java client would take an alert for a length, and
    // run out of memory.
    if let Some(correlation) = first.handshake {
        let failure = Failure::new(ErrorCode::TlsRequired, reason.clone());
        send_failure(stream, correlation, failure, listener).await?;
    }
    Err(listener.tls.refuse(TlsFailure::PlainClient, reason))
}

/// Refuses our own client library up to release 0.5.0. It would take a request without a common
/// version for a feature that the cluster lacks, and report an empty trash, for example.
async fn check_release(
    stream: &mut Stream,
    first: &First,
    listener: &ListenerContext,
) -> Result<(), Closed> {
    let release = first.client_version.strip_prefix("thalweg-client/0.");
    let minor = release.and_then(|release| release.split('.').next()?.parse::<u32>().ok());
    let (Some(correlation), Some(minor @ ..6)) = (first.handshake, minor) else { return Ok(()) };
    let reason = format!(
        "this client has release 0.{minor}, and the broker needs 0.6.0 or later: upgrade the \
         `thalweg` program, or build with a newer `thalweg-client`"
    );
    let failure = Failure::new(ErrorCode::UnsupportedVersion, reason.clone());
    send_failure(stream, correlation, failure, listener).await?;
    Err(Closed::Protocol(Frontend::Native, reason))
}

/// Tells a native client why its connection is about to be closed.
async fn send_failure(
    stream: &mut Stream,
    correlation: u32,
    failure: Failure,
    listener: &ListenerContext,
) -> Result<(), Closed> {
    for chunk in encode_failure(correlation, failure) {
        stream.write_all(&chunk).await?;
        listener.metrics.sent_bytes.increment(chunk.len() as u64);
    }
    Ok(stream.flush().await?)
}

/// The content of the first request.
struct First {
    handshake: Option<u32>,
    purpose: Purpose,
    client_name: String,
    client_version: String,
}

impl Greeting {
    /// Completes the handshake of a client.
    pub(super) fn open(
        self,
        ClientService { identity, services, share_sessions, .. }: &ClientService,
        listener: &ListenerContext,
        admitted: Admitted,
    ) -> Opened {
        let policy = listener.logins;
        let Peer { address, name } = &self.peer;
        let login_context =
            policy.is_active.then(|| policy.login_context(*address, name, &self.channel));
        let (mechanisms, is_required) = login_context.as_ref().map_or_default(|login_context| {
            (login_context.mechanisms(), login_context.must_log_in())
        });
        let response = self.response(identity, &listener.limits, &mechanisms, is_required);
        let codec = match self.handshake {
            Some(_) => ConnectionCodec::Native,
            None => ConnectionCodec::kafka(services, share_sessions, Arc::clone(&listener.name)),
        };
        let Self { frames, library, peer, channel, .. } = self;
        let user = login_context
            .as_ref()
            .map_or(Ok(Principal::Anonymous), LoginContext::implicit_principal);
        let client_id = peer.name.clone();
        let origin =
            ClientOrigin { user: user.ok(), client_id, address: peer.address.ip(), library };
        let usage =
            Some(ClientUsage::new(services, codec.frontend(), origin, login_context.is_some()));
        Opened { codec, frames, response, peer, channel, admitted, usage, login_context }
    }

    /// The response to the handshake, if there is one. It offers a login with `mechanisms`, or
    /// demands it.
    pub(super) fn response(
        &self,
        identity: &BrokerIdentity,
        limits: &ConnectionLimits,
        mechanisms: &[impl AsRef<str>],
        is_login_required: bool,
    ) -> Chunks {
        let Some(correlation) = self.handshake else { return Chunks::new() };
        let wire = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let is_broker = self.purpose.is_between_brokers();
        let metadata_version = || format!("{METADATA_VERSION_FEATURE}{METADATA_VERSION}");
        // Coordinators of groups ask for offsets as clients do.
        let is_served =
            |api: &&Api| api.is_between_brokers() == is_broker || **api == Api::ListOffsets;
        let served = Api::ALL.iter().filter(is_served);
        let mut response = HandshakeResponse {
            cluster: identity.cluster,
            broker: identity.broker,
            broker_epoch: identity.broker_epoch,
            broker_version: env!("CARGO_PKG_VERSION").to_owned(),
            apis: served.map(|api| api.range()).collect(),
            features: is_broker.then(metadata_version).into_iter().collect(),
            mechanisms: Vec::new(),
            frame_bytes_max: wire(limits.frame_bytes_max),
            requests_in_flight_max: wire(limits.requests_in_flight_max),
            bytes_in_flight_max: wire(limits.bytes_in_flight_max),
            idle_timeout_ms: u32::try_from(limits.idle_max.as_millis()).unwrap_or(u32::MAX),
        };
        let mechanisms: Vec<&str> = mechanisms.iter().map(AsRef::as_ref).collect();
        response.offer_login(&mechanisms, is_login_required);
        encode_handshake(correlation, &response)
    }
}

/// Waits for the handshake request of the native protocol.
async fn handshake(
    stream: &mut Stream,
    frames: &mut FrameReader,
    listener: &ListenerContext,
) -> Result<First, Closed> {
    let violated = |reason: String| Closed::Protocol(Frontend::Native, reason);
    loop {
        let frame = frames.next_frame().map_err(|error| violated(error.to_string()))?;
        let Some(frame) = frame else {
            read_more(stream, frames, listener).await?;
            continue;
        };
        let (header, body) =
            decode_request_header(frame).map_err(|error| violated(error.to_string()))?;
        let correlation = header.correlation;
        let failure = match decode(&header, body) {
            Ok(Decoded::Handshake(request)) => {
                let HandshakeRequest { client_name, client_version, purpose, .. } = request;
                let handshake = Some(correlation);
                return Ok(First { handshake, purpose, client_name, client_version });
            }
            Ok(_) => Failure::new(
                ErrorCode::HandshakeRequired,
                "the first request on a connection must be the handshake",
            ),
            Err(failure) => failure,
        };
        let message = failure.message.clone();
        send_failure(stream, correlation, failure, listener).await?;
        return Err(violated(message));
    }
}

/// Waits for the header of a first request in Kafka's protocol. The request stays in `frames`.
async fn first_kafka_request(
    stream: &mut Stream,
    frames: &mut FrameReader,
    listener: &ListenerContext,
) -> Result<First, Closed> {
    loop {
        let client_id = first_client_id(frames.peek())
            .map_err(|reason| Closed::Protocol(Frontend::Kafka, reason))?;
        if let Some(client_name) = client_id {
            let purpose = Purpose::Data;
            let client_version = String::new();
            return Ok(First { handshake: None, purpose, client_name, client_version });
        }
        read_more(stream, frames, listener).await?;
    }
}

/// Reads the first bytes, which show the protocol of the client.
async fn detect(
    stream: &mut Stream,
    frames: &mut FrameReader,
    listener: &ListenerContext,
) -> Result<Frontend, Closed> {
    let detected = loop {
        match WireProtocol::detect(frames.peek()) {
            WireProtocol::NotYet => read_more(stream, frames, listener).await?,
            detected => break detected,
        }
    };
    let refused = |frontend, reason: &str| Err(Closed::Protocol(frontend, reason.to_owned()));
    match detected {
        WireProtocol::Native { version } if !PREFACE.ends_with(&version.to_be_bytes()) => {
            let reason = format!("major version {version} of the native protocol is unknown");
            refused(Frontend::Native, &reason)
        }
        WireProtocol::Native { .. } if listener.protocol == Protocol::Kafka => {
            refused(Frontend::Native, "the native protocol on a listener for Kafka's only")
        }
        WireProtocol::Native { .. } => {
            frames.skip(PREFACE.len());
            Ok(Frontend::Native)
        }
        WireProtocol::Kafka if listener.protocol == Protocol::Native => {
            refused(Frontend::Kafka, "Kafka's protocol on a listener for the native one only")
        }
        WireProtocol::Kafka => Ok(Frontend::Kafka),
        WireProtocol::Unknown { first } => {
            let reason = match first {
                [b'G', b'E', b'T', b' '] | [b'P', b'O', b'S', b'T'] | [b'H', b'E', b'A', b'D'] => {
                    "the client speaks HTTP; http_address serves metrics and health".to_owned()
                }
                _ => format!("first bytes {first:02x?} are no known protocol"),
            };
            refused(Frontend::Native, &reason)
        }
        WireProtocol::NotYet => unreachable!("the loop ends when the protocol is known"),
    }
}

async fn read_more(
    stream: &mut Stream,
    frames: &mut FrameReader,
    listener: &ListenerContext,
) -> Result<(), Closed> {
    let count = stream.read_buf(frames.buffer()).await?;
    listener.metrics.received_bytes.increment(count as u64);
    if count == 0 { Err(Closed::ByClient) } else { Ok(()) }
}
