//! The options with which the commands that a broker's console shows reach this broker.
//!
//! They never rely on a context, which may belong to another cluster or another user.

use std::path::Path;

use thalweg_broker::HttpApi;
use thalweg_command::context::{CredentialOptions, Mechanism};
use thalweg_command::registry::RegistryArgs;
use thalweg_config::{BrokerConfig, Listener, Protocol, TlsMode};
use thalweg_protocol::access::{ADMIN, ScramHash};
use thalweg_web::CommandOptions;

/// Uses the last listener that commands can use. Earlier listeners usually serve a private network,
/// as in a container.
pub(super) fn options(config: &BrokerConfig, api: &HttpApi) -> CommandOptions {
    let mut listeners = config.listeners.iter().zip(api.advertised());
    let native = listeners.rfind(|(listener, _)| listener.protocol != Protocol::Kafka);
    CommandOptions {
        broker: native.map_or_default(|(_, address)| address.to_string()),
        security: native.map_or_default(|(listener, _)| tls(config, listener).words()),
        registry: RegistryArgs::of(config).words(),
    }
}

fn tls(config: &BrokerConfig, listener: &Listener) -> CredentialOptions {
    let Some(tls) = config.listener_tls(listener) else { return CredentialOptions::default() };
    // The CA of the brokers need not have signed a certificate that only this listener has.
    let ca_file = config.tls.ca_file.clone().filter(|_| listener.security.cert_file.is_none());
    let cert_file = (tls.mode == TlsMode::Mutual).then(|| "/path/to/client.pem".into());
    CredentialOptions { tls: ca_file.is_none(), ca_file, cert_file, ..CredentialOptions::default() }
}

/// The options that log a user in. A command asks for a password that has no file.
pub(super) fn login(user: &str, hash: ScramHash, admin_password: Option<&Path>) -> Vec<String> {
    let login = CredentialOptions {
        user: Some(user.to_owned()),
        mechanism: (hash == ScramHash::Sha256).then_some(Mechanism::ScramSha256),
        password_file: admin_password.filter(|_| user == ADMIN).map(Path::to_owned),
        ..CredentialOptions::default()
    };
    login.words()
}
