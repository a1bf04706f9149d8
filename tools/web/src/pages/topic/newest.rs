//! The tab with the newest records of a topic. A search or the live tail replaces them in the same table.

use std::time::Duration;

use maud::{Markup, html};
use thalweg_client::DescribedTopic;
use thalweg_operations::read::{self, ReadRequest};
use thalweg_operations::values;

use super::search::Search;
use super::tail::{NEWEST_COUNT, rows};
use super::update::{State, Update};
use crate::error::HttpError;
use crate::pages::ui::{self, Icon, links};
use crate::pages::viewer::Viewer;
use crate::pages::{form, record};

/// Finding the newest records reads the end of each partition. A page does not wait for that in a larger topic.
const PARTITIONS_MAX: usize = 500;

/// After this time the page is shown without its records.
const READ_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) async fn tab(viewer: &Viewer, topic: &DescribedTopic, search: &Search) -> Markup {
    let update = if search.q.is_empty() {
        newest(viewer, topic, &search.partition)
            .await
            .unwrap_or_else(|it| Update::failed(&it.message))
    } else {
        Update::without_rows(State::Newest, html! { "Press Enter to search." })
    };
    let tail = html! {
        button #tail type="button" aria-pressed="false" data-url={ (links::topic(&topic.name)) "/tail" }
            data-key="t" data-key-help="Start or pause the live tail" {
            span.when-paused { (ui::icon(Icon::Play)) } span.when-live { (ui::icon(Icon::Pause)) } "Live"
        }
    };
    html! {
        (search.form(viewer, topic, &tail))
        div #records-status role="status" data-state=(update.state.name()) { (update.status) }
        (record::table(&update.joined_rows()))
    }
}

async fn newest(
    viewer: &Viewer,
    topic: &DescribedTopic,
    partition: &str,
) -> Result<Update, HttpError> {
    let partition = form::partition(partition)?;
    if partition.is_none() && topic.partitions.len() > PARTITIONS_MAX {
        let status = html! {
            "The topic has " (values::count(topic.partitions.len(), "partition"))
            ". Choose a partition to see its newest records, or start the live tail."
        };
        return Ok(Update::without_rows(State::Newest, status));
    }
    if let Some(message) = unreadable(topic, partition) {
        return Ok(Update::failed(&message));
    }
    let request = ReadRequest { partition, ..viewer.web.read_request(&topic.name) };
    let reading = read::newest(&viewer.client, &request, NEWEST_COUNT);
    let Ok(newest) = tokio::time::timeout(READ_TIMEOUT, reading).await else {
        return Ok(Update::failed(
            "The newest records did not arrive in time. Choose a partition, or reload.",
        ));
    };
    let newest = newest?;
    let records = &newest.records;
    let status = if records.is_empty() {
        ui::empty(
            "There are no records yet",
            &html! { "Publish a record, or start the live tail and wait." },
        )
    } else {
        html! { "The newest " (values::count(records.len(), "record")) }
    };
    Ok(Update { state: State::Newest, status, rows: rows(&viewer.decoder, records).await })
}

/// Names a selected partition for which reading would wait in vain.
fn unreadable(topic: &DescribedTopic, selected: Option<i32>) -> Option<String> {
    topic.partitions.iter().find_map(|it| {
        let (number, error) = (it.partition.get(), it.error.as_ref()?);
        let is_selected = selected.is_none_or(|selected| selected == number);
        is_selected.then(|| {
            format!("Partition {number} cannot be read: {error}. Choose another partition.")
        })
    })
}
