//! Reports in `/readyz` what a broker in a cluster waits for.
//!
//! There are three reports: the broker's *standing*, which is its state at the controller; its
//! replicas that still catch up after the start; and its replicas whose disk or log is lost.
//! `not_ready` fails the check, whereas `limited` only names a problem.

use std::sync::Arc;

use thalweg_cluster::{BrokerStatus, Image, MetadataHandle, Partition, Replica};
use thalweg_partition::PartitionTable;
use thalweg_problems::Readiness;
use thalweg_protocol::BrokerId;
use thalweg_service::replication::{is_lost_replica, lost_replicas};
use tokio::sync::watch;

use super::parts::BrokerParts;

/// The part of the readiness that names lost replicas.
const LOST_REPLICAS: &str = "lost replicas";

impl BrokerParts {
    /// Reports this broker's state at the controller, and whether its replicas still copy records
    /// that they have missed.
    pub(super) fn report_standing(&self, standing: watch::Receiver<BrokerStatus>) {
        let metadata = self.membership.metadata.clone();
        let broker = self.membership.broker;
        let readiness = self.listening.readiness.clone();
        // Report once before the start completes, so that the broker is never ready too early.
        show_replicas(&metadata.image(), &self.table, &readiness);
        show_lost_replicas(&metadata.image(), &self.table, &readiness);
        let table = Arc::clone(&self.table);
        let show = async move {
            let standing = show_standing(standing, &metadata, broker, &readiness);
            tokio::join!(standing, show_first_catch_up(&metadata, &table, &readiness));
        };
        self.spawn("standing", show);
    }
}

/// Reports this broker's state at the controller. Without a controller the broker stays ready,
/// because reads need no elections. `server/health/` decides whether the broker is cut off.
async fn show_standing(
    mut standing: watch::Receiver<BrokerStatus>,
    metadata: &MetadataHandle,
    broker: BrokerId,
    readiness: &Readiness,
) {
    let mut newest = metadata.subscribe();
    loop {
        let is_fenced = newest.borrow_and_update().broker(broker).is_none_or(|it| it.fenced);
        let is_alone = metadata.image().brokers().len() == 1;
        match *standing.borrow_and_update() {
            BrokerStatus::Replaced => readiness.not_ready(
                "cluster",
                "another process has registered as this broker: stop one of the two",
            ),
            _ if is_fenced => readiness.not_ready(
                "cluster",
                "the controller has fenced this broker until its logs are open and it answers again",
            ),
            BrokerStatus::NoResponse if !is_alone => readiness.limited(
                "cluster",
                "the controller does not answer: elections, groups and changes of topics wait, and acks=all writes where it is in sync; a majority of the voters must run",
            ),
            _ => readiness.ready("cluster"),
        }
        tokio::select! {
            changed = newest.changed() => if changed.is_err() { return },
            changed = standing.changed() => if changed.is_err() { return },
        }
    }
}

/// Reports the replicas that are behind or lost, until neither kind is left.
async fn show_first_catch_up(
    metadata: &MetadataHandle,
    table: &PartitionTable,
    readiness: &Readiness,
) {
    let mut newest = metadata.subscribe();
    let mut has_caught_up = false;
    let mut has_all_replicas = false;
    loop {
        let image = Arc::clone(&newest.borrow_and_update());
        // In this order, a lost replica that begins to copy leaves no moment without a reason.
        has_caught_up = has_caught_up || show_replicas(&image, table, readiness);
        has_all_replicas = has_all_replicas || show_lost_replicas(&image, table, readiness);
        if (has_caught_up && has_all_replicas) || newest.changed().await.is_err() {
            return;
        }
    }
}

/// Reports replicas that are not in sync, and returns whether the broker has caught up. Called
/// until all have caught up for the first time since the start. Rolling restarts wait for that;
/// later it is no reason to direct clients elsewhere. Partitions without a leader do not count,
/// because they may wait for brokers that start only once this one is ready; nor do replicas that
/// are moving here, or lost replicas, see [`show_lost_replicas`].
fn show_replicas(image: &Image, table: &PartitionTable, readiness: &Readiness) -> bool {
    let me = table.me();
    if image.broker(me).is_none_or(|it| it.fenced) {
        readiness.not_ready(
            "replicas",
            "none leads or follows before the controller has let this broker in",
        );
        return false;
    }
    let mut behind = image.unsettled_partitions().filter(|(topic, partition)| {
        partition.replica(me).is_some()
            && !partition.is_added(me)
            && partition.leader != BrokerId::NONE
            && !partition.isr.contains(&me)
            && !is_lost_replica(image, table, topic, partition)
    });
    let Some((topic, partition)) = behind.next() else {
        readiness.ready("replicas");
        // A broker that has lost all its replicas has not even begun to copy.
        let lost = lost_replicas(image, table).count();
        return lost == 0 || lost < image.replica_count(me);
    };
    let name = &topic.name;
    let index = partition.index;
    let count = 1 + behind.count();
    let reason = format!(
        "{count} copy what was written while this broker was away, {name}:{index} among them"
    );
    readiness.not_ready("replicas", reason);
    false
}

/// Reports replicas that are lost since the start, and returns whether there are none. They wait
/// for an operator, because a disk may only be unmounted. Meanwhile the broker is ready if it has
/// other replicas.
fn show_lost_replicas(image: &Image, table: &PartitionTable, readiness: &Readiness) -> bool {
    let me = table.me();
    let Some(known) = image.broker(me) else { return false };
    // Without a copy elsewhere, only a missing disk is reported here: the partition has no leader,
    // which other checks show.
    let is_reported = |partition: &Partition| {
        let is_on_missing_disk = |replica: &Replica| known.offline.contains(&replica.directory);
        partition.replicas.len() > 1 || partition.replica(me).is_some_and(is_on_missing_disk)
    };
    let mut lost = lost_replicas(image, table).filter(|(_, partition)| is_reported(partition));
    let Some((topic, partition)) = lost.next() else {
        readiness.ready(LOST_REPLICAS);
        // Until the controller has let this broker in, some logs may not have been opened.
        return !known.fenced;
    };
    let name = &topic.name;
    let index = partition.index;
    let count = 1 + lost.count();
    let reason = format!(
        "{count} offline, {name}:{index} among them: the disk, folder or log is missing or unusable; bring it back and \
         restart this broker, or if it is lost, run `thalweg cluster rebuild {broker}`",
        broker = known.id
    );
    if image.replica_count(me) == count {
        readiness.not_ready(LOST_REPLICAS, reason);
    } else {
        readiness.limited(LOST_REPLICAS, reason);
    }
    false
}
