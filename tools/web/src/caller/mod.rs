//! Gives each request a client that has the rights of its caller, and no others.
//!
//! Owns the clients and the sessions of the console, and with them the callers' passwords and
//! tokens, in memory only. Never decides whether credentials are right: the serving program checks
//! them again for each request.

mod cache;
mod client;
mod cookie;
mod line;
mod lines;
mod proof;
mod sessions;
mod visitor;

pub(crate) use cache::Callers;
pub(crate) use client::{Caller, CallerId, Interruption};
pub(crate) use sessions::Sessions;
pub(crate) use visitor::Visitor;
