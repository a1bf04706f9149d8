//! Kafka's protocol: the headers, and one file for each pair of messages.
//!
//! Owns the wire format of every version that [`ApiKey::versions`] lists. Messages and fields have
//! the names of Kafka's schemas, with which `make kafka-oracle` compares them. Knows no sockets:
//! [`crate::frame`] splits the frames.
//!
//! Invariants: records and other bytes are slices of the frame, in both directions, so copy what
//! outlives the request; a field that a version lacks is left out, never an error.
//!
//! ```
//! use thalweg_protocol::kafka::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
//! use thalweg_protocol::kafka::{decode_response, response_frame};
//!
//! let response = ApiVersionsResponse { throttle_time_ms: 7, ..Default::default() };
//! let frame = response_frame::<ApiVersionsRequest>(1, 42, &response).concat();
//! let decoded = decode_response::<ApiVersionsRequest>(1, frame[4..].to_vec().into());
//! assert_eq!(decoded, Ok((42, response)));
//! ```

pub mod add_offsets_to_txn;
pub mod add_partitions_to_txn;
pub mod alter_client_quotas;
pub mod alter_configs;
pub mod alter_partition_reassignments;
pub mod alter_replica_log_dirs;
pub mod alter_share_group_offsets;
pub mod alter_user_scram_credentials;
mod api_key;
pub mod api_versions;
pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod create_acls;
pub mod create_partitions;
pub mod create_topics;
pub mod delegation_tokens;
pub mod delete_acls;
pub mod delete_groups;
pub mod delete_records;
pub mod delete_share_group_offsets;
pub mod delete_topics;
pub mod describe_acls;
pub mod describe_client_quotas;
pub mod describe_cluster;
pub mod describe_configs;
pub mod describe_groups;
pub mod describe_log_dirs;
pub mod describe_producers;
pub mod describe_quorum;
pub mod describe_share_group_offsets;
pub mod describe_topic_partitions;
pub mod describe_transactions;
pub mod describe_user_scram_credentials;
pub mod elect_leaders;
pub mod end_txn;
mod error_code;
pub mod fetch;
pub mod find_coordinator;
mod header;
pub mod heartbeat;
pub mod incremental_alter_configs;
pub mod init_producer_id;
pub mod join_group;
mod leader;
pub mod leave_group;
pub mod list_config_resources;
pub mod list_groups;
pub mod list_offsets;
pub mod list_partition_reassignments;
pub mod list_transactions;
mod message;
pub mod metadata;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod offset_for_leader_epoch;
pub mod produce;
pub mod sasl_authenticate;
pub mod sasl_handshake;
mod schema;
pub mod share_acknowledge;
pub mod share_fetch;
pub mod share_group_describe;
pub mod share_group_heartbeat;
pub mod sync_group;
pub mod txn_offset_commit;
pub mod unregister_broker;
pub mod update_features;
mod wire;
pub mod write_txn_markers;

pub use api_key::ApiKey;
pub use error_code::ErrorCode;
pub use header::{
    RequestHeader, decode_request, decode_request_header, decode_response, request_frame,
    response_frame,
};
pub use leader::{CurrentLeader, NodeEndpoint};
pub use schema::{Field, Shape, Versions};
pub use wire::{Request, Wire};
