//! The search form of a topic, and the stream of its hits and its progress.
//!
//! A search that stops early returns a cursor, with which the button "Continue" resumes it. A
//! *search gap* is a range of offsets that was not searched. The route `/command` returns the
//! equivalent command line while the user types.
//!
//! A search *pins* its range when it starts: it replaces ages by times, and notes the ends of the
//! partitions. Its later parts, its downloads and its command then cover the same records.

use std::time::Duration;

use axum::response::Response;
use futures_util::stream;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::{DescribedTopic, Offset, SearchCursor, StartAt, TimestampMs};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::export::GUARD_RULE;
use thalweg_operations::find::{
    self, FindProgress, FindRequest, FindSummary, Finder, Hit, SearchKey,
};
use thalweg_operations::read::{EndBefore, Reason, StartFrom};
use thalweg_operations::{Failure, values};
use thalweg_units::timestamp;
use tokio::time::timeout_at;

use super::update::{TableMode, Update, left_out, refusal, respond};
use crate::caller::Caller;
use crate::clock;
use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::link;
use crate::pages::command_line::CommandLine;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::pages::{form, record};
use crate::prefix::PathPrefix;
use crate::route::Route;

/// The time between two reports of progress, while there are no hits.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// With more partitions, an offset for each does not fit into an address.
pub(super) const PARTITIONS_MAX: usize = 500;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::post("/topics/{topic}/search", search).changes_nothing(),
        Route::post("/topics/{topic}/search/command", command).changes_nothing(),
    ]
}

/// The part of a record that is compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum By {
    #[default]
    Key,
    KeyContains,
    Contains,
    Field,
    Header,
    KeyBase64,
}

impl By {
    const ALL: [Self; 6] =
        [Self::Key, Self::KeyContains, Self::Contains, Self::Field, Self::Header, Self::KeyBase64];

    /// The value in the form.
    const fn value(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::KeyContains => "key_contains",
            Self::Contains => "contains",
            Self::Field => "field",
            Self::Header => "header",
            Self::KeyBase64 => "key_base64",
        }
    }

    const fn label(self) -> &'static str {
        match self {
            Self::Key => "Key",
            Self::KeyContains => "Part of key",
            Self::Contains => "Text",
            Self::Field => "JSON field",
            Self::Header => "Header",
            Self::KeyBase64 => "Binary key",
        }
    }

    /// The text in the empty field.
    const fn hint(self) -> &'static str {
        match self {
            Self::Key => "Find the records with this key",
            Self::KeyContains => "Find keys that contain this text",
            Self::Contains => "Find values that contain this text",
            Self::Field => "customer.id=42, or total>100",
            Self::Header => "trace=4bf92f35",
            Self::KeyBase64 => "The key in Base64",
        }
    }
}

/// The fields of the form.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct SearchForm {
    pub(super) q: String,
    pub(super) by: By,
    pub(super) from: String,
    pub(super) until: String,
    pub(super) partition: String,
    pub(super) columns: String,
    /// The cursor of an incomplete search.
    pub(super) resume: String,
    /// Whether the search has left out records before that cursor, which continuing does not return
    /// to.
    pub(super) skipped: bool,
    /// The cursor with which the search has started; empty if the ends are not pinned.
    pub(super) ends: String,
    /// The moment at which the range was pinned.
    pub(super) started_ms: Option<i64>,
    // The totals of the earlier parts of the search.
    pub(super) hits: u64,
    pub(super) offsets: u64,
    pub(super) read_bytes: u64,
    pub(super) partitions_done: usize,
}

/// The text of a position, with an age replaced by its time.
fn pinned_position(text: &str, position: Option<StartAt>) -> String {
    match position.filter(|it| matches!(it, StartAt::Ago(_))).and_then(StartAt::time) {
        Some(time) if time.get() >= 0 => timestamp::print(time),
        _ => text.to_owned(),
    }
}

/// The cursor at the present ends of all partitions, or of the chosen one.
fn ends_of(topic: &DescribedTopic, chosen: Option<i32>) -> String {
    let searched = topic.partitions.iter();
    let searched = searched.filter(|log| chosen.is_none_or(|chosen| chosen == log.partition.get()));
    let ends = searched.map(|log| match log.high_watermark {
        end if end >= Offset::ZERO => format!("{}:{end}", log.partition),
        _ => log.partition.to_string(),
    });
    let ends: Vec<_> = ends.collect();
    if ends.is_empty() || ends.len() > PARTITIONS_MAX {
        return String::new();
    }
    format!("{}@{}", ends.join(","), topic.id)
}

impl SearchForm {
    /// The form with times instead of ages.
    pub(super) fn with_pinned_times(&self) -> Result<Self, HttpError> {
        let (from, until) = self.range()?;
        Ok(Self {
            from: pinned_position(&self.from, from),
            until: pinned_position(&self.until, until),
            ..self.clone()
        })
    }

    /// The first part of a search, with its whole range pinned.
    async fn pinned(&self, viewer: &Viewer, topic: &str) -> Result<Self, HttpError> {
        let form = self.with_pinned_times()?;
        let partition = form::partition(&self.partition)?;
        let ends = ends_of(&viewer.client.admin().describe_topic(topic).await?, partition);
        Ok(Self { resume: ends.clone(), ends, started_ms: Some(wall_clock().get()), ..form })
    }

    /// Adds the earlier parts of the search to the progress of its present part.
    const fn totals(&self, part: FindProgress) -> FindProgress {
        FindProgress {
            hits: part.hits.saturating_add(self.hits),
            partitions: part.partitions.saturating_add(self.partitions_done),
            partitions_done: part.partitions_done.saturating_add(self.partitions_done),
            offsets_searched: part.offsets_searched.saturating_add(self.offsets),
            read_bytes: part.read_bytes.saturating_add(self.read_bytes),
        }
    }

    /// The fields that the script sends in addition to the cursor, as a query.
    fn continuation(&self, totals: FindProgress, has_skipped: bool) -> String {
        link::with_query(
            "",
            &[
                ("from", &self.from),
                ("until", &self.until),
                ("ends", &self.ends),
                ("started_ms", &self.started_ms.map_or_default(|ms| ms.to_string())),
                ("skipped", &has_skipped.to_string()),
                ("hits", &totals.hits.to_string()),
                ("offsets", &totals.offsets_searched.to_string()),
                ("read_bytes", &totals.read_bytes.to_string()),
                ("partitions_done", &totals.partitions_done.to_string()),
            ],
        )
    }

    /// The condition in words.
    pub(super) fn condition(&self) -> Html {
        html! { (self.by.label()) " " code { (ui::name(&self.q)) } }
    }

    pub(super) fn request(&self, topic: &str) -> Result<FindRequest, HttpError> {
        if self.q.is_empty() {
            return Err(HttpError::invalid("type a key or another text to search for"));
        }
        let mut request = FindRequest::new(topic);
        let text = self.q.as_str();
        match self.by {
            By::Key => request.key = Some(SearchKey::Text(self.q.clone())),
            By::KeyContains => request.key_contains = Some(self.q.clone()),
            By::Contains => request.contains.push(self.q.clone()),
            By::Field => request.fields.push(form::required("field", text, str::parse)?),
            By::Header => request.headers.push(form::required("header", text, values::pair)?),
            By::KeyBase64 => {
                request.key =
                    Some(SearchKey::Bytes(form::required("key", text.trim(), find::key_base64)?));
            }
        }
        let (from, until) = self.range()?;
        request.from = from.unwrap_or(request.from);
        request.until = until.unwrap_or(request.until);
        request.partition = form::partition(&self.partition)?;
        request.resume = form::optional("cursor", &self.resume, |text| {
            text.parse::<SearchCursor>().map_err(|error| error.to_string())
        })?;
        Ok(request)
    }

    pub(super) fn range(&self) -> Result<(Option<StartAt>, Option<StartAt>), HttpError> {
        let from = form::optional("From", &self.from, str::parse)?;
        let until = form::optional("Until", &self.until, str::parse)?;
        Ok((from.map(|StartFrom(start)| start), until.map(|EndBefore(end)| end)))
    }

    pub(super) fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        let from = self.from.trim();
        let until = self.until.trim();
        let columns = self.columns.trim();
        let command = match (self.q.is_empty(), from.is_empty() && until.is_empty()) {
            (true, true) => CommandLine::new("consume", topic).flag("--last 50"),
            (true, false) => CommandLine::new("consume", topic),
            (false, _) => CommandLine::new("find", topic)
                .option(&format!("--{}", self.by.value().replace('_', "-")), &self.q),
        };
        command
            .option("--from", from)
            .option("--until", until)
            .option("--partition", self.partition.trim())
            .option("--resume", &self.ends)
            .option("--format", if columns.is_empty() { "" } else { "csv" })
            .option("--columns", columns)
    }

    /// The buttons that download all hits, or without a search text all records of the range.
    pub(super) fn downloads(&self, topic: &str) -> Html {
        let is_search = !self.q.is_empty();
        let path =
            format!("/v1{}/{}", links::topic(topic), if is_search { "find" } else { "records" });
        let href = |format: &str, columns: &str| {
            links::with_query(
                &path,
                &[
                    (
                        self.by.value(),
                        if self.by == By::KeyBase64 { self.q.trim() } else { &self.q },
                    ),
                    ("from", self.from.trim()),
                    ("until", self.until.trim()),
                    ("partition", self.partition.trim()),
                    ("resume", &self.ends),
                    ("newest_first", if is_search { "true" } else { "" }),
                    ("columns", columns),
                    ("encoding", if format == "csv" { "readable" } else { "" }),
                    // A browser discards a failed transfer, and with it the line that says why.
                    ("partial", "true"),
                    ("download", format),
                ],
            )
        };
        html! {
            span.downloads {
                (ui::icon(Icon::Download)) @if is_search { "All hits, newest first," } @else { "The whole range," }
                @if self.ends.is_empty() && self.until.trim().is_empty() { " with later records," } " as"
                @for (format, label, title, columns) in [
                    ("jsonl", "JSON Lines", "Keeps every byte, and can be published again".to_owned(), ""),
                    ("json-object", "JSON objects", "Each value is a JSON object, for analysis".to_owned(), ""),
                    ("csv", "CSV", format!("In CSV, {GUARD_RULE}"), self.columns.trim()),
                ] {
                    @if is_search {
                        form method="post" action=(href(format, columns)) {
                            button.quiet id={ "download-" (format) } title=(title) { (label) }
                        }
                    } @else {
                        a.button.quiet id={ "download-" (format) } title=(title) href=(href(format, columns)) download { (label) }
                    }
                }
            }
        }
    }

    /// `buttons` follow the fields.
    pub(super) fn form(&self, topic: &DescribedTopic, buttons: &Html, command: &Html) -> Html {
        let href = links::topic(&topic.name);
        let bound = "A time (2018-02-01T12:30:00Z), how long ago (1h), or an offset";
        html! {
            form #search role="search" action=(href) data-search={ (href) "/search" }
                data-command={ (href) "/search/command" } {
                div.toolbar {
                    select #search-by name="by" aria-label="Search by" { @for by in By::ALL {
                        option value=(by.value()) data-hint=(by.hint()) selected[by == self.by] { (by.label()) }
                    } }
                    label.search.grow {
                        (ui::icon(Icon::Search))
                        input #search-text type="search" name="q" value=(self.q) placeholder=(self.by.hint())
                            aria-label="Search" autocomplete="off" spellcheck="false" autofocus[!self.q.is_empty()]
                            data-key="/" data-key-help="Search the records";
                    }
                    input.bound name="from" value=(self.from) placeholder="From" aria-label="From" title=(bound);
                    input.bound name="until" value=(self.until) placeholder="Until" aria-label="Until" title=(bound);
                    input #search-partition .bound name="partition" value=(self.partition) type="number" min="0"
                        max=(topic.partitions.len().saturating_sub(1)) placeholder="Partition" aria-label="Partition";
                    input #search-columns name="columns" value=(self.columns) placeholder="Columns" aria-label="Columns"
                        title="Fields of JSON values, such as id, customer.name; all gives a CSV file every field" autocomplete="off" spellcheck="false";
                    button #search-submit .primary { "Search" }
                    (buttons)
                }
                (command)
            }
        }
    }
}

async fn command(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(search): Form<SearchForm>,
) -> Html {
    form::command_fragment(&viewer, &search.command(&topic))
}

async fn search(
    viewer: Viewer,
    caller: Caller,
    prefix: PathPrefix,
    Path(topic): Path<String>,
    Form(search): Form<SearchForm>,
) -> Response {
    let interruption = caller.interruption(viewer.web.stopping());
    let running = match Running::start(viewer, &caller, topic, search).await {
        Ok(running) => running,
        Err(error) => return refusal(&error),
    };
    let updates = stream::unfold(Some(running), |running| async move {
        let mut running = running?;
        let update = running.next().await.unwrap_or_else(Update::from);
        let running = (!update.is_last()).then_some(running);
        Some((update, running))
    });
    respond(interruption, prefix, updates)
}

struct Running {
    viewer: Viewer,
    topic: String,
    search: SearchForm,
    finder: Finder,
    table: record::RecordTable,
}

impl Running {
    async fn start(
        viewer: Viewer,
        caller: &Caller,
        topic: String,
        mut search: SearchForm,
    ) -> Result<Self, HttpError> {
        if search.resume.is_empty() {
            search = search.pinned(&viewer, &topic).await?;
        }
        let decoder = viewer.decoder.clone();
        let request = FindRequest { decoder: decoder.clone(), ..search.request(&topic)? };
        let table = record::RecordTable { decoder, columns: form::columns(&search.columns)? };
        let finder = Finder::start(&caller.own_client()?, &request).await?;
        Ok(Self { viewer, topic, search, finder, table })
    }

    /// On a terminal, the command would stop at its default number of hits.
    fn command(&self) -> Html {
        let hits = self.search.totals(self.finder.progress()).hits;
        let needs_count = hits >= FindRequest::new(&self.topic).hits_max;
        let count = if needs_count { hits.to_string() } else { String::new() };
        self.search.command(&self.topic).option("--count", &count).markup(&self.viewer)
    }

    async fn next(&mut self) -> Result<Update, Failure> {
        let deadline = clock::now() + PROGRESS_INTERVAL;
        let mut rows = Vec::new();
        while rows.is_empty() && clock::now() < deadline {
            let Ok(step) = timeout_at(deadline, self.finder.next()).await else { break };
            let Some(hits) = step? else {
                let end = result(&self.topic, &self.search, &self.finder.summary());
                return Ok(Update { command: Some(self.command()), ..end });
            };
            for Hit { record, groups, .. } in &hits {
                rows.push(self.table.row(record, groups.as_deref()).await);
            }
        }
        let progress = self.search.totals(self.finder.progress());
        let status = html! {
            progress value=(progress.partitions_done) max=(progress.partitions) {}
            " Searching: " (progress.to_string()) " "
            button #search-stop .quiet type="button" { "Stop" }
        };
        Ok(Update::new(TableMode::Searching, status, rows))
    }
}

/// Says whether the search is complete, and if not, why. The table keeps the earlier hits of a
/// continued search, so the verdict also covers the records that were `skipped` then.
fn result(topic: &str, search: &SearchForm, summary: &FindSummary) -> Update {
    let skipped = search.skipped;
    let totals = search.totals(summary.progress);
    let is_skipped_for_good =
        |reason| matches!(reason, Reason::Damaged | Reason::Deleted | Reason::OpenTransaction);
    let has_skipped = skipped
        || summary.gaps.iter().any(|gap| is_skipped_for_good(gap.reason))
        || summary.undecoded.is_some();
    let (state, badge) = if summary.complete && !skipped {
        (TableMode::Complete, ui::badge(Tone::Good, "Complete"))
    } else {
        (TableMode::Incomplete, ui::badge(Tone::Warn, "Incomplete"))
    };
    let status = html! {
        (badge) " " (totals.to_string())
        @if summary.gaps.iter().any(|gap| gap.reason == Reason::Limit) { "; the search has stopped at its limit" }
        @if let Some(ms) = search.started_ms { span { "as of " (ui::time(TimestampMs::new(ms))) } }
        @if let Some(cursor) = &summary.cursor {
            " " button #search-more type="button" data-cursor=(cursor) data-fields=(search.continuation(totals, has_skipped)) { "Continue" }
        }
        @if totals.hits > 0 { (search.downloads(topic)) }
        @if skipped {
            (ui::notice(Tone::Warn, &html! {
                "An earlier part of this search has left out records, which may be further hits."
            }))
        }
        (left_out(&summary.omissions(topic)))
        @for hint in summary.hints.iter().filter(|_| totals.hits == 0) { (ui::notice(Tone::Plain, &html! { (ui::name(&ui::capitalised(hint))) })) }
        @if let Some(error) = &summary.groups_error {
            (ui::notice(Tone::Warn, &html! { "Groups may be missing: " (ui::prose(error)) }))
        }
    };
    Update::without_rows(state, status)
}
