//! Kafka's protocol: converts between `thalweg_protocol::kafka` and `api`.
//!
//! Kafka's responses repeat what was asked: the topics and partitions, and the error in every
//! entry. So one function for each API turns its message into a request for `api`, and into a
//! closure that makes the response from the result.
//!
//! Each message implements [`Translate`](request::Translate):
//!
//! - `context.begin` takes the request for `api` and the closure. Use `context.respond` if no
//!   handler is needed, such as for a feature that the broker lacks.
//! - `within` passes the timeout of the message on.
//! - The next request of the connection waits until this request is complete, unless `may_overlap`
//!   in `request.rs` lists the API.
//! - Error codes come from [`kafka_error`](error::kafka_error), the only table of them.
//!
//! Advertise the versions with topic ids for all APIs or for none: clients that know an id use it
//! everywhere.
//!
//! Logins differ from those of Kafka in these cases:
//!
//! - SCRAM of librdkafka before 2.6.1, as in Debian's kcat: It is accepted. These releases repeat
//!   their nonce, and Kafka 4 refuses them. No other nonce is accepted.
//! - A bad token: Error 58 at once, without the error challenge of RFC 7628. kafkajs takes the
//!   challenge for a success.
//! - A second `SaslHandshake` without a token: Error 34, and the connection is closed. Only a token
//!   can be renewed.
//! - The keys of the issuer cannot be fetched: The connection is closed without an error. Clients
//!   retry after that, but not after error 58.

mod admin;
mod api_versions;
mod asked;
mod cluster;
mod codec;
mod damage_log;
mod describe_cluster;
mod describe_producers;
mod describe_topic_partitions;
mod error;
mod fetch;
mod find_coordinator;
mod first_request;
mod groups;
mod init_producer_id;
mod list_config_resources;
mod list_offsets;
mod metadata;
mod offset_for_leader_epoch;
mod old_format;
mod old_produce;
mod produce;
mod request;
mod session;
mod share;
mod share_sessions;
mod transactions;

pub(crate) use codec::Codec;
pub(crate) use first_request::first_client_id;
pub(crate) use old_format::{OLD_FORMAT_ADVICE, has_old_format};
pub(crate) use session::SessionSize;
pub(crate) use share_sessions::ShareSessions;
