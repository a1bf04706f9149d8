//! The description of a search.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use thalweg_client::{Client, Isolation, RecordFilter, SearchBuilder, SearchCursor, StartAt};
use thalweg_registry_client::Decoder;

use super::field::FieldTest;
use crate::failure::Failure;
use crate::{text, values};

/// The whole key to search for.
#[derive(Clone, Debug)]
pub enum SearchKey {
    /// The stored bytes, or the decoded text of a key with a schema.
    Text(String),
    Bytes(Bytes),
    /// Any of these texts. The list is sorted, and not empty.
    AnyOf(Vec<Bytes>),
}

impl SearchKey {
    /// The keys of a text that has one in each line; `None` if it has none.
    pub fn of_lines(text: &str) -> Option<Self> {
        let keys: BTreeSet<&str> = text.lines().filter(|line| !line.is_empty()).collect();
        let first = keys.first()?;
        if keys.len() == 1 {
            return Some(Self::Text((*first).to_owned()));
        }
        Some(Self::AnyOf(keys.into_iter().map(|key| key.to_owned().into()).collect()))
    }

    /// The same for a file, or for standard input.
    pub fn of_file(path: &Path) -> Result<Self, Failure> {
        Self::of_lines(&text::read_file(path)?)
            .ok_or_else(|| Failure::usage(format!("{} has no key", text::name(path))))
    }
}

/// The conditions, the range and the limits of a search. A record must meet all conditions.
#[derive(Clone, Debug)]
pub struct FindRequest {
    pub topic: String,
    pub key: Option<SearchKey>,
    /// A text in the key.
    pub key_contains: Option<String>,
    /// Names and values.
    pub headers: Vec<(String, String)>,
    pub fields: Vec<FieldTest>,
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
    /// How long the search waits for the open transactions that hold back its records.
    pub transaction_wait: Duration,
    /// Whether to look up which groups have passed the hits.
    pub with_groups: bool,
    /// With a registry, the conditions apply to the JSON of keys and values that have a schema.
    pub decoder: Decoder,
}

impl FindRequest {
    /// A search of all committed records, with the default limits and without a condition yet.
    pub fn new(topic: &str) -> Self {
        Self {
            topic: topic.to_owned(),
            key: None,
            key_contains: None,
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
            transaction_wait: Duration::ZERO,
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
            .transaction_wait(self.transaction_wait)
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
        match self.key.clone() {
            Some(SearchKey::Text(text)) => filter.key = Some(text.into()),
            Some(SearchKey::Bytes(bytes)) => filter.key = Some(bytes),
            Some(SearchKey::AnyOf(keys)) => filter.keys = keys,
            None => {}
        }
        filter.key_part.clone_from(&self.key_contains);
        filter.decodes_key = self.has_key_texts() || self.key_contains.is_some();
        filter.texts.clone_from(&self.contains);
        for (name, value) in &self.headers {
            filter = filter.header(name, value.clone());
        }
        self.fields.iter().fold(filter, |filter, field| field.add_to(filter))
    }

    /// Whether whole keys are given as texts, which may mean keys with a schema.
    pub(super) const fn has_key_texts(&self) -> bool {
        matches!(self.key, Some(SearchKey::Text(_) | SearchKey::AnyOf(_)))
    }

    /// Whether the search finds all records of its keys in a partition, and no others.
    pub(crate) fn has_only_keys(&self) -> bool {
        self.key.is_some()
            && self.key_contains.is_none()
            && self.headers.is_empty()
            && self.fields.is_empty()
            && self.contains.is_empty()
            && self.from == StartAt::Earliest
            && self.until == StartAt::Latest
    }

    /// Whether a condition has no text, as if it came from an unset variable.
    pub fn has_empty_condition(&self) -> bool {
        let filter = self.filter();
        filter.key.as_ref().is_some_and(Bytes::is_empty)
            || filter.texts.iter().chain(&filter.key_part).any(String::is_empty)
            || self.headers.iter().any(|(_, value)| value.is_empty())
            || self.fields.iter().any(|field| field.value().is_empty())
    }

    pub(super) fn key_text(&self) -> Option<&str> {
        if let Some(SearchKey::Text(text)) = &self.key { Some(text) } else { None }
    }

    /// The likely mistakes, if this search finds nothing.
    pub(super) fn hints(&self) -> Vec<String> {
        let mut hints: Vec<_> = self.fields.iter().map(FieldTest::hint).collect();
        let key = self.key_text().unwrap_or_default();
        if let Ok(number) = key.parse::<i64>() {
            let mut forms = STANDARD.encode(number.to_be_bytes());
            if let Ok(short) = i32::try_from(number) {
                forms = format!(
                    "{forms} (64 bits) or {} (32 bits)",
                    STANDARD.encode(short.to_be_bytes())
                );
            }
            hints.push(format!(
                "{key} was compared with whole keys, as text; search for a part of the key, or for the binary key {forms}"
            ));
        } else if key.contains(['*', '%']) {
            hints.push(
                "a key is compared as a whole, without patterns; search for a part of the key"
                    .to_owned(),
            );
        }
        hints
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
