//! The native protocol: converts between `thalweg_protocol::native` and `api`.

mod by_topic;
mod cluster;
mod decode;
mod encode;
mod fields;
mod frames;
mod groups;
mod log_ends;
mod records;
mod replicas;
mod topics;

pub(crate) use decode::{Decoded, decode, decode_request};
pub(crate) use encode::encode;
pub(crate) use frames::{encode_failure, encode_handshake};
pub(crate) use log_ends::{from_log_ends, to_log_ends};
pub(crate) use replicas::{from_fetch, from_read, from_synced, to_fetched};
