//! Revocation: waits for the application, commits and releases partitions; or drops lost partitions
//! at once.

use thalweg_protocol::TopicPartition;

use super::super::Worker;
use super::super::commits::Purpose;
use super::{OwnedPartition, Stage};
use crate::clock::{Instant, now};
use crate::consumer::group::event::GroupEvent;

impl Worker {
    /// Starts to revoke partitions: the consumer returns no more of their records, and the
    /// application can finish its work.
    pub(in super::super) fn revoke(&mut self, partitions: &[TopicPartition], until: Instant) {
        let asked = now();
        let mut slots = Vec::new();
        let mut names = Vec::new();
        let mut at_once = Vec::new();
        for at in partitions {
            let Some(owned) = self.owned.get_mut(at) else {
                at_once.push(*at);
                continue;
            };
            names.push(owned.group_partition(*at));
            if let Some(slot) = owned.slot() {
                owned.stage = Stage::Revoking { slot, until };
                slots.push(slot);
            } else {
                self.owned.remove(at);
                at_once.push(*at);
            }
        }
        if !names.is_empty() {
            let event = GroupEvent::Revoking {
                partitions: names,
                within: until.saturating_duration_since(asked),
            };
            self.shared.buffer().revoke(&slots, event.clone());
            self.shared.wake.notify_one();
            self.notify(&event);
        }
        if let Some(member) = &mut self.member {
            member.released(&at_once, asked);
        }
    }

    /// Commits and releases the revoked partitions that the application has finished or that are
    /// overdue.
    pub(in super::super) fn release_finished(&mut self, now: Instant) {
        let mut in_time = Vec::new();
        let mut late = Vec::new();
        {
            let buffer = self.shared.buffer();
            for (at, owned) in &self.owned {
                if let Stage::Revoking { slot, until, .. } = owned.stage {
                    if buffer.is_released(slot) {
                        in_time.push((*at, slot));
                    } else if now >= until {
                        late.push((*at, slot));
                    } else {
                        self.wake_at = self.wake_at.min(until);
                    }
                }
            }
        }
        for (partitions, in_time) in [(in_time, true), (late, false)] {
            if !partitions.is_empty() {
                self.commit_and_release(&partitions, in_time, now);
            }
        }
        let overdue = |owned: &OwnedPartition| match owned.stage {
            Stage::Committing { until } => now >= until,
            _ => false,
        };
        let overdue: Vec<_> =
            self.owned.iter().filter(|(_, owned)| overdue(owned)).map(|(at, _)| *at).collect();
        if !overdue.is_empty() {
            self.release(&overdue);
        }
    }

    fn commit_and_release(
        &mut self,
        partitions: &[(TopicPartition, usize)],
        in_time: bool,
        now: Instant,
    ) {
        let mut ats = Vec::new();
        let mut names = Vec::new();
        let until = now + self.options.group.close_timeout;
        for (at, _) in partitions {
            if let Some(owned) = self.owned.get_mut(at) {
                owned.stage = Stage::Committing { until };
                names.push(owned.group_partition(*at));
                ats.push(*at);
            }
        }
        self.wake_at = self.wake_at.min(until);
        let event = GroupEvent::Revoked { partitions: names, in_time };
        self.shared.buffer().push_event(event.clone(), Vec::new());
        self.notify(&event);
        let slots: Vec<_> = partitions.iter().map(|(_, slot)| *slot).collect();
        let items = self.uncommitted(Some(&slots));
        if items.is_empty() || self.commits.are_manual() {
            self.release(&ats);
        } else {
            self.queue_commit(items, Purpose::Revoking(ats), until);
        }
    }

    /// Releases these partitions; the next heartbeat reports it and is sent at once.
    pub(in super::super) fn release(&mut self, partitions: &[TopicPartition]) {
        for at in partitions {
            let done = |owned: &OwnedPartition| matches!(owned.stage, Stage::Committing { .. });
            if self.owned.get(at).is_some_and(done) {
                self.owned.remove(at);
            }
        }
        if let Some(member) = &mut self.member {
            member.released(partitions, now());
        }
        self.update_open();
    }

    /// Drops lost partitions: other members may read them already.
    pub(in super::super) fn drop_partitions(
        &mut self,
        partitions: &[TopicPartition],
        reason: String,
    ) {
        let mut slots = Vec::new();
        let mut names = Vec::new();
        for at in partitions {
            if let Some(owned) = self.owned.remove(at) {
                slots.extend(owned.slot());
                names.push(owned.group_partition(*at));
            }
        }
        if names.is_empty() {
            return;
        }
        let event = GroupEvent::Lost { partitions: names, reason };
        {
            let mut buffer = self.shared.buffer();
            buffer.drop_partitions(&slots);
            buffer.push_event(event.clone(), Vec::new());
        }
        self.shared.wake.notify_one();
        self.notify(&event);
    }
}
