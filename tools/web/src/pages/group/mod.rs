//! The pages of one consumer group: why it is behind, and resetting its offsets.

mod diagnosis;
mod page;
mod plan;
mod reset;

pub(super) use diagnosis::{status, words};
pub(super) use page::routes;
