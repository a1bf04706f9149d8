//! Decides whether a step that cannot be undone may go on, and says what the step would cost.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Each such command has three stages:
//!
//! 1. It collects facts. Only this stage reads from brokers, disks or the store.
//! 2. A pure function of the command turns the facts into a [`Verdict`], which is a list of
//!    [`Finding`]s. Each finding has a [`Code`] from the [table].
//! 3. [`Verdict::rule`] refuses the step, or returns its warnings. Only then does the command act.
//!
//! # Invariants
//!
//! - A record that the step loses, skips or repeats lies in the [`Subject`] of a finding. Whatever
//!   no finding names is proven to be safe.
//! - A check that failed or ran out of time is a finding, too; see [`Verdict::checked`].
//! - A loss that the user can still prevent refuses the step until its code is accepted. Other
//!   losses are [reported](Handling::Report). Only [harmless](Certainty::Harmless) findings merely
//!   warn; a test in `table/commands.rs` holds that.
//! - Each message shows the name of its code, under which the manual lists it.
//!
//! Depends on no other package, and does no I/O.

mod code;
mod finding;
mod fingerprint;
mod subject;
pub mod table;
mod verdict;
mod words;

pub use code::{Certainty, Code, Handling};
pub use finding::Finding;
pub use fingerprint::{Fingerprint, HistoryComparison};
pub use subject::Subject;
pub use verdict::{Ruling, Verdict};
pub use words::shortened_list;
