//! `thalweg bench groups`: the cost of consumer groups.
//!
//! Members are consumers of the client library, each with its own connections, as in real services.
//! Each measurement starts its own broker process, so that earlier ones cannot influence it.

mod broker;
mod command;
mod commits;
mod heartbeats;
mod joining;
mod loading;
mod member;
mod options;
mod stall;

pub(super) use options::GroupsArgs;
