//! The HTTP port of a broker, with the TLS and the login that its metrics need.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use thalweg_client::Addresses;
use thalweg_command::context::{Context, CredentialOptions, LoginSecret};
use thalweg_config::Address;
use thalweg_launcher::http::get_over;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::printable;
use thalweg_tls::{ClientConfig, FileError, Identity, Stream, Trust, client_config, server_name};
use tokio::net::TcpStream;
use tokio::time::timeout;

const RESPONSE_TIME_MAX: Duration = Duration::from_secs(5);

/// The number of characters of a refusal that an error repeats.
const QUOTED_MAX: usize = 300;

pub(super) struct HttpPort {
    address: Address,
    tls: Option<Arc<ClientConfig>>,
    /// The login, or the reason for which the port does not get it.
    login: Result<Option<LoginSecret>, &'static str>,
}

impl HttpPort {
    /// The port of a broker without security.
    pub(super) fn plain(address: &str) -> Result<Self, Failure> {
        let address =
            address.parse().map_err(|error| Failure::usage(format!("--http: {error}")))?;
        Ok(Self { address, tls: None, login: Ok(None) })
    }

    /// The port that `--http` names. Without `http://` or `https://`, it has TLS if the connection
    /// to the brokers has.
    pub(super) fn of(
        text: &str,
        used: &Context,
        login: Option<LoginSecret>,
    ) -> Result<Self, Failure> {
        let (has_tls, address) = match text.split_once("://") {
            Some(("https", address)) => (true, address),
            Some(("http", address)) => (false, address),
            _ => (used.credentials.uses_tls(), text),
        };
        let address = Self::plain(address)?.address;
        let tls = has_tls.then(|| tls_config(&used.credentials)).transpose();
        let tls = tls.map_err(|error| Failure::usage(error.to_string()))?;
        let withheld = reason_to_withhold(&address, has_tls, used).filter(|_| login.is_some());
        Ok(Self { address, tls, login: withheld.map_or(Ok(login), Err) })
    }

    /// The text of `/metrics`.
    pub(super) async fn metrics(&self) -> Result<String, Failure> {
        let failure = match timeout(RESPONSE_TIME_MAX, self.get("/metrics")).await {
            Ok(Ok((200, text))) => return Ok(text),
            Ok(Ok((400..=403 | 426 | 429 | 503, text))) => {
                let refusal: String = text.trim().chars().take(QUOTED_MAX).collect();
                Failure::failed(printable(&refusal)).with_hints(self.login.as_ref().err().copied())
            }
            Ok(Ok(_)) => Failure::failed("expected the HTTP port of a broker"),
            Ok(Err(failure)) => failure,
            Err(_elapsed) => Failure::failed("no answer in time"),
        };
        Err(failure.map_text(|cause| format!("cannot read the metrics at {self}/metrics: {cause}")))
    }

    async fn get(&self, path: &str) -> Result<(u16, String), Failure> {
        let authorization = match self.login.clone().ok().flatten() {
            Some(LoginSecret::Password { user, password }) => {
                Some(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
            }
            Some(LoginSecret::Token(file)) => {
                Some(format!("Bearer {}", file.current().await.map_err(Failure::from_error)?))
            }
            None => None,
        };
        let address = self.address.to_string();
        let socket = TcpStream::connect(&address).await.map_err(Failure::from_error)?;
        let stream = match self.tls.clone() {
            Some(tls) => {
                let name = server_name(&self.address.host).map_err(Failure::from_error)?;
                Stream::connect(socket, tls, name).await.map_err(|error| {
                    Failure::failed(format!("TLS failed: {error}"))
                        .with_hint("for a port without TLS, write --http http://HOST:PORT")
                })?
            }
            None => Stream::plain(socket),
        };
        let response = get_over(stream, &address, path, authorization.as_deref()).await;
        response.map_err(Failure::from_error)
    }
}

impl fmt::Display for HttpPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.tls.is_some() { "https" } else { "http" }, self.address)
    }
}

impl fmt::Debug for HttpPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Unlike SCRAM, HTTP sends the password itself. So only a broker's host gets it, and only if
/// nobody can read it on its way.
fn reason_to_withhold(port: &Address, has_tls: bool, used: &Context) -> Option<&'static str> {
    let brokers = (&used.broker).into_addresses();
    let mut brokers = brokers.iter().filter_map(|broker| broker.parse::<Address>().ok());
    if !brokers.any(|broker| broker.host.eq_ignore_ascii_case(&port.host)) {
        Some(
            "the login was not sent, because --http names another host than the brokers' addresses",
        )
    } else if !has_tls && !port.is_loopback() && !used.credentials.allow_cleartext {
        Some("the login was not sent, because that needs TLS or --allow-cleartext")
    } else {
        None
    }
}

fn tls_config(credentials: &CredentialOptions) -> Result<Arc<ClientConfig>, FileError> {
    let CredentialOptions { ca_file, cert_file, key_file, key_password_file, .. } = credentials;
    let key_file = key_file.as_deref();
    let password_file = key_password_file.as_deref();
    let trust = ca_file.as_ref().map_or_else(Trust::system, |it| Trust::read(it, password_file))?;
    let identity =
        cert_file.as_ref().map(|cert_file| Identity::read(cert_file, key_file, password_file));
    Ok(client_config(&trust, identity.transpose()?.as_ref()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_goes_only_to_a_broker_and_not_in_clear_text() {
        let broker = "a.example:9092,127.0.0.1:9092".to_owned();
        let used = Context { broker, credentials: CredentialOptions::default() };
        let is_sent =
            |host, has_tls| reason_to_withhold(&Address::new(host, 9644), has_tls, &used).is_none();
        assert!(is_sent("a.example", true) && is_sent("127.0.0.1", false));
        assert!(!is_sent("a.example", false) && !is_sent("b.example", true));
    }
}
