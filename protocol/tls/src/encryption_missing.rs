//! Takes the place of `encryption.rs` without the feature `key-stores`.

use crate::file_error::Problem;
use crate::pem::Block;

pub(crate) const fn read_key_store(_: &[u8], _: Option<&str>) -> Result<Vec<Block>, Problem> {
    Err(Problem::NoKeyStores)
}

pub(crate) const fn decrypt_pkcs8(_: &[u8], _: Option<&str>) -> Result<Vec<u8>, Problem> {
    Err(Problem::NoKeyStores)
}

pub(crate) const fn decrypt_traditional(
    _: &str,
    _: &[u8],
    _: Option<&str>,
) -> Result<Vec<u8>, Problem> {
    Err(Problem::NoKeyStores)
}
