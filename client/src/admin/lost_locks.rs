//! The locks that the workers of queues have recently lost.

use std::collections::BTreeMap;

use thalweg_protocol::native::DescribeLostLocksRequest;

use super::Admin;
use crate::error::AdminError;

/// The locks that the workers of one queue have lost in the last five to ten minutes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostLocks {
    /// The locks that have expired.
    pub expired: u64,
    /// The jobs whose acknowledgement or renewal was refused, because their lock had ended.
    pub late: u64,
    /// The jobs that were accepted or rejected since the first of these losses, at the brokers that
    /// have had losses.
    pub finished: u64,
}

impl Admin {
    /// The lost locks of those of these queues that have any. Leaves out the brokers that do not
    /// respond.
    pub async fn lost_locks(
        &self,
        queues: Vec<String>,
    ) -> Result<BTreeMap<String, LostLocks>, AdminError> {
        let answers = self.ask_all(&DescribeLostLocksRequest { groups: queues }).await?;
        let mut sums = BTreeMap::<_, LostLocks>::new();
        for queue in answers.into_iter().filter_map(|it| it.1.ok()).flat_map(|it| it.queues) {
            let sum = sums.entry(queue.group).or_default();
            sum.expired = sum.expired.saturating_add(queue.expired);
            sum.late = sum.late.saturating_add(queue.late);
            sum.finished = sum.finished.saturating_add(queue.finished);
        }
        Ok(sums)
    }
}
