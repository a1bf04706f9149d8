//! The page `/groups/G/skip`: a GET explains what becomes of a job, and a POST finishes the job
//! without running it.

use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::Fingerprint;
use thalweg_operations::queues::{self, JobChoice, SkipRequest};

use super::frame::{Step, head, may_consume};
use super::job_parts;
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, DeletionConfirmation};
use crate::pages::question::previewed;
use crate::pages::ui::{self, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

const TITLE: &str = "Skip a job";

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/groups/{group}/skip", ask), Route::post("/groups/{group}/skip", skip)]
}

#[derive(Debug, Deserialize)]
struct Skip {
    job: String,
    /// Whether to take the job from its worker.
    #[serde(default)]
    force: bool,
    /// Whether the user was told that the job gets no dead letter.
    #[serde(default)]
    no_dead_letter: bool,
    #[serde(default)]
    confirm: String,
}

async fn ask(
    viewer: Viewer,
    Path(group): Path<String>,
    Query(wanted): Query<Skip>,
) -> Result<Response, HttpError> {
    question(&viewer, &group, wanted, None).await
}

async fn skip(
    viewer: Viewer,
    Path(group): Path<String>,
    Form(wanted): Form<Skip>,
) -> Result<Response, HttpError> {
    if wanted.no_dead_letter {
        DeletionConfirmation::typed(&wanted.confirm).check("queue", &group)?;
    }
    let (letter_topic, preview) = preview(&viewer, &group).await?;
    if wanted.no_dead_letter != letter_topic.is_none() {
        let message = "Nothing was skipped, because the queue's dead-letter topic has changed.";
        let refusal = HttpError::new(StatusCode::CONFLICT, "conflict", message);
        return question(&viewer, &group, wanted, Some(&refusal)).await;
    }
    let step = wanted.step(&group, letter_topic.as_deref());
    if let Some(page) = step.unless_confirmed(&viewer, &preview) {
        return Ok(page);
    }
    let choice = JobChoice { jobs: vec![wanted.job.clone()], ..JobChoice::default() };
    let request =
        SkipRequest { no_dead_letter: wanted.no_dead_letter, force: wanted.force, choice };
    let changed = queues::skip(&viewer.client, &group, &request).await?;
    if let Err(refusal) = changed.check()
        && changed.jobs.iter().any(|job| job.outcome == "locked")
    {
        let message =
            "Nothing was skipped, because a worker has taken the job meanwhile.".to_owned();
        let refusal = HttpError { message, ..refusal.into() };
        return question(&viewer, &group, Skip { force: true, ..wanted }, Some(&refusal)).await;
    }
    // A list of jobs would still show the job, because its letter is written a moment later.
    let report = job_parts::report(&changed);
    let href = links::group(&group);
    let body = html! {
        (form::report(Some(&report)))
        div.buttons {
            a #show-jobs .button.primary href={ (href) "/jobs" } { "Show the jobs" }
            @if !wanted.no_dead_letter { a #show-letters .button href={ (href) "/letters" } { "Show the dead letters" } }
        }
        (wanted.command(&group).markup(&viewer))
    };
    Ok(form::with_status_of(viewer.page(head(&viewer, &group, TITLE), &body), Some(&report)))
}

/// The dead-letter topic, and the fingerprint of a skip.
async fn preview(viewer: &Viewer, group: &str) -> Result<(Option<String>, Fingerprint), HttpError> {
    let admin = viewer.client.admin();
    let identity = queues::identity(&admin, group).await?;
    let letter_topic = queues::find_letter_topic(&admin, group).await?;
    let preview = Fingerprint::of(&(identity, &letter_topic));
    Ok((letter_topic, preview))
}

async fn question(
    viewer: &Viewer,
    group: &str,
    wanted: Skip,
    refusal: Option<&HttpError>,
) -> Result<Response, HttpError> {
    let (letter_topic, preview) = preview(viewer, group).await?;
    let wanted = Skip { no_dead_letter: letter_topic.is_none(), ..wanted };
    let step = wanted.step(group, letter_topic.as_deref());
    let fields = html! {
        input type="hidden" name="job" value=(wanted.job);
        @if wanted.no_dead_letter { input type="hidden" name="no_dead_letter" value="on"; }
        @if wanted.force { input type="hidden" name="force" value="on"; }
    };
    let body = html! {
        (form::error(refusal))
        @if wanted.no_dead_letter && may_consume(viewer, group) {
            @let action = format!("{}/skip", links::group(group));
            @let effect = html! { (step.effect) (fields) (previewed(&preview)) };
            (DeletionConfirmation::form_with_button(&action, "Drop the job", group, &effect))
        } @else {
            (step.form(viewer, "/skip", &fields, &preview))
        }
        (wanted.command(group).markup(viewer))
    };
    Ok(form::with_status(viewer.page(head(viewer, group, TITLE), &body), refusal))
}

impl Skip {
    fn step<'a>(&self, group: &'a str, letter_topic: Option<&str>) -> Step<'a> {
        let effect = self.effect(letter_topic);
        Step { group, title: "Skip the job", right: Operation::Read, effect, back: "/jobs" }
    }

    fn effect(&self, letter_topic: Option<&str>) -> Html {
        html! {
            p { "This finishes the job " code { (ui::name(&self.job)) } " without running it. Its key continues with the next job." }
            @if let Some(topic) = letter_topic {
                p { "Its dead letter goes to the topic " (ui::name(topic)) ", from where you can redrive it." }
            } @else {
                (ui::notice(Tone::Warn, &html! { "The queue has no dead-letter topic, so no redrive can bring the job back." }))
            }
            @if self.force {
                div #is-running { (ui::notice(Tone::Warn, &html! {
                    "A worker has the job, and loses its lock. It may still be running the job when the next job of the key starts."
                })) }
            }
        }
    }

    fn command<'a>(&self, group: &'a str) -> CommandLine<'a> {
        let command = CommandLine::new("queue skip", group).argument(&self.job);
        let flags = [(self.force, "--force"), (self.no_dead_letter, "--no-dead-letter")];
        flags.into_iter().filter(|(is_set, _)| *is_set).fold(command, |it, (_, flag)| it.flag(flag))
    }
}
