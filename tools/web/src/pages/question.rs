//! The question before a step that takes something away, or whose preview is outdated.
//!
//! The handler of such a step makes the preview itself, and acts only if the form carries the
//! fingerprint of the same preview. Otherwise it responds with the question, whose form sends the
//! same fields with the new fingerprint.

use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use thalweg_operations::Preview;

use super::ui::{self, PageHead, Tone};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::forms::PREVIEWED_FIELD;

const OUTDATED: &str = "Nothing was done, because the cluster has changed since your preview. Here is the new preview.";

/// The hidden field of a form whose page shows the preview already.
pub(super) fn previewed(preview: &impl Preview) -> Html {
    html! { input type="hidden" name=(PREVIEWED_FIELD) value=(preview.fingerprint().to_string()); }
}

/// Fails if the form carries another preview, or comes from a page and carries none. For a form
/// that is a confirmation already, such as one with a typed name. Its page then shows this error
/// above the new preview.
pub(super) fn check(viewer: &Viewer, preview: &impl Preview) -> Result<(), HttpError> {
    let form = viewer.form.as_ref().filter(|form| form.has_token() || form.previewed.is_some());
    if form.is_some_and(|form| form.previewed != Some(preview.fingerprint().to_string())) {
        return Err(HttpError::new(StatusCode::CONFLICT, "outdated_preview", OUTDATED));
    }
    Ok(())
}

pub(super) struct Question<'a> {
    pub(super) head: PageHead,
    /// The preview, without a form.
    pub(super) effect: Html,
    pub(super) button: &'a str,
    /// The page for those who cancel.
    pub(super) back: &'a str,
}

impl Question<'_> {
    /// The page with the question, or `None` if the user has confirmed this preview.
    pub(super) fn unless_confirmed(
        self,
        viewer: &Viewer,
        preview: &impl Preview,
    ) -> Option<Response> {
        let form = viewer.form.clone().unwrap_or_default();
        if form.previewed == Some(preview.fingerprint().to_string()) {
            return None;
        }
        let is_outdated = form.previewed.is_some();
        let outdated = html! { (OUTDATED) };
        let body = html! {
            form #question .form method="post" action=(form.action) {
                @if is_outdated { div #outdated role="alert" { (ui::notice(Tone::Warn, &outdated)) } }
                (self.effect)
                (form.hidden_fields())
                (previewed(preview))
                div.buttons {
                    button #confirm .danger { (self.button) }
                    a.button.quiet href=(self.back) { "Cancel" }
                }
            }
        };
        let mut page = viewer.page(self.head, &body);
        if is_outdated {
            *page.status_mut() = StatusCode::CONFLICT;
        }
        Some(page)
    }
}
