//! The tab `/groups/G/letters`: the newest dead letters of a queue with their reasons, and their
//! redrive.
//!
//! A listing reads the dead-letter topic, so the browser's periodic refresh (`is_refresh`) gets the
//! page without the list. A *redrive* runs the job of a letter again.

use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;
use thalweg_client::TimestampMs;
use thalweg_operations::queues::{
    self, LetterListing, ListedLetter, RedriveReport, RedriveRequest,
};
use thalweg_operations::values::printable;

use super::frame::{Tab, confirmation, frame, head};
use super::job_parts::{self, sentence};
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

/// The number of letters after a click on "Show more".
const MORE_LETTERS: usize = 1_000;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/groups/{group}/letters", list),
        Route::get("/groups/{group}/redrive", ask),
        Route::post("/groups/{group}/redrive", redrive),
    ]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    limit: Option<usize>,
}

async fn list(
    viewer: Viewer,
    Path(group): Path<String>,
    Query(Parameters { limit }): Query<Parameters>,
) -> Response {
    if viewer.is_refresh {
        return frame(&viewer, &group, Tab::Letters, &Markup::default());
    }
    let listing =
        queues::list_letters(&viewer.client, &group, limit).await.map_err(HttpError::from);
    let command = CommandLine::new("queue letters", &group)
        .option("--limit", &limit.map(|it| it.to_string()).unwrap_or_default());
    let body = html! {
        div.stack { (letters(&viewer, listing.as_ref(), limit)) (command.markup(&viewer)) }
    };
    form::with_status(frame(&viewer, &group, Tab::Letters, &body), listing.as_ref().err())
}

async fn ask(viewer: Viewer, Path(group): Path<String>) -> Result<Response, HttpError> {
    queues::require(&viewer.client.admin(), &group).await?;
    let effect = html! {
        input type="hidden" name="all" value="on";
        p { "This runs the jobs of all dead letters again, each as the next job of its key, and with further attempts." }
        p {
            "It publishes nothing, so other readers of the topic see no job twice. "
            "It leaves out the letters that were redriven before, so you can repeat it."
        }
    };
    let href = links::group(&group);
    let action = format!("{href}/redrive");
    let body = html! {
        (confirmation(&viewer, &action, &effect, "Redrive all letters", &format!("{href}/letters")))
        (command(&group, &RedriveRequest { all: true, ..RedriveRequest::default() }).markup(&viewer))
    };
    Ok(viewer.page(head(&group, "Redrive all letters"), &body))
}

async fn redrive(
    viewer: Viewer,
    Path(group): Path<String>,
    Query(Parameters { limit }): Query<Parameters>,
    Form(request): Form<RedriveRequest>,
) -> Response {
    let budget = viewer.web.letters_budget();
    let report = queues::redrive(&viewer.client, &group, &request, true, budget).await;
    let report = report.map_err(HttpError::from);
    let listing =
        queues::list_letters(&viewer.client, &group, limit).await.map_err(HttpError::from);
    let body = html! {
        div.stack {
            @match &report {
                Ok(report) => (result(report)),
                Err(error) => (form::error(Some(error))),
            }
            (command(&group, &request).markup(&viewer))
            (letters(&viewer, listing.as_ref(), limit))
        }
    };
    let refusal = report.and_then(|report| Ok(report.check()?)).err();
    form::with_status(frame(&viewer, &group, Tab::Letters, &body), refusal.as_ref())
}

fn command<'a>(group: &'a str, request: &RedriveRequest) -> CommandLine<'a> {
    let command = CommandLine::new("queue redrive", group);
    let command = request.letters.iter().fold(command, |command, letter| command.argument(letter));
    if request.all { command.flag("--all") } else { command }
}

fn result(report: &RedriveReport) -> Markup {
    let tone = if report.redriven > 0 { Tone::Good } else { Tone::Plain };
    let summary: Vec<_> = report.summary.iter().map(|line| sentence(line)).collect();
    html! {
        div #done role="status" { (ui::notice(tone, &ui::prose(&summary.join(" ")))) }
        @for problem in &report.problems { (ui::notice(Tone::Warn, &ui::prose(&sentence(problem)))) }
        @for stranded in &report.stranded {
            div.stranded { (ui::notice(Tone::Warn, &html! {
                (ui::prose(&sentence(&stranded.message)))
                @for command in &stranded.commands { br; code { (ui::name(command)) } }
            })) }
        }
    }
}

fn letters(
    viewer: &Viewer,
    listing: Result<&LetterListing, &HttpError>,
    limit: Option<usize>,
) -> Markup {
    let listing = match listing {
        Ok(listing) => listing,
        Err(error) => {
            return html! { div #list-error { (ui::notice(Tone::Warn, &ui::prose(&error.message))) } };
        }
    };
    let href = links::group(&listing.group);
    let topic = &listing.dead_letter_topic;
    let limit_text = limit.map(|it| it.to_string()).unwrap_or_default();
    let action = links::with_query(&format!("{href}/redrive"), &[("limit", &limit_text)]);
    html! {
        div.toolbar {
            p.dim.grow {
                "The newest letters in the topic " a #letter-topic href=(links::topic(topic)) { (ui::name(topic)) }
                ". A letter stays there after its redrive."
            }
            @if !listing.letters.is_empty() || listing.has_older {
                a #redrive-all .button href={ (href) "/redrive" } { (ui::icon(Icon::Undo)) "Redrive all" }
            }
        }
        @if listing.letters.is_empty() {
            (ui::empty("No dead letter was found", &html! { "A job gets a letter when it is rejected, skipped or out of attempts." }))
        } @else {
            form.scroll method="post" action=(action) {
                table #letters .cards {
                    thead { tr {
                        th { "Letter (UTC)" } th { "Job" } th { "Key" } th.num { "Attempts" } th.reason { "Reason" } th {}
                    } }
                    tbody { @for letter in &listing.letters { (row(viewer, topic, letter)) } }
                }
            }
        }
        (job_parts::notes(&listing.notes))
        @if listing.has_older && limit < Some(MORE_LETTERS) {
            div.buttons { a #more .button href={ (href) "/letters?limit=" (MORE_LETTERS) } { "Show more" } }
        }
    }
}

fn row(viewer: &Viewer, topic: &str, letter: &ListedLetter) -> Markup {
    let time = job_parts::time(TimestampMs::new(letter.timestamp));
    let href = links::record(topic, letter.place.partition, letter.place.offset);
    let absent = if letter.has_copy { "null" } else { "not copied" };
    html! {
        tr data-letter=(letter.letter) {
            td.mono { a.letter-link href=(href) title={ "Letter " (letter.letter) } { (time) } }
            td.mono { (job_parts::job_link(&letter.position)) }
            td.key.mono { span.clipped { (job_parts::key(&letter.key, absent)) } }
            td.num data-label="attempts" { (letter.attempts) }
            td.reason title=(printable(&letter.reason)) { div { (ui::name(&letter.reason)) } }
            td.actions {
                @if viewer.may_change {
                    button.redrive name="letters" value=(letter.letter) title="Run the job again" { "Redrive" }
                }
            }
        }
    }
}
