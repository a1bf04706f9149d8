//! The journal of a log directory: one sync for the small unsynced tails of many logs.
//!
//! ```text
//!     segment of a:  |synced in place|copied|tail|        a round copies the tails into
//!     segment of b:  |synced in place       |tail|        one frame and syncs that
//!
//!     file 2: |frame 7|frame 8|    file 0: |frame 9: a, b|old frames|    file 1: free
//!                     ^ start: a replay begins here      ^ end
//! ```
//!
//! A log's *tail* is its unsynced last bytes. A *frame* is one numbered and synced write to the
//! journal, with an *entry* for each tail. The log then *waits* for its *write-back*, which syncs
//! it *in place*, in its own files, so that the journal's files can be reused. After a crash, a
//! *journal replay* copies the entries to their segments. It skips the *void* entries, whose log
//! was truncated, rewritten or deleted since.
//!
//! Owns the folder `journal/` and the content of `journal.checkpoint`. Never creates or shortens a
//! segment, and never reads a batch. ADR 24 has the rules, `ledger.rs` decides by them, and
//! `journal.rs` carries the decisions out. `scan.rs` and `replay.rs` run at a start.
//! `remnants.rs` decides when old frames are erased.
//!
//! Invariant: each byte below a log's synced end is on stable storage in its segment, or in an
//! entry that a replay applies.

mod checkpoint;
mod files;
mod frame;
#[expect(clippy::module_inception, reason = "the folder's main value has the folder's name")]
mod journal;
mod ledger;
mod limits;
mod prepared;
mod remnants;
mod replay;
mod scan;
mod tail;

pub use checkpoint::JOURNAL_CHECKPOINT_FILE;
pub(crate) use checkpoint::{JOURNAL_FORMAT, JournalCheckpoint};
pub use files::JOURNAL_FOLDER;
pub(crate) use files::{DAMAGED_JOURNAL_FOLDER, JournalFiles};
pub(crate) use journal::{Journal, Withdrawal};
pub use journal::{JournalUsage, WriteBack};
pub use ledger::{JournalMark, JournalWork};
pub use limits::JournalLimits;
pub use replay::RunJobs;
pub(crate) use replay::{one_by_one, replay};
pub(crate) use scan::scan;
pub use scan::{JournalReport, inspect_journal};
pub(crate) use tail::{JournaledLog, Tail};
