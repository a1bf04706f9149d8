//! Asks the other brokers whether they accept connections, and whether they have a controller.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use thalweg_protocol::BrokerId;

use super::service::ControllerService;
use crate::metadata::image::Broker;
use crate::peers::{ClusterCall, ClusterReply, Probed};

/// The time for a broker to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether there is a controller that this broker does not reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtherController {
    /// Another broker reaches a controller, so this broker is cut off.
    Exists,
    /// Too few voters run to elect a controller.
    Impossible,
    /// A majority of the voters is silent: they are down, or this broker is cut off.
    Unknown,
}

/// The brokers that are not fenced, and to which this broker cannot open a new connection.
pub async fn find_unreachable(service: &ControllerService) -> Vec<BrokerId> {
    let image = service.image();
    let others = image.live_brokers().filter(|broker| broker.id != service.broker());
    let probe = async |broker: Arc<Broker>| {
        let found = service.probe(&broker).await;
        (!found.contains(&Probed::Incarnation(broker.incarnation))).then_some(broker.id)
    };
    let probes: Vec<_> = others.cloned().map(probe).collect();
    join_all(probes).await.into_iter().flatten().collect()
}

/// Asks all other brokers for their controller, on a broker whose heartbeats get no response.
pub async fn find_other_controller(service: &ControllerService) -> OtherController {
    let image = service.image();
    let others = image.brokers().filter(|broker| broker.id != service.broker());
    let mut answers = FuturesUnordered::new();
    for broker in others {
        answers.push(async move { (broker.id, ask(service, broker).await) });
    }
    let mut silent = BTreeSet::new();
    while let Some((broker, answer)) = answers.next().await {
        match answer {
            OtherController::Exists => return OtherController::Exists,
            OtherController::Unknown => drop(silent.insert(broker)),
            OtherController::Impossible => {}
        }
    }
    let may_exist = if image.voters().is_quorum() {
        image.voters().is_majority(|voter| silent.contains(&voter.broker))
    } else {
        silent.contains(&image.controller())
    };
    if may_exist { OtherController::Unknown } else { OtherController::Impossible }
}

/// Asks one broker. `Impossible` means that it supports no controller.
async fn ask(service: &ControllerService, broker: &Broker) -> OtherController {
    let call =
        service.calls().call_broker(broker.id, ClusterCall::DescribeController, ANSWER_TIMEOUT);
    match call.await {
        Ok(ClusterReply::Controller(view)) if !view.is_reachable => OtherController::Impossible,
        // A controller calls itself reachable even if it has lost its majority.
        Ok(ClusterReply::Controller(view)) if view.controller != broker.id => {
            OtherController::Exists
        }
        Err(_) if service.probe(broker).await.iter().all(|it| *it == Probed::Refused) => {
            OtherController::Impossible
        }
        _ => OtherController::Unknown,
    }
}
