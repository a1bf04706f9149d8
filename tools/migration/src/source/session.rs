//! A connection that has logged in and has shown its cluster id.

use std::time::Duration;

use thalweg_base::config::Address;
use thalweg_protocol::kafka::fetch::FetchRequest;
use thalweg_protocol::kafka::metadata::MetadataRequest;
use tokio::time::Instant;

use super::connection::Connection;
use super::error::{SourceError, SourceErrorKind};
use super::login::log_in;
use super::options::{Credentials, SourceOptions};
use super::requests::metadata;

const MAY_NEED_LOGIN: &str = "if this port demands a login, set security.protocol=SASL_SSL or \
                              SASL_PLAINTEXT in the file of --from-config";

/// A login is renewed after this part of its lifetime.
const RENEWAL_FRACTION: f64 = 0.8;

/// Before Kafka 2.4, the metadata may keep an old epoch during a reassignment (KAFKA-9212).
const FIRST_METADATA_WITH_RELIABLE_EPOCHS: i16 = 9;

#[derive(Debug)]
pub(super) struct Session {
    connection: Connection,
    cluster_id: String,
    credentials: Option<Credentials>,
    renew_at: Option<Instant>,
}

impl Session {
    pub(super) async fn open(
        address: &Address,
        options: &SourceOptions,
    ) -> Result<Self, SourceError> {
        // The state of a TLS handshake is large, and every caller would carry it.
        let connection = Box::pin(Connection::open(address, options)).await?;
        if connection
            .version::<MetadataRequest>()
            .and(connection.version::<FetchRequest>())
            .is_err()
        {
            let message = format!(
                "{address} is older than Kafka 2.0, or is the port of a controller; name a broker \
                 of Kafka 2.0 or later"
            );
            return Err(SourceError::new(SourceErrorKind::Unsupported, message));
        }
        let credentials = options.credentials.clone();
        let mut session =
            Self { connection, cluster_id: String::new(), credentials, renew_at: None };
        session.log_in().await?;
        let described = session.connection.call(&metadata(Some(&[]))).await;
        // Kafka closes the connection of a client without the login that a port demands.
        let described =
            described.map_err(|it| it.if_broken(options.credentials.is_none(), MAY_NEED_LOGIN))?;
        session.cluster_id = described.cluster_id.filter(|id| !id.is_empty()).ok_or_else(|| {
            let message = format!(
                "the source at {address} reports no cluster id, so its mirrors could not be told \
                 from those of another cluster"
            );
            SourceError::new(SourceErrorKind::Unsupported, message)
        })?;
        Ok(session)
    }

    pub(super) fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Whether a request may name the leader epoch of the metadata.
    pub(super) fn has_reliable_epochs(&self) -> bool {
        let version = self.connection.version::<MetadataRequest>();
        version.is_ok_and(|version| version >= FIRST_METADATA_WITH_RELIABLE_EPOCHS)
    }

    /// The time until the broker reads the next request.
    pub(super) fn throttle(&self) -> Duration {
        self.connection.throttle()
    }

    /// The connection, with a login that outlasts a request that the broker holds for `wait`.
    ///
    /// The login is renewed in place: a new connection could hide that the broker has restarted.
    pub(super) async fn ready(&mut self, wait: Duration) -> Result<&mut Connection, SourceError> {
        self.connection.wait_out_throttle().await;
        if self.renew_at.is_some_and(|time| time <= Instant::now() + wait) {
            // A broker refuses a renewal under another name, but takes that login on a new
            // connection.
            let broken = |error| SourceError { kind: SourceErrorKind::Connection, ..error };
            self.log_in().await.map_err(broken)?;
        }
        Ok(&mut self.connection)
    }

    async fn log_in(&mut self) -> Result<(), SourceError> {
        let Some(credentials) = &self.credentials else { return Ok(()) };
        let began = Instant::now();
        let lifetime = log_in(&mut self.connection, credentials).await?;
        self.renew_at = lifetime.and_then(|it| began.checked_add(it.mul_f64(RENEWAL_FRACTION)));
        Ok(())
    }
}
