//! Inspects a cluster: its brokers and their disks, lagging replicas, moves, and problems with their remedies.

mod balancer;
mod broker;
mod clocks;
mod defaults;
mod drain;
mod full_disks;
mod inspection;
mod moves;
mod progress;
mod status;
mod trouble;
mod versions;

pub use balancer::{
    ShownBalancer, ShownObstacle, balancer_summary, describe_obstacle, obstacle_lines,
};
pub use broker::{BrokerDescription, ShownSetting, describe_broker};
pub use defaults::unreported_differences;
pub use drain::check_drain;
pub use full_disks::FullDisks;
pub use inspection::{Inspection, attendance, inspect};
pub use moves::{MoveList, ShownDrain, ShownMove, describe_drain, drained, moves};
pub use progress::CatchUp;
pub use status::{BrokerStatus, ClusterStatus, DirectoryStatus};
pub use trouble::Trouble;
pub use versions::Versions;
