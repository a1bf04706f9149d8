//! Publishes the selected records of the table to another topic.

use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::TopicId;
use thalweg_operations::publish::{CopyKind, CopyRequest, Publisher, Republished, republish};
use thalweg_operations::read::RecordAddress;
use thalweg_operations::{FailureKind, Fingerprint, values};

use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::pages::command_line::CommandLine;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::pages::{form, question};
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::post("/topics/{topic}/republish", publish),
        Route::post("/topics/{topic}/republish/command", command).changes_nothing(),
    ]
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Selected {
    record: Vec<String>,
    /// The topic in which the records were selected.
    topic_id: Option<String>,
    to: String,
    /// Present if the user accepts other schemas for the ids, or that newer values are overridden.
    yes: Option<String>,
}

impl Selected {
    fn places(&self) -> Result<Vec<RecordAddress>, HttpError> {
        self.record.iter().map(|text| form::required("record", text, str::parse)).collect()
    }

    fn command<'a>(&self, topic: &'a str) -> CommandLine<'a> {
        let command = CommandLine::new("republish", topic).option("--to", self.to.trim());
        let places = self.places().unwrap_or_default();
        places.iter().fold(command, |command, place| command.argument(&place.to_string()))
    }
}

/// The form to which the check boxes of the rows belong. The style sheet shows it while a row is
/// selected.
pub(super) fn bar(topic: &str, id: TopicId) -> Html {
    html! {
        form #republish method="post" action=(action(topic)) data-command={ (action(topic)) "/command" } {
            (controls(id, ""))
            div.equivalent {}
        }
    }
}

fn action(topic: &str) -> String {
    format!("{}/republish", links::topic(topic))
}

fn controls(source: TopicId, target: &str) -> Html {
    html! {
        input type="hidden" name="topic_id" value=(source.to_string());
        div.toolbar {
            label for="republish-to" { "Publish the selected records to" }
            input #republish-to name="to" value=(target) placeholder="topic" required autocomplete="off";
            button #republish-submit .primary { (ui::icon(Icon::Send)) "Publish" }
        }
    }
}

async fn command(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(selected): Form<Selected>,
) -> Html {
    form::command_fragment(&viewer, &selected.command(&topic))
}

async fn publish(
    viewer: Viewer,
    caller: Caller,
    Path(topic): Path<String>,
    Form(selected): Form<Selected>,
) -> Result<Response, HttpError> {
    let places = selected.places()?;
    let target = selected.to.trim();
    let admin = viewer.client.admin();
    let source_id = admin.describe_topic_metadata(&topic).await?.id;
    if selected.topic_id.as_ref().is_some_and(|shown| *shown != source_id.to_string()) {
        let message = "nothing was published: another topic has this name now; open its page, \
                       and select the records again";
        return Err(HttpError::new(StatusCode::CONFLICT, "outdated_preview", message));
    }
    // The consent applies only to the target about which the user was warned.
    let target_id = admin.describe_topic_metadata(target).await.ok().map(|topic| topic.id);
    let warned_about = Fingerprint::of(&target_id);
    let publisher = caller.cached::<Publisher>();
    let request = CopyRequest {
        source: &topic,
        places: &places,
        target,
        kind: CopyKind::Record,
        is_confirmed: selected.yes.is_some() && question::check(&viewer, &warned_about).is_ok(),
    };
    let copies = republish(caller.client(), &publisher, request).await;
    let needs_consent = copies.as_ref().is_err_and(|it| it.kind() == FailureKind::Conflict);
    let copies = copies.map_err(HttpError::from);
    let body = html! {
        @match &copies {
            Ok(copies) => {
                (form::warnings(&copies.warnings))
                (done(&topic, target, &copies.result))
            }
            Err(error) => {
                form #republish-again .form method="post" action=(action(&topic)) {
                    (form::error(Some(error)))
                    @for place in &places {
                        label.check { input type="checkbox" name="record" value=(place) checked; (place) }
                    }
                    @if needs_consent {
                        (question::previewed(&warned_about))
                        label.check { input #republish-yes type="checkbox" name="yes" value="true"; "Publish them nevertheless" }
                    }
                    (controls(source_id, target))
                }
            }
        }
        (selected.command(&topic).markup(&viewer))
    };
    let page =
        PageHead::new(Section::Topics, "Publish to another topic").crumb("Topics", "/topics");
    let page = viewer.page(page.crumb(&topic, &links::topic(&topic)), &body);
    Ok(form::with_status(page, copies.as_ref().err()))
}

fn done(source: &str, target: &str, copies: &[Republished]) -> Html {
    let link = |topic, partition, offset| {
        html! { a href=(links::record(topic, partition, offset)) { (topic) " " (partition) "/" (offset) } }
    };
    let table = ui::ColumnTable::new("copies", copies)
        .column("Record", "mono", |copy| link(source, copy.source_partition, copy.source_offset))
        .column("Copy", "mono grow", |copy| link(target, copy.partition, copy.offset));
    html! {
        div #republished {
            (ui::notice(Tone::Good, &html! {
                "Published " (values::count(copies.len(), "record")) " to "
                a href=(links::topic(target)) { (target) } ". The originals stay."
            }))
        }
        (table)
    }
}
