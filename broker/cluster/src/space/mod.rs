//! Keeps one topic from taking the space of the others, by [stops](crate::SpaceStop). Pure.
//!
//! # The path of a stop
//!
//! 1. Appends count their bytes for each topic and disk (`partition/src/disk/shares.rs`).
//! 2. Each broker measures its disks (`broker/src/server/health/stops.rs`), and `disk_sharing.rs`
//!    decides their stops. It also gives each topic an allowance, which the local leaders obey
//!    until the next measurement. So no flood outruns the measurement.
//! 3. Each log that is near a stop gets a slack, and frees the rest of what its settings allow
//!    (`partition/src/background/maintenance.rs`). So most stops never begin.
//! 4. The broker reports its stops, and the controller stores them.
//! 5. On every broker, `in_force.rs` derives from the image which partitions take no records, and
//!    `remedy.rs` chooses the hint.

mod copy_room;
mod disk_sharing;
mod growth;
mod in_force;
mod limit_room;
mod remedy;

pub(crate) use copy_room::CopyRoom;
pub use disk_sharing::{DiskSharing, LimitUse, TopicAllowance};
pub use growth::MeasuredDisk;
pub use in_force::{StopInForce, StopsInForce};
pub use limit_room::LimitRoom;
