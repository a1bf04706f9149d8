//! The stream by which a search or the live tail fills the table of records.
//!
//! Each line is JSON with finished HTML. The next update is only computed when the browser has
//! taken the previous update, so a slow browser holds no more than that.

use std::convert::Infallible;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use futures_util::{Stream, StreamExt, stream};
use maud::{Html, html};
use serde_json::json;
use thalweg_operations::Failure;

use crate::caller::Interruption;
use crate::error::HttpError;
use crate::pages::ui::{self, Tone};
use crate::prefix::PathPrefix;

/// The longest time without an update. An idle connection would be closed.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The meaning of the table's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TableMode {
    Newest,
    Live,
    Searching,
    Complete,
    Incomplete,
    Failed,
}

impl TableMode {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Newest => "newest",
            Self::Live => "live",
            Self::Searching => "searching",
            Self::Complete => "complete",
            Self::Incomplete => "incomplete",
            Self::Failed => "failed",
        }
    }
}

/// New rows, newest first, and the status line above the table.
#[derive(Debug)]
pub(super) struct Update {
    pub(super) state: TableMode,
    pub(super) status: Html,
    pub(super) rows: Vec<Html>,
    /// The command for the rows, if it is no longer that of the form.
    pub(super) command: Option<Html>,
}

impl Update {
    pub(super) const fn new(state: TableMode, status: Html, rows: Vec<Html>) -> Self {
        Self { state, status, rows, command: None }
    }

    pub(super) const fn without_rows(state: TableMode, status: Html) -> Self {
        Self::new(state, status, Vec::new())
    }

    pub(super) fn failed(message: &str) -> Self {
        Self::without_rows(TableMode::Failed, ui::notice(Tone::Bad, &ui::prose(message)))
    }

    pub(super) fn joined_rows(&self) -> Html {
        html! { @for row in &self.rows { (row) } }
    }

    pub(super) const fn is_last(&self) -> bool {
        !matches!(self.state, TableMode::Live | TableMode::Searching)
    }
}

impl From<Failure> for Update {
    fn from(failure: Failure) -> Self {
        Self::failed(&HttpError::from(failure).message)
    }
}

/// Lists the parts of a range that the table lacks, if there are any.
pub(super) fn left_out(parts: &[String]) -> Html {
    html! {
        @if !parts.is_empty() {
            div #left-out { (ui::notice(Tone::Warn, &html! {
                "Records may be missing here:"
                ul { @for part in parts { li { (ui::prose(part)) } } }
            })) }
        }
    }
}

/// The response instead of a stream. An error of the HTTP API would name its requests.
pub(super) fn refusal(error: &HttpError) -> Response {
    (error.status, Json(json!({ "message": error.message }))).into_response()
}

pub(super) fn respond(
    interruption: Interruption,
    prefix: PathPrefix,
    updates: impl Stream<Item = Update> + Send + 'static,
) -> Response {
    let updates = updates.boxed().take_until(interruption);
    let updates = stream::unfold(updates, |mut updates| async move {
        let next = updates.next().await;
        let update =
            next.or_else(|| updates.take_result().map(|it| Update::failed(&it.message)))?;
        Some((update, updates))
    });
    let lines = updates.map(move |update| {
        let state = update.state.name();
        let rows = prefix.add_to_links(update.joined_rows().into_string());
        let status = prefix.add_to_links(update.status.into_string());
        let command = update.command.map(Html::into_string);
        let line = json!({ "state": state, "status": status, "rows": rows, "command": command });
        Ok::<_, Infallible>(format!("{line}\n"))
    });
    // The second header keeps nginx from collecting the stream.
    let headers = [("content-type", "application/x-ndjson"), ("x-accel-buffering", "no")];
    (headers, Body::from_stream(lines)).into_response()
}
