//! Matches private keys with certificates.

use std::sync::Arc;

use rustls::pki_types::PrivateKeyDer;
use rustls::sign::SigningKey;
use x509_parser::num_bigint::BigUint;
use x509_parser::public_key::PublicKey;

use crate::certificate::Certificate;
use crate::der::{BIT_STRING, CONTEXT_1, Element, INTEGER, OCTET_STRING, SEQUENCE, encode};
use crate::provider::PROVIDER;

/// A private key of any kind, supported or not.
pub(crate) struct PrivateKey {
    loaded: Option<Arc<dyn SigningKey>>,
    /// The secret number, if the key is on an elliptic curve.
    scalar: Option<Vec<u8>>,
}

impl PrivateKey {
    pub(crate) fn new(der: &[u8]) -> Self {
        Self { loaded: load(der), scalar: scalar(der) }
    }

    pub(crate) fn may_be_supported(&self) -> bool {
        self.loaded.is_some() || self.scalar.is_some()
    }

    /// The key, ready to sign, if it belongs to the certificate.
    pub(crate) fn for_certificate(&self, certificate: &Certificate) -> Option<Arc<dyn SigningKey>> {
        let parsed = certificate.parsed();
        let public = parsed.public_key();
        let key = self.loaded.clone().or_else(|| {
            // Java omits the public half of an EC key, which `ring` demands. So the certificate
            // supplies that half, and `ring` checks that the halves belong together.
            let point = encode(BIT_STRING, &[&[0], &public.subject_public_key.data]);
            let scalar = encode(OCTET_STRING, &[self.scalar.as_ref()?]);
            load(&encode(SEQUENCE, &[&[INTEGER, 1, 1], &scalar, &encode(CONTEXT_1, &[&point])]))
        })?;
        let belongs = key.public_key()?.as_ref() == public.raw;
        belongs.then_some(key)
    }
}

fn load(der: &[u8]) -> Option<Arc<dyn SigningKey>> {
    PROVIDER.key_provider.load_private_key(PrivateKeyDer::try_from(der).ok()?.clone_key()).ok()
}

fn scalar(der: &[u8]) -> Option<Vec<u8>> {
    let sec1 = match PrivateKeyDer::try_from(der).ok()? {
        PrivateKeyDer::Pkcs8(_) => Element::first(der)?.children().nth(2)?.content,
        _ => der,
    };
    let fields = Element::first(sec1).filter(|key| key.tag == SEQUENCE)?;
    let scalar = fields.children().nth(1).filter(|field| field.tag == OCTET_STRING)?;
    Some(scalar.content.to_vec())
}

/// Names the kind of the certificate's key, unless `ring` can sign with such a key.
pub(crate) fn unsupported_kind(certificate: &Certificate) -> Option<String> {
    let parsed = certificate.parsed();
    let public = parsed.public_key();
    let curve = public.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
    let curve = curve.map(|curve| curve.to_id_string());
    let kind = match (public.algorithm.algorithm.to_id_string().as_str(), curve.as_deref()) {
        ("1.2.840.113549.1.1.1", _) => {
            let Ok(PublicKey::RSA(rsa)) = public.parsed() else { return None };
            let bits = BigUint::from_bytes_be(rsa.modulus).bits();
            let is_supported = matches!(bits, 2048 | 3072 | 4096);
            return (!is_supported).then(|| format!("an RSA key of {bits} bits"));
        }
        // ECDSA with P-256 or P-384, and Ed25519.
        ("1.2.840.10045.2.1", Some("1.2.840.10045.3.1.7" | "1.3.132.0.34"))
        | ("1.3.101.112", _) => return None,
        ("1.2.840.10045.2.1", Some("1.3.132.0.35")) => "a key on the curve P-521",
        ("1.2.840.10045.2.1", Some(_)) => "the curve of its key",
        ("1.2.840.10045.2.1", None) => "a key with explicit curve parameters",
        ("1.2.840.113549.1.1.10", _) => "a key that is restricted to RSA-PSS",
        ("1.2.840.10040.4.1", _) => "a DSA key",
        _ => "the algorithm of its key",
    };
    Some(kind.to_owned())
}
