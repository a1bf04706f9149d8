//! Turns a new password into the credentials that the metadata stores.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::access::{ScramCredential, ScramHash, Secret};
use thalweg_sasl::derive_credential;

use crate::api::Failure;
use crate::base::ReadPool;

/// With the longest user name, a login with PLAIN still fits the frame limit that applies before a
/// login.
const PASSWORD_BYTES_MAX: usize = 1024;

/// One credential for each hash, so that a client can choose its mechanism. Takes milliseconds, so
/// it runs in the pool.
pub(super) async fn derive_credentials(
    pool: &ReadPool,
    password: &Secret,
) -> Result<Vec<ScramCredential>, Failure> {
    let password = check(password)?.to_owned();
    let derive = move |hash: &ScramHash| derive_credential(*hash, &password);
    Ok(pool.run(move || ScramHash::ALL.iter().map(derive).collect()).await)
}

/// Refuses a password with which some clients could not log in.
fn check(password: &Secret) -> Result<&str, Failure> {
    let is_valid = |text: &&str| {
        (1..=PASSWORD_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control)
    };
    str::from_utf8(password.expose()).ok().filter(is_valid).ok_or_else(|| {
        let message = format!(
            "a password has 1 to {PASSWORD_BYTES_MAX} bytes of UTF-8, without a line end or another control character"
        );
        Failure::new(ErrorCode::InvalidCredential, message)
    })
}
