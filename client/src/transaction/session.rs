//! The state of a transactional producer between its transactions.
//!
//! The producer's id and epoch form a [pair](thalweg_protocol::ProducerPair). An *init* asks the
//! coordinator for a new epoch, which aborts an open transaction.
//!
//! - `Ready -> Open`: the transaction sends its first record or offset.
//! - `Open -> Ready`: the coordinator has confirmed the abort.
//! - `Open -> Committing`: everything is acknowledged, and the commit is about to be requested.
//! - `Committing -> Ready`: the coordinator has confirmed the commit, or has shown that it failed.
//! - `Committing -> Open`: the only request to commit was refused, and the abort has yet to
//!   succeed.
//! - `Open, Committing -> Over`: the producer is fenced, or the outcome can no longer be learned.
//!
//! The state changes before each request, so that a cancelled future leaves a true state behind.

use std::sync::Arc;

use thalweg_protocol::ErrorCode;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::native::TransactionalWriter;
use tokio::runtime::Handle;

use super::coordinator::TransactionCoordinatorClient;
use super::error::{TransactionCause, TransactionError};
use super::failure;
use crate::client::Client;
use crate::consumer::CommitOutcome;
use crate::error::AdminError;
use crate::producer::{Producer, ProducerOptions, ProducerStats};

#[derive(Debug)]
enum State {
    /// Nothing was sent under the current pair.
    Ready,
    /// The coordinator may have an open transaction, whose commit was not requested.
    Open,
    /// The commit may have succeeded once the count of requests exceeds `requests_before`.
    /// `outcome` passes the result to the transaction's consumer.
    Committing {
        requests_before: u64,
        outcome: CommitOutcome,
    },
    Over(TransactionError),
}

#[derive(Debug)]
pub(super) struct Session {
    client: Client,
    options: ProducerOptions,
    coordinator: TransactionCoordinatorClient,
    state: State,
    /// The outcome of the latest transaction, which counts as aborted until its commit is
    /// confirmed.
    latest: Option<Marker>,
    /// Sends the records. An abort drops it with its batches, and the next transaction starts
    /// another.
    producer: Option<Producer>,
    /// Runs the abort of a dropped transaction.
    runtime: Handle,
}

impl Session {
    /// Fences earlier producers of the id.
    pub(super) async fn start(
        client: Client,
        mut options: ProducerOptions,
        id: String,
    ) -> Result<Self, TransactionError> {
        options.transactional_id = Some(id.clone());
        options.check()?;
        let router = client.router().clone();
        let mut coordinator =
            TransactionCoordinatorClient::new(router, id, options.transaction_timeout());
        if let Err(error) = coordinator.init().await {
            return Err(failure::of_coordinator(coordinator.id(), &error));
        }
        let runtime = Handle::current();
        Ok(Self {
            client,
            options,
            coordinator,
            state: State::Ready,
            latest: None,
            producer: None,
            runtime,
        })
    }

    pub(super) fn id(&self) -> &str {
        self.coordinator.id()
    }

    pub(super) fn timeout(&self) -> std::time::Duration {
        self.options.transaction_timeout()
    }

    pub(super) fn stats(&self) -> ProducerStats {
        self.producer.as_ref().map_or_default(Producer::stats)
    }

    /// Finishes an abort, and returns the producer for the records of the next transaction.
    pub(super) async fn begin(&mut self) -> Result<Producer, TransactionError> {
        self.abort().await?;
        self.latest = Some(Marker::Abort);
        let start = || Producer::start(&self.client, self.options.clone());
        let producer = self.producer.get_or_insert_with(start);
        producer.begin_transaction(self.coordinator.pair()).await;
        Ok(producer.clone())
    }

    /// Notes that the transaction is about to send something.
    pub(super) fn open(&mut self) {
        if matches!(self.state, State::Ready) {
            self.state = State::Open;
        }
    }

    pub(super) fn writer(&self) -> TransactionalWriter {
        self.coordinator.writer()
    }

    /// Aborts the open transaction, if there is one.
    pub(super) async fn abort(&mut self) -> Result<(), TransactionError> {
        match &self.state {
            State::Ready => return Ok(()),
            State::Open => self.producer = None,
            State::Committing { .. } => {
                return Err(self.unknown(TransactionCause::CommitUnanswered, true));
            }
            State::Over(error) => return Err(error.clone()),
        }
        let aborted = match self.coordinator.end(Marker::Abort).await {
            // The id has expired, or the producer is fenced. Only the second makes an init fail.
            Err(AdminError::Refused { .. }) => self.coordinator.init().await,
            ended => ended,
        };
        self.aborted(aborted)
    }

    fn aborted(&mut self, response: Result<(), AdminError>) -> Result<(), TransactionError> {
        let result = response.map_err(|error| failure::of_coordinator(self.id(), &error));
        self.state = match &result {
            Ok(()) => State::Ready,
            Err(error @ TransactionError::Fenced { .. }) => State::Over(error.clone()),
            Err(_) => State::Open,
        };
        result
    }

    /// Aborts without waiting, so that readers need not wait for the timeout. The next transaction
    /// repeats the request to learn its epoch; the coordinator ignores whichever copy comes second.
    pub(super) fn abort_in_background(&mut self) {
        if matches!(self.state, State::Open) {
            self.producer = None;
            let mut coordinator = self.coordinator.clone();
            self.runtime.spawn(async move {
                if let Err(error) = coordinator.end(Marker::Abort).await {
                    tracing::debug!(id = coordinator.id(), %error, "dropped transaction not aborted");
                }
            });
        }
    }

    /// Rules out an abort by this producer. Returns `None` if the transaction has sent nothing.
    pub(super) fn prepare_commit(&mut self) -> Option<CommitOutcome> {
        if matches!(self.state, State::Ready) {
            self.latest = Some(Marker::Commit);
        }
        matches!(self.state, State::Open).then(|| {
            let requests_before = self.coordinator.requests();
            let outcome = CommitOutcome::default();
            self.state = State::Committing { requests_before, outcome: Arc::clone(&outcome) };
            outcome
        })
    }

    /// Requests the prepared commit. Without one, reports the outcome of the latest transaction.
    pub(super) async fn commit(&mut self) -> Result<(), TransactionError> {
        let (requests_before, outcome) = match &self.state {
            State::Ready | State::Open => return self.latest_outcome(),
            State::Committing { requests_before, outcome } => (*requests_before, outcome.clone()),
            State::Over(error) => return Err(error.clone()),
        };
        let refusal = match self.coordinator.end(Marker::Commit).await {
            Ok(()) => {
                let _ = outcome.set(Marker::Commit);
                self.state = State::Ready;
                self.latest = Some(Marker::Commit);
                return Ok(());
            }
            Err(refusal @ AdminError::Refused { .. }) => refusal,
            Err(error) => return Err(self.unknown(TransactionCause::Coordinator(error), true)),
        };
        self.producer = None;
        // A refusal proves the abort only if no earlier copy of the request may have committed, and
        // the refusal is no internal error.
        let is_repeated = self.coordinator.requests() - requests_before > 1;
        if is_repeated || refusal.code() == Some(ErrorCode::Internal) {
            self.rule_out_commit(&refusal).await?;
            let _ = outcome.set(Marker::Abort);
            self.state = State::Ready;
        } else {
            let _ = outcome.set(Marker::Abort);
            self.state = State::Open;
            let response = self.coordinator.init().await;
            self.aborted(response)?;
        }
        Err(match refusal.code() {
            Some(ErrorCode::ProducerFenced) => {
                let reason = TransactionCause::TimedOut(self.options.transaction_timeout());
                TransactionError::aborted(self.id(), reason)
            }
            _ => failure::of_coordinator(self.id(), &refusal),
        })
    }

    fn latest_outcome(&self) -> Result<(), TransactionError> {
        match self.latest {
            Some(Marker::Commit) => Ok(()),
            Some(Marker::Abort) => {
                Err(TransactionError::aborted(self.id(), TransactionCause::Aborted))
            }
            None => Err(self.unknown(TransactionCause::NotRequested, false)),
        }
    }

    /// Shows that no earlier copy of a refused commit has succeeded. The coordinator confirms a
    /// repeated commit for as long as it accepts an init with the same pair.
    async fn rule_out_commit(&mut self, refusal: &AdminError) -> Result<(), TransactionError> {
        let knows_id = matches!(
            refusal.code(),
            Some(ErrorCode::ProducerFenced | ErrorCode::InvalidTransactionState)
        );
        if knows_id {
            match self.coordinator.init().await {
                Ok(()) => return Ok(()),
                Err(AdminError::Refused { .. }) => {}
                Err(error) => return Err(self.unknown(TransactionCause::Coordinator(error), true)),
            }
        }
        let reason = TransactionCause::RepetitionRefused(refusal.clone());
        let error = self.unknown(reason, false);
        self.state = State::Over(error.clone());
        Err(error)
    }

    fn unknown(&self, reason: TransactionCause, can_retry: bool) -> TransactionError {
        TransactionError::unknown(self.id(), reason, can_retry)
    }
}
