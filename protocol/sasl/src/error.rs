//! The reasons why a login fails.

/// A token of the other side is not acceptable. Never contains a part of the token, which may be
/// a secret in the wrong place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SaslError {
    /// The token does not follow the grammar of its mechanism.
    #[error("malformed SASL token: expected {0}")]
    Malformed(&'static str),
    /// The client demands channel binding, or has changed its choice.
    #[error("the client asks for channel binding, which is not supported")]
    ChannelBinding,
    /// The client wants to act as another user.
    #[error("the authorization id must be empty or the user's name")]
    OtherIdentity,
    /// The token belongs to another login.
    #[error("the nonce is not that of this login")]
    Nonce,
    /// The client's proof does not fit the stored credential.
    #[error("wrong password")]
    WrongPassword,
    /// Too few iterations would make the proof cheap to crack, too many would block the client.
    #[error("the broker asks for {0} iterations of SCRAM; expected 4096 to 16384")]
    Iterations(u32),
    /// The broker has not proved that it has the user's credential.
    #[error("the broker's SCRAM signature is wrong: it does not have this user's credential")]
    ServerSignature,
    /// The broker's token reports an error.
    #[error("the broker has refused the login")]
    Refused,
}

/// The token as text.
pub(crate) fn text(token: &[u8]) -> Result<&str, SaslError> {
    std::str::from_utf8(token).map_err(|_| SaslError::Malformed("UTF-8"))
}
