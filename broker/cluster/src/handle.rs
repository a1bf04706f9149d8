//! Gives other modules access to the metadata: the current image, and requests to change it.

mod forwarding;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use thalweg_protocol::{BrokerEpoch, BrokerId, DirectoryId, ErrorCode, ProducerId, TopicId};
use tokio::sync::{Mutex, mpsc, oneshot, watch};

use crate::controller::{
    CreatedReplica, CreatedTopic, Each, IsrChange, NewTopic, ProducerIdBlock, Refusal,
    Registration, TopicChange, TopicSelector,
};
use crate::job::{Answer, Job, JobState, Work};
use crate::log::metadata_log::{MetadataPart, MetadataPosition};
use crate::metadata::image::Image;
use crate::metadata::request_id::RequestId;
use crate::metadata_error::MetadataError;
use crate::peers::ControllerLink;
use crate::request::{ControllerRequest, ControllerResponse};

/// Access to the metadata for other modules. Cheap to clone.
///
/// Each change ends by its timeout, and is answered once [`MetadataHandle::image`] includes it. Requests wait in one
/// bounded queue; when it is full, they fail immediately.
#[derive(Clone, Debug)]
pub struct MetadataHandle {
    image: Arc<ArcSwap<Image>>,
    newest: watch::Receiver<Arc<Image>>,
    jobs: mpsc::Sender<Job>,
    ids: Arc<Mutex<ProducerIdBlock>>,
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
        jobs: mpsc::Sender<Job>,
        broker: BrokerId,
        incarnation: u64,
    ) -> Self {
        let ids = Arc::new(Mutex::new(ProducerIdBlock::EMPTY));
        let requests = Arc::new(AtomicU64::new(1));
        Self { image, newest, jobs, ids, broker, incarnation, requests, controller: None }
    }

    /// Converts the handle for a broker that only has a copy of the metadata: changes go to the controller.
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

    /// Like [`submit`](Self::submit), for a request that another broker has sent. A repeated request gets the result of
    /// the first one.
    pub async fn submit_as(
        &self,
        id: RequestId,
        request: ControllerRequest,
        timeout: Duration,
    ) -> Result<ControllerResponse, MetadataError> {
        let what = request.name();
        self.call(what, timeout, |answer| Work::Request { id, request, answer }).await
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

    /// Stores a part that the controller has sent to this observer, and returns the new position. Without a part, only
    /// returns the position.
    pub async fn take_over(
        &self,
        part: Option<MetadataPart>,
        timeout: Duration,
    ) -> Result<MetadataPosition, MetadataError> {
        let work = |answer| Work::TakeOver { part, answer };
        self.call("copy the metadata log", timeout, work).await
    }

    /// Registers this broker's start: returns its new epoch, and starts a new leader epoch for every partition that it
    /// leads. Creates the cluster if there is none.
    pub async fn register_broker(
        &self,
        registration: Registration,
        timeout: Duration,
    ) -> Result<BrokerEpoch, MetadataError> {
        match self.submit(ControllerRequest::Register { registration }, timeout).await? {
            ControllerResponse::Registered { epoch, .. } => Ok(epoch),
            other => Err(unexpected(&other)),
        }
    }

    /// Registers another log directory of a running broker.
    pub async fn register_directory(
        &self,
        broker: BrokerId,
        broker_epoch: BrokerEpoch,
        directory: DirectoryId,
        timeout: Duration,
    ) -> Result<(), MetadataError> {
        let request = ControllerRequest::RegisterDirectory { broker, broker_epoch, directory };
        self.submit(request, timeout).await.map(drop)
    }

    /// Fences or unfences a broker.
    pub async fn change_fence(
        &self,
        broker: BrokerId,
        broker_epoch: BrokerEpoch,
        fenced: bool,
        timeout: Duration,
    ) -> Result<(), MetadataError> {
        let replicas = Vec::new();
        let request = ControllerRequest::ChangeFence { broker, broker_epoch, fenced, replicas };
        self.submit(request, timeout).await.map(drop)
    }

    /// Creates topics. Each succeeds or fails separately. With `validate_only` nothing is created, and the ids are
    /// [`TopicId::NONE`].
    pub async fn create_topics(
        &self,
        topics: Vec<NewTopic>,
        validate_only: bool,
        timeout: Duration,
    ) -> Result<Each<CreatedTopic>, MetadataError> {
        let request = ControllerRequest::CreateTopics { topics, validate_only };
        match self.submit(request, timeout).await? {
            ControllerResponse::TopicsCreated { topics } => Ok(topics),
            other => Err(unexpected(&other)),
        }
    }

    /// Adds partitions and replicas to topics and changes their settings. Each topic succeeds or fails separately. With
    /// `validate_only` nothing is changed.
    pub async fn alter_topics(
        &self,
        changes: Vec<TopicChange>,
        validate_only: bool,
        timeout: Duration,
    ) -> Result<Each<()>, MetadataError> {
        self.each(ControllerRequest::AlterTopics { changes, validate_only }, timeout).await
    }

    /// Deletes topics. Each succeeds or fails separately.
    pub async fn delete_topics(
        &self,
        topics: Vec<TopicSelector>,
        timeout: Duration,
    ) -> Result<Each<TopicId>, MetadataError> {
        match self.submit(ControllerRequest::DeleteTopics { topics }, timeout).await? {
            ControllerResponse::TopicsDeleted { topics } => Ok(topics),
            other => Err(unexpected(&other)),
        }
    }

    /// Records the directories in which a broker has created and synced the folders of its replicas. Nothing may be
    /// appended to a replica before this has succeeded. Each replica succeeds or fails separately, because its topic
    /// may have been deleted.
    pub async fn assign_directories(
        &self,
        broker: BrokerId,
        broker_epoch: BrokerEpoch,
        replicas: Vec<CreatedReplica>,
        timeout: Duration,
    ) -> Result<Each<()>, MetadataError> {
        let request = ControllerRequest::AssignDirectories { broker, broker_epoch, replicas };
        self.each(request, timeout).await
    }

    /// Changes the ISRs of partitions that `leader` leads. Each succeeds or fails separately.
    pub async fn change_isr(
        &self,
        leader: BrokerId,
        broker_epoch: BrokerEpoch,
        changes: Vec<IsrChange>,
        timeout: Duration,
    ) -> Result<Each<()>, MetadataError> {
        let request = ControllerRequest::ChangeIsr { leader, broker_epoch, changes };
        self.each(request, timeout).await
    }

    /// Reserves a block of producer ids for the caller.
    pub async fn producer_ids(&self, timeout: Duration) -> Result<ProducerIdBlock, MetadataError> {
        let request = ControllerRequest::ReserveProducerIds { broker: self.broker };
        match self.submit(request, timeout).await? {
            ControllerResponse::ProducerIds { block } => Ok(block),
            other => Err(unexpected(&other)),
        }
    }

    /// Reserves producer ids ahead of the first request for one, so that producers can start while the controller is away.
    pub async fn reserve_producer_ids(&self, timeout: Duration) -> Result<(), MetadataError> {
        let reserved = self.producer_ids(timeout).await?;
        let mut block = self.ids.lock().await;
        if block.is_empty() {
            *block = reserved;
        }
        Ok(())
    }

    /// Returns a producer id that was never assigned before. Most calls take it from a block in memory; every
    /// thousandth reserves the next block.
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

    /// Whether this producer id was assigned. Ids reserved by other brokers or earlier starts count as assigned,
    /// because this broker will never assign them.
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

    async fn each(
        &self,
        request: ControllerRequest,
        timeout: Duration,
    ) -> Result<Each<()>, MetadataError> {
        match self.submit(request, timeout).await? {
            ControllerResponse::Each { results } => Ok(results),
            other => Err(unexpected(&other)),
        }
    }

    /// Sends work to the metadata thread and waits for the result.
    async fn call<T>(
        &self,
        what: &'static str,
        timeout: Duration,
        work: impl FnOnce(Answer<T>) -> Work,
    ) -> Result<T, MetadataError> {
        let (answer, answered) = oneshot::channel();
        let state = Arc::new(JobState::default());
        let job = Job { state: Arc::clone(&state), work: work(answer) };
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
