//! Finds the metadata versions that other brokers support, before this broker registers.
//!
//! A broker names its highest version as a feature in its response to the handshake, which it sends
//! from the moment when it listens.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use thalweg_cluster::{METADATA_VERSION, METADATA_VERSION_MIN, PeerAnswers, PeerRelease};
use thalweg_config::Address;
use thalweg_protocol::BrokerId;
use thalweg_protocol::native::Purpose;
use tokio::time::Instant;

use super::failed::Failed;
use super::first_calls::Dialing;
use super::resolver::resolve;
use super::security::PeerSecurity;

/// The time for the brokers to answer. They rarely need more than a round trip.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// The highest version that this broker and all listed brokers support. A broker that does not
/// answer counts as one of the previous release, because the version can be raised later, but never
/// lowered.
pub(in crate::server) async fn metadata_version_of_all(
    listed: &[Address],
    security: &PeerSecurity,
) -> u16 {
    let answers = join_all(listed.iter().map(|address| handshakes(address, security))).await;
    let mut version = METADATA_VERSION;
    for (address, peers) in listed.iter().zip(answers) {
        let releases = peers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
        let supported = releases.map(|peer| peer.metadata_version_max).min().flatten();
        if supported.is_none() {
            tracing::warn!(
                %address,
                "a broker has not named its metadata version, so the cluster starts with version {METADATA_VERSION_MIN}; \
                 `thalweg cluster upgrade` raises it"
            );
        }
        version = version.min(supported.unwrap_or(METADATA_VERSION_MIN));
    }
    version.max(METADATA_VERSION_MIN)
}

/// Asks for the release at each address of `broker`.
pub(in crate::server) async fn answers_of(
    broker: BrokerId,
    addresses: &[Address],
    security: &PeerSecurity,
) -> PeerAnswers {
    let results = join_all(addresses.iter().map(|address| handshakes(address, security))).await;
    let mut answers = PeerAnswers { broker, releases: Vec::new(), refusals: Vec::new() };
    for (address, result) in results.into_iter().flatten() {
        match result {
            Ok(release) => answers.releases.push(release),
            Err(failed @ (Failed::Tls(_) | Failed::KeyFile(_) | Failed::Refused(_))) => {
                answers.refusals.push(format!("{address}: {failed}"));
            }
            Err(_) => {}
        }
    }
    answers
}

/// The result of a handshake at each address of one name.
async fn handshakes(
    name: &Address,
    security: &PeerSecurity,
) -> Vec<(SocketAddr, Result<PeerRelease, Failed>)> {
    let deadline = Instant::now() + ANSWER_MAX;
    let addresses = resolve(&name.host, name.port, deadline).await.unwrap_or_default();
    let host = name.host.as_str();
    let tls = security.tls.as_ref();
    let purpose = Purpose::Joining;
    let caller = BrokerId::NONE;
    let ask = |address| async move {
        let dialed = Dialing { host, address, tls, purpose, caller, deadline }.dial().await;
        (address, dialed.map(|dialed| dialed.release(address)))
    };
    join_all(addresses.into_iter().map(ask)).await
}
