//! Metrics about the replication of partitions, computed when they are requested.

use std::sync::Arc;

use thalweg_cluster::MetadataHandle;
use thalweg_metrics::{Metrics, amount};
use thalweg_partition::{FollowerStatus, PartitionTable};
use thalweg_protocol::{BrokerId, TopicPartition};
use thalweg_runtime::Clock;

/// Registers a function that counts voters, vital racks, and partitions without a leader or with
/// missing in-sync replicas, before each rendering.
pub(super) fn show_figures(
    metadata: &MetadataHandle,
    metrics: &Arc<Metrics>,
    table: &Arc<PartitionTable>,
    clock: &Arc<dyn Clock>,
) {
    // Use weak references: the metrics must keep neither themselves nor the logs alive. The
    // subscription does not keep the metadata's worker alive either.
    let image = metadata.subscribe();
    let counts = Arc::downgrade(&metrics.replication);
    let table = Arc::downgrade(table);
    let clock = Arc::clone(clock);
    metrics.before_render(move || {
        let (Some(figures), Some(table)) = (counts.upgrade(), table.upgrade()) else { return };
        let image = Arc::clone(&image.borrow());
        let now = clock.now();
        let mut leaderless = 0;
        let mut under_replicated = 0;
        let mut below_min = 0;
        for (topic, partition) in image.partitions() {
            leaderless += u64::from(partition.leader == BrokerId::NONE);
            if partition.leader == table.me() {
                let led = table.get(TopicPartition::new(topic.id, partition.index));
                let followers = led.map_or_default(|led| led.followers(now));
                let in_sync = count_in_sync(&partition.isr, &followers);
                let lags = |follower: &FollowerStatus| {
                    follower.is_lagging && !partition.is_added(follower.broker)
                };
                under_replicated +=
                    u64::from(partition.is_under_replicated() || followers.iter().any(lags));
                below_min += u64::from(in_sync < topic.insync_replicas_min());
            }
        }
        let voters = image.voting_brokers();
        let is_live = |one: &&BrokerId| image.broker(**one).is_some_and(|it| !it.fenced);
        figures.voters.set(amount(voters.len() as u64));
        figures.live_voters.set(amount(voters.iter().filter(is_live).count() as u64));
        figures.vital_racks.set(amount(image.vital_racks().len() as u64));
        figures.brokers_without_rack.set(amount(image.brokers_without_rack().count() as u64));
        figures.leaderless.set(amount(leaderless));
        figures.under_replicated.set(amount(under_replicated));
        figures.below_min.set(amount(below_min));
    });
}

/// The number of members of the ISR without lagging ones. These stay in the ISR if too few members
/// would be left, and all writes wait for them.
fn count_in_sync(isr: &[BrokerId], followers: &[FollowerStatus]) -> usize {
    let lagging =
        followers.iter().filter(|follower| follower.is_lagging && isr.contains(&follower.broker));
    isr.len() - lagging.count()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn lagging_members_are_not_in_sync() {
        let follower = |(broker, is_lagging): (i32, bool)| FollowerStatus {
            broker: BrokerId::new(broker),
            log_end: None,
            lag: Duration::ZERO,
            is_lagging,
        };
        let followers = [(2, false), (3, true), (4, true)].map(follower);
        let isr = [1, 2, 3].map(BrokerId::new);
        assert_eq!(count_in_sync(&isr, &followers), 2);
        assert_eq!(count_in_sync(&isr, &[]), 3);
    }
}
