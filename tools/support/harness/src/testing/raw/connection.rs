//! The raw connection of asynchronous tests.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::frame::{FrameReader, decode_body, decode_response_header};
use thalweg_protocol::kafka::sasl_authenticate::SaslAuthenticateRequest;
use thalweg_protocol::kafka::sasl_handshake::SaslHandshakeRequest;
use thalweg_protocol::native::{
    ApiError, AuthenticateRequest, HandshakeResponse, PREFACE, Purpose, ResponseHeader,
};
use thalweg_protocol::{kafka, native};
use thalweg_tls::{ClientConfig, Stream, server_name};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::frames::{
    greeting, handshake, kafka_frame, kafka_response, native_frame, native_response,
};
use crate::testing::wait::within;

/// A connection of either protocol, plain or with TLS.
///
/// The methods that return an [`io::Result`] are for connections that may break; the others panic
/// then. A response must arrive [`within`] the time of one step, unless a method says otherwise.
pub struct Connection {
    pub stream: Stream,
    frames: FrameReader,
}

impl Connection {
    pub async fn connect(address: &str) -> Self {
        Self::try_connect(address).await.unwrap()
    }

    pub async fn try_connect(address: &str) -> io::Result<Self> {
        Ok(Self::over(Stream::plain(TcpStream::connect(address).await?)))
    }

    /// Returns only the errors of the TLS handshake.
    pub async fn tls(address: &str, config: Arc<ClientConfig>) -> io::Result<Self> {
        let socket = TcpStream::connect(address).await.unwrap();
        let name = server_name(address.rsplit_once(':').unwrap().0).unwrap();
        within(Stream::connect(socket, config, name)).await.map(Self::over)
    }

    pub fn over(stream: Stream) -> Self {
        // No limit, because the alert that refuses TLS reads as the start of a huge frame.
        Self { stream, frames: FrameReader::new(usize::MAX) }
    }

    /// The address by which the broker's log names this connection.
    pub fn name(&self) -> String {
        self.stream.socket().local_addr().unwrap().to_string()
    }

    pub async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes).await?;
        self.stream.flush().await
    }

    /// The next frame without its length. Has no deadline, and is safe to cancel.
    pub async fn read_frame(&mut self) -> io::Result<Bytes> {
        loop {
            if let Some(frame) = self.frames.next_frame().unwrap() {
                return Ok(frame);
            }
            if self.stream.read_buf(self.frames.buffer()).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }

    /// Sends the chunks with one write, so that the broker receives small frames together.
    pub async fn send(&mut self, chunks: &[Bytes]) {
        self.write(&chunks.concat()).await.unwrap();
    }

    /// The next frame; `None` if the broker has closed or reset the connection.
    pub async fn receive(&mut self) -> Option<Bytes> {
        within(self.read_frame()).await.ok()
    }

    pub async fn exchange(&mut self, frame: &[Bytes]) -> Bytes {
        self.send(frame).await;
        self.receive().await.expect("the broker has closed the connection")
    }

    /// Waits until the broker closes the connection, without a response.
    pub async fn closed(&mut self) {
        assert_eq!(
            self.receive().await,
            None,
            "got a response instead of the end of the connection"
        );
    }
}

/// Kafka's protocol.
impl Connection {
    /// Connects, and logs in with PLAIN.
    pub async fn kafka_login(address: &str, user: &str, password: &str) -> Self {
        let mut connection = Self::connect(address).await;
        connection.stream.socket().set_nodelay(true).unwrap();
        connection.kafka(1, &SaslHandshakeRequest { mechanism: "PLAIN".to_owned() }).await;
        let auth_bytes = format!("\0{user}\0{password}").into();
        let response = connection.kafka(1, &SaslAuthenticateRequest { auth_bytes }).await;
        assert_eq!(response.error_code, kafka::ErrorCode::NONE);
        connection
    }

    pub async fn kafka<R: kafka::Request>(&mut self, version: i16, request: &R) -> R::Response {
        kafka_response::<R>(version, self.exchange(&kafka_frame(version, request)).await)
    }

    /// Has no deadline, because the broker may be paused.
    pub async fn try_kafka<R: kafka::Request>(
        &mut self,
        version: i16,
        request: &R,
    ) -> io::Result<R::Response> {
        self.send_kafka(version, request).await?;
        self.receive_kafka::<R>(version).await
    }

    pub async fn send_kafka<R: kafka::Request>(
        &mut self,
        version: i16,
        request: &R,
    ) -> io::Result<()> {
        self.write(&kafka_frame(version, request).concat()).await
    }

    /// Receives the next response, which must be one to `R`. Has no deadline.
    pub async fn receive_kafka<R: kafka::Request>(
        &mut self,
        version: i16,
    ) -> io::Result<R::Response> {
        Ok(kafka_response::<R>(version, self.read_frame().await?))
    }
}

/// The native protocol.
impl Connection {
    /// Connects, and completes the handshake of [`greeting`].
    pub async fn greeted(address: &str) -> Self {
        let mut connection = Self::connect(address).await;
        connection.write(&greeting()).await.unwrap();
        let (header, _) = connection.answer::<HandshakeResponse>().await.unwrap();
        assert_eq!(header.error, None);
        connection
    }

    /// Connects, and logs in with PLAIN.
    pub async fn native_login(address: &str, user: &str, password: &str) -> Self {
        let mut connection = Self::connect(address).await;
        connection.stream.socket().set_nodelay(true).unwrap();
        connection.handshake(Purpose::Data).await.unwrap().unwrap();
        let mechanism = "PLAIN".to_owned();
        let token = format!("\0{user}\0{password}").into();
        let response = connection.native(&AuthenticateRequest { mechanism, token }).await;
        assert!(response.unwrap().done);
        connection
    }

    /// Sends the preface and a handshake.
    pub async fn handshake(
        &mut self,
        purpose: Purpose,
    ) -> io::Result<Result<HandshakeResponse, ApiError>> {
        self.write(&PREFACE).await?;
        self.try_native(&handshake(purpose)).await
    }

    /// Sends a request in its newest version.
    pub async fn native<R: native::Request>(
        &mut self,
        request: &R,
    ) -> Result<R::Response, ApiError> {
        self.try_native(request).await.expect("the broker has closed the connection")
    }

    pub async fn try_native<R: native::Request>(
        &mut self,
        request: &R,
    ) -> io::Result<Result<R::Response, ApiError>> {
        let version = R::API.range().version_max;
        self.write(&native_frame(version, request).concat()).await?;
        Ok(native_response::<R>(version, within(self.read_frame()).await?))
    }

    /// The next response in the newest version, which has no body after an error. `None` if the
    /// broker has closed the connection.
    pub async fn answer<T: native::Wire>(&mut self) -> Option<(ResponseHeader, Option<T>)> {
        let (header, body) = decode_response_header(self.receive().await?).unwrap();
        let body = header.error.is_none().then(|| decode_body(body).unwrap());
        Some((header, body))
    }
}
