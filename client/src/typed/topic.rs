//! The handle of a typed topic.

use std::fmt;
use std::sync::Arc;

#[cfg(feature = "schemas")]
use super::codec::SchemaCodec;
use super::error::{Cause, TopicError};
use super::format::Format;
use crate::client::Client;
use crate::consumer::ConsumedRecord;
use crate::producer::{Producer, Receipt};
use crate::record::Record;

/// A topic whose values have the type `T`. Keys and headers remain bytes. Cheap to clone.
///
/// ```no_run
/// use thalweg_client::{Client, Format, Record};
///
/// #[derive(serde::Serialize, serde::Deserialize)]
/// struct Order {
///     cents: u64,
/// }
///
/// # async fn example(client: Client) -> Result<(), Box<dyn std::error::Error>> {
/// let orders = client.topic::<Order>("orders", Format::json()).await?;
/// let producer = client.producer().build().await?;
/// orders.send(&producer, "ada", &Order { cents: 950 }).await?.await?;
///
/// // Any other record, also of a transaction, takes the encoded value.
/// let value = orders.encode(&Order { cents: 120 }).await?;
/// producer.send(Record::to(&orders).value(&value).header("shop", "7")).await?.await?;
///
/// // A record without a value is a tombstone.
/// producer.send(Record::to(&orders).key("ada")).await?.await?;
/// # Ok(())
/// # }
/// ```
pub struct TypedTopic<T> {
    name: Arc<str>,
    /// Further topics whose values have this type.
    others: Arc<[String]>,
    serialize: fn(&T) -> Result<Vec<u8>, Cause>,
    deserialize: fn(&[u8]) -> Result<T, Cause>,
    #[cfg(feature = "schemas")]
    codec: Option<Arc<SchemaCodec>>,
}

impl Client {
    /// Opens a topic whose values have the type `T`, and checks its schema. Does not create the
    /// topic.
    #[cfg_attr(
        not(feature = "schemas"),
        expect(clippy::unused_async, reason = "a feature must not change the signature")
    )]
    pub async fn topic<T>(
        &self,
        name: &str,
        format: Format<T>,
    ) -> Result<TypedTopic<T>, TopicError> {
        Ok(TypedTopic {
            name: name.into(),
            others: Arc::default(),
            serialize: format.serialize,
            deserialize: format.deserialize,
            #[cfg(feature = "schemas")]
            codec: match format.schema {
                Some(schema) => Some(SchemaCodec::open(self.admin(), name, schema).await?.into()),
                None => None,
            },
        })
    }
}

#[cfg_attr(
    not(feature = "schemas"),
    expect(clippy::unused_async, reason = "a feature must not change the signatures")
)]
impl<T> TypedTopic<T> {
    /// The topic's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Names further topics with the same type and format, whose records `run_typed` then accepts.
    /// Sending and subscribing still use only [`Self::name`].
    #[must_use]
    pub fn also_in(mut self, topics: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let added = topics.into_iter().map(|topic| topic.as_ref().to_owned());
        self.others = self.others.iter().cloned().chain(added).collect();
        self
    }

    /// Whether the program has said that the values of `topic` have this type.
    pub(super) fn covers(&self, topic: &str) -> bool {
        self.name() == topic || self.others.iter().any(|other| other == topic)
    }

    /// Encodes a value, and sends it as [`Producer::send`] does.
    pub async fn send(
        &self,
        producer: &Producer,
        key: impl AsRef<[u8]>,
        value: &T,
    ) -> Result<Receipt, TopicError> {
        let value = self.encode(value).await?;
        Ok(producer.send(Record::to(self).key(&key).value(&value)).await?)
    }

    /// The bytes of a value. With a schema, the first call asks the registry for its id.
    pub async fn encode(&self, value: &T) -> Result<Vec<u8>, TopicError> {
        let serialized = (self.serialize)(value);
        let serialized = serialized.map_err(|cause| TopicError::encode(&self.name, cause))?;
        #[cfg(feature = "schemas")]
        if let Some(codec) = &self.codec {
            return codec.encode(&serialized).await;
        }
        Ok(serialized)
    }

    /// The value of a record, or `None` for a tombstone. Asks the registry when a writer's schema
    /// first occurs. Takes a record of any topic.
    pub async fn decode(&self, record: &ConsumedRecord) -> Result<Option<T>, TopicError> {
        let Some(value) = &record.value else { return Ok(None) };
        let deserialize = |serialized: &[u8]| {
            let value = (self.deserialize)(serialized);
            value.map(Some).map_err(|cause| TopicError::decode(record, cause))
        };
        #[cfg(feature = "schemas")]
        if let Some(codec) = &self.codec {
            return deserialize(&codec.decode(record, value).await?);
        }
        deserialize(value)
    }
}

impl<T> AsRef<str> for TypedTopic<T> {
    fn as_ref(&self) -> &str {
        &self.name
    }
}

impl<T> Clone for TypedTopic<T> {
    fn clone(&self) -> Self {
        Self {
            name: Arc::clone(&self.name),
            others: Arc::clone(&self.others),
            serialize: self.serialize,
            deserialize: self.deserialize,
            #[cfg(feature = "schemas")]
            codec: self.codec.clone(),
        }
    }
}

impl<T> fmt::Debug for TypedTopic<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TypedTopic").field("name", &self.name).finish_non_exhaustive()
    }
}
