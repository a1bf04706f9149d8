//! Opens a connection to another broker: tries addresses until both sides have accepted each other.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use thalweg_cluster::check_peer;
use thalweg_protocol::native::Purpose;
use thalweg_protocol::{BrokerId, ErrorCode};
use thalweg_runtime::transport::PeerError;
use tokio::time::Instant;

use super::caller::PeerCaller;
use super::connection::{Driver, Peer, PeerConnection};
use super::failed::Failed;
use super::first_calls::{Dialed, Dialing, FirstCalls};
use super::hello::{Binding, PeerIdentity};
use super::resolver::{LookupError, Resolved, Resolver};
use super::security::PeerSecurity;
use super::versions::PeerVersions;

/// The largest response in bytes. Fetches ask for less, but a single batch is sent whole, however
/// large it is.
const ANSWER_BYTES_MAX: usize = 512 * 1024 * 1024;

/// After this time without a response, the next address is tried in parallel.
const HEAD_START: Duration = Duration::from_millis(250);

/// A possible address of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Candidate {
    /// The name to look up, which the broker's certificate must have.
    pub(super) host: String,
    pub(super) port: u16,
    /// The one address of `host` to try, without a lookup.
    pub(super) resolved: Option<SocketAddr>,
    /// The broker that must respond there; `None` for any broker of the cluster.
    pub(super) broker: Option<BrokerId>,
}

impl Candidate {
    /// Any broker at this one address of `host`.
    pub(super) fn resolved(host: &str, address: SocketAddr) -> Self {
        Self { host: host.to_owned(), port: address.port(), resolved: Some(address), broker: None }
    }
}

#[derive(Clone, Debug)]
pub(super) struct PeerCredentials {
    pub(super) security: PeerSecurity,
    pub(super) identity: PeerIdentity,
    /// The version of this broker's metadata, if it is a member and awaits the migration.
    pub(super) unmigrated: Option<u16>,
}

/// The address of a candidate, and why it failed.
struct Refusal {
    address: String,
    failed: Failed,
}

/// An open connection, or the reason for each address that has failed.
type Opened = Result<(PeerConnection, Driver), Vec<Refusal>>;

/// The parameters of an attempt to open a connection.
#[derive(Clone, Copy)]
pub(super) struct Opening<'a> {
    pub(super) purpose: Purpose,
    pub(super) credentials: &'a PeerCredentials,
    pub(super) resolver: &'a Resolver,
    pub(super) deadline: Instant,
}

/// Connects to the first of `candidates` that accepts this broker. `peer` describes the wanted
/// broker in messages.
///
/// Boxed, so that it is compiled once, and not for each caller.
pub(super) fn open<'a>(
    peer: &'a str,
    candidates: &'a [Candidate],
    purpose: Purpose,
    credentials: &'a PeerCredentials,
    deadline: Instant,
) -> BoxFuture<'a, Result<(PeerConnection, Driver), PeerError>> {
    Box::pin(async move {
        let resolver = Resolver::system();
        Opening { purpose, credentials, resolver, deadline }.any(peer, candidates).await
    })
}

impl Opening<'_> {
    pub(super) async fn any(
        self,
        peer: &str,
        candidates: &[Candidate],
    ) -> Result<(PeerConnection, Driver), PeerError> {
        if candidates.is_empty() {
            return Err(PeerError::NoAddress { peer: peer.to_owned() });
        }
        let mut attempts = Vec::new();
        for (index, candidate) in candidates.iter().enumerate() {
            if !candidates.iter().take(index).any(|earlier| earlier == candidate) {
                attempts.push(self.candidate(candidate));
            }
        }
        first_opened(attempts).await.map_err(|refusals| summary(peer, &refusals))
    }

    async fn candidate(self, candidate: &Candidate) -> Opened {
        let Candidate { host, port, resolved, .. } = candidate;
        let attempt = |address: SocketAddr| async move {
            let opened = self.address(candidate, address).await;
            opened.map_err(|failed| vec![Refusal { address: address.to_string(), failed }])
        };
        if let Some(address) = resolved {
            return attempt(*address).await;
        }
        let refusal = |error: LookupError| Refusal {
            address: format!("{host}:{port}"),
            failed: error.into(),
        };
        // The lookup goes on without this attempt, and the next attempt gets its result.
        let half = Instant::now() + self.deadline.saturating_duration_since(Instant::now()) / 2;
        let resolved = self.resolver.resolve(host, *port, half).await;
        let Resolved { addresses, outdated } = resolved.map_err(|error| vec![refusal(error)])?;
        let opened = first_opened(addresses.into_iter().map(attempt).collect()).await;
        opened.map_err(|refusals| outdated.map(refusal).into_iter().chain(refusals).collect())
    }

    async fn address(
        self,
        candidate: &Candidate,
        address: SocketAddr,
    ) -> Result<(PeerConnection, Driver), Failed> {
        let Self { purpose, credentials, deadline, .. } = self;
        let tls = credentials.security.tls.as_ref();
        let caller = credentials.identity.broker;
        let dialing = Dialing { host: &candidate.host, address, tls, purpose, caller, deadline };
        let (dialed, identity) = self.authenticate(dialing, candidate.broker).await?;
        let Dialed { calls: FirstCalls { stream, mut frames, .. }, response, round_trip } = dialed;
        if identity.incarnation == credentials.identity.incarnation {
            return Err(Failed::Itself);
        }
        if candidate.broker.is_some_and(|expected| expected != identity.broker) {
            return Err(Failed::OtherBroker(identity.broker));
        }
        frames.set_bytes_max(ANSWER_BYTES_MAX);
        // Records are read into a buffer that is reused; calls are small.
        let frames = if purpose == Purpose::Replica { frames.trusting() } else { frames };
        let host = candidate.host.clone();
        let versions = PeerVersions::common(&response.apis)?;
        let peer = Peer { identity, host, address, versions, round_trip };
        Ok(PeerConnection::new(peer, stream, frames))
    }

    /// Connects, and tries each secret whose mechanism the other broker offers. A refused secret
    /// ends its connection.
    async fn authenticate(
        self,
        dialing: Dialing<'_>,
        expected: Option<BrokerId>,
    ) -> Result<(Dialed, PeerIdentity), Failed> {
        let PeerCredentials { security, identity, unmigrated } = self.credentials;
        let secrets = security.secrets();
        let mut dialed = dialing.dial().await?;
        check_peer(*unmigrated, &dialed.release(dialing.address))?;
        PeerVersions::common(&dialed.response.apis)?;
        let mut offered: Vec<_> = secrets.iter().rev().collect();
        offered
            .retain(|secret| dialed.response.mechanisms.iter().any(|it| it == secret.mechanism()));
        loop {
            // Without a common mechanism, the other broker responds with the reason and logs it,
            // too.
            let secret = offered.pop().unwrap_or(&secrets[0]);
            let binding = Binding::of(self.purpose, dialed.calls.stream.channel_binding());
            let caller =
                PeerCaller::new(secret, dialing.address.ip(), *identity, expected, binding)?;
            match dialing.step(dialed.calls.authenticate(&caller)).await {
                Err(Failed::Refused(error))
                    if error.code == ErrorCode::AuthenticationFailed && !offered.is_empty() => {}
                result => return result.map(|identity| (dialed, identity)),
            }
            dialed = dialing.dial().await?;
        }
    }
}

/// Returns the first success. The next attempt begins when an earlier one has failed, or when the
/// last one has not ended for a while: its address may be behind a firewall.
async fn first_opened<F: Future<Output = Opened>>(attempts: Vec<F>) -> Opened {
    let mut left = attempts.into_iter();
    let mut running = FuturesUnordered::new();
    let mut refusals = Vec::new();
    loop {
        running.extend(left.next());
        match tokio::time::timeout(HEAD_START, running.next()).await {
            Ok(Some(Ok(opened))) => return Ok(opened),
            Ok(Some(Err(refused))) => refusals.extend(refused),
            Ok(None) => return Err(refusals),
            Err(_elapsed) => {}
        }
    }
}

/// The error if all addresses failed. The error of a broker that responded takes precedence.
fn summary(peer: &str, refusals: &[Refusal]) -> PeerError {
    let not_accepted =
        refusals.iter().find_map(|refusal| refusal.failed.not_accepted(&refusal.address));
    not_accepted.unwrap_or_else(|| {
        let reason = |Refusal { address, failed }: &Refusal| {
            // The error names the peer already.
            if *address == peer { failed.to_string() } else { format!("{address}: {failed}") }
        };
        let reasons: Vec<_> = refusals.iter().map(reason).collect();
        PeerError::Unreachable { peer: peer.to_owned(), reason: reasons.join("; ") }
    })
}
