//! Drives a tiered partition step by step.

use std::time::Duration;

use thalweg_cluster::{ClusterCall, ControllerRequest, StoreClaim};
use thalweg_harness::assert_caught;
use thalweg_protocol::Offset;
use thalweg_safeguards::defects::Defect;
use thalweg_storage::Head;
use thalweg_tiering::SimStore;

use super::bucket::SimulatedBucket;
use super::objects::place_of;
use super::plan::{ENABLE, Setting, Timing};
use crate::client::ClientRole;
use crate::consumer::Consumer;
use crate::machine::broker_of;
use crate::messages::Message;
use crate::producer::{Producer, Workload};
use crate::script::{Script, WHILE};
use crate::setup::Setup;

/// Records leave the disks as soon as they may.
pub const TRIMMED: [Setting; 1] = [("local.retention.ms", "1")];

/// Records stay on the disks, and an unclean election may lose them.
pub const REPLICATED: [Setting; 2] = [("durability", "replicated"), ("flush.ms", "10")];

/// The guarantee that a head's objects exist.
pub const MISSING: &str = "needs an object that is missing or overwritten";

/// The guarantee that local retention follows the catalog.
pub const UNLISTED: &str = "which the newest catalog lacks";

/// Checks that the schedule passes, and that each defect breaks its guarantee in it or in the
/// recovery after it.
pub fn assert_catches(defects: &[(Defect, &str)], settings: &[Setting], schedule: fn(&mut Script)) {
    assert_caught(defects, |_| {
        let mut script = Script::tiered(Script::setup(), settings);
        schedule(&mut script);
        script.recover();
    });
}

impl Script {
    /// The partition of [`Script::new`] with tiering and these settings. The store has its first
    /// catalog.
    pub(super) fn tiered(setup: Setup, settings: &[Setting]) -> Self {
        let mut script = Self::new(setup.with_tiering());
        script.world.add_store(SimStore::new(0), Timing::OF_SCRIPTS);
        script.world.clients[0].role = script.producer(0);
        script.configure(&[&[(ENABLE, "true")], settings].concat());
        script.run_until("a catalog lists the head", |script| {
            script.claim().written.is_some() && script.image_head().is_some()
        });
        script.run_for(WHILE);
        script
    }

    /// A producer that writes only on request, and takes a new id if a leader does not know it.
    pub(super) fn producer(&self, id: i64) -> ClientRole {
        let workload = Workload { may_lose: true, ..self.world.topic.as_ref().unwrap().workload };
        let mut producer = Producer::new(self.topic_partition, id, workload);
        producer.until = Duration::ZERO;
        ClientRole::Producer(producer)
    }

    /// A new cluster with the same store, which it has not attached. Its checks know the records
    /// that are committed now.
    pub(super) fn second_cluster(&self) -> Self {
        let world = Self::cluster(Self::setup().with_tiering(), 5);
        let topic_partition = self.topic_partition;
        let mut second = Self { world, topic_partition };
        second.world.add_store(self.bucket().store, Timing::OF_SCRIPTS);
        second
            .world
            .invariants
            .inherit(topic_partition, self.world.invariants.committed(topic_partition));
        second.world.topic.clone_from(&self.world.topic);
        second
    }

    /// Attaches the store to a second cluster, and starts its clients.
    pub(super) fn attach(&mut self, take_over: bool) {
        self.world.attach(take_over).unwrap_or_else(|wrong| panic!("{wrong}"));
        assert!(self.image_head().is_some(), "the attached cluster lacks the head");
        self.world.partitions = vec![self.topic_partition];
        let roles =
            vec![self.producer(1), ClientRole::Consumer(Consumer::new(self.topic_partition, None))];
        self.world.start_clients(roles);
    }

    pub(super) fn configure(&mut self, settings: &[Setting]) {
        let has_changed = self.world.configure(settings).unwrap_or_else(|wrong| panic!("{wrong}"));
        assert!(has_changed, "vacuous: {settings:?} have changed nothing");
    }

    pub(super) fn bucket(&self) -> SimulatedBucket {
        self.world.tiering.as_ref().unwrap().bucket.clone()
    }

    pub(super) fn claim(&self) -> &StoreClaim {
        self.world.invariants.image().tiering().claim()
    }

    fn image_head(&self) -> Option<Head> {
        self.world.invariants.image().tiering().head(self.topic_partition)
    }

    pub(super) fn head(&self) -> Head {
        self.image_head().unwrap()
    }

    /// Waits until this offset of the head is the end of the committed records.
    pub(super) fn await_head(&mut self, what: &str, offset: fn(Head) -> Offset) {
        self.run_until(what, |script| {
            script.image_head().is_some_and(|it| place_of(offset(it)) == script.committed_end())
        });
    }

    /// Commits a batch, and waits until the head has its object.
    pub(super) fn upload(&mut self) {
        self.commit();
        self.await_head("all records are uploaded", |head| head.remote_end);
    }

    /// Commits a batch, and waits until a catalog lists its object.
    pub(super) fn save(&mut self) {
        self.commit();
        self.await_head("a catalog lists all records", |head| head.saved_end);
    }

    /// Waits until the replica on this machine has no record left, and then has the consumer read
    /// all records from the store.
    pub(super) fn read_from_store(&mut self, machine: usize) {
        self.run_until("the disk has no record", |script| {
            let replica = script.world.machines[machine].partition(script.topic_partition);
            replica.is_some_and(|it| place_of(it.reader().local_start()) == script.committed_end())
        });
        self.consumer().disconnected();
        self.consumer().seek(0);
        self.await_consumer();
    }

    pub(super) fn await_consumer(&mut self) {
        self.run_until("the consumer has read all records", |script| {
            place_of(script.consumer().offset) == script.committed_end()
        });
    }

    fn consumer(&mut self) -> &mut Consumer {
        let ClientRole::Consumer(consumer) = &mut self.world.clients[1].role else {
            unreachable!()
        };
        consumer
    }

    /// Asks the leader on this machine to delete the records below this offset.
    pub(super) fn delete_below(&mut self, machine: usize, end: usize) {
        let leader = self.replica(machine);
        let end = Offset::new(i64::try_from(end).unwrap());
        self.world.delete_tiered(machine, &leader, end);
    }

    /// Also holds these requests to the controller from now on.
    pub(super) fn hold_requests(&mut self, filter: fn(&ControllerRequest) -> bool) {
        self.hold(move |envelope| match &envelope.message {
            Message::Call(_, ClusterCall::Submit { request, .. }) => {
                filter(&ControllerRequest::decode(request.clone()).unwrap())
            }
            _ => false,
        });
    }

    pub(super) fn await_held_message(&mut self) {
        self.run_until("a message is held", |script| !script.world.network.held.is_empty());
    }

    pub(super) fn await_held_write(&mut self) {
        self.run_until("a write is held", |script| script.bucket().holds_write());
    }

    pub(super) fn await_leader(&mut self, machine: usize) {
        self.run_until("the elected replica leads", |script| {
            let epoch = script.entry().leader_epoch;
            script.world.machines[machine]
                .partition(script.topic_partition)
                .is_some_and(|it| it.leads_in(epoch))
        });
    }

    /// Long enough for a catalog, and a sweep from it.
    pub(super) fn await_sweep(&mut self) {
        self.run_for(3 * WHILE);
    }

    pub(super) fn elect_uncleanly(&mut self, machine: usize) {
        let partitions = vec![self.topic_partition];
        let leader = broker_of(machine);
        self.request(&ControllerRequest::Elect { partitions, leader, unclean: true });
        self.await_leader(machine);
    }
}
