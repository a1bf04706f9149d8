//! Makes a broker fail for a while, and repairs it.

use std::time::Duration;

use fastrand::Rng;
use thalweg_client::admin::LeaderChoice;
use thalweg_client::{Admin, Client};
use thalweg_harness::{DEADLINE, say, until, until_async};
use thalweg_launcher::proxy::{Direction, Peer};
use thalweg_test::history::{Journal, TopicPartition};
use tokio::time::{interval, sleep, timeout};

use super::bits::{Among, Flip};
use super::disks::{Disks, Frozen};
use super::guest::Guest;
use super::readers::read_at;
use super::writers::go_on_in_time;
use super::{PARTITIONS, TOPICS};
use crate::cluster::brokers::{BROKERS, Cluster, id, in_sync, place};
use crate::load::Load;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChaosFault {
    /// SIGKILL.
    Killed,
    /// SIGSTOP.
    Paused,
    /// Data between the broker and the others arrives on one side only. Clients reach all of them.
    OneWay,
    /// No data arrives from or at the other brokers. Half of the time, clients cannot reach the
    /// broker either.
    Isolated,
    /// Other brokers cannot connect to the broker, and half of the time neither can clients. Its
    /// own connections work.
    BlockedPort,
    FullDisk,
    /// Syncs do not return.
    HangingSyncs,
    /// Writes do not return.
    FrozenDisk,
    /// Each sync takes up to a second.
    SlowDisk,
    /// The broker is killed, and a bit of any committed batch is wrong when it returns.
    FlippedBit,
    /// All brokers are killed at the same moment.
    CrashOfAll,
    /// The same, and on this broker a bit of a batch that was just committed is wrong.
    CrashWithBit,
    /// All brokers are stopped and started, one after the other, beginning with this one.
    RollingRestart,
    /// SIGKILL, while the replicas of any broker move to a fourth broker. They move back
    /// afterwards.
    KilledInMoves,
    /// The broker is drained to a fourth broker, which is drained and removed afterwards.
    Drained,
}

impl ChaosFault {
    const ALL: [Self; 15] = [
        Self::Killed,
        Self::Paused,
        Self::OneWay,
        Self::Isolated,
        Self::BlockedPort,
        Self::FullDisk,
        Self::HangingSyncs,
        Self::FrozenDisk,
        Self::SlowDisk,
        Self::FlippedBit,
        Self::CrashOfAll,
        Self::CrashWithBit,
        Self::RollingRestart,
        Self::KilledInMoves,
        Self::Drained,
    ];
}

/// The next fault.
#[derive(Clone, Copy, Debug)]
pub struct PlannedFault {
    pub fault: ChaosFault,
    pub target: FaultTarget,
    /// Whether a fault of a single broker lasts until all partitions are written to in spite of it.
    pub must_be_overcome: bool,
}

/// The broker that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultTarget {
    /// The controller, with a batch in flight.
    Controller,
    /// The leader of a partition, with a batch in flight.
    Leader,
    /// Any broker, even if replicas are still out of sync after the fault before.
    Any,
}

/// The broker that a fault has hit.
#[derive(Clone, Copy, Debug)]
pub struct Hit {
    place: usize,
    pub is_controller: bool,
    /// Whether it led a partition with a batch in flight.
    pub in_flight: bool,
}

/// The range from which the length of a fault is chosen, in milliseconds. Some end before the
/// session of the broker does.
const LENGTH_MS: std::ops::Range<u64> = 300..3_500;

/// How long to wait for a batch in flight. If a broker has lost its leaderships, another one is
/// chosen.
const IN_FLIGHT_WAIT: Duration = Duration::from_secs(10);

/// The range from which the time of a sync on a slow disk is chosen, in milliseconds.
const SLOW_SYNC_MS: std::ops::Range<i64> = 300..1_000;

/// The length of a slow disk that must be overcome. Writes go on anyway, and the controller reacts
/// only after seconds.
const SLOW_DISK_LENGTH: Duration = Duration::from_secs(7);

/// The interval between two questions to the brokers.
const ASK_EVERY: Duration = Duration::from_millis(100);

/// A fault under way: the things that its repair needs.
#[derive(Default)]
struct Injected {
    frozen: Option<Frozen>,
    flip: Option<Flip>,
    guest: Option<Guest>,
    /// The number of syncs that the shim had failed or delayed before.
    faulty_syncs: i64,
}

pub struct Chaos<'a> {
    cluster: &'a mut Cluster,
    disks: Option<&'a Disks>,
    writers: &'a Load,
    journal: &'a Journal,
    client: Client,
    admin: Admin,
    /// The number of replicas that have moved to a guest, and back.
    pub moved: u64,
}

impl<'a> Chaos<'a> {
    pub fn new(
        cluster: &'a mut Cluster,
        disks: Option<&'a Disks>,
        writers: &'a Load,
        journal: &'a Journal,
    ) -> Self {
        let client = cluster.client();
        Self { cluster, disks, writers, journal, admin: client.admin(), client, moved: 0 }
    }

    /// The faults that this machine allows. `FAULT` selects those whose names contain it.
    pub fn faults(&self) -> Vec<ChaosFault> {
        let selected = std::env::var("FAULT").unwrap_or_default();
        let needs_disks =
            |fault: &ChaosFault| matches!(fault, ChaosFault::FullDisk | ChaosFault::FrozenDisk);
        let possible =
            ChaosFault::ALL.into_iter().filter(|it| self.disks.is_some() || !needs_disks(it));
        let faults: Vec<_> = possible.filter(|it| format!("{it:?}").contains(&selected)).collect();
        assert!(!faults.is_empty(), "FAULT={selected} selects none of {:?}", ChaosFault::ALL);
        faults
    }

    /// Makes a broker fail, repairs it, and waits until every partition is written to again. Also
    /// returns the longest time without writes while two brokers were healthy.
    pub async fn fail(&mut self, plan: PlannedFault, random: &mut Rng) -> (Hit, Duration) {
        let PlannedFault { fault, target, .. } = plan;
        // The promises hold for one damaged disk, with the other two replicas in sync.
        if matches!(fault, ChaosFault::FlippedBit | ChaosFault::CrashWithBit) {
            self.until_healthy(None).await;
        }
        let hit = self.aim(target, random).await;
        let victim = hit.place;
        let began_at = self.journal.now();
        let role = if hit.is_controller { ", the controller" } else { "" };
        let situation = format!("{:<14}  broker {}{role}", format!("{fault:?}"), id(victim));
        let hits_all = matches!(fault, ChaosFault::CrashOfAll | ChaosFault::CrashWithBit);
        let is_measured = plan.must_be_overcome && !hits_all;
        let length = match fault {
            ChaosFault::RollingRestart | ChaosFault::Drained => Duration::ZERO,
            ChaosFault::SlowDisk if is_measured => SLOW_DISK_LENGTH,
            _ => Duration::from_millis(random.u64(LENGTH_MS)),
        };
        self.writers.progress.forget_gaps();
        let injected = self.inject(fault, victim, random).await;
        // Clients that still reach the broker can go on, or their acknowledgements arrive after the
        // fault.
        if random.bool() || is_measured {
            self.cluster.release_acknowledgements();
        }
        sleep(length).await;
        if is_measured {
            go_on_in_time(self.writers, &format!("{situation}, while it lasts")).await;
        }
        let flip = self.repair(fault, victim, injected).await;
        self.cluster.release_acknowledgements();
        let lasted = self.journal.now().saturating_sub(began_at);
        if !is_measured {
            self.writers.progress.forget_gaps();
        }
        let mut gap = go_on_in_time(self.writers, &format!("{situation}, after the repair")).await;
        if let Some(flip) = flip {
            self.until_repaired(&flip, victim).await;
            gap = go_on_in_time(self.writers, &format!("{situation}, while the bit is repaired"))
                .await;
        }
        let since = if is_measured { "" } else { " after that" };
        say(&format!(
            "{:4} s  {situation}, {lasted:.1?}; no writes for {gap:.1?}{since}",
            began_at.as_secs()
        ));
        (hit, gap)
    }

    async fn inject(&mut self, fault: ChaosFault, victim: usize, random: &mut Rng) -> Injected {
        let faulty_syncs = self.cluster.shim(victim).faulty_syncs();
        let mut injected = Injected { faulty_syncs, ..Injected::default() };
        match fault {
            ChaosFault::Killed => self.cluster.kill(victim),
            ChaosFault::Paused => self.cluster.pause(victim),
            ChaosFault::OneWay | ChaosFault::Isolated => {
                self.cluster.block(&blocked(fault, victim, random));
            }
            ChaosFault::BlockedPort => {
                let callers =
                    (0..BROKERS).map(Peer::Broker).chain(random.bool().then_some(Peer::Client));
                self.cluster.block_port(victim, &callers.collect::<Vec<_>>());
            }
            ChaosFault::FullDisk => self.fill_disk(victim).await,
            ChaosFault::HangingSyncs => self.cluster.shim(victim).hold_syncs(),
            ChaosFault::FrozenDisk => injected.frozen = Some(self.disks().freeze(victim)),
            ChaosFault::SlowDisk => self.cluster.shim(victim).delay_syncs(random.i64(SLOW_SYNC_MS)),
            ChaosFault::FlippedBit | ChaosFault::CrashWithBit => {
                injected.flip = Some(self.flip_bit(fault, victim, random).await);
            }
            ChaosFault::CrashOfAll => self.cluster.kill_all(),
            ChaosFault::RollingRestart => self.restart_all(victim).await,
            ChaosFault::KilledInMoves => {
                let guest = injected.guest.insert(Guest::join(self.cluster).await);
                guest.take_replicas_of(random.usize(..BROKERS)).await;
                self.cluster.kill(victim);
            }
            ChaosFault::Drained => {
                self.cluster.release_acknowledgements();
                injected.guest.insert(Guest::join(self.cluster).await).drain(id(victim)).await;
            }
        }
        injected
    }

    /// Ends the fault. Returns the flipped bit, which the brokers have to repair.
    async fn repair(
        &mut self,
        fault: ChaosFault,
        victim: usize,
        injected: Injected,
    ) -> Option<Flip> {
        match fault {
            ChaosFault::Killed | ChaosFault::FlippedBit => self.cluster.start_one(victim),
            ChaosFault::Paused => self.cluster.resume(victim),
            ChaosFault::OneWay | ChaosFault::Isolated | ChaosFault::BlockedPort => {
                self.cluster.block(&[]);
            }
            ChaosFault::FullDisk => self.disks().free(victim),
            ChaosFault::HangingSyncs | ChaosFault::SlowDisk => {
                let shim = self.cluster.shim(victim);
                let has_fired = || (shim.faulty_syncs() > injected.faulty_syncs).then_some(());
                until("the broker syncs", has_fired).await;
                shim.release_syncs();
            }
            ChaosFault::FrozenDisk => drop(injected.frozen),
            ChaosFault::CrashOfAll | ChaosFault::CrashWithBit => {
                // The victim starts first, so that it has the best chance to lead.
                let order: Vec<_> = (0..BROKERS).map(|next| (victim + next) % BROKERS).collect();
                self.cluster.start_together(&order);
            }
            ChaosFault::RollingRestart => {}
            ChaosFault::KilledInMoves | ChaosFault::Drained => {
                self.cluster.release_acknowledgements();
                let guest = injected.guest.unwrap();
                if fault == ChaosFault::KilledInMoves {
                    self.cluster.start_one(victim);
                    guest.finish_moves().await;
                }
                self.moved += guest.count_replicas().await;
                if fault == ChaosFault::Drained {
                    guest.cancel_drain(id(victim)).await;
                }
                guest.leave().await;
            }
        }
        injected.flip
    }

    /// Kills the victim or all brokers, and flips a bit on the victim's disk.
    async fn flip_bit(&mut self, fault: ChaosFault, victim: usize, random: &mut Rng) -> Flip {
        let is_crash_of_all = fault == ChaosFault::CrashWithBit;
        // Only `synced` topics promise to survive both faults together.
        let topic = TOPICS[if is_crash_of_all { 0 } else { random.usize(..TOPICS.len()) }];
        let mut partitions = in_sync(&self.admin, topic).await.partitions;
        random.shuffle(&mut partitions);
        let chosen = partitions.iter().max_by_key(|it| it.leader == id(victim)).unwrap();
        let partition = TopicPartition { topic, partition: chosen.partition.get() };
        let among = if is_crash_of_all { Among::Newest } else { Among::All };
        if is_crash_of_all {
            self.cluster.kill_all();
        } else {
            self.cluster.kill(victim);
        }
        let batches = (among, chosen.high_watermark.get());
        let flip = Flip::make(self.cluster.data(victim), partition, batches, random);
        let flip = flip.unwrap_or_else(|| panic!("no committed batch to damage: {chosen:?}"));
        say(&format!(
            "        flipped a bit in byte {} of the batch at {} of {partition:?}",
            flip.byte, flip.offset
        ));
        flip
    }

    /// Has the damaged batch read from the victim until the victim has the original again.
    async fn until_repaired(&self, flip: &Flip, victim: usize) {
        let TopicPartition { topic, partition } = flip.partition;
        let repairing = async {
            let mut ticks = interval(ASK_EVERY);
            while !flip.is_repaired() {
                ticks.tick().await;
                // This fails while the victim is not in sync.
                drop(
                    self.admin
                        .elect_leader(topic, partition, LeaderChoice::Broker(id(victim)))
                        .await,
                );
                read_at(&self.client, self.journal, flip.partition, flip.offset).await;
                self.journal.check_problems();
            }
        };
        timeout(DEADLINE, repairing).await.expect("the flipped bit is not repaired");
    }

    /// Waits until `cluster check` passes, for the stop of this broker or for the whole cluster.
    pub async fn until_healthy(&self, stop: Option<usize>) {
        let mut ticks = interval(ASK_EVERY);
        let mut last = None;
        let checking = async {
            loop {
                ticks.tick().await;
                let checked = self.admin.check_cluster(stop.map(id)).await;
                if last.insert(checked).as_ref().is_ok_and(|it| it.problems.is_empty()) {
                    return;
                }
            }
        };
        let passed = timeout(DEADLINE, checking).await;
        assert!(passed.is_ok(), "the check of the cluster does not pass: {last:?}");
    }

    /// Chooses a broker. Holds back its acknowledgements, and waits until there is one.
    async fn aim(&self, target: FaultTarget, random: &mut Rng) -> Hit {
        let choosing = async {
            if target == FaultTarget::Any {
                return random.usize(..BROKERS);
            }
            loop {
                let victims = [self.choose(target, random).await];
                let held = self.cluster.hold_acknowledgements(&victims);
                let is_held = timeout(IN_FLIGHT_WAIT, held).await.is_ok();
                // The voters may have elected another controller meanwhile.
                let is_meant = target != FaultTarget::Controller
                    || victims[0] == controller(&self.admin).await;
                if is_held && is_meant {
                    return victims[0];
                }
                self.cluster.release_acknowledgements();
            }
        };
        let place = timeout(DEADLINE, choosing).await;
        let place = place.unwrap_or_else(|_| panic!("no {target:?} has a batch in flight"));
        // Checked above; another broker might answer with older metadata.
        let is_controller =
            target == FaultTarget::Controller || place == controller(&self.admin).await;
        Hit { place, is_controller, in_flight: target != FaultTarget::Any }
    }

    async fn choose(&self, target: FaultTarget, random: &mut Rng) -> usize {
        self.until_healthy(None).await;
        let mut leaders = Vec::new();
        for topic in TOPICS {
            let partitions = in_sync(&self.admin, topic).await.partitions;
            leaders.extend(partitions.iter().map(|it| place(it.leader)));
        }
        let controller = controller(&self.admin).await;
        if target == FaultTarget::Leader {
            return leaders[random.usize(..leaders.len())];
        }
        if !leaders.contains(&controller) {
            let topic = TOPICS[random.usize(..TOPICS.len())];
            let partition = random.i32(0..PARTITIONS);
            let choice = LeaderChoice::Broker(id(controller));
            // If it fails, no batch will be in flight there, and the next attempt follows.
            drop(self.admin.elect_leader(topic, partition, choice).await);
        }
        controller
    }

    fn disks(&self) -> &'a Disks {
        self.disks.expect("this fault needs disks of its own")
    }

    /// Fills the disk, and waits until the broker has noticed.
    async fn fill_disk(&self, victim: usize) {
        self.disks().fill(victim);
        until_async("the broker's disk is full", async || {
            let brokers = self.admin.describe_brokers().await.ok()?;
            let broker = brokers.iter().find(|it| it.id == id(victim))?;
            broker.directories.iter().any(|it| it.state == "read-only").then_some(())
        })
        .await;
    }

    /// Restarts all brokers, each as soon as `cluster check` allows it.
    async fn restart_all(&mut self, first: usize) {
        for place in (0..BROKERS).map(|next| (first + next) % BROKERS) {
            self.until_healthy(Some(place)).await;
            self.cluster.stop_one(place);
            self.cluster.start_one(place);
            self.cluster.release_acknowledgements();
        }
    }
}

/// The active controller, as the brokers name it.
async fn controller(admin: &Admin) -> usize {
    until_async("a broker names a controller", async || {
        let controller = admin.describe_cluster().await.ok()?.controller;
        (controller.get() > 0).then(|| place(controller))
    })
    .await
}

/// The directions that a partition of the network blocks.
fn blocked(fault: ChaosFault, victim: usize, random: &mut Rng) -> Vec<Direction> {
    let victim = Peer::Broker(victim);
    let others = (0..BROKERS).map(Peer::Broker).filter(|other| *other != victim);
    let (from, to): (Vec<_>, Vec<_>) = others
        .chain((fault == ChaosFault::Isolated && random.bool()).then_some(Peer::Client))
        .map(|other| ((victim, other), (other, victim)))
        .unzip();
    match fault {
        ChaosFault::OneWay if random.bool() => from,
        ChaosFault::OneWay => to,
        _ => [from, to].concat(),
    }
}
