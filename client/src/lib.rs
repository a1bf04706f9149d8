//! A client for Thalweg: publish records and subscribe to them.
//!
//! Start with a [`Client`], which creates [producers](Producer), [consumers](Consumer) and an
//! [`Admin`].
//!
//! ```no_run
//! use thalweg_client::{Client, NewTopic, Record, StartAt};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::builder().bootstrap("127.0.0.1:9092").client_name("my-service").build()?;
//! client.admin().create_topic_if_missing(NewTopic::new("events").partitions(3)).await?;
//!
//! let producer = client.producer().build().await?;
//! let receipt = producer.send(Record::to("events").key("net-7").value("hello")).await?;
//! let delivered = receipt.await?; // on stable storage, in order, exactly once
//! println!("partition {} offset {}", delivered.partition, delivered.offset);
//! producer.close().await?;
//!
//! let mut consumer = client.consumer().topic("events", StartAt::Earliest).build().await?;
//! if let Some(record) = consumer.next().await {
//!     println!("{:?}", record?.value);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! | to | start at |
//! |---|---|
//! | process a topic in a group, many records at a time | [`Consumer::process`] |
//! | hand single jobs to any number of workers | [`Client::worker`] |
//! | commit records and offsets together | [`TransactionalProducer`] |
//! | find records by key, header, field or text | [`Client::search`] |
//! | connect to a secured cluster | [`ClientBuilder::tls`] |
//! | export figures | [`Producer::metrics`], [`Consumer::metrics`], [`Worker::metrics`] |
//! | manage topics, groups and the cluster | [`Admin`] |
//!
//! Each error has a method `is_temporary`. The crate's `examples` are complete programs.
//!
//! The default features are `tls`, `key-stores` (PKCS#12 files and encrypted keys) and `zstd`. The
//! features `json` and `schemas` add typed topics, and `metrics` reports to the crate of that name.
//!
//! Owns routing, batching, pipelining, retries and deadlines. Never blocks a thread after `build`,
//! reads clocks only in `clock.rs`, and never waits without a deadline.
//!
//! Invariants: with the default options, a record whose [`Receipt`] resolved to `Ok` is stored
//! exactly once, in the order of the calls to `send` for its partition; dropping a handle ends its
//! tasks, after a producer has delivered its remaining records.

#![warn(missing_docs)]

pub mod admin;
mod attendance;
mod auth;
mod client;
mod clock;
mod config;
mod connection;
mod connection_events;
mod consumer;
mod counter;
mod error;
mod latency;
mod metadata;
mod pool;
mod process;
mod producer;
mod queue;
mod record;
mod record_copy;
#[cfg(feature = "metrics")]
mod report;
mod retry;
mod router;
mod search;
mod system;
mod tls;
mod transaction;
#[cfg(feature = "json")]
mod typed;

pub use thalweg_protocol::access;
pub use thalweg_protocol::batch::{
    Compression, HeaderRef, Headers, HeadersIter, HeadersRef, Record as FoundRecord, RecordRef,
};
pub use thalweg_protocol::filter::{
    FieldComparison, FieldCondition, FilterError, HeaderCondition, Operator, RecordFilter,
};
pub use thalweg_protocol::native::{
    Acks, ApiError, AssignedTopic, DescribedPartition, DescribedTopic, OffsetQuery,
    ReplicationFactor,
};
pub use thalweg_protocol::{
    BrokerId, DELIVER_AT_HEADER, ErrorCode, GroupEpoch, Isolation, LeaderEpoch, MemberEpoch,
    Offset, PartitionIndex, Retry, TimestampMs, TopicId, TopicName, TopicNameError,
};

pub use admin::handle::Admin;
pub use admin::queues::NewQueue;
pub use admin::topic::{AlterTopic, CreatedTopic, NewTopic};
pub use auth::PasswordMechanism;
pub use client::Client;
pub use config::{Addresses, ClientBuilder};
pub use connection_events::{ClientStats, ConnectionEvent};
pub use consumer::{
    AssignedPartition, BatchRecordIter, BatchRecords, CommitError, CommitOffset, Committed,
    Committer, ConsumedBatch, ConsumedRecord, Consumer, ConsumerBuilder, Event, FailedCommit,
    GroupEvent, GroupPartition, Lag, OnCorrupt, OnOutOfRange, PartitionRange, StartAt, Work,
};
pub use consumer::{ConsumerMetrics, ConsumerStats};
pub use error::{
    AdminError, CallError, ConfigError, ConsumeError, DeliveryError, FlushError, RefusalDetail,
    SecurityProblem, SendError,
};
pub use process::{
    HandlerError, HandlerFailure, OnFailure, Order, Process, ProcessError, Transform,
    TransformOutput, shutdown_signal,
};
pub use producer::{
    Delivered, Producer, ProducerBuilder, ProducerMetrics, ProducerStats, Receipt, Receipts,
    SendAllError,
};
pub use queue::{
    Acknowledgement, Confirmation, Delivery, InvalidReceipt, Job, LockReceipt, Queue,
    QueueMembership, Verdict, Worker, WorkerBuilder, WorkerMetrics, WorkerStats,
};
pub use record::{Partition, Record};
pub use record_copy::RecordCopy;
pub use router::{ListedOffset, Waiting};
pub use search::{
    GapReason, Search, SearchBuilder, SearchCursor, SearchGap, SearchPage, SearchProgress,
};
pub use tls::Tls;
pub use transaction::{Transaction, TransactionCause, TransactionError, TransactionalProducer};
#[cfg(feature = "schemas")]
pub use typed::Schema;
#[cfg(feature = "json")]
pub use typed::{Format, FromValue, TopicError, TypedTopic};
