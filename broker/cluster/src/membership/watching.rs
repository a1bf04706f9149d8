//! Checks the sessions and the health of all brokers on the controller.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use thalweg_protocol::BrokerId;
use thalweg_safeguards::MutexExt;
use tokio::time::{Interval, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use super::service::ControllerService;
use crate::liveness::HEARTBEAT_INTERVAL;
use crate::metadata::image::{Broker, Image};
use crate::metadata::sickness::Sickness;
use crate::peers::{ClusterCall, ClusterReply};

/// The interval in which the controller tries a new connection to each broker.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The time for a broker to measure its packet loss, and to answer over a lossy link.
const MEASURE_LOSS_TIMEOUT: Duration = Duration::from_secs(5);

/// The time in which a controller that has resigned holds no election.
const RESIGNED_PAUSE: Duration = Duration::from_secs(30);

/// Fences dead brokers and puts sick brokers in quarantine, until `stop`. Does nothing while this
/// is the only broker or not the controller.
pub fn watch_brokers<'a>(
    service: &'a ControllerService,
    stop: &'a CancellationToken,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let watch = async {
            let mut newest = service.metadata().subscribe();
            loop {
                let mut former = BrokerId::NONE;
                let has_work = |image: &Arc<Image>| {
                    if !service.controls(image) {
                        former = image.controller();
                    }
                    image.brokers().len() > 1 && service.controls(image)
                };
                // The metadata outlives this task, unless the broker shuts down.
                if newest.wait_for(has_work).await.is_err() {
                    return;
                }
                service.start_sessions(former);
                check_sessions(service).await;
            }
        };
        stop.run_until_cancelled(watch).await;
    })
}

/// Checks all sessions periodically while this is the controller and there are other brokers.
/// Probes and requests run concurrently, so that neither a silent broker nor a slow disk of the
/// metadata log delays a check.
async fn check_sessions(service: &ControllerService) {
    let mut ticks = interval(HEARTBEAT_INTERVAL);
    let mut probes = interval(PROBE_INTERVAL);
    let mut running = FuturesUnordered::new();
    running.extend(others(service).into_iter().map(|broker| examine(service, broker).boxed()));
    let mut sick = BTreeMap::new();
    let mut lossy = Vec::new();
    let mut cut = Vec::new();
    while service.is_controller() && service.image().brokers().len() > 1 {
        tokio::select! {
            _ = ticks.tick() => {
                running.push(service.submit_all(service.due()).boxed());
                let witnesses = service.liveness.locked().begin_loss_round(&service.image());
                running.extend(witnesses.into_iter().map(|broker| measure_loss(service, broker).boxed()));
                log_quarantines(service, &mut sick);
                log_lossy_links(service, &mut lossy);
                log_cut_links(service, &mut cut);
                resign_if_sick(service);
            }
            _ = probes.tick() => {
                running.extend(others(service).into_iter().map(|broker| probe(service, broker).boxed()));
            }
            Some(()) = running.next() => {}
        }
    }
}

/// Fences a broker at once that has died while no controller was running.
async fn examine(service: &ControllerService, broker: Arc<Broker>) {
    service.examine(&broker).await;
    service.submit_all(service.due()).await;
}

async fn probe(service: &ControllerService, broker: Arc<Broker>) {
    let began = service.now();
    let found = service.probe(&broker).await;
    let mut liveness = service.liveness.locked();
    liveness.probed(broker.id, broker.incarnation, &found);
    liveness.probe_took(broker.id, service.now().since(began));
}

/// Has `witness` measure its packet loss. Without a reply, its earlier measurements expire.
async fn measure_loss(service: &ControllerService, witness: BrokerId) {
    let reply = if witness == service.broker() {
        Ok(service.measure_loss().await)
    } else {
        service.calls().call_broker(witness, ClusterCall::MeasureLoss, MEASURE_LOSS_TIMEOUT).await
    };
    tracing::debug!(%witness, ?reply, "asked a broker for its packet loss");
    if let Ok(ClusterReply::Loss(found)) = reply {
        service.liveness.locked().measured(witness, &found);
    }
}

fn resign_if_sick(service: &ControllerService) {
    let reason = service.liveness.locked().reason_to_resign(&service.image());
    if let Some(reason) = reason.filter(|_| service.quorum().leads_majority()) {
        tracing::warn!(reason, "this broker resigns as the controller");
        service.quorum().step_down(RESIGNED_PAUSE);
    }
}

/// Logs the changes since `before`, and updates it.
fn log_quarantines(service: &ControllerService, before: &mut BTreeMap<BrokerId, Sickness>) {
    let sick = service.liveness.locked().sick().clone();
    for (broker, reason) in sick.iter().filter(|(broker, it)| before.get(broker) != Some(it)) {
        let advice = reason.advice();
        tracing::warn!(%broker, %reason, advice, "broker is in quarantine: others take over its partitions");
    }
    for broker in before.keys().filter(|broker| !sick.contains_key(broker)) {
        tracing::info!(%broker, "broker has left its quarantine");
    }
    *before = sick;
}

/// Logs the links that have become lossy since `before`, and updates it. A quarantine names only
/// one end of a link.
fn log_lossy_links(service: &ControllerService, before: &mut Vec<(BrokerId, BrokerId)>) {
    let lossy = service.liveness.locked().lossy_links();
    for (broker, peer) in lossy.iter().filter(|link| !before.contains(link)) {
        tracing::warn!(%broker, %peer, "the link between two brokers loses packets");
    }
    *before = lossy;
}

/// Logs the links that were cut since `before`, and updates it.
fn log_cut_links(service: &ControllerService, before: &mut Vec<(BrokerId, BrokerId)>) {
    let cut = service.liveness.locked().cut_links();
    for (broker, peer) in cut.iter().filter(|link| !before.contains(link)) {
        tracing::warn!(%broker, %peer, "the link between two brokers is cut");
    }
    *before = cut;
}

/// The brokers that are not fenced, except the controller.
fn others(service: &ControllerService) -> Vec<Arc<Broker>> {
    let image = service.image();
    image.live_brokers().filter(|broker| broker.id != service.broker()).cloned().collect()
}

fn interval(period: Duration) -> Interval {
    let mut interval = tokio::time::interval(period);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval
}
