//! The work that a copier repeats beside the records: everything that it reads from the source by
//! polling, and its reports.

mod access;
mod audits;
mod groups;
mod keys;
mod leaders;
mod queues;
mod reports;
#[cfg(test)]
mod tests;
mod topics;

pub(crate) use access::{adds_access, copy_rules, read_rules, revoke_rights, rule_on_access};
pub(crate) use audits::repeat_audits;
pub(crate) use groups::{Demand, GroupCopy, Shortfall};
pub(crate) use keys::compare_unverified;
pub(crate) use leaders::follow_leaders;
pub(crate) use queues::digest;
pub(crate) use reports::{Occasion, Reporter, forget_reports};
pub(crate) use topics::TopicRound;
