//! Inspects a cluster: its brokers and their disks, lagging replicas and moves.

mod balancer;
mod broker;
mod consoles;
mod details;
mod disks;
mod drain;
mod full_disks;
mod inspection;
mod moves;
mod progress;
mod racks;
mod report;
mod single_broker;
mod status;
mod versions;

pub use balancer::{
    ShownBalancer, ShownBlockedMove, balancer_summary, blocked_move_lines, describe_blocked_move,
};
pub use broker::{BrokerDescription, ShownSetting, describe_broker};
pub use consoles::consoles;
pub use details::{leaderless_lines, stray_note};
pub use disks::{DiskList, DiskOrder, DiskPart, DiskPartKind, PartitionSize, ShownDisk, disks};
pub use drain::{check_drain, drain_warnings, writable_bytes};
pub use full_disks::FullDisks;
pub use inspection::{Inspection, inspect};
pub use moves::{MoveList, ShownDrain, ShownMove, describe_drain, drained, moves};
pub use progress::CatchUp;
pub use racks::{FuturePlacement, rack_warnings, racks_of};
pub use report::{BugReport, MissingPart};
pub use status::{BrokerStatus, ClusterStatus, DirectoryStatus};
pub use versions::{METADATA_VERSION_MIN, MetadataVersions};
