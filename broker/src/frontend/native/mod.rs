//! The native protocol: converts between `thalweg_protocol::native` and `api`.
//!
//! Each message implements [`Translate`](request::Translate) in the file of its family, beside the
//! function that makes its response.

mod access;
mod by_topic;
mod cluster;
mod erasure;
mod find;
mod frames;
mod groups;
mod log_ends;
mod merge;
mod mirrors;
mod moves;
mod peers;
mod queues;
mod records;
mod registry;
mod remote;
mod replicas;
mod request;
mod topics;
mod transactions;

pub(crate) use frames::{Encoder, ErrorEncoder, encode_failure, encode_handshake};
pub(crate) use log_ends::{from_log_ends, to_log_ends};
pub(crate) use replicas::{from_fetch, from_read, from_synced, to_fetched};
pub(crate) use request::{Decoded, decode, decode_request};
