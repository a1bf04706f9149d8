//! Histories with tiered topics: leaders upload and trim their logs, and the controller writes
//! catalogs and sweeps the store.
//!
//! The seed chooses timers of less than a second, and objects of a few batches (`plan`). Besides
//! the faults of any theme, the store fails (`bucket`), brokers lack it, and an operator switches
//! tiering off, deletes records and topics, and elects replicas that are behind (`operations`).
//! Besides the invariants of all histories, these hold:
//!
//! | invariant | checked by |
//! |---|---|
//! | The newest catalog, and each image that knows it, has unchanged objects from the log start to the remote end. | `objects` |
//! | An object has only committed records, and shows the true outcome of each transaction. | `objects` |
//! | A replica deletes only records that the newest catalog lists, or that are below a committed log start. | `checks` |
//! | A log start rises only by retention or on request. Neither it nor the remote end falls. | `checks` |
//! | A leader has the records of the store, uses none of its offsets again, and has no earlier epoch than its objects. | `checks` |
//! | The cluster knows the newest catalog unless it has lost metadata. Then no replica leads until the store is attached. | `checks` |
//! | After the last fault, the newest catalog lists all records, and the store has only what the sweep must keep. | `scenario` |
//!
//! `scripted` has fixed schedules for the faults that other brokers have had, and `defects` those
//! for the other planted defects. `ways_back` has drills, take-overs, and stores that lose objects
//! or return to an older copy. `erasure` has deleted and erased records.

mod bucket;
mod checks;
mod defects;
mod erasure;
mod objects;
mod operations;
mod plan;
mod scenario;
mod script;
mod scripted;
mod ways_back;

pub use operations::TierOperation;
pub use plan::{StoreAccess, Timing, choose_settings};
pub use scenario::{PASSING_TOPIC, TieringScenario};
