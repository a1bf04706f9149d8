//! Opening a log. The table in `decision.rs` decides what a restart keeps; the other files carry it
//! out.

mod ages;
mod checkpointed_state;
mod decision;
mod entry_point;
mod epochs;
mod inventory;
mod open;
mod opening;
mod outcome;
mod recover;
mod start;
mod tail;

pub use checkpointed_state::CheckpointedState;
pub use opening::WantedLog;
pub use recover::RecoveryReport;
