//! Checks that the cluster is healthy, or that a broker may be stopped.

use thalweg_protocol::BrokerId;

use crate::api::{Call, Checked, Guard, Operation, Resource, Started, Verdict};
use crate::cluster::{CheckResult, Finding};
use crate::partition::Directory;

#[derive(Debug)]
pub(crate) struct Request {
    /// The broker to stop. Without one, the check is that nothing is wrong at all.
    pub(crate) stop: Option<BrokerId>,
}

impl Call for Request {
    type Response = CheckResult;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<CheckResult> {
        guard.whole(Operation::Describe, Resource::Cluster)
    }

    fn begin(self, Checked { services, .. }: Checked<Self>) -> Started<CheckResult> {
        Started::pending(async move {
            let mut result = services.checker.check(self.stop).await;
            // A single broker sends no heartbeats, so the metadata knows nothing of its disks.
            if self.stop.is_none() && services.metadata.image().brokers().len() == 1 {
                let (me, directories) = (services.table.me(), services.table.directories());
                result.problems.extend(directories.iter().filter_map(|it| disk_problem(me, it)));
            }
            Ok(result)
        })
    }
}

fn disk_problem(broker: BrokerId, directory: &Directory) -> Option<Finding> {
    let (dir, (state, reason)) = (directory.dir(), directory.state_in_words());
    let path = dir.path().display();
    let (code, problem) = if dir.is_offline() {
        ("directory-offline", format!("has a log directory that is unusable: {path}: {reason}"))
    } else if directory.hangs() {
        ("broker-sick", format!("is sick: the disk of {path} hangs"))
    } else if dir.is_full() {
        ("broker-sick", format!("is sick: {path} is {state}: {reason}"))
    } else {
        return None;
    };
    Some(Finding::new(code, format!("broker {broker} {problem}")))
}
