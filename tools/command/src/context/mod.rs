//! Contexts: connections that are stored under names.
//!
//! Owns the file of contexts in the user's configuration folder, the choice of the default context,
//! and the options for TLS and the login.

mod adopt;
mod credentials;
mod file;
mod owners;

pub use adopt::{Adoption, ClusterContext, adopt, adopt_for_cluster};
pub use credentials::{
    CredentialOptions, LoginSecret, Mechanism, Prompt, TokenFile, read_password, read_token,
};
pub use file::{Context, Contexts, in_use, names};
