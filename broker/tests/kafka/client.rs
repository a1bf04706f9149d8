//! A Kafka client that sends single requests, each in the version of the test's choice.

use bytes::Bytes;
use thalweg_harness::raw::Connection;
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::kafka::{Request, decode_response, request_frame};
use thalweg_test::internal::one_broker::{Fixture, create, within};

/// The client id that all requests have.
pub const CLIENT_ID: &str = "test-client";

/// Starts a broker without topics, and connects to it.
pub async fn start_connected() -> (Fixture, KafkaClient) {
    let fixture = Fixture::start();
    let client = KafkaClient::connect(&fixture).await;
    (fixture, client)
}

/// Starts a broker with the topic "events" of one partition, and connects to it.
pub async fn start_with_events() -> (Fixture, KafkaClient) {
    let fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    let client = KafkaClient::connect(&fixture).await;
    (fixture, client)
}

/// Numbers the requests of a connection, so that tests can check the order of responses.
pub struct KafkaClient {
    connection: Connection,
    correlation_id: i32,
}

impl KafkaClient {
    pub async fn connect(fixture: &Fixture) -> Self {
        Self::connect_to(&fixture.address()).await
    }

    pub async fn connect_to(address: &str) -> Self {
        Self { connection: Connection::connect(address).await, correlation_id: 0 }
    }

    /// Sends a request and receives its response.
    pub async fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        let id = self.send(version, request).await;
        self.response_to::<R>(id, version).await
    }

    /// Receives the next response, which must have this correlation id.
    pub async fn response_to<R: Request>(&mut self, id: i32, version: i16) -> R::Response {
        let frame = within(self.frame()).await.expect("the broker has closed the connection");
        assert_eq!(frame[..4], id.to_be_bytes(), "the response belongs to another request");
        decode_response::<R>(version, frame).expect("the response has the expected version").1
    }

    /// Sends a request and returns its correlation id.
    pub async fn send<R: Request>(&mut self, version: i16, request: &R) -> i32 {
        self.correlation_id += 1;
        let frame = request_frame(version, self.correlation_id, Some(CLIENT_ID), request);
        self.send_bytes(&frame).await;
        self.correlation_id
    }

    pub async fn send_bytes(&mut self, frame: &Chunks) {
        for chunk in frame {
            self.connection.write(chunk).await.unwrap();
        }
    }

    /// Receives the next response, which is one to `R`, with its correlation id.
    pub async fn receive<R: Request>(&mut self, version: i16) -> (i32, R::Response) {
        let frame = within(self.frame()).await.expect("the broker has closed the connection");
        decode_response::<R>(version, frame).expect("the response has the expected version")
    }

    /// Waits until the broker closes the connection, without a response.
    pub async fn closed(&mut self) {
        self.connection.closed().await;
    }

    /// The next frame without its length; `None` if the broker has closed the connection.
    pub async fn frame(&mut self) -> Option<Bytes> {
        self.connection.read_frame().await.ok()
    }
}
