//! The addresses of the source, and the TLS and the login from a `client.properties`.
//!
//! The file has the names of Java's client or those of librdkafka. Settings of consumers and
//! producers have no effect.
//!
//! The file may be UTF-8, UTF-16 or Latin-1. A relative path starts in the working folder, or else
//! beside the file.

mod credentials;
mod jaas;
mod properties;
#[cfg(test)]
mod tests;
mod tls;

use std::path::Path;
use std::time::Duration;

use thalweg_config::Address;

pub(super) use self::credentials::SourceCredentials;
pub use self::properties::OptionsError;
use self::properties::Properties;
use self::tls::Tls;
pub(super) use self::tls::tls_failure;

const DEFAULT_PORT: u16 = 9092;

/// Everything that a connection to the source needs. `Debug` shows no secret.
#[derive(Clone, Debug)]
pub struct SourceOptions {
    /// The time for one response, beyond the time for which a fetch waits.
    pub timeout: Duration,
    /// Never empty.
    pub(super) bootstrap: Vec<Address>,
    pub(super) tls: Option<Tls>,
    pub(super) credentials: Option<SourceCredentials>,
    pub(super) is_limited_to_kafka_2_0: bool,
    addresses: Vec<String>,
    warnings: Vec<String>,
}

impl SourceOptions {
    /// Reads and checks the files, and blocks meanwhile. Without `addresses`, `bootstrap.servers`
    /// applies.
    pub fn load(
        addresses: Option<&str>,
        properties: Option<&Path>,
        token_file: Option<&Path>,
    ) -> Result<Self, OptionsError> {
        let mut properties = properties.map(Properties::read).transpose()?.unwrap_or_default();
        let listed = properties.take(&["bootstrap.servers", "metadata.broker.list"]);
        let bootstrap = match (addresses, listed) {
            (Some(text), _) => parse_addresses(text).map_err(|it| format!("--from {it}").into()),
            (None, Some(listed)) => parse_addresses(listed.text()).map_err(|it| listed.error(&it)),
            (None, None) => Err(NO_ADDRESS.to_owned().into()),
        }?;
        let (has_tls, has_login) = protocol(&mut properties, token_file.is_some())?;
        let tls = has_tls.then(|| Tls::take(&mut properties)).transpose()?;
        let credentials =
            has_login.then(|| SourceCredentials::take(&mut properties, token_file)).transpose()?;
        Ok(Self {
            timeout: Duration::from_secs(30),
            addresses: bootstrap.iter().map(Address::to_string).collect(),
            bootstrap,
            tls,
            credentials,
            is_limited_to_kafka_2_0: false,
            warnings: properties.into_warnings(),
        })
    }

    /// Whether a connection logs in, with SASL or with a certificate.
    pub(super) fn has_login(&self) -> bool {
        self.credentials.is_some() || self.tls.as_ref().is_some_and(Tls::has_client_certificate)
    }

    /// Sentences that the user should see once.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Lets a newer source stand in for Kafka 2.0 in a test.
    #[doc(hidden)]
    pub const fn limit_to_kafka_2_0(&mut self) {
        self.is_limited_to_kafka_2_0 = true;
    }
}

const NO_ADDRESS: &str =
    "name the source with --from HOST:PORT, or with bootstrap.servers in the file of --from-config";

/// Whether connections have TLS, and whether they log in.
fn protocol(properties: &mut Properties, has_token: bool) -> Result<(bool, bool), OptionsError> {
    const CHOICES: &str = "PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL";
    let Some(protocol) = properties.take(&["security.protocol"]) else {
        // Kafka's clients would silently connect without any protection.
        return match properties.first_for_security() {
            Some(setting) if !has_token => {
                Err(setting.error(&format!("needs security.protocol; set it to {CHOICES}")))
            }
            _ => Ok((has_token, has_token)),
        };
    };
    let (has_tls, has_login) = match protocol.keyword().as_str() {
        "PLAINTEXT" => (false, false),
        "SSL" => (true, false),
        "SASL-PLAINTEXT" => (false, true),
        "SASL-SSL" => (true, true),
        _ => return Err(protocol.invalid(CHOICES)),
    };
    if has_token && !has_login {
        return Err(protocol.invalid("SASL_SSL or SASL_PLAINTEXT, because of --from-token-file"));
    }
    Ok((has_tls, has_login))
}

/// Takes a list as in `bootstrap.servers`. The error completes a sentence about the setting.
fn parse_addresses(text: &str) -> Result<Vec<Address>, String> {
    let is_separator = |char: char| char.is_whitespace() || matches!(char, ',' | ';');
    let parse = |item: &str| {
        let item = item.split_once("://").map_or(item, |(_, rest)| rest.trim_end_matches('/'));
        let parsed = item.parse::<Address>().or_else(|_| format!("{item}:{DEFAULT_PORT}").parse());
        // A login in front of the host must not be shown.
        let shown = if item.contains(['@', '=']) { "a login" } else { item };
        let problem = || format!("takes HOST:PORT,HOST:PORT, and not {}", shown.escape_debug());
        parsed.ok().filter(|address| address.port > 0).ok_or_else(problem)
    };
    let items = text.split(is_separator).filter(|item| !item.is_empty());
    let addresses = items.map(parse).collect::<Result<Vec<_>, _>>()?;
    if addresses.is_empty() {
        return Err("is empty; expected HOST:PORT".to_owned());
    }
    Ok(addresses)
}
