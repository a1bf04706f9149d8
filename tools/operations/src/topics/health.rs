//! Describes the problems and the placement of partitions.

use std::time::Duration;

use thalweg_client::admin::ClusterProblem;
use thalweg_client::{Admin, BrokerId, DescribedPartition, DescribedTopic, PartitionIndex};
use thalweg_problems::ProblemKind;

use crate::values;

/// A description must not wait long for the check of a cluster whose brokers are silent.
const CHECK_MAX: Duration = Duration::from_secs(1);

/// The findings of the cluster's check that the description of a topic lacks: damaged records, and
/// a deleted topic of the same name. Empty if the check is slow or forbidden.
pub async fn check_warnings(admin: &Admin, topic: &str) -> Vec<String> {
    let check = Box::pin(async { admin.overview().await?.problems(None).await });
    let Ok(Ok(found)) = tokio::time::timeout(CHECK_MAX, check).await else { return Vec::new() };
    let warning = |problem: &ClusterProblem| match ProblemKind::from_code(&problem.code)? {
        ProblemKind::ReplicasDamaged | ProblemKind::RecordsLost => {
            Some(format!("warning: {}; see `thalweg cluster check`", problem.message))
        }
        ProblemKind::TopicCreatedAgain => {
            Some(format!("warning: {}\n  hint: {}", problem.message, problem.remedy))
        }
        _ => None,
    };
    let concerns = |problem: &&ClusterProblem| problem.topics.iter().any(|name| name == topic);
    found.problems.iter().filter(concerns).filter_map(warning).collect()
}

/// The replicas that are far behind, if a partition has records that wait for one. Empty if no
/// leader responds.
pub async fn lagging(admin: &Admin, topic: &DescribedTopic) -> Vec<(PartitionIndex, BrokerId)> {
    let waits = |partition: &DescribedPartition| {
        partition.isr.len() > 1 && partition.high_watermark < partition.log_end
    };
    if !topic.partitions.iter().any(waits) {
        return Vec::new();
    }
    let names = Some(vec![topic.name.clone()]);
    let topics = admin.describe_replicas(names, true).await.unwrap_or_default();
    let mut lagging = Vec::new();
    for partition in topics.iter().flat_map(|topic| &topic.partitions) {
        let behind = partition.followers.iter().filter(|follower| !follower.in_sync);
        lagging.extend(behind.map(|follower| (partition.partition, follower.broker)));
    }
    lagging
}

/// The replicas of a partition, without those that a move is adding.
fn settled(partition: &DescribedPartition) -> &[BrokerId] {
    partition.moving.as_ref().map_or(&partition.replicas, |moving| &moving.from)
}

/// The replicas that make a partition under-replicated. A replica that a move adds is expected to
/// be behind.
pub fn out_of_sync(partition: &DescribedPartition) -> impl Iterator<Item = &BrokerId> {
    settled(partition).iter().filter(|id| !partition.isr.contains(id))
}

/// Describes the problems of a partition; empty if there are none.
pub fn partition_problems(
    it: &DescribedPartition,
    insync_replicas_min: usize,
    lagging: &[(PartitionIndex, BrokerId)],
) -> String {
    let list = |brokers: Vec<&BrokerId>| {
        brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    };
    if it.leader == BrokerId::NONE {
        let able: Vec<_> = it.isr.iter().chain(&it.eligible).map(ToString::to_string).collect();
        return if able.is_empty() {
            "no leader".to_owned()
        } else {
            format!("no leader until broker {} is back", able.join(" or "))
        };
    }
    let mut problems: Vec<String> = it.error.iter().map(ToString::to_string).collect();
    problems.extend(
        it.moving.iter().map(|moving| format!("moving to {}", values::brokers(&moving.to))),
    );
    let behind: Vec<_> = out_of_sync(it).collect();
    if !behind.is_empty() {
        problems.push(format!("not in sync: {}", list(behind)));
    }
    // While a topic grows, its minimum counts as the number of replicas that it has so far.
    let insync_replicas_min = insync_replicas_min.min(settled(it).len());
    if it.isr.len() < insync_replicas_min {
        let in_sync = it.isr.len();
        problems.push(format!(
            "takes no acks=all writes: {in_sync} in sync, {insync_replicas_min} needed"
        ));
    }
    let members = it.isr.iter().filter(|id| lagging.contains(&(it.partition, **id)));
    let awaited: Vec<_> = members.collect();
    if !awaited.is_empty() {
        problems.push(format!("acks=all writes wait for broker {}", list(awaited)));
    }
    problems.join("; ")
}

/// Lines about the freedom that the balancer has with the topic.
pub fn placement(topic: &DescribedTopic) -> Vec<String> {
    let automatic = topic.factor.filter(|factor| factor.is_automatic).map(|factor| {
        format!("replication factor {}, automatic: it grows with the cluster", factor.replicas)
    });
    let pinned = topic.partitions.iter().filter(|it| it.is_pinned);
    let pinned = values::partitions(
        pinned.map(|described| (topic.name.as_str(), described.partition.get())),
    );
    let pinned = (!pinned.is_empty()).then(|| {
        format!("pinned: {pinned}; `thalweg cluster move {topic} --unpin` leaves the placement to the balancer", topic = topic.name)
    });
    automatic.into_iter().chain(pinned).collect()
}

#[cfg(test)]
mod tests {
    use thalweg_client::admin::ReplicaMove;
    use thalweg_client::{LeaderEpoch, Offset};

    use super::*;

    /// A partition on brokers 1, 2 and 3.
    fn partition(leader: i32, isr: &[i32], eligible: &[i32]) -> DescribedPartition {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId::new).collect();
        DescribedPartition {
            partition: PartitionIndex::new(0),
            leader: BrokerId::new(leader),
            leader_epoch: LeaderEpoch::new(1),
            replicas: ids(&[1, 2, 3]),
            isr: ids(isr),
            eligible: ids(eligible),
            log_start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            log_end: Offset::ZERO,
            log_bytes: 0,
            error: None,
            moving: None,
            is_pinned: false,
            may_have_markers: false,
        }
    }

    /// The text for a partition of which two replicas must be in sync.
    fn said(leader: i32, isr: &[i32], eligible: &[i32]) -> String {
        partition_problems(&partition(leader, isr, eligible), 2, &[])
    }

    #[test]
    fn new_replica_of_a_move_is_no_problem() {
        let [from, to] = [[1, 2], [3, 2]].map(|ids| ids.map(BrokerId::new).to_vec());
        let moving = Some(ReplicaMove { from, to });
        let described = DescribedPartition { moving, ..partition(1, &[1, 2], &[]) };
        assert_eq!(partition_problems(&described, 2, &[]), "moving to 3,2");
        assert_eq!(partition_problems(&described, 3, &[]), "moving to 3,2");
    }

    #[test]
    fn problems_name_the_brokers() {
        assert_eq!(said(1, &[1, 2, 3], &[]), "");
        assert_eq!(said(1, &[1, 2], &[]), "not in sync: 3");
        assert_eq!(said(-1, &[3], &[2]), "no leader until broker 3 or 2 is back");
        assert_eq!(said(-1, &[], &[]), "no leader");
        let alone = said(1, &[1], &[]);
        assert_eq!(alone, "not in sync: 2, 3; takes no acks=all writes: 1 in sync, 2 needed");
        let lagging = [2, 3].map(|id| (PartitionIndex::new(0), BrokerId::new(id)));
        let waiting = partition_problems(&partition(1, &[1, 2], &[]), 2, &lagging);
        assert_eq!(waiting, "not in sync: 3; acks=all writes wait for broker 2");
    }
}
