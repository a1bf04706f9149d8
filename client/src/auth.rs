//! The credentials with which a client logs in. `connection/login.rs` sends them.

use std::fmt;
use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use thalweg_protocol::access::ScramHash;
use thalweg_sasl::{ClientLogin, Mechanism};

/// The SASL mechanism with which a client proves its password.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum PasswordMechanism {
    /// SCRAM-SHA-512. The password is not sent, and the broker proves that it knows the user.
    #[default]
    ScramSha512,
    /// SCRAM-SHA-256, for users that Kafka's tools have given only this kind of credential.
    ScramSha256,
    /// PLAIN. The password is sent, so it needs TLS.
    Plain,
}

impl PasswordMechanism {
    /// The state of a new login, and its first message.
    pub(crate) fn begin(self, user: &str, password: &str) -> (ClientLogin, Vec<u8>) {
        match self {
            Self::ScramSha512 => ClientLogin::scram(ScramHash::Sha512, user, password),
            Self::ScramSha256 => ClientLogin::scram(ScramHash::Sha256, user, password),
            Self::Plain => ClientLogin::plain(user, password),
        }
    }

    pub(crate) const fn sasl(self) -> Mechanism {
        match self {
            Self::ScramSha512 => Mechanism::ScramSha512,
            Self::ScramSha256 => Mechanism::ScramSha256,
            Self::Plain => Mechanism::Plain,
        }
    }
}

/// A password with its user, or a source of tokens.
#[derive(Clone)]
pub(crate) enum Credentials {
    Password { user: String, password: String },
    Token(TokenProvider),
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Password { user, .. } => {
                f.debug_struct("Password").field("user", user).finish_non_exhaustive()
            }
            Self::Token(_) => f.write_str("Token"),
        }
    }
}

/// The application's source of bearer tokens.
#[derive(Clone)]
pub(crate) struct TokenProvider(Arc<dyn Fn() -> Token + Send + Sync>);

/// A token, or the reason why there is none.
pub(crate) type Token = BoxFuture<'static, Result<String, String>>;

impl TokenProvider {
    pub(crate) fn new<F, E>(provider: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, E>> + Send + 'static,
        E: fmt::Display,
    {
        Self(Arc::new(move || {
            let token = provider();
            async move { token.await.map_err(|error| error.to_string()) }.boxed()
        }))
    }

    pub(crate) fn token(&self) -> Token {
        (self.0)()
    }
}
