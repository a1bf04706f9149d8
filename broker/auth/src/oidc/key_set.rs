//! The public keys of an issuer, from its JSON Web Key Set (RFC 7517).

use std::ops::RangeInclusive;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey};
use serde::Deserialize;
use serde_json::Value;

/// 2048 to 8192 bits.
const MODULUS_BYTES: RangeInclusive<usize> = 256..=1024;

/// The keys with which this broker can check tokens.
#[derive(Debug, Default)]
pub(super) struct KeySet(Vec<Key>);

#[derive(Debug)]
struct Key {
    id: Option<String>,
    /// Only those that fit the key's type: a token must not choose how its key is used.
    algorithms: &'static [Algorithm],
    public: DecodingKey,
}

#[derive(Deserialize)]
struct Document {
    keys: Vec<Value>,
}

/// The members of a key that matter here.
#[derive(Deserialize)]
struct Members {
    kty: String,
    kid: Option<String>,
    r#use: Option<String>,
    alg: Option<String>,
    n: Option<String>,
    e: Option<String>,
    crv: Option<String>,
    x: Option<String>,
    y: Option<String>,
}

impl KeySet {
    /// Skips keys of other kinds, such as those for encryption. A set may be left empty: an issuer
    /// can withdraw all keys.
    pub(super) fn parse(json: &[u8]) -> Result<Self, String> {
        // The parser's own message might quote a file that was named by mistake.
        let Document { keys } = serde_json::from_slice(json).map_err(|error| {
            format!("expected a JSON Web Key Set, {{\"keys\": [...]}}, at line {}", error.line())
        })?;
        let members = keys.into_iter().filter_map(|key| serde_json::from_value(key).ok());
        Ok(Self(members.filter_map(Key::new).collect()))
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The keys that may have signed a token with this header.
    pub(super) fn candidates(
        &self,
        id: Option<&str>,
        algorithm: Algorithm,
    ) -> impl Iterator<Item = &DecodingKey> {
        self.0
            .iter()
            .filter(move |key| id.is_none() || key.id.is_none() || key.id.as_deref() == id)
            .filter(move |key| key.algorithms.contains(&algorithm))
            .map(|key| &key.public)
    }
}

impl Key {
    fn new(members: Members) -> Option<Self> {
        if members.r#use.is_some_and(|purpose| purpose != "sig") {
            return None;
        }
        let algorithms: &[Algorithm] = match (members.kty.as_str(), members.alg.as_deref()) {
            ("RSA", None) => &[Algorithm::RS256, Algorithm::PS256],
            ("RSA", Some("RS256")) => &[Algorithm::RS256],
            ("RSA", Some("PS256")) => &[Algorithm::PS256],
            ("EC", None | Some("ES256")) if members.crv.as_deref() == Some("P-256") => {
                &[Algorithm::ES256]
            }
            _ => return None,
        };
        let public = if members.kty == "RSA" {
            let modulus = number(&members.n?)?;
            let exponent = number(&members.e?)?;
            let is_usable = MODULUS_BYTES.contains(&modulus.len());
            is_usable.then(|| DecodingKey::from_rsa_raw_components(&modulus, &exponent))?
        } else {
            let x = members.x?;
            let y = members.y?;
            DecodingKey::from_ec_components(x.trim_end_matches('='), y.trim_end_matches('='))
                .ok()?
        };
        Some(Self { id: members.kid, algorithms, public })
    }
}

/// Against the standard, some issuers pad the text, and those that use Java's `BigInteger` begin
/// with a zero.
fn number(text: &str) -> Option<Vec<u8>> {
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()?;
    Some(bytes.into_iter().skip_while(|byte| *byte == 0).collect())
}
