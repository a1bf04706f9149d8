//! Decides on the controller which brokers are alive, and which are sick. A verdict applies to one
//! [start](crate) of a broker.
//!
//! Pure: the inputs are heartbeats, results of probes, usage reports, measured packet loss and the
//! time; the outputs are requests to fence brokers or to put them in quarantine, the brokers that
//! have to measure their loss, and whether the controller has to resign.
//!
//! | observation | decision |
//! |---|---|
//! | heartbeats arrive | alive |
//! | no heartbeat for the length of a session, while a majority of the voters sends heartbeats | fenced |
//! | its connection broke, and its addresses refuse connections or belong to another start | fenced immediately |
//! | its connection broke, and it answers a probe | alive: only the connection failed |
//! | its connection broke, and an address does not answer | fenced when the session ends |
//! | a sign of sickness; see `quarantine` | all its directories count as troubled |
//! | the controller loses packets; see `loss` | longer sessions, and its probes do not count |
//! | a majority of the voters answers probes, but sends no heartbeats | the controller resigns: they cannot reach it |
//!
//! Invariants: a verdict never affects a later start; only time in which the controller processed
//! heartbeats counts towards a session.

mod bad_link;
mod loss;
mod quarantine;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{BrokerEpoch, BrokerId, DirectoryId};
use thalweg_runtime::Monotonic;

use self::loss::Loss;
use self::quarantine::Quarantine;
use crate::metadata::image::{Broker, Image};
use crate::metadata::sickness::Sickness;
use crate::peers::{Heartbeat, MeasuredLoss, Probed};
use crate::request::ControllerRequest;
use crate::usage::BrokerUsage;

/// The interval in which brokers send heartbeats and the controller checks sessions.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(250);

/// The maximum time that counts between two checks: while the controller is paused, heartbeats
/// queue in its sockets.
const TICK_MAX: Duration = Duration::from_millis(500);

/// The time after which a request is repeated if no image shows its effect.
const REPEAT: Duration = Duration::from_secs(1);

/// A broker whose last heartbeat is at most this old reaches the controller.
const HEARD_WITHIN: Duration = Duration::from_secs(1);

/// The silence after which a heartbeat may have been lost.
const LATE_AFTER: Duration = Duration::from_millis(750);

/// Sessions are this many times as long while the controller itself loses packets.
const UNRELIABLE_SESSION_FACTOR: u32 = 3;

/// The part of its session that a former controller always has left, to find the next controller.
const FORMER_CONTROLLER_GRACE: Duration = Duration::from_millis(500);

/// The time without heartbeats of a majority after which the controller resigns.
const UNHEARD_MAX: Duration = Duration::from_secs(2);

/// The time in which a new controller does not resign. On a slow network the voters need seconds to
/// connect.
const NEW_CONTROLLER_GRACE: Duration = Duration::from_secs(5);

/// The times after which brokers are fenced and released.
#[derive(Clone, Copy, Debug)]
pub struct LivenessOptions {
    /// The time without a heartbeat after which a broker is fenced.
    pub session_max: Duration,
    /// How long a first quarantine outlasts its sign.
    pub quarantine: Duration,
}

/// The result of probing one start of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// It is still running.
    Alive,
    /// It has ended.
    Dead,
    /// An address did not answer, and the session has not ended yet.
    Unknown,
}

/// The sessions of all brokers. The controller's own session never ends.
#[derive(Debug)]
pub struct Liveness {
    controller: BrokerId,
    session_max: Duration,
    /// The time for which this controller has processed heartbeats. Unlike a clock, it stands still
    /// while the process is paused.
    active_time: Duration,
    /// The time since a majority of the voters has last reached the controller.
    unheard: Duration,
    last_tick: Monotonic,
    sessions: BTreeMap<BrokerId, Session>,
    /// The image's brokers at the last call of `follow`. `None` forces the next call, after a
    /// heartbeat has changed the state of a directory.
    followed: Option<Arc<BTreeMap<BrokerId, Arc<Broker>>>>,
    loss: Loss,
    quarantine: Quarantine,
    /// The brokers in quarantine, as of the last tick.
    sick: BTreeMap<BrokerId, Sickness>,
}

/// The session of one start of a broker.
#[derive(Debug)]
struct Session {
    epoch: BrokerEpoch,
    incarnation: u64,
    /// The time without a heartbeat.
    silence: Duration,
    /// The part of `silence` in which a majority of the voters has reached the controller.
    witnessed_silence: Duration,
    is_dead: bool,
    /// Whether it has answered the last periodic probe.
    answers_probes: bool,
    /// According to the last heartbeat; `None` before the first.
    directories: Option<FailingDirectories>,
    /// The last requests about this broker.
    requested: Vec<ControllerRequest>,
    /// The value of `active_time` at the time of those requests.
    requested_at: Duration,
}

/// The log directories that a broker reports in its heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailingDirectories {
    /// The directories that are missing or unusable.
    pub offline: Vec<DirectoryId>,
    /// The directories that are full or slow.
    pub troubled: Vec<DirectoryId>,
}

impl Liveness {
    /// Starts without sessions at `now`, on the broker `controller`.
    pub fn new(controller: BrokerId, options: LivenessOptions, now: Monotonic) -> Self {
        Self {
            controller,
            session_max: options.session_max,
            active_time: Duration::ZERO,
            unheard: Duration::ZERO,
            last_tick: now,
            sessions: BTreeMap::new(),
            followed: None,
            loss: Loss::default(),
            quarantine: Quarantine::new(options.quarantine),
            sick: BTreeMap::new(),
        }
    }

    /// Counts the silence that led to this controller's election towards the session of the
    /// `former` controller.
    pub fn succeed(&mut self, image: &Image, former: BrokerId, silence: Duration) {
        self.follow(image);
        // A controller that has given up its vote, as for a drain, was silent on purpose.
        if image.voters().of(former).is_none() {
            return;
        }
        let silence = silence.min(self.session_max.saturating_sub(FORMER_CONTROLLER_GRACE));
        if let Some(session) = self.sessions.get_mut(&former) {
            session.silence = silence;
            session.witnessed_silence = silence;
        }
    }

    /// Processes a heartbeat, if it comes from the registered start of its broker.
    pub fn heartbeat(&mut self, image: &Image, heartbeat: &Heartbeat) {
        // Each broker sends heartbeats, so a usual heartbeat must not visit all brokers.
        if !self.followed.as_ref().is_some_and(|brokers| Arc::ptr_eq(brokers, &image.brokers)) {
            self.follow(image);
        }
        if let Some(session) = self.session(heartbeat.broker, heartbeat.incarnation) {
            session.silence = Duration::ZERO;
            session.witnessed_silence = Duration::ZERO;
            session.is_dead = false;
            let directories = Some(FailingDirectories {
                offline: heartbeat.offline.clone(),
                troubled: heartbeat.troubled.clone(),
            });
            if session.directories != directories {
                session.directories = directories;
                self.followed = None;
            }
        }
    }

    /// Processes a usage report, if it comes from the registered start of its broker.
    pub fn reported(&mut self, usage: &BrokerUsage) {
        if self.session(usage.broker, usage.incarnation).is_some() {
            let is_reliable = !self.loss.is_unreliable(usage.broker);
            let counts =
                |broker| is_reliable && self.sessions.get(&broker).is_some_and(Session::is_heard);
            self.quarantine.reported(usage, counts, self.active_time);
            if let Some(time) = usage.probe_time {
                self.loss.own_probes_took(usage.broker, time);
            }
        }
    }

    /// Processes a periodic probe of one start at all its addresses.
    pub fn probed(&mut self, broker: BrokerId, incarnation: u64, found: &[Probed]) {
        let is_reliable = !self.loss.is_unreliable(self.controller);
        let Some(session) = self.session(broker, incarnation) else { return };
        session.answers_probes = found.contains(&Probed::Incarnation(incarnation));
        // A broker that is silent altogether is fenced instead.
        let has_failed = !session.answers_probes && session.is_heard();
        self.quarantine.probed(broker, has_failed && is_reliable);
    }

    /// Notes the duration of a periodic probe, which lost packets make unsteady.
    pub fn probe_took(&mut self, broker: BrokerId, time: Duration) {
        self.loss.probe_took(broker, time);
    }

    /// The brokers that have to measure their packet loss now.
    pub fn begin_loss_round(&mut self, image: &Image) -> Vec<BrokerId> {
        self.loss.begin_loss_round(image, self.active_time)
    }

    /// Processes the packet loss that `witness` has measured.
    pub fn measured(&mut self, witness: BrokerId, found: &[MeasuredLoss]) {
        self.loss.measured(witness, found, self.active_time);
    }

    /// The witness and the peer of each link that loses packets, even if no broker is blamed.
    pub(crate) fn lossy_links(&self) -> Vec<(BrokerId, BrokerId)> {
        self.loss.lossy_links()
    }

    /// The two ends of each link that is cut, while both send heartbeats.
    pub(crate) fn cut_links(&self) -> Vec<(BrokerId, BrokerId)> {
        self.quarantine.cut_links()
    }

    /// Decides about one start from the results of probing all its addresses.
    pub fn judge(
        &mut self,
        image: &Image,
        broker: BrokerId,
        incarnation: u64,
        found: &[Probed],
    ) -> ProbeOutcome {
        // A new controller probes all brokers before its first check of their sessions.
        self.follow(image);
        if found.contains(&Probed::Incarnation(incarnation)) {
            return ProbeOutcome::Alive;
        }
        let is_silent = found.is_empty() || found.contains(&Probed::Silent);
        let session_max = self.silence_max();
        match self.session(broker, incarnation) {
            // This start was replaced or removed, so nothing depends on it.
            None => ProbeOutcome::Dead,
            Some(session) => {
                // If no address is silent, each has refused or belongs to another start. Unlike in
                // `tick`, the silence counts even without a majority of the voters: that majority
                // may need the broker's next start, which waits for this verdict.
                session.is_dead |= !is_silent || session.silence >= session_max;
                if session.is_dead { ProbeOutcome::Dead } else { ProbeOutcome::Unknown }
            }
        }
    }

    /// Returns the requests that are due: fences dead brokers, and records changed states of
    /// directories and quarantines.
    pub fn tick(&mut self, image: &Image, now: Monotonic) -> Vec<ControllerRequest> {
        self.count(image, now.since(self.last_tick).min(TICK_MAX));
        self.last_tick = now;
        self.follow(image);
        self.loss.decide(image, self.active_time);
        self.sick = self.quarantine.decide(image, &self.loss, self.active_time);
        let mut due = Vec::new();
        let silence_max = self.silence_max();
        for (broker, session) in &mut self.sessions {
            let Some(known) = image.broker(*broker) else { continue };
            if !known.fenced && session.is_late() {
                self.loss.suspect();
            }
            let is_over = session.witnessed_silence >= silence_max;
            session.is_dead = *broker != self.controller && (session.is_dead || is_over);
            let requests = session.requests(known, self.sick.get(broker).copied());
            if session.requested != requests || self.active_time >= session.requested_at + REPEAT {
                due.extend(requests.iter().cloned());
                session.requested = requests;
                session.requested_at = self.active_time;
            }
        }
        due
    }

    /// The brokers in quarantine.
    pub const fn sick(&self) -> &BTreeMap<BrokerId, Sickness> {
        &self.sick
    }

    /// Why another voter should be the controller; `None` if there is no reason.
    pub fn reason_to_resign(&self, image: &Image) -> Option<String> {
        let is_cut_off = self.unheard >= UNHEARD_MAX
            && self.active_time >= NEW_CONTROLLER_GRACE
            && self.is_majority(image, |session| session.answers_probes || session.is_heard());
        if is_cut_off {
            let reason = "the voters run but send no heartbeats, so they cannot connect to it";
            return Some(format!("{reason}; {}", Sickness::Unreachable.advice()));
        }
        // The next controller finds the quarantine in the image.
        let sickness = image.broker(self.controller)?.sickness?;
        let is_fit = |voter: &BrokerId| {
            let known = image.broker(*voter);
            known.is_some_and(|broker| {
                !broker.fenced && !broker.stopping && broker.troubled.is_empty()
            })
        };
        let fit_voters = image.voting_brokers().into_iter().filter(is_fit).count();
        (2 * fit_voters > image.voting_brokers().len()).then(|| sickness.to_string())
    }

    /// The length of a session. A healthy broker must not be fenced for the controller's loss.
    fn silence_max(&self) -> Duration {
        let is_unreliable = self.loss.is_unreliable(self.controller);
        self.session_max.saturating_mul(if is_unreliable { UNRELIABLE_SESSION_FACTOR } else { 1 })
    }

    /// Adds `elapsed` to all times.
    fn count(&mut self, image: &Image, elapsed: Duration) {
        // Without a majority the fault is more likely the controller's own than that of the silent
        // brokers.
        let is_witnessed = self.is_majority(image, Session::is_heard);
        self.active_time += elapsed;
        self.unheard = if is_witnessed { Duration::ZERO } else { self.unheard + elapsed };
        for session in self.sessions.values_mut() {
            session.silence += elapsed;
            if is_witnessed {
                session.witnessed_silence += elapsed;
            }
        }
    }

    /// Whether the controller and the voters that satisfy the condition are a majority.
    fn is_majority(&self, image: &Image, counts: impl Fn(&Session) -> bool) -> bool {
        let voters = image.voters();
        !voters.is_quorum()
            || voters.is_majority(|voter| {
                voter.broker == self.controller
                    || self.sessions.get(&voter.broker).is_some_and(&counts)
            })
    }

    fn session(&mut self, broker: BrokerId, incarnation: u64) -> Option<&mut Session> {
        self.sessions.get_mut(&broker).filter(|session| session.incarnation == incarnation)
    }

    /// Creates a session for each new start in the image, and removes those that no longer exist.
    fn follow(&mut self, image: &Image) {
        self.sessions.retain(|id, session| {
            image.broker(*id).is_some_and(|broker| broker.epoch == session.epoch)
        });
        for broker in image.brokers() {
            self.sessions.entry(broker.id).or_insert_with(|| Session::new(broker));
        }
        let has_disk_failure =
            |broker| self.sessions.get(&broker).is_some_and(Session::has_disk_failure);
        self.quarantine.follow(image, has_disk_failure, self.active_time);
        self.followed = Some(Arc::clone(&image.brokers));
    }
}

impl Session {
    const fn new(broker: &Broker) -> Self {
        Self {
            epoch: broker.epoch,
            incarnation: broker.incarnation,
            silence: Duration::ZERO,
            witnessed_silence: Duration::ZERO,
            is_dead: false,
            answers_probes: false,
            directories: None,
            requested: Vec::new(),
            requested_at: Duration::ZERO,
        }
    }

    /// Whether its heartbeats arrive.
    fn is_heard(&self) -> bool {
        self.directories.is_some() && self.silence < HEARD_WITHIN
    }

    fn is_late(&self) -> bool {
        self.directories.is_some() && self.silence >= LATE_AFTER
    }

    fn has_disk_failure(&self) -> bool {
        let directories = self.directories.as_ref();
        directories
            .is_some_and(|failing| !failing.offline.is_empty() || !failing.troubled.is_empty())
    }

    /// The requests for a state that the image does not show yet.
    fn requests(&self, known: &Broker, sickness: Option<Sickness>) -> Vec<ControllerRequest> {
        let broker = known.id;
        let broker_epoch = known.epoch;
        let mut requests = Vec::new();
        if self.is_dead {
            let replicas = Vec::new();
            let fence =
                ControllerRequest::ChangeFence { broker, broker_epoch, fenced: true, replicas };
            requests.extend((!known.fenced).then_some(fence));
            return requests;
        }
        if sickness != known.sickness {
            requests.push(ControllerRequest::ReportSickness { broker, broker_epoch, sickness });
        }
        let in_image = || FailingDirectories {
            offline: known.offline.clone(),
            troubled: known.troubled.clone(),
        };
        let FailingDirectories { offline, mut troubled } =
            self.directories.clone().unwrap_or_else(in_image);
        if sickness.is_some() {
            troubled.clone_from(&known.directories);
        }
        if offline != known.offline || troubled != known.troubled {
            let report =
                ControllerRequest::ReportDirectories { broker, broker_epoch, offline, troubled };
            requests.push(report);
        }
        requests
    }
}
