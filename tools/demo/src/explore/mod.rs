//! `thalweg demo --console`: a cluster with live events, to explore in the console until the user
//! ends it.
//!
//! Owns three broker processes and a temporary folder, and removes them at the end. Checks nothing:
//! the user may kill a broker or delete a topic, and the traffic goes on as far as it can.

mod history;
mod queue;
mod replay;
mod schema;
mod services;
pub(crate) mod story;

pub(super) use story::tell;
