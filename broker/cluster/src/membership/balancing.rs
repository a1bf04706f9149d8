//! Runs the balancer on the controller: feeds it images and usage reports, submits its requests,
//! and shows its state.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_metrics::{BalanceMetrics, amount};
use thalweg_runtime::{Outage, run_blocking};
use tokio_util::sync::CancellationToken;

use super::service::ControllerService;
use crate::balancer::{BalanceReport, Balancer, BalancerOptions};
use crate::controller::Rules;
use crate::metadata::entry_id::MetadataIndex;
use crate::metadata::image::Image;
use crate::request::ControllerRequest;

/// The longest time between two rounds.
const INTERVAL: Duration = Duration::from_secs(1);

/// The shortest pause after a round that has looked at partitions, so that the next one covers
/// several changes.
const PAUSE_MIN: Duration = Duration::from_millis(50);

/// A longer round is followed by a pause of this many times its duration.
const PAUSE_FACTOR: u32 = 4;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs a balancer whenever this broker is the controller, until `stop`.
pub fn balance_cluster<'a>(
    service: &'a ControllerService,
    rules: &'a Rules,
    metrics: &'a BalanceMetrics,
    stop: &'a CancellationToken,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let run = async {
            let mut newest = service.metadata().subscribe();
            let has_work = |image: &Arc<Image>| service.controls(image);
            // The metadata outlives this task, unless the broker shuts down.
            while newest.wait_for(has_work).await.is_ok() {
                let balancer = Balancer::new(rules.clone(), BalancerOptions::default());
                run_term(service, balancer, metrics).await;
                show(&BalanceReport::default(), metrics);
                service.balancer.publish(MetadataIndex::ZERO, BalanceReport::default());
            }
        };
        stop.run_until_cancelled(run).await;
    })
}

/// Returns when another broker is the controller.
async fn run_term(service: &ControllerService, mut balancer: Balancer, metrics: &BalanceMetrics) {
    let mut newest = service.metadata().subscribe();
    let mut logged = Logged::default();
    let outage = Outage::default();
    let mut covered = MetadataIndex::ZERO;
    let mut fullness_told = None;
    loop {
        let image = Arc::clone(&newest.borrow_and_update());
        if !service.controls(&image) {
            return;
        }
        for (usage, arrival) in service.balancer.take_usage() {
            balancer.reported(usage, arrival);
        }
        let now = service.now();
        let changed = image.changed();
        let has_work = balancer.has_work(&image, now);
        let fullness = balancer.fullness(&image);
        if fullness_told.as_ref() != Some(&fullness) {
            fullness_told = service.metadata().set_fullness(fullness.clone()).then_some(fullness);
        }
        let round = move || (balancer.round(&image, now), balancer);
        let requests;
        // A look at all partitions must not delay the heartbeats, which share this thread.
        (requests, balancer) = if has_work { run_blocking(round).await } else { round() };
        let duration = service.now().since(now);
        show(balancer.report(), metrics);
        logged.update(balancer.report());
        if !balancer.has_deferred() {
            covered = changed;
        }
        service.balancer.publish(covered, balancer.report().clone());
        for request in requests {
            submit(service, request, &outage).await;
        }
        if has_work {
            tokio::time::sleep(PAUSE_MIN.max(duration * PAUSE_FACTOR)).await;
        }
        tokio::select! {
            biased;
            () = service.balancer.is_awaited.notified(), if balancer.has_deferred() => {
                balancer.end_deferral();
            }
            // The channel closes only when the broker shuts down.
            _ = tokio::time::timeout(INTERVAL, newest.changed()) => {}
        }
    }
}

/// A request that fails is planned again. Single partitions are refused whenever they have changed
/// since the round.
async fn submit(service: &ControllerService, request: ControllerRequest, outage: &Outage) {
    if let ControllerRequest::RebuildInPlace { broker, partitions } = &request {
        let partitions = partitions.len();
        tracing::warn!(%broker, partitions, "copying the replicas of an offline directory to another directory of their broker");
    }
    let name = request.name();
    match service.metadata().submit(request, REQUEST_TIMEOUT).await {
        Ok(response) => {
            outage.end();
            tracing::debug!(request = name, ?response, "the balancer has made a request");
        }
        Err(error) if error.is_lost_lead() => {
            tracing::debug!(%error, "the balancer has lost its controller");
        }
        Err(error) => {
            thalweg_runtime::warn_or_debug!(outage.failed(), request = name, %error, "a request of the balancer has failed");
        }
    }
}

fn show(report: &BalanceReport, metrics: &BalanceMetrics) {
    let moves = report.moving.iter().map(|(reason, count)| (reason.to_string(), *count));
    metrics.set_moves(&moves.collect::<Vec<_>>());
    metrics.waiting.set(report.waiting);
    metrics.queued.set(report.queued);
    metrics.bytes_left.set(amount(report.bytes_left));
    let urgent = report.blocked_moves.iter().filter(|blocked_move| blocked_move.is_urgent);
    metrics.blocked_moves.set(amount(urgent.count() as u64));
    metrics.replica_skew.set(report.replica_skew);
    metrics.leader_skew.set(report.leader_skew);
}

/// The state that the log has shown last.
#[derive(Debug, Default)]
struct Logged {
    is_moving: bool,
    urgent_blocked_moves: usize,
    /// Runs while there are more blocked moves. They are usual for a moment when brokers come or
    /// go.
    outage: Outage,
}

impl Logged {
    fn update(&mut self, report: &BalanceReport) {
        let is_moving = !report.moving.is_empty() || self.is_moving && report.queued > 0;
        match (self.is_moving, is_moving) {
            (false, true) => {
                tracing::info!(activity = report.activity(), "replicas have begun to move");
            }
            (true, false) => tracing::info!("all moves of replicas have ended"),
            _ => {}
        }
        let urgent = report.blocked_moves.iter().filter(|blocked_move| blocked_move.is_urgent);
        let urgent_blocked_moves = urgent.clone().count();
        self.is_moving = is_moving;
        if urgent_blocked_moves > self.urgent_blocked_moves {
            if !self.outage.failed() {
                return;
            }
            for blocked_move in urgent {
                tracing::warn!("the balancer {}", blocked_move.message);
            }
        }
        self.outage.end();
        self.urgent_blocked_moves = urgent_blocked_moves;
    }
}
