//! Checks the bearer tokens of one OIDC issuer.
//!
//! `token.rs` and `key_set.rs` are pure. `issuer.rs` keeps the keys current: from a file, or over HTTPS (`download.rs`).
//! Keys and URLs inside of a token are never used.

mod download;
mod issuer;
mod key_set;
mod signatures;
#[cfg(test)]
mod tests;
mod token;

pub(crate) use issuer::Issuer;
pub(crate) use token::Bearer;
pub use token::TokenError;
