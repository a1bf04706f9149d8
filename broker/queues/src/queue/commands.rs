//! Runs the commands of operators, which wait in the deferred acknowledgements of their partition.

use std::task::Poll;

use thalweg_protocol::native::{ApiError, ListJobsResponse};
use thalweg_protocol::{ErrorCode, TopicPartition};

use super::{Queue, Stage};
use crate::context::QueueContext;
use crate::request::{Acknowledgement, QueueCommandReport, QueueError};

impl Queue {
    /// Runs the commands of an open queue partition. A pending change holds back the later changes.
    pub(super) fn run_commands(
        &mut self,
        topic_partition: TopicPartition,
        context: &QueueContext<'_>,
    ) {
        let Some(tracked) = self.tracked.get_mut(&topic_partition) else { return };
        let Stage::Open(partition) = &mut tracked.stage else { return };
        let mut has_pending_change = false;
        tracked.deferred.retain(|&(id, index)| {
            let Some(pending) = self.requests.get_mut(id) else { return false };
            let result = match &pending.acknowledgements[index].1 {
                Acknowledgement::List(filter) => {
                    let Poll::Ready(list) = partition.list(filter, pending.arrived, context) else {
                        return true;
                    };
                    pending.response.reports.push(QueueCommandReport::List(list));
                    Ok(())
                }
                Acknowledgement::Change(change) if !has_pending_change => {
                    match partition.change((id, index), change, context) {
                        Poll::Pending => {
                            has_pending_change = true;
                            return true;
                        }
                        // The response waits until the change is saved, which completes this part.
                        Poll::Ready(Ok(outcome)) => {
                            pending.response.reports.push(QueueCommandReport::Change(outcome));
                            return false;
                        }
                        Poll::Ready(Err(error)) => Err(QueueError::Log(error)),
                    }
                }
                _ => return true,
            };
            pending.response.acknowledged[index] = result;
            self.requests.complete_part(id);
            false
        });
    }

    /// Forgets a partition in which the queue has not begun. Its lists are empty, and its changes
    /// fail.
    pub(super) fn leave_unbegun(
        &mut self,
        topic_partition: TopicPartition,
        unscanned: u64,
        context: &QueueContext<'_>,
    ) {
        for (id, index) in self.tracked.remove(&topic_partition).map_or_default(|it| it.deferred) {
            let Some(pending) = self.requests.complete_part(id) else { continue };
            pending.response.acknowledged[index] = if matches!(
                pending.acknowledgements[index].1,
                Acknowledgement::List(_)
            ) {
                let is_paused = context.settings.is_paused;
                let list = ListJobsResponse {
                    is_paused,
                    matches: 0,
                    unscanned,
                    jobs: Vec::new(),
                    errors: Vec::new(),
                };
                pending.response.reports.push(QueueCommandReport::List(list));
                Ok(())
            } else {
                let message = "no worker has begun in this partition; on a standby, change the job at the source or after the promotion";
                Err(QueueError::Log(ApiError::new(ErrorCode::InvalidRequest, message)))
            };
        }
    }
}
