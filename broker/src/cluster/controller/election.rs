//! Elects leaders: the preferred replica, else another in-sync one, an eligible one, a recovering one, and finally the
//! unclean one with the latest leader epoch, then the largest log end.

use thalweg_protocol::BrokerId;

use super::partition_draft::PartitionDraft;
use crate::cluster::image::{Image, Partition, Replica};

/// Whether the replica can lead at all: its broker is not fenced, and its log directory is online.
pub(super) fn is_live(image: &Image, replica: &Replica) -> bool {
    image
        .broker(replica.broker)
        .is_some_and(|known| !known.fenced && !known.offline.contains(&replica.directory))
}

/// Whether the replica can lead, and its broker and log directory have no problems.
pub fn is_healthy(image: &Image, replica: &Replica) -> bool {
    is_live(image, replica)
        && image
            .broker(replica.broker)
            .is_some_and(|known| !known.stopping && !known.troubled.contains(&replica.directory))
}

/// Elects the best available replica if the leader is offline. If none is available, the partition has no leader.
pub(super) fn elect(image: &Image, draft: &mut PartitionDraft<'_>) {
    let partition = draft.entry();
    let leader = partition.leader;
    if partition.replica(leader).is_some_and(|replica| is_live(image, replica)) {
        return;
    }
    if let Some(leader) = best(image, partition, |one| is_listed(partition, one)) {
        draft.lead(leader);
    } else if let Some(leader) = furthest(image, partition) {
        draft.lead_uncleanly(leader);
    } else {
        draft.resign(leader);
    }
}

/// Moves leadership to the best healthy in-sync replica.
pub(super) fn improve(image: &Image, draft: &mut PartitionDraft<'_>) {
    let partition = draft.entry();
    let is_healthy = |one| partition.replica(one).is_some_and(|it| is_healthy(image, it));
    let may_lead = |one: BrokerId| partition.isr.contains(&one) && is_healthy(one);
    match best(image, partition, may_lead) {
        Some(leader) if leader != partition.leader => draft.lead(leader),
        _ => {}
    }
}

fn is_listed(partition: &Partition, broker: BrokerId) -> bool {
    partition.isr.contains(&broker) || partition.eligible.contains(&broker)
}

/// The best live replica among those that `may_lead`. A controller that nobody can replace is the last choice: while it is
/// offline, no other broker could be elected.
fn best(
    image: &Image,
    partition: &Partition,
    may_lead: impl Fn(BrokerId) -> bool,
) -> Option<BrokerId> {
    let sole_controller = image.sole_controller();
    let candidates = partition.replicas.iter().enumerate();
    let candidates = candidates.filter(|(_, it)| may_lead(it.broker) && is_live(image, it));
    let best = candidates.min_by_key(|(place, it)| {
        (
            partition.recovering.contains(&it.broker),
            !partition.isr.contains(&it.broker),
            !is_healthy(image, it),
            it.broker == sole_controller,
            *place,
        )
    });
    best.map(|(_, replica)| replica.broker)
}

/// The unclean replica whose log goes furthest, once no replica is electable and all unclean ones have reported.
fn furthest(image: &Image, partition: &Partition) -> Option<BrokerId> {
    if !partition.isr.is_empty() || !partition.eligible.is_empty() {
        return None;
    }
    let has_reported = |broker: &BrokerId| {
        partition.replica(*broker).is_some_and(|replica| is_live(image, replica))
            && partition.unclean_ends.iter().any(|end| end.broker == *broker)
    };
    if !partition.unclean.iter().all(has_reported) {
        return None;
    }
    let ends = partition.unclean_ends.iter();
    ends.max_by_key(|end| (end.last_epoch, end.log_end)).map(|end| end.broker)
}
