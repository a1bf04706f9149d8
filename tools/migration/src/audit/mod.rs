//! Accounts for everything in the source: names each topic, group and ACL that is neither copied
//! nor excluded.
//!
//! The plan, the copier, `verify` and `promote` all ask this module, and `status` shows its stored
//! result. Each part reads its facts, and then judges them in a pure function.

mod acls;
mod all;
mod commits;
mod first_copies;
mod groups;
mod moves;
mod queues;
mod result;
mod rights;
#[cfg(test)]
mod tests;
mod topics;

pub(crate) use all::{refresh_findings, run_audit, run_periodic_audit};
pub(crate) use commits::commit_in;
pub(crate) use first_copies::note_copies;
pub(crate) use groups::{target_groups, target_readers};
pub(crate) use moves::before_commit;
pub(crate) use queues::{Jobs, export_ours, has_only_scanned, reach};
pub(crate) use result::{Audit, listed_findings};
pub(crate) use rights::find_hidden;
#[cfg(test)]
pub(crate) use rights::judge_causes;
pub(crate) use topics::{deleted_here, has_grown, skipped_offsets};
#[cfg(test)]
pub(crate) use topics::{judge_promoted, uncopied};
