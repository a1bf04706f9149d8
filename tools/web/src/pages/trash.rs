//! The page `/trash` with the deleted topics, and the page `/trash/ID`, which restores or purges
//! such a topic.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::ErrorCode;
use thalweg_operations::trash::{self, RestoreNames, RestoredTopic, TrashEntry};
use thalweg_operations::{Failure, FailureKind, Warned, values};

use super::command_line::CommandLine;
use super::form::{self, DeletionConfirmation};
use super::ui::{self, Icon, PageHead, Paging, Section, Tone, links};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/trash", list),
        Route::get("/trash/{topic}", show),
        Route::post("/trash/{topic}/restore", restore),
        Route::post("/trash/{topic}/restore/command", command).changes_nothing(),
        Route::post("/trash/{topic}/purge", purge),
    ]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    page: Option<usize>,
}

/// The form of a restore. Both fields may be empty.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Names {
    name: String,
    displace: String,
}

async fn list(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let entries = trash::list(&viewer.client.admin()).await?;
    let rule = html! {
        "A deleted topic can be restored until it expires, or until a disk needs its space."
    };
    let body = html! {
        div #trash-list .stack data-live {
            @if entries.is_empty() {
                (ui::empty("The trash is empty", &rule))
            } @else {
                p.dim { (rule) " Choose a topic to restore or purge it." }
                (table(&entries, query.page))
            }
        }
    };
    Ok(viewer.page(PageHead::new(Section::Topics, "Trash").crumb("Topics", "/topics"), &body))
}

fn table(entries: &[TrashEntry], page: Option<usize>) -> Html {
    let paging = Paging::new(page, entries.len());
    let table = ui::ColumnTable::new("trash", paging.slice(entries))
        .column("Topic", "grow", |entry| ui::link(&links::trashed(&entry.topic_id), &entry.topic))
        .column("Partitions", "num wide", |entry| values::grouped(entry.partitions))
        .column("Size", "num wide", |entry| values::size(entry.bytes))
        .column("Deleted", "num", TrashEntry::deleted)
        .column("Expires", "num", TrashEntry::expires);
    html! { (table) (paging.links(|page| format!("/trash?page={page}"))) }
}

async fn show(viewer: Viewer, Path(topic): Path<String>) -> Result<Response, HttpError> {
    let entry = trash::find(&viewer.client.admin(), &topic).await?;
    Ok(forms(&viewer, &entry, &Names::default(), None).await)
}

async fn command(viewer: Viewer, Path(topic): Path<String>, Form(names): Form<Names>) -> Html {
    form::command_fragment(&viewer, &names.command(&topic))
}

async fn restore(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(names): Form<Names>,
) -> Result<Response, HttpError> {
    let admin = viewer.client.admin();
    let entry = trash::find(&admin, &topic).await?;
    Ok(match trash::restore(&admin, &entry, &names.given()).await {
        Ok(restored) => {
            viewer.resample().await;
            restored_page(&viewer, restored)
        }
        Err(failure) => forms(&viewer, &entry, &names, Some(&refusal(failure))).await,
    })
}

/// Leaves out the hint for a taken name, which names the fields of the API instead of the form's.
fn refusal(failure: Failure) -> HttpError {
    if failure.kind() != FailureKind::Refused(ErrorCode::TopicExists) {
        return failure.into();
    }
    failure.without_hints().into()
}

async fn purge(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(confirmation): Form<DeletionConfirmation>,
) -> Result<Response, HttpError> {
    let admin = viewer.client.admin();
    let entry = trash::find(&admin, &topic).await?;
    confirmation.check("topic", &entry.topic)?;
    trash::purge(&admin, &entry).await?;
    Ok(Redirect::to("/trash").into_response())
}

fn head(topic: &str) -> PageHead {
    PageHead::new(Section::Topics, topic).crumb("Topics", "/topics").crumb("Trash", "/trash")
}

async fn forms(
    viewer: &Viewer,
    entry: &TrashEntry,
    names: &Names,
    error: Option<&HttpError>,
) -> Response {
    let is_taken = trash::is_taken(&viewer.client.admin(), &entry.topic).await;
    let effect = html! {
        p {
            "This removes the deleted topic for good. It cannot be undone."
            @if is_taken { " The newer topic of this name stays." }
        }
        (CommandLine::new("trash purge", &entry.topic_id).markup(viewer))
    };
    let action = format!("{}/purge", links::trashed(&entry.topic_id));
    let purge_form =
        DeletionConfirmation::form_with_button(&action, "Purge", &entry.topic, &effect);
    let body = html! {
        (form::error(error))
        @if viewer.may_change {
            (names.form(viewer, entry, is_taken))
            (ui::section("Purge the topic", &html! {}, &purge_form))
        } @else {
            p.dim { "This console changes nothing. Use the command." }
            (names.command(&entry.topic_id).markup(viewer))
        }
    };
    let summary = html! { span.dim { (entry.summary()) " · expires " (entry.expires()) } };
    form::with_status(viewer.page(head(&entry.topic).summary(summary), &body), error)
}

fn restored_page(viewer: &Viewer, restored: Warned<RestoredTopic>) -> Response {
    let topic = restored.result.topic.clone();
    let report = form::reported(restored, |restored| match restored.displaced {
        Some(name) => format!("The topic is restored. The newer topic has the name `{name}` now."),
        None => "The topic is restored.".to_owned(),
    });
    let body = html! {
        div.stack {
            (form::report(Some(&Ok(report))))
            div.buttons { a.button.primary href=(links::topic(&topic)) { "Show the topic" } }
        }
    };
    viewer.page(PageHead::new(Section::Topics, &topic).crumb("Topics", "/topics"), &body)
}

impl Names {
    fn given(&self) -> RestoreNames {
        let given = |field: &str| Some(field.trim().to_owned()).filter(|name| !name.is_empty());
        RestoreNames { name: given(&self.name), displace: given(&self.displace) }
    }

    fn command<'a>(&self, id: &'a str) -> CommandLine<'a> {
        CommandLine::new("trash restore", id)
            .option("--as", self.name.trim())
            .option("--displace", self.displace.trim())
    }

    /// `is_taken` says whether a newer topic has the former name.
    fn form(&self, viewer: &Viewer, entry: &TrashEntry, is_taken: bool) -> Html {
        let action = format!("{}/restore", links::trashed(&entry.topic_id));
        html! {
            form #restore-form .form method="post" action=(action) data-command={ (action) "/command" } {
                @if is_taken {
                    (ui::notice(Tone::Warn, &html! {
                        "A newer topic has this name. If a client has created it by accident, join both topics with "
                        code { "thalweg trash restore " (entry.topic) " --merge" }
                        ". Otherwise give one of the two topics another name."
                    }))
                }
                div.fields {
                    label.field {
                        span { "Restore as" }
                        input #restore-name name="name" value=(self.name) placeholder=(entry.topic) autocomplete="off";
                        small { "The topic gets its records, settings, offsets and jobs back" }
                    }
                    @if is_taken {
                        label.field {
                            span { "Or rename the newer topic to" }
                            input #restore-displace name="displace" value=(self.displace) autocomplete="off";
                            small { "It keeps its records. Stop its producers and consumers first" }
                        }
                    }
                }
                div.buttons { button #restore-submit .primary { (ui::icon(Icon::Undo)) "Restore" } }
                (self.command(&entry.topic_id).markup(viewer))
            }
        }
    }
}
