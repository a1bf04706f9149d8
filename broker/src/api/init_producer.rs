//! Assigns producer ids from blocks that were reserved in the metadata.

use std::sync::Arc;

use thalweg_protocol::{ErrorCode, ProducerEpoch, ProducerId};

use super::{
    Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services, Started,
    Verdict, Wait,
};

/// Requests a new id, perhaps to replace an old one.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) transactional_id: Option<String>,
    pub(crate) producer: ProducerId,
    pub(crate) epoch: ProducerEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) producer: ProducerId,
    pub(crate) epoch: ProducerEpoch,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Response> {
        match &self.transactional_id {
            Some(id) => guard.require(Operation::Write, Resource::TransactionalId(id))?,
            None => guard.require_any_write()?,
        }
        Ok(Permit::whole())
    }

    /// Assigns each id once, even across restarts, because its block is on stable storage before the first of its ids is used.
    fn begin(
        self,
        services: Arc<Services>,
        context: Context,
        _: Checked<Self>,
    ) -> Started<Response> {
        Started::pending(async move {
            if let Some(name) = self.transactional_id {
                return Err(Failure::new(
                    ErrorCode::InvalidRequest,
                    format!(
                        "transactional id {name:?}: transactions are not served by this release"
                    ),
                ));
            }
            let (producer, epoch) = (self.producer, self.epoch);
            if producer != ProducerId::NONE || epoch != ProducerEpoch::NONE {
                if producer.get() < 0 || epoch.get() < 0 {
                    let message = format!(
                        "producer {producer} epoch {epoch}: give both, to get another id in its place, or -1 for both"
                    );
                    return Err(Failure::new(ErrorCode::InvalidRequest, message));
                }
                if !services.metadata.has_assigned(producer, context.timeout).await? {
                    let message = format!(
                        "producer {producer}: this id was never assigned in this cluster; request a new one with -1"
                    );
                    return Err(Failure::new(ErrorCode::UnknownProducer, message));
                }
                // Never assign the next epoch of the old id: two processes that continue from the same state would both get it, and
                // the broker would take the batches of one for duplicates of the other.
            }
            let producer = services.metadata.producer_id(context.timeout).await?;
            Ok(Response { producer, epoch: ProducerEpoch::new(0) })
        })
    }
}
