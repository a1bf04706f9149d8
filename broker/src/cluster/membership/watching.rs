//! Checks the sessions of all brokers on the controller, as often as heartbeats are sent.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::controller::ControllerService;
use crate::cluster::image::Image;
use crate::cluster::liveness::HEARTBEAT_INTERVAL;

/// Fences dead brokers until `stop`. Does nothing while this is the only broker or not the controller.
pub async fn watch_brokers(service: &ControllerService, stop: &CancellationToken) {
    let watch = async {
        let mut newest = service.metadata().subscribe();
        let has_work = |image: &Arc<Image>| image.brokers().len() > 1 && service.controls(image);
        // The metadata outlives this task, unless the broker shuts down.
        while newest.wait_for(has_work).await.is_ok() {
            service.start_sessions();
            examine_all(service).await;
            fence_expired(service).await;
        }
    };
    stop.run_until_cancelled(watch).await;
}

/// Probes all brokers once. Those that died while no controller was running are fenced immediately, not only when their
/// sessions end.
async fn examine_all(service: &ControllerService) {
    let image = service.image();
    let others = image.live_brokers().filter(|broker| broker.id != image.controller());
    join_all(others.map(|broker| service.examine(broker))).await;
}

/// Checks all sessions periodically while this is the controller and there are other brokers. Requests run concurrently, so
/// that a slow disk of the metadata log delays no check.
async fn fence_expired(service: &ControllerService) {
    let mut ticks = tokio::time::interval(HEARTBEAT_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut submitting = FuturesUnordered::new();
    while service.is_controller() && service.image().brokers().len() > 1 {
        tokio::select! {
            _ = ticks.tick() => {
                let due = service.due();
                if !due.is_empty() {
                    submitting.push(service.submit_all(due));
                }
            }
            Some(()) = submitting.next() => {}
        }
    }
}
