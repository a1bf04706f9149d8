//! The page `/topics/T/P/O`: one record, its headers, and the groups that have passed it.
//!
//! The script shows the parts with `data-in-row` below the record's row in a table.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_client::{Client, ConsumedRecord, DELIVER_AT_HEADER, Isolation};
use thalweg_operations::find::{GroupOffsets, GroupPosition};
use thalweg_operations::{Failure, FailureKind, TimeOfDelivery, read, time_of_delivery, values};
use thalweg_units::timestamp;

use super::content::RecordField;
use super::seek::Seek;
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::trash;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;
use crate::route::Route;

/// The most headers or groups on the page.
const ROWS_MAX: usize = 100;

pub(in crate::pages) fn routes() -> Vec<Route> {
    vec![Route::get("/topics/{topic}/{partition}/{offset}", page)]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    seek: Option<Seek>,
}

async fn page(
    viewer: Viewer,
    Path((topic, partition, offset)): Path<(String, i32, i64)>,
    Query(query): Query<Parameters>,
) -> Result<Response, HttpError> {
    let admin = viewer.client.admin();
    let described = match admin.describe_topic(&topic).await {
        Ok(described) => described,
        Err(error) => return trash::or_deleted(&viewer, &topic, Err(error.into())).await,
    };
    let log = described.partitions.iter().find(|log| log.partition.get() == partition);
    let log = log.filter(|it| it.error.is_none());
    if let (Some(seek), Some(log)) = (query.seek, log)
        && let Some(found) = seek.find(&viewer.client, &topic, log, offset).await?
    {
        return Ok(Redirect::to(&links::record(&topic, partition, found.get())).into_response());
    }
    let (record, isolation) = fetch(&viewer.client, &topic, partition, offset).await?;
    let groups = GroupOffsets::fetch(&admin, &topic).await;
    let has_previous = log.is_some_and(|it| it.log_start < record.offset);
    let has_next = log.is_some_and(|log| log.high_watermark.since(record.offset) > 1);
    let page = PageHead::new(Section::Topics, &format!("Partition {partition}, offset {offset}"))
        .crumb("Topics", "/topics")
        .crumb(&topic, &links::topic(&topic))
        .actions(actions(&viewer, &record, has_previous, has_next));
    Ok(viewer.page(page, &body(&viewer, &record, isolation, &groups).await))
}

/// The record, and the strictest isolation at which it can be read.
async fn fetch(
    client: &Client,
    topic: &str,
    partition: i32,
    offset: i64,
) -> Result<(ConsumedRecord, Isolation), Failure> {
    let read = |isolation| async move {
        Ok((read::record(client, topic, partition, offset, isolation).await?, isolation))
    };
    let committed: Result<_, Failure> = read(Isolation::ReadCommitted).await;
    match committed {
        Err(failure) if failure.kind() == FailureKind::NotFound => {
            read(Isolation::ReadUncommitted).await
        }
        other => other,
    }
}

fn actions(viewer: &Viewer, record: &ConsumedRecord, has_previous: bool, has_next: bool) -> Html {
    let topic = record.topic.as_str();
    let partition = record.partition.get();
    let offset = record.offset.get();
    html! {
        @if has_previous {
            a #previous .button href={ (links::record(topic, partition, offset - 1)) "?seek=previous" }
                data-key="[" data-key-help="Previous record" { "← Previous" }
        }
        @if has_next {
            a #next .button href={ (links::record(topic, partition, offset + 1)) "?seek=next" }
                data-key="]" data-key-help="Next record" { "Next →" }
        }
        @if record.value.is_some() {
            a #download .button download
                href={ "/v1/topics/" (topic) "/records/" (partition) "/" (offset) "?isolation=read_uncommitted" } {
                (ui::icon(Icon::Download)) "Download"
            }
        }
        @if viewer.may(Operation::Write, AclResource::Topic(topic)) {
            a #publish .button href={ (links::topic(topic)) "/publish?copy=" (partition) "/" (offset) }
                data-key="p" data-key-help="Edit and publish a copy" { (ui::icon(Icon::Send)) "Edit a copy" }
        }
    }
}

async fn body(
    viewer: &Viewer,
    record: &ConsumedRecord,
    isolation: Isolation,
    groups: &GroupOffsets,
) -> Html {
    let decoded = read::Encoding::Readable.decode(&viewer.decoder, record).await;
    let key = RecordField::new(record.key.as_deref(), decoded.key.as_ref());
    let value = RecordField::new(record.value.as_deref(), decoded.value.as_ref());
    let part = |title: &str, id: &str, content: RecordField<'_>| {
        let shown = html! { div.content.stack id=(id) { (content.full()) } };
        let aside = html! {
            @if let Some(schema) = content.known_schema().filter(|_| viewer.decoder.uses_cluster()) {
                a id={ (id) "-schema" } href=(links::schema(schema, record.topic.as_str())) { (content.description()) }
            } @else {
                span.dim { (content.description()) }
            }
        };
        ui::section(title, &aside, &shown)
    };
    let is_committed = isolation == Isolation::ReadCommitted;
    let command = CommandLine::new("consume", record.topic.as_str())
        .option("--partition", &record.partition.to_string())
        .option("--from", &record.offset.to_string())
        .flag("--count 1 --format json")
        .option("--isolation", if is_committed { "" } else { "read_uncommitted" });
    let time = html! { span.mono { (timestamp::print(record.timestamp)) } };
    html! {
        @if !is_committed {
            div #uncommitted data-in-row { (ui::notice(Tone::Warn, &html! {
                "Readers of committed records do not get this record: its transaction is aborted, "
                "or a transaction at or before this offset is still open."
            })) }
        }
        div.record {
            div data-in-row { (part("Key", "record-key", key)) (part("Value", "record-value", value)) }
            div {
                (ui::section("Timestamp", &html! {}, &time))
                (delivery(record))
                (ui::section("Groups", &html! {}, &readers(viewer, record, groups)))
                div.headers data-in-row { (ui::section("Headers", &html! {}, &headers(record))) }
            }
        }
        (command.markup(viewer))
    }
}

fn delivery(record: &ConsumedRecord) -> Html {
    let moment = match time_of_delivery(record.headers.last(DELIVER_AT_HEADER).flatten()) {
        TimeOfDelivery::None => return html! {},
        TimeOfDelivery::At(due) => html! {
            p #record-due { span.mono { (timestamp::print(due)) } " " span.dim { (ui::distance(due)) } }
        },
        TimeOfDelivery::Unreadable => html! {
            p #record-undelayed {
                "The header " code { (DELIVER_AT_HEADER) } " is no moment, so queues deliver this record at once."
            }
        },
    };
    ui::section("Time of delivery", &html! { "for queues" }, &moment)
}

fn headers(record: &ConsumedRecord) -> Html {
    let count = record.headers.iter().count();
    html! {
        @if count == 0 {
            p #record-headers .dim { "The record has no headers." }
        } @else {
            table #record-headers .header-list { tbody { @for header in record.headers.iter().take(ROWS_MAX) {
                tr {
                    td.mono.dim { (RecordField::new(Some(header.key), None).expandable()) }
                    td.mono { (RecordField::new(header.value, None).expandable()) }
                }
            } } }
            (omitted(count, "header"))
        }
    }
}

fn readers(viewer: &Viewer, record: &ConsumedRecord, groups: &GroupOffsets) -> Html {
    let positions = groups.positions(record.partition, record.offset);
    html! {
        div #record-groups .stack {
            @if let Some(error) = &groups.error {
                (ui::notice(Tone::Warn, &html! { "Groups may be missing: " (ui::prose(error)) }))
            }
            @if positions.as_ref().is_some_and(Vec::is_empty) {
                p.dim { "No group reads this partition." }
            } @else if let Some(positions) = &positions {
                div.scroll { table { tbody {
                    @for position in positions.iter().take(ROWS_MAX) { (reader(viewer, record, position)) }
                } } }
                (omitted(positions.len(), "group"))
                small.dim {
                    "A group has passed a record if its committed offset is higher, which a reset also causes."
                    @if positions.iter().any(|it| it.may_have_passed) {
                        " A queue also finishes single records after that offset."
                    }
                }
            }
        }
    }
}

fn reader(viewer: &Viewer, record: &ConsumedRecord, position: &GroupPosition) -> Html {
    let href = links::group(&position.group);
    let to = record.offset.to_string();
    let scope = format!("{}:{}", record.topic, record.partition);
    let reset = links::with_query(&format!("{href}/reset"), &[("to", &to), ("topic", &scope)]);
    let (tone, word) = match position {
        GroupPosition { passed: true, .. } => (Tone::Good, "passed"),
        GroupPosition { may_have_passed: true, .. } => (Tone::Unknown, "maybe"),
        _ => (Tone::Plain, "not yet"),
    };
    html! {
        tr data-group=(position.group) data-passed=(position.passed) {
            td.grow { a href=(href) { (ui::name(&position.group)) } }
            td { (ui::badge(tone, word)) }
            td.num.dim title="The committed offset" { "at " (ui::number(position.committed)) }
            td.num {
                @if viewer.may(Operation::Read, AclResource::Group(&position.group)) {
                    a.reset-here href=(reset) { "Reset to here" }
                }
            }
        }
    }
}

fn omitted(count: usize, noun: &str) -> Html {
    html! { @if count > ROWS_MAX { p.dim { "The first " (ROWS_MAX) " of " (values::count(count, noun)) "." } } }
}
