//! Tests of the coordinator's pure core: random histories, single rules, and the stored records.
//!
//! `sim` connects the real [`thalweg_groups::Groups`] with clients that join, leave, pause longer
//! than their session, restart and commit late. The network delays, duplicates and loses messages,
//! topics grow and disappear, and the coordinator is reloaded from its records, sometimes without
//! the last ones. After every step, `checks` compares the guarantees with the actual behaviour of
//! the clients. One seed is one history; `SEED=7` repeats it, and `N=50` runs fifty from there.

use thalweg_harness::histories;

pub mod checks;
mod client;
mod costs;
mod defects;
mod described;
mod eviction;
mod former_topics;
mod lending;
mod limits;
mod network;
mod queues;
mod records;
pub mod rules;
pub mod sim;
mod starts;
mod trash;
mod viewers;
pub mod world;

#[test]
#[ignore = "slow: tries many cases"]
fn random_histories_keep_the_invariants() {
    histories::run_all(2_000, sim::run);
}
