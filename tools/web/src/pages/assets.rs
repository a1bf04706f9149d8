//! Serves the style sheet, the scripts and the icon, which are part of the program.
//!
//! Their URLs contain a hash of all contents, so a browser may keep them for ever and still gets
//! new ones after an upgrade.

use std::sync::LazyLock;

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use sha2::{Digest, Sha256};

use crate::error::HttpError;
use crate::extract::Path;
use crate::route::Route;

const STYLE: &str = concat!(
    include_str!("assets/base.css"),
    include_str!("assets/layout.css"),
    include_str!("assets/parts.css"),
    include_str!("assets/forms.css"),
    include_str!("assets/charts.css"),
    include_str!("assets/records.css"),
);

const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Name, media type and content.
const ASSETS: &[(&str, &str, &str)] = &[
    ("console.css", "text/css; charset=utf-8", STYLE),
    ("icon.svg", "image/svg+xml", include_str!("assets/icon.svg")),
    ("charts.js", SCRIPT, include_str!("assets/charts.js")),
    ("clicks.js", SCRIPT, include_str!("assets/clicks.js")),
    ("console.js", SCRIPT, include_str!("assets/console.js")),
    ("controls.js", SCRIPT, include_str!("assets/controls.js")),
    ("details.js", SCRIPT, include_str!("assets/details.js")),
    ("forms.js", SCRIPT, include_str!("assets/forms.js")),
    ("jump.js", SCRIPT, include_str!("assets/jump.js")),
    ("keys.js", SCRIPT, include_str!("assets/keys.js")),
    ("live.js", SCRIPT, include_str!("assets/live.js")),
    ("previews.js", SCRIPT, include_str!("assets/previews.js")),
    ("records.js", SCRIPT, include_str!("assets/records.js")),
    ("theme.js", SCRIPT, include_str!("assets/theme.js")),
];

static VERSION: LazyLock<String> = LazyLock::new(|| {
    let hash = ASSETS.iter().fold(Sha256::new(), |hash, it| hash.chain_update(it.2)).finalize();
    let prefix = hash.iter().take(6).fold(0_u64, |number, byte| (number << 8) | u64::from(*byte));
    format!("{prefix:012x}")
});

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/assets/{version}/{name}", asset)]
}

pub(super) fn href(name: &str) -> String {
    format!("/assets/{}/{name}", *VERSION)
}

async fn asset(Path((version, name)): Path<(String, String)>) -> Result<Response, HttpError> {
    let found = ASSETS.iter().find(|it| it.0 == name);
    let (_, media_type, content) =
        found.ok_or_else(|| HttpError::not_found(format!("the console has no file {name:?}")))?;
    // During an upgrade, a load balancer may ask this broker for the files of another release.
    let caching = if version == *VERSION { "max-age=31536000, immutable" } else { "no-store" };
    Ok(([(CONTENT_TYPE, *media_type), (CACHE_CONTROL, caching)], *content).into_response())
}
