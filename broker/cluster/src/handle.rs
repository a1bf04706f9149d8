//! Gives other modules access to the metadata: the current image, and requests to change it.

mod owned_ids;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use futures_util::future::BoxFuture;
use thalweg_protocol::access::Acl;
use thalweg_protocol::{BrokerEpoch, BrokerId, ErrorCode, ProducerId};
use tokio::sync::{Mutex, mpsc, oneshot, watch};
use tokio::time::Instant;

use self::owned_ids::UserBlocks;
use crate::balancer::BalanceReport;
use crate::controller::{
    AccessEdit, CreatedTopic, Each, NewTopic, ProducerIdBlock, Refusal, Registration,
    check_edit_count,
};
use crate::job::{JobResultSender, JobState, MetadataJob, Work};
use crate::log::metadata_log::{MetadataPart, MetadataPosition};
use crate::metadata::image::Image;
use crate::metadata::request_id::RequestId;
use crate::metadata_error::MetadataError;
use crate::peers::{ClusterCall, ClusterReply, ControllerLink};
use crate::request::{
    AlterAccess, ControllerRequest, ControllerResponse, CreateTopics, Register, Request,
    ReserveProducerIds,
};
use crate::submission::Submission;
use crate::usage::{BrokerFullness, BrokerUsage};

/// Access to the metadata for other modules. Cheap to clone.
///
/// Each change ends by its timeout, and is answered once [`MetadataHandle::image`] includes it.
/// Requests wait in one bounded queue; when it is full, they fail immediately.
#[derive(Clone, Debug)]
pub struct MetadataHandle {
    image: Arc<ArcSwap<Image>>,
    newest: watch::Receiver<Arc<Image>>,
    jobs: mpsc::Sender<MetadataJob>,
    /// The producer ids that belong to no user.
    ids: Arc<Mutex<ProducerIdBlock>>,
    user_blocks: Arc<UserBlocks>,
    broker: BrokerId,
    incarnation: u64,
    /// The sequence number of the next request.
    requests: Arc<AtomicU64>,
    /// The connection to the controller, if that is another broker.
    controller: Option<Arc<dyn ControllerLink>>,
}

impl MetadataHandle {
    pub(crate) fn new(
        image: Arc<ArcSwap<Image>>,
        newest: watch::Receiver<Arc<Image>>,
        jobs: mpsc::Sender<MetadataJob>,
        broker: BrokerId,
        incarnation: u64,
    ) -> Self {
        let ids = Arc::new(Mutex::new(ProducerIdBlock::EMPTY));
        let requests = Arc::new(AtomicU64::new(1));
        Self {
            image,
            newest,
            jobs,
            ids,
            user_blocks: Arc::default(),
            broker,
            incarnation,
            requests,
            controller: None,
        }
    }

    /// Converts the handle for a broker that only has a copy of the metadata: changes go to the
    /// controller.
    #[must_use]
    pub fn changed_through(self, controller: Arc<dyn ControllerLink>) -> Self {
        Self { controller: Some(controller), ..self }
    }

    /// The random number of this broker's start.
    pub(crate) const fn incarnation(&self) -> u64 {
        self.incarnation
    }

    pub fn image(&self) -> Arc<Image> {
        self.image.load_full()
    }

    /// Whether the current image has a topic in the trash. Cheaper than [`Self::image`].
    pub fn has_trash(&self) -> bool {
        self.image.load().has_trash()
    }

    /// Contains the current image and notifies about newer ones; intermediate ones may be skipped.
    pub fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.newest.clone()
    }

    /// Returns a function that counts the requests in the queue. It does not keep the queue open.
    pub fn queue(&self) -> impl Fn() -> usize + Send + Sync + use<> {
        let jobs = self.jobs.downgrade();
        move || jobs.upgrade().map_or(0, |jobs| jobs.max_capacity() - jobs.capacity())
    }

    fn next_request(&self) -> RequestId {
        let sequence = self.requests.fetch_add(1, Ordering::Relaxed);
        RequestId { broker: self.broker, incarnation: self.incarnation, sequence }
    }

    /// Passes a request to this broker's metadata thread, after the checks of the controller's
    /// service. A repeated request gets the result of the first one.
    pub(crate) async fn submit_as(
        &self,
        id: RequestId,
        request: ControllerRequest,
        timeout: Duration,
    ) -> Result<ControllerResponse, MetadataError> {
        let what = request.name();
        self.call(what, timeout, |answer| Work::Request { id, request, answer }).await
    }

    /// Tells this broker's metadata thread how full the brokers are. Returns `false` if its queue
    /// is full.
    pub(crate) fn set_fullness(&self, fullness: BTreeMap<BrokerId, BrokerFullness>) -> bool {
        let job = MetadataJob { state: Arc::default(), work: Work::Fullness(fullness) };
        self.jobs.try_send(job).is_ok()
    }

    /// Gives this broker's metadata thread the sizes of a broker, for the requests that follow. A
    /// full queue drops them.
    pub fn set_usage(&self, usage: BrokerUsage) {
        drop(self.jobs.try_send(MetadataJob { state: Arc::default(), work: Work::Usage(usage) }));
    }

    /// Reads up to `bytes_max` bytes of this broker's metadata log, for an observer at `position`.
    pub async fn read_after(
        &self,
        position: MetadataPosition,
        bytes_max: usize,
        timeout: Duration,
    ) -> Result<MetadataPart, MetadataError> {
        let work = |answer| Work::Read { position, bytes_max, answer };
        self.call("read the metadata log", timeout, work).await
    }

    /// Stores a part that the controller has sent to this observer, and returns the new position.
    /// Without a part, only returns the position.
    pub async fn take_over(
        &self,
        part: Option<MetadataPart>,
        timeout: Duration,
    ) -> Result<MetadataPosition, MetadataError> {
        let work = |answer| Work::TakeOver { part, answer };
        self.call("copy the metadata log", timeout, work).await
    }

    /// Sends a request to the controller. The response arrives once [`MetadataHandle::image`]
    /// includes the change.
    pub fn submit(
        &self,
        request: ControllerRequest,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<ControllerResponse, MetadataError>> {
        Box::pin(async move {
            let id = self.next_request();
            let Some(link) = &self.controller else {
                return self.submit_as(id, request, timeout).await;
            };
            let deadline = Instant::now() + timeout;
            let here = match link.execute_here(id, &request, timeout).await {
                Some(Err(error)) if error.is_lost_lead() => Some(error),
                Some(result) => return result,
                None => None,
            };
            let left = deadline.saturating_duration_since(Instant::now());
            let submission = Submission::new(id, &request, &self.image(), here.as_ref());
            self.forward(link.as_ref(), submission, left).await
        })
    }

    /// Sends a request to the controller, and returns once the image here includes its effect.
    async fn forward(
        &self,
        controller: &dyn ControllerLink,
        mut submission: Submission,
        timeout: Duration,
    ) -> Result<ControllerResponse, MetadataError> {
        let mut newest = self.subscribe();
        let send = async {
            loop {
                let (call, timeout) = submission.call(&self.image());
                let answer = tokio::select! {
                    answer = controller.call(call, timeout) => answer,
                    _ = newest.wait_for(|image| submission.is_misdirected(image)) => continue,
                };
                if let Some((result, index)) = submission.answered(answer) {
                    // The channel closes only when the broker shuts down.
                    drop(newest.wait_for(|image| image.index() >= index).await);
                    return result;
                }
                tokio::time::sleep(Submission::PAUSE).await;
            }
        };
        let sent = tokio::time::timeout(timeout, send).await;
        sent.unwrap_or_else(|_| Err(submission.timed_out(timeout)))
    }

    /// Like [`submit`](Self::submit), and returns the response that the request names.
    pub async fn execute<R: Request>(
        &self,
        request: R,
        timeout: Duration,
    ) -> Result<R::Response, MetadataError> {
        let response = self.submit(request.into(), timeout).await?;
        R::take(response).map_err(|other| unexpected(&other))
    }

    /// Registers this broker's start: returns its new epoch, and starts a new leader epoch for
    /// every partition that it leads. Creates the cluster if there is none.
    pub async fn register_broker(
        &self,
        registration: Registration,
        timeout: Duration,
    ) -> Result<BrokerEpoch, MetadataError> {
        self.execute(Register { registration }, timeout).await.map(|(_, epoch)| epoch)
    }

    /// Creates topics. Each succeeds or fails separately.
    pub async fn create_topics(
        &self,
        topics: Vec<NewTopic>,
        validate_only: bool,
        timeout: Duration,
    ) -> Result<Each<CreatedTopic>, MetadataError> {
        self.execute(CreateTopics { topics, validate_only }, timeout).await
    }

    /// Changes users, ACLs and quotas. Each list of edits takes effect completely or not at all;
    /// its result is the ACLs that it has removed.
    pub async fn alter_access(
        &self,
        lists: Vec<Vec<AccessEdit>>,
        validate_only: bool,
        timeout: Duration,
    ) -> Result<Each<Vec<Acl>>, MetadataError> {
        // A request that is too large for a frame would only time out.
        check_edit_count(&lists)?;
        self.execute(AlterAccess { lists, validate_only }, timeout).await
    }

    /// The state of the balancer. The response arrives once [`MetadataHandle::image`] includes all
    /// changes that the controller had made by then.
    pub fn describe_balance(
        &self,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<BalanceReport, MetadataError>> {
        Box::pin(async move {
            let Some(controller) = &self.controller else {
                return Ok(BalanceReport::default());
            };
            let what = ClusterCall::DescribeBalance.name();
            let describe = async {
                let problem = match controller.call(ClusterCall::DescribeBalance, timeout).await {
                    Ok(ClusterReply::Balance { report, last }) => {
                        // The channel closes only when the broker shuts down.
                        drop(self.subscribe().wait_for(|image| image.index() >= last).await);
                        return Ok(report);
                    }
                    Ok(ClusterReply::Failed(failure)) => failure.message,
                    Ok(_) => "there is no controller at the moment".to_owned(),
                    Err(error) => error.to_string(),
                };
                let message = format!("cannot {what}: {problem}");
                Err(MetadataError::Refused(Refusal::Forwarded {
                    code: ErrorCode::NotController,
                    message,
                }))
            };
            let described = tokio::time::timeout(timeout, describe).await;
            let timed_out = MetadataError::TimedOut { what, timeout_ms: timeout.as_millis() };
            described.unwrap_or(Err(timed_out))
        })
    }

    /// Reserves a block of producer ids for the caller.
    pub async fn producer_ids(&self, timeout: Duration) -> Result<ProducerIdBlock, MetadataError> {
        self.execute(ReserveProducerIds { broker: self.broker }, timeout).await
    }

    /// Reserves producer ids ahead of the first request for one, so that producers can start while
    /// the controller is away.
    pub async fn reserve_producer_ids(&self, timeout: Duration) -> Result<(), MetadataError> {
        let reserved = self.producer_ids(timeout).await?;
        let mut block = self.ids.lock().await;
        if block.is_empty() {
            *block = reserved;
        }
        Ok(())
    }

    /// Returns a producer id that was never assigned before. Most calls take it from a block in
    /// memory; every thousandth reserves the next block.
    pub async fn producer_id(&self, timeout: Duration) -> Result<ProducerId, MetadataError> {
        let what = "get a producer id";
        let take = async {
            let mut block = self.ids.lock().await;
            if let Some(id) = block.take() {
                return Ok(id);
            }
            *block = self.producer_ids(timeout).await?;
            block.take().ok_or(MetadataError::Refused(Refusal::NoProducerIds))
        };
        match tokio::time::timeout(timeout, take).await {
            Ok(taken) => taken,
            // A block that arrives after the timeout is never used, so no id is assigned twice.
            Err(_) => Err(MetadataError::TimedOut { what, timeout_ms: timeout.as_millis() }),
        }
    }

    /// Whether this producer id was assigned. Ids reserved by other brokers or earlier starts count
    /// as assigned, because this broker will never assign them.
    pub async fn has_assigned(
        &self,
        id: ProducerId,
        timeout: Duration,
    ) -> Result<bool, MetadataError> {
        if id.get() < 0 || id >= self.image().producer_next() {
            return Ok(false);
        }
        let what = "look for a producer id";
        match tokio::time::timeout(timeout, self.ids.lock()).await {
            Ok(block) => Ok(!block.holds(id)),
            Err(_) => Err(MetadataError::TimedOut { what, timeout_ms: timeout.as_millis() }),
        }
    }

    /// Whether no producer has this id, according to this broker's metadata.
    pub fn is_free(&self, id: ProducerId) -> bool {
        // While the block is locked, an id is being assigned, which may be this one.
        id >= self.image.load().producer_next()
            || self.ids.try_lock().is_ok_and(|block| block.holds(id))
    }

    /// Sends work to the metadata thread and waits for the result.
    async fn call<T>(
        &self,
        what: &'static str,
        timeout: Duration,
        work: impl FnOnce(JobResultSender<T>) -> Work,
    ) -> Result<T, MetadataError> {
        let (answer, answered) = oneshot::channel();
        let state = Arc::new(JobState::default());
        let job = MetadataJob { state: Arc::clone(&state), work: work(answer) };
        self.jobs.try_send(job).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => {
                MetadataError::Overloaded { what, waiting: self.jobs.max_capacity() }
            }
            mpsc::error::TrySendError::Closed(_) => MetadataError::Stopped { what },
        })?;
        let timeout_ms = timeout.as_millis();
        match tokio::time::timeout(timeout, answered).await {
            Ok(Ok(result)) => result,
            // The worker has stopped and dropped the request.
            Ok(Err(_)) if state.abandon() => Err(MetadataError::Stopped { what }),
            Err(_) if state.abandon() => Err(MetadataError::TimedOut { what, timeout_ms }),
            Ok(Err(_)) | Err(_) => Err(MetadataError::OutcomeUnknown { what, timeout_ms }),
        }
    }
}

/// Creates the error for a response of the wrong kind, which only another release could send.
fn unexpected(response: &ControllerResponse) -> MetadataError {
    let message = format!("unexpected response from the controller: {}", response.name());
    MetadataError::Refused(Refusal::Forwarded { code: ErrorCode::Internal, message })
}
