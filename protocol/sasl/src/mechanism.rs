//! The mechanisms and their names.

use std::fmt;

use thalweg_protocol::access::ScramHash;

/// A way to log in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    /// Proves a password without sending it.
    ScramSha512,
    /// The same with another hash.
    ScramSha256,
    /// Sends the password.
    Plain,
    /// Sends a token of an OIDC issuer.
    OAuthBearer,
}

impl Mechanism {
    /// All mechanisms, in the order in which a broker lists them.
    pub const ALL: [Self; 4] =
        [Self::ScramSha512, Self::ScramSha256, Self::Plain, Self::OAuthBearer];

    /// The name on the wire.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ScramSha512 => "SCRAM-SHA-512",
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::Plain => "PLAIN",
            Self::OAuthBearer => "OAUTHBEARER",
        }
    }

    /// The mechanism with exactly this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name() == name)
    }

    /// Whether an eavesdropper could log in with the tokens of this mechanism.
    pub const fn sends_secret(self) -> bool {
        matches!(self, Self::Plain | Self::OAuthBearer)
    }
}

impl From<ScramHash> for Mechanism {
    fn from(hash: ScramHash) -> Self {
        match hash {
            ScramHash::Sha256 => Self::ScramSha256,
            ScramHash::Sha512 => Self::ScramSha512,
        }
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
