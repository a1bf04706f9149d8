//! The pages of one consumer group: why it is behind, and resetting its offsets.

mod cause;
mod diagnosis;
mod page;
mod plan;
mod reset;

pub(super) use diagnosis::status;
pub(super) use page::routes;
