//! The broker as a library: the server and both wire protocols, above all other parts.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns everything between a socket and a log. [`Broker`] starts and stops all parts in the right
//! order; the binary that runs it, its command line and its log output are in the package
//! `thalweg`. Never prints, never exits the process, never reads the command line.
//!
//! `docs/internals/request-paths.md` has the paths of requests by file name.

mod frontend;
mod server;

pub use server::{
    Broker, CopiedMetadata, HttpApi, HttpCaller, HttpLogin, HttpPort, HttpRefusal, HttpRoutes,
    HttpUser, NewCluster, RecoverError, Restoration, RestoreError, RestoredLog, RestoringLog,
    Retirement, SecretError, StartError, StoppedBroker, TlsError,
};
pub use thalweg_runtime::transport::PeerError;
pub use thalweg_service::api::{AppendQueue, ClientMeter};
