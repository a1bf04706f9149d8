//! Asks the other brokers whether they accept connections, whether they have a controller, and for
//! their time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use thalweg_protocol::BrokerId;
use thalweg_runtime::{PeerTime, PeerTimes};

use super::service::ControllerService;
use crate::metadata::image::Broker;
use crate::peers::{ClusterCall, ClusterReply, Probed};
use crate::probe_turns::ProbeTurns;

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
    /// Like `Unknown`, but most of the other brokers are silent, too. So this broker is probably
    /// cut off.
    Likely,
}

/// The state of one other broker.
enum Answer {
    ReachesController,
    /// It is down, or reaches no controller.
    NoController,
    /// It answers, and may be part of a controller's majority.
    Inconclusive,
    /// It neither answers nor refuses connections.
    Silent,
}

/// Runs one round of probes. Returns the brokers to which this broker cannot open a new connection.
pub fn find_unreachable<'a>(
    service: &'a ControllerService,
    turns: &'a mut ProbeTurns,
) -> BoxFuture<'a, Vec<BrokerId>> {
    Box::pin(async move {
        let image = service.image();
        let me = service.broker();
        let others: Vec<_> = image.live_brokers().map(|it| it.id).filter(|id| *id != me).collect();
        let due =
            turns.next_round(&others, |other| image.follows(me, other) || image.follows(other, me));
        let probe = async |broker: Arc<Broker>| {
            let found = service.probe(&broker).await;
            (!found.contains(&Probed::Incarnation(broker.incarnation))).then_some(broker.id)
        };
        let probes: Vec<_> =
            due.iter().filter_map(|id| image.broker(*id)).cloned().map(probe).collect();
        let unreachable: Vec<_> = join_all(probes).await.into_iter().flatten().collect();
        turns.end_round(&unreachable);
        unreachable
    })
}

/// Reads the wall clocks of the unfenced brokers and voters that `is_asked` selects, until the
/// answers are `enough`.
pub async fn read_clocks(
    service: &ControllerService,
    is_asked: impl Fn(BrokerId) -> bool,
    enough: impl Fn(&PeerTimes) -> bool,
) -> PeerTimes {
    let image = service.image();
    let mut times = PeerTimes { is_alone: true, ..PeerTimes::default() };
    let mut calls = FuturesUnordered::new();
    for broker in
        image.brokers().filter(|broker| broker.id != service.broker() && is_asked(broker.id))
    {
        times.is_alone = false;
        // An unfenced broker counts as silent until its answer arrives.
        times.silent += usize::from(!broker.fenced);
        if !broker.fenced || image.voters().of(broker.id).is_some() {
            calls.push(read_clock(service, broker));
        }
    }
    while let Some(answer) = calls.next().await {
        let Some((broker, time)) = answer else { continue };
        times.silent -= usize::from(!broker.fenced);
        times.answers.push(time);
        if enough(&times) {
            break;
        }
    }
    times
}

async fn read_clock<'a>(
    service: &ControllerService,
    broker: &'a Broker,
) -> Option<(&'a Broker, PeerTime)> {
    let sent = service.uptime();
    let call = service.calls().call_broker(broker.id, ClusterCall::ReadClock, ANSWER_TIMEOUT);
    let Ok(ClusterReply::Time(time)) = call.await else { return None };
    Some((broker, PeerTime { sent, received: service.uptime(), time }))
}

/// Asks all other brokers for their controller, on a broker whose heartbeats get no response.
pub fn find_other_controller(service: &ControllerService) -> BoxFuture<'_, OtherController> {
    Box::pin(async move {
        let image = service.image();
        let others = image.brokers().filter(|broker| broker.id != service.broker());
        let mut answers = FuturesUnordered::new();
        for broker in others {
            answers.push(async move { (broker.id, ask(service, broker).await) });
        }
        let asked = answers.len();
        let mut silent = 0;
        let mut undecided = BTreeSet::new();
        while let Some((broker, answer)) = answers.next().await {
            match answer {
                Answer::ReachesController => return OtherController::Exists,
                Answer::NoController => continue,
                Answer::Inconclusive => {}
                Answer::Silent => silent += 1,
            }
            undecided.insert(broker);
        }
        let may_exist = if image.voters().is_quorum() {
            image.voters().is_majority(|voter| undecided.contains(&voter.broker))
        } else {
            undecided.contains(&image.controller())
        };
        if !may_exist {
            OtherController::Impossible
        } else if 2 * silent > asked {
            OtherController::Likely
        } else {
            OtherController::Unknown
        }
    })
}

async fn ask(service: &ControllerService, broker: &Broker) -> Answer {
    let call =
        service.calls().call_broker(broker.id, ClusterCall::DescribeController, ANSWER_TIMEOUT);
    match call.await {
        Ok(ClusterReply::Controller(view)) if !view.is_reachable => Answer::NoController,
        // A controller calls itself reachable even if it has lost its majority.
        Ok(ClusterReply::Controller(view)) if view.controller != broker.id => {
            Answer::ReachesController
        }
        Ok(_) => Answer::Inconclusive,
        Err(_) if service.probe(broker).await.iter().all(|it| *it == Probed::Refused) => {
            Answer::NoController
        }
        Err(_) => Answer::Silent,
    }
}
