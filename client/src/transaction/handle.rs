//! One transaction, from its first record to its commit or abort.

use std::fmt;
use std::marker::PhantomData;

use super::error::{TransactionCause, TransactionError};
use super::failure;
use super::session::Session;
use crate::consumer::{Consumer, Positions};
use crate::producer::{Producer, Receipt};
use crate::record::Record;

/// Records, and perhaps a consumer's offsets, that all take effect or none does.
///
/// Dropping it aborts. So does its first error, which all later calls return again. `C` is
/// [`Consumer`] if the transaction was [begun with one](crate::TransactionalProducer::begin_with).
#[must_use = "a transaction that is dropped without `commit` is aborted"]
pub struct Transaction<'a, C = ()> {
    session: &'a mut Session,
    producer: Producer,
    input: Input<'a>,
    failure: Option<TransactionError>,
    /// Set during a `send`, so it stays set if that call is cancelled.
    is_sending: bool,
    input_type: PhantomData<fn() -> C>,
}

/// The consumer of a transaction. Whenever the transaction ends without a commit, even by a failed
/// or cancelled `begin`, the consumer goes back.
struct Input<'a>(Option<&'a mut Consumer>);

impl Drop for Input<'_> {
    fn drop(&mut self) {
        if let Some(consumer) = &mut self.0 {
            consumer.leave_transaction();
        }
    }
}

impl<'a, C> Transaction<'a, C> {
    pub(super) async fn begin(
        session: &'a mut Session,
        consumer: Option<&'a mut Consumer>,
    ) -> Result<Self, TransactionError> {
        let input = Input(consumer);
        let producer = session.begin().await?;
        Ok(Self {
            session,
            producer,
            input,
            failure: None,
            is_sending: false,
            input_type: PhantomData,
        })
    }

    pub(super) fn id(&self) -> &str {
        self.session.id()
    }

    /// Adds a record. Waits only for memory, and for the topic's metadata the first time; a failure
    /// to deliver the record makes [`Self::commit`] fail.
    ///
    /// If the future is cancelled while it waits, the transaction lacks the record. All later calls
    /// then fail with [`TransactionError::Aborted`].
    pub async fn send(&mut self, record: Record<'_>) -> Result<(), TransactionError> {
        self.send_with_receipt(record).await.map(drop)
    }

    /// Like [`Self::send`]. The receipt resolves to the record's offset once the record is stored,
    /// whether or not the transaction commits.
    pub async fn send_with_receipt(
        &mut self,
        record: Record<'_>,
    ) -> Result<Receipt, TransactionError> {
        self.check()?;
        self.session.open();
        self.is_sending = true;
        let sent = self.producer.send(record).await;
        self.is_sending = false;
        match sent {
            Ok(receipt) => Ok(receipt),
            // Boxed, to keep the future of the common case small.
            Err(error) => {
                let error = failure::of_record(self.session.id(), &error);
                Err(Box::pin(self.fail(error)).await)
            }
        }
    }

    /// Waits until all records so far are stored. [`Self::commit`] does that by itself.
    pub async fn flush(&mut self) -> Result<(), TransactionError> {
        self.deliver(None).await
    }

    /// Commits the records and the consumer's positions. After `Ok`, the commit is final, and
    /// readers see the records a moment later.
    ///
    /// If the future is cancelled, the transaction is aborted or its outcome is
    /// [unknown](TransactionError::Unknown). The next `begin` fails in the second case, and
    /// [`retry_commit`](crate::TransactionalProducer::retry_commit) returns the outcome in both.
    pub async fn commit(mut self) -> Result<(), TransactionError> {
        self.check()?;
        let positions = self.input.0.as_deref().map(Consumer::positions).transpose();
        let positions = match positions {
            Ok(positions) => positions,
            Err(error) => {
                let error = failure::of_offsets(self.session.id(), &error);
                return Err(self.fail(error).await);
            }
        };
        self.deliver(positions.as_ref().filter(|positions| !positions.is_empty())).await?;
        let Some(outcome) = self.session.prepare_commit() else {
            return Ok(());
        };
        if let (Some(consumer), Some(positions)) = (&mut self.input.0, positions) {
            consumer.await_commit_outcome(positions, outcome);
        }
        self.session.commit().await
    }

    /// Aborts, and waits until the coordinator has confirmed that. Even after an error the
    /// transaction has no effect.
    pub async fn abort(self) -> Result<(), TransactionError> {
        self.session.abort().await
    }

    /// Waits until the records are stored, and sends the positions meanwhile.
    async fn deliver(&mut self, positions: Option<&Positions>) -> Result<(), TransactionError> {
        self.check()?;
        if positions.is_some() {
            self.session.open();
        }
        let session = &*self.session;
        let producer = &self.producer;
        let records = async {
            let flushed = producer.flush().await;
            flushed.map_err(|error| failure::of_record(session.id(), &error.first))
        };
        let offsets = async {
            let Some(positions) = positions else { return Ok(()) };
            let sent = positions.send(session.writer()).await;
            sent.map_err(|error| failure::of_offsets(session.id(), &error))
        };
        let delivered = futures_util::future::try_join(records, offsets).await;
        match delivered {
            Ok(_) => Ok(()),
            Err(error) => Err(self.fail(error).await),
        }
    }

    fn check(&self) -> Result<(), TransactionError> {
        if self.is_sending {
            return Err(TransactionError::aborted(self.id(), TransactionCause::SendCancelled));
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Aborts because of `error`. Returns that error, unless the abort shows a newer producer.
    async fn fail(&mut self, error: TransactionError) -> TransactionError {
        self.failure = Some(error.clone());
        match self.session.abort().await {
            Err(fenced @ TransactionError::Fenced { .. }) => self.failure.insert(fenced).clone(),
            _ => error,
        }
    }
}

impl Transaction<'_, Consumer> {
    /// The consumer, to read the records that this transaction processes.
    pub fn consumer(&mut self) -> &mut Consumer {
        self.input.0.as_deref_mut().expect("only `begin_with` returns this type")
    }
}

impl<C> Drop for Transaction<'_, C> {
    fn drop(&mut self) {
        self.session.abort_in_background();
    }
}

impl<C> fmt::Debug for Transaction<'_, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transaction")
            .field("id", &self.session.id())
            .field("failure", &self.failure)
            .finish_non_exhaustive()
    }
}
