//! Themes of histories. Each theme repeats one kind of event, to reach rare interleavings often.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use thalweg_broker::base::{ByteSize, Millis};
use thalweg_broker::config::BrokerConfig;

use crate::faults::Fault;
use crate::machine::DiskSpeed;

/// The faults that change the controller.
const CONTROLLERS: [Fault; 12] = [
    Fault::ReplacedController,
    Fault::ReplacedController,
    Fault::ReplacedController,
    Fault::BadNetwork,
    Fault::CleanStop,
    Fault::Isolation,
    Fault::Kill,
    Fault::Move,
    Fault::Partition,
    Fault::Pause,
    Fault::PowerLoss,
    Fault::SlowController,
];

/// The faults around a crash of all brokers. No other one destroys data: only one disk may fail.
const DAMAGED_DISKS: [Fault; 9] = [
    Fault::DamagedDisk,
    Fault::DamagedDisk,
    Fault::DamagedDisk,
    Fault::BadNetwork,
    Fault::CleanStop,
    Fault::Kill,
    Fault::Move,
    Fault::Partition,
    Fault::PowerLoss,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Theme {
    /// Up to five kinds of faults, chosen at random.
    Anything,
    /// Leaders change constantly, while messages and syncs of older epochs are still in flight.
    Elections,
    /// Brokers stop in every way and soon restart, often with unsynced records.
    Restarts,
    /// Replicas join the ISR while the controller is slow and other metadata changes.
    Joining,
    /// Nothing fails; producers write constantly.
    Load,
    /// Brokers are down for longer than a compacted topic keeps its tombstones.
    Absence,
    /// Records are deleted constantly, while disks fail and lose unsynced writes.
    Deletions,
    /// The replication factor and the durability of the topic change, while brokers stop and lose power.
    Alterations,
    /// The controller's disk is lost, and another broker takes over.
    Recoveries,
    /// Disks block writes while leaders change. Chosen only on demand, and with moves.
    BlockedDisks,
    /// All brokers crash while one disk loses synced records, also when the ISR has shrunk. Chosen only on demand, and with
    /// moves.
    DamagedDisks,
    /// Controllers change all the time, in the middle of elections and ISR changes. Chosen only for histories with a quorum.
    Controllers,
}

impl Theme {
    const RARE: [Self; 8] = [
        Self::Elections,
        Self::Restarts,
        Self::Joining,
        Self::Load,
        Self::Absence,
        Self::Deletions,
        Self::Alterations,
        Self::Recoveries,
    ];

    pub fn choose(rng: &mut Rng) -> Self {
        if rng.bool() { Self::Anything } else { rng.choice(Self::RARE).unwrap() }
    }

    /// Any theme, also those that other histories have only on demand, so that moves meet every fault.
    pub fn choose_for_moves(rng: &mut Rng) -> Self {
        match rng.u8(..8) {
            0 => Self::BlockedDisks,
            1 => Self::DamagedDisks,
            _ => Self::choose(rng),
        }
    }

    /// Any theme with faults, except that in which the topic may lose committed records: a loss may tear a transaction.
    pub fn choose_for_transactions(rng: &mut Rng) -> Self {
        match Self::choose(rng) {
            Self::Load => Self::Elections,
            Self::Alterations => Self::Absence,
            chosen => chosen,
        }
    }

    /// The theme that the environment variable `THEME` names, for all histories.
    pub fn from_environment() -> Option<Self> {
        let name = std::env::var("THEME").ok().filter(|name| !name.is_empty())?;
        let is_it = |theme: &Self| format!("{theme:?}").eq_ignore_ascii_case(&name);
        let others = [Self::BlockedDisks, Self::DamagedDisks, Self::Controllers];
        let found = Self::RARE.into_iter().chain(others).find(is_it);
        Some(found.unwrap_or_else(|| panic!("THEME={name} is not one of {:?}", Self::RARE)))
    }

    /// Whether a quorum can keep the metadata. The other themes lose the controller's disk, or block it.
    pub fn allows_quorum(self) -> bool {
        !matches!(self, Self::Recoveries | Self::BlockedDisks)
    }

    /// The faults to choose from; empty for any.
    pub fn faults(self) -> &'static [Fault] {
        match self {
            Self::Anything => &[],
            Self::Elections => {
                &[Fault::Move, Fault::Move, Fault::Move, Fault::BadNetwork, Fault::SlowDisk]
            }
            Self::Restarts => {
                &[Fault::Kill, Fault::PowerLoss, Fault::PowerLossInSync, Fault::CleanStop]
            }
            Self::Joining => {
                use Fault::{Alter, Deletion, Kill, Partition, PowerLoss, Rebuild, SlowController};
                &[Kill, PowerLoss, Deletion, Alter, Rebuild, Partition, SlowController]
            }
            Self::Load => &[Fault::ClockJump],
            Self::BlockedDisks => &[
                Fault::BlockedDisk,
                Fault::BlockedDisk,
                Fault::Move,
                Fault::Kill,
                Fault::PowerLoss,
            ],
            Self::DamagedDisks => &DAMAGED_DISKS,
            Self::Absence => &[Fault::Kill, Fault::PowerLoss, Fault::Move],
            Self::Alterations => {
                use Fault::{Alter, CleanStop, Kill, PowerLoss, PowerLossInSync};
                &[
                    Fault::Durability,
                    Fault::Durability,
                    Fault::ReplicationFactor,
                    Fault::ReplicationFactor,
                    Alter,
                    Kill,
                    CleanStop,
                    PowerLoss,
                    PowerLossInSync,
                ]
            }
            Self::Recoveries => {
                use Fault::{Kill, LostController, Move, Partition, PowerLoss, SlowDisk};
                &[LostController, LostController, Kill, Move, Partition, PowerLoss, SlowDisk]
            }
            Self::Controllers => &CONTROLLERS,
            Self::Deletions => {
                use Fault::{Deletion, FailedSync, FailedWrite, Move, PowerLoss, PowerLossInSync};
                &[
                    Deletion,
                    Deletion,
                    Deletion,
                    FailedSync,
                    FailedWrite,
                    Move,
                    PowerLoss,
                    PowerLossInSync,
                ]
            }
        }
    }

    /// Whether the topic acknowledges unsynced records at times.
    pub fn may_lose(self) -> bool {
        self == Self::Alterations
    }

    /// The number of faults, and the longest time between two of them.
    pub fn pace(self, rng: &mut Rng) -> (usize, Duration) {
        let (count, pause_ms) = match self {
            Self::Anything => (rng.usize(3..12), rng.choice([300, 2_000, 5_000]).unwrap()),
            Self::Elections => (rng.usize(20..60), rng.choice([50, 200]).unwrap()),
            Self::Restarts => (rng.usize(5..20), rng.choice([100, 500]).unwrap()),
            Self::Controllers => (rng.usize(5..15), rng.choice([500, 3_000]).unwrap()),
            Self::Joining | Self::Deletions | Self::Alterations => {
                (rng.usize(10..40), rng.choice([100, 500]).unwrap())
            }
            Self::Load => (1, 6_000),
            Self::DamagedDisks => (rng.usize(4..10), rng.choice([300, 3_000]).unwrap()),
            Self::Absence | Self::Recoveries => (rng.usize(2..8), 6_000),
            Self::BlockedDisks => (rng.usize(4..12), 3_000),
        };
        (count, Duration::from_millis(pause_ms))
    }

    /// The broker settings. Some themes shorten the allowed replica lag, so that replicas leave the ISR within a short
    /// history.
    pub fn config(self, has_journal: bool, rng: &mut Rng) -> Arc<BrokerConfig> {
        let lag_ms_max = match self {
            Self::Load => 400,
            Self::Absence | Self::Joining | Self::Alterations => 2_000,
            _ => rng.choice([10_000, 10_000, 2_000]).unwrap(),
        };
        let replica_lag_ms_max = Millis::new(lag_ms_max);
        let mut config = BrokerConfig { replica_lag_ms_max, ..BrokerConfig::default() };
        // Small, so that the journal's files are reused.
        config.storage.journal_bytes_max = ByteSize::kib(if has_journal { 128 } else { 0 });
        Arc::new(config)
    }

    /// Under load a sync takes longer than the pause between two batches of a producer.
    pub fn disk_speed(self) -> DiskSpeed {
        match self {
            Self::Load => {
                DiskSpeed { sync_us_min: 8_000, sync_us_max: 15_000, publish_delay_ms_max: 0 }
            }
            _ => DiskSpeed::NORMAL,
        }
    }

    /// The maximum network delay from the start on, if it differs from the normal one.
    pub fn delay_us_max(self, rng: &mut Rng) -> Option<u64> {
        match self {
            // Requests to the controller and their responses are in flight for a long time.
            Self::Joining => rng.bool().then_some(150_000),
            // By the time a follower's fetch arrives, the leader has appended more.
            Self::Load => rng.bool().then_some(25_000),
            _ => None,
        }
    }

    /// The maximum downtime of a broker.
    pub fn downtime_max(self, rng: &mut Rng) -> Duration {
        let short = self == Self::Restarts || self == Self::Joining;
        let long = if self == Self::Absence { 15_000 } else { 8_000 };
        Duration::from_millis(if short || rng.bool() { 300 } else { long })
    }
}
