//! The configurations of servers and clients: TLS 1.2 and 1.3, without resumption.
//!
//! Connections to a broker last long, so resumption would save little. It would also let a client
//! return without a certificate that has been revoked meanwhile.

use std::sync::Arc;

use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::server::NoServerSessionStorage;
use rustls::{ClientConfig, ServerConfig};

use crate::certificate::parse_host;
use crate::file_error::FileError;
use crate::handshake_error::HandshakeError;
use crate::identity::Identity;
use crate::provider::PROVIDER;
use crate::trust::Trust;
use crate::verifier::{CertificateRequest, ClientVerifier, ServerVerifier};

/// Whether a server asks its clients for certificates.
#[derive(Clone, Copy, Debug)]
pub enum ClientCertificates<'a> {
    Ignored,
    /// A client may send no certificate, but a certificate that it sends must be valid.
    Optional(&'a ClientVerifier),
    Required(&'a ClientVerifier),
}

/// Refuses a certificate that has no alternative name, or is not meant for servers.
pub fn server_config(
    identity: &Identity,
    clients: ClientCertificates<'_>,
) -> Result<Arc<ServerConfig>, FileError> {
    identity.check_for_server()?;
    let builder = ServerConfig::builder_with_provider(PROVIDER.clone())
        .with_safe_default_protocol_versions()
        .expect("the provider has ciphers for both versions");
    let request = |verifier: &ClientVerifier, is_required| {
        Arc::new(CertificateRequest { verifier: verifier.clone(), is_required })
    };
    let builder = match clients {
        ClientCertificates::Ignored => builder.with_no_client_auth(),
        ClientCertificates::Optional(by) => builder.with_client_cert_verifier(request(by, false)),
        ClientCertificates::Required(by) => builder.with_client_cert_verifier(request(by, true)),
    };
    let mut config = builder.with_cert_resolver(identity.resolver());
    config.ignore_client_order = true;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// The client sends the certificate of `identity` if the server asks for a certificate.
pub fn client_config(trust: &Trust, identity: Option<&Identity>) -> Arc<ClientConfig> {
    config_with(ServerVerifier { trust: trust.clone(), verifies_name: true }, identity)
}

/// Like [`client_config`], but accepts a trusted certificate for any host. Many clusters of Kafka
/// have certificates without the names of their brokers.
pub fn client_config_for_any_name(trust: &Trust, identity: Option<&Identity>) -> Arc<ClientConfig> {
    config_with(ServerVerifier { trust: trust.clone(), verifies_name: false }, identity)
}

fn config_with(verifier: ServerVerifier, identity: Option<&Identity>) -> Arc<ClientConfig> {
    let builder = ClientConfig::builder_with_provider(PROVIDER.clone())
        .with_safe_default_protocol_versions()
        .expect("the provider has ciphers for both versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match identity {
        Some(identity) => builder.with_client_cert_resolver(identity.resolver()),
        None => builder.with_no_client_auth(),
    };
    config.resumption = Resumption::disabled();
    // In TLS 1.2, a channel binding is unique only with the extended master secret (RFC 9266).
    config.require_ems = true;
    Arc::new(config)
}

/// The name that a server's certificate must have. `host` is a DNS name or an IP address.
pub fn server_name(host: &str) -> Result<ServerName<'static>, HandshakeError> {
    parse_host(host).ok_or_else(|| HandshakeError::invalid_host(host))
}
