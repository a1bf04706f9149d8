//! The part of a search that tests keys and values with a schema.
//!
//! Brokers know no schemas. They test all other keys and values, and send those that name a schema
//! here, where they are decoded to JSON.
//!
//! A field that does not fit its type is *raw*, and may appear in the JSON as Base64. So a key or
//! value with a raw field also matches if its stored bytes do.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;
use thalweg_client::{FoundRecord, RecordFilter};
use thalweg_schemas::{DecodeError, Decoded, Decoder, Parts};

use super::request::FindRequest;

/// The records that might be hits, but could not be decoded.
#[derive(Clone, Debug, Default)]
pub(super) struct Undecoded {
    pub(super) count: u64,
    /// The first error, unless it only says that the cluster's registry lacks the schema.
    pub(super) first_error: Option<DecodeError>,
}

/// The part of a search that runs on decoded keys and values.
#[derive(Debug)]
pub(super) struct DecodingFilter {
    decoder: Decoder,
    filter: RecordFilter,
    undecoded: Mutex<Undecoded>,
}

impl DecodingFilter {
    /// `None` if the brokers can run the whole filter.
    pub(super) async fn new(request: &FindRequest, filter: &RecordFilter) -> Option<Arc<Self>> {
        let parts = Parts { key: filter.decodes_key, value: filter.tests_values() };
        ((parts.key || parts.value) && request.decoder.may_have_schemas().await).then(|| {
            let decoder = request.decoder.for_search(&request.topic).only(parts);
            Arc::new(Self { decoder, filter: filter.clone(), undecoded: Mutex::default() })
        })
    }

    /// Returns the records that match.
    pub(super) async fn keep(self: Arc<Self>, records: Vec<FoundRecord>) -> Vec<FoundRecord> {
        let mut hits = Vec::new();
        for record in records {
            match self.matches(&record).await {
                Ok(true) => hits.push(record),
                Ok(false) => {}
                Err(DecodeError::NotRegistered { .. }) => self.undecoded().count += 1,
                Err(error) => {
                    let mut undecoded = self.undecoded();
                    undecoded.count += 1;
                    undecoded.first_error.get_or_insert(error);
                }
            }
        }
        hits
    }

    /// Fails if the result depends on a part that cannot be decoded.
    async fn matches(&self, record: &FoundRecord) -> Result<bool, DecodeError> {
        let filter = &self.filter;
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        let decoded = self.decoder.record(key, value, record.headers.borrow()).await;
        let is_same_key = filter.matches_key(key);
        let key = judge(decoded.key, is_same_key, |json| is_same_key || matches_key(filter, json));
        let value = judge(decoded.value, filter.matches_value(value), |json| {
            filter.matches_value(Some(json.as_bytes()))
        });
        match (key, value) {
            (Ok(false), _) | (_, Ok(false)) => Ok(false),
            (key, value) => key.and(value),
        }
    }

    pub(super) fn undecoded(&self) -> MutexGuard<'_, Undecoded> {
        self.undecoded.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether one key or value matches. `bytes_match` is the result for its stored bytes, and `test`
/// gives the result for its JSON.
fn judge(
    decoded: Option<Decoded>,
    bytes_match: bool,
    test: impl FnOnce(&str) -> bool,
) -> Result<bool, DecodeError> {
    let Some(Decoded { json, annotations, .. }) = decoded else { return Ok(bytes_match) };
    match json {
        // The JSON of a raw field may be Base64, which hides its text.
        Ok(json) => Ok(test(&json) || (bytes_match && !annotations.raw_fields.is_empty())),
        // The bytes may only look as if they had a schema.
        Err(_) if bytes_match => Ok(true),
        Err(error) => Err(error),
    }
}

/// A key is also found by the content of its string, and by its only field, as Debezium's
/// `{"id":17}` by `17`.
fn matches_key(filter: &RecordFilter, json: &str) -> bool {
    let matches = |text: &str| filter.matches_key(Some(text.as_bytes()));
    let parsed = serde_json::from_str::<Value>(json).unwrap_or_default();
    let only_field =
        parsed.as_object().filter(|it| it.len() == 1).and_then(|it| it.values().next());
    let wanted_json =
        filter.key.as_deref().and_then(|key| serde_json::from_slice::<Value>(key).ok());
    matches(json)
        || match only_field.unwrap_or(&parsed) {
            Value::String(content) => matches(content),
            other => matches(&other.to_string()),
        }
        || (filter.key_part.is_none() && parsed.is_object() && wanted_json == Some(parsed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decoded_key_is_found_as_people_type_it() {
        let finds = |typed: &'static str, json| matches_key(&RecordFilter::new().key(typed), json);
        assert!(finds("order-17", r#""order-17""#) && finds("\"order-17\"", r#""order-17""#));
        assert!(finds("17", "17") && finds("17", r#"{"id":17}"#));
        assert!(finds(r#"{"b": 2, "a": 1}"#, r#"{"a":1,"b":2}"#));
        assert!(!finds("order", r#""order-17""#) && !finds("1", r#"{"a":1,"b":2}"#));
    }
}
