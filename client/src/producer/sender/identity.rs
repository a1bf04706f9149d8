//! The producer's id and epoch: requested when first needed, and renewed when a partition needs a
//! new epoch. A transactional producer instead gets them with each transaction.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{ApiError, InitProducerRequest, InitProducerResponse};

use super::super::sequence::ProducerIdentity;
use super::{Event, PartitionQueue, Sender};
use crate::error::{AdminError, CallError, DeliveryError, SendError};
use crate::router::TargetBroker;

/// The state of the producer's identity.
#[derive(Debug)]
pub(super) struct IdentityState {
    idempotent: bool,
    /// For queues without an identity.
    current: Option<ProducerIdentity>,
    /// The newest identity ever received; its successor is requested next.
    newest: Option<ProducerIdentity>,
    wanted: bool,
    running: bool,
}

impl IdentityState {
    pub(super) const fn new(idempotent: bool) -> Self {
        Self { idempotent, current: None, newest: None, wanted: false, running: false }
    }

    /// Assigns a queue an identity that it has not used before, if there is one.
    pub(super) fn assign(&mut self, queue: &mut PartitionQueue) -> bool {
        match self.current {
            Some(identity) if queue.identity != Some(identity) => {
                queue.identity = Some(identity);
                queue.inflight.identify(identity);
                true
            }
            _ => {
                self.wanted = true;
                false
            }
        }
    }

    /// Whether [`Self::assign`] would succeed.
    #[cfg(test)]
    pub(super) fn can_assign(&self, queue: &PartitionQueue) -> bool {
        self.current.is_some_and(|identity| queue.identity != Some(identity))
    }

    /// Whether an identity is being requested.
    #[cfg(test)]
    pub(super) const fn is_in_flight(&self) -> bool {
        self.running
    }

    /// Stops assigning the current identity.
    pub(super) const fn invalidate(&mut self) {
        self.current = None;
    }
}

impl Sender {
    /// Continues under the identity of a transaction. An empty transaction keeps its identity for
    /// the next one.
    pub(super) fn adopt(&mut self, identity: ProducerIdentity) {
        if self.identity.current.replace(identity) != Some(identity) {
            self.queues.values_mut().for_each(|queue| queue.inflight.forget_identity());
        }
    }

    /// Requests an identity if a queue needs one.
    pub(super) fn identify(&mut self) {
        let state = &mut self.identity;
        if !state.wanted || state.running || !state.idempotent {
            return;
        }
        state.wanted = false;
        if self.options.is_transactional() {
            // A new epoch would abort the earlier batches unnoticed, and the later ones would
            // commit.
            self.mark_all();
            self.fail_unidentified(&SendError::TransactionFailed);
            return;
        }
        state.running = true;
        let previous = state.newest.unwrap_or(ProducerIdentity::NONE);
        let request = InitProducerRequest {
            transactional_id: None,
            producer: previous.producer,
            epoch: previous.epoch,
            transaction_timeout_ms: 0,
        };
        let router = self.router.clone();
        self.events.push(Box::pin(async move {
            let operation = "get a producer id";
            let asked =
                router.ask_cluster(operation, TargetBroker::Any, &request, |answer, _| Ok(answer));
            Event::Identified(asked.await)
        }));
    }

    pub(super) fn identified(&mut self, outcome: Result<InitProducerResponse, AdminError>) {
        self.identity.running = false;
        self.mark_all();
        match outcome {
            Ok(answer) => {
                let identity = ProducerIdentity { producer: answer.producer, epoch: answer.epoch };
                tracing::debug!(producer = %identity.producer, epoch = %identity.epoch, "identified");
                self.identity.newest = Some(identity);
                self.identity.current = Some(identity);
            }
            // Retried as long as there are records, which have their own deadlines.
            Err(AdminError::Unreachable { last, .. }) => {
                self.last_error = Some(DeliveryError::Call(last));
            }
            // Another cluster has replaced the one that issued the id: request a new id.
            Err(AdminError::Refused { code: ErrorCode::UnknownProducer, message, .. })
                if self.identity.newest.is_some() =>
            {
                let error = ApiError::new(ErrorCode::UnknownProducer, message);
                self.last_error = Some(DeliveryError::refused(error));
                self.identity.newest = None;
                self.identity.wanted = true;
            }
            Err(AdminError::Refused { code, message, .. }) => {
                let error = ApiError::new(code, message);
                self.last_error = Some(DeliveryError::refused(error.clone()));
                self.fail_unidentified(&SendError::NoProducerId {
                    waited_ms: 0,
                    last: CallError::Refused {
                        address: "the brokers".to_owned(),
                        api: "InitProducer",
                        error,
                    },
                });
            }
            Err(AdminError::Config(_)) => {}
        }
    }

    /// Fails all batches that need an identity.
    fn fail_unidentified(&mut self, error: &SendError) {
        let waiting = |index: &usize| {
            let queue = self.queues.get(index);
            queue.is_some_and(|queue| queue.inflight.needs_identity())
        };
        let waiting: Vec<_> = self.active.iter().copied().filter(waiting).collect();
        for index in waiting {
            while let Some(batch) =
                self.queues.get_mut(&index).and_then(|queue| queue.requeued.pop_front())
            {
                self.fail(index, &batch, error.clone());
            }
            while let Some(batch) = self.queues.get(&index).and_then(|queue| queue.buffer.take()) {
                self.fail_gathered(index, &batch, error.clone());
            }
        }
    }
}
