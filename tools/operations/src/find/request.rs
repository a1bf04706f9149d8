//! The description of a search.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use thalweg_client::{Client, Isolation, RecordFilter, SearchBuilder, SearchCursor, StartAt};
use thalweg_schemas::Decoder;

use crate::values;

/// The conditions, the range and the limits of a search. A record must meet all conditions.
#[derive(Clone, Debug)]
pub struct FindRequest {
    pub topic: String,
    pub key: Option<Bytes>,
    /// Names and values.
    pub headers: Vec<(String, String)>,
    /// Paths in the JSON of a value, and their values.
    pub fields: Vec<(String, String)>,
    /// Texts in the value.
    pub contains: Vec<String>,
    pub from: StartAt,
    pub until: StartAt,
    /// `None` for all partitions.
    pub partition: Option<i32>,
    pub hits_max: u64,
    /// The limit for the reads of the brokers.
    pub bytes_max: u64,
    pub resume: Option<SearchCursor>,
    pub isolation: Isolation,
    /// Whether to look up which groups have passed the hits.
    pub with_groups: bool,
    /// With a registry, fields and texts are searched in the JSON of values that have a schema.
    pub decoder: Decoder,
}

impl FindRequest {
    /// A search of all committed records, with the default limits and without a condition yet.
    pub fn new(topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            key: None,
            headers: Vec::new(),
            fields: Vec::new(),
            contains: Vec::new(),
            from: StartAt::Earliest,
            until: StartAt::Latest,
            partition: None,
            hits_max: 100,
            bytes_max: 10 << 30,
            resume: None,
            isolation: Isolation::ReadCommitted,
            with_groups: true,
            decoder: Decoder::default(),
        }
    }

    pub(super) fn search(&self, client: &Client, filter: RecordFilter) -> SearchBuilder {
        let mut search = client
            .search(&self.topic, filter)
            .start_at(self.from)
            .stop_before(self.until)
            .isolation(self.isolation)
            .hits_max(self.hits_max)
            .bytes_max(self.bytes_max);
        if let Some(partition) = self.partition {
            search = search.partitions([partition]);
        }
        if let Some(cursor) = &self.resume {
            search = search.resume(cursor.clone());
        }
        search
    }

    pub(super) fn filter(&self) -> RecordFilter {
        let mut filter = RecordFilter::new();
        filter.key.clone_from(&self.key);
        filter.texts.clone_from(&self.contains);
        for (name, value) in &self.headers {
            filter = filter.header(name, value.clone());
        }
        for (path, value) in &self.fields {
            filter = filter.field(path, value);
        }
        filter
    }
}

/// Parses a binary key.
pub fn key_base64(text: &str) -> Result<Bytes, String> {
    let expected = "expected Base64 with padding, as `thalweg consume --encoding base64` prints it";
    STANDARD.decode(text).map(Bytes::from).map_err(|_| expected.to_owned())
}

/// Parses the limit of the bytes that a search reads.
pub fn bytes_max(text: &str) -> Result<u64, String> {
    match values::bytes(text)? {
        0 => Err("expected a size above 0, such as 500MiB".to_owned()),
        bytes => Ok(bytes as u64),
    }
}
