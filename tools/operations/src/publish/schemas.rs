//! Notices a record without a schema on its way into a topic whose consumers expect schemas,
//! and a copy that may change or miss other records.

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::Client;
use thalweg_registry_client::{
    DecodeError, Decoder, KEY_SCHEMA_HEADER, SchemaId, VALUE_SCHEMA_HEADER, may_be_coincidence,
    schema_id,
};

use super::check::TopicRules;
use super::draft::Draft;
use super::json;
use super::keys::{KeyCheck, SearchTime};
use super::sample::KeySamples;
use super::shape::{Format, LineFormat};
use crate::Failure;
use crate::read::{ReadRequest, newest};

/// The number of records that are looked at, so that a few plain records do not hide the others.
const SAMPLE_COUNT: usize = 20;

const WAIT_MAX: Duration = Duration::from_secs(5);

/// The warning if the newest records of the topic have a schema that the draft lacks. `None` also
/// if they cannot be read: a user may have only the right to write.
///
/// A schema in a header counts, unless the bytes do not fit it.
pub async fn missing_schema(
    client: &Client,
    decoder: &Decoder,
    topic: &ReadRequest,
    draft: &Draft<'_>,
) -> Option<String> {
    if let Some(warning) = stale_header(&decoder.for_topic(&topic.topic), draft).await {
        return Some(warning);
    }
    let new_key = draft.key.as_deref().filter(|_| draft.header(KEY_SCHEMA_HEADER).is_none());
    let new_value = draft.value.as_deref().filter(|_| draft.header(VALUE_SCHEMA_HEADER).is_none());
    let read = tokio::time::timeout(WAIT_MAX, newest(client, topic, SAMPLE_COUNT));
    let records = read.await.ok()?.ok()?.records;
    let values = records.iter().rev().filter_map(|it| it.value.as_deref());
    let keys = records.iter().rev().filter_map(|it| it.key.as_deref());
    let of_value = lacking(new_value, values).map(|id| ("value", id));
    let (part, id) = of_value.or_else(|| Some(("key", lacking(new_key, keys)?)))?;
    Some(format!(
        "the {part}s of topic {} have a schema (id {id}), but this {part} has none, so consumers may fail on it",
        topic.topic
    ))
}

/// The warning if a key or value does not fit the schema in its header, as after an edit.
fn stale_header<'a>(decoder: &'a Decoder, draft: &'a Draft<'a>) -> BoxFuture<'a, Option<String>> {
    let key_header = draft.header(KEY_SCHEMA_HEADER);
    let value_header = draft.header(VALUE_SCHEMA_HEADER);
    let key = key_header.and(draft.key.as_deref());
    let value = value_header.and(draft.value.as_deref());
    Box::pin(async move {
        let record = decoder.key_and_value(key, value, [key_header, value_header]).await;
        let error =
            record.error().filter(|error| matches!(error, DecodeError::BadPayload { .. }))?;
        Some(format!("the record does not fit the schema in its header: {error}"))
    })
}

/// The id of the first schema among the `stored` keys or values, if `new` is present and has no
/// schema.
fn lacking<'a>(new: Option<&[u8]>, stored: impl Iterator<Item = &'a [u8]>) -> Option<SchemaId> {
    new.filter(|bytes| schema_id(bytes).is_none())?;
    stored.filter(|bytes| !may_be_coincidence(bytes)).find_map(schema_id)
}

/// Notices a copy that a new encoding may have changed, and a key that may miss its earlier
/// records.
#[derive(Debug)]
pub struct CopyCheck {
    /// The most possible changes of one record so far. A change of every key must not hide the
    /// other changes.
    named_changes: usize,
    /// Taken at the first record with a value.
    rules: Option<TopicRules>,
    keys: Option<KeyCheck>,
}

impl CopyCheck {
    pub fn new(client: &Client, shape: &LineFormat, rules: TopicRules) -> Self {
        Self { named_changes: 0, rules: Some(rules), keys: KeyCheck::new(client, shape, rules) }
    }

    pub(super) fn sharing(self, time: &SearchTime, samples: &KeySamples) -> Self {
        Self { keys: self.keys.map(|keys| keys.sharing(time, samples)), ..self }
    }

    /// Fails if the first value is a copy that overrides others. Copying a line is the advised way
    /// to make a tombstone.
    pub fn check_override(
        &mut self,
        shape: &LineFormat,
        line: &[u8],
        draft: &Draft<'_>,
    ) -> Result<(), Failure> {
        let rules = self.rules.take_if(|_| draft.value.is_some());
        let rules = rules.filter(|_| shape.format == Format::Json && json::is_printed(line));
        rules.map_or(Ok(()), |rules| rules.check_override(shape))
    }

    /// Gives each kind of warning only once. `kept` is the partition that the record keeps. Fails
    /// for a record that misses its key.
    pub async fn warnings(
        &mut self,
        draft: &Draft<'_>,
        kept: Option<i32>,
    ) -> Result<Vec<String>, Failure> {
        let mut warnings = Vec::new();
        if draft.possible_changes.len() > self.named_changes {
            self.named_changes = draft.possible_changes.len();
            warnings.push(format!(
                "{}; later cases may not be named",
                draft.possible_changes.join("; ")
            ));
        }
        if let Some(keys) = &mut self.keys {
            keys.refuse_miss(draft, kept).await?;
            if let Some(warning) = keys.tombstone_warning(draft, kept).await? {
                warnings.push(format!("{warning}; later cases are not named"));
            }
            if let Some(warning) = keys.sample_warning(draft, kept).await {
                warnings.push(format!("{warning}; later cases are not named"));
            }
        }
        Ok(warnings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_and_uuids_show_no_schema() {
        let id = |stored: &[u8]| lacking(Some(b"new"), [stored].into_iter()).map(SchemaId::get);
        assert_eq!(id(&1_700_000_000_000_i64.to_be_bytes()), None);
        assert_eq!(id(b"\0\x71bcdefghijklmno"), None);
        assert_eq!(id(b"\0\0\0\0\x07\x02a"), Some(7));
    }
}
