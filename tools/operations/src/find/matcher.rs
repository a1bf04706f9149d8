//! Applies the conditions of a search to records that were read, as a live tail must.

use std::sync::Arc;

use thalweg_client::{ConsumedRecord, RecordFilter};

use super::decoding::DecodingFilter;
use super::request::FindRequest;
use crate::read::selection::borrowed;

/// Judges a record as a [`Finder`](super::Finder) would, but ignores the range of its request.
#[derive(Debug)]
pub struct RecordMatcher {
    filter: RecordFilter,
    decoding: Option<Arc<DecodingFilter>>,
    /// The records that might have matched if there had been a registry.
    framed: u64,
}

impl RecordMatcher {
    pub async fn new(request: &FindRequest) -> Self {
        let filter = request.filter();
        let decoding = DecodingFilter::new(request, &filter).await;
        Self { filter, decoding, framed: 0 }
    }

    pub async fn matches(&mut self, record: &ConsumedRecord) -> bool {
        let record = borrowed(record);
        let bytes_match = self.filter.matches(&record);
        if !self.filter.might_match_decoded(&record) {
            return bytes_match;
        }
        let Some(decoding) = &self.decoding else {
            self.framed += u64::from(!bytes_match);
            return bytes_match;
        };
        let candidates = vec![record.to_record()];
        !Arc::clone(decoding).keep(candidates).await.is_empty()
    }

    /// The number of records that might have matched, but could not be decoded.
    pub fn undecoded(&self) -> u64 {
        self.decoding.as_ref().map_or(self.framed, |decoding| decoding.undecoded().count)
    }
}
