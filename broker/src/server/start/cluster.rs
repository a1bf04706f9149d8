//! Keeps a registered broker in its cluster: handles calls of other brokers, copies the metadata,
//! sends heartbeats.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{
    ControllerLink, ControllerService, ForeignClaim, Heartbeats, HeartbeatsOptions, Image,
    Presence, Rules, balance_cluster, choose_voters, copy_metadata, watch_brokers,
};
use thalweg_protocol::ClusterId;
use thalweg_service::api::peers::ReplicaServer;
use thalweg_service::coordinator::Coordinator;
use thalweg_service::replication::{LeaderSessions, LogReports};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::join::Membership;
use super::listening::Listening;
use super::parts::BrokerParts;
use super::retirement::Retirement;
use super::supervision::supervised;
use crate::server::health::Vitals;
use crate::server::peers::{PeerLinks, PeerOptions};

/// The time for the controller to reserve producer ids.
const RESERVE_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause before the broker asks for them again.
const RESERVE_RETRY: Duration = Duration::from_secs(1);

impl Listening {
    /// Links to other brokers, for a broker that belongs to no cluster yet.
    pub(super) fn links(&self) -> Arc<PeerLinks> {
        Arc::new(PeerLinks::new(PeerOptions {
            security: self.brokers.security().clone(),
            incarnation: self.brokers.incarnation(),
            join: self.config.join.clone(),
            control: self.control.handle().clone(),
            data: self.data.handle().clone(),
            tasks: supervised(&self.metrics),
        }))
    }
}

impl BrokerParts {
    /// Handles calls of other brokers, as the controller or by naming it. Keeps this broker in its
    /// cluster.
    pub(super) fn join_cluster(&self, vitals: Arc<Vitals>) -> Arc<Heartbeats> {
        let service = Arc::clone(&self.membership.service);
        let watching = Arc::clone(&service);
        let stop = self.listening.stop.clone();
        let watch = async move { watch_brokers(&watching, &stop).await };
        self.spawn_to_end("sessions", watch);
        let choosing = Arc::clone(&service);
        let stop = self.listening.stop.clone();
        let choose = async move { choose_voters(&choosing, &stop).await };
        self.spawn_to_end("voters", choose);
        self.run_balancer();
        let access = &self.listening.brokers;
        self.watch_other_clusters(access.other_cluster());
        if self.membership.depends_on_others {
            self.reserve_producer_ids();
        }
        self.follow_controller(&service, access.incarnation(), vitals)
    }

    /// Runs the balancer whenever this broker is the controller.
    fn run_balancer(&self) {
        let Listening { config, metrics, stop, .. } = &self.listening;
        let service = Arc::clone(&self.membership.service);
        let stop = stop.clone();
        let rules = Rules::of(config);
        let figures = Arc::clone(&metrics.balance);
        let balance = async move { balance_cluster(&service, &rules, &figures, &stop).await };
        self.spawn_to_end("balancer", balance);
    }

    /// Reserves producer ids while the controller answers, so that new producers do not depend on
    /// it later.
    fn reserve_producer_ids(&self) {
        let metadata = self.membership.metadata.clone();
        let reserve = async move {
            while let Err(error) = metadata.reserve_producer_ids(RESERVE_TIMEOUT).await {
                tracing::debug!(%error, "cannot reserve producer ids yet");
                tokio::time::sleep(RESERVE_RETRY).await;
            }
        };
        self.spawn("producer ids", reserve);
    }

    /// Stops this broker if another cluster has a broker at its address, unless
    /// `ForeignClaim::check` allows that: this broker may have lost its disk and formed a new
    /// cluster by mistake. Its log directories remember that, so that it does not serve clients
    /// again for a moment after each restart.
    fn watch_other_clusters(&self, mut others: watch::Receiver<Option<ClusterId>>) {
        let metadata = self.membership.metadata.clone();
        let retire = self.retire();
        let table = Arc::clone(&self.table);
        let config = Arc::clone(&self.listening.config);
        let watch = async move {
            loop {
                let former = *others.borrow_and_update();
                if let Some((former, folder)) = former.zip(config.data_dirs.first())
                    && let Err(error) = (ForeignClaim { former, folder })
                        .check(&metadata.image(), config.cluster_id)
                {
                    for directory in table.directories() {
                        if let Err(error) = directory.dir().set_claimed_by(former) {
                            tracing::warn!(%error, "the next start will not know of the other cluster");
                        }
                    }
                    return retire(Retirement::Outdated(error.to_string()));
                }
                if others.changed().await.is_err() {
                    return;
                }
            }
        };
        self.spawn("other clusters", watch);
    }

    /// Copies the metadata while others keep it, and sends heartbeats.
    fn follow_controller(
        &self,
        service: &Arc<ControllerService>,
        incarnation: u64,
        vitals: Arc<Vitals>,
    ) -> Arc<Heartbeats> {
        // A broker that cannot follow the metadata must not be elected.
        let follows = self.listening.stop.child_token();
        let controller = Arc::clone(&self.membership.controller);
        self.copy_metadata(Arc::clone(&controller), follows.clone());
        let metadata = self.membership.metadata.clone();
        let broker = self.membership.broker;
        let directories = move || {
            let image = metadata.image();
            image.broker(broker).map_or_default(|known| vitals.failing_directories(known))
        };
        let heartbeats = Arc::new(Heartbeats::new(HeartbeatsOptions {
            broker: self.membership.broker,
            incarnation,
            metadata: self.membership.metadata.clone(),
            controller,
            directories: Box::new(directories),
            image_applied: self.table.watch_image_applied(),
            clock: Arc::clone(&self.listening.clock),
        }));
        let sending = Arc::clone(&heartbeats);
        let send = async move { sending.run(&follows).await };
        service.follow_status(heartbeats.status());
        self.spawn_to_end("heartbeats", send);
        self.report_standing(heartbeats.status());
        heartbeats
    }

    /// Copies the metadata while this broker neither keeps it nor votes. Cancels `follows` if that
    /// is no longer possible.
    fn copy_metadata(&self, controller: Arc<dyn ControllerLink>, follows: CancellationToken) {
        let metadata = self.membership.metadata.clone();
        let stop = self.listening.stop.clone();
        let readiness = self.listening.readiness.clone();
        let mut recovered = self.listening.brokers.recovered();
        let retire_after_recovery = self.retire_after_recovery();
        let service = Arc::clone(&self.membership.service);
        let copy = async move {
            let is_observer = |image: &Image| service.is_observer(image);
            let copied = copy_metadata(&metadata, controller.as_ref(), &is_observer, &stop).await;
            let Err(error) = copied else { return };
            tracing::error!(%error, "this broker's copy of the metadata has ended");
            readiness.not_ready("metadata", error.to_string());
            follows.cancel();
            // After a recovery, the controller itself contacts this broker.
            if error.is_diverged()
                && let Ok(by) = recovered.wait_for(Option::is_some).await
                && let Some(by) = *by
            {
                retire_after_recovery(by);
            }
        };
        self.spawn_to_end("metadata copy", copy);
    }

    /// Called when the logs are open. Serves followers, and has the controller let this broker
    /// lead, now and after each time that it was fenced.
    pub(super) fn serve_followers(&self, coordinator: Coordinator) -> Arc<LeaderSessions> {
        let Listening { brokers, clock, stop, .. } = &self.listening;
        let sessions = Arc::new(LeaderSessions::new(Arc::clone(&self.table)));
        let server = ReplicaServer {
            table: Arc::clone(&self.table),
            sessions: Arc::clone(&sessions),
            coordinator: Some(coordinator),
            clock: Arc::clone(clock),
            stop: stop.clone(),
        };
        let Membership { cluster, broker, .. } = self.membership;
        brokers.serve_replicas(cluster, broker, Arc::new(server));
        let logs = LogReports::of_opened(self.membership.broker, Arc::clone(&self.table));
        let presence = Presence {
            broker: self.membership.broker,
            epoch: self.membership.epoch,
            metadata: self.membership.metadata.clone(),
            reports: Box::new(move |image, is_first| logs.reports(image, is_first)),
            image_applied: self.table.watch_image_applied(),
        };
        let stop = self.listening.stop.clone();
        let keep = async move { presence.keep(&stop).await };
        self.spawn_to_end("presence", keep);
        sessions
    }
}
