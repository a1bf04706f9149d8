//! The client's side of all mechanisms.

use std::fmt;

use thalweg_protocol::access::ScramHash;

use crate::bearer;
use crate::error::SaslError;
use crate::mechanism::Mechanism;
use crate::plain::PlainLogin;
use crate::random::generate_password;
use crate::scram::{ScramClient, ServerSignature};

/// One login of a client. Each constructor also returns the first token for the broker.
pub struct ClientLogin {
    mechanism: Mechanism,
    awaited: Awaited,
}

/// The broker's next token.
enum Awaited {
    Challenge(ScramClient),
    Signature(ServerSignature),
    /// The end of PLAIN and OAUTHBEARER.
    Empty,
    /// The login is complete or has failed.
    Nothing,
}

impl ClientLogin {
    /// Logs in with SCRAM.
    pub fn scram(hash: ScramHash, user: &str, password: &str) -> (Self, Vec<u8>) {
        let (client, token) = ScramClient::new(hash, user, password, &generate_password());
        (Self { mechanism: hash.into(), awaited: Awaited::Challenge(client) }, token)
    }

    /// Logs in with PLAIN.
    pub fn plain(user: &str, password: &str) -> (Self, Vec<u8>) {
        let token = PlainLogin { user, password }.encode();
        (Self { mechanism: Mechanism::Plain, awaited: Awaited::Empty }, token)
    }

    /// Logs in with OAUTHBEARER.
    pub fn bearer(token: &str) -> (Self, Vec<u8>) {
        (Self { mechanism: Mechanism::OAuthBearer, awaited: Awaited::Empty }, bearer::encode(token))
    }

    /// The mechanism of this login.
    pub const fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// Takes each token of the broker, also the last. Returns the next token for the broker, or
    /// `None` if the login is complete. The first step of SCRAM takes milliseconds.
    pub fn step(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, SaslError> {
        match std::mem::replace(&mut self.awaited, Awaited::Nothing) {
            Awaited::Challenge(client) => {
                let (signature, proof) = client.prove(token)?;
                self.awaited = Awaited::Signature(signature);
                Ok(Some(proof))
            }
            Awaited::Signature(signature) => signature.verify(token).map(|()| None),
            Awaited::Empty if token.is_empty() => Ok(None),
            Awaited::Empty => Err(SaslError::Refused),
            Awaited::Nothing => Err(SaslError::Malformed("no token after the end of the login")),
        }
    }
}

impl fmt::Debug for ClientLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientLogin").field("mechanism", &self.mechanism).finish_non_exhaustive()
    }
}
