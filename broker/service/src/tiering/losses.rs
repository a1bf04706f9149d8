//! Tells which tiered partitions have lost records before their upload.
//!
//! A *lost range* is an object without batches, for offsets that no replica had. Only the lists of
//! objects in the store record it, so each new leader searches those lists. A
//! [gap](thalweg_storage::object::ObjectRef::is_gap) lies between the end of the store's records
//! and the start of the disk's. It becomes a lost range once the leader can upload.
//!
//! A new leader also compares the lists with the names in the store. It thereby finds the damage
//! again that an earlier leader, or this broker before its restart, has known. The comparison is
//! repeated before a report of damage ends.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::ObjectRef;
use thalweg_tiering::{Chain, Objects, RemoteError, StoreError, is_loss_mark, object_sizes};

use super::led::Led;

/// A repeated comparison stops after this many findings, because each finding costs requests. The
/// comparison after their repair finds the others.
const REPEATED_FINDINGS_MAX: usize = 16;

/// The progress of a leader's search for lost ranges in one partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LossSearch {
    /// The search holds only in this epoch, because an attach may replace the objects.
    epoch: LeaderEpoch,
    searched_end: Offset,
    /// The end of the last lost range, which retention deletes last.
    loss_end: Option<Offset>,
    /// Whether the last attempt has reached the last object.
    is_complete: bool,
    /// Whether the objects of earlier leaders were compared with the names in the store.
    is_compared: bool,
}

pub(crate) type LossSearches = BTreeMap<TopicPartition, LossSearch>;

impl LossSearch {
    /// The search of the partition's current leader epoch, or a new search.
    pub(super) fn of(led: &Led, searches: &LossSearches) -> Self {
        let known = searches
            .get(&led.partition.topic_partition())
            .filter(|search| search.epoch == led.epoch);
        known.copied().unwrap_or(Self {
            epoch: led.epoch,
            searched_end: Offset::ZERO,
            loss_end: None,
            is_complete: false,
            is_compared: false,
        })
    }

    /// Searches the objects that are new since the last call. Takes about one request for 256
    /// objects, and none for a single new object. Keeps its progress after an error.
    pub(super) async fn advance(
        &mut self,
        objects: &Objects,
        led: &Led,
    ) -> Result<(), RemoteError> {
        self.is_complete = false;
        if let Some(chain) =
            led.head.and_then(|head| Chain::of(led.partition.topic_partition(), &head))
        {
            self.searched_end = self.searched_end.max(chain.log_start);
            while chain.contains(self.searched_end) {
                let rest = Chain { log_start: self.searched_end, ..chain };
                for object in objects.oldest(&rest).await?.objects {
                    // A hole stands for missing objects, which may return.
                    if object.is_lost() && !object.is_hole() {
                        self.loss_end = Some(object.name.end);
                    }
                    self.searched_end = object.name.end;
                }
            }
            if !self.is_compared {
                note_damage(&objects.uncached_view(), &chain, usize::MAX).await?;
            }
        }
        self.is_compared = true;
        self.is_complete = true;
        Ok(())
    }
}

/// Notes the damage that a repair has left, or that another broker has found.
pub(super) async fn note_remaining_damage(
    objects: &Objects,
    topic_partition: TopicPartition,
    head: Option<&Head>,
) -> Result<(), StoreError> {
    let Some(chain) = head.and_then(|head| Chain::of(topic_partition, head)) else { return Ok(()) };
    match Box::pin(note_damage(&objects.uncached_view(), &chain, REPEATED_FINDINGS_MAX)).await {
        Ok(()) => {}
        Err(RemoteError::Store(error)) => return Err(error),
        Err(error) => objects.known_damage().note(topic_partition, &error),
    }
    Ok(())
}

/// Notes the objects that are missing, have another size or have a loss mark, if a read confirms
/// their damage. Begins with the newest objects, whose records the disks may still have.
async fn note_damage(
    objects: &Objects,
    chain: &Chain,
    findings_max: usize,
) -> Result<(), RemoteError> {
    let sizes = object_sizes(&**objects.store(), chain.partition).await?;
    let mut suspects: Vec<_> = sizes.keys().copied().filter(is_loss_mark).collect();
    for object in objects.all_with_holes(chain).await? {
        if sizes.get(&object.name) != Some(&object.bytes) {
            suspects.push(object.name);
        }
    }
    suspects.sort_by_key(|name| Reverse(name.end));
    let mut findings = 0;
    for name in suspects {
        if findings == findings_max {
            break;
        }
        let last = name.end.plus(-1);
        if !chain.contains(last) {
            continue;
        }
        match objects.block_with(chain, last).await {
            Ok(_) | Err(RemoteError::Lost { .. }) => {}
            Err(error @ RemoteError::Store(_)) => return Err(error),
            Err(error) => {
                objects.known_damage().note(chain.partition, &error);
                findings += 1;
            }
        }
    }
    Ok(())
}

/// The findings for the tiered partitions that this broker leads.
#[derive(Debug, Default)]
pub(crate) struct Losses {
    /// The partitions with a lost range or a gap above their log start.
    pub(crate) lost: Vec<TopicPartition>,
    /// The partitions for which that is not known yet.
    pub(crate) unsearched: Vec<TopicPartition>,
}

impl Losses {
    /// Uses neither a disk nor the store.
    pub(crate) fn of(all: &[Led], searches: &LossSearches) -> Self {
        let mut losses = Self::default();
        for led in all {
            // Take the head last, so that local retention in between does not look like a gap.
            let local_start = led.partition.reader().local_start();
            let Some(head) = led.partition.head() else { continue };
            let search = LossSearch::of(led, searches);
            let has_gap = head.remote_end < local_start;
            // The search may not have seen the object that has just closed a gap.
            let newest_loss = head.last.filter(ObjectRef::is_lost).map(|last| last.name.end);
            let loss_end = newest_loss.or(search.loss_end);
            if has_gap || loss_end.is_some_and(|end| end > head.log_start) {
                losses.lost.push(led.partition.topic_partition());
            } else if head.last.is_some() && !search.is_complete {
                losses.unsearched.push(led.partition.topic_partition());
            }
        }
        losses
    }
}
