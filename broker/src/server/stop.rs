//! Stops a broker in order: other brokers take over the role of the controller and its leaderships,
//! connections finish their requests, logs are synced and closed, and finally the directories are
//! marked as cleanly stopped.
//!
//! A stop takes at most `stop_delay_ms`, eight seconds for another controller, five seconds for the
//! leaderships, `drain_ms_max`, the closing of the logs, and three seconds for the last responses
//! by HTTP. A broker that is still starting gets five seconds to complete its start.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{ControllerRequest, hand_over_control};
use thalweg_partition::{Partition, PartitionTable};
use thalweg_protocol::LeaderEpoch;
use tokio::runtime::Runtime;

use super::start::{Broker, Membership};

/// The time for dropped tasks to end. Nothing of value depends on them.
const ABANDON: Duration = Duration::from_millis(500);

/// Logs that are closed at the same time. Closing waits for the disk.
const CLOSERS_MAX: usize = 16;

/// The time for the voters to elect another controller. That takes about eight syncs and four round
/// trips.
const ELECTION_MAX: Duration = Duration::from_secs(8);

/// The time for other brokers to take over the leaderships. Without a controller they cannot.
const HAND_OVER_MAX: Duration = Duration::from_secs(5);

/// The time to stop this voter's node. Otherwise it would lead the voters until the process ends.
const LEAVE_MAX: Duration = Duration::from_secs(1);

/// The time that the controller still responds after it has left the ISR. Other leaders may have
/// proposed it for the ISR again, and commit nothing until they get a response.
const LAST_ANSWERS: Duration = Duration::from_millis(500);

/// The time for the HTTP ports to send their last responses.
const HTTP_DRAIN_MAX: Duration = Duration::from_secs(3);

impl Broker {
    /// Drains and stops the broker. Blocks for the stop's delay, the handing over of its roles, the
    /// drain and the closing of the logs. Returns false if the stop was not clean: the next start
    /// then recovers.
    pub fn stop(mut self) -> bool {
        self.readiness.not_ready("stop", "the broker is stopping");
        self.await_stop_delay();
        if let Some(membership) = self.membership.take() {
            self.log_consequences(&membership);
            self.hand_over(&membership);
            self.leave_quorum(&membership);
        }
        self.stop.cancel();
        self.drain();
        self.join_threads();
        self.clock_watch.save();
        let closed = self.close_logs();
        self.drain_http();
        self.audit.flush();
        for runtime in self.take_runtimes() {
            runtime.shutdown_timeout(ABANDON);
        }
        closed
    }

    /// The runtimes, in the order in which they end.
    fn take_runtimes(&mut self) -> impl Iterator<Item = Runtime> + use<> {
        let all =
            [self.http.take(), self.data.take(), self.coordinator.take(), self.control.take()];
        all.into_iter().flatten()
    }

    /// Keeps serving while `/readyz` reports that the broker stops, so that load balancers can
    /// direct clients elsewhere.
    fn await_stop_delay(&self) {
        let Some(control) = self.control.as_ref().filter(|_| !self.stop_delay.is_zero()) else {
            return;
        };
        tracing::info!(delay = ?self.stop_delay, "not ready any more; serving on");
        control.block_on(async { tokio::time::sleep(self.stop_delay).await });
    }

    /// Logs whether the cluster can spare this broker. The stop goes on in any case: whoever has
    /// sent the signal would soon kill a broker that waits.
    fn log_consequences(&self, membership: &Membership) {
        // Nobody depends on a retired broker, and the consequences for a single broker are obvious.
        if self.stop.is_cancelled() || membership.metadata.image().brokers().len() <= 1 {
            return;
        }
        let result = self.checker.check_at_once(membership.broker);
        if result.passes() {
            tracing::info!("the cluster can spare this broker");
        }
        for problem in &result.problems {
            tracing::warn!(%problem, "stopping although the cluster cannot spare this broker");
        }
        for warning in &result.warnings {
            tracing::info!(%warning, "this stop has consequences");
        }
    }

    /// Lets another voter be the controller and other in-sync replicas lead, while clients can
    /// still ask this broker for the new leaders.
    fn hand_over(&self, membership: &Membership) {
        let Some(control) = &self.control else { return };
        let has_successor = || {
            let image = membership.metadata.image();
            image.live_brokers().any(|other| other.id != membership.broker && !other.stopping)
        };
        // A retired broker has resigned already.
        if !has_successor() || self.stop.is_cancelled() {
            return;
        }
        let elected = async {
            tokio::time::timeout(ELECTION_MAX, hand_over_control(&membership.service)).await
        };
        if control.block_on(elected).is_err() {
            tracing::warn!(waited = ?ELECTION_MAX, "the voters have not elected another controller, so no leaderships can move");
            return;
        }
        if !has_successor() {
            return;
        }
        let hand_over = hand_over(membership, &self.table);
        let handed = async { tokio::time::timeout(HAND_OVER_MAX, hand_over).await };
        if control.block_on(handed).is_err() {
            tracing::warn!(waited = ?HAND_OVER_MAX, "not all leaderships were taken over; their partitions pause");
        }
        if membership.metadata.image().controller() == membership.broker {
            control.block_on(async { tokio::time::sleep(LAST_ANSWERS).await });
        }
    }

    /// Ends this broker's part in the quorum, so that the others can elect a controller while it
    /// closes its logs.
    fn leave_quorum(&self, membership: &Membership) {
        let Some(control) = &self.control else { return };
        let leave =
            async { tokio::time::timeout(LEAVE_MAX, membership.service.leave_quorum()).await };
        if control.block_on(leave).is_err() {
            tracing::warn!("the node of this voter does not stop; the others notice its end later");
        }
    }

    /// Waits until all connections have finished their requests. A client that does not read may
    /// delay its connection beyond the deadline. That does no harm: the logs are closed anyway.
    fn drain(&self) {
        let Some(control) = &self.control else { return };
        let ended =
            async { tokio::time::timeout(self.drain_max, self.connections.ended()).await.is_ok() };
        if !control.block_on(ended) {
            let left = self.connections.running();
            tracing::warn!(left, drain_max = ?self.drain_max, "connections were still busy; closing them");
        }
    }

    /// Closes the HTTP ports, and waits until they have sent their responses. Otherwise a client
    /// could miss the confirmation of its write, or the reason why its wait has ended.
    fn drain_http(&self) {
        self.stop_http.cancel();
        let Some(control) = &self.control else { return };
        let drain_timeout = HTTP_DRAIN_MAX.min(self.drain_max);
        let ended = async { tokio::time::timeout(drain_timeout, self.http_servers.ended()).await };
        if control.block_on(ended).is_err() {
            tracing::info!(waited = ?drain_timeout, "HTTP connections were still busy; closing them");
        }
    }

    fn join_threads(&mut self) {
        for thread in self.assignment.take().into_iter().chain(self.eraser.take()) {
            // A panic of the thread was counted and logged already.
            drop(thread.join());
        }
        if let Some(decompressor) = self.decompressor.take() {
            decompressor.stop();
        }
        if let Some(regulator) = self.regulator.take() {
            regulator.stop();
        }
        if let Some(compactor) = self.compactor.take() {
            compactor.stop();
        }
        if let Some(maintenance) = self.maintenance.take() {
            maintenance.stop();
        }
        if let Some(scrub) = self.scrub.take() {
            scrub.stop();
        }
        if let Some(key_indexer) = self.key_indexer.take() {
            key_indexer.stop();
        }
        self.workers.stop();
    }

    /// Closes all logs. A directory is marked as cleanly stopped if all of its logs were closed.
    fn close_logs(&self) -> bool {
        let mut clean = true;
        for directory in self.table.directories() {
            // Close every directory, even after another one failed.
            clean &= self.table.close(directory, CLOSERS_MAX);
        }
        clean
    }
}

/// Has the controller elect other leaders, and waits until this broker has resigned.
async fn hand_over(membership: &Membership, table: &PartitionTable) {
    let Membership { metadata, broker, epoch, .. } = membership;
    let request = ControllerRequest::StopBroker { broker: *broker, broker_epoch: *epoch };
    if let Err(error) = metadata.submit(request, HAND_OVER_MAX).await {
        tracing::warn!(%error, "the controller cannot move this broker's leaderships");
        return;
    }
    let mut image_applied = table.watch_image_applied();
    let is_led_elsewhere = |partition: &Arc<Partition>| {
        metadata
            .image()
            .partition(partition.topic_partition())
            .is_some_and(|entry| entry.leader != *broker)
    };
    while table
        .online()
        .iter()
        .any(|partition| partition.leads_in(LeaderEpoch::FIRST) && is_led_elsewhere(partition))
    {
        if image_applied.changed().await.is_err() {
            return;
        }
    }
}

/// Without [`Broker::stop`], nothing is drained or marked as clean: the next start recovers.
impl Drop for Broker {
    fn drop(&mut self) {
        self.stop.cancel();
        self.stop_http.cancel();
        self.join_threads();
        // Tasks hold the log directories, which the next start needs. So wait for them, where
        // blocking is allowed.
        let may_wait = tokio::runtime::Handle::try_current().is_err();
        for runtime in self.take_runtimes() {
            if may_wait {
                runtime.shutdown_timeout(ABANDON);
            } else {
                runtime.shutdown_background();
            }
        }
    }
}
