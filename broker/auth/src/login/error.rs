//! The reasons why a client is not admitted.

use thalweg_sasl::{Mechanism, SaslError};

use crate::oidc::TokenError;

/// The text is for the client and for the broker's log. It never tells whether a user exists.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    #[error(
        "this broker requires a login; give the client a user and password (for Kafka's clients: security.protocol=SASL_SSL, or SASL_PLAINTEXT without TLS, and sasl.mechanism=SCRAM-SHA-512), a token or a certificate"
    )]
    Required,
    #[error(
        "the SASL mechanism {asked:?} is not offered here; set sasl.mechanism to one of {offered:?}"
    )]
    Mechanism { asked: String, offered: Vec<&'static str> },
    #[error(
        "{0} would send a secret without encryption; use TLS or SCRAM, or set access.allow_cleartext on the broker"
    )]
    Cleartext(Mechanism),
    #[error(
        "wrong user name or password, or the user has no password for this mechanism; `thalweg user password` sets a new one"
    )]
    Password,
    #[error(transparent)]
    Sasl(#[from] SaslError),
    #[error(transparent)]
    Token(#[from] TokenError),
    #[error(
        "the client's certificate names no valid user; admin, ANONYMOUS and * are reserved; see tls.principal"
    )]
    CertificateName,
    #[error(
        "expected Basic with USER:PASSWORD in Base64, or Bearer with a token, in the header Authorization"
    )]
    Header,
    #[error("the user's name begins with `Group:`, which is reserved for the groups of tokens")]
    GroupName,
    #[error("the new token is for another user; open a new connection")]
    OtherUser,
    #[error(
        "a request out of turn: a login comes before other requests and is not interrupted, and only a login with a token can be repeated"
    )]
    OutOfTurn,
}

impl LoginError {
    /// Whether the same login may succeed later. Clients give up after an error, but retry after a
    /// closed connection.
    pub const fn is_temporary(&self) -> bool {
        matches!(self, Self::Token(TokenError::KeysUnavailable | TokenError::KeyNotFetched))
    }
}
