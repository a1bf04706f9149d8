//! The part of a search that tests keys and values with a schema.
//!
//! Brokers know no schemas. They test all other keys and values, and send those that name a schema
//! here, where they are decoded to JSON.
//!
//! A field that does not fit its type is *raw*, and may appear in the JSON as Base64. So a key or
//! value with a raw field also matches if its stored bytes do.
//!
//! A condition may spell a date, a time or a decimal as people write it. Only for such a condition
//! is a record decoded again: in the readable form for texts, and in the comparable form for
//! fields.

use std::cmp::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use serde_json::Value;
use thalweg_client::{FoundRecord, RecordFilter};
use thalweg_protocol::filter::{fields_at, is_number};
use thalweg_registry_client::{
    DecodeError, Decoded, DecodedParts, DecodedRecord, Decoder, Form, Quantity, QuantityComparison,
    SchemaFormat,
};

use super::field::FieldTest;
use super::request::FindRequest;
use crate::text::read_time;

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
    key: Option<String>,
    fields: Vec<FieldTest>,
    undecoded: Mutex<Undecoded>,
    /// The first reason why the type of a field could not read the value of its condition.
    refusal: OnceLock<String>,
}

impl DecodingFilter {
    /// `None` if the brokers can run the whole filter.
    pub(super) async fn new(request: &FindRequest, filter: &RecordFilter) -> Option<Arc<Self>> {
        let parts = DecodedParts { key: filter.decodes_key, value: filter.tests_values() };
        ((parts.key || parts.value) && request.decoder.may_have_schemas().await).then(|| {
            let decoder = request.decoder.for_search(&request.topic).only(parts);
            Arc::new(Self {
                decoder,
                filter: filter.clone(),
                key: request.key_text().map(str::to_owned),
                fields: request.fields.clone(),
                undecoded: Mutex::default(),
                refusal: OnceLock::new(),
            })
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
        let plain = decode(&self.decoder, record).await;
        let [readable_parts, comparable_parts] = self.parts_with_quantities(&plain);
        let readable = self.decode_again(record, Form::Readable, readable_parts).await?;
        let comparable = self.decode_again(record, Form::Comparable, comparable_parts).await?;

        let is_same_key = filter.matches_key(record.key.as_deref());
        let key = judge(plain.key, is_same_key, |json| {
            is_same_key
                || matches_key(filter, json)
                || readable.key_json().is_some_and(|json| matches_key(filter, json))
                || comparable.key_json().is_some_and(|json| self.is_wanted_quantity(json))
        });
        let value = judge(plain.value, filter.matches_value(record.value.as_deref()), |json| {
            self.matches_value(json, readable.value_json(), comparable.value_json())
        });
        match (key, value) {
            (Ok(false), _) | (_, Ok(false)) => Ok(false),
            (key, value) => key.and(value),
        }
    }

    /// The parts that the conditions also need in the readable form, and in the comparable form.
    fn parts_with_quantities(&self, plain: &DecodedRecord) -> [DecodedParts; 2] {
        let key_texts = self.key.iter().chain(&self.filter.key_part).map(String::as_str);
        let key = may_spell_quantity(plain.key.as_ref(), key_texts);
        let texts = self.filter.texts.iter().map(String::as_str);
        let values = self.fields.iter().map(FieldTest::value);
        [
            DecodedParts { key, value: may_spell_quantity(plain.value.as_ref(), texts) },
            DecodedParts { key, value: may_spell_quantity(plain.value.as_ref(), values) },
        ]
    }

    async fn decode_again(
        &self,
        record: &FoundRecord,
        form: Form,
        parts: DecodedParts,
    ) -> Result<DecodedRecord, DecodeError> {
        if !parts.key && !parts.value {
            return Ok(DecodedRecord::NONE);
        }
        let decoder = self.decoder.clone().only(parts).in_form(form);
        let decoded = decode(&decoder, record).await;
        decoded.error().cloned().map_or(Ok(decoded), Err)
    }

    /// Whether a comparable key, or its only field, is the date or number that the search names.
    fn is_wanted_quantity(&self, json: &str) -> bool {
        let members = fields_at(json.as_bytes(), "*");
        let field = if let [only] = members[..] { only } else { json.as_bytes() };
        self.key.as_ref().zip(Quantity::of_field(field)).is_some_and(|(wanted, own)| {
            own.compare(wanted, true, read_time) == QuantityComparison::Ordered(Ordering::Equal)
        })
    }

    fn matches_value(&self, plain: &str, readable: Option<&str>, comparable: Option<&str>) -> bool {
        if readable.is_none() && comparable.is_none() {
            return self.filter.matches_value(Some(plain.as_bytes()));
        }
        let contains = |text: &String| {
            let filter = RecordFilter::new().contains(text);
            let mut forms = readable.into_iter().chain([plain]);
            forms.any(|json| filter.matches_value(Some(json.as_bytes())))
        };
        let is_met = |field: &FieldTest| {
            field.is_met(plain, comparable.unwrap_or(plain)).unwrap_or_else(|reason| {
                self.refusal.get_or_init(|| reason);
                false
            })
        };
        self.fields.iter().all(is_met) && self.filter.texts.iter().all(contains)
    }

    pub(super) fn refusal(&self) -> Option<&str> {
        self.refusal.get().map(String::as_str)
    }

    pub(super) fn undecoded(&self) -> MutexGuard<'_, Undecoded> {
        self.undecoded.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn decode(decoder: &Decoder, record: &FoundRecord) -> DecodedRecord {
    decoder.record(record.key.as_deref(), record.value.as_deref(), record.headers.borrow()).await
}

/// Whether a text may mean a date, a time or a decimal of this key or value in another way than
/// its plain JSON does. Avro's plain JSON has them all as numbers.
fn may_spell_quantity<'a>(
    decoded: Option<&Decoded>,
    mut texts: impl Iterator<Item = &'a str>,
) -> bool {
    decoded.filter(|decoded| decoded.annotations.form.is_some()).is_some_and(|decoded| {
        let is_avro = decoded.format == Some(SchemaFormat::Avro);
        texts.any(|text| {
            text.contains(|char: char| char.is_ascii_digit()) && !(is_avro && is_number(text))
        })
    })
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
