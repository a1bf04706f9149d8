//! The options of a producer and their validation.

use std::time::Duration;

use thalweg_protocol::batch::Compression;
use thalweg_protocol::native::Acks;

use crate::config::{duration, in_range};
use crate::error::ConfigError;

/// Batching, acknowledgements, limits and timeouts of a producer.
#[derive(Clone, Debug)]
pub(crate) struct ProducerOptions {
    pub(crate) acks: Acks,
    pub(crate) idempotence: Option<bool>,
    pub(crate) compression: Compression,
    pub(crate) linger: Option<Duration>,
    pub(crate) batch_bytes: usize,
    /// 0 stands for `batch_bytes`.
    pub(crate) record_bytes_max: usize,
    pub(crate) memory_bytes_max: usize,
    pub(crate) delivery_timeout: Duration,
    /// `None` stands for the delivery timeout.
    pub(crate) storage_full_timeout: Option<Duration>,
    pub(crate) send_timeout: Duration,
    pub(crate) in_flight_max: usize,
    /// With an id, the producer gets its identity from the transaction and never renews it.
    pub(crate) transactional_id: Option<String>,
    pub(crate) transaction_timeout: Option<Duration>,
    pub(crate) discards_on_drop: bool,
}

impl Default for ProducerOptions {
    fn default() -> Self {
        Self {
            acks: Acks::All,
            idempotence: None,
            compression: Compression::None,
            linger: None,
            batch_bytes: 1024 * 1024,
            record_bytes_max: 0,
            memory_bytes_max: 64 * 1024 * 1024,
            delivery_timeout: Duration::from_mins(2),
            storage_full_timeout: None,
            send_timeout: Duration::from_mins(1),
            in_flight_max: IN_FLIGHT_MAX,
            transactional_id: None,
            transaction_timeout: None,
            discards_on_drop: false,
        }
    }
}

/// The number of batches of one producer that a partition remembers to detect duplicates. More must
/// not be in flight.
const IN_FLIGHT_MAX: usize = 5;

const BATCH_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// The longest transactional id that brokers accept.
const ID_BYTES_MAX: u64 = 1024;

impl ProducerOptions {
    /// Whether batches carry sequences, so that retries neither duplicate nor reorder records.
    pub(crate) fn is_idempotent(&self) -> bool {
        self.idempotence.unwrap_or(self.acks == Acks::All)
    }

    pub(crate) const fn is_transactional(&self) -> bool {
        self.transactional_id.is_some()
    }

    pub(crate) fn transaction_timeout(&self) -> Duration {
        self.transaction_timeout.unwrap_or(Duration::from_mins(1))
    }

    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        if self.is_transactional() && !self.is_idempotent() {
            return Err(ConfigError::TransactionsNeedIdempotence);
        }
        if self.is_idempotent() && self.acks != Acks::All {
            let acks = match self.acks {
                Acks::Leader => "leader",
                Acks::None | Acks::All => "none",
            };
            return Err(ConfigError::IdempotenceNeedsAcksAll { acks });
        }
        ConfigError::check_codec(self.compression)?;
        let bytes = |bytes: usize| u64::try_from(bytes).unwrap_or(u64::MAX);
        in_range("batch_bytes", bytes(self.batch_bytes), 1024, BATCH_BYTES_MAX)?;
        in_range("record_bytes_max", bytes(self.record_bytes_max), 0, BATCH_BYTES_MAX)?;
        in_range(
            "memory_bytes_max",
            bytes(self.memory_bytes_max),
            bytes(self.batch_bytes),
            u64::MAX,
        )?;
        in_range("in_flight_max", bytes(self.in_flight_max), 1, bytes(IN_FLIGHT_MAX))?;
        if let Some(id) = &self.transactional_id {
            in_range("transactional (bytes of its id)", bytes(id.len()), 1, ID_BYTES_MAX)?;
        }
        duration("transaction_timeout", self.transaction_timeout(), 1)?;
        duration("linger", self.linger.unwrap_or_default(), 0)?;
        duration("storage_full_timeout", self.storage_full_timeout.unwrap_or_default(), 0)?;
        duration("send_timeout", self.send_timeout, 1)?;
        duration("delivery_timeout", self.delivery_timeout, 1)?;
        self.refuse_ignored()
    }

    fn refuse_ignored(&self) -> Result<(), ConfigError> {
        let ignored = |option, reason| Err(ConfigError::Ignored { option, reason });
        if self.transaction_timeout.is_some() && !self.is_transactional() {
            return ignored("transaction_timeout", "call `transactional` instead of `build`");
        }
        if (1..self.batch_bytes).contains(&self.record_bytes_max) {
            let reason = "it only admits records above `batch_bytes`; lower that option instead";
            return ignored("record_bytes_max", reason);
        }
        match self.storage_full_timeout {
            Some(_) if self.acks == Acks::None => {
                ignored("storage_full_timeout", "with `Acks::None`, no broker reports a full disk")
            }
            Some(timeout) if timeout > self.delivery_timeout => {
                ignored("storage_full_timeout", "`delivery_timeout` ends first; raise that, too")
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weaker_acks_disable_idempotence() {
        let mut options = ProducerOptions::default();
        assert!(options.is_idempotent() && options.check().is_ok());
        options.acks = Acks::Leader;
        assert!(!options.is_idempotent() && options.check().is_ok());
        options.idempotence = Some(true);
        let expected = ConfigError::IdempotenceNeedsAcksAll { acks: "leader" };
        assert_eq!(options.check(), Err(expected));
    }

    #[test]
    fn batch_must_fit_into_memory_limit() {
        let options = ProducerOptions { memory_bytes_max: 4096, ..ProducerOptions::default() };
        assert!(matches!(
            options.check(),
            Err(ConfigError::OutOfRange { option: "memory_bytes_max", found: 4096, .. })
        ));
    }
}
