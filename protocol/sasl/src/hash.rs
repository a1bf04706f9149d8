//! The three functions from which SCRAM is built (RFC 5802, section 2.2), for each hash.

use hmac::{Hmac, KeyInit, Mac};
use sha2::{Digest, Sha256, Sha512};
use thalweg_protocol::access::ScramHash;

pub(crate) fn digest(hash: ScramHash, data: &[u8]) -> Vec<u8> {
    match hash {
        ScramHash::Sha256 => Sha256::digest(data).to_vec(),
        ScramHash::Sha512 => Sha512::digest(data).to_vec(),
    }
}

pub(crate) fn hmac(hash: ScramHash, key: &[u8], data: &[u8]) -> Vec<u8> {
    fn sign<M: Mac + KeyInit>(key: &[u8], data: &[u8]) -> Vec<u8> {
        let mac = M::new_from_slice(key).expect("HMAC takes keys of every length");
        mac.chain_update(data).finalize().into_bytes().to_vec()
    }
    match hash {
        ScramHash::Sha256 => sign::<Hmac<Sha256>>(key, data),
        ScramHash::Sha512 => sign::<Hmac<Sha512>>(key, data),
    }
}

pub(crate) fn pbkdf2(hash: ScramHash, password: &[u8], salt: &[u8], iterations: u32) -> Vec<u8> {
    let mut key = vec![0; hash.key_bytes()];
    match hash {
        ScramHash::Sha256 => pbkdf2::pbkdf2_hmac::<Sha256>(password, salt, iterations, &mut key),
        ScramHash::Sha512 => pbkdf2::pbkdf2_hmac::<Sha512>(password, salt, iterations, &mut key),
    }
    key
}
