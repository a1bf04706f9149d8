//! Why a broker could not start.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use thalweg_auth::AuthError;
use thalweg_cluster::{
    FormingError, IdentityError, JoinError, MetadataError, MetadataLogError, MigrationError,
    QuorumError,
};
use thalweg_config::Address;
use thalweg_storage::OpenDirError;

use crate::server::peers::SecretError;
use crate::server::tls::TlsError;

/// Why a broker could not start. All parts that had started were stopped.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("cannot listen on {address}: {source}{}", hint(source))]
    Listen { address: Address, source: io::Error },
    #[error("cannot resolve {address}: {source}")]
    Resolve { address: Address, source: io::Error },
    /// A new broker has only addresses that the machine of another broker cannot use.
    #[error(
        "cannot join {other}, which is on another machine: only this machine can reach this broker at {own}. Start it with `--listen HOST:{port}`, where HOST is this machine's address, and with `--cluster-secret-file FILE`, where FILE is a copy of the other broker's secret",
        port = other.port()
    )]
    Unreachable { own: String, other: SocketAddr },
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The settings for security contradict each other.
    #[error("{0}")]
    Security(String),
    #[error(transparent)]
    Auth(#[from] AuthError),
    #[error(
        "this cluster has users or ACLs, but access.mode is not set, so this broker would let everybody do everything: start it with its settings for security, or set access.mode to \"open\" if that is intended"
    )]
    AccessModeMissing,
    #[error(
        "everybody who can reach {0} could read and delete everything in this cluster; choose one way:\n  \
         require TLS and logins:  add `--secure`, or for several machines run `thalweg security init FOLDER --hosts HOSTS`\n  \
         admit everybody:         add `--set access.mode=open`, or set THALWEG_ACCESS__MODE=open"
    )]
    OpenByOmission(SocketAddr),
    #[error(
        "this broker would form a new cluster in {}, which is on no volume and is deleted with the container; choose one way:\n  \
         keep the data:    mount a volume at that folder\n  \
         accept its loss:  add `--without-volume`, or set THALWEG_WITHOUT_VOLUME=true",
        .0.display()
    )]
    NoVolume(PathBuf),
    #[error("{0}")]
    DefaultInSeconds(String),
    #[error(transparent)]
    Directory(#[from] OpenDirError),
    #[error(
        "log directory {} holds the data of Kafka, which Thalweg cannot use and has not changed: choose an empty folder with `--data-dir`, and copy the records with `thalweg migrate`",
        .0.display()
    )]
    KafkasDirectory(PathBuf),
    #[error(transparent)]
    MetadataLog(#[from] MetadataLogError),
    /// The log directories and the metadata belong to different brokers or clusters.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Migration(#[from] MigrationError),
    #[error("cannot register this broker: {0}")]
    Register(#[from] MetadataError),
    #[error("tiering.{option}: {problem}")]
    Store { option: &'static str, problem: String },
    #[error("cannot serve the HTTP API: {0}")]
    HttpApi(String),
    #[error("cannot start a thread: {0}")]
    Thread(io::Error),
    #[error(
        "voters names {0} brokers: leave it empty, start the others with --join, and choose voters with `thalweg cluster voters --set`"
    )]
    Voters(usize),
    #[error("cannot take part in votes on the metadata: {0}")]
    Quorum(#[from] QuorumError),
    #[error(transparent)]
    Join(#[from] JoinError),
    #[error(transparent)]
    Forming(#[from] FormingError),
}

impl StartError {
    /// Whether the settings lack a decision, so that another start with them would fail, too.
    pub const fn needs_decision(&self) -> bool {
        matches!(
            self,
            Self::OpenByOmission(_)
                | Self::NoVolume(_)
                | Self::DefaultInSeconds(_)
                | Self::Migration(_)
        )
    }

    /// Whether another process uses one of the ports or folders, so that the broker could start
    /// elsewhere.
    pub fn is_taken(&self) -> bool {
        match self {
            Self::Listen { source, .. } => source.kind() == io::ErrorKind::AddrInUse,
            Self::Directory(error) => matches!(error, OpenDirError::Locked { .. }),
            _ => false,
        }
    }
}

/// Advice for an address that is in use.
fn hint(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => {
            "; stop the other process, or choose another port (0 takes a free one)"
        }
        io::ErrorKind::PermissionDenied => "; ports below 1024 need privileges",
        _ => "",
    }
}
