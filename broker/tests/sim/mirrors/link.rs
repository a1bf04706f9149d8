//! A client whose work is written as tasks that await responses and pauses in simulated time.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::fmt;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::LocalBoxFuture;
use thalweg_migration::plan::{CopyStop, PromotionBlocker, Resume};
use thalweg_protocol::{ErrorCode, TimestampMs, TopicPartition};

use super::plan::MirrorLayout;
use super::source::SimulatedSource;
use crate::client::{AddressedRequest, LeaderCache};
use crate::machine::EPOCH_MS;
use crate::messages::{ClientRequest, ClientResponse};
use crate::totals::Occurrence;
use crate::transactions::{CallBody, CallReply, LeaderCall};

/// Time without a response after which a call has failed. Its request may still take effect.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The longest delay of a late request.
const LATE_MS_MAX: u64 = 5_000;

/// The circumstances of a copied commit, which only the checks know. Its metadata is its index in a
/// list of these.
#[derive(Clone, Debug)]
pub struct CopiedCommit {
    /// When the copier has read the offset from the source.
    pub read_at: Duration,
    /// The ends that the mirrors must have reached; empty if the copier has waited for a minute.
    pub output: Vec<i64>,
}

/// All that the clients of a migration share with each other and with the checks.
#[derive(Debug)]
pub struct MigrationShared {
    pub source: SimulatedSource,
    /// The copiers' reports about each partition.
    pub reports: Vec<Resume>,
    /// The first reason for which a copier has stopped.
    pub stop: Option<CopyStop>,
    pub commits: Vec<CopiedCommit>,
    /// The last reason for which `promote` has waited.
    pub blocker: Option<PromotionBlocker>,
    /// `promote` has nothing left to wait for.
    pub is_ready: bool,
    /// Our transaction has enlisted the topic.
    pub is_enlisted: bool,
    /// The key of the record whose commit our coordinator has acknowledged.
    pub committed_key: Option<u32>,
    /// The events since the world last took them.
    pub occurred: Vec<Occurrence>,
}

impl MigrationShared {
    pub fn new(source: SimulatedSource) -> Self {
        Self {
            reports: vec![Resume::default(); source.logs.len()],
            source,
            stop: None,
            commits: Vec::new(),
            blocker: None,
            is_ready: false,
            is_enlisted: false,
            committed_key: None,
            occurred: Vec::new(),
        }
    }
}

struct Unsent {
    ticket: u64,
    topic_partition: TopicPartition,
    request: ClientRequest,
    /// The time of a late request, which is sent even if its call has failed by then.
    due: Option<Duration>,
}

#[derive(Default)]
struct Mailbox {
    now: Duration,
    last_ticket: u64,
    mishaps_per_mille: u32,
    unsent: Vec<Unsent>,
    /// The ticket of each request in flight, by its number.
    tickets: BTreeMap<u64, u64>,
    /// The calls that wait, each with its response once that has arrived.
    calls: BTreeMap<u64, Option<ClientResponse>>,
    /// The partitions whose leaders must be looked up again.
    stale_leaders: Vec<TopicPartition>,
}

impl Mailbox {
    fn respond(&mut self, ticket: u64, response: ClientResponse) {
        if let Some(call) = self.calls.get_mut(&ticket) {
            call.get_or_insert(response);
        }
    }
}

/// Waits until `find` finds something. It runs at each event of the client.
pub async fn until<T>(mut find: impl FnMut() -> Option<T>) -> T {
    poll_fn(|_| find().map_or(Poll::Pending, Poll::Ready)).await
}

/// The connection of a client's tasks to the world.
pub struct ClientLink {
    pub layout: MirrorLayout,
    shared: Rc<RefCell<MigrationShared>>,
    mailbox: RefCell<Mailbox>,
    rng: RefCell<Rng>,
}

impl ClientLink {
    pub fn new(layout: MirrorLayout, shared: Rc<RefCell<MigrationShared>>, rng: Rng) -> Rc<Self> {
        Rc::new(Self { layout, shared, mailbox: RefCell::default(), rng: RefCell::new(rng) })
    }

    /// Lets this share of the requests arrive late, and the same share lose its response.
    pub fn set_mishaps(&self, per_mille: u32) {
        self.mailbox.borrow_mut().mishaps_per_mille = per_mille;
    }

    pub fn shared(&self) -> RefMut<'_, MigrationShared> {
        self.shared.borrow_mut()
    }

    pub fn rng(&self) -> RefMut<'_, Rng> {
        self.rng.borrow_mut()
    }

    pub fn note(&self, occurrence: Occurrence) {
        self.shared().occurred.push(occurrence);
    }

    pub fn now(&self) -> Duration {
        self.mailbox.borrow().now
    }

    pub fn wall(&self) -> TimestampMs {
        TimestampMs::new(EPOCH_MS + i64::try_from(self.now().as_millis()).unwrap())
    }

    /// A number that is higher than all earlier numbers.
    pub fn next_ticket(&self) -> u64 {
        let mut mailbox = self.mailbox.borrow_mut();
        mailbox.last_ticket += 1;
        mailbox.last_ticket
    }

    /// Waits for a random time up to this limit, and at least for a later event of the client.
    pub async fn pause(&self, ms_max: u64) {
        let end = self.now() + Duration::from_millis(self.rng().u64(..=ms_max));
        until(|| (self.now() > end).then_some(())).await;
    }

    /// Sends a request once, to the leader of `topic_partition`.
    pub async fn call(
        &self,
        topic_partition: TopicPartition,
        request: ClientRequest,
    ) -> Result<ClientResponse, ErrorCode> {
        let ticket = self.post(topic_partition, request);
        let end = self.now() + ANSWER_TIMEOUT;
        let timeout = || (self.now() >= end).then_some(ClientResponse::Failed(ErrorCode::TimedOut));
        let arrived = || self.mailbox.borrow_mut().calls.get_mut(&ticket)?.take();
        let response = until(|| arrived().or_else(timeout)).await;
        let mut mailbox = self.mailbox.borrow_mut();
        mailbox.calls.remove(&ticket);
        mailbox.unsent.retain(|it| it.ticket != ticket || it.due.is_some());
        let ClientResponse::Failed(code) = response else { return Ok(response) };
        mailbox.stale_leaders.extend((code != ErrorCode::UnexpectedEnd).then_some(topic_partition));
        Err(code)
    }

    /// Like [`Self::call`], for the requests of groups and transactions.
    pub async fn ask(
        &self,
        topic_partition: TopicPartition,
        body: CallBody,
    ) -> Result<CallReply, ErrorCode> {
        let call = Box::new(LeaderCall { topic_partition, sent: self.now(), body });
        self.call(topic_partition, ClientRequest::Transaction(call)).await?.into_reply()
    }

    fn post(&self, topic_partition: TopicPartition, request: ClientRequest) -> u64 {
        let ticket = self.next_ticket();
        let mut mailbox = self.mailbox.borrow_mut();
        let mut rng = self.rng();
        let [is_late, is_lost] = [(); 2].map(|()| rng.u32(..1_000) < mailbox.mishaps_per_mille);
        let delay = Duration::from_millis(if is_late { rng.u64(..LATE_MS_MAX) } else { 0 });
        let is_broken = is_lost || is_late && rng.bool();
        let due = (is_late || is_lost).then(|| mailbox.now + delay);
        mailbox.unsent.push(Unsent { ticket, topic_partition, request, due });
        mailbox
            .calls
            .insert(ticket, is_broken.then_some(ClientResponse::Failed(ErrorCode::TimedOut)));
        let events = [(is_late, Occurrence::LateRequest), (is_lost, Occurrence::LostResponse)];
        self.shared().occurred.extend(events.iter().filter(|it| it.0).map(|it| it.1));
        ticket
    }
}

/// The role of such a client.
pub struct Tasks {
    pub link: Rc<ClientLink>,
    running: Vec<LocalBoxFuture<'static, ()>>,
    /// The process is suspended until this time. Responses wait for it.
    pub stalled_until: Duration,
}

impl Tasks {
    pub fn new(link: Rc<ClientLink>, running: Vec<LocalBoxFuture<'static, ()>>) -> Self {
        Self { link, running, stalled_until: Duration::ZERO }
    }

    pub fn run(&mut self, now: Duration, leaders: &mut LeaderCache) -> Vec<AddressedRequest> {
        leaders.stop_looking();
        if now < self.stalled_until {
            return Vec::new();
        }
        self.link.mailbox.borrow_mut().now = now;
        let mut context = Context::from_waker(Waker::noop());
        self.running.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
        let mailbox = &mut *self.link.mailbox.borrow_mut();
        mailbox.stale_leaders.drain(..).for_each(|topic_partition| leaders.forget(topic_partition));
        let is_due = |it: &Unsent| it.due.is_none_or(|due| due <= now);
        let mut requests = Vec::new();
        for unsent in std::mem::take(&mut mailbox.unsent) {
            if let Some(leader) = leaders.known(unsent.topic_partition).filter(|_| is_due(&unsent))
            {
                let number = leaders.next_number();
                mailbox.tickets.insert(number, unsent.ticket);
                requests.push((leader, number, unsent.request));
            } else {
                mailbox.unsent.push(unsent);
            }
        }
        if let Some(unsent) = mailbox.unsent.iter().find(|it| is_due(it)) {
            leaders.find(unsent.topic_partition);
        }
        requests
    }

    /// Returns false if the response is not for a task.
    pub fn served(&mut self, number: u64, served: &ClientResponse) -> bool {
        let mut mailbox = self.link.mailbox.borrow_mut();
        let Some(ticket) = mailbox.tickets.remove(&number) else { return false };
        mailbox.respond(ticket, served.clone());
        true
    }

    pub fn disconnected(&mut self) {
        let mut mailbox = self.link.mailbox.borrow_mut();
        for ticket in std::mem::take(&mut mailbox.tickets).into_values() {
            mailbox.respond(ticket, ClientResponse::Failed(ErrorCode::TimedOut));
        }
    }
}

impl fmt::Debug for Tasks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} tasks, stalled until {:?}", self.running.len(), self.stalled_until)
    }
}
