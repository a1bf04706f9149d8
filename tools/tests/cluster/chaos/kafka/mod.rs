//! Two clients in Kafka's protocol, with defaults that are unsafe in Kafka: a producer with
//! `acks=1`, and a group that begins at the end wherever it gets no offset.
//!
//! The topic has a busy partition, which has records before the group begins, and a quiet one.
//! While the group is down, the producer begins to write to a further partition. In turn, that is
//! a quiet partition that the group has had before, or a partition that was just added.

mod clients;
mod member;
mod producer;
mod progress;
mod router;

pub use clients::KafkaClients;
pub use progress::{GROUP, TOPIC};
pub use router::Router;
