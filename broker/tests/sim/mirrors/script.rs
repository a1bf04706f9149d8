//! Drives a mirror, its source and its copiers step by step.

use std::cell::RefMut;
use std::ops::{Deref, DerefMut};
use std::rc::Rc;
use std::time::Duration;

use thalweg_harness::assert_caught;
use thalweg_protocol::ProducerId;
use thalweg_protocol::batch::control::Marker;

use super::application::transactional_producer;
use super::copier::{copier, promoter};
use super::link::{MigrationShared, Tasks};
use super::plan::MigrationPlan;
use super::source::{FIRST_KEY, SourceLog, SourceWriter};
use crate::client::ClientRole;
use crate::defects::Planted;
use crate::machine::broker_of;
use crate::messages::{ClientRequest, Envelope, Message, Node};
use crate::script::{PRODUCER, Script, WHILE};
use crate::setup::Setup;
use crate::world::World;

/// The machines with the shard. Neither has a replica of the mirror.
const KEEPERS: [usize; 2] = [1, 0];

/// The id of our producer.
pub const OUR_ID: ProducerId = PRODUCER;

/// Long enough for a promotion without a blocker.
const PROMOTION_MAX: Duration = Duration::from_secs(5);

/// Whether the source and the mirror are compacted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Policy {
    Delete,
    Compact,
}

/// Checks that the schedule passes, and that each defect breaks its guarantee in it or in the
/// recovery after it.
pub fn assert_catches(
    defects: &[(Planted, &str)],
    policy: Policy,
    schedule: fn(&mut MirrorScript),
) {
    assert_caught(defects, |defect| {
        MirrorScript::run(Script::setup().with_defect(defect), policy, schedule);
    });
}

/// Every method panics if an invariant is violated or an expectation fails.
pub struct MirrorScript(Script);

impl Deref for MirrorScript {
    type Target = Script;

    fn deref(&self) -> &Script {
        &self.0
    }
}

impl DerefMut for MirrorScript {
    fn deref_mut(&mut self) -> &mut Script {
        &mut self.0
    }
}

impl MirrorScript {
    /// Runs the schedule on an empty mirror with the replicas of [`Script::new`]. Then promotes the
    /// mirror if the schedule has not, and recovers.
    pub fn run(setup: Setup, policy: Policy, schedule: fn(&mut Self)) {
        let keepers = Some(KEEPERS.map(broker_of).to_vec());
        let create = |world: &mut World, topic, plan| {
            world.create_mirror((topic, plan), MigrationPlan::OF_SCRIPTS, keepers)
        };
        let layout = (1_024, policy == Policy::Compact);
        let mut script = Self(Script::with_topic(setup.with_mirror(), layout, create));
        script.run_for(WHILE);
        schedule(&mut script);
        if script.world.is_mirror() {
            script.fail_over();
        }
        script.recover();
    }

    pub fn shared(&self) -> RefMut<'_, MigrationShared> {
        self.world.migration.as_ref().unwrap().shared.borrow_mut()
    }

    pub fn source(&self) -> RefMut<'_, SourceLog> {
        RefMut::map(self.shared(), |shared| &mut shared.source.logs[0])
    }

    /// Writes a batch of one record to the source, for each of these keys.
    pub fn write(&mut self, writer: SourceWriter, keys: &[u8]) {
        for key in keys {
            self.source().write(writer, &[(FIRST_KEY + key, true)], self.world.now);
        }
    }

    pub fn end_transaction(&mut self, producer: ProducerId, marker: Marker) {
        self.source().end_transaction(producer, marker, self.world.now);
    }

    pub fn empty_source(&mut self) {
        self.source().delete_below(i64::MAX);
    }

    /// The group commits at the source.
    pub fn commit_at_source(&mut self, offset: i64) {
        self.shared().source.commit(0, offset);
    }

    /// Returns the index of the client.
    pub fn start_copier(&mut self) -> usize {
        let link = self.world.link();
        self.world.start_tasks(copier(link))
    }

    pub fn kill_client(&mut self, client: usize) {
        *self.world.tasks(client) = Tasks::new(self.world.link(), Vec::new());
    }

    pub fn stall(&mut self, client: usize) {
        self.world.tasks(client).stalled_until = Duration::MAX;
    }

    /// Lets a stalled client run for a [`WHILE`].
    pub fn resume(&mut self, client: usize) {
        self.world.tasks(client).stalled_until = Duration::ZERO;
        self.run_for(WHILE);
    }

    /// Waits until the mirror has the source's end, its log start, and the offset of its group.
    pub fn catch_up(&mut self) {
        self.run_until("the mirror has caught up", |script| script.world.has_caught_up());
    }

    /// Does what `migrate --once` does.
    pub fn copy_once(&mut self) {
        let copier = self.start_copier();
        self.catch_up();
        self.kill_client(copier);
    }

    /// Starts a copier, and stalls it when it sends such a request. Returns the copier, and the
    /// request that has not arrived.
    pub fn stall_at(&mut self, is_held: fn(&ClientRequest) -> bool) -> (usize, Vec<Envelope>) {
        let copier = self.start_copier();
        self.hold(move |it| {
            it.from.node == Node::Client(copier)
                && matches!(&it.message, Message::ClientRequest(_, request) if is_held(request))
        });
        let held = self.take_held();
        self.stall(copier);
        (copier, held)
    }

    /// Starts the transactional producer, which tries to enlist the mirror. Returns its producer
    /// id.
    pub fn begin_transaction(&mut self) -> ProducerId {
        let link = self.world.link();
        let writers = self.shared().source.writers.len();
        self.world.start_tasks(transactional_producer(link));
        self.world.migration().has_transaction = true;
        let shared = Rc::clone(&self.world.migration().shared);
        self.run_until("the producer has an id", |_| {
            shared.borrow().source.writers.len() > writers
        });
        let writer = shared.borrow().source.writers[writers];
        let SourceWriter::Transactional(id) = writer else {
            panic!("{writer:?} has no transactions")
        };
        id
    }

    /// Runs `promote` without `--force`. Returns false if it gives up.
    pub fn try_to_promote(&mut self) -> bool {
        let link = self.world.link();
        let end = self.world.now + PROMOTION_MAX;
        let client = self.world.start_tasks(promoter(link));
        while !self.shared().is_ready && self.world.now < end {
            self.run_for(WHILE / 8);
        }
        self.kill_client(client);
        let is_ready = self.shared().is_ready;
        if is_ready {
            self.request_promotion(false);
            self.run_for(WHILE);
        }
        is_ready
    }

    pub fn promote(&mut self) {
        assert!(self.try_to_promote(), "the promotion waits: {:?}", self.shared().blocker);
    }

    pub fn request_promotion(&mut self, is_forced: bool) {
        self.world.promote(is_forced).unwrap_or_else(|wrong| panic!("{wrong}"));
        assert!(!self.world.is_mirror(), "vacuous: the topic is still a mirror");
    }

    pub fn fail_over(&mut self) {
        self.request_promotion(true);
        self.run_for(WHILE);
    }

    /// Our producer writes a batch, which the leader must store soon.
    pub fn write_ours(&mut self) {
        self.produce();
        self.run_for(WHILE);
        let is_done =
            matches!(&self.world.clients[0].role, ClientRole::Producer(it) if it.is_done());
        assert!(is_done, "our producer is taken for that of the source: its batch is refused");
    }

    /// Lets only the calls of clients and of transactions reach or leave this machine, and waits
    /// until another machine leads.
    pub fn depose(&mut self, machine: usize) {
        self.hold(move |it| {
            [it.from.node, it.to.node].contains(&Node::Broker(machine))
                && !matches!(it.message, Message::ClientRequest(..) | Message::ClientResponse(..))
        });
        self.run_until("another broker leads", |script| {
            script.leader_of(script.topic_partition).is_some_and(|leader| leader != machine)
        });
    }

    /// Sends held requests to this machine instead.
    pub fn redirect(&mut self, held: impl IntoIterator<Item = Envelope>, machine: usize) {
        let to = self.world.address(Node::Broker(machine)).unwrap();
        self.deliver(held.into_iter().map(|it| Envelope { to, ..it }).collect());
    }
}
