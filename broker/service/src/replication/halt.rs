//! Logs that a follower has stopped for the rest of the epoch, because its log contradicts the
//! leader's, and advises the operator which of the two logs to keep.
//!
//! An unclean election gives up the records that only the leader has. So it is advised only for a
//! replica that is intact, and only if the leader confirms that its own log goes no further.

use std::sync::Arc;

use thalweg_partition::{Partition, ReplicaPosition};
use thalweg_protocol::BrokerId;
use thalweg_runtime::run_blocking;

use super::fetcher_options::FetcherOptions;
use super::search::{CandidateReplicas, SourceSearchOutcome};

/// The leader is asked for records up to 2 to this power offsets beyond the stopped replica.
const DISTANCE_BITS: u32 = 32;

pub(super) async fn report_halt(
    options: FetcherOptions,
    leader: BrokerId,
    partition: Arc<Partition>,
    reason: String,
) {
    let replica = Arc::clone(&partition);
    let ReplicaPosition { leader_epoch: epoch, log_end, .. } =
        run_blocking(move || replica.position()).await;
    let sources = CandidateReplicas {
        topic_partition: partition.topic_partition(),
        epoch,
        brokers: vec![leader],
        absent: None,
    };
    // `SourceSearchOutcome::Lost` means that the leader has no record at an offset. That may be the
    // end of its log, or only damage or a deletion, so probe at doubling distances.
    let mut beyond = SourceSearchOutcome::Lost;
    for distance in (0..DISTANCE_BITS).map(|bits| (1 << bits) - 1) {
        if matches!(beyond, SourceSearchOutcome::Lost) {
            beyond = sources.read(log_end.plus(distance), &options).await;
        }
    }
    // A valid batch may still be misplaced data from elsewhere. Only the segment's list of
    // checksums confirms that the last batch belongs to this log.
    let replica = Arc::clone(&partition);
    let is_unlisted = run_blocking(move || replica.reader().is_unlisted_at(log_end.plus(-1))).await;
    let may_be_damaged = partition.is_damaged() || is_unlisted.unwrap_or(false);
    let advice = advice(&partition.to_string(), options.me.broker, may_be_damaged, &beyond);
    tracing::error!(%partition, %leader, "stopped replication: {reason}; nothing was deleted. {advice}");
}

/// `beyond` is the leader's answer for the offsets from the end of the stopped replica on.
fn advice(
    partition: &str,
    broker: BrokerId,
    may_be_damaged: bool,
    beyond: &SourceSearchOutcome,
) -> String {
    let reason = match beyond {
        _ if may_be_damaged => "This replica is damaged, or its last batch is not confirmed",
        SourceSearchOutcome::Found { .. } => "The leader has more records than this replica",
        SourceSearchOutcome::Unknown { .. } => "The leader may have more records than this replica",
        SourceSearchOutcome::Lost => {
            return format!(
                "This replica is intact, and the leader's log goes no further at the moment. To \
                 keep the records of this replica, and to give up those that only the leader has, \
                 run: thalweg cluster elect {partition} --leader {broker} --unclean"
            );
        }
    };
    format!(
        "{reason}, so keep the leader: stop this broker, move the partition's folder away, start \
         the broker, and run `thalweg cluster rebuild {broker}`. `thalweg log dump --records` shows \
         the records in the moved folder, so that you can send those again that the leader lacks"
    )
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn only_an_intact_replica_that_is_not_shorter_is_advised() {
        let broker = BrokerId::new(2);
        let longer = SourceSearchOutcome::Found { broker, records: Bytes::new() };
        let unknown = SourceSearchOutcome::Unknown { broker, reason: String::new() };
        for is_damaged in [false, true] {
            let elects = [&longer, &unknown, &SourceSearchOutcome::Lost]
                .map(|beyond| advice("t:0", broker, is_damaged, beyond).contains("elect"));
            assert_eq!(elects, [false, false, !is_damaged]);
        }
    }
}
