//! The parts of SCRAM's tokens that both sides need.

use std::str::Split;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::error::SaslError;

/// Reads `k=value` pairs in their fixed order. Further pairs are extensions, which are ignored.
pub(super) struct Attributes<'a>(Split<'a, char>);

impl<'a> Attributes<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self(text.split(','))
    }

    /// The value of the next pair, which must begin with `key`, such as `r=`.
    pub(super) fn text(&mut self, key: &'static str) -> Result<&'a str, SaslError> {
        let value = self.0.next().and_then(|pair| pair.strip_prefix(key));
        value.filter(|value| !value.is_empty()).ok_or(SaslError::Malformed(key))
    }

    pub(super) fn bytes(&mut self, key: &'static str) -> Result<Vec<u8>, SaslError> {
        from_base64(self.text(key)?)
    }
}

pub(super) fn from_base64(text: &str) -> Result<Vec<u8>, SaslError> {
    BASE64_STANDARD.decode(text).map_err(|_| SaslError::Malformed("Base64"))
}

pub(super) fn to_base64(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

/// Hides the client's key in its proof, or recovers the key from the proof.
pub(super) fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    left.iter().zip(right).map(|(left, right)| left ^ right).collect()
}
