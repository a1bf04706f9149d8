//! OAUTHBEARER: one token, `n,, ^A auth=Bearer TOKEN ^A [key=value ^A ...] ^A`.

use crate::error::{SaslError, text};
use crate::gs2;

const SEPARATOR: char = '\x01';

/// The token of a client. Its extensions are ignored: they are not signed.
pub struct BearerLogin<'a> {
    /// The user as whom the client wants to act. The caller compares it with the token's user.
    pub authorization_id: Option<String>,
    /// The bearer token, not checked yet.
    pub token: &'a str,
}

impl<'a> BearerLogin<'a> {
    /// Reads the token.
    pub fn parse(token: &'a [u8]) -> Result<Self, SaslError> {
        const MALFORMED: SaslError = SaslError::Malformed("one pair \"auth=Bearer TOKEN\"");
        let gs2::Split { authorization_id, rest, .. } = gs2::split(text(token)?)?;
        let pairs = rest.strip_prefix(SEPARATOR).and_then(|rest| rest.strip_suffix("\x01\x01"));
        let pairs = pairs.ok_or(MALFORMED)?.split(SEPARATOR);
        let mut values = pairs.filter_map(|pair| pair.strip_prefix("auth="));
        let (Some(value), None) = (values.next(), values.next()) else { return Err(MALFORMED) };
        let (scheme, token) = value.split_once(' ').ok_or(MALFORMED)?;
        // A token that the client has read from a file may end with a line end.
        let token = token.trim_ascii();
        if !scheme.eq_ignore_ascii_case("bearer") || token.is_empty() {
            return Err(MALFORMED);
        }
        Ok(Self { authorization_id, token })
    }
}

pub(crate) fn encode(token: &str) -> Vec<u8> {
    format!("{}\x01auth=Bearer {token}\x01\x01", gs2::PLAIN_HEADER).into_bytes()
}
