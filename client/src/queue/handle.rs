//! The requests to the leaders of a queue's partitions, and to its coordinator.
//!
//! `receive` works in *receive rounds*: it asks one leader after the other for records, without
//! waiting. If none has any, it sends all leaders a request that only waits, and the first response
//! starts the next round. The waits at the other leaders are then *outrun*: they keep running, and
//! are reused.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all, select_all};
use thalweg_protocol::batch::BatchError;
use thalweg_protocol::native::{
    self, ApiError, AssignedTopic, GroupPartitions, QueueHeartbeatRequest, ReceiveRequest,
    ReceiveResponse,
};
use thalweg_protocol::{ErrorCode, MemberEpoch, PartitionIndex, Retry, TopicId, TopicName};
use tokio::task::JoinHandle;

use super::delivery::{Acknowledgement, Delivery, deliveries};
use super::held::Held;
use crate::admin::Admin;
use crate::client::Client;
use crate::clock::{Instant, now};
use crate::error::{AdminError, CallError, ConfigError};
use crate::pool::Lane;
use crate::router::{BrokerCall, BrokerRole, LedPartition, Router};

/// The time for which the list of a queue's topics is reused.
const TOPICS_AGE_MAX: Duration = Duration::from_secs(10);

/// The longest single wait at a leader. A wait that another leader has outrun stays at its broker
/// for so long.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(2);

/// The pause before leaders are asked again after a failure.
const PAUSE: Duration = Duration::from_millis(50);

/// A queue, whose records any number of receivers share. Cheap to clone.
///
/// This handle is no member of the queue, and renews no lock by itself; a
/// [`Worker`](crate::Worker) does both.
///
/// ```no_run
/// # async fn example(client: thalweg_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use std::time::Duration;
/// use thalweg_client::{Acknowledgement, Verdict};
///
/// let queue = client.queue("mailers");
/// for delivery in queue.receive(10, Duration::from_secs(20)).await? {
///     println!("{:?}", delivery.record.value);
///     let accepted = Acknowledgement::new(&delivery.receipt, Verdict::Accept);
///     queue.acknowledge([accepted]).await.remove(0)?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Queue {
    pub(super) router: Arc<Router>,
    pub(super) group: String,
    topics: Arc<Mutex<Option<KnownTopics>>>,
    /// The waits that another leader has outrun. Later calls continue them, because abandoned waits
    /// would fill the connections, and would be woken instead of the calls.
    outrun: Arc<Mutex<Vec<LeaderWait>>>,
}

/// A request that waits for records at one leader.
#[derive(Debug)]
struct LeaderWait {
    address: Arc<str>,
    /// Ends with whether the leader has responded.
    task: JoinHandle<bool>,
}

/// The topics of a queue, and the time at which its coordinator named them.
#[derive(Clone, Debug)]
struct KnownTopics {
    names: Vec<TopicName>,
    named_at: Instant,
}

/// The state of a member of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueueMembership {
    /// The epoch for the next heartbeat.
    pub epoch: MemberEpoch,
    /// The time until the next heartbeat.
    pub interval: Duration,
    /// All partitions of the member's topics.
    pub topics: Vec<AssignedTopic>,
}

/// The partitions of a queue that one broker leads.
#[derive(Default)]
pub(super) struct Led {
    pub(super) partitions: Vec<LedPartition>,
    names: BTreeMap<TopicId, TopicName>,
}

/// The outcome of one round of requests to all leaders.
#[derive(Default)]
pub(super) struct Round {
    /// Whether any leader has responded without an error for at least one of its partitions.
    has_response: bool,
    pub(super) failure: Option<CallError>,
    /// The errors of damaged partitions, which stop no other partition.
    pub(super) damage: Vec<CallError>,
}

/// The records for which a request asks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct WantedRecords {
    pub(super) count: usize,
    /// Unless it is zero, the request only waits for records.
    pub(super) wait: Duration,
    /// Whether other jobs may run beside these records.
    pub(super) shares_process: bool,
}

impl Client {
    /// The queue with this name, which [`Admin::create_queue`] creates.
    pub fn queue(&self, group: impl Into<String>) -> Queue {
        Queue {
            router: Arc::clone(self.router()),
            group: group.into(),
            topics: Arc::default(),
            outrun: Arc::default(),
        }
    }
}

impl Queue {
    /// The topics in which the queue has start offsets, as far as the user may describe them. Fails
    /// if the user may describe none of them.
    pub async fn topics(&self) -> Result<Vec<TopicName>, AdminError> {
        let known = self.known_topics().clone();
        match known.filter(|known| now() < known.named_at + TOPICS_AGE_MAX) {
            Some(recent) => Ok(recent.names),
            None => self.look_up_topics().await,
        }
    }

    fn known_topics(&self) -> MutexGuard<'_, Option<KnownTopics>> {
        self.topics.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn look_up_topics(&self) -> BoxFuture<'_, Result<Vec<TopicName>, AdminError>> {
        Box::pin(async move {
            let described =
                Admin::new(Arc::clone(&self.router)).describe_queue(&self.group).await?;
            let names =
                described.group.offsets.iter().filter_map(|it| TopicName::new(&it.name).ok());
            let topics: Vec<_> = names.collect();
            if topics.is_empty() && described.hidden_topics > 0 {
                return Err(AdminError::Refused {
                    operation: format!("receive from queue {}", self.group),
                    code: ErrorCode::NotAuthorized,
                    detail: None,
                    message:
                        "this user has no right on any topic of the queue; an admin allows it with \
                         `thalweg user grant NAME --read TOPIC`"
                            .to_owned(),
                });
            }
            for topic in &topics {
                self.router.metadata().want(topic);
            }
            // Also finds added partitions. If the refresh fails, the leaders are missing and looked
            // up again.
            let _ = self.router.refresh(self.router.image().version).await;
            // A queue has no topic while its only topic is being replaced.
            *self.known_topics() = (!topics.is_empty())
                .then(|| KnownTopics { names: topics.clone(), named_at: now() });
            Ok(topics)
        })
    }

    /// Locks and returns up to `count` records. Waits up to `wait` for the first record, and
    /// returns an empty list if there is none. Records of a dropped call stay locked until their
    /// locks expire.
    ///
    /// Once a leader has given records, the other leaders have a quarter of the locks' time to
    /// respond. The records of a later response stay locked, too. Damage fails the call only if all
    /// partitions have it.
    pub async fn receive(&self, count: usize, wait: Duration) -> Result<Vec<Delivery>, AdminError> {
        let operation = format!("receive from queue {}", self.group);
        let started = now();
        let mut last_response = started;
        let mut attempts = 0;
        loop {
            let mut round = Round::default();
            let mut received = Held::default();
            let leaders = self.leaders(&self.topics().await?, &mut round);
            for (address, led) in &leaders {
                if received.len() >= count {
                    break;
                }
                let wanted =
                    WantedRecords { count: count - received.len(), ..WantedRecords::default() };
                let request = self.ask(address, led, Vec::new(), wanted);
                let Some(response) = received.bound(request).await else { break };
                received.add(round.take(address, led, response));
            }
            let partitions: usize = leaders.iter().map(|(_, led)| led.partitions.len()).sum();
            if round.failure.is_none() && round.damage.len() >= partitions {
                round.failure = round.damage.pop();
            }
            let left = wait.saturating_sub(now() - started);
            attempts += 1;
            if round.has_response || round.failure.is_none() {
                last_response = now();
            }
            if round.failure.is_some() {
                // If the refresh fails, the next round reports the error.
                let _ = received.bound(self.router.refresh(self.router.image().version)).await;
            }
            let has_waited_enough = left.is_zero() && round.has_response;
            match round.failure {
                _ if !received.is_empty() => return Ok(received.into_deliveries()),
                None if left.is_zero() || count == 0 => return Ok(Vec::new()),
                None => self.wait(leaders, count, left.min(WAIT_MAX)).await,
                Some(last) => {
                    let has_timed_out = now() - last_response >= self.router.options().api_timeout;
                    if last.retry() == Retry::Never || has_timed_out {
                        return Err(AdminError::after(&operation, attempts, now() - started, last));
                    }
                    tokio::time::sleep(PAUSE).await;
                    if has_waited_enough {
                        return Ok(Vec::new());
                    }
                }
            }
        }
    }

    /// Sends acknowledgements, and repeats those that are unconfirmed. Returns their results in
    /// their order. A success has the remaining time of the lock, which matters after a renewal.
    ///
    /// A lock that is lost fails with [`ErrorCode::LockLost`]. So may a release whose first
    /// response was lost; accepting and rejecting can be repeated.
    pub async fn acknowledge(
        &self,
        acknowledgements: impl IntoIterator<Item = Acknowledgement>,
    ) -> Vec<Result<Duration, AdminError>> {
        let acknowledgements = acknowledgements.into_iter().collect();
        self.acknowledge_by_partition(acknowledgements).await
    }

    fn acknowledge_by_partition(
        &self,
        acknowledgements: Vec<Acknowledgement>,
    ) -> BoxFuture<'_, Vec<Result<Duration, AdminError>>> {
        Box::pin(async move {
            let mut by_partition: BTreeMap<_, (Vec<usize>, Vec<_>)> = BTreeMap::new();
            for (index, Acknowledgement { topic, wire }) in acknowledgements.into_iter().enumerate()
            {
                let (indexes, wires) =
                    by_partition.entry((topic, wire.topic, wire.partition)).or_default();
                indexes.push(index);
                wires.push(wire);
            }
            let sent = by_partition.into_iter().map(
                |((topic, id, partition), (indexes, wires))| async move {
                    indexes.into_iter().zip(self.acknowledge_in(&topic, id, partition, wires).await)
                },
            );
            let mut results: Vec<_> = join_all(sent).await.into_iter().flatten().collect();
            results.sort_by_key(|(index, _)| *index);
            results.into_iter().map(|(_, result)| result).collect()
        })
    }

    async fn acknowledge_in(
        &self,
        topic: &TopicName,
        id: TopicId,
        partition: PartitionIndex,
        acknowledgements: Vec<native::Acknowledgement>,
    ) -> Vec<Result<Duration, AdminError>> {
        let operation = format!(
            "acknowledge in partition {partition} of topic {topic} for queue {}",
            self.group
        );
        let count = acknowledgements.len();
        let request = ReceiveRequest { acknowledgements, ..self.request() };
        let judge = |response: ReceiveResponse| {
            if response.acknowledged.len() != count {
                return Err(ApiError::new(ErrorCode::Internal, "the response lacks results"));
            }
            let mut errors = response.acknowledged.iter().filter_map(|it| it.error.as_ref());
            match errors.find(|error| error.code.is_retriable()) {
                Some(_) if self.router.image().topics.get(topic).is_some_and(|it| it.id != id) => {
                    Err(ApiError::new(
                        ErrorCode::LockLost,
                        "the receipt is for a topic that was deleted",
                    ))
                }
                Some(error) => Err(error.clone()),
                None => Ok(response),
            }
        };
        let response = match self
            .router
            .ask_leader(&operation, topic, partition, |_, _| request.clone(), judge)
            .await
        {
            Ok(response) => response,
            Err(error) => return vec![Err(error); count],
        };
        let refused = |error| AdminError::refused(&operation, error);
        let lock = Duration::from_millis(response.lock_ms.into());
        response
            .acknowledged
            .into_iter()
            .map(|result| result.error.map_or(Ok(lock), |error| Err(refused(error))))
            .collect()
    }

    /// Joins the queue with [`MemberEpoch::JOIN`], stays a member with the returned epoch, or
    /// leaves with [`MemberEpoch::LEAVE`]. Members show in the description of the queue, and
    /// prevent a reset. `member` is a unique id, such as a random UUID.
    pub async fn heartbeat(
        &self,
        member: &str,
        epoch: MemberEpoch,
    ) -> Result<QueueMembership, AdminError> {
        let mut topics = None;
        if epoch != MemberEpoch::LEAVE {
            topics = Some(self.topics().await?.iter().map(ToString::to_string).collect());
        }
        let request = QueueHeartbeatRequest {
            group: self.group.clone(),
            member: member.to_owned(),
            epoch,
            topics,
        };
        let operation = format!("send a heartbeat to queue {}", self.group);
        let response =
            self.router.ask_coordinator(&operation, &self.group, &request, |it, _| Ok(it)).await?;
        let interval = Duration::from_millis(response.heartbeat_interval_ms.into());
        Ok(QueueMembership { epoch: response.epoch, interval, topics: response.topics })
    }

    /// A request that does nothing.
    fn request(&self) -> ReceiveRequest {
        ReceiveRequest {
            group: self.group.clone(),
            acknowledgements: Vec::new(),
            topics: Vec::new(),
            records_max: 0,
            bytes_max: u32::MAX,
            wait_ms_max: 0,
            shares_process: false,
        }
    }

    /// The leaders of the topics' partitions, in random order, so that none starves the others.
    pub(super) fn leaders(&self, topics: &[TopicName], round: &mut Round) -> Vec<(Arc<str>, Led)> {
        let image = self.router.image();
        let mut leaders = BTreeMap::<_, Led>::new();
        for name in topics.iter().filter(|name| !image.missing.contains(*name)) {
            let Some(topic) = image.topics.get(name) else {
                round.fail(CallError::NoLeader);
                continue;
            };
            for partition in (0..).take(topic.partitions.len()).map(PartitionIndex::new) {
                let Some(leader) = self.router.leader(name, partition) else {
                    round.fail(CallError::NoLeader);
                    continue;
                };
                let led = leaders.entry(leader.address).or_default();
                led.partitions.push(LedPartition {
                    topic: topic.id,
                    partition,
                    epoch: leader.epoch,
                });
                led.names.entry(topic.id).or_insert_with(|| name.clone());
            }
        }
        let mut leaders: Vec<_> = leaders.into_iter().collect();
        fastrand::shuffle(&mut leaders);
        leaders
    }

    /// Acknowledges and then acquires records at one leader, or only waits for them.
    pub(super) async fn ask(
        &self,
        address: &Arc<str>,
        led: &Led,
        acknowledgements: Vec<native::Acknowledgement>,
        WantedRecords { count, wait, shares_process }: WantedRecords,
    ) -> Result<ReceiveResponse, CallError> {
        let topics =
            led.partitions.chunk_by(|a, b| a.topic == b.topic).map(|topic| GroupPartitions {
                topic: topic[0].topic,
                partitions: topic.iter().map(|led| led.partition).collect(),
            });
        let request = ReceiveRequest {
            acknowledgements,
            topics: topics.collect(),
            records_max: u32::try_from(count).unwrap_or(u32::MAX),
            wait_ms_max: u32::try_from(wait.as_micros().div_ceil(1_000)).unwrap_or(u32::MAX),
            shares_process,
            ..self.request()
        };
        let role = BrokerRole::QueueLeader(&led.partitions);
        let timeout = self.router.options().request_timeout + wait;
        let call =
            BrokerCall { address, lane: Lane::Fetch, role, timeout, wait_max: wait, watcher: None };
        let response = self.router.call(call, &request).await?;
        let mut errors = response.partitions.iter().filter_map(|it| it.error.as_ref());
        // The topic may have left the queue.
        if errors.any(|error| error.code == ErrorCode::UnknownTopic) {
            *self.known_topics() = None;
        }
        Ok(response)
    }

    /// Waits until the first leader has a record, fails, or has waited long enough.
    async fn wait(&self, leaders: Vec<(Arc<str>, Led)>, count: usize, wait: Duration) {
        if leaders.is_empty() {
            return tokio::time::sleep(wait).await;
        }
        let wanted = WantedRecords { count, wait, shares_process: false };
        let mut waits: Vec<_> =
            leaders.into_iter().map(|(address, led)| self.wait_at(address, led, wanted)).collect();
        let first = select_all(waits.iter_mut().map(|wait| &mut wait.task));
        // A continued wait may last longer than this call.
        let first = tokio::time::timeout(wait + PAUSE, first).await;
        let has_failed = first.is_ok_and(|(result, ..)| !matches!(result, Ok(true)));
        waits.retain(|wait| !wait.task.is_finished());
        self.outrun.lock().unwrap_or_else(PoisonError::into_inner).extend(waits);
        if has_failed {
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Continues an outrun wait at this leader, or begins a wait.
    fn wait_at(&self, address: Arc<str>, led: Led, wanted: WantedRecords) -> LeaderWait {
        let mut outrun = self.outrun.lock().unwrap_or_else(PoisonError::into_inner);
        outrun.retain(|wait| !wait.task.is_finished());
        if let Some(index) = outrun.iter().position(|wait| wait.address == address) {
            return outrun.swap_remove(index);
        }
        let queue = self.clone();
        let leader = Arc::clone(&address);
        let request = async move { queue.ask(&leader, &led, Vec::new(), wanted).await.is_ok() };
        LeaderWait { address, task: tokio::spawn(request) }
    }
}

impl Round {
    /// Keeps the failure that no repetition can end, or else the last failure.
    fn fail(&mut self, failure: CallError) {
        if self.failure.as_ref().is_none_or(|known| known.retry() != Retry::Never) {
            self.failure = Some(failure);
        }
    }

    /// The records in the response of a leader.
    pub(super) fn take(
        &mut self,
        address: &str,
        led: &Led,
        response: Result<ReceiveResponse, CallError>,
    ) -> Vec<Delivery> {
        let response = match response {
            Ok(response) => response,
            Err(failure) => {
                self.fail(failure);
                return Vec::new();
            }
        };
        self.has_response |= response.partitions.iter().filter(|it| it.error.is_some()).count()
            < led.partitions.len();
        let lock = Duration::from_millis(response.lock_ms.into());
        let mut received = Vec::new();
        for mut partition in response.partitions {
            let address = || address.to_owned();
            let api = "receive";
            if let Some(error) = partition.error.take() {
                let is_damaged = error.code == ErrorCode::Corrupt;
                let failure = CallError::Refused { address: address(), api, error };
                if is_damaged { self.damage.push(failure) } else { self.fail(failure) }
            } else if let Some(topic) = led.names.get(&partition.topic) {
                match deliveries(topic, partition, lock) {
                    Ok(deliveries) => received.extend(deliveries),
                    // Going on would use up the attempts of the jobs.
                    Err(BatchError::Compressed { codec, .. })
                        if let Err(error) = ConfigError::check_codec(codec) =>
                    {
                        self.fail(CallError::Config(error));
                    }
                    Err(error) => self.damage.push(CallError::Undecodable {
                        address: address(),
                        api,
                        reason: error.to_string(),
                    }),
                }
            }
        }
        received
    }
}
