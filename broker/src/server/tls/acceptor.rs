//! Accepts plain and TLS connections on one port: the first byte tells them apart.

use std::sync::Arc;

use thalweg_auth::Reloader;
use thalweg_tls::{
    Cause, ClientCertificates, FIRST_BYTE, HandshakeError, REFUSAL, Stream, server_config,
};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::channel::{Channel, ServerKeys, Session};
use super::files::{Reloaded, TlsError, read_identity, read_verifier, reloaded, wall_time};
use crate::base::Clock;
use crate::config::{CertificateName, ServerTls, TlsMode};
use crate::metrics::{SecurityMetrics, TlsFailure, UnderWay};
use crate::server::closed::Closed;

const UNEXPECTED_TLS: &str = "the client speaks TLS, which this listener does not: turn TLS off in the \
    client (in Kafka's clients, security.protocol=PLAINTEXT or SASL_PLAINTEXT), or set tls.cert_file";

/// Performs the TLS handshakes of one port, with its current certificate.
#[derive(Clone, Debug)]
pub(in crate::server) struct TlsAcceptor {
    mode: TlsMode,
    principal: CertificateName,
    /// `None` if TLS is off.
    keys: Option<Reloaded<ServerKeys>>,
    clock: Arc<dyn Clock>,
    metrics: Arc<SecurityMetrics>,
}

impl TlsAcceptor {
    /// An acceptor for a port without TLS.
    pub(in crate::server) fn off(clock: Arc<dyn Clock>, metrics: Arc<SecurityMetrics>) -> Self {
        Self { mode: TlsMode::Off, principal: CertificateName::Cn, keys: None, clock, metrics }
    }

    /// Reads the key files for the port at `address`, and again whenever they change.
    pub(in crate::server) fn with(
        &self,
        tls: Option<ServerTls>,
        address: &dyn std::fmt::Display,
        reloader: &Reloader,
    ) -> Result<Self, TlsError> {
        let Some(tls) = tls else { return Ok(self.clone()) };
        let (mode, principal, files) = (tls.mode, tls.principal, tls.files());
        let (clock, metrics) = (Arc::clone(&self.clock), Arc::clone(&self.metrics));
        let load = move || read_keys(&tls, &*clock, &metrics);
        let keys = reloaded(Some(reloader), &format!("the key files of {address}"), files, load)?;
        Ok(Self { mode, principal, keys: Some(keys), ..self.clone() })
    }

    /// Like [`Self::with`], but the handshake demands no certificate even in the mode `mutual`. The caller decides for each
    /// request.
    pub(in crate::server) fn with_optional_certificate(
        &self,
        tls: Option<ServerTls>,
        address: &dyn std::fmt::Display,
        reloader: &Reloader,
    ) -> Result<Self, TlsError> {
        let mode = tls.as_ref().map_or(TlsMode::Off, |tls| tls.mode);
        let tls = tls.map(|tls| ServerTls { mode: TlsMode::Required, ..tls });
        Ok(Self { mode, ..self.with(tls, address, reloader)? })
    }

    pub(in crate::server) const fn mode(&self) -> TlsMode {
        self.mode
    }

    /// Waits for the first byte, and performs the handshake if the client begins one. Accepts plain connections in every
    /// mode: only their first request shows whether they are allowed, and how to tell the client if not.
    pub(in crate::server) async fn accept(
        &self,
        socket: TcpStream,
    ) -> Result<(Stream, Channel), Closed> {
        let mut first = [0];
        socket.peek(&mut first).await?;
        if first != [FIRST_BYTE] {
            return Ok((Stream::plain(socket), Channel::default()));
        }
        let Some(mut keys) = self.keys.clone() else {
            let mut stream = Stream::plain(socket);
            stream.write_all(&REFUSAL).await?;
            stream.linger().await;
            return Err(self.refuse(TlsFailure::TlsClient, UNEXPECTED_TLS.to_owned()));
        };
        let config = Arc::clone(&keys.borrow_and_update().config);
        let stream = Stream::accept(socket, config).await;
        let stream = stream.map_err(|error| self.explain(&error.into()))?;
        let session = Session {
            chain: stream.peer_certificates(),
            keys,
            clock: Arc::clone(&self.clock),
            _counted: UnderWay::new(&self.metrics.tls_connections),
        };
        Ok((stream, Channel::encrypted(session, self.principal)))
    }

    /// Counts a failure of TLS, and adds the setting that helps.
    pub(in crate::server) fn explain(&self, error: &HandshakeError) -> Closed {
        let advice = match error.cause() {
            Cause::Closed => return Closed::ByClient,
            Cause::NoCertificate => "; tls.mode is \"mutual\", so the client needs a certificate",
            Cause::UnknownIssuer => "; tls.client_ca_file has the CAs of clients",
            Cause::Revoked => "; see tls.crl_file",
            Cause::Expired | Cause::BadCertificate => "; the client needs a new certificate",
            Cause::Rejected => {
                "; the client must trust the CA of tls.cert_file, and use a host name that the certificate has"
            }
            _ => "",
        };
        let failure = if error.is_about_certificate() {
            TlsFailure::Certificate
        } else {
            TlsFailure::Handshake
        };
        self.refuse(failure, format!("{error}{advice}"))
    }

    /// Counts a connection that ends because of TLS.
    pub(in crate::server) fn refuse(&self, failure: TlsFailure, reason: String) -> Closed {
        self.metrics.tls_failed(failure);
        Closed::Tls(reason)
    }
}

fn read_keys(
    tls: &ServerTls,
    clock: &dyn Clock,
    metrics: &SecurityMetrics,
) -> Result<ServerKeys, TlsError> {
    let (identity, verifier) = (read_identity(&tls.keys)?, read_verifier(tls)?);
    identity.check_dates(wall_time(clock)).map_err(TlsError::of_identity)?;
    let clients = match &verifier {
        Some(verifier) if tls.mode == TlsMode::Mutual => ClientCertificates::Required(verifier),
        Some(verifier) => ClientCertificates::Optional(verifier),
        None => {
            assert_ne!(
                tls.mode,
                TlsMode::Mutual,
                "the settings were checked for the CAs of clients"
            );
            ClientCertificates::Ignored
        }
    };
    let config = server_config(&identity, clients).map_err(TlsError::of_identity)?;
    metrics.certificate_expires(&tls.keys.cert_file, identity.expires().into());
    Ok(ServerKeys { config, verifier })
}
