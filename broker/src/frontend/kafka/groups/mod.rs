//! Groups: membership with the classic and the newer protocol, committed offsets, and their
//! administration.
//!
//! Differences from Kafka:
//!
//! - A coordinator that fails during a rebalance: The next one continues in the same state, and no
//!   generation number is used twice. Kafka continues with the last complete generation.
//! - The first requests to a group after a start of its coordinator: They wait until its offsets
//!   are loaded, for up to 5 s. Kafka answers with error 14, which some clients report to the
//!   application.
//! - A member whose connection is lost while it joins: It is removed at once if nobody knows its
//!   id. In Kafka the others wait for it up to five minutes.
//! - A group without members and offsets: It is no longer listed or described. Deleting it succeeds
//!   for ten minutes, unless its coordinator has moved. Kafka removes it within ten minutes.
//! - Negative committed offsets: Stored and returned, as in Kafka. For lag, metrics and Thalweg's
//!   own clients they mean "no offset".
//! - Offsets of a deleted topic: `OffsetFetch` returns them for its name while the topic is in the
//!   trash, and offset 0 for the same partitions of a topic that replaces it. For ten minutes, a
//!   commit there counts as offset 0 if its leader epoch is that of the deleted topic. Kafka
//!   returns no offset, and stores such a commit, so that consumers skip records.
//! - Names of groups: Up to 32,767 bytes. Only offsets can have an empty name. The length times the
//!   partitions is at most 32 MiB in an `OffsetCommit` or `OffsetDelete`, and 256 MiB in a group.
//!   Groups with names above 2,048 bytes have no metrics of their own. Every stored offset and
//!   every line of metrics repeats the name.
//! - A pattern with `group.protocol=consumer`: It never matches `__consumer_offsets`. Clients
//!   cannot read that topic.
//! - A group that one `OffsetFetch` names twice: Error 42. `DescribeGroups` describes such a group
//!   once. A short request could demand a very large response.

mod administration;
mod consumer;
mod kept_offsets;
mod membership;
mod offsets;

pub(super) use administration::{distinct, java_address, state};
pub(super) use consumer::{assignment, valid_names};
pub(super) use offsets::commit_of;
