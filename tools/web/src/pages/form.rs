//! Parts that all forms share: reading fields, showing a refusal, and confirming a deletion.
//!
//! Forms take their fields as text, so that a refused form comes back as it was typed.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::Wording;
use thalweg_operations::read::{ColumnChoice, Columns};
use thalweg_operations::{Warned, topics, values};

use super::command_line::CommandLine;
use super::ui::{self, Icon, Tone};
use super::viewer::Viewer;
use crate::error::HttpError;

/// Parses a field that may be left empty.
pub(super) fn optional<T, E: Into<Wording>>(
    label: &str,
    text: &str,
    parse: impl FnOnce(&str) -> Result<T, E>,
) -> Result<Option<T>, HttpError> {
    let text = text.trim();
    (!text.is_empty()).then(|| required(label, text, parse)).transpose()
}

/// Parses a field, and names the field in the error.
pub(super) fn required<T, E: Into<Wording>>(
    label: &str,
    text: &str,
    parse: impl FnOnce(&str) -> Result<T, E>,
) -> Result<T, HttpError> {
    parse(text)
        .map_err(|problem| HttpError::invalid(problem.into().after(&format!("{label} {text:?}: "))))
}

pub(super) fn partition(text: &str) -> Result<Option<i32>, HttpError> {
    optional("partition", text, |text| match text.parse() {
        Ok(number @ 0..) => Ok(number),
        _ => Err("expected the number of a partition, such as 0"),
    })
}

/// `all` concerns only downloads: the table then shows the whole values.
pub(super) fn columns(text: &str) -> Result<Columns, HttpError> {
    Ok(match required("columns", text, str::parse)? {
        ColumnChoice::Named(columns) => columns,
        ColumnChoice::All => Columns::default(),
    })
}

/// Parses the value of a topic's setting. A duration or a size needs its unit.
pub(super) fn setting_value(key: &str, text: &str) -> Result<String, HttpError> {
    required(key, text, |text| topics::typed_value(key, text))
}

/// The lines of a text area that are not blank.
pub(super) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter(|line| !line.trim().is_empty())
}

/// The content of a `<textarea>`. Browsers drop one line break at its start.
pub(super) fn area_text(text: &str) -> String {
    format!("\n{text}")
}

/// The reason why a form was refused, if it was.
pub(super) fn error(error: Option<&HttpError>) -> Html {
    html! {
        @if let Some(error) = error {
            div #form-error role="alert" { (ui::notice(Tone::Bad, &ui::prose(&error.message))) }
        }
    }
}

/// The result of the form with this id, for the values that the page has in its fields. The script
/// withdraws it, with its buttons, while a field has another value.
pub(super) fn result_of(form: &str, result: &Html) -> Html {
    html! { fieldset.stack data-preview-of=(form) { (result) } }
}

/// The section with such a result, which the user is about to confirm.
pub(super) fn preview(form: &str, preview: &Html) -> Html {
    let outdated = html! { "The fields have changed. Choose " b { "Preview" } " again." };
    let body = html! {
        (result_of(form, preview))
        div.outdated role="status" hidden { (ui::notice(Tone::Plain, &outdated)) }
    };
    ui::section("Preview", &html! {}, &body)
}

/// Stands in for a form or a button that the viewer may not use.
pub(super) fn not_offered(viewer: &Viewer) -> Html {
    let text = if viewer.may_change {
        "Your user has no right to make this change."
    } else {
        "This console changes nothing. Use the command."
    };
    ui::notice(Tone::Plain, &html! { (text) })
}

/// Gives the page of a refused form the status of the refusal.
pub(super) fn with_status(mut page: Response, error: Option<&HttpError>) -> Response {
    if let Some(error) = error {
        *page.status_mut() = error.status;
    }
    page
}

/// Warnings and notes of an operation that has succeeded.
pub(super) fn warnings(warnings: &[String]) -> Html {
    html! { @for warning in warnings { (ui::notice(Tone::Warn, &ui::prose(warning))) } }
}

/// The sentence about a change that was made, or the reason why the change was refused.
pub(super) type ChangeNotice = Result<Warned<String>, HttpError>;

/// Replaces the result of an operation by a sentence about it.
pub(super) fn reported<T>(
    changed: Warned<T>,
    sentence: impl FnOnce(T) -> String,
) -> Warned<String> {
    Warned { result: sentence(changed.result), warnings: changed.warnings }
}

pub(super) fn report(report: Option<&ChangeNotice>) -> Html {
    html! {
        @match report {
            Some(Ok(done)) => {
                div #done role="status" { (ui::notice(Tone::Good, &ui::prose(&done.result))) }
                (warnings(&done.warnings))
            }
            Some(Err(refusal)) => { (error(Some(refusal))) }
            None => {}
        }
    }
}

/// Like [`with_status`], for a page that shows a report.
pub(super) fn with_status_of(page: Response, report: Option<&ChangeNotice>) -> Response {
    with_status(page, report.and_then(|report| report.as_ref().err()))
}

/// The response to the script's request for the command of a form.
pub(super) fn command_fragment(viewer: &Viewer, command: &CommandLine<'_>) -> Html {
    command.markup(viewer)
}

/// The field of a form that deletes something.
#[derive(Debug, Deserialize)]
pub(super) struct DeletionConfirmation {
    #[serde(default)]
    confirm: String,
}

impl DeletionConfirmation {
    /// For a form that has other fields, too.
    pub(super) fn typed(confirm: &str) -> Self {
        Self { confirm: confirm.to_owned() }
    }

    pub(super) fn check(&self, noun: &str, name: &str) -> Result<(), HttpError> {
        let name = typed_name(name);
        if self.confirm == name {
            return Ok(());
        }
        Err(HttpError::invalid(format!("nothing was deleted: type the name of the {noun}, {name}")))
    }

    /// The form, with a sentence about the consequences.
    pub(super) fn form(action: &str, noun: &str, name: &str, effect: &Html) -> Html {
        Self::form_with_button(action, &format!("Delete the {noun}"), name, effect)
    }

    /// `effect` may contain hidden fields.
    pub(super) fn form_with_button(action: &str, button: &str, name: &str, effect: &Html) -> Html {
        let name = typed_name(name);
        html! {
            form #delete-form .form method="post" action=(action) {
                (effect)
                label.field {
                    span { "Type " code { (ui::name(&name)) } " to confirm" }
                    input #delete-confirm name="confirm" data-confirm=(name) autocomplete="off";
                }
                div.buttons {
                    button #delete-submit .danger { (ui::icon(Icon::Trash)) (button) }
                }
            }
        }
    }
}

/// Control characters cannot be typed, so their escapes stand for them.
fn typed_name(name: &str) -> String {
    values::printable(name)
}
