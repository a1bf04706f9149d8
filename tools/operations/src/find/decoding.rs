//! Tests the fields and texts of values that have a schema.
//!
//! Brokers know no schemas. They test all other conditions and all other values, and send the values in a registry's framing
//! here.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use thalweg_client::{FoundRecord, RecordFilter};
use thalweg_schemas::{DecodeError, Decoder};

/// The values that might be hits, but could not be decoded.
#[derive(Clone, Debug, Default)]
pub(super) struct Undecoded {
    pub(super) count: u64,
    pub(super) first_error: Option<DecodeError>,
}

/// The part of a search that runs on decoded values.
#[derive(Debug)]
pub(super) struct DecodingFilter {
    decoder: Decoder,
    filter: RecordFilter,
    undecoded: Mutex<Undecoded>,
}

impl DecodingFilter {
    /// `None` if the brokers can run the whole filter.
    pub(super) fn new(decoder: &Decoder, filter: &RecordFilter) -> Option<Arc<Self>> {
        let tests_values = !filter.fields.is_empty() || !filter.texts.is_empty();
        (decoder.has_registry() && tests_values).then(|| {
            let (decoder, filter) = (decoder.clone(), filter.clone());
            Arc::new(Self { decoder, filter, undecoded: Mutex::default() })
        })
    }

    /// Returns the records that match.
    pub(super) async fn keep(self: Arc<Self>, records: Vec<FoundRecord>) -> Vec<FoundRecord> {
        let mut hits = Vec::new();
        for record in records {
            if self.matches(record.value.as_deref()).await {
                hits.push(record);
            }
        }
        hits
    }

    async fn matches(&self, value: Option<&[u8]>) -> bool {
        match self.decoder.decode(value.unwrap_or_default()).await.map(|decoded| decoded.json) {
            Some(Ok(json)) => self.filter.matches_value(Some(json.as_bytes())),
            None => self.filter.matches_value(value),
            // The value may only look as if it had a schema.
            Some(Err(_)) if self.filter.matches_value(value) => true,
            Some(Err(error)) => {
                let mut undecoded = self.undecoded();
                undecoded.count += 1;
                undecoded.first_error.get_or_insert(error);
                false
            }
        }
    }

    pub(super) fn undecoded(&self) -> MutexGuard<'_, Undecoded> {
        self.undecoded.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
