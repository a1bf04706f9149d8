//! The pages `/schemas/S/settings` and `/schema-settings`: the level and the policies of a subject,
//! or of the whole registry.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::schemas::{
    self, CompatibilitySetting, JsonPolicy, SettingChanges, SubjectSettings, Switch, ValueEnum,
};

use super::rights;
use crate::error::HttpError;
use crate::extract::{Form, Path};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, ChangeNotice};
use crate::pages::ui::{PageHead, Section, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

const UNCHECKED_WARNING: &str = "With the level NONE, a new version may break the consumers.";

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/schemas/{subject}/settings", edit),
        Route::post("/schemas/{subject}/settings", change),
        Route::post("/schemas/{subject}/settings/command", command).changes_nothing(),
        Route::get("/schema-settings", edit_defaults),
        Route::post("/schema-settings", change_defaults),
        Route::post("/schema-settings/command", command_for_defaults).changes_nothing(),
    ]
}

/// The values of the options of `schema set`. An empty field keeps its setting, so that an
/// inherited setting stays inherited.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    compatibility: String,
    json_policy: String,
    normalize: String,
    check_defaults: String,
}

async fn edit(viewer: Viewer, Path(subject): Path<String>) -> Result<Response, HttpError> {
    Fields::default().page(&viewer, Some(&subject), None).await
}

async fn edit_defaults(viewer: Viewer) -> Result<Response, HttpError> {
    Fields::default().page(&viewer, None, None).await
}

async fn change(
    viewer: Viewer,
    Path(subject): Path<String>,
    Form(fields): Form<Fields>,
) -> Result<Response, HttpError> {
    fields.submit(&viewer, Some(&subject)).await
}

async fn change_defaults(
    viewer: Viewer,
    Form(fields): Form<Fields>,
) -> Result<Response, HttpError> {
    fields.submit(&viewer, None).await
}

async fn command(viewer: Viewer, Path(subject): Path<String>, Form(fields): Form<Fields>) -> Html {
    form::command_fragment(&viewer, &fields.command(Some(&subject)))
}

async fn command_for_defaults(viewer: Viewer, Form(fields): Form<Fields>) -> Html {
    form::command_fragment(&viewer, &fields.command(None))
}

impl Fields {
    async fn submit(self, viewer: &Viewer, subject: Option<&str>) -> Result<Response, HttpError> {
        let report = self.apply(viewer, subject).await;
        let shown = if report.is_ok() { Self::default() } else { self };
        shown.page(viewer, subject, Some(&report)).await
    }

    async fn apply(&self, viewer: &Viewer, subject: Option<&str>) -> ChangeNotice {
        let changes = SettingChanges {
            level: chosen("compatibility", &self.compatibility)?,
            json_policy: chosen("policy for JSON Schema", &self.json_policy)?,
            normalize: chosen("normalize", &self.normalize)?,
            check_defaults: chosen("check of defaults", &self.check_defaults)?,
            mode: None,
        };
        // The registry would take an empty name for its own settings.
        if subject == Some("") {
            return Err(HttpError::invalid("nothing was changed: the subject has no name"));
        }
        if changes == SettingChanges::default() {
            return Err(HttpError::invalid("nothing was changed: choose a new value"));
        }
        let mut changed = schemas::set(&viewer.registry(), subject, changes, false).await?;
        if changed.result.compatibility == "NONE" {
            changed.warnings.push(UNCHECKED_WARNING.to_owned());
        }
        Ok(form::reported(changed, |settings| format!("These settings apply now: {settings}.")))
    }

    fn command<'a>(&self, subject: Option<&'a str>) -> CommandLine<'a> {
        let command = match subject {
            Some(subject) => CommandLine::new("schema set", subject),
            None => CommandLine::without_name("schema set"),
        };
        command
            .option("--compatibility", &self.compatibility)
            .option("--json-policy", &self.json_policy)
            .option("--normalize", &self.normalize)
            .option("--check-defaults", &self.check_defaults)
    }

    async fn page(
        &self,
        viewer: &Viewer,
        subject: Option<&str>,
        report: Option<&ChangeNotice>,
    ) -> Result<Response, HttpError> {
        let settings = schemas::settings(&viewer.registry(), subject).await?;
        let back = subject.map_or_else(|| "/schemas".to_owned(), links::subject);
        let action = links::schema_settings(subject);
        let body = html! {
            form #settings-form .form method="post" action=(action) data-command={ (action) "/command" } {
                (form::report(report))
                @if subject.is_none() { p { "These settings apply to each subject without its own." } }
                (self.choices(&settings))
                div.buttons {
                    button #settings-submit .primary disabled[!rights::may(viewer, Operation::AlterConfigs, subject)] { "Change the settings" }
                    a #settings-back .button.quiet href=(back) { "Back" }
                }
                (self.command(subject).markup(viewer))
            }
        };
        let mut head = PageHead::new(Section::Schemas, "Settings").crumb("Schemas", "/schemas");
        if let Some(subject) = subject {
            head = head.crumb(subject, &back);
        }
        Ok(form::with_status_of(viewer.page(head, &body), report))
    }

    fn choices(&self, settings: &SubjectSettings) -> Html {
        let switch = |is_on| if is_on { "on" } else { "off" };
        html! {
            label.field {
                span { "Level of compatibility" }
                (select::<CompatibilitySetting>("compatibility", &settings.compatibility, &self.compatibility))
                small {
                    "Backward: a new version reads the records of the latest. Forward: the latest reads those of the new version. "
                    "Full: both. Transitive: with all versions. Existing versions are not checked again."
                }
            }
            label.field {
                span { "Policy for JSON Schema" }
                (select::<JsonPolicy>("json_policy", &settings.json_policy, &self.json_policy))
                small { "Lenient also allows adding an optional property to an open object." }
            }
            div.fields {
                label.field {
                    span { "Normalize schemas" }
                    (select::<Switch>("normalize", switch(settings.normalize), &self.normalize))
                }
                label.field {
                    span { "Check Avro's defaults" }
                    (select::<Switch>("check_defaults", switch(settings.check_defaults), &self.check_defaults))
                }
            }
        }
    }
}

fn names<T: ValueEnum>() -> Vec<String> {
    let values = T::value_variants().iter().filter_map(T::to_possible_value);
    values.map(|value| value.get_name().to_owned()).collect()
}

fn chosen<T: ValueEnum>(label: &str, text: &str) -> Result<Option<T>, HttpError> {
    let expected = |_| format!("expected one of {}", names::<T>().join(", "));
    form::optional(label, text, |text| T::from_str(text, true).map_err(expected))
}

fn select<T: ValueEnum>(field: &str, current: &str, selected: &str) -> Html {
    html! {
        select name=(field) {
            option value="" { "unchanged: " (current.to_lowercase()) }
            @for name in names::<T>() { option selected[name == selected] { (name) } }
        }
    }
}
