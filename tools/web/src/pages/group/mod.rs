//! The pages of one consumer group or queue: why it is behind, and resetting its offsets; for a
//! queue also its jobs, its dead letters and its pause.

mod create;
mod diagnosis;
mod frame;
mod job_parts;
mod jobs;
mod letters;
mod page;
mod pause;
mod plan;
mod queue;
mod reset;
mod skip;

pub(super) use create::may_create;
pub(super) use diagnosis::{status, words};
pub(super) use page::routes;
