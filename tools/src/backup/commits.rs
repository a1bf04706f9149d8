//! Asks the coordinators for the commits of transactions, and waits for their markers.
//!
//! A commit is acknowledged before its markers are written, and a restore aborts every transaction
//! without a marker. Without that wait a backup could lack an acknowledged commit, or a part of it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thalweg_client::admin::{ProducerId, TransactionState};
use thalweg_client::{Admin, AdminError, CallError, Offset, PartitionIndex, TimestampMs};
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_protocol::native::{
    ExportCommitsRequest, ExportCommitsResponse, ShardPosition, TransactionalOffset,
};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

const EARLIER_RELEASE: &str = "a broker of release 0.6.0 cannot tell their offsets (until all \
                               brokers are upgraded, the program of 0.6.0 can make the backup)";

/// Identifies a transaction by its producer and its start. The epoch changes if the producer
/// restarts meanwhile.
type Unfinished = (ProducerId, Option<TimestampMs>);

/// An offset in the log of each shard.
pub(super) type ShardOffsets = BTreeMap<PartitionIndex, i64>;

/// The responses of all shards.
#[derive(Default)]
pub(super) struct ShardCommits {
    pub(super) ends: ShardOffsets,
    unfinished: BTreeSet<Unfinished>,
    pub(super) offsets: Vec<TransactionalOffset>,
    /// The reason why `offsets` may lack some.
    pub(super) gap: Option<&'static str>,
}

pub(super) struct Coordinators<'a> {
    pub(super) admin: &'a Admin,
    /// The limit of each wait.
    pub(super) timeout: Duration,
}

impl Coordinators<'_> {
    /// Waits until the commits that are decided now have their markers. Returns the producers of
    /// those that still lack some after the timeout.
    pub(super) async fn await_markers(&self) -> Result<BTreeSet<ProducerId>, Failure> {
        let started = Started::now();
        let mut awaited = self.ask(&ShardOffsets::new()).await?.unfinished;
        while !awaited.is_empty() && started.elapsed() < self.timeout {
            tokio::time::sleep(POLL_INTERVAL).await;
            let still = self.ask(&ShardOffsets::new()).await?.unfinished;
            awaited.retain(|commit| still.contains(commit));
        }
        Ok(awaited.into_iter().map(|(producer, _)| producer).collect())
    }

    /// Asks every shard, also for the offsets that transactions have committed `from` there on.
    pub(super) async fn ask(&self, from: &ShardOffsets) -> Result<ShardCommits, Failure> {
        let from = from
            .iter()
            .map(|(shard, offset)| ShardPosition { shard: *shard, offset: Offset::new(*offset) });
        let request = ExportCommitsRequest { from: from.collect() };
        let started = Started::now();
        loop {
            let responses = match self.admin.export_commits(&request).await {
                Err(AdminError::Unreachable { last: CallError::Unsupported { .. }, .. }) => {
                    return self.ask_earlier_release().await;
                }
                responses => responses?,
            };
            match ShardCommits::of(responses) {
                Ok(commits) => return Ok(commits),
                Err(cause) if started.elapsed() >= self.timeout => return Err(unlisted(&cause)),
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Brokers of release 0.6.0 only list the transactions that the user may describe.
    async fn ask_earlier_release(&self) -> Result<ShardCommits, Failure> {
        let listing = self.admin.list_transactions(true).await?;
        if let Some(missing) = listing.missing.first() {
            return Err(unlisted(&missing.error.message));
        }
        let listed = listing.transactions.into_iter();
        let decided = listed.filter(|it| it.state == TransactionState::Committing);
        Ok(ShardCommits {
            unfinished: decided.map(|commit| (commit.producer, commit.start_time)).collect(),
            gap: Some(EARLIER_RELEASE),
            ..ShardCommits::default()
        })
    }
}

impl ShardCommits {
    /// Fails unless exactly one broker has responded for each shard.
    fn of(responses: Vec<ExportCommitsResponse>) -> Result<Self, String> {
        let mut commits = Self::default();
        let mut shards = 0;
        let mut ends = 0;
        for response in responses {
            if let Some(missing) = response.missing.into_iter().next() {
                return Err(missing.error.message);
            }
            shards = shards.max(usize::try_from(response.shards).unwrap_or(usize::MAX));
            ends += response.ends.len();
            commits.ends.extend(response.ends.iter().map(|end| (end.shard, end.offset.get())));
            let unfinished = response.unfinished.iter();
            commits.unfinished.extend(unfinished.map(|it| (it.producer, it.start_time)));
            commits.offsets.extend(response.offsets);
            if !response.is_complete {
                commits.gap = Some("the coordinators no longer have all their offsets");
            }
        }
        if commits.ends.len() != shards || ends != shards {
            return Err("a partition of __consumer_offsets has no leader".to_owned());
        }
        Ok(commits)
    }
}

fn unlisted(cause: &str) -> Failure {
    Failure::failed(format!("the backup could lack transactions: {cause}"))
}
