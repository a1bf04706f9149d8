//! The builder that sets the options of a producer and starts it.

use std::time::Duration;

use thalweg_protocol::batch::Compression;
use thalweg_protocol::native::Acks;

use super::handle::Producer;
use super::options::ProducerOptions;
use crate::client::Client;
use crate::error::SendError;

/// Makes a [`Producer`], or with [`Self::transactional`] a producer of transactions.
///
/// ```no_run
/// # async fn example(client: thalweg_client::Client) -> Result<(), thalweg_client::SendError> {
/// use thalweg_client::Compression;
///
/// let producer = client.producer().compression(Compression::Lz4).build().await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
#[must_use = "`build` makes the producer"]
pub struct ProducerBuilder {
    pub(crate) client: Client,
    pub(crate) options: ProducerOptions,
}

impl Client {
    /// The options of a new producer.
    pub fn producer(&self) -> ProducerBuilder {
        ProducerBuilder { client: self.clone(), options: ProducerOptions::default() }
    }
}

impl ProducerBuilder {
    /// The acknowledgement that a batch needs; default [`Acks::All`]. Weaker ones disable
    /// idempotence: a retry may then duplicate or reorder a batch. With [`Acks::None`], a receipt
    /// resolves as soon as the batch was written to the connection, and nothing is known about its
    /// delivery.
    pub const fn acks(mut self, acks: Acks) -> Self {
        self.options.acks = acks;
        self
    }

    /// Whether retries neither duplicate nor reorder records. By default true with [`Acks::All`]
    /// and false otherwise; `true` with weaker acknowledgements is an error.
    pub const fn idempotence(mut self, idempotence: bool) -> Self {
        self.options.idempotence = Some(idempotence);
        self
    }

    /// The compression codec; default none. Zstd needs the default feature `zstd`.
    pub const fn compression(mut self, compression: Compression) -> Self {
        self.options.compression = compression;
        self
    }

    /// How long a batch that is not full waits for more records.
    ///
    /// By default, a batch is sent at once if no request is in flight to its broker. Otherwise it
    /// collects records until a response arrives, the batch is full, or the oldest batch for that
    /// broker has waited 5 ms. So a single record has low latency, and under load batches become
    /// large.
    ///
    /// With a linger time set, every batch that is not full waits that long. With zero, none waits,
    /// except while many slow requests are in flight: then up to 5 ms pass between two requests, so
    /// that each carries more records.
    ///
    /// Under a backlog, a batch that is not full also waits for the earlier batches of its
    /// partition, whatever the linger time. A backlog means that a quarter of
    /// [`Self::memory_bytes_max`] is used, and that responses take more than two round trips.
    pub const fn linger(mut self, linger: Duration) -> Self {
        self.options.linger = Some(linger);
        self
    }

    /// The maximum batch size before compression, in bytes; default 1 MiB, allowed 1 KiB to 64 MiB.
    /// Topics that refuse such batches get smaller ones.
    pub const fn batch_bytes(mut self, bytes: usize) -> Self {
        self.options.batch_bytes = bytes;
        self
    }

    /// Admits records above [`Self::batch_bytes`], each in a batch of its own, up to this size
    /// before compression; at most 64 MiB. By default such records are refused. The topic's
    /// `max.message.bytes` applies in either case.
    pub const fn record_bytes_max(mut self, bytes: usize) -> Self {
        self.options.record_bytes_max = bytes;
        self
    }

    /// The memory limit for undelivered records, in bytes; default 64 MiB. When it is reached,
    /// `send` waits.
    pub const fn memory_bytes_max(mut self, bytes: usize) -> Self {
        self.options.memory_bytes_max = bytes;
        self
    }

    /// The time limit for delivery, from `send` to the acknowledgement and including retries;
    /// default 120 s.
    pub const fn delivery_timeout(mut self, timeout: Duration) -> Self {
        self.options.delivery_timeout = timeout;
        self
    }

    /// How long after `send` a record is retried while its leader's disk is full, or its topic is
    /// stopped for lack of space. It then fails with the code `StorageFull`. By default it is
    /// retried until the delivery timeout.
    pub const fn storage_full_timeout(mut self, timeout: Duration) -> Self {
        self.options.storage_full_timeout = Some(timeout);
        self
    }

    /// How long `send` may wait for metadata and for memory; default 60 s.
    pub const fn send_timeout(mut self, timeout: Duration) -> Self {
        self.options.send_timeout = timeout;
        self
    }

    /// The maximum number of batches in flight for one partition; default and upper limit 5, the
    /// number of batches that a partition remembers of each producer.
    pub const fn in_flight_max(mut self, batches: usize) -> Self {
        self.options.in_flight_max = batches;
        self
    }

    /// Discards undelivered records when the last clone is dropped, and logs failures only at
    /// `DEBUG`. This suits a program that awaits each receipt, and whose cancelled work must not go
    /// on.
    pub const fn discard_on_drop(mut self) -> Self {
        self.options.discards_on_drop = true;
        self
    }

    /// Checks the options and starts the producer. Does not connect yet.
    #[expect(
        clippy::unused_async,
        reason = "a later release may ask the broker here without changing the signature"
    )]
    pub async fn build(self) -> Result<Producer, SendError> {
        self.options.check()?;
        Ok(Producer::start(&self.client, self.options))
    }
}
