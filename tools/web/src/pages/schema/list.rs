//! The page `/schemas`, and the way from a record's schema to its version.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, ToHtml, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::schemas::{self, SubjectSummary};
use thalweg_operations::values::count;

use super::{delete, register, rights, settings, subject};
use crate::error::HttpError;
use crate::extract::Query;
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::{self, FilterAndOrder, Icon, PageHead, Paging, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

pub(in crate::pages) fn routes() -> Vec<Route> {
    let own = vec![Route::get("/schemas", page)];
    [own, subject::routes(), register::routes(), settings::routes(), delete::routes()]
        .into_iter()
        .flatten()
        .collect()
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    q: String,
    page: Option<usize>,
    /// Whether soft-deleted subjects are listed, too.
    deleted: bool,
    /// The id or guid that a record of `topic` names.
    id: String,
    topic: Option<String>,
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let registry = viewer.registry();
    if let Some(schema) = form::optional("id", &query.id, schemas::schema_key)? {
        let name = schemas::version_of(&registry, schema, query.topic.as_deref()).await?;
        let href = links::version(&name.subject, name.version.unwrap_or(1));
        return Ok(Redirect::to(&href).into_response());
    }
    let page = PageHead::new(Section::Schemas, "Schemas");
    let mut subjects = match schemas::subjects(&registry, "", query.deleted).await {
        Ok(subjects) => subjects,
        // A cluster without a registry of its own is no mistake of the viewer.
        Err(failure) => {
            let reason = ui::notice(Tone::Unknown, &ui::prose(&failure.into_wording().for_http()));
            return Ok(viewer.page(page, &html! { div #list .stack data-live { (reason) } }));
        }
    };
    let others = [("deleted", if query.deleted { "true" } else { "" })];
    let listing = FilterAndOrder { path: "/schemas", filter: &query.q, sort: "", others: &others };
    let matches = listing.matcher();
    subjects.retain(|name| matches(name));
    let paging = Paging::new(query.page, subjects.len());
    let summaries = schemas::summaries(&registry, paging.slice(&subjects)).await?;
    let faults = schemas::fault_warnings(&viewer.client.admin()).await;
    let body = html! {
        (listing.form("Filter subjects", &html! {
            label.check { input #show-deleted type="checkbox" name="deleted" value="true" checked[query.deleted]; "Deleted subjects" }
        }))
        div #list .stack data-live {
            (form::warnings(&faults))
            @if !summaries.is_empty() {
                (table(&summaries))
                (listing.pages(paging))
            } @else if query.q.is_empty() {
                (no_subjects(&viewer))
            } @else {
                (ui::empty("No subject has such a name", &html! {}))
            }
        }
    };
    let actions = html! {
        @if rights::may(&viewer, Operation::AlterConfigs, None) {
            a #schema-settings .button href=(links::schema_settings(None)) { "Settings" }
        }
        @if rights::may_register(&viewer) {
            a #new-schema .button.primary href="/new-schema" data-key="n" data-key-help="Register a schema" {
                (ui::icon(Icon::Plus)) "New schema"
            }
        }
    };
    let summary = html! { span.dim { (count(subjects.len(), "subject")) } };
    Ok(viewer.page(page.summary(summary).actions(actions), &body))
}

fn no_subjects(viewer: &Viewer) -> Html {
    let hint = html! {
        p { "A subject appears when a serializer registers its schema, or with this command:" }
        (CommandLine::new("schema add", "orders-value").argument("order.avsc").markup(viewer))
    };
    ui::empty("There are no schemas yet", &hint)
}

fn table(summaries: &[SubjectSummary]) -> Html {
    ui::ColumnTable::new("subjects", summaries)
        .column("Subject", "grow", |summary| {
            html! {
                a href=(links::subject(&summary.subject)) { (ui::name(&summary.subject)) }
                @if summary.deleted { span.dim { " (deleted)" } }
            }
        })
        .column("Format", "dim", |summary| html! { (summary.format) })
        .column("Version", "num", |summary| html! { (summary.version) })
        .column("Id", "num wide", |summary| html! { (summary.id) })
        .to_html()
}
