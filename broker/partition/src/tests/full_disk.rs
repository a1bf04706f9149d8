//! Leaders and followers on full disks.

use std::io::ErrorKind;
use std::sync::Arc;

use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset};
use thalweg_runtime::ManualClock;

use super::node::{NOW, ReplicaNode, leadership};
use super::pair;
use crate::{Deletion, Leadership, PartitionSettings, ReplicaDurability, delete_as_leaders};

pub(super) fn fill_disk(node: &ReplicaNode) {
    node.disk.set_capacity(Some(node.disk.used_bytes()));
    assert!(node.partition.dir().failed("write", &ErrorKind::StorageFull.into()));
}

fn expire_all(node: &ReplicaNode) {
    let mut settings = PartitionSettings::clone(&node.partition.settings());
    settings.log.retention_ms = Some(1);
    node.partition.alter(settings).unwrap();
    node.partition.retain_exactly(&ManualClock::new(NOW.plus(2))).unwrap();
}

/// Both replicas have three committed records.
fn replicated() -> (ReplicaNode, ReplicaNode) {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    (0..3).for_each(|sequence| drop(leader.append(sequence).unwrap()));
    for _ in 0..3 {
        follower.fetch(&leader);
    }
    assert_eq!(follower.high_watermark(), 3, "vacuous");
    (leader, follower)
}

#[test]
fn follower_frees_its_active_segment_with_the_leader() {
    let (leader, follower) = replicated();
    fill_disk(&follower);
    let log_start = leader.partition.delete_below(None).unwrap();
    let partition = Arc::clone(&follower.partition);
    let epoch = LeaderEpoch::new(1);
    delete_as_leaders(&[Deletion { partition, epoch, log_start, is_copy_refused: false }])
        .pop()
        .unwrap()
        .unwrap();
    assert_eq!(follower.partition.describe().bytes, 0);
}

#[test]
fn full_follower_applies_retention_itself() {
    let (leader, follower) = replicated();
    fill_disk(&follower);
    expire_all(&follower);
    assert_eq!(follower.partition.describe().bytes, 0);
    follower.disk.set_capacity(None);
    follower.partition.dir().check_space();
    leader.append(3).unwrap();
    follower.fetch(&leader);
    assert_eq!((follower.log_end(), leader.partition.describe().log_start), (4, Offset::ZERO));
}

/// A full follower does not copy the last records, so they are not committed.
#[test]
fn retention_deletes_up_to_an_uncommitted_tail() {
    let (leader, _follower) = replicated();
    leader.append(3).unwrap();
    expire_all(&leader);
    let described = leader.partition.describe();
    assert_eq!([described.log_start, described.log_end].map(Offset::get), [3, 4]);
}

#[test]
fn full_leader_names_its_disk_and_not_the_missing_followers() {
    let leader = ReplicaNode::new(1, ReplicaDurability::Replicated);
    leader.lead_by(&Leadership { insync_replicas_min: 2, ..leadership(1, 1, &[1]) });
    assert_eq!(leader.append(0).unwrap_err().code(), ErrorCode::NotEnoughReplicas);
    fill_disk(&leader);
    assert_eq!(leader.append(0).unwrap_err().code(), ErrorCode::StorageFull);
}
