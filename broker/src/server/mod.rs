//! Starts the broker, serves its connections, and stops it.
//!
//! Owns sockets, connections and the two runtimes. Appends and reads run on one with several threads. Metadata,
//! administration and HTTP run on one with a single thread that never accesses a log file, so that a disk that slows down
//! appends does not delay control traffic. With the HTTP API, the HTTP port has a third runtime, also with one thread.

mod admin_http;
mod broker_identity;
mod capacity;
mod client_gate;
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

pub use admin_http::{HttpCaller, HttpRefusal, HttpUser};
pub use http_api::{HttpApi, HttpPort};
pub use offline::recover::{CopiedMetadata, NewCluster, RecoverError, StoppedBroker};
pub use offline::restore::{Restoration, RestoreError, RestoredLog, RestoringLog};
pub use peers::SecretError;
pub use start::{Broker, HttpRoutes, Retirement, StartError};
pub use tls::TlsError;
