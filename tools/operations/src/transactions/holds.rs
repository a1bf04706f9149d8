//! Finds the open transactions that hold back the readers of groups.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::join_all;
use thalweg_client::admin::{DescribedGroup, StableEnd};
use thalweg_client::{Admin, PartitionIndex, TopicId};
use tokio::time::timeout;

use super::shown::ShownTransaction;
use crate::clock::wall_clock;
use crate::sorting::sort_by_key;

/// Only the oldest transactions are described, because a busy cluster has many that end at once.
const DESCRIBED_MAX: usize = 32;

/// The partitions with an open transaction in which a group has a lag.
#[derive(Clone, Debug, Default)]
pub struct Holds {
    ends: HashMap<(TopicId, PartitionIndex), StableEnd>,
    /// The oldest first.
    transactions: Vec<ShownTransaction>,
}

impl Holds {
    /// Asks the leaders, and the coordinators only if a transaction is open. Returns the findings
    /// so far at the deadline.
    pub async fn find(admin: &Admin, groups: &[DescribedGroup], deadline: Duration) -> Self {
        let mut holds = Self::default();
        let ask = Box::pin(async {
            let ends = admin.stable_ends(groups).await;
            holds.ends.extend(ends.into_iter().map(|ends| ((ends.topic, ends.partition), ends)));
            if !holds.ends.is_empty() {
                holds.transactions = oldest_transactions(admin).await;
            }
        });
        let _ = timeout(deadline, ask).await;
        holds
    }

    pub(crate) fn stable_end(&self, topic: TopicId, index: PartitionIndex) -> Option<&StableEnd> {
        self.ends.get(&(topic, index))
    }

    /// The oldest transaction in the partition; `None` if the user may not describe it, or no
    /// coordinator knows it.
    pub(crate) fn transaction(&self, topic: &str, partition: i32) -> Option<&ShownTransaction> {
        self.transactions.iter().find(|transaction| {
            transaction
                .partitions
                .iter()
                .any(|written| written.topic == topic && written.partition == partition)
        })
    }
}

async fn oldest_transactions(admin: &Admin) -> Vec<ShownTransaction> {
    let Ok(listing) = admin.list_transactions(true).await else { return Vec::new() };
    let mut listed = listing.transactions;
    sort_by_key(&mut listed, |it| it.start_time);
    listed.truncate(DESCRIBED_MAX);
    // A listing has no partitions.
    let mut asked = Vec::new();
    for transaction in &listed {
        asked.push(admin.describe_transaction(&transaction.transactional_id));
    }
    let described = join_all(asked).await.into_iter().flatten();
    described.map(|transaction| ShownTransaction::new(transaction, wall_clock())).collect()
}
