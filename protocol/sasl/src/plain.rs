//! PLAIN: one token, `[authorization id] NUL user NUL password`.

use crate::error::{SaslError, text};

/// The token of a client.
pub struct PlainLogin<'a> {
    /// Not empty.
    pub user: &'a str,
    /// Not empty.
    pub password: &'a str,
}

impl<'a> PlainLogin<'a> {
    /// Reads the token.
    pub fn parse(token: &'a [u8]) -> Result<Self, SaslError> {
        let mut parts = text(token)?.split('\0');
        let (Some(identity), Some(user), Some(password), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(SaslError::Malformed("three parts, separated by NUL"));
        };
        if user.is_empty() || password.is_empty() {
            return Err(SaslError::Malformed("a user name and a password"));
        }
        if !identity.is_empty() && identity != user {
            return Err(SaslError::OtherIdentity);
        }
        Ok(Self { user, password })
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        format!("\0{}\0{}", self.user, self.password).into_bytes()
    }
}
