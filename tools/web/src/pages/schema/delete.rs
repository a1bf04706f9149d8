//! The pages that delete a version or a whole subject: at first softly, and then permanently.
//!
//! The version is in the path, because the server logs each change with its path, but without its
//! query.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use thalweg_client::access::Operation;
use thalweg_operations::schemas::{self, SchemaDeletion, ShownVersion};
use thalweg_registry_client::VersionName;

use super::rights;
use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, DeletionConfirmation};
use crate::pages::question::{self, Question};
use crate::pages::ui::{self, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/schemas/{subject}/delete", ask_about_subject),
        Route::post("/schemas/{subject}/delete", delete_subject),
        Route::get("/schemas/{subject}/versions/{version}/delete", ask_about_version),
        Route::post("/schemas/{subject}/versions/{version}/delete", delete_version),
    ]
}

async fn ask_about_subject(
    viewer: Viewer,
    Path(subject): Path<String>,
) -> Result<Response, HttpError> {
    Ok(Deletion::of(&viewer, &subject, None).await?.page(&viewer, None))
}

async fn ask_about_version(
    viewer: Viewer,
    Path((subject, version)): Path<(String, i32)>,
) -> Result<Response, HttpError> {
    Ok(Deletion::of(&viewer, &subject, Some(version)).await?.page(&viewer, None))
}

async fn delete_subject(
    viewer: Viewer,
    Path(subject): Path<String>,
    Form(typed): Form<DeletionConfirmation>,
) -> Result<Response, HttpError> {
    Ok(Deletion::of(&viewer, &subject, None).await?.submit(&viewer, &typed).await)
}

async fn delete_version(
    viewer: Viewer,
    Path((subject, version)): Path<(String, i32)>,
    Form(typed): Form<DeletionConfirmation>,
) -> Result<Response, HttpError> {
    Ok(Deletion::of(&viewer, &subject, Some(version)).await?.submit(&viewer, &typed).await)
}

struct Deletion(SchemaDeletion);

impl Deletion {
    async fn of(viewer: &Viewer, subject: &str, version: Option<i32>) -> Result<Self, HttpError> {
        let name = VersionName::new(subject, version);
        Ok(Self(SchemaDeletion::preview(&viewer.registry(), &name, None).await?))
    }

    async fn submit(&self, viewer: &Viewer, typed: &DeletionConfirmation) -> Response {
        self.apply(viewer, typed).await.unwrap_or_else(|error| self.page(viewer, Some(&error)))
    }

    async fn apply(
        &self,
        viewer: &Viewer,
        typed: &DeletionConfirmation,
    ) -> Result<Response, HttpError> {
        let SchemaDeletion { name, shown, is_permanent } = &self.0;
        let ShownVersion { subject, version, versions, deleted_versions, .. } = shown;
        typed.check("subject", subject)?;
        let back = links::version(subject, *version);
        let button = self.button();
        let question = Question {
            head: self.head(),
            effect: self.effect(viewer),
            button: &button,
            back: &back,
        };
        if let Some(page) = question.unless_confirmed(viewer, &self.0) {
            return Ok(page);
        }
        schemas::delete(&viewer.registry(), name, *is_permanent).await?;
        let href = if !is_permanent {
            back
        } else if name.version.is_some() && versions.len() + deleted_versions.len() > 1 {
            links::subject(subject)
        } else {
            "/schemas".to_owned()
        };
        Ok(Redirect::to(&href).into_response())
    }

    fn page(&self, viewer: &Viewer, error: Option<&HttpError>) -> Response {
        let ShownVersion { subject, version, .. } = &self.0.shown;
        let effect = html! { (form::error(error)) (self.effect(viewer)) };
        let action = links::schema_deletion(subject, self.0.name.version);
        let body = html! {
            @if rights::may(viewer, Operation::Delete, Some(subject)) {
                @let effect = html! { (effect) (question::previewed(&self.0)) };
                (DeletionConfirmation::form_with_button(&action, &self.button(), subject, &effect))
            } @else {
                (effect)
            }
            p { a #delete-cancel href=(links::version(subject, *version)) { "Keep it" } }
        };
        form::with_status(viewer.page(self.head(), &body), error)
    }

    fn effect(&self, viewer: &Viewer) -> Html {
        let name = self.0.name.to_string();
        let command = CommandLine::new("schema delete", &name);
        let effect = ui::name(&self.0.effect());
        html! {
            @if self.0.is_permanent {
                div #losses { (ui::notice(Tone::Warn, &effect)) }
                (command.flag("--permanent").markup(viewer))
            } @else {
                p #losses { (effect) }
                (command.markup(viewer))
            }
        }
    }

    fn title(&self) -> String {
        let version = self.0.name.version;
        version.map_or_else(|| "Delete the subject".to_owned(), |it| format!("Delete version {it}"))
    }

    fn button(&self) -> String {
        if self.0.is_permanent { "Delete permanently".to_owned() } else { self.title() }
    }

    fn head(&self) -> PageHead {
        let subject = &self.0.name.subject;
        let head = PageHead::new(Section::Schemas, &self.title()).crumb("Schemas", "/schemas");
        head.crumb(subject, &links::subject(subject))
    }
}
