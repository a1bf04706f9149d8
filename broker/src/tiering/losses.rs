//! Tells which tiered partitions have lost records before their upload.
//!
//! A *lost range* is an object without batches, for offsets that no replica had. Only the lists of
//! objects in the store record it, so each new leader searches those lists. A *gap* lies between
//! the end of the store's records and the start of the disk's. It becomes a lost range once the
//! leader can upload.

use std::collections::BTreeMap;

use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_storage::object::ObjectRef;
use thalweg_tiering::{Chain, Objects, RemoteError};

use super::led::Led;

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
}

pub(crate) type LossSearches = BTreeMap<TopicPartition, LossSearch>;

impl LossSearch {
    /// The search of the partition's current leader epoch, or a new search.
    pub(super) fn of(led: &Led, searches: &LossSearches) -> Self {
        let known = searches.get(&led.partition.at()).filter(|search| search.epoch == led.epoch);
        known.copied().unwrap_or(Self {
            epoch: led.epoch,
            searched_end: Offset::ZERO,
            loss_end: None,
            is_complete: false,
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
        if let Some(chain) = led.head.and_then(|head| Chain::of(led.partition.at(), &head)) {
            self.searched_end = self.searched_end.max(chain.log_start);
            while chain.contains(self.searched_end) {
                let rest = Chain { log_start: self.searched_end, ..chain };
                for object in objects.oldest(&rest).await?.objects {
                    // A hole stands for missing objects, which may return. The sweep reports them.
                    if object.is_lost() && !object.is_hole() {
                        self.loss_end = Some(object.name.end);
                    }
                    self.searched_end = object.name.end;
                }
            }
        }
        self.is_complete = true;
        Ok(())
    }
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
                losses.lost.push(led.partition.at());
            } else if head.last.is_some() && !search.is_complete {
                losses.unsearched.push(led.partition.at());
            }
        }
        losses
    }
}
