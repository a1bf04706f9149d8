//! The means on which a broker runs: clocks, supervised tasks, parallel and blocking work, the
//! pace of background work, the levels and limits of the log, the mechanism of [`metrics`], and
//! sockets ([`transport`]).
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns all access to the system time in a broker.

mod blocking;
mod clock;
mod clock_trust;
mod future_set;
mod governor;
mod guarded_clock;
mod load;
pub mod log_levels;
pub mod log_rate_limiter;
pub mod metrics;
mod operations;
mod outage;
mod parallel;
mod pauses;
mod private_folder;
mod process;
mod read_pool;
mod system;
mod tasks;
pub mod transport;

pub use blocking::{block_here, run_blocking, run_blocking_unboxed};
pub use clock::{Clock, ManualClock, Monotonic, SystemClock};
pub use clock_trust::{
    CLOCK_DIFFERENCE_MAX, ClockDistrust, PeerTime, PeerTimes, StoredClock, StoredStep, StoredStops,
};
pub use future_set::FutureSet;
pub use governor::{BackgroundWork, Governor, WorkSample, scale_by_time};
pub use guarded_clock::GuardedClock;
pub use load::LoadMeter;
pub use operations::{Operations, RunningOperation};
pub use outage::Outage;
pub use parallel::parallel_for_each;
pub use pauses::Pauses;
pub use private_folder::{Excluded, restrict_folder};
pub use process::{own_cpu, process_cpu};
pub use read_pool::ReadPool;
pub use system::{describe_system, raise_open_files_max, set_thread_niceness};
pub use tasks::{TaskFailure, Tasks};
