//! Searches a topic, and streams hits, progress and the summary as JSON lines.

use std::collections::VecDeque;

use axum::response::Response;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::SearchCursor;
use thalweg_operations::clock::Started;
use thalweg_operations::export::ExportedRecords;
use thalweg_operations::find::{
    FindRequest, FindSummary, Finder, Hit, Line, NewestFirst, PROGRESS_INTERVAL, SearchKey,
    bytes_max, key_base64,
};
use thalweg_operations::read::{Encoding, EndBefore, IsolationName, JsonRecord, Reason, StartFrom};
use thalweg_operations::{Failure, values};
use thalweg_registry_client::Decoder;

use super::download::{Download, FileFormat, FileQuery, TRANSACTION_WAIT};
use super::parameter::{at_most_one, optional, repeated};
use super::stream::{Chunk, Framing, SILENCE_MAX, StreamSource, respond};
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::web::Web;

#[derive(Deserialize, JsonSchema)]
pub(super) struct FindQuery {
    /// The record has exactly this key, which is looked up in an index.
    key: Option<String>,
    /// The same for a binary key, in Base64.
    key_base64: Option<String>,
    /// The key contains this text.
    key_contains: Option<String>,
    /// The record has this header, written as `NAME=VALUE`.
    #[serde(default)]
    header: Vec<String>,
    /// The value is JSON with this field, such as `customer.id=42`, `items[].sku!=A7` or
    /// `total>=100`.
    #[serde(default)]
    field: Vec<String>,
    /// The value contains this text.
    #[serde(default)]
    contains: Vec<String>,
    /// The oldest position to search: `beginning` (the default), an offset, a time
    /// (`2018-02-01T12:30:00Z`, `@milliseconds`), or how long ago (`1h`).
    from: Option<String>,
    /// Search only before this position, written as for `from`.
    until: Option<String>,
    /// Search only this partition.
    #[schemars(range(min = 0))]
    partition: Option<i32>,
    /// Stop after this number of hits; default 100, and no limit for a download.
    #[schemars(range(min = 1))]
    count: Option<u64>,
    /// Stop when the brokers have read about this much; default `10GiB`, and no limit for a
    /// download.
    bytes_max: Option<String>,
    /// Continue a search with the same parameters at the `cursor` of its last line.
    resume: Option<String>,
    /// Which records of transactions are searched; default `read_committed`.
    isolation: Option<IsolationName>,
    /// Do not look up which groups have passed the hits.
    #[serde(default)]
    no_groups: bool,
    /// The form of keys, values and headers; default `text`.
    encoding: Option<Encoding>,
    /// Return a file that has only the records. `jsonl` keeps every byte, and in `json-object` the
    /// values are JSON objects. In `csv`, a cell that a spreadsheet would run as a formula gets an
    /// apostrophe in front.
    download: Option<FileFormat>,
    /// With `download=csv`: these fields of JSON values instead of the whole value, such as
    /// `id,customer.name`, or `all`.
    columns: Option<String>,
    /// With `download=csv`: the separator of the cells, such as `;` or `tab`; default a comma.
    csv_separator: Option<String>,
    /// With `download`: do not abort the transfer of a file that lacks records or values. Its last
    /// line names them.
    #[serde(default)]
    partial: bool,
    /// With `download`: sort the hits of all partitions by their timestamps. The file then begins
    /// only after the whole range is searched, and many hits need several searches.
    #[serde(default)]
    newest_first: bool,
}

impl FindQuery {
    fn request(self, topic: &str) -> Result<FindRequest, HttpError> {
        at_most_one(&[
            ("key", self.key.is_some()),
            ("key_base64", self.key_base64.is_some()),
            ("key_contains", self.key_contains.is_some()),
        ])?;
        at_most_one(&[
            ("newest_first", self.newest_first),
            ("count or bytes_max", self.count.is_some() || self.bytes_max.is_some()),
        ])?;
        if self.newest_first && self.download.is_none() {
            return Err(HttpError::invalid("newest_first needs download"));
        }
        let binary_key = optional("key_base64", self.key_base64.as_deref(), key_base64)?;
        let key = self.key.map(SearchKey::Text).or(binary_key.map(SearchKey::Bytes));
        let has_key = key.is_some() || self.key_contains.is_some();
        if !has_key && self.header.len() + self.field.len() + self.contains.len() == 0 {
            return Err(HttpError::invalid(
                "a search needs a condition in its query: key, key_base64, key_contains, header, field or contains, as in find?key=4711",
            ));
        }
        if self.count == Some(0) {
            return Err(HttpError::invalid("count is 0: expected at least 1"));
        }
        let cursor = |text: &str| text.parse::<SearchCursor>().map_err(|error| error.to_string());
        let from = optional("from", self.from.as_deref(), StartFrom::parse_without_last)?;
        let until = optional("until", self.until.as_deref(), EndBefore::parse_without_last)?;
        let limit = optional("bytes_max", self.bytes_max.as_deref(), bytes_max)?;
        let mut default = FindRequest::new(topic);
        if self.download.is_some() {
            default.hits_max = u64::MAX;
            default.bytes_max = u64::MAX;
            default.transaction_wait = TRANSACTION_WAIT;
        }
        Ok(FindRequest {
            key,
            key_contains: self.key_contains,
            headers: repeated("header", &self.header, values::pair)?,
            fields: repeated("field", &self.field, str::parse)?,
            contains: self.contains,
            from: from.map_or(default.from, |StartFrom(start)| start),
            until: until.map_or(default.until, |EndBefore(end)| end),
            partition: self.partition,
            hits_max: self.count.unwrap_or(default.hits_max),
            bytes_max: limit.unwrap_or(default.bytes_max),
            resume: optional("resume", self.resume.as_deref(), cursor)?,
            isolation: self.isolation.unwrap_or_default().into(),
            with_groups: !self.no_groups && self.download.is_none(),
            ..default
        })
    }
}

pub(super) async fn find(
    web: Web,
    caller: Caller,
    Path(topic): Path<String>,
    Query(query): Query<FindQuery>,
) -> Result<Response, HttpError> {
    let encoding = query.encoding.unwrap_or_default();
    let columns = query.columns.as_deref();
    let separator = query.csv_separator.as_deref();
    let wanted = FileQuery {
        format: query.download,
        columns,
        separator,
        encoding,
        allows_partial: query.partial,
    };
    let mut file = Download::requested(&topic, wanted)?;
    let file_headers = file.as_ref().map_or_default(Download::headers);
    let is_sorted = query.newest_first;
    let request = FindRequest { decoder: web.decoder(&caller), ..query.request(&topic)? };
    let client = caller.own_client()?;
    let finder = if is_sorted {
        let sorted = NewestFirst::start(&client, &request, &web.read_request(&topic)).await?;
        HitSource::Sorted(Box::new(sorted))
    } else {
        HitSource::AsFound(Box::new(Finder::start(&client, &request).await?))
    };
    let opening = match &mut file {
        Some(file) => {
            file.opening(&client, ExportedRecords::Hits(&request), &request.decoder).await?
        }
        None => Chunk::new(Framing::Lines),
    };
    let search = Search {
        finder,
        hits: VecDeque::new(),
        hits_max: request.hits_max,
        decoder: request.decoder,
        encoding,
        file,
        reported: None,
    };
    let mut response =
        respond(opening, search, SILENCE_MAX, caller.interruption(web.stopping())).await?;
    response.headers_mut().extend(file_headers);
    Ok(response)
}

enum HitSource {
    AsFound(Box<Finder>),
    Sorted(Box<NewestFirst>),
}

impl HitSource {
    async fn next(&mut self) -> Result<Option<Vec<Hit>>, Failure> {
        match self {
            Self::AsFound(finder) => finder.next().await,
            Self::Sorted(sorted) => sorted.next_pass().await,
        }
    }

    fn summary(&self) -> FindSummary {
        match self {
            Self::AsFound(finder) => finder.summary(),
            Self::Sorted(sorted) => sorted.summary(),
        }
    }
}

struct Search {
    finder: HitSource,
    /// The hits that did not fit into the last chunk. Decoded, they can be much larger than their
    /// response.
    hits: VecDeque<Hit>,
    hits_max: u64,
    decoder: Decoder,
    encoding: Encoding,
    file: Option<Download>,
    /// The time of the last line of progress.
    reported: Option<Started>,
}

impl Search {
    fn finish(&self, chunk: &mut Chunk) -> Result<(), Failure> {
        let summary = self.finder.summary();
        let Some(file) = &self.file else { return chunk.push(&Line::End(&summary)) };
        let mut omissions = summary.omissions(file.topic());
        if summary.gaps.iter().any(|gap| gap.reason == Reason::Limit) {
            omissions.push("the search has stopped at count or bytes_max".to_owned());
        }
        let has_count = summary.progress.hits == self.hits_max;
        let is_lack =
            |reason: Reason| reason.is_failure() || !has_count && reason != Reason::Deleted;
        let is_undecoded = summary.undecoded.as_ref().is_some_and(|it| it.is_failure || !has_count);
        let lacks_records = is_undecoded || summary.gaps.iter().any(|gap| is_lack(gap.reason));
        file.finish(chunk, omissions, lacks_records)
    }
}

impl StreamSource for Search {
    async fn fill(&mut self, chunk: &mut Chunk) -> Result<bool, Failure> {
        if self.hits.is_empty() {
            let Some(hits) = self.finder.next().await? else {
                return self.finish(chunk).map(|()| false);
            };
            self.hits = hits.into();
        }
        while !chunk.is_full()
            && let Some(hit) = self.hits.pop_front()
        {
            let decoded = self.encoding.decode(&self.decoder, &hit.record).await;
            if let Some(file) = &mut self.file {
                file.push(chunk, &hit.record, &decoded)?;
            } else {
                let record = &JsonRecord::new(&hit.record, &decoded, self.encoding);
                chunk.push(&Line::Hit { record, groups: hit.groups.as_deref() })?;
            }
        }
        if self.file.is_none() && self.reported.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL) {
            chunk.push(&Line::Progress(self.finder.summary().progress))?;
            self.reported = Some(Started::now());
        }
        Ok(true)
    }
}
