//! Finds leaders and the coordinator, and keeps a connection with TLS and a login to each broker.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use thalweg_harness::raw::Connection;
use thalweg_protocol::kafka::find_coordinator::FindCoordinatorRequest;
use thalweg_protocol::kafka::metadata::{MetadataRequest, MetadataTopic};
use thalweg_protocol::kafka::sasl_authenticate::SaslAuthenticateRequest;
use thalweg_protocol::kafka::sasl_handshake::SaslHandshakeRequest;
use thalweg_protocol::kafka::{ErrorCode, Request};
use thalweg_tls::{ClientConfig, Stream, server_name};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::progress::{GROUP, TOPIC};

/// The time after which a client gives up a request, and its connection.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// The time between a failure and the next attempt.
pub const BACKOFF: Duration = Duration::from_millis(100);

/// Clients try again after any error. A lasting error shows as a feature that stands still.
pub fn check(error_code: ErrorCode) -> io::Result<()> {
    if error_code == ErrorCode::NONE {
        return Ok(());
    }
    Err(io::Error::other(format!("error {error_code}")))
}

pub struct Router {
    /// The brokers that are asked for metadata, beginning with the next one.
    bootstrap: Vec<String>,
    tls: Arc<ClientConfig>,
    /// The message of a login with PLAIN.
    login: String,
    connections: BTreeMap<String, Connection>,
    /// The addresses of the known leaders, by partition.
    leaders: BTreeMap<i32, String>,
}

impl Router {
    pub fn new(addresses: &str, tls: Arc<ClientConfig>, user: &str, password: &str) -> Self {
        Self {
            bootstrap: addresses.split(',').map(str::to_owned).collect(),
            tls,
            login: format!("\0{user}\0{password}"),
            connections: BTreeMap::new(),
            leaders: BTreeMap::new(),
        }
    }

    /// Closes all connections, as the end of a process does.
    pub fn disconnect(&mut self) {
        self.connections.clear();
    }

    pub async fn call<R: Request>(
        &mut self,
        address: &str,
        version: i16,
        request: &R,
    ) -> io::Result<R::Response> {
        self.call_within(REQUEST_TIMEOUT, address, version, request).await
    }

    pub async fn call_within<R: Request>(
        &mut self,
        limit: Duration,
        address: &str,
        version: i16,
        request: &R,
    ) -> io::Result<R::Response> {
        let mut connection = match self.connections.remove(address) {
            Some(connection) => connection,
            None => timeout(REQUEST_TIMEOUT, self.connect(address)).await??,
        };
        let response = timeout(limit, connection.try_kafka(version, request)).await??;
        self.connections.insert(address.to_owned(), connection);
        Ok(response)
    }

    /// Calls the leader that was last known. Refresh the metadata after a failure.
    pub async fn call_leader<R: Request>(
        &mut self,
        partition: i32,
        version: i16,
        request: &R,
    ) -> io::Result<R::Response> {
        let address = self.leaders.get(&partition).ok_or(io::ErrorKind::NotFound)?.clone();
        self.call(&address, version, request).await
    }

    /// Asks for the leaders, and returns the number of partitions.
    pub async fn refresh_metadata(&mut self) -> io::Result<i32> {
        let topic = MetadataTopic { name: Some(TOPIC.to_owned()), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let response = self.call_any(7, &request).await?;
        let topic = &response.topics[0];
        check(topic.error_code)?;
        self.leaders.clear();
        for partition in &topic.partitions {
            let mut brokers = response.brokers.iter();
            if let Some(leader) = brokers.find(|broker| broker.node_id == partition.leader_id) {
                let address = format!("{}:{}", leader.host, leader.port);
                self.leaders.insert(partition.partition_index.get(), address);
            }
        }
        Ok(topic.partitions.len().try_into().unwrap())
    }

    /// The address of the group's coordinator.
    pub async fn find_coordinator(&mut self) -> io::Result<String> {
        let request = FindCoordinatorRequest { key: GROUP.to_owned(), ..Default::default() };
        let found = self.call_any(2, &request).await?;
        check(found.error_code)?;
        Ok(format!("{}:{}", found.host, found.port))
    }

    async fn call_any<R: Request>(&mut self, version: i16, request: &R) -> io::Result<R::Response> {
        self.bootstrap.rotate_left(1);
        let address = self.bootstrap[0].clone();
        self.call(&address, version, request).await
    }

    async fn connect(&self, address: &str) -> io::Result<Connection> {
        let socket = TcpStream::connect(address).await?;
        socket.set_nodelay(true)?;
        let name = server_name(address.rsplit_once(':').unwrap().0).unwrap();
        let stream = Stream::connect(socket, Arc::clone(&self.tls), name).await?;
        let mut connection = Connection::over(stream);
        let handshake = SaslHandshakeRequest { mechanism: "PLAIN".to_owned() };
        check(connection.try_kafka(1, &handshake).await?.error_code)?;
        let login = SaslAuthenticateRequest { auth_bytes: self.login.clone().into() };
        check(connection.try_kafka(1, &login).await?.error_code)?;
        Ok(connection)
    }
}
