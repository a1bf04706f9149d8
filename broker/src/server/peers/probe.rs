//! Asks for the incarnation of the broker at an address.

use std::io;
use std::net::SocketAddr;

use futures_util::future::join_all;
use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{ProbeRequest, Purpose};
use tokio::time::{Instant, timeout_at};

use super::open::{Failed, FirstCalls};
use super::resolver::resolve;
use crate::cluster::{Endpoint, Probed};

/// Probes all addresses of `endpoint` at the same time.
pub(super) async fn probe(endpoint: &Endpoint, caller: BrokerId, deadline: Instant) -> Probed {
    let Ok(addresses) = resolve(&endpoint.host, endpoint.port, deadline).await else {
        return Probed::Silent;
    };
    let probes = addresses.into_iter().map(|address| async move {
        match timeout_at(deadline, ask(address, caller)).await {
            Ok(Ok(incarnation)) => Probed::Incarnation(incarnation),
            // No process listens there. Any other failure may come from a broker that is too busy to respond.
            Ok(Err(Failed::Io(error))) if error.kind() == io::ErrorKind::ConnectionRefused => {
                Probed::Refused
            }
            Ok(Err(_)) | Err(_) => Probed::Silent,
        }
    });
    verdict(&join_all(probes).await)
}

async fn ask(address: SocketAddr, caller: BrokerId) -> Result<u64, Failed> {
    let mut call = FirstCalls::connect(address).await?;
    call.handshake(Purpose::Broker, caller).await?;
    Ok(call.send(&ProbeRequest {}).await?.incarnation)
}

/// One response is enough. Without one, a single silent address may still be that of the broker.
fn verdict(probed: &[Probed]) -> Probed {
    let answer = probed.iter().find(|probed| matches!(probed, Probed::Incarnation(_)));
    let silent = probed.iter().find(|probed| matches!(probed, Probed::Silent));
    answer.or(silent).copied().unwrap_or(Probed::Refused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broker_is_gone_only_when_refused_everywhere() {
        use Probed::{Incarnation, Refused, Silent};
        assert_eq!(verdict(&[Refused, Refused]), Refused);
        assert_eq!(verdict(&[Refused, Silent]), Silent);
        assert_eq!(verdict(&[Silent, Refused, Incarnation(7)]), Incarnation(7));
    }
}
