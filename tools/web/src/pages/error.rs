//! The page for a request that has failed.

use axum::http::StatusCode;
use maud::{Html, html};

use super::ui::{self, PageHead, Sidebar, Tone, Updates};
use crate::error::HttpError;
use crate::forms::ResultFooter;

/// Shows nothing about the cluster, because the caller may not be logged in.
pub(crate) fn error_page(
    error: &HttpError,
    user: Option<&str>,
    footer: Option<&ResultFooter>,
) -> Html {
    let title = error.status.canonical_reason().unwrap_or("Error");
    let tone = if error.status.is_server_error() { Tone::Bad } else { Tone::Warn };
    let body = html! {
        div #error { (ui::notice(tone, &ui::prose(&error.message))) }
        div.buttons { a.button href="/" { "Go to the overview" } }
        @if let Some(footer) = footer { (ui::result_footer(footer)) }
    };
    let hides_cluster = error.status == StatusCode::FORBIDDEN;
    PageHead::new(None, title).render(
        &Sidebar { user, hides_cluster, ..Sidebar::default() },
        Updates::HeadOnly,
        &body,
    )
}
