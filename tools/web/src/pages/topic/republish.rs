//! Publishes the selected records of the table to another topic.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::FailureKind;
use thalweg_operations::publish::{CopyKind, CopyRequest, Publisher, Republished, republish};
use thalweg_operations::read::RecordAddress;
use thalweg_operations::values;

use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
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
pub(super) fn bar(topic: &str) -> Html {
    html! {
        form #republish method="post" action=(action(topic)) data-command={ (action(topic)) "/command" } {
            (controls(""))
            div.equivalent {}
        }
    }
}

fn action(topic: &str) -> String {
    format!("{}/republish", links::topic(topic))
}

fn controls(target: &str) -> Html {
    html! {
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
    let publisher = caller.cached::<Publisher>();
    let request = CopyRequest {
        source: &topic,
        places: &places,
        target,
        kind: CopyKind::Record,
        is_confirmed: selected.yes.is_some(),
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
                form.form method="post" action=(action(&topic)) {
                    (form::error(Some(error)))
                    @for place in &places {
                        label.check { input type="checkbox" name="record" value=(place) checked; (place) }
                    }
                    @if needs_consent {
                        label.check { input #republish-yes type="checkbox" name="yes" value="true"; "Publish them nevertheless" }
                    }
                    (controls(target))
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
