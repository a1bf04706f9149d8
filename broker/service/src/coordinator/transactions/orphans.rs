//! Finds and aborts orphans: open transactions that no coordinator knows, such as after a shard has
//! lost records.
//!
//! A participant does not know the transactional id, so it asks all shards. It notes the
//! transaction before it asks, and aborts only that same transaction: a later transaction may have
//! been enlisted after the answers.
//!
//! The *suspects* are the transactions that were open during a whole
//! `transactions.orphan_check_interval_ms`. Each shard writes a record before it answers, which a
//! deposed leader cannot commit. Kafka's `WriteTxnMarkers` runs the same check at once.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::OFFSETS_TOPIC;
use thalweg_groups::{Request, ShardResponse};
use thalweg_partition::OpenTransaction;
use thalweg_protocol::{ProducerId, TopicPartition, TransactionNumber};
use thalweg_runtime::run_blocking;

use crate::coordinator::calls::{Calls, is_committed, known_to_any};
use crate::coordinator::error::CoordinatorError;
use crate::coordinator::messages::{ShardCall, ShardReply};

/// The time for the answers of all shards, and again for an abort.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// The suspects in one call.
const SUSPECTS_MAX: usize = 4_096;

/// An open transaction at a participant that is led here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Suspect {
    Records(TopicPartition, OpenTransaction),
    /// Pending offsets in a shard.
    Offsets(TopicPartition, ProducerId, TransactionNumber),
}

impl Suspect {
    const fn producer_and_participant(&self) -> (ProducerId, TopicPartition) {
        match *self {
            Self::Records(partition, open) => (open.pair.id, partition),
            Self::Offsets(shard, producer, _) => (producer, shard),
        }
    }
}

#[derive(Clone, Debug)]
pub(in crate::coordinator) struct Orphans {
    calls: Calls,
}

impl Orphans {
    pub(in crate::coordinator) const fn new(calls: Calls) -> Self {
        Self { calls }
    }

    /// After each interval, checks the transactions that were open during all of it.
    pub(in crate::coordinator) async fn run(self, interval: Duration) {
        let mut open_before = HashSet::new();
        loop {
            tokio::time::sleep(interval).await;
            let open = self.in_partitions(None).await;
            let mut suspects: Vec<_> = open.intersection(&open_before).copied().collect();
            open_before = open;
            suspects.extend(self.in_shards(interval).await);
            for suspects in suspects.chunks(SUSPECTS_MAX) {
                if let Err(error) = self.abort_unknown(suspects).await {
                    tracing::debug!(%error, "cannot check open transactions; retrying later");
                }
            }
        }
    }

    /// Checks the open transaction of one producer at one participant now. Returns whether it was
    /// aborted as an orphan.
    pub(in crate::coordinator) async fn check(
        &self,
        participant: TopicPartition,
        producer: ProducerId,
    ) -> Result<bool, CoordinatorError> {
        let mut suspects = Vec::from_iter(self.in_partitions(Some(participant)).await);
        suspects.extend(self.in_shard(participant, Duration::ZERO).await);
        suspects.retain(|suspect| suspect.producer_and_participant().0 == producer);
        Ok(!suspects.is_empty() && self.abort_unknown(&suspects).await? > 0)
    }

    /// The open transactions of all partitions that are led here, or of `only` one partition.
    async fn in_partitions(&self, only: Option<TopicPartition>) -> HashSet<Suspect> {
        let table = Arc::clone(&self.calls.router.options().table);
        run_blocking(move || {
            let partitions = only.map_or_else(
                || table.online(),
                |topic_partition| Vec::from_iter(table.get(topic_partition)),
            );
            let mut suspects = HashSet::new();
            for partition in partitions {
                let open = partition.open_transactions().unwrap_or_default();
                suspects.extend(
                    open.into_iter()
                        .map(|open| Suspect::Records(partition.topic_partition(), open)),
                );
            }
            suspects
        })
        .await
    }

    async fn in_shards(&self, age_min: Duration) -> Vec<Suspect> {
        let mut suspects = Vec::new();
        for shard in self.calls.router.loaded_shards() {
            suspects.extend(self.in_shard(shard, age_min).await);
        }
        suspects
    }

    /// The transactions whose offsets have been pending for `age_min`, if `shard` is a shard that
    /// is served here.
    async fn in_shard(&self, shard: TopicPartition, age_min: Duration) -> Vec<Suspect> {
        let router = &self.calls.router;
        if router.image().topic_named(OFFSETS_TOPIC).is_none_or(|topic| topic.id != shard.topic) {
            return Vec::new();
        }
        let asked = router.ask_shard(shard.partition, Request::SuspectOrphans(age_min), ANSWER_MAX);
        let Ok(ShardResponse::Suspects(pending)) = asked.await else { return Vec::new() };
        let suspect = |(producer, number)| Suspect::Offsets(shard, producer, number);
        pending.into_iter().map(suspect).collect()
    }

    /// Aborts the suspects that no shard knows. Returns their number.
    async fn abort_unknown(&self, suspects: &[Suspect]) -> Result<usize, CoordinatorError> {
        let known = self.known(suspects).await?;
        let mut aborted = 0;
        for (suspect, is_known) in suspects.iter().zip(known) {
            if !is_known && self.abort(*suspect).await? {
                aborted += 1;
            }
        }
        Ok(aborted)
    }

    /// For each suspect, whether any shard of the cluster knows it. Fails unless every shard
    /// answers.
    async fn known(&self, suspects: &[Suspect]) -> Result<Vec<bool>, CoordinatorError> {
        self.calls.router.offsets_topic(ANSWER_MAX).await?;
        let call = |shards| {
            let suspects = suspects.iter().map(Suspect::producer_and_participant).collect();
            ShardCall::CheckOrphans { shards, suspects }
        };
        let mut answers = Vec::new();
        for reply in self.calls.call_all_shards(call, ANSWER_MAX).await? {
            let ShardReply::Known(known) = reply else { return Err(CoordinatorError::OtherAnswer) };
            answers.push(known);
        }
        known_to_any(&answers, suspects.len())
    }

    /// Returns whether the transaction was still open, and its abort is committed.
    async fn abort(&self, orphan: Suspect) -> Result<bool, CoordinatorError> {
        let router = &self.calls.router;
        let options = self.calls.router.options();
        match orphan {
            Suspect::Records(topic_partition, open) => {
                let now = options.clock.stamp();
                let appended =
                    options.table.get(topic_partition).and_then(|it| it.abort_orphan(open, now));
                // A partition that refuses the marker has another leader, or is checked again
                // later.
                let Ok(Some(accepted)) = appended else { return Ok(false) };
                Ok(is_committed(accepted.commit, ANSWER_MAX).await)
            }
            Suspect::Offsets(shard, producer, number) => {
                let request = Request::AbortOrphan(producer, number);
                let answer = router.ask_shard(shard.partition, request, ANSWER_MAX).await?;
                let was_pending = answer == ShardResponse::OrphanAborted(true);
                if was_pending {
                    tracing::warn!(shard = %shard.partition, %producer, "discarded the pending offsets of a transaction that no coordinator knows");
                    options.metrics.transactions.orphans.increment(1);
                }
                Ok(was_pending)
            }
        }
    }
}
