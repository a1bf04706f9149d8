//! The live tail: the newest records, then new records as they arrive, at most 50 a second.
//!
//! A token bucket limits the rows: time adds to the *allowance*, and each row takes from it. Beyond
//! the allowance, an update keeps its newest records and counts the others as skipped.
//!
//! With a condition in the search form, the tail shows and counts only the records that meet it.

use std::collections::VecDeque;
use std::time::Duration;

use axum::response::Response;
use futures_util::{StreamExt, stream};
use maud::{Html, html};
use thalweg_client::{Client, ConsumeError, ConsumedRecord};
use thalweg_operations::find::{FindRequest, NewestFirst, RecordMatcher};
use thalweg_operations::read::{self, End, Gap, Positions, RangeReader, ReadRequest, Start};
use thalweg_operations::{Failure, values};
use tokio::time::{sleep_until, timeout, timeout_at};

use super::search::SearchForm;
use super::update::{SILENCE_MAX, TableMode, Update, left_out, refusal, respond};
use crate::caller::Caller;
use crate::clock;
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::pages::ui::{self, Tone};
use crate::pages::viewer::Viewer;
use crate::pages::{form, record};
use crate::prefix::PathPrefix;
use crate::route::Route;

/// The number of records that the table begins with.
pub(super) const NEWEST_COUNT: usize = 50;

/// The time for which records are collected into one update.
const INTERVAL: Duration = Duration::from_millis(200);

/// The rows that each interval adds to the allowance: 50 a second.
const ROWS_PER_INTERVAL: usize = 10;

/// The largest allowance, and so the longest burst that is shown completely.
const ROWS_MAX: usize = 50;

/// A topic that delivers more in one interval is not read completely. The tail jumps to its end, so
/// that it never falls behind.
const READ_BYTES_MAX: usize = 512 * 1024;

/// The cost of a record beyond its value, so that empty records count, too.
const RECORD_OVERHEAD_BYTES: usize = 256;

/// The most bytes that the brokers search for the first rows of a tail with a condition.
const SEARCHED_BYTES_MAX: u64 = 64 * 1024 * 1024;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/topics/{topic}/tail", follow)]
}

/// The rows of records that are given oldest first.
async fn rows(table: &record::RecordTable, records: &[ConsumedRecord]) -> Vec<Html> {
    table.rows(records.iter().rev().collect()).await
}

async fn follow(
    viewer: Viewer,
    caller: Caller,
    prefix: PathPrefix,
    Path(topic): Path<String>,
    Query(search): Query<SearchForm>,
) -> Response {
    let (tail, first) = match Tail::start(&viewer, &caller, &topic, &search).await {
        Ok(started) => started,
        Err(error) => return refusal(&error),
    };
    let later = stream::unfold(Some(tail), |tail| async move {
        let mut tail = tail?;
        let update = tail.next().await.unwrap_or_else(Update::from);
        let tail = (!update.is_last()).then_some(tail);
        Some((update, tail))
    });
    respond(caller.interruption(viewer.web.stopping()), prefix, stream::iter([first]).chain(later))
}

/// The newest hits below the `ends` at which the tail starts, oldest first.
async fn newest_hits(
    client: &Client,
    conditions: FindRequest,
    limits: &ReadRequest,
    ends: &Positions,
) -> Result<Vec<ConsumedRecord>, Failure> {
    let resume = ends.to_string().parse().ok();
    let request = FindRequest { resume, bytes_max: SEARCHED_BYTES_MAX, ..conditions };
    let hits = NewestFirst::start(client, &request, limits).await?.next_pass().await?;
    Ok(hits.unwrap_or_default().into_iter().take(NEWEST_COUNT).rev().map(|it| it.record).collect())
}

struct Tail {
    client: Client,
    table: record::RecordTable,
    request: ReadRequest,
    reader: RangeReader,
    count: RowLimiter,
    /// The condition, with its words.
    condition: Option<(RecordMatcher, Html)>,
}

impl Tail {
    /// Also returns the first update.
    async fn start(
        viewer: &Viewer,
        caller: &Caller,
        topic: &str,
        search: &SearchForm,
    ) -> Result<(Self, Update), HttpError> {
        let client = caller.own_client()?;
        let decoder = viewer.decoder.clone();
        let table = record::RecordTable { decoder, columns: form::columns(&search.columns)? };
        let partition = form::partition(&search.partition)?;
        let request = ReadRequest { partition, ..viewer.web.read_request(topic) };
        let mut newest = read::newest(&client, &request, NEWEST_COUNT).await?;
        let mut command = search.command(topic);
        let mut condition = None;
        if search.q.is_empty() {
            command = command.flag("--follow");
        } else {
            let find = FindRequest { decoder: viewer.decoder.clone(), ..search.request(topic)? };
            condition = Some((RecordMatcher::new(&find).await, search.condition()));
            newest.records = newest_hits(&client, find, &request, &newest.ends).await?;
        }
        let request = ReadRequest { start: Start::Resume(newest.ends), end: End::Never, ..request };
        let reader = RangeReader::open(&client, &request).await?;
        let rows = rows(&table, &newest.records).await;
        let tail = Self { client, table, request, reader, count: RowLimiter::default(), condition };
        let status = html! { (tail.status()) (left_out(&Gap::describe_all(topic, &newest.gaps))) };
        let command = Some(command.markup(viewer));
        Ok((tail, Update { state: TableMode::Live, status, rows, command }))
    }

    async fn is_wanted(&mut self, record: &ConsumedRecord) -> bool {
        match &mut self.condition {
            Some((matcher, _)) => matcher.matches(record).await,
            None => true,
        }
    }

    fn status(&self) -> Html {
        let Some((matcher, words)) = &self.condition else {
            return self.count.status("new record");
        };
        html! {
            (self.count.status("new hit")) span { "for " (words) }
            @if let undecoded @ 1.. = matcher.undecoded() {
                (left_out(&[format!("{} could not be decoded", values::count(undecoded, "record"))]))
            }
        }
    }

    async fn next(&mut self) -> Result<Update, Failure> {
        let waiting_since = clock::now();
        let mut next = timeout(SILENCE_MAX, self.reader.next()).await.ok().flatten();
        self.count.allow(clock::now() - waiting_since + INTERVAL);
        let deadline = clock::now() + INTERVAL;
        let mut kept = VecDeque::new();
        let mut bytes = 0;
        let skipped_before = self.count.skipped;
        while let Some(record) = next.take() {
            let record = match record {
                Err(error @ ConsumeError::Unreachable { .. }) => {
                    let status = ui::notice(Tone::Warn, &ui::prose(&error.to_string()));
                    let rows = rows(&self.table, kept.make_contiguous()).await;
                    return Ok(Update::new(TableMode::Live, status, rows));
                }
                other => other?,
            };
            if self.is_wanted(&record).await {
                bytes += RECORD_OVERHEAD_BYTES + record.value.as_deref().map_or(0, <[u8]>::len);
                self.count.keep(&mut kept, record);
            }
            tokio::task::coop::consume_budget().await;
            if bytes > READ_BYTES_MAX && self.count.skipped > skipped_before {
                kept = self.jump_to_end(kept.len()).await?.into();
                sleep_until(deadline).await;
            } else if clock::now() < deadline {
                next = timeout_at(deadline, self.reader.next()).await.ok().flatten();
            }
        }
        let rows = rows(&self.table, kept.make_contiguous()).await;
        Ok(Update::new(TableMode::Live, self.status(), rows))
    }

    /// Returns the wanted records among the `count` records before the new position.
    async fn jump_to_end(&mut self, count: usize) -> Result<Vec<ConsumedRecord>, Failure> {
        let newest = read::newest(&self.client, &self.request, count).await?;
        self.request.start = Start::Resume(newest.ends);
        self.reader = RangeReader::open(&self.client, &self.request).await?;
        self.count.has_jumped = true;
        let mut wanted = Vec::new();
        for record in newest.records {
            if self.is_wanted(&record).await {
                wanted.push(record);
            }
        }
        Ok(wanted)
    }
}

/// Limits the rows, and counts the records that are not shown.
#[derive(Debug)]
struct RowLimiter {
    /// The number of further rows that may be shown now.
    allowance: usize,
    received: u64,
    skipped: u64,
    /// Whether records were skipped without being counted.
    has_jumped: bool,
}

impl Default for RowLimiter {
    fn default() -> Self {
        Self { allowance: ROWS_MAX, received: 0, skipped: 0, has_jumped: false }
    }
}

impl RowLimiter {
    fn allow(&mut self, elapsed: Duration) {
        let intervals = usize::try_from(elapsed.as_millis() / INTERVAL.as_millis());
        let earned = intervals.unwrap_or(ROWS_MAX).min(ROWS_MAX) * ROWS_PER_INTERVAL;
        self.allowance = (self.allowance + earned).min(ROWS_MAX);
    }

    /// Adds a record. Beyond the allowance, it displaces the oldest record.
    fn keep<T>(&mut self, kept: &mut VecDeque<T>, record: T) {
        self.received += 1;
        kept.push_back(record);
        if self.allowance > 0 {
            self.allowance -= 1;
        } else {
            kept.pop_front();
            self.skipped += 1;
        }
    }

    fn status(&self, noun: &str) -> Html {
        let bound = if self.has_jumped { "at least " } else { "" };
        html! {
            (ui::badge(Tone::Good, "Live")) " " (bound) (values::count(self.received, noun))
            @if self.skipped > 0 {
                ", of which " (bound) (values::grouped(self.skipped)) " are skipped: the tail shows 50 a second"
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flood_keeps_the_newest_records_and_counts_the_others() {
        let mut count = RowLimiter::default();
        let mut interval = |records: std::ops::Range<u32>, elapsed| {
            let mut kept = VecDeque::new();
            count.allow(elapsed);
            for record in records {
                count.keep(&mut kept, record);
            }
            Vec::from(kept)
        };
        assert_eq!(interval(0..60, INTERVAL), (10..60).collect::<Vec<_>>());
        assert_eq!(interval(60..100, INTERVAL), (90..100).collect::<Vec<_>>());
        assert_eq!(interval(100..160, SILENCE_MAX), (110..160).collect::<Vec<_>>());
        assert_eq!((count.received, count.skipped), (160, 50));
    }
}
