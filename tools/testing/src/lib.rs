//! Runs a real broker inside a test, on a free port and with its data in a temporary folder.
//!
//! ```
//! use thalweg_client::{NewTopic, Record};
//! use thalweg_test::TestBroker;
//!
//! # #[tokio::main(flavor = "current_thread")] // stands for #[tokio::test]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let broker = TestBroker::start();
//! let client = broker.client();
//! client.admin().create_topic(NewTopic::new("orders")).await?;
//!
//! let producer = client.producer().build().await?;
//! let delivered = producer.send(Record::to("orders").value("first")).await?.await?;
//! assert_eq!(delivered.offset.get(), 0);
//! # Ok(())
//! # }
//! ```
//!
//! Start a broker in each test: this takes less time than keeping the topics of several tests
//! apart. In a test with `#[tokio::test]`, starting and stopping the broker block the thread for a
//! few milliseconds.
//!
//! [`TestBroker::start_secure`] starts a broker that requires TLS and logins, to test a service
//! with the rights that it has in production.
//!
//! [`TestCluster`] starts several brokers, to test a service while a broker is away.
//!
//! Without the default feature `embedded`, the broker is not compiled: [`TestBroker`] starts the
//! installed program `thalweg`, and there is no `TestCluster`.
//!
//! [`history`] judges the results of producers and consumers that ran while brokers failed.
#![expect(clippy::panic, reason = "what cannot be started ends the test, with the reason")]

mod broker;
mod clients;
#[cfg(feature = "embedded")]
mod cluster;
pub mod history;
#[cfg(feature = "internal")]
#[doc(hidden)]
pub mod internal;
mod keys;
#[cfg(feature = "embedded")]
#[cfg_attr(not(feature = "internal"), expect(unreachable_pub, reason = "`internal` exports it"))]
mod node;
mod program;

pub use broker::TestBroker;
#[cfg(feature = "embedded")]
pub use cluster::TestCluster;
