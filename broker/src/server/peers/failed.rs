//! Why a connection to one address of another broker could not be opened.

use std::io;

use thalweg_cluster::MigrationError;
use thalweg_protocol::codec::DecodeError;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{BrokerId, ErrorCode};
use thalweg_runtime::transport::PeerError;
use thalweg_tls::{Cause, HandshakeError};

use super::authentication::Distrust;
use super::resolver::LookupError;
use super::versions::NoCommonVersion;
use crate::server::tls::TlsError;

#[derive(Debug, thiserror::Error)]
pub(super) enum Failed {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Lookup(#[from] LookupError),
    #[error("{0}{advice}", advice = tls_advice(.0.cause()))]
    Tls(#[from] HandshakeError),
    #[error(transparent)]
    KeyFile(#[from] Box<TlsError>),
    #[error("its answer is no frame of the protocol: {0}")]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Distrust(#[from] Distrust),
    #[error(transparent)]
    Version(#[from] NoCommonVersion),
    #[error(transparent)]
    Release(#[from] MigrationError),
    #[error("{0}")]
    Refused(#[from] ApiError),
    #[error("what answers is no broker: name the port that clients use, not the one for HTTP")]
    NoBroker,
    #[error("broker {0} answers there")]
    OtherBroker(BrokerId),
    #[error("it is this broker's own address")]
    Itself,
    #[error("no answer in time")]
    Silent,
}

impl Failed {
    /// The error if a broker responded at `address`, and the two do not accept each other.
    pub(super) fn not_accepted(&self, address: &str) -> Option<PeerError> {
        let address = address.to_owned();
        let reason = match self {
            Self::Distrust(Distrust::Cluster { broker, caller }) => {
                return Some(PeerError::OtherCluster { address, theirs: *broker, ours: *caller });
            }
            Self::Tls(error) if matches!(error.cause(), Cause::Closed | Cause::Other) => {
                return None;
            }
            Self::Distrust(_)
            | Self::Version(_)
            | Self::Release(MigrationError::OldPeer { .. })
            | Self::Tls(_)
            | Self::KeyFile(_) => self.to_string(),
            Self::Refused(ApiError {
                code: ErrorCode::AuthenticationFailed | ErrorCode::TlsRequired,
                message,
                ..
            }) => message.clone(),
            // Before the migration, the other broker may yet be restarted with this release.
            Self::Release(_)
            | Self::Io(_)
            | Self::Lookup(_)
            | Self::Decode(_)
            | Self::Refused(_)
            | Self::NoBroker
            | Self::OtherBroker(_)
            | Self::Itself
            | Self::Silent => return None,
        };
        Some(PeerError::NotAccepted { address, reason })
    }
}

const fn tls_advice(cause: Cause) -> &'static str {
    match cause {
        Cause::Closed => "; it may be restarting",
        Cause::NotTls => {
            "; while some brokers have no certificate, the others need tls.mode = \"optional\"; \
             `thalweg security init --migrate` writes the settings that secure a running cluster"
        }
        Cause::UnknownIssuer => "; tls.ca_file must have the CA of every broker",
        Cause::WrongName => {
            "; a broker's certificate must have the host that it advertises, and its name in `join`"
        }
        Cause::Expired | Cause::BadCertificate => "; replace tls.cert_file of that broker",
        Cause::Rejected => {
            "; with tls.mode = \"mutual\", tls.client_ca_file must have the CA of every broker"
        }
        _ => "",
    }
}
