//! Has the replicas of a broker whose disks were all exchanged copied again, without an operator.
//!
//! The former disks may only be unmounted. So a replica is given up only while another broker leads
//! its partition, and the replica is not needed as an eligible one. The only copy of a partition is
//! never given up: it is back when its disk is.

use thalweg_cluster::{ControllerRequest, Image, Partition};
use thalweg_protocol::{BrokerId, TopicPartition};

use super::Assignment;
use super::plan::WantedReplica;
use crate::replication::lost_replicas::{
    is_on_missing_disk, possible_mount_points, replicas_on_former_disks,
};

impl Assignment {
    /// Finds the replicas of former disks, and the directories that may stand in for such disks, in
    /// the first image of this start.
    pub(super) fn find_former_disks(&mut self, image: &Image) {
        for directory in possible_mount_points(image, &self.options.table) {
            directory.set_unconfirmed(true);
            tracing::warn!(
                directory = %directory.dir().path().display(),
                "a disk is missing, so this empty folder gets no replicas; mount the disk and \
                 restart the broker, or give the disk up with `thalweg cluster rebuild`"
            );
        }
        self.former_replicas = replicas_on_former_disks(image, &self.options.table);
        if !self.former_replicas.is_empty() {
            tracing::info!(
                replicas = self.former_replicas.len(),
                "this broker has started without its former disks, and copies its replicas from their leaders; if a disk is \
                 only unmounted, stop the broker, mount the disk, and start it again"
            );
        }
    }

    /// Whether a replica of a former disk is about to be copied again, so that its absence needs no
    /// operator.
    pub(super) fn awaits_copy(&self, wanted: &WantedReplica) -> bool {
        self.former_replicas.contains(&wanted.topic_partition)
            && is_on_missing_disk(&wanted.entry, &self.options.table)
            && is_dispensable(&wanted.entry, self.options.broker)
    }

    /// The request for new replicas instead of those on former disks. It names the leader epochs,
    /// so the controller refuses it for a partition that has lost its leader since.
    pub(super) fn to_copy_again(&self, image: &Image) -> Option<ControllerRequest> {
        let broker = self.options.broker;
        let table = &self.options.table;
        let dispensable = |topic_partition: &TopicPartition| {
            let partition = image.partition(*topic_partition)?;
            let is_due = is_on_missing_disk(partition, table) && is_dispensable(partition, broker);
            is_due.then_some((*topic_partition, partition.leader_epoch))
        };
        let partitions: Vec<_> = self.former_replicas.iter().filter_map(dispensable).collect();
        (!partitions.is_empty()).then_some(ControllerRequest::ReplaceLost { broker, partitions })
    }
}

/// Whether the partition can do without the old log of this broker. An eligible log beside a single
/// in-sync replica may be the only other copy of acknowledged records.
fn is_dispensable(partition: &Partition, me: BrokerId) -> bool {
    partition.leader != BrokerId::NONE
        && !partition.isr.contains(&me)
        && (!partition.eligible.contains(&me) || partition.isr.len() > 1)
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::PartitionIndex;

    use super::*;

    #[test]
    fn only_a_log_that_nobody_needs_is_given_up() {
        let check = |leader, isr: &[i32], eligible: &[i32]| {
            let ids = |brokers: &[i32]| brokers.iter().copied().map(BrokerId::new).collect();
            let partition = Partition {
                leader: BrokerId::new(leader),
                isr: ids(isr),
                eligible: ids(eligible),
                ..Partition::new(PartitionIndex::new(0), Vec::new())
            };
            is_dispensable(&partition, BrokerId::new(3))
        };
        assert!(check(1, &[1, 2], &[]) && check(1, &[1], &[2]) && check(1, &[1, 2], &[3]));
        assert!(!check(1, &[1], &[3]), "it is the second copy");
        assert!(!check(-1, &[1], &[]), "the last in-sync replica may never return");
        assert!(!check(-1, &[3], &[]) && !check(-1, &[], &[3]), "it is the last copy");
    }
}
