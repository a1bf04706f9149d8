//! Logins at an OIDC provider, and the rights of a token's groups. The provider is a stand-in on
//! loopback.

mod groups;
mod logins;
mod stand_in;
