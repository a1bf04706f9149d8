//! The page `/trash` with the deleted topics, and the page `/trash/ID`, which restores or purges
//! such a topic.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::ErrorCode;
use thalweg_client::access::Operation;
use thalweg_operations::trash::{self, RestoreNames, RestorePreview, RestoredTopic, TrashEntry};
use thalweg_operations::{FailureKind, Warned, values};

use super::command_line::CommandLine;
use super::form::{self, DeletionConfirmation};
use super::question;
use super::ui::{self, Icon, PageHead, Paging, Section, Tone, links};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::rights::AclResource;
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

/// Passes the `page` of a topic on, unless it has failed because that topic is in the trash.
pub(super) async fn or_deleted(
    viewer: &Viewer,
    topic: &str,
    page: Result<Response, HttpError>,
) -> Result<Response, HttpError> {
    let error = match page {
        Err(error) if error.error == FailureKind::Refused(ErrorCode::UnknownTopic).name() => error,
        page => return page,
    };
    let entries = trash::list(&viewer.client.admin()).await.unwrap_or_default();
    let Some(entry) = entries.iter().rfind(|entry| entry.topic == topic) else { return Err(error) };
    let notice = ui::notice(
        Tone::Warn,
        &html! {
            "The topic does not exist: it was deleted " (entry.deleted()) ". "
            a #show-trashed href=(links::trashed(&entry.topic_id)) { "Show it in the trash" }
        },
    );
    let head = PageHead::new(Section::Topics, topic).crumb("Topics", "/topics").summary(html! {});
    if viewer.is_refresh {
        // An open tab of the topic shows the notice in the place of its problems.
        return Ok(viewer.page(head, &html! { div #topic-problems data-live { (notice) } }));
    }
    Ok(form::with_status(viewer.page(head, &html! { div #error { (notice) } }), Some(&error)))
}

async fn show(viewer: Viewer, Path(topic): Path<String>) -> Result<Response, HttpError> {
    let preview = RestorePreview::find(&viewer.client.admin(), &topic).await?;
    Ok(forms(&viewer, &preview, &Names::default(), None))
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
    let preview = RestorePreview::find(&admin, &topic).await?;
    if let Err(outdated) = question::check(&viewer, &preview) {
        return Ok(forms(&viewer, &preview, &names, Some(&outdated)));
    }
    Ok(match trash::restore(&admin, &preview.entry, &names.given()).await {
        Ok(restored) => {
            viewer.resample().await;
            restored_page(&viewer, restored)
        }
        Err(failure) => forms(&viewer, &preview, &names, Some(&failure.into())),
    })
}

async fn purge(
    viewer: Viewer,
    Path(topic): Path<String>,
    Form(confirmation): Form<DeletionConfirmation>,
) -> Result<Response, HttpError> {
    let admin = viewer.client.admin();
    let preview = RestorePreview::find(&admin, &topic).await?;
    confirmation.check("topic", &preview.entry.topic)?;
    if let Err(outdated) = question::check(&viewer, &preview.entry) {
        return Ok(forms(&viewer, &preview, &Names::default(), Some(&outdated)));
    }
    trash::purge(&admin, &preview.entry).await?;
    Ok(Redirect::to("/trash").into_response())
}

fn head(topic: &str) -> PageHead {
    PageHead::new(Section::Topics, topic).crumb("Topics", "/topics").crumb("Trash", "/trash")
}

fn forms(
    viewer: &Viewer,
    preview: &RestorePreview,
    names: &Names,
    error: Option<&HttpError>,
) -> Response {
    let entry = &preview.entry;
    let effect = html! {
        p {
            "This removes the deleted topic for good. It cannot be undone."
            @if preview.is_taken { " The newer topic of this name stays." }
        }
        (question::previewed(entry))
        (CommandLine::new("trash purge", &entry.topic_id).markup(viewer))
    };
    let action = format!("{}/purge", links::trashed(&entry.topic_id));
    let purge_form =
        DeletionConfirmation::form_with_button(&action, "Purge", &entry.topic, &effect);
    let body = html! {
        (form::error(error))
        @if viewer.may(Operation::Alter, AclResource::Cluster) {
            (names.form(viewer, preview))
        } @else {
            (form::not_offered(viewer))
            (names.command(&entry.topic_id).markup(viewer))
        }
        @if viewer.may(Operation::Delete, AclResource::Topic(&entry.topic)) {
            (ui::section("Purge the topic", &html! {}, &purge_form))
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

    fn form(&self, viewer: &Viewer, preview: &RestorePreview) -> Html {
        let RestorePreview { entry, is_taken, .. } = preview;
        let action = format!("{}/restore", links::trashed(&entry.topic_id));
        html! {
            form #restore-form .form method="post" action=(action) data-command={ (action) "/command" } {
                (question::previewed(preview))
                @if *is_taken {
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
                    @if *is_taken {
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
