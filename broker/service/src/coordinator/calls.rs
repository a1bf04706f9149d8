//! Makes and answers the calls between shards and partitions. A call to this broker skips the
//! network.
//!
//! Each participant of a transaction needs a [permit](super::transactions::permits) before the
//! first write, and gets a marker at the end. Participants also ask about
//! [suspects](super::transactions::orphans), which may be orphans.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::future::ready;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::{BoxFuture, Either, join_all, try_join_all};
use thalweg_cluster::{Image, OFFSETS_TOPIC};
use thalweg_groups::{
    Enlistment, Request, ShardResponse, TransactionOutcome, TransactionRequest, shard_of,
};
use thalweg_partition::NoPeers;
use thalweg_protocol::{
    BrokerId, ErrorCode, LeaderEpoch, PartitionIndex, ProducerId, TopicPartition,
};
use thalweg_registry::validation::{Listings, Question};
use thalweg_runtime::transport::PeerError;
use thalweg_safeguards::defects::{Defect, planted};
use tokio::time::timeout;

use super::dead_letters::append_letters;
use super::error::CoordinatorError;
use super::messages::{Marked, ShardCall, ShardReply};
use super::router::Router;

/// The time for the reply of another broker to arrive after that broker has stopped waiting.
const REPLY_MAX: Duration = Duration::from_millis(500);

/// Sends calls to other brokers.
pub trait CallShards: Debug + Send + Sync + 'static {
    /// A call may wait for another transaction, so it must delay neither other calls nor
    /// replication.
    fn call_shard(
        &self,
        broker: BrokerId,
        call: ShardCall,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<ShardReply, PeerError>>;
}

/// For a broker without other brokers.
impl CallShards for NoPeers {
    fn call_shard(
        &self,
        broker: BrokerId,
        _: ShardCall,
        _: Duration,
    ) -> BoxFuture<'_, Result<ShardReply, PeerError>> {
        Box::pin(ready(Err(PeerError::NoAddress { peer: format!("broker {broker}") })))
    }
}

/// Answers [`ShardCall::ListSchemas`], which needs the handlers' proof of leadership.
pub trait ListSchemas: Debug + Send + Sync + 'static {
    fn list_schemas(
        &self,
        questions: Vec<Question>,
        within: Duration,
    ) -> BoxFuture<'_, Result<Listings, CoordinatorError>>;
}

/// Both ends of the calls. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Calls {
    pub(super) router: Router,
    pub(super) peers: Arc<dyn CallShards>,
    /// Set when the broker begins to serve clients.
    pub(super) schemas: Arc<OnceLock<Box<dyn ListSchemas>>>,
}

impl Calls {
    pub fn list_schemas_with(&self, lister: Box<dyn ListSchemas>) {
        assert!(self.schemas.set(lister).is_ok(), "a broker has one registry");
    }

    /// Calls `broker`, which works on the call for at most `within`.
    ///
    /// Boxed, so that it is compiled once, and not for each caller.
    pub(crate) fn call(
        &self,
        broker: BrokerId,
        call: ShardCall,
        within: Duration,
    ) -> BoxFuture<'_, Result<ShardReply, CoordinatorError>> {
        Box::pin(async move {
            if broker == self.router.me() {
                return self.answer(call, within).await;
            }
            Ok(self.peers.call_shard(broker, call, within + REPLY_MAX).await?)
        })
    }

    /// Calls the leader of the shard of a group or a transactional id. Ends with `None` when the
    /// metadata names another leader, because a dead broker never answers.
    pub(crate) async fn call_shard_of(
        &self,
        key: &str,
        call: ShardCall,
        within: Duration,
    ) -> Option<Result<ShardReply, CoordinatorError>> {
        let leader = match self.router.leader_of(key, within).await {
            Ok((shard, BrokerId::NONE)) => return Some(Err(CoordinatorError::NoLeader { shard })),
            Ok((_, leader)) => leader,
            Err(error) => return Some(Err(error)),
        };
        let mut images = self.router.options().metadata.subscribe();
        let replaced = async { images.wait_for(|it| coordinator(it, key) != leader).await.is_ok() };
        tokio::select! {
            biased;
            reply = self.call(leader, call, within) => Some(reply),
            true = replaced => None,
        }
    }

    /// Sends each leader of shards the call for its shards. Fails unless every shard answers.
    /// Without `__consumer_offsets` there is no reply.
    pub(super) async fn call_all_shards(
        &self,
        call: impl Fn(Vec<PartitionIndex>) -> ShardCall,
        within: Duration,
    ) -> Result<Vec<ShardReply>, CoordinatorError> {
        let image = self.router.image();
        let mut by_leader: BTreeMap<BrokerId, Vec<PartitionIndex>> = BTreeMap::new();
        for entry in image.topic_named(OFFSETS_TOPIC).iter().flat_map(|it| it.partitions.iter()) {
            if entry.leader == BrokerId::NONE {
                return Err(CoordinatorError::NoLeader { shard: entry.index });
            }
            by_leader.entry(entry.leader).or_default().push(entry.index);
        }
        let calls = by_leader.into_iter().map(|(leader, led)| self.call(leader, call(led), within));
        try_join_all(calls.collect::<Vec<_>>()).await
    }

    /// Answers another broker, which waits for `timeout`.
    pub(super) async fn answer_peer(
        &self,
        call: ShardCall,
        timeout: Duration,
    ) -> Result<ShardReply, CoordinatorError> {
        self.answer(call, timeout.saturating_sub(REPLY_MAX)).await
    }

    async fn answer(
        &self,
        call: ShardCall,
        within: Duration,
    ) -> Result<ShardReply, CoordinatorError> {
        match call {
            ShardCall::Permit { id, pair, enlists, participants } => {
                let mode = if enlists { Enlistment::Implicit } else { Enlistment::Verify };
                let enlist = TransactionRequest::Enlist { pair, participants, mode };
                match self.router.ask(Request::Transaction(id, enlist), within).await? {
                    ShardResponse::Permit(number) => Ok(ShardReply::Permit(number)),
                    _ => Err(CoordinatorError::OtherAnswer),
                }
            }
            ShardCall::WriteMarkers { shard, shard_epoch, outcome, participants } => {
                self.check_sender(shard, shard_epoch)?;
                let written = participants
                    .into_iter()
                    .map(|topic_partition| self.mark(topic_partition, outcome, within));
                Ok(ShardReply::Marked(join_all(written).await.into_iter().flatten().collect()))
            }
            ShardCall::CheckOrphans { shards, suspects } => {
                self.known(&shards, &suspects, within).await.map(ShardReply::Known)
            }
            ShardCall::Queue { call } => match self.router.ask(Request::Queue(call), within).await?
            {
                ShardResponse::Queue(reply) => Ok(ShardReply::Queue(reply)),
                _ => Err(CoordinatorError::OtherAnswer),
            },
            ShardCall::AppendLetters { target, letters } => {
                let commit = append_letters(self.router.options(), target, letters).await?;
                if is_committed(commit, within).await {
                    return Ok(ShardReply::Appended);
                }
                let message = "the dead letters were not committed in time".to_owned();
                Err(CoordinatorError::Refused { code: ErrorCode::OutcomeUnknown, message })
            }
            ShardCall::Wake { group, partitions } => {
                // The coordinator repeats a wake-up that is lost.
                drop(self.router.options().wakes.send((group, partitions)));
                Ok(ShardReply::Woken)
            }
            ShardCall::Topics { group } => {
                match self.router.ask(Request::Topics(group), within).await? {
                    ShardResponse::Topics(topics) => Ok(ShardReply::Topics(topics)),
                    _ => Err(CoordinatorError::OtherAnswer),
                }
            }
            ShardCall::ListQueueStarts { shards } => {
                let take = |answer| match answer {
                    ShardResponse::QueueStarts(queues) => Some(queues),
                    _ => None,
                };
                let queues = self.gather(&shards, &Request::ListQueueStarts, take, within).await?;
                Ok(ShardReply::QueueStarts(queues))
            }
            ShardCall::FindReadOffsets { shards, except, partitions } => {
                let take = |answer| match answer {
                    ShardResponse::ReadOffsets(offsets) => Some(offsets),
                    _ => None,
                };
                let request = Request::FindReadOffsets(except, partitions);
                self.gather(&shards, &request, take, within).await.map(ShardReply::ReadOffsets)
            }
            ShardCall::ListSchemas { questions } => {
                let Some(lister) = self.schemas.get() else {
                    let message = "the leader of _schemas is starting".to_owned();
                    let code = ErrorCode::LeaderNotAvailable;
                    return Err(CoordinatorError::Refused { code, message });
                };
                lister.list_schemas(questions, within).await.map(ShardReply::Schemas)
            }
        }
    }

    /// Joins the lists with which these shards answer. Fails unless all of them answer.
    async fn gather<T>(
        &self,
        shards: &[PartitionIndex],
        request: &Request,
        take: fn(ShardResponse) -> Option<Vec<T>>,
        within: Duration,
    ) -> Result<Vec<T>, CoordinatorError> {
        let asked = shards.iter().map(|it| self.router.ask_shard(*it, request.clone(), within));
        let mut all = Vec::new();
        for answer in try_join_all(asked.collect::<Vec<_>>()).await? {
            all.extend(take(answer).ok_or(CoordinatorError::OtherAnswer)?);
        }
        Ok(all)
    }

    /// Refuses the markers of a deposed coordinator. It may have been suspended until their
    /// participants have forgotten the numbers, and its old marker would then end a newer
    /// transaction.
    fn check_sender(
        &self,
        shard: PartitionIndex,
        epoch: LeaderEpoch,
    ) -> Result<(), CoordinatorError> {
        if planted(Defect::AcceptDeposedMarkers) {
            return Ok(());
        }
        let image = self.router.image();
        match image.topic_named(OFFSETS_TOPIC).and_then(|topic| topic.partition(shard)) {
            Some(entry) if entry.leader_epoch > epoch => {
                Err(CoordinatorError::Deposed { shard, epoch, current: entry.leader_epoch })
            }
            _ => Ok(()),
        }
    }

    /// Starts to write a marker at once, so that no wait lies between the check of its sender and
    /// the write. The result is `None` unless the marker is committed in time.
    fn mark(
        &self,
        participant: TopicPartition,
        outcome: TransactionOutcome,
        within: Duration,
    ) -> impl Future<Output = Option<Marked>> + Send + use<> {
        let image = self.router.image();
        if image.topic(participant.topic).is_some_and(|topic| topic.name.as_str() == OFFSETS_TOPIC)
        {
            let request = Request::WriteMarker(outcome);
            let written = self.router.ask_shard(participant.partition, request, within);
            return Either::Left(async move {
                let Ok(ShardResponse::Marked(last_number)) = written.await else { return None };
                Some(Marked { participant, last_number, last_epoch: outcome.pair.epoch })
            });
        }
        let options = self.router.options();
        let now = options.clock.stamp();
        let appended = options.table.get(participant).and_then(|partition| {
            partition.append_marker(outcome.pair, outcome.number, outcome.marker, now)
        });
        Either::Right(async move {
            let log = |error: &_| tracing::debug!(%error, "a marker was not appended");
            let accepted = appended.inspect_err(log).ok()?;
            let marked =
                Marked { participant, last_number: accepted.number, last_epoch: accepted.epoch };
            is_committed(accepted.commit, within).await.then_some(marked)
        })
    }

    /// For each suspect, whether one of these shards knows its transaction. Fails unless all of
    /// them answer.
    async fn known(
        &self,
        shards: &[PartitionIndex],
        suspects: &[(ProducerId, TopicPartition)],
        within: Duration,
    ) -> Result<Vec<bool>, CoordinatorError> {
        let answers = shards.iter().map(|shard| async move {
            let request = Request::CheckOrphans(suspects.to_vec());
            match self.router.ask_shard(*shard, request, within).await? {
                ShardResponse::Known(known) => Ok(known),
                _ => Err(CoordinatorError::OtherAnswer),
            }
        });
        known_to_any(&try_join_all(answers).await?, suspects.len())
    }
}

fn coordinator(image: &Image, key: &str) -> BrokerId {
    let topic = image.topic_named(OFFSETS_TOPIC);
    let shard = topic.and_then(|topic| topic.partition(shard_of(key, topic.partitions.len())));
    shard.map_or(BrokerId::NONE, |entry| entry.leader)
}

/// Combines answers about the same `count` suspects.
pub(super) fn known_to_any(
    answers: &[Vec<bool>],
    count: usize,
) -> Result<Vec<bool>, CoordinatorError> {
    if answers.iter().any(|known| known.len() != count) {
        return Err(CoordinatorError::OtherAnswer);
    }
    Ok((0..count).map(|index| answers.iter().any(|it| it.get(index) == Some(&true))).collect())
}

/// Waits for the commit of a batch. Without a `commit`, the batch is committed already.
pub(super) async fn is_committed(
    commit: Option<thalweg_partition::Commit>,
    within: Duration,
) -> bool {
    let Some(commit) = commit else { return true };
    matches!(timeout(within, commit).await, Ok(Ok(thalweg_partition::AwaitedCommit::Committed)))
}
