//! Tests sessions and verdicts with tables, then with random histories against a model that knows
//! which brokers are alive.

mod health;
mod loss;

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_protocol::ClusterId;

use super::*;
use crate::controller::{RegisteredDirectory, Registration, Rules};
use crate::metadata::entry_id::{MetadataIndex, Term};
use crate::metadata::image::Endpoint;
use crate::metadata::record::METADATA_VERSION;
use crate::peers::{ClusterReply, HeartbeatReply};
use crate::replies::Replies;

const OPTIONS: LivenessOptions =
    LivenessOptions { session_max: Duration::from_secs(2), quarantine: Duration::from_secs(30) };

/// A cluster with broker 1 as the controller. Requests of `Liveness` are executed with `execute`.
struct World {
    image: Image,
    liveness: Liveness,
    now: Monotonic,
}

fn id(broker: i32) -> BrokerId {
    BrokerId::new(broker)
}

fn directory(broker: BrokerId) -> DirectoryId {
    DirectoryId::from_bytes([u8::try_from(broker.get()).unwrap(); 16])
}

fn heartbeat(broker: i32, incarnation: u64) -> Heartbeat {
    let offline = Vec::new();
    let troubled = Vec::new();
    let applied = MetadataIndex::ZERO;
    Heartbeat { broker: id(broker), incarnation, applied, offline, troubled }
}

impl World {
    /// A cluster of live brokers 1 to `brokers`, each with its id as incarnation.
    fn of(brokers: i32) -> Self {
        let now = Monotonic::from_ms(77);
        let liveness = Liveness::new(id(1), OPTIONS, now);
        let mut world = Self { image: Image::default(), liveness, now };
        for broker in 1..=brokers {
            world.start(broker, u64::try_from(broker).unwrap());
        }
        assert_eq!(world.tick(0), []);
        world
    }

    /// Registers a start and unfences it.
    fn start(&mut self, broker: i32, incarnation: u64) {
        let broker = id(broker);
        let endpoint = Endpoint { listener: String::new(), host: "host".to_owned(), port: 1 };
        let registration = Registration {
            cluster: ClusterId::from_bytes([7; 16]),
            broker,
            incarnation,
            endpoints: vec![endpoint],
            rack: None,
            release: String::new(),
            metadata_version_max: METADATA_VERSION,
            directories: vec![RegisteredDirectory::new(directory(broker))],
        };
        self.execute(&ControllerRequest::Register { registration });
        let broker_epoch = self.image.broker(broker).unwrap().epoch;
        let replicas = Vec::new();
        let fence =
            ControllerRequest::ChangeFence { broker, broker_epoch, fenced: false, replicas };
        self.execute(&fence);
    }

    fn execute(&mut self, request: &ControllerRequest) {
        let mut random = || 1;
        let (records, _) = request.plan(&self.image, &Rules::default(), &mut random).unwrap();
        let index = self.image.index().next();
        self.image = self.image.with_entry(index, Term::FIRST, &records).unwrap();
    }

    fn beat(&mut self, broker: i32, incarnation: u64) -> HeartbeatReply {
        let heartbeat = heartbeat(broker, incarnation);
        self.liveness.heartbeat(&self.image, &heartbeat);
        let replies = Replies { broker: id(1), image: Arc::new(self.image.clone()) };
        match replies.heartbeat(&heartbeat, true) {
            ClusterReply::Heartbeat(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    fn judge(&mut self, broker: i32, incarnation: u64, found: &[Probed]) -> ProbeOutcome {
        self.liveness.judge(&self.image, id(broker), incarnation, found)
    }

    /// Advances the time by `ms` milliseconds and returns the requests that are due.
    fn tick(&mut self, ms: u64) -> Vec<ControllerRequest> {
        self.now = self.now.plus(Duration::from_millis(ms));
        self.liveness.tick(&self.image, self.now)
    }

    fn fence(&self, broker: i32) -> ControllerRequest {
        let broker = id(broker);
        let replicas = Vec::new();
        let broker_epoch = self.image.broker(broker).unwrap().epoch;
        ControllerRequest::ChangeFence { broker, broker_epoch, fenced: true, replicas }
    }
}

#[test]
fn silent_broker_is_fenced_after_its_session() {
    let mut world = World::of(3);
    for _ in 0..7 {
        assert_eq!(world.tick(250), []);
        world.beat(3, 3);
    }
    assert_eq!(world.tick(250), [world.fence(2)]);
    assert_eq!(world.tick(250), [], "the request is pending");
    world.execute(&world.fence(2));
    assert!(world.beat(2, 2).fenced, "it is repeated");
    for _ in 0..7 {
        world.beat(3, 3);
        assert_eq!(world.tick(250), []);
    }
}

#[test]
fn lost_request_is_repeated() {
    let mut world = World::of(2);
    let due: Vec<usize> = (0..16).map(|_| world.tick(250).len()).collect();
    assert_eq!(due, [0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1]);
}

#[test]
fn paused_controller_expires_no_session() {
    let mut world = World::of(2);
    assert_eq!(world.tick(60_000), [], "the heartbeats of a minute are still in the sockets");
    world.beat(2, 2);
    assert_eq!(world.tick(1_000), []);
    assert_eq!(world.tick(1_000), []);
    assert_eq!(world.tick(1_000), []);
    assert_eq!(world.tick(1_000), [world.fence(2)]);
}

#[test]
fn probes_decide_about_one_start() {
    use Probed::{Incarnation, Refused, Silent};
    let rows: [(&[Probed], ProbeOutcome); 9] = [
        (&[Refused], ProbeOutcome::Dead),
        (&[Refused, Refused], ProbeOutcome::Dead),
        (&[Incarnation(9)], ProbeOutcome::Dead),
        (&[Refused, Incarnation(9)], ProbeOutcome::Dead),
        (&[Refused, Incarnation(2)], ProbeOutcome::Alive),
        (&[Silent, Incarnation(2)], ProbeOutcome::Alive),
        (&[Refused, Silent], ProbeOutcome::Unknown),
        (&[Incarnation(9), Silent], ProbeOutcome::Unknown),
        (&[], ProbeOutcome::Unknown),
    ];
    for (found, expected) in rows {
        let mut world = World::of(2);
        assert_eq!(world.judge(2, 2, found), expected, "{found:?}");
        let due = if expected == ProbeOutcome::Dead { vec![world.fence(2)] } else { vec![] };
        assert_eq!(world.tick(0), due, "{found:?}");
    }
}

/// Otherwise its partitions had no leader for another two seconds.
#[test]
fn broker_that_died_without_a_controller_is_fenced_at_once() {
    let mut world = World::of(3);
    world.liveness = Liveness::new(id(1), OPTIONS, world.now);
    assert_eq!(world.judge(2, 2, &[Probed::Refused]), ProbeOutcome::Dead);
    assert_eq!(world.tick(0), [world.fence(2)]);
}

#[test]
fn old_verdict_spares_a_restarted_broker() {
    let mut world = World::of(2);
    world.start(2, 22);
    assert_eq!(world.tick(0), []);
    assert_eq!(world.judge(2, 2, &[Probed::Refused]), ProbeOutcome::Dead);
    assert_eq!(world.tick(0), [], "the probed start is no longer registered");
    let reply = world.beat(2, 2);
    assert!(!reply.registered && reply.fenced);
    assert!(world.beat(2, 22).registered);
}

#[test]
fn silent_probe_after_session_means_dead() {
    let mut world = World::of(2);
    for _ in 0..8 {
        assert_eq!(world.judge(2, 2, &[Probed::Silent]), ProbeOutcome::Unknown);
        world.tick(250);
    }
    assert_eq!(world.judge(2, 2, &[Probed::Silent]), ProbeOutcome::Dead);
}

#[test]
fn failing_directory_is_reported_once() {
    let mut world = World::of(2);
    let report = |world: &World, offline: &[DirectoryId], troubled: &[DirectoryId]| {
        let broker_epoch = world.image.broker(id(2)).unwrap().epoch;
        let offline = offline.to_vec();
        let troubled = troubled.to_vec();
        ControllerRequest::ReportDirectories { broker: id(2), broker_epoch, offline, troubled }
    };
    let full = Heartbeat { troubled: vec![directory(id(2))], ..heartbeat(2, 2) };
    world.liveness.heartbeat(&world.image, &full);
    let expected = report(&world, &[], &[directory(id(2))]);
    assert_eq!(world.tick(0), std::slice::from_ref(&expected));
    world.execute(&expected);
    world.liveness.heartbeat(&world.image, &full);
    assert_eq!(world.tick(1_500), []);
    world.beat(2, 2);
    assert_eq!(world.tick(0), [report(&world, &[], &[])]);
}

/// Random pauses of the controller, crashes, restarts and lost heartbeats.
#[test]
fn only_dead_brokers_are_fenced() {
    let mut fenced = 0;
    for seed in 0..300 {
        fenced += random_history(&mut fastrand::Rng::with_seed(seed));
    }
    assert!(fenced > 300, "only {fenced} brokers died in all histories");
}

fn random_history(random: &mut fastrand::Rng) -> usize {
    let mut world = World::of(4);
    let mut running: BTreeMap<i32, u64> = (2..=4).zip(2..).collect();
    // The number of checks since each broker died.
    let mut dead: BTreeMap<i32, u32> = BTreeMap::new();
    let mut fenced = 0;
    for step in 100..400 {
        for (broker, incarnation) in &running {
            // One of three heartbeats is lost, but never so many that a session ends.
            if random.u8(..3) > 0 || step % 3 == 0 {
                assert!(world.beat(*broker, *incarnation).registered);
            }
        }
        let pause = if random.u8(..20) == 0 { random.u64(250..100_000) } else { 250 };
        for request in world.tick(pause) {
            if let ControllerRequest::ChangeFence { broker, .. } = &request {
                assert!(dead.contains_key(&broker.get()), "step {step}: {broker} is alive");
                fenced += 1;
            }
            world.execute(&request);
        }
        for (broker, looks) in &mut dead {
            *looks += 1;
            assert!(*looks <= 8 || world.image.broker(id(*broker)).unwrap().fenced, "{broker}");
        }
        let broker = random.i32(2..=4);
        match random.u8(..40) {
            0 if running.remove(&broker).is_some() => drop(dead.insert(broker, 0)),
            1 if dead.remove(&broker).is_some() => {
                running.insert(broker, step);
                world.start(broker, step);
            }
            _ => {}
        }
    }
    fenced
}
