//! Starts the broker, serves its connections, and stops it.
//!
//! Owns sockets, connections and the runtimes, whose threads have these names:
//!
//! | runtime | threads | runs |
//! |---|---|---|
//! | `data` | `worker_threads` | appends, reads, queues, and all connections of Kafka's clients |
//! | `coordinator` | a quarter of those | shards, clients' control connections, periodic work |
//! | `control` | one | accepting, heartbeats, the quorum, calls between brokers, health |
//! | `http` | one | the HTTP API; without it, the HTTP port is served by `coordinator` |
//!
//! Only `data` accesses log files, so a slow disk delays no other runtime. Nothing whose size
//! clients determine runs on `control`, because a delay there costs the broker its roles.
//!
//! # Where things are
//!
//! - `start.rs`, `start/`, `stop.rs`: starting and stopping the parts in order
//! - `listener.rs`, `tls/`, `handshake.rs`: accepting a connection, and detecting its protocol
//! - `connection.rs`, `connection/`: one client's login, pending requests, order of responses and
//!   send queue
//! - `client_usage.rs`: counting a connection for its client
//! - `capacity/`: the bounds on connections and their memory; the wait for
//!   descriptors
//! - `peers/`: connections between brokers
//! - `clock_watch.rs`: comparing the clock with the other brokers, and storing whether it is
//!   trusted
//! - `health/`: noticing and reporting that this broker is sick
//! - `admin_http/`, `http_api.rs`: the HTTP port, and the schema registry's port
//! - `offline/`: recovering or restoring the data folder of a broker that is not running

mod admin_http;
mod capacity;
mod client_gate;
mod client_usage;
mod clock_watch;
mod closed;
mod connection;
mod handshake;
mod health;
mod http_api;
mod listener;
mod listener_context;
mod login_policy;
mod offline;
mod peers;
mod requests;
mod start;
mod stop;
mod tls;
mod waiting_consumers;

pub use admin_http::{HttpCaller, HttpLogin, HttpRefusal, HttpUser};
pub use http_api::{HttpApi, HttpPort};
pub use offline::recover::{CopiedMetadata, NewCluster, RecoverError, StoppedBroker};
pub use offline::restore::{Restoration, RestoreError, RestoredLog, RestoringLog};
pub use peers::SecretError;
pub use start::{Broker, HttpRoutes, Retirement, StartError};
pub use tls::TlsError;
