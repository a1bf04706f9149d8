//! The pages of one consumer group or queue: why it is behind, and resetting its offsets.

mod diagnosis;
mod page;
mod plan;
mod queue;
mod reset;

pub(super) use diagnosis::{status, words};
pub(super) use page::routes;
