//! The requests that the broker handles, independent of the protocol. One file for each request has its types and limits,
//! and implements [`Call`] with its rule and its handler.
//!
//! Never uses a socket, a frame or a wire version: the protocols in `frontend` convert from and to the types here.

pub(crate) mod access;
pub(crate) mod alter_configs;
mod call;
pub(crate) mod check_cluster;
pub(crate) mod cluster_settings;
pub(crate) mod compact_topics;
mod context;
mod current;
pub(crate) mod delete_records;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_moves;
pub(crate) mod describe_producers;
pub(crate) mod describe_quorum;
pub(crate) mod describe_replicas;
pub(crate) mod describe_topics;
pub(crate) mod drain_broker;
pub(crate) mod elect_leaders;
pub(crate) mod elect_where_needed;
mod error;
pub(crate) mod fetch;
pub(crate) mod find_records;
pub(crate) mod groups;
mod guard;
mod in_pool;
pub(crate) mod init_producer;
mod internal;
pub(crate) mod leader_epoch;
pub(crate) mod list_config_resources;
pub(crate) mod list_offsets;
pub(crate) mod list_reassignments;
pub(crate) mod log_dirs;
pub(crate) mod metadata;
pub(crate) mod move_replicas;
mod named_topics;
pub(crate) mod peers;
pub(crate) mod produce;
mod read_pool;
mod read_replica;
pub(crate) mod rebuild_replicas;
pub(crate) mod remove_broker;
mod search_pool;
mod service;
mod services;
mod started;
pub(crate) mod stray_replicas;
mod superseded;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod upgrade_cluster;
pub(crate) mod voters;

use call::begin_checked;
pub(crate) use call::{Call, Checked, Wait};
pub(crate) use context::Context;
pub(crate) use error::{Failure, Hint};
pub(crate) use guard::{Guard, Operation, Permit, Resource, Verdict, View};
use internal::refuse_internal;
pub(crate) use read_pool::ReadPool;
pub(crate) use search_pool::SearchPool;
pub(crate) use service::Service;
pub(crate) use services::Services;
pub(crate) use started::Started;
