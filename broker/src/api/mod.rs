//! The requests that the broker handles, independent of the protocol. One file for each request has its types and limits,
//! and implements [`Call`] with its rule and its handler.
//!
//! Never uses a socket, a frame or a wire version: the protocols in `frontend` convert from and to the types here.
//! A handler that only the native protocol needs may take and return the native messages.

pub(crate) mod access;
mod append_queue;
mod audit;
mod call;
pub(crate) mod cluster;
pub(crate) mod configs;
mod context;
mod current;
pub(crate) mod describe_topics;
mod error;
pub(crate) mod fetch;
pub(crate) mod groups;
mod guard;
mod in_pool;
pub(crate) mod init_producer;
mod internal;
pub(crate) mod logs;
pub(crate) mod metadata;
pub(crate) mod mirrors;
mod named_topics;
pub(crate) mod native_fields;
mod pacing;
pub(crate) mod peers;
pub(crate) mod produce;
pub(crate) mod queues;
mod read_replica;
pub(crate) mod registry;
mod remote;
pub(crate) mod replicas;
mod search_pool;
mod service;
mod services;
mod standing_fetch;
mod started;
mod superseded;
pub(crate) mod topics;
pub(crate) mod transactions;

pub use append_queue::AppendQueue;
use call::begin_checked;
pub(crate) use call::{Call, Checked, Wait};
pub(crate) use context::Context;
pub(crate) use error::{Failure, Hint};
pub(crate) use guard::{Guard, Operation, Permit, Resource, Verdict, View};
use internal::refuse_internal;
pub(crate) use pacing::Pacer;
pub(crate) use search_pool::SearchPool;
pub(crate) use service::Service;
pub(crate) use services::Services;
pub(crate) use standing_fetch::StandingFetch;
pub(crate) use started::Started;
