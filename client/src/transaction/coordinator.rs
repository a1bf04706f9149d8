//! The requests of one producer to the coordinator of its transactional id.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::native::{
    EndTransactionRequest, InitProducerRequest, Request, TransactionalWriter,
};
use thalweg_protocol::{ProducerEpoch, ProducerId, ProducerPair};

use crate::clock::millis;
use crate::error::AdminError;
use crate::router::{CoordinatorKey, CoordinatorLink, Router};

/// Each request is repeated until the API timeout, and changes the pair only if it succeeds.
#[derive(Clone, Debug)]
pub(super) struct TransactionCoordinatorClient {
    router: Arc<Router>,
    link: CoordinatorLink,
    id: String,
    timeout: Duration,
    pair: ProducerPair,
}

impl TransactionCoordinatorClient {
    pub(super) fn new(router: Arc<Router>, id: String, timeout: Duration) -> Self {
        let pair = ProducerPair { id: ProducerId::NONE, epoch: ProducerEpoch::NONE };
        Self { router, link: CoordinatorLink::default(), id, timeout, pair }
    }

    pub(super) fn id(&self) -> &str {
        &self.id
    }

    pub(super) const fn pair(&self) -> ProducerPair {
        self.pair
    }

    /// The number of requests that may have reached the coordinator, including repetitions.
    pub(super) const fn requests(&self) -> u64 {
        self.link.requests
    }

    pub(super) fn writer(&self) -> TransactionalWriter {
        let ProducerPair { id: producer, epoch } = self.pair;
        TransactionalWriter { transactional_id: self.id.clone(), producer, epoch }
    }

    /// Gets a new epoch, and aborts the open transaction. The first call fences earlier producers.
    /// Later calls name the pair, so they are refused if another producer has fenced this one.
    pub(super) fn init(&mut self) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            let request = InitProducerRequest {
                transactional_id: Some(self.id.clone()),
                producer: self.pair.id,
                epoch: self.pair.epoch,
                transaction_timeout_ms: millis(self.timeout),
            };
            let response = self.ask("get an epoch for transactions", &request).await?;
            self.pair = ProducerPair { id: response.producer, epoch: response.epoch };
            Ok(())
        })
    }

    /// Ends the open transaction, and gets the epoch of the next one.
    pub(super) fn end(&mut self, outcome: Marker) -> BoxFuture<'_, Result<(), AdminError>> {
        Box::pin(async move {
            let commit = outcome == Marker::Commit;
            let operation = if commit { "commit a transaction" } else { "abort a transaction" };
            let request = EndTransactionRequest { writer: self.writer(), commit };
            let response = self.ask(operation, &request).await?;
            self.pair = ProducerPair { id: response.producer, epoch: response.epoch };
            Ok(())
        })
    }

    async fn ask<R: Request + Sync>(
        &mut self,
        operation: &str,
        request: &R,
    ) -> Result<R::Response, AdminError> {
        let key = CoordinatorKey::TransactionalId(&self.id);
        let accept = |response, _| Ok(response);
        let asked =
            self.router.ask_coordinator_over(&mut self.link, operation, key, request, accept);
        asked.await
    }
}
