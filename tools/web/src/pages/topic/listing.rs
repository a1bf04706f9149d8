//! The tab with a page of a topic's records. A search or the live tail replaces them in the same
//! table.

use std::time::Duration;

use maud::{Html, html};
use thalweg_client::access::Operation;
use thalweg_client::{DescribedTopic, StartAt};
use thalweg_operations::read::{
    self, Columns, Direction, End, Gap, Positions, ReadRequest, RecordPage, Start,
};
use thalweg_operations::remote::is_tiered;
use thalweg_operations::values;

use super::republish;
use super::search::{PARTITIONS_MAX, SearchForm};
use super::tail::NEWEST_COUNT;
use super::update::{TableMode, Update, left_out};
use crate::error::HttpError;
use crate::pages::ui::{self, Icon, Tone, links};
use crate::pages::viewer::Viewer;
use crate::pages::{form, record};
use crate::rights::AclResource;

/// After this time the page is shown without its records.
const READ_TIMEOUT: Duration = Duration::from_secs(8);

/// `cursor` continues the listing of the search form's range.
pub(super) async fn tab(
    viewer: &Viewer,
    topic: &DescribedTopic,
    search: &SearchForm,
    cursor: &str,
) -> Html {
    if !viewer.may_read(&topic.name) {
        let refusal = html! { "Your user has no right to read the records of this topic." };
        return html! { div #records-status { (ui::notice(Tone::Plain, &refusal)) } };
    }
    // Listing reports an invalid range.
    let pinned = search.with_pinned_times().unwrap_or_else(|_| search.clone());
    let columns = form::columns(&search.columns);
    let decoder = viewer.decoder.clone();
    let table = record::RecordTable {
        decoder,
        columns: columns.as_ref().map_or_else(|_| Columns::default(), Clone::clone),
    };
    let update = match columns {
        Err(error) => Update::failed(&error.message),
        Ok(_) if search.q.is_empty() => {
            let listed = list(viewer, topic, &pinned, cursor, &table).await;
            listed.unwrap_or_else(|error| Update::failed(&error.message))
        }
        Ok(_) => Update::without_rows(TableMode::Newest, html! { "Press Enter to search." }),
    };
    let tail = html! {
        button #tail type="button" aria-pressed="false" data-url={ (links::topic(&topic.name)) "/tail" }
            data-key="t" data-key-help="Start or pause the live tail" {
            span.when-paused { (ui::icon(Icon::Play)) } span.when-live { (ui::icon(Icon::Pause)) } "Live"
        }
    };
    let may_publish = viewer.may(Operation::Write, AclResource::AnyTopic);
    html! {
        (search.form(topic, &tail, &pinned.command(&topic.name).markup(viewer)))
        div #records-status role="status" data-state=(update.state.name()) { (update.status) }
        (table.around(&update.joined_rows(), may_publish))
        @if may_publish { (republish::bar(&topic.name, topic.id)) }
    }
}

async fn list(
    viewer: &Viewer,
    topic: &DescribedTopic,
    search: &SearchForm,
    cursor: &str,
    table: &record::RecordTable,
) -> Result<Update, HttpError> {
    let partition = form::partition(&search.partition)?;
    let (from, until) = search.range()?;
    let cursor: Option<Positions> = form::optional("cursor", cursor, str::parse)?;
    if partition.is_none() && topic.partitions.len() > PARTITIONS_MAX {
        let status = html! {
            "The topic has " (values::count(topic.partitions.len(), "partition"))
            ". Choose a partition to list its records, or start the live tail."
        };
        return Ok(Update::without_rows(TableMode::Newest, status));
    }
    if let Some(message) = unreadable(topic, partition) {
        return Ok(Update::failed(&message));
    }
    let request = ReadRequest {
        partition,
        start: Start::At(from.unwrap_or(StartAt::Earliest)),
        end: until.map_or(End::Now, End::Before),
        ..viewer.web.read_request(&topic.name)
    };
    if cursor.is_none() {
        request.check_against(&topic.partitions)?;
    }
    let direction = if from.is_some() { Direction::Newer } else { Direction::Older };
    let reading = read::page(&viewer.client, &request, direction, cursor.as_ref(), NEWEST_COUNT);
    let Ok(page) = tokio::time::timeout(READ_TIMEOUT, reading).await else {
        let advice = match viewer.snapshot.problem_of(&topic.name) {
            Some((_, problem)) => format!("The likely cause: {}.", problem.message),
            None if is_tiered(topic) => {
                "Older records come from the store: `thalweg remote status` shows whether it works."
                    .to_owned()
            }
            None => "Choose a partition, or reload.".to_owned(),
        };
        return Ok(Update::failed(&format!("The records did not arrive in time. {advice}")));
    };
    let page = page?;
    let is_newest = from.is_none() && until.is_none() && cursor.is_none();
    let status = html! {
        (heading(&page, direction, is_newest))
        (paging_links(&topic.name, search, &page, direction, is_newest))
        @if !page.records.is_empty() { (search.downloads(&topic.name)) }
        (left_out(&Gap::describe_all(&topic.name, &page.gaps)))
    };
    let mut records: Vec<_> = page.records.iter().collect();
    if direction == Direction::Older {
        records.reverse();
    }
    Ok(Update::new(TableMode::Newest, status, table.rows(records).await))
}

fn heading(page: &RecordPage, direction: Direction, is_newest: bool) -> Html {
    let records = values::count(page.records.len(), "record");
    html! {
        @if page.records.is_empty() && page.is_cut {
            "The next record is too large for this page. Read it with " code { "thalweg consume" } "."
        } @else if page.records.is_empty() && is_newest && page.gaps.is_empty() {
            (ui::empty("There are no records yet", &html! { "Publish a record, or start the live tail and wait." }))
        } @else if page.records.is_empty() {
            "No record of this range can be listed."
        } @else if is_newest {
            "The newest " (records)
        } @else {
            (records) @if direction == Direction::Newer { ", oldest first" } @else { ", newest first" }
        }
    }
}

/// The links to the next page, and back to the newest records.
fn paging_links(
    topic: &str,
    search: &SearchForm,
    page: &RecordPage,
    direction: Direction,
    is_newest: bool,
) -> Html {
    let href = links::topic(topic);
    let view = [("partition", search.partition.as_str()), ("columns", &search.columns)];
    let next = page.next.as_ref().filter(|_| !page.records.is_empty()).map(|cursor| {
        let range = [("from", search.from.as_str()), ("until", &search.until)];
        let link = links::with_query(&href, &[range, view].concat());
        // A cursor needs no escapes, which would make the link too long for a proxy.
        format!("{link}{}cursor={cursor}", if link.contains('?') { '&' } else { '?' })
    });
    html! {
        @if !is_newest { a #records-newest .button.quiet href=(links::with_query(&href, &view)) { "Newest" } }
        @if let Some(next) = next {
            a #records-next .button href=(next) data-key="]" data-key-help="Next page of records" {
                @if direction == Direction::Newer { "Later →" } @else { "Older →" }
            }
        }
    }
}

/// Names a selected partition for which reading would wait in vain.
fn unreadable(topic: &DescribedTopic, selected: Option<i32>) -> Option<String> {
    topic.partitions.iter().find_map(|described| {
        let number = described.partition.get();
        let error = described.error.as_ref()?;
        let is_selected = selected.is_none_or(|selected| selected == number);
        is_selected.then(|| {
            format!("Partition {number} cannot be read: {error}. Choose another partition.")
        })
    })
}
