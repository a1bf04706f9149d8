//! The choices of a seed for a history with tiered topics.

use std::time::Duration;

use fastrand::Rng;
use thalweg_service::tiering::{SweepOptions, ThinningThread, UploadOptions};
use thalweg_storage::object::ObjectLimits;
use thalweg_tiering::Objects;

pub const ENABLE: &str = "remote.storage.enable";
pub const STOP_UPLOADS: &str = "remote.log.copy.disable";

/// The name and the value of a topic's setting.
pub type Setting = (&'static str, &'static str);

/// The settings of all brokers.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    pub uploads: UploadOptions,
    pub sweep_delay: Duration,
    pub sweeps: SweepOptions,
    /// The longest time for one step of a planner. Most steps take a few milliseconds.
    pub step_ms_max: u64,
}

impl Timing {
    pub const OF_SCRIPTS: Self = Self {
        uploads: UploadOptions {
            delay: Duration::ZERO,
            interval: Duration::from_millis(200),
            memory_bytes_max: 1 << 20,
            builds_max: 2,
            limits: ObjectLimits { bytes_max: 1_000, block_bytes: 300, indexes_keys: true },
        },
        sweep_delay: Duration::from_millis(600),
        sweeps: SweepOptions {
            hold: Duration::from_secs(10),
            listing_period: 2,
            thread: ThinningThread::Current,
        },
        step_ms_max: 1,
    };

    pub fn new(rng: &mut Rng) -> Self {
        let mut time = |choices: [u64; 3]| Duration::from_millis(rng.choice(choices).unwrap());
        let delay = time([0, 200, 600]);
        let interval = time([150, 300, 700]);
        let sweep_delay = time([100, 700, 2_000]);
        let limits = ObjectLimits {
            bytes_max: rng.choice([500, 2_000, 8_000]).unwrap(),
            block_bytes: rng.choice([300, 1_000]).unwrap(),
            indexes_keys: rng.bool(),
        };
        let memory_bytes_max = rng.choice([2 * limits.bytes_max, 1 << 20]).unwrap();
        Self {
            uploads: UploadOptions { delay, interval, memory_bytes_max, builds_max: 2, limits },
            sweep_delay,
            sweeps: SweepOptions {
                hold: 2 * sweep_delay,
                listing_period: 3,
                thread: ThinningThread::Current,
            },
            step_ms_max: rng.choice([100, 2_000]).unwrap(),
        }
    }
}

/// The part of one broker in tiered storage.
#[derive(Clone, Debug)]
pub struct StoreAccess {
    pub timing: Timing,
    /// `None` without `tiering.url`.
    pub objects: Option<Objects>,
}

/// The settings of a tiered topic. Without `may_expire`, retention removes no record from the
/// store.
pub fn choose_settings(may_expire: bool, rng: &mut Rng) -> Vec<Setting> {
    let local = [
        ("local.retention.ms", "1"),
        ("local.retention.ms", "700"),
        ("local.retention.bytes", "500"),
    ];
    let mut settings = vec![(ENABLE, "true"), rng.choice(local).unwrap()];
    if rng.u8(..4) > 0 {
        // Only synced records are uploaded.
        settings.push(("flush.ms", "300"));
    }
    if may_expire && rng.u8(..3) == 0 {
        settings.extend(rng.choice([("retention.ms", "4000"), ("retention.bytes", "3000")]));
    }
    settings
}
