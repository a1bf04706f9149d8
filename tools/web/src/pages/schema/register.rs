//! The page `/new-schema`: checks a schema, and registers it.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::Warned;
use thalweg_operations::schemas::{self, FormatName, NewSchema};
use thalweg_registry_client::{Registry, SchemaFormat, Version, VersionName};

use crate::error::HttpError;
use crate::extract::{Form, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, ChangeNotice};
use crate::pages::ui::{self, Icon, PageHead, Section, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

const FORMATS: [FormatName; 3] = [FormatName::Avro, FormatName::Protobuf, FormatName::Json];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/new-schema", edit),
        Route::post("/new-schema", register),
        Route::post("/new-schema/check", check).changes_nothing(),
        Route::post("/new-schema/command", command).changes_nothing(),
    ]
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    /// The subject whose latest version fills the form.
    subject: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    subject: String,
    format: FormatName,
    schema: String,
    /// Lines of `NAME=SUBJECT@VERSION`.
    references: String,
}

impl Fields {
    fn of(Version { subject, document, .. }: Version) -> Self {
        let format =
            FORMATS.into_iter().find(|name| SchemaFormat::from(*name) == document.format());
        let references = document
            .references()
            .iter()
            .map(|reference| format!("{}={}", reference.name, reference.target()));
        Self {
            subject,
            format: format.unwrap_or_default(),
            schema: schemas::readable(document.format(), &document.schema),
            references: references.collect::<Vec<_>>().join("\n"),
        }
    }

    /// Fails unless the subject would take the schema.
    async fn checked(&self, registry: &Registry) -> Result<[NewSchema; 1], HttpError> {
        let subject = self.subject.trim().to_owned();
        if subject.is_empty() {
            return Err(HttpError::invalid("name the subject, such as orders-value"));
        }
        let references = form::lines(&self.references);
        let references =
            references.map(|line| form::required("reference", line, schemas::reference));
        let schema = [NewSchema {
            subject,
            format: self.format.into(),
            text: self.schema.replace("\r\n", "\n"),
            references: references.collect::<Result<_, _>>()?,
        }];
        let verdicts = schemas::check(registry, &schema).await?;
        let Some(refusal) = verdicts.iter().find(|it| !it.compatible) else { return Ok(schema) };
        let message = format!("the schema is incompatible:\n{}", refusal.messages.join("\n"));
        Err(HttpError::new(StatusCode::CONFLICT, "conflict", message))
    }

    fn command(&self) -> CommandLine<'_> {
        let subject = Some(self.subject.trim()).filter(|it| !it.is_empty());
        let file = match self.format {
            FormatName::Avro => "schema.avsc",
            FormatName::Protobuf => "schema.proto",
            FormatName::Json => "schema.json",
        };
        let command = CommandLine::new("schema add", subject.unwrap_or("SUBJECT")).argument(file);
        command.options("--reference", form::lines(&self.references))
    }
}

async fn edit(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let Parameters { subject } = query;
    let latest = if subject.is_empty() || viewer.is_refresh {
        None
    } else {
        viewer.registry().find(&VersionName::new(&subject, None).path()).await?
    };
    let fields = latest.map_or_else(|| Fields { subject, ..Fields::default() }, Fields::of);
    Ok(page(&viewer, &fields, None))
}

async fn command(viewer: Viewer, Form(fields): Form<Fields>) -> Html {
    form::command_fragment(&viewer, &fields.command())
}

async fn check(viewer: Viewer, Form(fields): Form<Fields>) -> Response {
    let result = "The schema is compatible. Nothing was registered yet.".to_owned();
    let checked = fields.checked(&viewer.registry()).await;
    page(&viewer, &fields, Some(&checked.map(|_| Warned { result, warnings: Vec::new() })))
}

async fn register(viewer: Viewer, Form(fields): Form<Fields>) -> Response {
    match add(&viewer.registry(), &fields).await {
        Ok(href) => Redirect::to(&href).into_response(),
        Err(error) => page(&viewer, &fields, Some(&Err(error))),
    }
}

/// Returns the address of the version.
async fn add(registry: &Registry, fields: &Fields) -> Result<String, HttpError> {
    let schema = fields.checked(registry).await?;
    let mut href = String::new();
    schemas::add(registry, &schema, |added| href = links::version(&added.subject, added.version))
        .await?;
    Ok(href)
}

fn page(viewer: &Viewer, fields: &Fields, report: Option<&ChangeNotice>) -> Response {
    let body = html! {
        form #schema-form .form method="post" action="/new-schema" data-command="/new-schema/command" {
            @match report {
                Some(Ok(_)) => (form::result_of("schema-form", &form::report(report))),
                _ => (form::report(report)),
            }
            div.fields {
                label.field {
                    span { "Subject" }
                    input #schema-subject name="subject" value=(fields.subject) placeholder="TOPIC-value" required
                        autocomplete="off" autofocus[fields.subject.is_empty()];
                }
                label.field { span { "Format" } (formats(fields.format)) }
            }
            label.field {
                span { "Schema" }
                textarea #schema-text .mono name="schema" rows="18" spellcheck="false" required {
                    (form::area_text(&fields.schema))
                }
            }
            label.field {
                span { "References" }
                textarea.mono name="references" rows="2" spellcheck="false" placeholder="NAME=SUBJECT@VERSION on each line" {
                    (form::area_text(&fields.references))
                }
            }
            div.buttons {
                button #schema-submit .primary disabled[!viewer.may_change] { (ui::icon(Icon::Plus)) "Register" }
                button #schema-check formaction="/new-schema/check" { (ui::icon(Icon::Check)) "Only check" }
                a.button.quiet href="/schemas" { "Cancel" }
            }
            (fields.command().markup(viewer))
        }
    };
    let page = PageHead::new(Section::Schemas, "Register a schema").crumb("Schemas", "/schemas");
    form::with_status_of(viewer.page(page, &body), report)
}

fn formats(selected: FormatName) -> Html {
    html! {
        select #schema-format name="format" {
            @for name in FORMATS {
                @let format = SchemaFormat::from(name);
                option value=(format.name()) selected[name == selected] { (format) }
            }
        }
    }
}
