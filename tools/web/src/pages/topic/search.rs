//! The search form of a topic, and the stream of its hits and its progress.

use std::time::Duration;

use axum::response::{Html, Response};
use futures_util::stream;
use maud::{Markup, html};
use serde::Deserialize;
use thalweg_client::{DescribedTopic, SearchCursor};
use thalweg_operations::find::{self, FindRequest, Finder, Hit, Reason, Summary};
use thalweg_operations::read::{EndBefore, StartFrom};
use thalweg_operations::{Failure, values};
use thalweg_schemas::Decoder;
use tokio::time::timeout_at;

use super::update::{State, Update, respond};
use crate::caller::Caller;
use crate::clock;
use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::pages::command_line::CommandLine;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::pages::{form, record};
use crate::route::Route;
use crate::web::Web;

/// The time between two reports of progress, while there are no hits.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(200);

/// The most gaps that the result names.
const GAPS_MAX: usize = 10;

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
    Contains,
    Field,
    Header,
    KeyBase64,
}

impl By {
    const ALL: [Self; 5] = [Self::Key, Self::Contains, Self::Field, Self::Header, Self::KeyBase64];

    /// The value in the form, the label, and the hint in the empty field.
    const fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Key => ("key", "Key", "Find the records with this key"),
            Self::Contains => ("contains", "Text", "Find values that contain this text"),
            Self::Field => ("field", "JSON field", "customer.id=42"),
            Self::Header => ("header", "Header", "trace=4bf92f35"),
            Self::KeyBase64 => ("key_base64", "Binary key", "The key in Base64"),
        }
    }
}

/// The fields of the form.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Search {
    pub(super) q: String,
    pub(super) by: By,
    pub(super) from: String,
    pub(super) until: String,
    pub(super) partition: String,
    /// The cursor of an incomplete search.
    pub(super) resume: String,
    /// Whether the search has left out records before that cursor, which continuing does not return to.
    pub(super) skipped: bool,
}

impl Search {
    fn request(&self, topic: &str) -> Result<FindRequest, HttpError> {
        if self.q.is_empty() {
            return Err(HttpError::invalid("type a key or another text to search for"));
        }
        let mut request = FindRequest::new(topic);
        let text = self.q.as_str();
        match self.by {
            By::Key => request.key = Some(self.q.clone().into()),
            By::Contains => request.contains.push(self.q.clone()),
            By::Field => request.fields.push(form::required("field", text, values::pair)?),
            By::Header => request.headers.push(form::required("header", text, values::pair)?),
            By::KeyBase64 => {
                request.key = Some(form::required("key", text.trim(), find::key_base64)?);
            }
        }
        if let Some(StartFrom(from)) = form::optional("from", &self.from, str::parse)? {
            request.from = from;
        }
        if let Some(EndBefore(until)) = form::optional("until", &self.until, str::parse)? {
            request.until = until;
        }
        request.partition = form::partition(&self.partition)?;
        request.resume = form::optional("cursor", &self.resume, str::parse::<SearchCursor>)?;
        Ok(request)
    }

    fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        let partition = self.partition.trim();
        if self.q.is_empty() {
            return CommandLine::new("consume", topic)
                .option("--partition", partition)
                .flag("--last 50");
        }
        CommandLine::new("find", topic)
            .option(&format!("--{}", self.by.words().0.replace('_', "-")), &self.q)
            .option("--from", self.from.trim())
            .option("--until", self.until.trim())
            .option("--partition", partition)
    }

    /// `buttons` follow the fields.
    pub(super) fn form(&self, viewer: &Viewer, topic: &DescribedTopic, buttons: &Markup) -> Markup {
        let href = links::topic(&topic.name);
        let bound = "A time (2018-02-01T12:30:00Z), how long ago (1h), or an offset";
        html! {
            form #search role="search" action=(href) data-search={ (href) "/search" }
                data-command={ (href) "/search/command" } {
                div.toolbar {
                    select #search-by name="by" aria-label="Search by" { @for by in By::ALL {
                        @let (value, label, hint) = by.words();
                        option value=(value) data-hint=(hint) selected[by == self.by] { (label) }
                    } }
                    label.search.grow {
                        (ui::icon(Icon::Search))
                        input #search-text type="search" name="q" value=(self.q) placeholder=(self.by.words().2)
                            aria-label="Search" autocomplete="off" spellcheck="false" autofocus[!self.q.is_empty()]
                            data-key="/" data-key-help="Search the records";
                    }
                    input.bound name="from" value=(self.from) placeholder="From" aria-label="From" title=(bound);
                    input.bound name="until" value=(self.until) placeholder="Until" aria-label="Until" title=(bound);
                    input #search-partition .bound name="partition" value=(self.partition) type="number" min="0"
                        max=(topic.partitions.len().saturating_sub(1)) placeholder="Partition" aria-label="Partition";
                    button #search-submit .primary { "Search" }
                    (buttons)
                }
                (self.command(&topic.name).markup(viewer))
            }
        }
    }
}

async fn command(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(search): Form<Search>,
) -> Html<String> {
    form::command_fragment(&viewer, &search.command(&topic))
}

async fn search(
    web: Web,
    caller: Caller,
    Path(topic): Path<String>,
    Form(search): Form<Search>,
) -> Result<Response, HttpError> {
    let request = FindRequest { decoder: web.decoder().clone(), ..search.request(&topic)? };
    let finder = Finder::start(&caller.own_client()?, &request).await?;
    let running = Running { topic, finder, decoder: request.decoder, skipped: search.skipped };
    let updates = stream::unfold(Some(running), |running| async move {
        let mut running = running?;
        let update = running.next().await.unwrap_or_else(Update::from);
        let running = (!update.is_last()).then_some(running);
        Some((update, running))
    });
    Ok(respond(caller.interruption(web.stopping()), updates))
}

struct Running {
    topic: String,
    finder: Finder,
    decoder: Decoder,
    skipped: bool,
}

impl Running {
    async fn next(&mut self) -> Result<Update, Failure> {
        let deadline = clock::now() + PROGRESS_INTERVAL;
        let mut rows = Vec::new();
        while rows.is_empty() && clock::now() < deadline {
            let Ok(step) = timeout_at(deadline, self.finder.next()).await else { break };
            let Some(hits) = step? else {
                return Ok(result(&self.topic, &self.finder.summary(), self.skipped));
            };
            for Hit { record, groups, .. } in &hits {
                rows.push(record::row(&self.decoder, record, groups.as_deref()).await);
            }
        }
        let progress = self.finder.progress();
        let status = html! {
            progress value=(progress.partitions_done) max=(progress.partitions) {}
            " Searching: " (progress.to_string()) " "
            button #search-stop .quiet type="button" { "Stop" }
        };
        Ok(Update { state: State::Searching, status, rows })
    }
}

/// Says whether the search is complete, and if not, why. The table keeps the earlier hits of a continued search, so the
/// verdict also covers the records that were `skipped` then.
fn result(topic: &str, summary: &Summary, skipped: bool) -> Update {
    let is_damaged = summary.gaps.iter().any(|gap| gap.reason == Reason::Damaged);
    let has_skipped = skipped || is_damaged || summary.undecoded.is_some();
    let (state, badge) = if summary.complete && !skipped {
        (State::Complete, ui::badge(Tone::Good, "Complete"))
    } else {
        (State::Incomplete, ui::badge(Tone::Warn, "Incomplete"))
    };
    let gaps: Vec<String> = summary.gaps.iter().filter_map(|gap| gap.describe(topic)).collect();
    let status = html! {
        (badge) " " (summary.progress.to_string())
        @if summary.gaps.iter().any(|gap| gap.reason == Reason::Limit) { "; the search has stopped at its limit" }
        @if let Some(cursor) = &summary.cursor {
            " " button #search-more type="button" data-cursor=(cursor) data-skipped=(has_skipped.to_string()) { "Continue" }
        }
        @if skipped {
            (ui::notice(Tone::Warn, &html! {
                "An earlier part of this search has left out damaged or undecodable records, which may be further hits."
            }))
        }
        @if !gaps.is_empty() {
            (ui::notice(Tone::Warn, &html! {
                "These parts were not searched, and may hold further hits:"
                ul {
                    @for gap in gaps.iter().take(GAPS_MAX) { li { (ui::prose(gap)) } }
                    @if gaps.len() > GAPS_MAX { li { "and " (gaps.len() - GAPS_MAX) " more" } }
                }
            }))
        }
        @if let Some(undecoded) = &summary.undecoded {
            (ui::notice(Tone::Warn, &html! { (undecoded.to_string()) }))
        }
        @if let Some(error) = &summary.groups_error {
            (ui::notice(Tone::Warn, &html! { "Groups may be missing: " (ui::prose(error)) }))
        }
    };
    Update::without_rows(state, status)
}
