//! Key files in a temporary folder, and connections that show every byte and every error of TLS.

use std::io;
use std::path::PathBuf;

use bytes::Bytes;
use tempfile::TempDir;
use thalweg_broker::base::Millis;
use thalweg_broker::config::{Address, BrokerConfig, TlsMode};
use thalweg_harness::within;
use thalweg_protocol::frame::{FrameReader, decode_body, decode_response_header, request_frame};
use thalweg_protocol::native::{
    ApiError, HandshakeRequest, HandshakeResponse, PREFACE, Purpose, Request, RequestHeader, Tags,
};
use thalweg_tls::issuing::{Authority, Pem, always};
use thalweg_tls::{Cause, HandshakeError, Stream, client_config, server_name};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub const HOST: &str = "127.0.0.1";

/// A CA, and a folder for the files of brokers.
pub struct Keys {
    pub ca: Authority,
    folder: TempDir,
}

impl Keys {
    /// Writes `ca.pem`, and `broker.pem` with a certificate for [`HOST`] and its key.
    pub fn new() -> Self {
        let ca = Authority::new("test CA", always()).unwrap();
        let keys = Self { ca, folder: tempfile::tempdir().unwrap() };
        keys.write("ca.pem", &keys.ca.pem().certificate);
        keys.install(&keys.ca.issue_broker(&[HOST], always()).unwrap());
        keys
    }

    /// Replaces a file at once, and returns its path.
    pub fn write(&self, name: &str, content: &str) -> PathBuf {
        let draft = self.folder.path().join("draft");
        let path = self.folder.path().join(name);
        std::fs::write(&draft, content).unwrap();
        std::fs::rename(&draft, &path).unwrap();
        path
    }

    pub fn install(&self, broker: &Pem) {
        self.write("broker.pem", &format!("{}{}", broker.certificate, broker.key));
    }

    /// Turns TLS on, with the CA for brokers and clients.
    pub fn secure(&self, mut config: BrokerConfig, mode: TlsMode) -> BrokerConfig {
        let path = |name| Some(self.folder.path().join(name));
        config.tls.mode = Some(mode);
        config.tls.cert_file = path("broker.pem");
        config.tls.ca_file = path("ca.pem");
        config.tls.client_ca_file = path("ca.pem");
        config.reload_interval_ms = Millis::new(100);
        config
    }
}

/// One connection, before its first request.
pub struct Raw {
    pub stream: Stream,
    frames: FrameReader,
}

impl Raw {
    pub async fn plain(address: &Address) -> Self {
        Self::of(Stream::plain(TcpStream::connect((HOST, address.port)).await.unwrap()))
    }

    /// Trusts only `ca`.
    pub async fn tls(address: &Address, ca: &Authority, own: Option<&Pem>) -> Result<Self, Cause> {
        let socket = TcpStream::connect((HOST, address.port)).await.unwrap();
        let config = client_config(&ca.trust(), own.map(|it| it.identity().unwrap()).as_ref());
        let stream = within(Stream::connect(socket, config, server_name(HOST).unwrap())).await;
        stream.map(Self::of).map_err(cause)
    }

    fn of(stream: Stream) -> Self {
        Self { stream, frames: FrameReader::new(64 << 20) }
    }

    /// The address by which the broker's log names this connection.
    pub fn name(&self) -> String {
        self.stream.socket().local_addr().unwrap().to_string()
    }

    pub async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).await?;
        self.stream.flush().await
    }

    /// The next frame, without its length.
    pub async fn receive(&mut self) -> io::Result<Bytes> {
        loop {
            if let Some(frame) = self.frames.next_frame().unwrap() {
                return Ok(frame);
            }
            if within(self.stream.read_buf(self.frames.buffer())).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    /// Sends a native request. The outer error is one of the connection.
    pub async fn call<R: Request>(
        &mut self,
        request: &R,
    ) -> Result<Result<R::Response, ApiError>, Cause> {
        let api = R::API.number();
        let version = R::API.range().version_max;
        let header =
            RequestHeader { api, version, correlation: 1, timeout_ms: 0, tags: Tags::default() };
        self.send(&request_frame(&header, request).concat()).await.map_err(cause)?;
        let (header, body) = decode_response_header(self.receive().await.map_err(cause)?).unwrap();
        Ok(header.error.map_or_else(|| Ok(decode_body(body.in_version(version)).unwrap()), Err))
    }

    pub async fn handshake(
        &mut self,
        purpose: Purpose,
    ) -> Result<Result<HandshakeResponse, ApiError>, Cause> {
        self.send(&PREFACE).await.map_err(cause)?;
        let client_name = "raw".to_owned();
        let client_version = String::new();
        self.call(&HandshakeRequest { client_name, client_version, purpose, features: Vec::new() })
            .await
    }
}

fn cause(error: io::Error) -> Cause {
    HandshakeError::from(error).cause()
}
