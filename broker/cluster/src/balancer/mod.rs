//! The balancer: decides which replicas move, and which replicas lead.
//!
//! Pure: the inputs are images, usage reports and the time, the outputs are requests to the
//! controller. It keeps no plan, only timers, so a new controller just continues.
//! `membership/balancing.rs` is its driver.
//!
//! | rule | when | action | file | with `balance` |
//! |---|---|---|---|---|
//! | 0 | a move can end | finish it | `oversight` | always |
//! | | an own move has lost its target or its reason | cancel it | | |
//! | 1 | a partition has fewer replicas than its topic's factor | add a replica | `repairs` | `on`, `heal` |
//! | 2 | a replica has been down for `heal_after_ms` | move it, or rebuild it in place | | `on`, `heal` |
//! | 3 | a replica's broker is draining | move it | | always |
//! | 4 | another rack has two fewer replicas of a partition | move a replica | `spreading` | `on` |
//! | 5 | a disk is above 85 % | move replicas that fit elsewhere | `relief` | `on`; `heal` if it holds up writes |
//! | 6 | two brokers differ by two replicas, of one topic or in total | move the one that best evens out their bytes | `spreading` | `on` |
//! | 7 | a broker has been above the high mark of `fullness` for ten minutes | the same | | `on`, and `share_disks` |
//! | 8 | two brokers differ by two preferred leaders | reorder | `leaders` | `on` |
//! | 9 | the preferred leader is fit, but does not lead | elect it | `elections` | `on`, `heal` |
//!
//! Never decides whether a move is safe: the controller checks each request against its current
//! image, so a request may be lost, late or repeated.
//!
//! Invariants: a move of rules 4 to 8 improves the measure of its rule, and worsens none that comes
//! earlier in the order 4, 5, 7, 6, 8, so these moves end; they never touch a pinned partition;
//! equal inputs give equal requests.
//!
//! Evening out pauses while a broker is down, stopping or sick; relieving a disk does not. Healing
//! pauses in an outage, in which copies would only add load. A replica is rebuilt in place only
//! while `min.insync.replicas` other copies are in sync.
//!
//! An idle balancer looks at changed partitions after a second for each 1,000 partitions, and after
//! a minute at most. A change of a broker, a factor or a setting, a move, and a question about its
//! state end that wait.

mod blockers;
mod candidates;
mod capacity;
mod elections;
mod fullness;
mod layout;
mod leaders;
mod measurements;
mod oversight;
mod pace;
mod progress;
mod relief;
mod repairs;
mod report;
mod roster;
mod spreading;
mod state_machine;
mod tally;
#[cfg(test)]
mod tests;
mod urgency;

pub use pace::only_evens_out;
pub use report::{BalanceReport, BlockedMove, MoveProgress};
pub use state_machine::{Balancer, BalancerOptions};
