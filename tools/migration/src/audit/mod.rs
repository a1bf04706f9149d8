//! Accounts for everything in the source: names each topic, group and ACL that is neither copied
//! nor excluded.
//!
//! The plan, the copier, `verify` and `promote` all ask this module, and `status` shows its stored
//! result.

mod acls;
mod all;
mod commits;
mod first_copies;
mod groups;
mod queues;
mod result;
mod rights;
mod topics;

pub(crate) use all::{refresh_findings, run_audit, run_periodic_audit};
pub(crate) use commits::commit_in;
pub(crate) use first_copies::note_copies;
pub(crate) use groups::{before_commit, target_groups, target_readers};
pub(crate) use queues::{export_ours, has_only_scanned, reach};
pub(crate) use result::Audit;
pub(crate) use rights::{RIGHTS, find_hidden};
pub(crate) use topics::has_grown;
