//! `thalweg demo --brokers 3`: three brokers replicate real events while their leaders are killed,
//! paused and isolated. Then a fourth broker joins, and takes its share.
//!
//! Owns four processes, the proxies in front of them and a temporary folder, and removes them all
//! at the end. Fails if an acknowledged record is lost, duplicated, changed or out of order.

mod faults;
mod flow;
mod growth;
mod nodes;
pub(crate) mod story;
mod view;

pub(super) use faults::all_vote;
pub(super) use story::tell;
