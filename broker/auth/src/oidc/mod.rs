//! Checks the bearer tokens of one OIDC issuer.
//!
//! `token.rs` and `key_set.rs` are pure. `issuer.rs` keeps the keys current: from a file, or over
//! HTTPS (`download.rs`). `console_client.rs` sends the requests with which the console logs people
//! in at the issuer. Keys and URLs inside of a token are never used.
//!
//! The console's client id counts as an audience only if `azp` is absent or names that client.
//! Between two downloads, a token with an unknown key closes its connection, so that the client
//! tries again.

mod console_client;
mod download;
mod issuer;
mod key_set;
mod signatures;
#[cfg(test)]
mod tests;
mod token;

pub use console_client::{ConsoleClient, ProviderError};
pub(crate) use issuer::Issuer;
pub(crate) use token::Bearer;
pub use token::TokenError;
