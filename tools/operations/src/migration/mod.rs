//! The state of mirrors, as copiers report it in the target.

mod report;
mod status;

pub use report::{CopyState, PROGRESS_GROUP, Report, Reported, reports};
pub(crate) use status::status_at;
pub use status::{MigrationStatus, MirrorStatus, mirror_source, mirror_status, status};
