//! `thalweg context`: stores connections under names.
//!
//! Owns the file of contexts in the user's configuration folder, the choice of the default one, and
//! the options for TLS and the login.

mod adopt;
pub(crate) mod command;
mod credentials;
mod file;
mod owners;

pub(crate) use adopt::{Adoption, adopt, adopt_for_cluster};
pub(crate) use command::ContextCommand;
pub(crate) use credentials::{Credentials, Login, Mechanism, Prompt, read_password};
pub(crate) use file::{Context, in_use, names};
