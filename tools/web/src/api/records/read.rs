//! The HTTP handlers that stream a range of records, follow a topic, or download one value.
//!
//! Records are sent as JSON lines, as a file, or as server-sent events with one record each. The id
//! of an event holds the next offset of every partition. With that id any broker can continue the
//! stream, so no state outlives a request. The stream begins with an id; after that, only the last
//! event of each chunk (the records that are sent together) has an id.
//!
//! A *gap* is a range of requested offsets that cannot be read, for example because they are
//! deleted. Gaps are reported in the header `thalweg-left-out`, in the event `gaps`, and in the
//! last line of a file.
//!
//! A slow client holds about 1 MiB of prefetched records and one batch. With `?last=N` it also
//! holds these N newest records. A stream notices a new partition within about 3 s.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use thalweg_client::{ConsumeError, StartAt};
use thalweg_operations::Failure;
use thalweg_operations::export::ExportedRecords;
use thalweg_operations::read::{
    Encoding, End, EndBefore, Gap, IsolationName, JsonRecord, RangeReader, ReadRequest, Reason,
    Start, StartFrom, record,
};
use thalweg_protocol::TimeRange;
use thalweg_registry_client::Decoder;

use super::download::{Download, FileFormat, FileQuery, TRANSACTION_WAIT};
use super::event_id::{self, EVENT_PARTITIONS_MAX};
use super::parameter::{at_most_one, optional};
use super::stream::{Chunk, Framing, SILENCE_MAX, StreamSource, respond};
use crate::caller::{Caller, Visitor};
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::web::Web;

/// The largest `last`. These records are collected before the response begins.
const LAST_MAX: usize = 10_000;

/// The most records in a page. The pages of a caller share their connections. A longer response
/// gets its own connections, so that it does not delay them.
const PAGE_MAX: u32 = 10_000;

/// With `follow`, how long the response is held back so that a refusal of the first fetch can
/// become its HTTP status. It cannot wait for the first record, which may take hours.
const FOLLOW_STATUS_WAIT: Duration = Duration::from_millis(250);

#[derive(Deserialize, JsonSchema)]
pub(super) struct ReadQuery {
    /// Where to start: `beginning` (the default), `end`, an offset, a time (`2018-02-01T12:30:00Z`,
    /// `@milliseconds`), or how long ago (`1h`).
    from: Option<String>,
    /// Where to stop, written as for `from`. The record at this position is not returned. With
    /// times, the result has exactly the records whose timestamps lie between them.
    until: Option<String>,
    /// Start with this number of the newest records, ordered by time.
    #[schemars(range(max = 10_000))]
    last: Option<usize>,
    /// Start at the committed offsets of this group, and at `from` where it has none. Nothing is
    /// committed.
    group: Option<String>,
    /// Start at these positions, such as `0:12,1:40`, or at the id of an event.
    /// They replace `from`, `last` and `group`, as the header `Last-Event-ID` does.
    /// A position beyond the end of its log gets the status 404 with `offset_out_of_range`.
    resume: Option<String>,
    /// Stop after this number of records.
    count: Option<u64>,
    /// Read only this partition.
    #[schemars(range(min = 0))]
    partition: Option<i32>,
    /// Do not stop at the end of the log: return new records as they arrive.
    #[serde(default)]
    follow: bool,
    /// The form of keys, values and headers; default `text`.
    encoding: Option<Encoding>,
    /// Which records of transactions are returned; default `read_committed`.
    isolation: Option<IsolationName>,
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
}

impl ReadQuery {
    fn request(&self, default: ReadRequest, headers: &HeaderMap) -> Result<ReadRequest, HttpError> {
        let last = ("last", self.last.is_some());
        at_most_one(&[last, ("from", self.from.is_some())])?;
        at_most_one(&[last, ("group", self.group.is_some())])?;
        at_most_one(&[last, ("until", self.until.is_some())])?;
        at_most_one(&[("follow", self.follow), ("until", self.until.is_some())])?;
        at_most_one(&[("follow", self.follow), ("download", self.download.is_some())])?;
        let end = match optional("until", self.until.as_deref(), str::parse)? {
            Some(EndBefore(place)) => End::Before(place),
            None if self.follow => End::Never,
            None => End::Now,
        };
        let start = self.start(headers)?;
        // A range keeps its oldest time when it is resumed. An age would have moved meanwhile.
        let times = match (&start, optional("from", self.from.as_deref(), str::parse)?) {
            (Start::Resume(_), Some(StartFrom(StartAt::Time(oldest)))) if !self.follow => {
                TimeRange::new(Some(oldest), None)
            }
            _ => TimeRange::ALL,
        };
        Ok(ReadRequest {
            partition: self.partition,
            start,
            times,
            transaction_wait: self.download.map_or(Duration::ZERO, |_| TRANSACTION_WAIT),
            end,
            isolation: self.isolation.unwrap_or_default().into(),
            ..default
        })
    }

    /// The most records of the response, if it is a page.
    fn page(&self) -> Option<u32> {
        let last = self.last.map(|last| last as u64);
        let count = u32::try_from(self.count.or(last)?).ok()?;
        (count <= PAGE_MAX && !self.follow).then_some(count)
    }

    fn start(&self, headers: &HeaderMap) -> Result<Start, HttpError> {
        let event = headers.get("last-event-id").filter(|id| !id.is_empty());
        let event = event.map(|id| String::from_utf8_lossy(id.as_bytes()));
        let event = optional("Last-Event-ID", event.as_deref(), event_id::parse)?;
        let resume = optional("resume", self.resume.as_deref(), event_id::parse)?;
        let from = optional("from", self.from.as_deref(), str::parse)?;
        let from = from.map_or(StartAt::Earliest, |StartFrom(start)| start);
        Ok(match (event.or(resume), self.last, &self.group) {
            (Some(positions), _, _) => Start::Resume(positions),
            (_, Some(count), _) if count > LAST_MAX => {
                return Err(HttpError::invalid(format!(
                    "last is {count}: expected at most {LAST_MAX}; from and until select any number of records"
                )));
            }
            (_, Some(count), _) => Start::Last(count),
            (_, _, Some(name)) => Start::Group { name: name.clone(), otherwise: from },
            (None, None, None) => Start::At(from),
        })
    }
}

pub(super) async fn read(
    web: Web,
    visitor: Visitor,
    caller: Caller,
    Path(topic): Path<String>,
    Query(query): Query<ReadQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let request = query.request(web.read_request(&topic), &headers)?;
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
    let decoder = web.decoder(&caller);
    let remaining = query.count.unwrap_or(u64::MAX);
    let page = query.page();
    let client = if page.is_some() { caller.page_client().clone() } else { caller.own_client()? };
    let reader = match page {
        Some(count) => {
            RangeReader::open_page(&visitor.topics(&caller, &client), &request, count).await?
        }
        None => RangeReader::open(&client, &request).await?,
    };
    let framing = if file.is_some() { Framing::Lines } else { Framing::accepted(&headers) };
    let positions = reader.positions();
    let left_out = left_out(reader.gaps());
    if framing == Framing::Events && positions.0.len() > EVENT_PARTITIONS_MAX {
        return Err(HttpError::invalid(format!(
            "topic {topic} has {} partitions, but the ids of events hold at most {EVENT_PARTITIONS_MAX}: choose a partition, or \
             accept JSON lines",
            positions.0.len()
        )));
    }
    let exported = ExportedRecords::Range { request: &request, count_max: remaining };
    let mut opening = match &mut file {
        Some(file) => file.opening(&client, exported, &decoder).await?,
        None => Chunk::new(framing),
    };
    // With this id, a client that reconnects before its first record misses nothing.
    opening.identify(|| event_id::print(&positions));
    // A stream that follows gets the records behind an open transaction later.
    let is_missed = |gap: &&Gap| !query.follow || gap.reason != Reason::OpenTransaction;
    let gaps: Vec<_> = reader.gaps().iter().filter(is_missed).collect();
    if !gaps.is_empty() {
        opening.push_event("gaps", &json!({ "gaps": gaps }))?;
    }
    let records = Records { reader, decoder, encoding, file, remaining, follows: query.follow };
    let status_wait = if query.follow { FOLLOW_STATUS_WAIT } else { SILENCE_MAX };
    let mut response =
        respond(opening, records, status_wait, caller.interruption(web.stopping())).await?;
    if let Some(left_out) = left_out {
        response.headers_mut().insert("thalweg-left-out", left_out);
    }
    response.headers_mut().extend(file_headers);
    Ok(response)
}

/// The number of offsets for each reason, such as `deleted=900, open_transaction=4`. A list of
/// partitions could outgrow a header.
fn left_out(gaps: &[Gap]) -> Option<HeaderValue> {
    let mut offsets: BTreeMap<Reason, i64> = BTreeMap::new();
    for gap in gaps {
        // The gaps of a reader have both bounds; only a search leaves a bound open. Such a gap
        // would have no count, so `?` would omit the whole header.
        *offsets.entry(gap.reason).or_default() += gap.end? - gap.start?;
    }
    let entry = |(reason, count)| Some(format!("{}={count}", json!(reason).as_str()?));
    let entries: Vec<_> = offsets.into_iter().filter_map(entry).collect();
    HeaderValue::try_from(entries.join(", ")).ok().filter(|value| !value.is_empty())
}

struct Records {
    reader: RangeReader,
    decoder: Decoder,
    encoding: Encoding,
    file: Option<Download>,
    /// The number of records that may still be returned.
    remaining: u64,
    follows: bool,
}

impl StreamSource for Records {
    /// Waits for one record, and adds those that have arrived with it.
    async fn fill(&mut self, chunk: &mut Chunk) -> Result<bool, Failure> {
        let remaining_before = self.remaining;
        let mut has_more = true;
        while self.remaining > 0 && has_more && !chunk.is_full() {
            let next = if self.remaining == remaining_before {
                self.reader.next().await
            } else {
                let Some(next) = self.reader.next().now_or_never() else { break };
                next
            };
            match next {
                Some(Ok(record)) => {
                    let decoded = self.encoding.decode(&self.decoder, &record).await;
                    match &mut self.file {
                        Some(file) => file.push(chunk, &record, &decoded)?,
                        None => chunk.push(&JsonRecord::new(&record, &decoded, self.encoding))?,
                    }
                    self.remaining -= 1;
                }
                // The reader keeps retrying, and continues after the outage.
                Some(Err(ConsumeError::Unreachable { .. })) if self.follows => {}
                Some(Err(error)) => return Err(error.into()),
                None => has_more = false,
            }
        }
        if self.remaining < remaining_before {
            chunk.identify(|| event_id::print(&self.reader.positions()));
        }
        let goes_on = has_more && self.remaining > 0;
        if let (Some(file), false) = (&self.file, goes_on) {
            let gaps = self.reader.gaps();
            let lacks_records =
                self.remaining > 0 && gaps.iter().any(|gap| gap.reason != Reason::Deleted);
            file.finish(chunk, Gap::describe_all(file.topic(), gaps), lacks_records)?;
        }
        Ok(goes_on)
    }
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ValueQuery {
    /// Which records of transactions are returned; default `read_committed`.
    isolation: Option<IsolationName>,
}

pub(super) async fn download(
    caller: Caller,
    Path((topic, partition, offset)): Path<(String, i32, i64)>,
    Query(query): Query<ValueQuery>,
) -> Result<Response, HttpError> {
    let isolation = query.isolation.unwrap_or_default().into();
    let record = record(caller.client(), &topic, partition, offset, isolation).await?;
    let Some(value) = record.value else { return Ok(StatusCode::NO_CONTENT.into_response()) };
    // A browser must never run a value as a page of this origin. The name of a topic needs no
    // escapes.
    let attachment = format!("attachment; filename=\"{}-{partition}-{offset}\"", record.topic);
    let headers =
        [(CONTENT_TYPE, "application/octet-stream".to_owned()), (CONTENT_DISPOSITION, attachment)];
    Ok((headers, value).into_response())
}
