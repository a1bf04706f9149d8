//! The page `/new-schema`: checks a schema, and registers it.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::schemas::{self, CheckBasis, CompatibilityReport, FormatName, NewSchema};
use thalweg_registry_client::{Registry, SchemaFormat, Version, VersionName};

use super::rights;
use crate::error::HttpError;
use crate::extract::{Form, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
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
    async fn checked(
        &self,
        registry: &Registry,
    ) -> Result<([NewSchema; 1], CompatibilityReport), HttpError> {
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
        let verdict = schemas::check(registry, &schema).await?.remove(0);
        if verdict.compatible {
            return Ok((schema, verdict));
        }
        let message = format!("the schema is incompatible:\n{}", verdict.messages.join("\n"));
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
    Ok(page(&viewer, &fields, &html! {}))
}

async fn command(viewer: Viewer, Form(fields): Form<Fields>) -> Html {
    form::command_fragment(&viewer, &fields.command())
}

async fn check(viewer: Viewer, Form(fields): Form<Fields>) -> Response {
    match verdict(&viewer.registry(), &fields).await {
        Ok(verdict) => page(&viewer, &fields, &form::result_of("schema-form", &verdict)),
        Err(error) => refused(&viewer, &fields, &error),
    }
}

/// Calls a schema compatible only if it was compared.
async fn verdict(registry: &Registry, fields: &Fields) -> Result<Html, HttpError> {
    let (_, CompatibilityReport { subject, messages, basis, .. }) =
        fields.checked(registry).await?;
    let level = schemas::settings(registry, Some(&subject)).await?.compatibility;
    Ok(match basis {
        CheckBasis::Registered(version) => registered_already(&subject, version),
        CheckBasis::NewSubject => no_effect(&html! {
            "Nothing was compared, because there is no subject " code { (ui::name(&subject)) } " yet. "
            "Check its spelling. The schema is valid, and Register would create that subject."
        }),
        CheckBasis::Versions if level == "NONE" => no_effect(&html! {
            "Nothing was compared, because the subject has the level NONE. The schema is valid."
        }),
        CheckBasis::Versions => html! {
            div #done role="status" {
                (ui::notice(Tone::Good, &html! { "The schema is compatible. Nothing was registered yet." }))
            }
            (form::warnings(&messages))
        },
    })
}

async fn register(viewer: Viewer, Form(fields): Form<Fields>) -> Response {
    add(&viewer, &fields).await.unwrap_or_else(|error| refused(&viewer, &fields, &error))
}

/// Leads to the new version.
async fn add(viewer: &Viewer, fields: &Fields) -> Result<Response, HttpError> {
    let registry = viewer.registry();
    let (schema, _) = fields.checked(&registry).await?;
    let mut all = Vec::new();
    schemas::add(&registry, &schema, |added| all.push(added)).await?;
    let added = all.remove(0);
    if added.created {
        return Ok(Redirect::to(&links::version(&added.subject, added.version)).into_response());
    }
    let notice = registered_already(&added.subject, added.version);
    Ok(page(viewer, fields, &form::result_of("schema-form", &notice)))
}

fn registered_already(subject: &str, version: i32) -> Html {
    no_effect(&html! {
        "Nothing was registered, because "
        a href=(links::version(subject, version)) { "version " (version) }
        " has this schema already. The latest version stays the same."
    })
}

fn no_effect(reason: &Html) -> Html {
    html! { div #no-effect role="status" { (ui::notice(Tone::Warn, reason)) } }
}

fn refused(viewer: &Viewer, fields: &Fields, error: &HttpError) -> Response {
    form::with_status(page(viewer, fields, &form::error(Some(error))), Some(error))
}

fn page(viewer: &Viewer, fields: &Fields, report: &Html) -> Response {
    let body = html! {
        form #schema-form .form method="post" action="/new-schema" data-command="/new-schema/command" {
            (report)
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
                button #schema-submit .primary disabled[!rights::may_register(viewer)] { (ui::icon(Icon::Plus)) "Register" }
                button #schema-check formaction="/new-schema/check" { (ui::icon(Icon::Check)) "Only check" }
                a.button.quiet href="/schemas" { "Cancel" }
            }
            (fields.command().markup(viewer))
        }
    };
    let page = PageHead::new(Section::Schemas, "Register a schema").crumb("Schemas", "/schemas");
    viewer.page(page, &body)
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
