//! The options of a client and their validation.

use std::fmt::{self, Display};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt};
use thalweg_tls::Stream;

use crate::auth::{Credentials, PasswordMechanism, TokenProvider};
use crate::connection_events::{ConnectionEvent, ConnectionEvents};
use crate::error::ConfigError;
use crate::tls::{LoadedTls, Tls};

/// Options shared by all producers, consumers and admins of a [`Client`](crate::Client).
#[derive(Clone, Debug)]
pub(crate) struct ClientOptions {
    pub(crate) bootstrap: Vec<String>,
    pub(crate) client_name: String,
    pub(crate) connect_timeout: Duration,
    pub(crate) request_timeout: Duration,
    pub(crate) api_timeout: Duration,
    pub(crate) limits_stalls: bool,
    pub(crate) metadata_age_max: Duration,
    pub(crate) retry_backoff: Duration,
    pub(crate) retry_backoff_max: Duration,
    pub(crate) breaker_failures: u32,
    pub(crate) breaker_rest: Duration,
    pub(crate) response_bytes_max: usize,
    pub(crate) events: ConnectionEvents,
    pub(crate) tls: Option<LoadedTls>,
    pub(crate) dialer: Option<Dialer>,
    pub(crate) credentials: Option<Credentials>,
    pub(crate) mechanism: PasswordMechanism,
    pub(crate) allows_cleartext: bool,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            bootstrap: Vec::new(),
            client_name: "thalweg-client".to_owned(),
            connect_timeout: Duration::from_secs(5),
            request_timeout: Duration::from_secs(30),
            api_timeout: Duration::from_mins(1),
            limits_stalls: false,
            metadata_age_max: Duration::from_mins(5),
            retry_backoff: Duration::from_millis(20),
            retry_backoff_max: Duration::from_millis(500),
            breaker_failures: 8,
            breaker_rest: Duration::from_secs(1),
            response_bytes_max: 128 * 1024 * 1024,
            events: ConnectionEvents::default(),
            tls: None,
            dialer: None,
            credentials: None,
            mechanism: PasswordMechanism::default(),
            allows_cleartext: false,
        }
    }
}

/// The options of a [`Client`](crate::Client).
#[derive(Clone, Debug, Default)]
#[must_use = "`build` creates the client"]
pub struct ClientBuilder {
    pub(crate) options: ClientOptions,
    /// Its files are read by `build`.
    pub(crate) tls: Option<Tls>,
}

impl ClientBuilder {
    /// The addresses of some brokers, as `HOST:PORT`: one comma-separated list or several texts.
    /// One reachable broker is enough; the client discovers the others. It refuses brokers of
    /// another cluster than the first one that it reaches, unless its only broker was replaced.
    pub fn bootstrap(mut self, addresses: impl Addresses) -> Self {
        self.options.bootstrap = addresses.into_addresses();
        self
    }

    /// The name of this client in the brokers' logs and metrics; default `thalweg-client`.
    pub fn client_name(mut self, name: impl Into<String>) -> Self {
        self.options.client_name = name.into();
        self
    }

    /// Encrypts all connections, and verifies that each broker's certificate is for the host in its
    /// address. The client never falls back to plain TCP.
    ///
    /// ```no_run
    /// use thalweg_client::{Client, Tls};
    ///
    /// let client = Client::builder()
    ///     .bootstrap("broker-1:9092")
    ///     .tls(Tls::new().ca_file("ca.pem"))
    ///     .password("billing", std::env::var("BILLING_PASSWORD")?)
    ///     .build()?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Replaces the lookup of a broker's address, the connection and TLS. It serves the clients
    /// inside a broker, and is not part of the stable interface.
    #[doc(hidden)]
    pub fn dialer<F>(mut self, dial: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<Stream>> + Send + 'static,
    {
        self.options.dialer = Some(Dialer::new(dial));
        self
    }

    /// Logs in with a password, instead of a token. A broker that offers no login is refused.
    ///
    /// A refused login or certificate fails the operation at once, with
    /// [`ErrorCode::AuthenticationFailed`](crate::ErrorCode::AuthenticationFailed). If a broker has
    /// accepted this client before, the client first retries for two seconds: a broker that has
    /// just started may not know a new user yet.
    pub fn password(mut self, user: impl Into<String>, password: impl Into<String>) -> Self {
        let user = user.into();
        let password = password.into();
        self.options.credentials = Some(Credentials::Password { user, password });
        self
    }

    /// The mechanism for [the password](Self::password); default SCRAM-SHA-512.
    pub const fn mechanism(mut self, mechanism: PasswordMechanism) -> Self {
        self.options.mechanism = mechanism;
        self
    }

    /// Logs in with bearer tokens (OAUTHBEARER), instead of a password.
    ///
    /// The client calls `provider` for each new connection, and again after two thirds of a token's
    /// lifetime to renew the session on the open connection. So the provider should cache its
    /// token. Its errors are retried like those of the network, and must not contain a secret.
    ///
    /// ```
    /// use thalweg_client::{Client, Tls};
    ///
    /// # async fn current_token() -> std::io::Result<String> { Ok(String::new()) }
    /// let client = Client::builder().tls(Tls::new()).token_provider(current_token);
    /// ```
    pub fn token_provider<F, E>(mut self, provider: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, E>> + Send + 'static,
        E: Display,
    {
        self.options.credentials = Some(Credentials::Token(TokenProvider::new(provider)));
        self
    }

    /// Whether tokens, passwords of PLAIN and new passwords of users may be sent to other machines
    /// without TLS; default false. The brokers need `access.allow_cleartext`, too.
    pub const fn allow_cleartext(mut self, allow: bool) -> Self {
        self.options.allows_cleartext = allow;
        self
    }

    /// The time limit for a connection with its handshake and login; default 5 s.
    pub const fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.options.connect_timeout = timeout;
        self
    }

    /// The time limit for the response to one request; default 30 s. If a broker exceeds it, the
    /// client closes the connection.
    pub const fn request_timeout(mut self, timeout: Duration) -> Self {
        self.options.request_timeout = timeout;
        self
    }

    /// The time limit for an operation including retries; default 60 s. Deliveries have [their
    /// own](crate::ProducerBuilder::delivery_timeout).
    pub const fn api_timeout(mut self, timeout: Duration) -> Self {
        self.options.api_timeout = timeout;
        self
    }

    /// Whether a consumer's [`api_timeout`](Self::api_timeout) also runs while a broker is silent,
    /// or returns none of the records that it has, as while the store of a tiered topic hangs. By
    /// default, that time begins only when a fetch has failed.
    pub const fn limit_stalls(mut self, is_limited: bool) -> Self {
        self.options.limits_stalls = is_limited;
        self
    }

    /// The age at which metadata is refreshed even without errors; default 5 min.
    pub const fn metadata_age_max(mut self, age: Duration) -> Self {
        self.options.metadata_age_max = age;
        self
    }

    /// The first and the longest delay between retries; defaults 20 ms and 500 ms. The delay
    /// doubles with each retry, and half of it is random. During a change of leaders, delays stay
    /// within 40 ms for one second before they grow, unless `first` is longer.
    pub const fn retry_backoff(mut self, first: Duration, max: Duration) -> Self {
        self.options.retry_backoff = first;
        self.options.retry_backoff_max = max;
        self
    }

    /// After this number of consecutive failures, a broker is not contacted for the duration
    /// `rest`; defaults 8 and 1 s.
    pub const fn breaker(mut self, failures: u32, rest: Duration) -> Self {
        self.options.breaker_failures = failures;
        self.options.breaker_rest = rest;
        self
    }

    /// The maximum size of a response, in bytes; default 128 MiB. If a broker announces a larger
    /// one, the client closes the connection.
    pub const fn response_bytes_max(mut self, bytes: usize) -> Self {
        self.options.response_bytes_max = bytes;
        self
    }

    /// Calls `listener` whenever a connection to a broker is opened or lost, for the application's
    /// own metrics or health checks. The listener must not block, because it delays requests.
    ///
    /// ```
    /// use std::sync::atomic::{AtomicU64, Ordering};
    /// use thalweg_client::{Client, ConnectionEvent};
    ///
    /// static LOST: AtomicU64 = AtomicU64::new(0);
    /// let client = Client::builder().bootstrap("127.0.0.1:9092").on_connection(|event| {
    ///     if let ConnectionEvent::Lost { .. } = event {
    ///         LOST.fetch_add(1, Ordering::Relaxed);
    ///     }
    /// });
    /// ```
    pub fn on_connection(
        mut self,
        listener: impl Fn(ConnectionEvent) + Send + Sync + 'static,
    ) -> Self {
        self.options.events = ConnectionEvents::to(listener);
        self
    }
}

/// Types that name brokers: one comma-separated list, or several texts.
pub trait Addresses {
    /// The individual addresses.
    fn into_addresses(self) -> Vec<String>;
}

fn split(list: &str) -> Vec<String> {
    let addresses = list.split(',').map(str::trim);
    addresses.filter(|address| !address.is_empty()).map(str::to_owned).collect()
}

impl Addresses for &str {
    fn into_addresses(self) -> Vec<String> {
        split(self)
    }
}

impl Addresses for String {
    fn into_addresses(self) -> Vec<String> {
        split(&self)
    }
}

impl Addresses for &String {
    fn into_addresses(self) -> Vec<String> {
        split(self)
    }
}

impl<S: AsRef<str>> Addresses for Vec<S> {
    fn into_addresses(self) -> Vec<String> {
        self.iter().flat_map(|list| split(list.as_ref())).collect()
    }
}

impl<S: AsRef<str>> Addresses for &[S] {
    fn into_addresses(self) -> Vec<String> {
        self.iter().flat_map(|list| split(list.as_ref())).collect()
    }
}

impl<S: AsRef<str>, const N: usize> Addresses for [S; N] {
    fn into_addresses(self) -> Vec<String> {
        self.iter().flat_map(|list| split(list.as_ref())).collect()
    }
}

pub(crate) fn check(options: &ClientOptions) -> Result<(), ConfigError> {
    if options.bootstrap.is_empty() {
        return Err(ConfigError::NoBootstrap);
    }
    for address in &options.bootstrap {
        check_address(address)?;
    }
    if let Some(Credentials::Password { user, password }) = &options.credentials
        && (user.is_empty() || password.is_empty())
    {
        return Err(ConfigError::EmptyCredentials);
    }
    let has_password = matches!(options.credentials, Some(Credentials::Password { .. }));
    if options.mechanism != PasswordMechanism::default() && !has_password {
        let reason = "it applies only to a login with `password`";
        return Err(ConfigError::Ignored { option: "mechanism", reason });
    }
    if options.retry_backoff > options.retry_backoff_max {
        let reason = "its first delay is longer than its longest delay";
        return Err(ConfigError::Ignored { option: "retry_backoff", reason });
    }
    let response_bytes_max = u64::try_from(options.response_bytes_max).unwrap_or(u64::MAX);
    in_range("response_bytes_max", response_bytes_max, 64 * 1024, u64::from(u32::MAX))?;
    duration("connect_timeout", options.connect_timeout, 1)?;
    duration("request_timeout", options.request_timeout, 1)?;
    duration("api_timeout", options.api_timeout, 1)?;
    duration("metadata_age_max", options.metadata_age_max, 1)
}

fn check_address(address: &str) -> Result<(), ConfigError> {
    let wrong = |reason| ConfigError::Address { address: address.to_owned(), reason };
    if address.contains("://") {
        return Err(wrong("it begins with a protocol"));
    }
    let (host, port) = address.rsplit_once(':').ok_or_else(|| wrong("the port is missing"))?;
    if host.is_empty() {
        return Err(wrong("the host is missing"));
    }
    match port.parse::<u16>() {
        Ok(0) | Err(_) => Err(wrong("the port is not a number from 1 to 65535")),
        Ok(_) => Ok(()),
    }
}

/// Returns an error unless the option's value is within its limits.
pub(crate) fn in_range(
    option: &'static str,
    found: u64,
    min: u64,
    max: u64,
) -> Result<(), ConfigError> {
    if (min..=max).contains(&found) {
        Ok(())
    } else {
        Err(ConfigError::OutOfRange { option, found, min, max })
    }
}

/// Returns an error unless the duration is at least `ms_min` and fits on the wire, in milliseconds.
pub(crate) fn duration(
    option: &'static str,
    found: Duration,
    ms_min: u64,
) -> Result<(), ConfigError> {
    let found = u64::try_from(found.as_millis()).unwrap_or(u64::MAX);
    in_range(option, found, ms_min, u64::from(u32::MAX))
}

type Dialing = BoxFuture<'static, io::Result<Stream>>;

/// Opens a stream to the broker that advertises an address, in place of the client's own way.
#[derive(Clone)]
pub(crate) struct Dialer(Arc<dyn Fn(String) -> Dialing + Send + Sync>);

impl Dialer {
    pub(crate) fn new<F>(dial: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<Stream>> + Send + 'static,
    {
        Self(Arc::new(move |address| dial(address).boxed()))
    }

    pub(crate) fn dial(&self, address: &str) -> Dialing {
        (self.0)(address.to_owned())
    }
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Dialer")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Client;

    #[test]
    fn bootstrap_takes_lists_and_iterables() {
        let one = "a:1, b:2,".into_addresses();
        assert_eq!(one, ["a:1", "b:2"]);
        assert_eq!(["a:1", "b:2,c:3"].into_addresses(), ["a:1", "b:2", "c:3"]);
    }

    #[test]
    fn bad_address_error_names_reason() {
        for (address, reason) in [
            ("localhost", "the port is missing"),
            ("http://localhost:9092", "it begins with a protocol"),
            (":9092", "the host is missing"),
            ("a:x", "the port is not a number from 1 to 65535"),
            ("a:0", "the port is not a number from 1 to 65535"),
        ] {
            let error = Client::builder().bootstrap(address).build().unwrap_err();
            let address = address.to_owned();
            assert_eq!(error, ConfigError::Address { address, reason });
        }
        let error = Client::builder().build().unwrap_err();
        assert_eq!(error, ConfigError::NoBootstrap);
    }

    #[test]
    fn debug_output_has_no_password() {
        let builder = Client::builder().bootstrap("a:1").password("billing", "canary");
        let admin = builder.clone().build().unwrap().admin();
        let shown = format!("{builder:?} {admin:?}");
        assert!(shown.contains("billing") && !shown.contains("canary"), "{shown}");
    }
}
