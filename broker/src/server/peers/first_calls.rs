//! Connects to one address of another broker, with TLS if the settings ask for it, and sends the
//! first requests.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::PeerRelease;
use thalweg_config::TlsMode;
use thalweg_protocol::frame::{
    FrameReader, HANDSHAKE_BYTES_MAX, decode_body, decode_response_header, request_frame,
};
use thalweg_protocol::native::{
    HandshakeRequest, HandshakeResponse, PREFACE, Purpose, Request, RequestHeader, Tags,
};
use thalweg_protocol::{BrokerId, ErrorCode};
use thalweg_runtime::transport::{end_when_cut, prepare};
use thalweg_tls::{Cause, ClientConfig, HandshakeError, Stream, server_name};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::caller::PeerCaller;
use super::failed::Failed;
use super::hello::PeerIdentity;
use super::socket::FrameSocket;
use crate::server::handshake::METADATA_VERSION_FEATURE;
use crate::server::tls::TlsConnector;

/// The time for each step at one address: connecting, TLS, the handshake, and the authentication,
/// which takes two round trips.
pub(super) const ADDRESS_MAX: Duration = Duration::from_secs(2);

/// An attempt to connect to one address.
#[derive(Clone, Copy)]
pub(super) struct Dialing<'a> {
    /// The name that the other broker's certificate must have.
    pub(super) host: &'a str,
    pub(super) address: SocketAddr,
    pub(super) tls: Option<&'a TlsConnector>,
    pub(super) purpose: Purpose,
    pub(super) caller: BrokerId,
    pub(super) deadline: Instant,
}

/// A connection whose handshake is done.
pub(super) struct Dialed {
    pub(super) calls: FirstCalls,
    pub(super) response: HandshakeResponse,
    /// The time that the handshake took.
    pub(super) round_trip: Duration,
}

impl Dialed {
    /// The release of the broker, which has answered at `address`.
    pub(super) fn release(&self, address: SocketAddr) -> PeerRelease {
        let version =
            |feature: &String| feature.strip_prefix(METADATA_VERSION_FEATURE)?.parse().ok();
        let metadata_version_max = self.response.features.iter().find_map(version);
        PeerRelease { address: address.to_string(), metadata_version_max }
    }
}

impl Dialing<'_> {
    /// Connects and performs the handshake.
    ///
    /// Brokers are authenticated by the cluster secret, so this broker shows its certificate only
    /// if one of the two sides has the mode `mutual`: certificates of public CAs are not valid for
    /// clients. Only `optional` falls back to plain TCP, and only to a broker that has no TLS.
    pub(super) async fn dial(self) -> Result<Dialed, Failed> {
        let Some(tls) = self.tls else { return self.attempt(None).await };
        let config = |with_certificate| tls.config(with_certificate).map(Some).map_err(Box::new);
        let error = match self.attempt(config(tls.mode() == TlsMode::Mutual)?).await {
            Err(Failed::Tls(error)) => error,
            result => return result,
        };
        match error.cause() {
            Cause::CertificateRequired => self.attempt(config(true)?).await,
            // A closed connection proves nothing: a broker without TLS responds with a refusal.
            Cause::NotTls if tls.mode() == TlsMode::Optional => match self.attempt(None).await {
                Err(Failed::Refused(refusal)) if refusal.code == ErrorCode::TlsRequired => {
                    Err(error.into())
                }
                plain => plain,
            },
            _ => Err(error.into()),
        }
    }

    async fn attempt(self, tls: Option<Arc<ClientConfig>>) -> Result<Dialed, Failed> {
        let socket = self.step(TcpStream::connect(self.address)).await?;
        prepare(&socket, 1)?;
        // Only connections for records need the kernel to detect a broken network; those for calls
        // send pings.
        if self.purpose == Purpose::Replica {
            end_when_cut(&socket)?;
        }
        let stream = match tls {
            Some(config) => {
                let connect = Stream::connect(socket, config, server_name(self.host)?);
                self.step(async { connect.await.map_err(HandshakeError::from) }).await?
            }
            None => Stream::plain(socket),
        };
        let frames = FrameReader::new(HANDSHAKE_BYTES_MAX);
        let mut calls = FirstCalls { stream, frames, correlation: 0 };
        let began = Instant::now();
        let response = self.step(calls.handshake(self.purpose, self.caller)).await?;
        Ok(Dialed { calls, response, round_trip: began.elapsed() })
    }

    /// Limits the time of one step.
    pub(super) async fn step<T, E: Into<Failed>>(
        self,
        step: impl Future<Output = Result<T, E>>,
    ) -> Result<T, Failed> {
        let ended = timeout_at(self.deadline.min(Instant::now() + ADDRESS_MAX), step).await;
        ended.map_err(|_elapsed| Failed::Silent)?.map_err(Into::into)
    }
}

/// Sends the requests that open a connection, one at a time.
pub(super) struct FirstCalls {
    pub(super) stream: Stream,
    pub(super) frames: FrameReader,
    correlation: u32,
}

impl FirstCalls {
    /// Sends the identity of this broker and the purpose of the connection.
    async fn handshake(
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
        self.stream.write_all(&PREFACE).await?;
        self.send(&request).await.map_err(|failed| match failed {
            // Unless TLS has failed, the first bytes are no valid frame length: another protocol
            // has responded.
            Failed::Io(error) if error.kind() == io::ErrorKind::InvalidData => {
                HandshakeError::within(&error).map_or(Failed::NoBroker, Failed::Tls)
            }
            failed => failed,
        })
    }

    /// Exchanges the proofs, and returns the broker that has proved itself.
    pub(super) async fn authenticate(
        &mut self,
        caller: &PeerCaller<'_>,
    ) -> Result<PeerIdentity, Failed> {
        let answer = self.send(&caller.greet()).await?;
        let (hellos, proof) = caller.prove(&answer.token)?;
        match self.send(&proof).await {
            Ok(answer) => Ok(caller.accept(&hellos, &answer.token)?),
            Err(refused) => {
                // If the clusters differ, that is the reason, and a clearer one than the other's
                // message.
                hellos.check_clusters()?;
                Err(refused)
            }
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
