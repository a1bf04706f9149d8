//! `thalweg demo --brokers 3`: three brokers replicate real events while their leaders are killed, paused and isolated.
//!
//! Owns three processes, the proxies in front of them and a temporary folder, and removes them all at the end. Fails if an
//! acknowledged record is lost, duplicated, changed or out of order.

mod faults;
mod flow;
mod nodes;
mod story;
mod view;

pub(super) use story::tell;
