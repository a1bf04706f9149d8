//! Adds leader epochs to the start offsets of a queue, because clients send none.
//!
//! Until its first save, a queue delivers a record below its start if the record's epoch is later
//! than the start's epoch: an unclean election has put that record in the place of a skipped
//! record. An outdated epoch would thus deliver skipped records, and so would a start beyond the
//! log end. So a start gets an epoch only if the leader of that epoch has committed all records
//! below the start.
//!
//! Any other start is stored without an epoch, because a reset must succeed while brokers are down.

use std::time::Duration;

use thalweg_cluster::Image;
use thalweg_groups::{Commit, CommitItem};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset};

use crate::api::audit::partition_name;
use crate::api::{Context, Services};

/// The longest wait for the leaders. A broker that is out of touch with the controller may close
/// its connections every three seconds, which would end a longer request.
const CONFIRMATION_MAX: Duration = Duration::from_millis(1_500);

/// Warns of unconfirmed starts before they are stored, because a request whose response is lost may
/// still store them.
pub(super) async fn add_epochs(services: &Services, context: &Context, commit: &mut Commit) {
    let wait_max = CONFIRMATION_MAX.min(context.timeout / 2);
    let image = services.metadata.image();
    let starts: Vec<_> = commit.items.iter_mut().filter(|it| needs_epoch(it, &image)).collect();
    let partitions = starts.iter().map(|start| start.partition).collect();
    let leaders = services.groups.leader_offsets();
    let ends = leaders.in_epochs_of(&image, partitions, Isolation::ReadUncommitted, wait_max).await;
    for start in starts {
        let is_committed = ends.get(&start.partition).is_some_and(|end| *end >= start.offset);
        if is_committed && let Some(entry) = image.partition(start.partition) {
            start.leader_epoch = entry.leader_epoch;
        }
    }
    warn_of_unconfirmed(commit, &image);
}

/// No record precedes offset 0. A mirror may still copy the records below the start, in later
/// epochs.
fn needs_epoch(start: &CommitItem, image: &Image) -> bool {
    let is_mirror = image.topic(start.partition.topic).is_some_and(|topic| topic.is_mirror());
    start.leader_epoch < LeaderEpoch::FIRST && start.offset > Offset::ZERO && !is_mirror
}

fn warn_of_unconfirmed(commit: &Commit, image: &Image) {
    let mut unconfirmed = commit.items.iter().filter(|start| needs_epoch(start, image));
    let Some(first) = unconfirmed.next() else { return };
    tracing::warn!(
        queue = commit.group,
        partition = partition_name(image, first.partition),
        other_partitions = unconfirmed.count(),
        "a queue's start is not confirmed, because the leader lacks the offset or does not \
         respond; if an unclean election precedes the queue's first delivery, reset the queue to \
         the new log end, or it may skip jobs"
    );
}
