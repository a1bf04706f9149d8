//! A connection of either protocol that has logged in, and sends single requests in any version.

use bytes::Bytes;
use thalweg_harness::within;
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::frame::{FrameReader, decode_response_header, request_frame};
use thalweg_protocol::kafka::sasl_authenticate::SaslAuthenticateRequest;
use thalweg_protocol::kafka::sasl_handshake::SaslHandshakeRequest;
use thalweg_protocol::native::{ApiError, Purpose, RequestHeader, Tags, Wire};
use thalweg_protocol::{kafka, native};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub struct Caller {
    stream: TcpStream,
    frames: FrameReader,
}

impl Caller {
    pub async fn connect(address: &str) -> Self {
        let stream = TcpStream::connect(address).await.unwrap();
        stream.set_nodelay(true).unwrap();
        Self { stream, frames: FrameReader::new(1 << 24) }
    }

    pub async fn of_kafka(address: &str, user: &str, password: &str) -> Self {
        let mut caller = Self::connect(address).await;
        caller.kafka(1, &SaslHandshakeRequest { mechanism: "PLAIN".to_owned() }).await;
        let auth_bytes = format!("\0{user}\0{password}").into();
        let response = caller.kafka(1, &SaslAuthenticateRequest { auth_bytes }).await;
        assert_eq!(response.error_code, kafka::ErrorCode::NONE);
        caller
    }

    pub async fn of_native(address: &str, user: &str, password: &str) -> Self {
        let mut caller = Self::connect(address).await;
        caller.stream.write_all(&native::PREFACE).await.unwrap();
        let handshake = native::HandshakeRequest {
            client_name: "test".to_owned(),
            client_version: "1".to_owned(),
            purpose: Purpose::Data,
            features: Vec::new(),
        };
        caller.native(&handshake).await.unwrap();
        let mechanism = "PLAIN".to_owned();
        let token = format!("\0{user}\0{password}").into();
        assert!(
            caller.native(&native::AuthenticateRequest { mechanism, token }).await.unwrap().done
        );
        caller
    }

    pub async fn kafka<R: kafka::Request>(&mut self, version: i16, request: &R) -> R::Response {
        let frame = self.exchange(&kafka_frame(version, request)).await;
        kafka::decode_response::<R>(version, frame).unwrap().1
    }

    /// Sends a request in its newest version.
    pub async fn native<R: native::Request>(
        &mut self,
        request: &R,
    ) -> Result<R::Response, ApiError> {
        let version = R::API.range().version_max;
        native_response::<R>(version, self.exchange(&native_frame(version, request)).await)
    }

    pub async fn exchange(&mut self, frame: &Chunks) -> Bytes {
        self.send(frame).await;
        self.receive().await.expect("the broker has closed the connection")
    }

    pub async fn send(&mut self, frame: &Chunks) {
        self.stream.write_all(&frame.concat()).await.unwrap();
    }

    /// Sends small frames with one write, so that the broker receives them together.
    pub async fn send_together(&mut self, frames: &[&Chunks]) {
        let bytes: Vec<u8> = frames.iter().flat_map(|frame| frame.concat()).collect();
        self.stream.write_all(&bytes).await.unwrap();
    }

    /// The next frame; `None` if the broker has closed the connection.
    pub async fn receive(&mut self) -> Option<Bytes> {
        loop {
            if let Some(frame) = self.frames.next_frame().unwrap() {
                return Some(frame);
            }
            if within(self.stream.read_buf(self.frames.buffer())).await.unwrap_or(0) == 0 {
                return None;
            }
        }
    }
}

pub fn kafka_frame<R: kafka::Request>(version: i16, request: &R) -> Chunks {
    kafka::request_frame(version, 1, Some("test"), request)
}

pub fn native_frame<R: native::Request>(version: u16, request: &R) -> Chunks {
    let api = R::API.number();
    let header =
        RequestHeader { api, version, correlation: 1, timeout_ms: 0, tags: Tags::default() };
    request_frame(&header, request)
}

pub fn native_response<R: native::Request>(
    version: u16,
    frame: Bytes,
) -> Result<R::Response, ApiError> {
    let (header, body) = decode_response_header(frame).unwrap();
    match header.error {
        Some(error) => Err(error),
        None => Ok(R::Response::decode(&mut body.in_version(version), "response").unwrap()),
    }
}
