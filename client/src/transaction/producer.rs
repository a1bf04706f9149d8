//! The producer of transactions, and its options.

use std::time::Duration;

use super::error::{TransactionCause, TransactionError};
use super::handle::Transaction;
use super::session::Session;
use crate::consumer::Consumer;
use crate::error::ConfigError;
use crate::producer::{ProducerBuilder, ProducerStats};

/// The default linger time. A commit ends it, so a small transaction needs one request for each
/// broker, and each broker asks the coordinator once.
const LINGER: Duration = Duration::from_millis(5);

/// Options for transactions.
impl ProducerBuilder {
    /// The time after its first write at which the coordinator aborts a transaction; default 60 s.
    /// If the producer dies and none takes over its id, readers wait this long.
    pub const fn transaction_timeout(mut self, timeout: Duration) -> Self {
        self.options.transaction_timeout = Some(timeout);
        self
    }

    /// Starts a producer of transactions. Fences earlier producers with this id, and aborts their
    /// open transaction. So keep the id across restarts, and give each running process its own.
    ///
    /// The [linger time](Self::linger) is 5 ms by default; a commit does not wait for it.
    pub async fn transactional(
        mut self,
        id: impl Into<String>,
    ) -> Result<TransactionalProducer, TransactionError> {
        self.options.linger.get_or_insert(LINGER);
        // An abort drops the producer, and the transaction reports each failure.
        self.options.discards_on_drop = true;
        let session = Session::start(self.client, self.options, id.into()).await?;
        Ok(TransactionalProducer { session })
    }
}

/// Publishes records in transactions, one transaction at a time.
///
/// ```no_run
/// # async fn example(client: thalweg_client::Client)
/// #     -> Result<(), thalweg_client::TransactionError> {
/// use thalweg_client::Record;
///
/// let mut producer = client.producer().transactional("billing-1").await?;
/// let mut transaction = producer.begin().await?;
/// transaction.send(Record::to("debits").key("alice").value("-5")).await?;
/// transaction.send(Record::to("credits").key("bob").value("+5")).await?;
/// transaction.commit().await?; // readers get both records, or neither
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct TransactionalProducer {
    session: Session,
}

impl TransactionalProducer {
    /// The transactional id.
    pub fn id(&self) -> &str {
        self.session.id()
    }

    pub(crate) fn transaction_timeout(&self) -> Duration {
        self.session.timeout()
    }

    /// Statistics of the batches since the last abort.
    pub fn stats(&self) -> ProducerStats {
        self.session.stats()
    }

    /// Begins a transaction. Sends a request only if the previous transaction has yet to be
    /// aborted. Fails with [`TransactionError::Unknown`] while the outcome of the previous commit
    /// is unknown.
    pub async fn begin(&mut self) -> Result<Transaction<'_>, TransactionError> {
        Transaction::begin(&mut self.session, None).await
    }

    /// Begins a transaction that also commits the consumer's positions: every record that the
    /// consumer has returned, before or after this call, then counts as processed. If the
    /// transaction is aborted, the consumer goes back to its committed offsets and returns those
    /// records again. That also undoes a [`seek`](Consumer::seek) since the last commit.
    ///
    /// The consumer needs a group and [`manual_commit`](crate::ConsumerBuilder::manual_commit).
    ///
    /// ```no_run
    /// # async fn example(client: thalweg_client::Client)
    /// #     -> Result<(), Box<dyn std::error::Error>> {
    /// use thalweg_client::{Record, TransactionError};
    ///
    /// let mut producer = client.producer().transactional("billing-1").await?;
    /// let consumer = client.consumer().group("billing").subscribe(["orders"]).manual_commit();
    /// let mut consumer = consumer.build().await?;
    /// while let Some(order) = consumer.next().await.transpose()? {
    ///     let billed = async {
    ///         let mut transaction = producer.begin_with(&mut consumer).await?;
    ///         let invoice = order.value.unwrap_or_default();
    ///         transaction.send(Record::to("invoices").value(&invoice)).await?;
    ///         transaction.commit().await
    ///     };
    ///     match billed.await {
    ///         Ok(()) | Err(TransactionError::Aborted { .. }) => {} // an aborted order comes again
    ///         Err(error) => return Err(error.into()),
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn begin_with<'a>(
        &'a mut self,
        consumer: &'a mut Consumer,
    ) -> Result<Transaction<'a, Consumer>, TransactionError> {
        if !consumer.commits_manually() {
            return Err(ConfigError::TransactionNeedsManualCommit.into());
        }
        let applied = consumer.apply_commit_outcome();
        let transaction = Transaction::begin(&mut self.session, Some(consumer)).await?;
        match applied {
            Ok(()) => Ok(transaction),
            // This producer has no commit with an unknown outcome, so the consumer comes from
            // another producer.
            Err(error) => {
                let reason = TransactionCause::Consumer(error);
                Err(TransactionError::unknown(transaction.id(), reason, false))
            }
        }
    }

    /// Asks again for a commit whose outcome is [unknown](TransactionError::Unknown), and returns
    /// what [`Transaction::commit`] would have returned. If no commit has an unknown outcome, it
    /// sends nothing and returns the outcome of this producer's latest transaction. A new producer
    /// cannot learn the outcome of its predecessor's commit.
    pub async fn retry_commit(&mut self) -> Result<(), TransactionError> {
        self.session.commit().await
    }
}
