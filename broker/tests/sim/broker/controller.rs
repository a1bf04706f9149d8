//! The controller's tasks: answer calls of brokers, and fence dead brokers.

use std::sync::Arc;
use std::time::Duration;

use thalweg_broker::base::{Clock, ManualClock, Monotonic};
use thalweg_broker::cluster::{
    Broker, ClusterCall, ClusterReply, ControllerCore, ControllerRequest, EntryId, Failure,
    HEARTBEAT_INTERVAL, Image, Liveness, LivenessOptions, MetadataError, MetadataPart,
    MetadataPosition, Probed, Registration, RequestId, RequestResult, Verdict,
};
use thalweg_protocol::{BrokerId, ErrorCode};

use super::process::ProcessContext;
use crate::machine::broker_of;
use crate::messages::{Address, Message, Outgoing};
use crate::quorum::QuorumHandle;

/// The default of `broker.session.timeout.ms`.
const SESSION_MAX: Duration = Duration::from_secs(2);

/// Quarantines are short, so that a cluster settles soon after its last fault.
const LIVENESS: LivenessOptions =
    LivenessOptions { session_max: SESSION_MAX, quarantine: Duration::from_millis(500) };

/// An observer's fetch that waits for a newer metadata entry.
#[derive(Debug)]
struct WaitingRead {
    from: Address,
    call: u64,
    position: MetadataPosition,
    bytes_max: usize,
    until: Monotonic,
}

#[derive(Debug)]
pub struct Controller {
    quorum: QuorumHandle,
    /// When this broker became the controller.
    began: Monotonic,
    liveness: Liveness,
    next_session_check: Monotonic,
    reads: Vec<WaitingRead>,
    has_probed_all: bool,
    /// The last entry after each request, since the last `take_committed`.
    committed: Vec<EntryId>,
}

impl Controller {
    /// `last` is the last entry of the log. After a power loss that can be an entry whose commit was never reported.
    pub fn new(quorum: QuorumHandle, last: EntryId, now: Monotonic) -> Self {
        Self {
            began: now,
            liveness: Liveness::new(broker_of(quorum.broker), LIVENESS, now),
            quorum,
            next_session_check: now,
            reads: Vec::new(),
            has_probed_all: false,
            committed: vec![last],
        }
    }

    /// Becomes the controller again with the sessions of the last time. `defects` plants this.
    pub fn resume(&mut self, now: Monotonic) {
        self.began = now;
    }

    pub fn take_committed(&mut self) -> Vec<EntryId> {
        std::mem::take(&mut self.committed)
    }

    /// Executes a request that changes the metadata.
    pub fn execute(
        &mut self,
        core: &mut ControllerCore,
        id: RequestId,
        request: &ControllerRequest,
        clock: &ManualClock,
    ) -> RequestResult {
        let result = core.execute(id, request, clock.wall());
        self.committed.push(core.last());
        result
    }

    /// Answers a call: metadata fetches once there is a newer entry, all others at once.
    pub fn call(
        &mut self,
        core: &mut ControllerCore,
        from: Address,
        number: u64,
        call: ClusterCall,
        clock: &ManualClock,
        context: &mut ProcessContext<'_>,
    ) {
        let reply = match call {
            ClusterCall::Heartbeat(heartbeat) => {
                // The reply lets the broker serve reads that must be current, so no later controller may exist.
                let is_confirmed = self.quorum.confirm(core);
                let reply = self.liveness.heartbeat(&core.image(), heartbeat);
                if is_confirmed {
                    ClusterReply::Heartbeat(reply)
                } else {
                    refer(&self.quorum, core)
                }
            }
            ClusterCall::Submit { id, request } => {
                let request = ControllerRequest::decode(request).unwrap();
                self.submit(core, id, &request, clock, context)
            }
            ClusterCall::FetchMetadata { position, wait_max, bytes_max } => {
                let until = clock.now().plus(wait_max);
                self.reads.push(WaitingRead { from, call: number, position, bytes_max, until });
                return;
            }
            // No simulated broker sends these calls.
            ClusterCall::DescribeController
            | ClusterCall::Raft { .. }
            | ClusterCall::PrepareVoter
            | ClusterCall::Resigned
            | ClusterCall::Announce { .. }
            | ClusterCall::ReportUsage(_)
            | ClusterCall::CheckDirectory { .. }
            | ClusterCall::SupportElection { .. } => return,
        };
        context.send(Outgoing::Response(from, Message::Reply(number, reply)));
    }

    fn submit(
        &mut self,
        core: &mut ControllerCore,
        id: RequestId,
        request: &ControllerRequest,
        clock: &ManualClock,
        context: &ProcessContext<'_>,
    ) -> ClusterReply {
        let image = core.image();
        if let ControllerRequest::Register { registration } = request
            && let Some(former) = former_start(&image, registration)
            && self.probe(&image, former, context) != Verdict::Dead
        {
            let message = "the previous process of this broker may still be running".to_owned();
            return ClusterReply::Failed(Failure { code: ErrorCode::TimedOut, message });
        }
        if matches!(request, ControllerRequest::Register { .. }) {
            // The request needs an id of its own.
            self.fence_crashed(core, RequestId { sequence: !id.sequence, ..id }, clock, context);
        }
        let result = self.execute(core, id, request, clock);
        let image = core.image();
        let result = result.map(|response| response.encode(image.metadata_version()));
        let result = match result {
            // The broker sends the same request again, to the next controller.
            Err(error) if error.code() == ErrorCode::OutcomeUnknown => {
                return ClusterReply::Failed(failure(&error));
            }
            Err(error) if error.is_lost_lead() => return refer(&self.quorum, core),
            result => result.map_err(|error| failure(&error)),
        };
        ClusterReply::Submitted { result, index: image.index() }
    }

    /// Fences the brokers that ended together with the controller, while its own start is not registered.
    fn fence_crashed(
        &mut self,
        core: &mut ControllerCore,
        id: RequestId,
        clock: &ManualClock,
        context: &ProcessContext<'_>,
    ) {
        let image = core.image();
        let has_ended = |broker: &Broker| {
            let found = context.probe(broker.id);
            found != Probed::Silent && found != Probed::Incarnation(broker.incarnation)
        };
        let ended = image.live_brokers().filter(|broker| has_ended(broker));
        let starts: Vec<_> = ended.map(|broker| (broker.id, broker.epoch)).collect();
        if starts.len() > 1 && image.broker(image.controller()).is_some_and(|own| has_ended(own)) {
            drop(self.execute(core, id, &ControllerRequest::FenceTogether { starts }, clock));
        }
    }

    fn probe(&mut self, image: &Image, broker: &Broker, context: &ProcessContext<'_>) -> Verdict {
        let found: Probed = context.probe(broker.id);
        self.liveness.judge(image, broker.id, broker.incarnation, &[found])
    }

    /// Handles the loss of all connections from one start of a broker.
    pub fn disconnected(
        &mut self,
        core: &mut ControllerCore,
        incarnation: u64,
        context: &ProcessContext<'_>,
    ) {
        let image = core.image();
        if let Some(lost) = image.brokers().find(|broker| broker.incarnation == incarnation) {
            self.probe(&image, lost, context);
            self.next_session_check = Monotonic::ZERO;
        }
    }

    /// Checks the sessions when that is due, and answers waiting observers.
    pub fn run(
        &mut self,
        core: &mut ControllerCore,
        next_id: impl FnMut() -> RequestId,
        clock: &ManualClock,
        context: &mut ProcessContext<'_>,
    ) {
        if clock.now() >= self.next_session_check {
            self.check_sessions(core, next_id, clock, context);
        }
        let (now, last) = (clock.now(), core.last());
        for read in std::mem::take(&mut self.reads) {
            if read.position == (MetadataPosition::After { last }) && now < read.until {
                self.reads.push(read);
                continue;
            }
            let part = core.read_after(read.position, read.bytes_max);
            // An observer may be ahead of a controller that was cut off: only the present one can tell that the histories differ.
            let is_ahead = matches!(part, MetadataPart::Unknown { .. });
            let reply = if is_ahead && !self.quorum.confirm(core) {
                refer(&self.quorum, core)
            } else {
                ClusterReply::Metadata { part, last: last.index }
            };
            context.send(Outgoing::Response(read.from, Message::Reply(read.call, reply)));
        }
    }

    fn check_sessions(
        &mut self,
        core: &mut ControllerCore,
        mut next_id: impl FnMut() -> RequestId,
        clock: &ManualClock,
        context: &ProcessContext<'_>,
    ) {
        self.next_session_check = clock.now().plus(HEARTBEAT_INTERVAL);
        self.fence_crashed(core, next_id(), clock, context);
        let image = core.image();
        if !std::mem::replace(&mut self.has_probed_all, true) {
            // Brokers may have died while no controller was running.
            let others = image.live_brokers().filter(|broker| broker.id != image.controller());
            for broker in others.cloned().collect::<Vec<Arc<Broker>>>() {
                self.probe(&image, &broker, context);
            }
        }
        for request in self.liveness.tick(&image, clock.now()) {
            self.check_fencing(&request, &image, clock.now(), context);
            // A failed request is due again a second later.
            drop(self.execute(core, next_id(), &request, clock));
        }
    }

    /// Checks that a broker that answers is fenced only after a whole session under this controller.
    fn check_fencing(
        &self,
        request: &ControllerRequest,
        image: &Image,
        now: Monotonic,
        context: &ProcessContext<'_>,
    ) {
        let ControllerRequest::ChangeFence { broker, fenced: true, .. } = request else { return };
        let incarnation = image.broker(*broker).map_or(0, |known| known.incarnation);
        let is_running = context.probe(*broker) == Probed::Incarnation(incarnation);
        let time = now.since(self.began);
        if is_running && time < SESSION_MAX {
            let text = format!(
                "broker {broker} is running, and fenced {time:?} after a change of controllers"
            );
            self.quorum.lock().commits.report(text);
        }
    }
}

/// Names the controller to a broker that took this one for it.
pub fn refer(quorum: &QuorumHandle, core: &ControllerCore) -> ClusterReply {
    let controller = core.image().controller();
    // This broker was the controller, and does not know the next one yet.
    let own = broker_of(quorum.broker);
    let controller = Some(controller).filter(|it| ![own, BrokerId::NONE].contains(it));
    ClusterReply::NotController { controller, endpoints: Vec::new() }
}

fn failure(error: &MetadataError) -> Failure {
    Failure { code: error.code(), message: error.to_string() }
}

/// The registered incarnation that `registration` would replace.
fn former_start<'a>(image: &'a Image, registration: &Registration) -> Option<&'a Arc<Broker>> {
    let others = image.brokers().filter(|known| known.incarnation != registration.incarnation);
    others.into_iter().find(|known| known.id == registration.broker)
}
