//! The page for a request that has failed.

use maud::{DOCTYPE, Markup, html};

use crate::error::HttpError;

pub(crate) fn error_page(error: &HttpError) -> Markup {
    html! {
        (DOCTYPE)
        title { "Thalweg" }
        p #error { (error.message) }
    }
}
