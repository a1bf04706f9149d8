//! Changes of the fetch buffer by a group: partitions are assigned and revoked.

use std::collections::VecDeque;
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};

use super::super::group_event::GroupEvent;
use super::super::progress::ConsumerProgress;
use super::super::start_at::StartAt;
use super::{Activity, BufferedItem, FetchBuffer, PartitionState};
use crate::error::ConsumeError;

/// The limit of queued events, for an application that does not read. The oldest are dropped.
const EVENTS_MAX: usize = 256;

/// A partition whose reading starts.
#[derive(Clone, Debug)]
pub(crate) struct PartitionStart {
    pub(crate) topic: TopicName,
    pub(crate) id: TopicId,
    pub(crate) partition: PartitionIndex,
    pub(crate) at: Offset,
    /// The leader epoch of the last record before `at`, if known.
    pub(crate) last_epoch: LeaderEpoch,
    /// The policy that chose the offset, if none was committed.
    pub(crate) origin: Option<StartAt>,
    pub(crate) stop: Option<Offset>,
    pub(crate) committed: Option<Offset>,
}

impl FetchBuffer {
    /// Starts to read a partition. A partition that was assigned before keeps its slot.
    pub(crate) fn begin(&mut self, begin: &PartitionStart) -> usize {
        let known = self.find(begin.topic.as_str(), begin.partition);
        let slot = known.unwrap_or_else(|| {
            let topic = &begin.topic;
            let partition = begin.partition;
            self.partitions.push(PartitionState::new(
                topic,
                begin.id,
                partition,
                begin.at,
                begin.origin,
            ));
            self.partitions.len() - 1
        });
        self.forget(slot);
        if let Some(state) = self.partitions.get_mut(slot) {
            let progress = ConsumerProgress::new(begin.at);
            progress.set_epoch(begin.last_epoch);
            progress.commit(begin.committed.unwrap_or(Offset::NONE));
            let is_finished = begin.stop.is_some_and(|stop| begin.at >= stop);
            *state = PartitionState {
                generation: state.generation + 1,
                activity: if is_finished { Activity::Finished } else { Activity::Reading },
                last_epoch: begin.last_epoch,
                stop: begin.stop,
                progress: Arc::new(progress),
                former_progress: known.map(|_| state.progress.clone()),
                ..PartitionState::new(
                    &begin.topic,
                    begin.id,
                    begin.partition,
                    begin.at,
                    begin.origin,
                )
            };
        }
        self.queue.push_back(BufferedItem::Moved { slot, to: begin.at });
        self.wake();
        slot
    }

    /// Revokes partitions: discards their prefetched data and returns no more of it. The
    /// application keeps the record it is working on until its next call; then
    /// [`Self::is_released`] is true.
    pub(crate) fn revoke(&mut self, slots: &[usize], event: GroupEvent) {
        self.drop_partitions(slots);
        for slot in slots {
            if let Some(state) = self.partitions.get_mut(*slot) {
                state.is_event_pending = self.wants_events;
            }
        }
        self.push_event(event, slots.to_vec());
    }

    /// Drops partitions at once, without waiting for the application to release them. The group may
    /// assign others, so reading does not end before [`Self::set_open`] says so.
    pub(crate) fn drop_partitions(&mut self, slots: &[usize]) {
        self.is_open = true;
        for slot in slots {
            self.end(*slot, Activity::Gone);
            if let Some(state) = self.partitions.get_mut(*slot) {
                state.progress.end();
            }
        }
    }

    /// Notes that other members may read these partitions.
    pub(crate) fn release_partitions(&self, slots: &[usize]) {
        for state in slots.iter().filter_map(|slot| self.partitions.get(*slot)) {
            state.progress.release();
        }
    }

    /// The start offset of a partition that was assigned again, until the handle has reached it.
    pub(crate) fn unseen_start(&self, slot: usize) -> Option<Offset> {
        let state = self.partitions.get(slot)?;
        state.former_progress.is_some().then_some(state.begin)
    }

    /// Whether the application has finished with the partition's data and has handled the event.
    pub(crate) fn is_released(&self, slot: usize) -> bool {
        self.partitions
            .get(slot)
            .is_none_or(|state| !state.is_being_read && !state.is_event_pending)
    }

    /// Notes that the application has handled the event that revokes these partitions.
    pub(crate) fn event_handled(&mut self, slots: &[usize]) {
        for slot in slots {
            if let Some(state) = self.partitions.get_mut(*slot) {
                state.is_event_pending = false;
            }
        }
    }

    /// Queues a group event. A revocation goes before the prefetched data, but stays after earlier
    /// events: the application must not get the assignment of a partition after its revocation.
    pub(crate) fn push_event(&mut self, event: GroupEvent, slots: Vec<usize>) {
        let waiting =
            self.queue.iter().filter(|item| matches!(item, BufferedItem::Event { .. })).count();
        if waiting >= EVENTS_MAX {
            let is_event = |item: &BufferedItem| matches!(item, BufferedItem::Event { .. });
            if let Some(oldest) = self.queue.iter().position(is_event)
                && let Some(BufferedItem::Event { slots, .. }) = self.queue.remove(oldest)
            {
                self.event_handled(&slots);
            }
        }
        let item = BufferedItem::Event { event: Box::new(event), slots };
        if matches!(&item, BufferedItem::Event { slots, .. } if !slots.is_empty()) {
            let is_event = |item: &BufferedItem| matches!(item, BufferedItem::Event { .. });
            let (mut events, data): (VecDeque<_>, VecDeque<_>) =
                std::mem::take(&mut self.queue).into_iter().partition(is_event);
            events.push_back(item);
            events.extend(data);
            self.queue = events;
        } else {
            self.queue.push_back(item);
        }
        self.wake();
    }

    /// Queues an error that does not concern a single partition.
    pub(crate) fn push_error(&mut self, error: ConsumeError) {
        self.queue.push_back(BufferedItem::Error { slot: None, error });
        self.wake();
    }

    /// Notes that the application takes events.
    pub(crate) const fn want_events(&mut self) {
        self.wants_events = true;
    }

    /// Whether the application gets events, and so needs no warning in the log.
    pub(crate) const fn reports_events(&self) -> bool {
        self.wants_events
    }

    /// Sets whether a group may still assign partitions.
    pub(crate) fn set_open(&mut self, is_open: bool) {
        self.is_open = is_open;
        if !is_open {
            self.wake();
        }
    }

    /// Whether the handle is waiting for an item.
    pub(crate) const fn has_waiting_reader(&self) -> bool {
        self.waker.is_some()
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;
    use std::time::Duration;

    use super::*;
    use crate::consumer::{AssignedPartition, GroupPartition};

    /// Assigns a partition. Returns its slot.
    fn assign(buffer: &mut FetchBuffer, partition: i32) -> usize {
        let topic = TopicName::new("events").unwrap();
        let partition = PartitionIndex::new(partition);
        let slot = buffer.begin(&PartitionStart {
            topic: topic.clone(),
            id: TopicId::from_bytes([7; 16]),
            partition,
            at: Offset::ZERO,
            last_epoch: LeaderEpoch::UNCHECKED,
            origin: None,
            stop: None,
            committed: None,
        });
        let offset = Offset::ZERO;
        let committed = false;
        let partitions = vec![AssignedPartition { topic, partition, offset, committed }];
        buffer.push_event(GroupEvent::Assigned { partitions }, Vec::new());
        slot
    }

    /// The remaining items of the queue.
    fn items(buffer: &mut FetchBuffer) -> Vec<&'static str> {
        let items = std::iter::from_fn(|| buffer.pop(Waker::noop()));
        let name = |item| match item {
            BufferedItem::Moved { .. } => "start",
            BufferedItem::Event { event, .. } if matches!(*event, GroupEvent::Assigned { .. }) => {
                "assigned"
            }
            BufferedItem::Event { .. } => "revoking",
            _ => "other",
        };
        items.map(name).collect()
    }

    /// The group's task decides only after its listener has run whether reading goes on.
    #[test]
    fn lost_partition_does_not_end_reading() {
        let mut buffer = FetchBuffer::default();
        let slot = assign(&mut buffer, 0);
        buffer.set_open(false);
        buffer.drop_partitions(&[slot]);
        items(&mut buffer);
        assert!(!buffer.is_over());
    }

    #[test]
    fn revocation_follows_its_assignment() {
        let mut buffer = FetchBuffer::default();
        assign(&mut buffer, 0);
        let slot = assign(&mut buffer, 1);
        let topic = TopicName::new("events").unwrap();
        let partition = PartitionIndex::new(1);
        let partitions = vec![GroupPartition { topic, partition }];
        buffer.revoke(&[slot], GroupEvent::Revoking { partitions, within: Duration::ZERO });
        assert_eq!(items(&mut buffer), ["assigned", "assigned", "revoking", "start"]);
    }
}
