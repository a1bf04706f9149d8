//! Watches a cluster for `thalweg top` and the console: samples, the figures of one moment, and their course over time.
//!
//! Only `poll` sends requests. All other parts are pure: they get samples and the time as arguments. Never changes anything in
//! the cluster.

mod figures;
mod history;
pub mod poll;
mod rate;
mod sample;
mod state;
mod timeline;
pub mod unknown;

pub use figures::{Broker, Figures, Followed, Group, Member, Partition, Topic};
pub use rate::{Rate, short};
pub use sample::{RoundResult, Sample};
pub use state::Monitor;
pub use timeline::{Metric, Series, Timeline, Unit};
