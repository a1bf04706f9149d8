//! Names what fills a disk that is full, or soon will be.

use thalweg_client::BrokerId;
use thalweg_client::admin::{ClusterOverview, DescribedBroker};
use thalweg_problems::{Problem, ProblemKind};

use crate::broker_state::full_directories;
use crate::cluster::{DiskList, DiskOrder, ShownDisk};

/// Extends the messages about such disks. A message stays as it is if its broker does not describe
/// its disks.
pub(super) async fn add_to(problems: &mut [Problem], overview: &ClusterOverview) {
    let is_about =
        |problem: &Problem, kind, broker| problem.is(kind) && problem.broker == Some(broker);
    let lacks_space = |broker: &&DescribedBroker| {
        full_directories(broker).next().is_some()
            || problems.iter().any(|it| is_about(it, ProblemKind::DiskFillsSoon, broker.id))
    };
    let brokers = overview.cluster.brokers.iter().filter(lacks_space).collect();
    let list = DiskList::ask(overview, brokers, DiskOrder::Size).await;
    for disk in &list.disks {
        let Some((kind, position)) = entry_of(disk, &list, overview) else { continue };
        let broker = BrokerId::new(disk.broker);
        let problem = problems.iter_mut().filter(|it| is_about(it, kind, broker)).nth(position);
        if let Some((problem, largest)) = problem.zip(disk.describe_largest()) {
            problem.message = format!("{}; {largest}", problem.message);
        }
    }
}

/// The kind of the entry about `disk`, and its position among its broker's entries of that kind. A
/// broker has one entry for all its full disks, and one for each forecast, in the order of its
/// directories.
fn entry_of(
    disk: &ShownDisk,
    list: &DiskList,
    overview: &ClusterOverview,
) -> Option<(ProblemKind, usize)> {
    if disk.fullness().is_full {
        return Some((ProblemKind::BrokerSick, 0));
    }
    let broker = overview.cluster.brokers.iter().find(|broker| broker.id.get() == disk.broker)?;
    let has_forecast =
        |id: &String| list.disks.iter().any(|it| it.id == *id && it.full_in_ms.is_some());
    let ids = broker.directories.iter().map(|directory| directory.id.to_string());
    Some((ProblemKind::DiskFillsSoon, ids.filter(has_forecast).position(|id| id == disk.id)?))
}
