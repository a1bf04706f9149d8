//! Decrypts key stores and private keys.

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit};
use md5::{Digest, Md5};
use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error as KeyStoreError;
use pkcs8::EncryptedPrivateKeyInfoRef;

use crate::der::{CONTEXT_0, Element, INTEGER, OCTET_STRING, OID, SEQUENCE, encode};
use crate::file_error::Problem;
use crate::pem::Block;

/// 1.2.840.113549.1.7.1
const DATA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
/// 1.2.840.113549.1.12.10.1.2
const ENCRYPTED_KEY_BAG: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x02";

/// The keys and certificates of a PKCS#12 file, with the labels that they would have in PEM.
pub(crate) fn read_key_store(der: &[u8], password: Option<&str>) -> Result<Vec<Block>, Problem> {
    let store = open_key_store(der, password)?;
    let block =
        |label: &str, der: &[u8]| Block { label: label.into(), dek_info: None, der: der.to_vec() };
    let keys = store.keys.iter().map(|bag| block("PRIVATE KEY", bag.key.as_der()));
    let certificates = store.certs.iter().map(|bag| block("CERTIFICATE", bag.cert.as_der()));
    Ok(keys.chain(certificates).collect())
}

/// Opens a PKCS#12 file. A file without a password opens with any password, as a plain key does.
fn open_key_store(der: &[u8], password: Option<&str>) -> Result<Pkcs12Archive, Problem> {
    let open = |password| Pkcs12Archive::from_pkcs12(der, password);
    let opened = match password {
        Some(password) => open(password).or_else(|error| open("").map_err(|_| error)),
        None => open(""),
    };
    opened.map_err(|error| match error {
        KeyStoreError::MacError(_)
        | KeyStoreError::UnpadError
        | KeyStoreError::Pkcs5Error(_)
        | KeyStoreError::InvalidPrivateKey => refused(password),
        _ => Problem::UnsupportedKeyStore,
    })
}

/// Decrypts a PKCS#8 key by opening a key store that has only this key.
///
/// The library for PKCS#8 lacks `PBE-SHA1-3DES`, which is what Kafka's users have, because Java
/// long read nothing newer. The library for key stores has every scheme, and bounds their costs.
pub(crate) fn decrypt_pkcs8(der: &[u8], password: Option<&str>) -> Result<Vec<u8>, Problem> {
    if has_scrypt_without_cost(der) {
        return Err(Problem::Damaged("the private key"));
    }
    let typed = |oid: &[u8], content: &[u8]| {
        encode(SEQUENCE, &[&encode(OID, &[oid]), &encode(CONTEXT_0, &[content])])
    };
    let list_of = |item: &[u8]| typed(DATA, &encode(OCTET_STRING, &[&encode(SEQUENCE, &[item])]));
    let safes = list_of(&list_of(&typed(ENCRYPTED_KEY_BAG, der)));
    match open_key_store(&encode(SEQUENCE, &[&[INTEGER, 1, 3], &safes]), password) {
        Ok(store) => Ok(store.keys.iter().flat_map(|bag| bag.key.as_der()).copied().collect()),
        Err(Problem::UnsupportedKeyStore) => Err(Problem::UnsupportedKeyEncryption),
        Err(problem) => Err(problem),
    }
}

/// The library panics on this value.
fn has_scrypt_without_cost(der: &[u8]) -> bool {
    EncryptedPrivateKeyInfoRef::try_from(der).is_ok_and(|key| {
        let scrypt = key.encryption_algorithm.pbes2().and_then(|scheme| scheme.kdf.scrypt());
        scrypt.is_some_and(|scrypt| scrypt.cost_parameter == 0)
    })
}

/// Decrypts a key with the header `DEK-Info: CIPHER,IV`, as `openssl ec -aes256` writes it.
pub(crate) fn decrypt_traditional(
    dek_info: &str,
    encrypted: &[u8],
    password: Option<&str>,
) -> Result<Vec<u8>, Problem> {
    let damaged = || Problem::Damaged("the header DEK-Info");
    let (cipher, iv) = dek_info.split_once(',').ok_or_else(damaged)?;
    let decrypt = match cipher {
        "AES-128-CBC" => decrypt_cbc::<aes::Aes128>,
        "AES-192-CBC" => decrypt_cbc::<aes::Aes192>,
        "AES-256-CBC" => decrypt_cbc::<aes::Aes256>,
        "DES-EDE3-CBC" => decrypt_cbc::<des::TdesEde3>,
        _ => return Err(Problem::UnsupportedKeyEncryption),
    };
    let byte = |digits: &[u8]| u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok();
    let iv: Vec<u8> =
        iv.as_bytes().chunks(2).map(byte).collect::<Option<_>>().ok_or_else(damaged)?;
    let salt = iv.get(..8).ok_or_else(damaged)?;
    // OpenSSL's `EVP_BytesToKey`: the cipher takes as many of these bytes as it needs.
    let seed = [password.unwrap_or_default().as_bytes(), salt].concat();
    let first = Md5::digest(&seed);
    let second = Md5::new().chain_update(first).chain_update(&seed).finalize();
    // One wrong password in 256 yields a valid padding.
    let is_key = |der: &Vec<u8>| Element::first(der).is_some_and(|key| key.whole == der);
    let decrypted = decrypt(&[&first[..], &second[..]].concat(), &iv, encrypted);
    decrypted.filter(is_key).ok_or_else(|| refused(password))
}

fn decrypt_cbc<C>(key: &[u8], iv: &[u8], encrypted: &[u8]) -> Option<Vec<u8>>
where
    C: BlockCipherDecrypt + KeyInit,
{
    let cipher = cbc::Decryptor::<C>::new_from_slices(key.get(..C::key_size())?, iv).ok()?;
    cipher.decrypt_padded_vec::<Pkcs7>(encrypted).ok()
}

fn refused(password: Option<&str>) -> Problem {
    match password {
        None => Problem::PasswordNeeded,
        Some(password) if password.trim() != password => Problem::WrongPasswordWithSpace,
        Some(_) => Problem::WrongPassword,
    }
}
