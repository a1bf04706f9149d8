//! The target of the records: a producer, or one transaction.

use thalweg_client::{Producer, Receipt, Record, Transaction};
use thalweg_operations::FailureKind;
use thalweg_operations::failure::{Failure, undelivered};

pub(super) trait Sink {
    /// Whether a record stays when the run fails after its delivery.
    const KEEPS_DELIVERED: bool;

    /// Sends a record if that is possible without waiting.
    fn try_send(&mut self, record: &Record<'_>) -> Result<Option<Receipt>, Failure>;

    async fn send(&mut self, record: Record<'_>) -> Result<Receipt, Failure>;

    /// Sends the lingering batches. The receipts contain the errors.
    async fn flush(&mut self);
}

impl Sink for Producer {
    const KEEPS_DELIVERED: bool = true;

    fn try_send(&mut self, record: &Record<'_>) -> Result<Option<Receipt>, Failure> {
        Self::try_send(self, record).map_err(|error| undelivered(&error))
    }

    async fn send(&mut self, record: Record<'_>) -> Result<Receipt, Failure> {
        Self::send(self, record).await.map_err(|error| undelivered(&error))
    }

    async fn flush(&mut self) {
        drop(Self::flush(self).await);
    }
}

impl Sink for Transaction<'_> {
    const KEEPS_DELIVERED: bool = false;

    fn try_send(&mut self, _: &Record<'_>) -> Result<Option<Receipt>, Failure> {
        Ok(None)
    }

    async fn send(&mut self, record: Record<'_>) -> Result<Receipt, Failure> {
        self.send_with_receipt(record).await.map_err(|error| {
            Failure::quoting(FailureKind::of_code(error.code()), &error.to_string())
                .with_detail(error.detail())
        })
    }

    async fn flush(&mut self) {
        drop(Self::flush(self).await);
    }
}
