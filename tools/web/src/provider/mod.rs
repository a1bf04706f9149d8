//! Logins at an OIDC provider: the authorization code flow with PKCE, and the renewal of its token.
//!
//! The result is an ID token, with which the console logs in as with any other token. Never decides
//! whether a token is valid: the brokers check its signature, issuer and times.

mod pending;
mod renewal;
mod tokens;

pub(crate) use pending::{Callback, PendingLogin};
pub(crate) use renewal::RenewedToken;
