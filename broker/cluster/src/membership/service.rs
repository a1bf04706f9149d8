//! Answers the calls of other brokers: those for the controller, and those between voters.
//!
//! A *probe* connects to an address and asks which [start](crate) of a broker answers there. To
//! *examine* a start is to probe all its addresses, from which `Liveness` decides whether it is
//! alive or dead.

use std::fmt;
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, OptionFuture, join_all};
use thalweg_protocol::{BrokerId, ErrorCode};
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::transport::PeerError;
use thalweg_runtime::{Clock, Monotonic, Outage, run_blocking, warn_or_debug};
use thalweg_safeguards::MutexExt;
use tokio::sync::watch;
use tokio::time::Instant;

use super::balancer_mailbox::BalancerMailbox;
use crate::admission::Admission;
use crate::cold_start::ColdStart;
use crate::controller::{Refusal, check_drained, is_older_copy};
use crate::handle::MetadataHandle;
use crate::lease::BrokerStatus;
use crate::liveness::{Liveness, LivenessOptions, ProbeOutcome};
use crate::log::metadata_log::MetadataPosition;
use crate::metadata::image::{Broker, Image};
use crate::metadata::request_id::RequestId;
use crate::metadata::voters::VoterId;
use crate::metadata_error::{MetadataError, RequestResult};
use crate::own_problem::OwnProblem;
use crate::peers::{
    BrokerLink, CallHandler, ClusterCall, ClusterReply, ControllerLink, ControllerView, Probe,
    Probed, measure_loss, probe_broker,
};
use crate::raft::Quorum;
use crate::replies::Replies;
use crate::request::ControllerRequest;

/// The time for a response to a probe, which needs three round trips.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The time for a broker to create the log in which it votes.
const PREPARE_MAX: Duration = Duration::from_secs(5);

/// The pause between two probes. A killed process resets its connections shortly before its port
/// refuses new ones.
const PROBE_AGAIN: Duration = Duration::from_millis(20);

/// The timeout of a request to fence a broker.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub struct ControllerServiceOptions {
    pub broker: BrokerId,
    pub liveness: LivenessOptions,
    /// The metadata, original or copy.
    pub metadata: MetadataHandle,
    /// Asks which start of a broker answers at an address.
    pub probe: Arc<dyn Probe>,
    pub clock: Arc<dyn Clock>,
    /// Calls certain brokers.
    pub calls: Arc<dyn BrokerLink>,
    /// This broker's part in the quorum.
    pub quorum: Quorum,
}

/// Returns the problems that only this broker knows of; `None` once the broker has stopped.
pub(super) type FindProblems = Arc<dyn Fn() -> Option<Vec<OwnProblem>> + Send + Sync>;

/// Answers the calls of other brokers. Unless this broker is the controller, it replies with the
/// controller's address to calls that only the controller can answer.
pub struct ControllerService {
    options: ControllerServiceOptions,
    /// The state is consistent even after a panic, because no step leaves it half changed.
    pub(super) liveness: Mutex<Liveness>,
    pub(super) balancer: BalancerMailbox,
    /// Locked from the last check of a broker's former start until the new one is registered, so
    /// that only one of two processes with the same id can register.
    registering: tokio::sync::Mutex<()>,
    /// The state of this broker according to the controller.
    status: OnceLock<watch::Receiver<BrokerStatus>>,
    /// Set when the broker serves clients.
    pub(super) find_problems: OnceLock<FindProblems>,
    /// The failed requests to change the state of a broker.
    outage: Outage,
    log_limiter: LogRateLimiter,
}

impl ControllerService {
    /// Creates the service. Sessions start now.
    pub fn new(options: ControllerServiceOptions) -> Self {
        let now = options.clock.now();
        let liveness = Mutex::new(Liveness::new(options.broker, options.liveness, now));
        let (balancer, registering, status, outage, log_limiter) = Default::default();
        Self {
            options,
            liveness,
            balancer,
            registering,
            status,
            find_problems: OnceLock::new(),
            outage,
            log_limiter,
        }
    }

    /// Sets the source for whether the controller answers this broker's heartbeats. Only the first
    /// call has an effect.
    pub fn follow_status(&self, status: watch::Receiver<BrokerStatus>) {
        let _ = self.status.set(status);
    }

    fn describe_controller(&self) -> ControllerView {
        let image = self.image();
        let status = self.status.get();
        let answers = status.is_some_and(|status| *status.borrow() != BrokerStatus::NoResponse);
        ControllerView {
            controller: image.controller(),
            is_reachable: self.is_controller() || answers,
            last: image.index(),
            recovery: image.recovery(),
        }
    }

    pub(super) async fn describe_problems(&self) -> ClusterReply {
        // The search visits every replica, as often as clients ask.
        let find = self.find_problems.get().cloned();
        run_blocking(move || find?()).await.map_or_else(
            || {
                ClusterReply::failed(
                    ErrorCode::Internal,
                    "this broker serves no clients".to_owned(),
                )
            },
            ClusterReply::Problems,
        )
    }

    pub fn is_controller(&self) -> bool {
        self.controls(&self.image())
    }

    /// Whether this broker is the controller according to `image`.
    pub(super) fn controls(&self, image: &Image) -> bool {
        image.controller() == self.options.broker
    }

    /// Probes a start of a broker at all its addresses. [`watch_brokers`](super::watch_brokers)
    /// acts on the verdict.
    pub async fn examine(&self, broker: &Broker) -> ProbeOutcome {
        let found = self.probe(broker).await;
        let id = broker.id;
        let verdict = self.liveness.locked().judge(&self.image(), id, broker.incarnation, &found);
        tracing::debug!(broker = %id, ?found, ?verdict, "probed a broker");
        if verdict == ProbeOutcome::Dead {
            if id == self.image().controller() {
                self.quorum().controller_ended();
            }
            tracing::info!(broker = %id, probes = ?found, "broker has stopped: its port refuses connections, belongs to another process, or has been silent for a whole session");
        }
        verdict
    }

    /// Asks which start answers at each address of a broker.
    pub(super) async fn probe(&self, broker: &Broker) -> Vec<Probed> {
        probe_broker(self.options.probe.as_ref(), broker, PROBE_TIMEOUT).await
    }

    /// Measures the packet loss to all other brokers. A lossy broker is often fenced for a moment,
    /// so that includes fenced brokers.
    pub(super) async fn measure_loss(&self) -> ClusterReply {
        let image = self.image();
        let peers = image.brokers().filter(|broker| broker.id != self.broker()).cloned().collect();
        ClusterReply::Loss(measure_loss(self.options.probe.as_ref(), peers).await)
    }

    /// Probes a broker whose connection was lost, until the verdict is clear or a short timeout
    /// ends.
    async fn examine_lost(&self, broker: &Broker) {
        let examine_again = async {
            while self.examine(broker).await == ProbeOutcome::Unknown {
                tokio::time::sleep(PROBE_AGAIN).await;
            }
        };
        // A broker that does not answer is fenced when its session ends.
        drop(tokio::time::timeout(PROBE_TIMEOUT, examine_again).await);
    }

    /// The requests that `Liveness` wants submitted now. Empty on a controller that has resigned:
    /// the image still names it, but it can change nothing.
    pub(super) fn due(&self) -> Vec<ControllerRequest> {
        let due = self.liveness.locked().tick(&self.image(), self.options.clock.now());
        if self.quorum().is_in_charge() && !self.quorum().leads() { Vec::new() } else { due }
    }

    /// Submits the requests. A request that fails is due again after a second.
    pub(super) async fn submit_all(&self, requests: Vec<ControllerRequest>) {
        for request in requests {
            if let ControllerRequest::ChangeFence { broker, .. } = &request {
                if self.image().broker(*broker).is_some_and(|known| known.stopping) {
                    tracing::info!(%broker, "broker has shut down: fencing it");
                } else if self.log_limiter.is_new(&format!("fence {broker}"), self.now()) {
                    tracing::warn!(%broker, "broker is dead or unreachable: fencing it");
                }
            }
            if let Err(error) = self.metadata().submit(request, REQUEST_TIMEOUT).await {
                warn_or_debug!(self.outage.failed(), %error, "cannot change the state of a broker");
            } else {
                self.outage.end();
            }
        }
    }

    /// Whether this broker must fetch the metadata itself: it is neither the controller nor a
    /// voter, or its quorum has no leader. The latter covers a voter that was replaced, to which
    /// Raft just stops sending.
    pub fn is_observer(&self, image: &Image) -> bool {
        !self.controls(image) && !self.votes(image)
            || self.quorum().is_in_charge() && !self.quorum().has_leader()
    }

    /// Whether this broker is writing metadata to its disk at this moment.
    pub fn is_storing(&self) -> bool {
        self.quorum().is_storing()
    }

    /// Ends this broker's part in the quorum, before it stops.
    pub fn leave_quorum(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.quorum().stop())
    }

    /// Whether this broker is a voter according to `image`.
    pub fn votes(&self, image: &Image) -> bool {
        self.quorum().voter().is_some_and(|voter| image.voters().all().contains(&voter))
    }

    /// Starts all sessions anew: this broker has just become the controller after `former`, and got
    /// no heartbeats before.
    pub(super) fn start_sessions(&self, former: BrokerId) {
        let mut liveness = Liveness::new(self.options.broker, self.options.liveness, self.now());
        liveness.succeed(&self.image(), former, self.quorum().leader_silence());
        *self.liveness.locked() = liveness;
    }

    pub(super) fn calls(&self) -> &dyn BrokerLink {
        self.options.calls.as_ref()
    }

    pub(super) const fn broker(&self) -> BrokerId {
        self.options.broker
    }

    pub(super) fn uptime(&self) -> Monotonic {
        self.options.clock.uptime()
    }

    pub(super) fn now(&self) -> Monotonic {
        self.options.clock.now()
    }

    /// Asks another broker to become ready to vote.
    pub(super) async fn prepare_voter(&self, broker: BrokerId) -> Result<VoterId, String> {
        let prepared =
            self.options.calls.call_broker(broker, ClusterCall::PrepareVoter, PREPARE_MAX);
        match prepared.await {
            Ok(ClusterReply::Voter(voter)) => Ok(voter),
            Ok(ClusterReply::Failed(failure)) => Err(format!("broker {broker}: {failure}")),
            Ok(other) => Err(format!("broker {broker}: unexpected reply {other:?}")),
            Err(error) => Err(error.to_string()),
        }
    }

    pub(super) const fn quorum(&self) -> &Quorum {
        &self.options.quorum
    }

    pub(super) const fn metadata(&self) -> &MetadataHandle {
        &self.options.metadata
    }

    pub fn image(&self) -> Arc<Image> {
        self.options.metadata.image()
    }

    async fn handle_call(&self, call: ClusterCall, timeout: Duration) -> ClusterReply {
        match call {
            ClusterCall::DescribeController => ClusterReply::Controller(self.describe_controller()),
            ClusterCall::CheckDirectory { broker, directory } => {
                let image = self.image();
                let is_older = image.broker(broker).is_some_and(|it| is_older_copy(it, &directory));
                ClusterReply::OlderCopy(is_older)
            }
            ClusterCall::Raft { to, message } => match self.quorum().receive(to, message).await {
                Ok(answer) => ClusterReply::Raft(answer),
                Err(message) => ClusterReply::failed(ErrorCode::InvalidRequest, message),
            },
            ClusterCall::PrepareVoter => match self.quorum().prepare().await {
                Ok(voter) => ClusterReply::Voter(voter),
                Err(error) => ClusterReply::failed(ErrorCode::StorageOffline, error.to_string()),
            },
            ClusterCall::SupportElection { to, last } => {
                ClusterReply::Election(self.quorum().supports_election(to, last))
            }
            ClusterCall::Resigned => {
                self.quorum().controller_ended();
                ClusterReply::Noted
            }
            ClusterCall::MeasureLoss => self.measure_loss().await,
            ClusterCall::ReadClock => ClusterReply::Time(self.options.clock.wall()),
            ClusterCall::DescribeProblems => self.describe_problems().await,
            call if self.is_controller() => self.control(call, timeout).await,
            _ => self.replies().referral(),
        }
    }

    fn replies(&self) -> Replies {
        Replies { broker: self.options.broker, image: self.image() }
    }

    /// Answers a call to the controller.
    async fn control(&self, call: ClusterCall, timeout: Duration) -> ClusterReply {
        match call {
            ClusterCall::Heartbeat(heartbeat) => {
                // The session continues in any case: the caller is alive.
                self.liveness.locked().heartbeat(&self.image(), &heartbeat);
                let is_confirmed = self.quorum().confirm().await.is_ok();
                self.replies().heartbeat(&heartbeat, is_confirmed)
            }
            ClusterCall::ReportUsage(usage) => {
                self.liveness.locked().reported(&usage);
                self.metadata().set_usage(usage.clone());
                self.balancer.post_usage(&self.image(), usage, self.now());
                ClusterReply::Time(self.options.clock.wall())
            }
            ClusterCall::DescribeBalance => {
                let report = self.balancer.report(self.image().changed()).await;
                ClusterReply::Balance { report, last: self.image().index() }
            }
            ClusterCall::Submit { id, request } => self.submit(id, request, timeout).await,
            ClusterCall::FetchMetadata { position, wait_max, bytes_max } => {
                self.read(position, wait_max, bytes_max, timeout).await
            }
            _ => self.replies().referral(),
        }
    }

    async fn submit(&self, id: RequestId, request: Bytes, timeout: Duration) -> ClusterReply {
        let request = match ControllerRequest::decode(request) {
            Ok(request) => request,
            Err(error) => {
                let message = format!(
                    "cannot decode the request, which a later release may have sent: {error}"
                );
                return ClusterReply::failed(ErrorCode::UnsupportedVersion, message);
            }
        };
        match self.execute(id, request, timeout).await {
            Continue(result) => self.replies().submitted(result),
            Break(reply) => {
                // After `TimedOut`, the broker waits for its former start, and warns if that lasts.
                if let ClusterReply::Failed(failure) = &reply
                    && failure.code != ErrorCode::TimedOut
                {
                    self.log_refusal(&failure.to_string());
                }
                reply
            }
        }
    }

    /// The one entry to the controller, for requests of this broker and of others. Makes the checks
    /// that need more than the image. Breaks with a reply if a registration is not admitted.
    async fn execute(
        &self,
        id: RequestId,
        request: ControllerRequest,
        timeout: Duration,
    ) -> ControlFlow<ClusterReply, RequestResult> {
        let image = self.image();
        if let Some(admission) = Admission::of(&request, &image, self.metadata().incarnation()) {
            return self.register(admission, id, request.clone(), timeout).await;
        }
        Continue(match request {
            ControllerRequest::ChangeFence { broker, fenced: false, .. }
                if broker != self.broker() =>
            {
                let result = self.metadata().submit_as(id, request, timeout).await;
                result.inspect(
                    |_| tracing::info!(%broker, "broker is up: it may lead and be in sync"),
                )
            }
            ControllerRequest::RemoveBroker { broker, .. } => {
                self.remove(broker, id, request, timeout).await
            }
            _ => self.metadata().submit_as(id, request, timeout).await,
        })
    }

    /// Registers a new start of a broker once the former one has ended.
    async fn register(
        &self,
        admission: Admission<'_>,
        id: RequestId,
        request: ControllerRequest,
        timeout: Duration,
    ) -> ControlFlow<ClusterReply, RequestResult> {
        let examined = OptionFuture::from(admission.to_examine().map(|it| self.examine(it)));
        if let Some(refusal) = admission.refusal(examined.await) {
            return Break(refusal);
        }
        let _registering = self.registering.lock().await;
        if let Some(objection) = admission.objection(&self.image()) {
            return Break(objection);
        }
        if let Err(error) = self.fence_crashed().await {
            return Continue(Err(error));
        }
        let result = self.options.metadata.submit_as(id, request, timeout).await;
        // A quarantine has to apply to the new start before that is unfenced.
        self.submit_all(self.due()).await;
        if let Err(error) = &result
            && !error.is_lost_lead()
        {
            self.log_refusal(&error.to_string());
        }
        Continue(result)
    }

    /// A refused broker may try again several times a second.
    fn log_refusal(&self, error: &str) {
        let is_new = self.log_limiter.is_new(error, self.now());
        warn_or_debug!(is_new, %error, "refused the registration of a broker");
    }

    /// Fences the brokers that ended together with the controller. Fails if this broker does not
    /// lead the voters yet: it may be elected at any moment, and must not register a broker before
    /// the fences.
    async fn fence_crashed(&self) -> Result<(), MetadataError> {
        let image = self.image();
        let Some(start) = ColdStart::of(&image, self.metadata().incarnation()) else {
            return Ok(());
        };
        let examined: Vec<_> = start.to_examine.iter().map(|it| self.examine(it)).collect();
        let Some(request) = start.request(join_all(examined).await) else { return Ok(()) };
        match self.metadata().submit(request, REQUEST_TIMEOUT).await {
            Err(error) if error.is_lost_lead() => return Err(error),
            // They are then fenced one by one, and elections may have to wait for more replicas.
            Err(error) => tracing::warn!(%error, "cannot fence the brokers that have crashed"),
            Ok(_) => {}
        }
        Ok(())
    }

    /// Removes a broker. The check counts towards the timeout.
    async fn remove(
        &self,
        broker: BrokerId,
        id: RequestId,
        request: ControllerRequest,
        timeout: Duration,
    ) -> RequestResult {
        let deadline = Instant::now() + timeout;
        let what = request.name();
        let timeout_ms = timeout.as_millis();
        let checked = tokio::time::timeout_at(deadline, self.check_removal(broker)).await;
        checked.map_err(|_| MetadataError::TimedOut { what, timeout_ms })??;
        let left = deadline.saturating_duration_since(Instant::now());
        self.metadata().submit_as(id, request, left).await
    }

    /// Refuses to remove a broker that answers, unless it is drained. It may be fenced only because
    /// it is starting. One that has just died is fenced at once, so that it can be removed.
    async fn check_removal(&self, broker: BrokerId) -> Result<(), Refusal> {
        let image = self.image();
        let Some(known) = image.broker(broker) else { return Ok(()) };
        match self.examine(known).await {
            ProbeOutcome::Alive if image.is_draining(broker) => check_drained(&image, broker)?,
            ProbeOutcome::Alive => {
                return Err(Refusal::LiveBroker { broker, addresses: known.addresses() });
            }
            ProbeOutcome::Dead if !known.fenced => {
                self.submit_all(self.due()).await;
                // Another task may have taken the request for the fence, and still submit it.
                let is_settled = |newest: &Arc<Image>| {
                    let is_changed = |it: &Arc<Broker>| it.fenced || it.epoch != known.epoch;
                    !self.controls(newest) || newest.broker(broker).is_none_or(is_changed)
                };
                drop(self.metadata().subscribe().wait_for(is_settled).await);
            }
            ProbeOutcome::Dead | ProbeOutcome::Unknown => {}
        }
        Ok(())
    }

    /// Waits up to `wait_max` for an entry after `position`.
    async fn read(
        &self,
        position: MetadataPosition,
        wait_max: Duration,
        bytes_max: usize,
        timeout: Duration,
    ) -> ClusterReply {
        let mut newest = self.options.metadata.subscribe();
        let newer = newest.wait_for(|image| !Replies::waits(image, position));
        // Without a newer entry the reply is empty, which still shows that the controller is alive.
        drop(tokio::time::timeout(wait_max.min(timeout), newer).await);
        // `Replies::metadata` returns `None` for a reply that needs the voters to confirm this
        // controller first. The log is then read a second time.
        let mut is_confirmed = false;
        loop {
            let reply = match self.options.metadata.read_after(position, bytes_max, timeout).await {
                Ok(part) => self.replies().metadata(part, is_confirmed),
                Err(error) => Some(ClusterReply::failed(error.code(), error.to_string())),
            };
            if let Some(reply) = reply {
                return reply;
            }
            is_confirmed = self.quorum().confirm().await.is_ok();
            if !is_confirmed {
                return self.replies().referral();
            }
        }
    }
}

impl CallHandler for ControllerService {
    fn answer(&self, call: ClusterCall, timeout: Duration) -> BoxFuture<'_, ClusterReply> {
        self.handle_call(call, timeout).boxed()
    }

    fn disconnected(&self, incarnation: u64) -> BoxFuture<'_, ()> {
        let image = self.image();
        let lost = image.brokers().find(|broker| broker.incarnation == incarnation).cloned();
        async move {
            let Some(broker) = lost else { return };
            if self.is_controller() {
                self.examine_lost(&broker).await;
                self.submit_all(self.due()).await;
            } else if broker.id == self.image().controller() {
                self.examine_lost(&broker).await;
            }
        }
        .boxed()
    }
}

/// Sends calls to the controller: directly if it is this broker, else through `others`.
#[derive(Debug)]
pub struct ControllerRoute {
    pub here: Arc<ControllerService>,
    pub others: Arc<dyn ControllerLink>,
}

impl ControllerRoute {
    /// Whether this broker is the controller. The image alone does not tell: that of a deposed
    /// controller may still name it, while other brokers know the successor.
    fn is_here(&self) -> bool {
        let quorum = self.here.quorum();
        self.here.is_controller() && (!quorum.is_in_charge() || quorum.leads_majority())
    }
}

impl ControllerLink for ControllerRoute {
    fn execute_here<'a>(
        &'a self,
        id: RequestId,
        request: &'a ControllerRequest,
        timeout: Duration,
    ) -> BoxFuture<'a, Option<RequestResult>> {
        Box::pin(async move {
            if !self.is_here() {
                return None;
            }
            self.here.execute(id, request.clone(), timeout).await.continue_value()
        })
    }

    fn call(
        &self,
        call: ClusterCall,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<ClusterReply, PeerError>> {
        if self.is_here() {
            self.here.handle_call(call, timeout).map(Ok).boxed()
        } else {
            self.others.call(call, timeout)
        }
    }
}

impl fmt::Debug for ControllerService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControllerService").field("options", &self.options).finish_non_exhaustive()
    }
}
