//! The page `/topics/T`, which shows one of its tabs.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::ErrorCode;
use thalweg_operations::schemas;

use super::frame::{Tab, frame};
use super::search::SearchForm;
use super::{
    create, listing, mirror, partitions, publish, readers, republish, search, settings, tail,
    validation,
};
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::pages::ui::{self, links};
use crate::pages::viewer::Viewer;
use crate::pages::{clients, trash};
use crate::route::Route;

pub(in crate::pages) fn routes() -> Vec<Route> {
    let own = vec![Route::get("/topics/{topic}", page)];
    [
        own,
        search::routes(),
        tail::routes(),
        publish::routes(),
        republish::routes(),
        partitions::routes(),
        settings::routes(),
        create::routes(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Parameters {
    tab: Tab,
    page: Option<usize>,
    // The fields of the search form. They only fill it in, because a GET never searches.
    q: String,
    by: search::By,
    from: String,
    until: String,
    partition: String,
    columns: String,
    /// The position of a page of records.
    cursor: String,
}

async fn page(
    viewer: Viewer,
    Path(name): Path<String>,
    Query(query): Query<Parameters>,
) -> Result<Response, HttpError> {
    trash::or_deleted(&viewer, &name, current_tab(&viewer, &name, query).await).await
}

async fn current_tab(
    viewer: &Viewer,
    name: &str,
    query: Parameters,
) -> Result<Response, HttpError> {
    let Parameters { tab, page, q, by, from, until, partition, columns, cursor } = query;
    let admin = viewer.client.admin();
    if viewer.is_refresh && matches!(tab, Tab::Records | Tab::Settings) {
        // Only the head of these tabs and the state of a mirror are live.
        let mirror = match admin.describe_topic_metadata(name).await {
            Ok(topic) => mirror::notice(viewer, &topic).await,
            Err(error) if error.code() == Some(ErrorCode::UnknownTopic) => return Err(error.into()),
            Err(_) => html! {},
        };
        return Ok(frame(viewer, name, tab, &mirror));
    }
    let topic = admin.describe_topic(name).await?;
    let body = match tab {
        Tab::Records => {
            let search =
                SearchForm { q, by, from, until, partition, columns, ..SearchForm::default() };
            let records = listing::tab(viewer, &topic, &search, &cursor).await;
            html! { (subjects(viewer, name).await) (validation::summary(&topic)) (records) }
        }
        Tab::Partitions => partitions::tab(viewer, &topic, page).await,
        Tab::Groups => readers::tab(viewer, name, page),
        Tab::Clients => clients::tab(viewer, name, page).await?,
        Tab::Settings => settings::tab(viewer, &topic).await,
    };
    let mirror = mirror::notice(viewer, &topic).await;
    Ok(frame(viewer, name, tab, &html! { (mirror) (body) }))
}

async fn subjects(viewer: &Viewer, topic: &str) -> Html {
    let subjects = schemas::subjects_of_topic(&viewer.registry(), topic).await;
    html! {
        @if !subjects.is_empty() {
            p #topic-schemas .dim {
                "Schemas: "
                @for (index, subject) in subjects.iter().enumerate() {
                    @if index > 0 { ", " }
                    a href=(links::subject(subject)) { (ui::name(subject)) }
                }
            }
        }
    }
}
