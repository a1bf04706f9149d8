//! The page `/schemas/S`: one version of a subject, and its difference from the version before.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::schemas::{self, Change, ShownVersion};
use thalweg_registry_client::{Version, VersionName};

use super::rights;
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

/// The number of unchanged lines on each side of a change.
const CONTEXT_LINES: usize = 3;

/// The number of versions that are linked on each side of the shown version.
const NEIGHBOURS_MAX: usize = 15;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/schemas/{subject}", page)]
}

#[derive(Deserialize)]
struct Parameters {
    version: Option<i32>,
}

async fn page(
    viewer: Viewer,
    Path(subject): Path<String>,
    Query(query): Query<Parameters>,
) -> Result<Response, HttpError> {
    let registry = viewer.registry();
    let name = VersionName::new(&subject, query.version);
    let shown = schemas::show(&registry, &name).await?;
    if viewer.is_refresh {
        // Only the head is live.
        return Ok(viewer.page(head(&viewer, &shown), &html! {}));
    }
    let text = schemas::readable(shown.format, &shown.schema);
    let earlier: Option<Version> = match shown.versions.iter().rfind(|it| **it < shown.version) {
        Some(number) => registry.find(&VersionName::new(&subject, *number).path()).await?,
        None => None,
    };
    let lines = html! {
        pre #schema .code { code {
            @for (index, line) in text.lines().enumerate() { @if index > 0 { "\n" } (ui::name(line)) }
        } }
    };
    let about = html! { span.dim { (shown.format) ", id " (shown.id) } };
    let body = html! {
        (versions(&shown))
        @if shown.deleted_versions.contains(&shown.version) {
            (ui::notice(Tone::Warn, &html! { "This version is soft-deleted. Records that use it can still be decoded." }))
        }
        @if let Some(earlier) = &earlier {
            @let before = schemas::readable(earlier.document.format(), &earlier.document.schema);
            (ui::section(&format!("Changes from version {}", earlier.version), &html! {}, &difference(&before, &text)))
        }
        (ui::section(&format!("Version {}", shown.version), &about, &lines))
        @if !shown.references.is_empty() { (ui::section("References", &html! {}, &references(&shown))) }
        (CommandLine::new("schema show", &name.to_string()).markup(&viewer))
        @if rights::may(&viewer, Operation::Delete, Some(&shown.subject)) { (deletions(&shown)) }
    };
    Ok(viewer.page(head(&viewer, &shown), &body))
}

fn head(viewer: &Viewer, shown: &ShownVersion) -> PageHead {
    let ShownVersion { subject, settings, .. } = shown;
    let topic = subject.strip_suffix("-value").or_else(|| subject.strip_suffix("-key"));
    let summary = html! {
        span.dim {
            (settings.in_words().join(" · "))
            @if let Some(topic) = topic.filter(|topic| viewer.snapshot.figures.topic(topic).is_some()) {
                " · topic " a #subject-topic href=(links::topic(topic)) { (ui::name(topic)) }
            }
        }
    };
    let actions = html! {
        @if rights::may(viewer, Operation::AlterConfigs, Some(subject)) {
            a #schema-settings .button href=(links::schema_settings(Some(subject))) { "Settings" }
        }
        @if rights::may(viewer, Operation::Write, Some(subject)) {
            a #new-version .button href=(links::with_query("/new-schema", &[("subject", subject)]))
                data-key="n" data-key-help="Register a new version" { (ui::icon(Icon::Plus)) "New version" }
        }
    };
    PageHead::new(Section::Schemas, subject)
        .crumb("Schemas", "/schemas")
        .summary(summary)
        .actions(actions)
}

fn deletions(shown: &ShownVersion) -> Html {
    let ShownVersion { subject, version, .. } = shown;
    html! {
        div.buttons {
            a #delete-version .button href=(links::schema_deletion(subject, Some(*version))) {
                (ui::icon(Icon::Trash)) "Delete version " (version)
                @if shown.deleted_versions.contains(version) { " permanently" }
            }
            a #delete-subject .button.quiet href=(links::schema_deletion(subject, None)) { "Delete the subject" }
        }
    }
}

fn versions(shown: &ShownVersion) -> Html {
    let mut all = [shown.versions.as_slice(), &shown.deleted_versions].concat();
    all.sort_unstable();
    let position = all.partition_point(|it| *it < shown.version);
    let near = all.iter().enumerate().filter(|(index, _)| {
        index.abs_diff(position) <= NEIGHBOURS_MAX || *index == 0 || index + 1 == all.len()
    });
    html! {
        nav #versions aria-label="Versions" {
            @for (_, version) in near {
                @let is_shown = *version == shown.version;
                a.button.primary[is_shown] href=(links::version(&shown.subject, *version))
                    aria-current=[is_shown.then_some("page")] {
                    "v" (version)
                    @if shown.deleted_versions.contains(version) { " (deleted)" }
                }
            }
        }
    }
}

fn references(shown: &ShownVersion) -> Html {
    html! {
        div.scroll { table #references { tbody { @for it in &shown.references {
            @let target = it.target().seen_from(&shown.subject);
            tr {
                td.mono { (ui::name(&it.name)) }
                td.grow { a href=(links::version(&target.subject, it.version)) { (ui::name(&target.to_string())) } }
            }
        } } } }
    }
}

fn difference(before: &str, after: &str) -> Html {
    let lines = schemas::difference(before, after);
    let is_near_change = |index: usize| {
        let near = index.saturating_sub(CONTEXT_LINES)..lines.len().min(index + CONTEXT_LINES + 1);
        lines[near].iter().any(|(change, _)| *change != Change::Equal)
    };
    html! {
        @if before == after {
            p #difference .dim { "The text is the same. The references, metadata or rules differ." }
        } @else {
            pre #difference .code.difference { code {
                @for (index, (change, line)) in lines.iter().enumerate() {
                    @match change {
                        Change::Insert => { ins { "+ " (ui::name(line)) } }
                        Change::Delete => { del { "- " (ui::name(line)) } }
                        Change::Equal => {
                            @if is_near_change(index) {
                                span { "  " (ui::name(line)) }
                            } @else if index == 0 || is_near_change(index - 1) {
                                span.dim { "  …" }
                            }
                        }
                    }
                }
            } }
        }
    }
}
