//! SCRAM: four tokens, with which client and broker prove to each other that they have the keys of
//! a password.
//!
//! ```text
//! client: n,,n=USER,r=CLIENT_NONCE
//! broker: r=NONCE,s=SALT,i=ITERATIONS      NONCE is CLIENT_NONCE and the broker's part
//! client: c=biws,r=NONCE,p=PROOF           biws is the header "n,," in Base64
//! broker: v=SIGNATURE
//! ```
//!
//! Proof and signature cover the first three tokens.

mod attributes;
mod client;
mod server;
#[cfg(test)]
mod tests;

pub(crate) use client::{ScramClient, ServerSignature};
pub use server::{ScramServer, ScramStart};
