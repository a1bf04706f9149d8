//! Records as the rows of a table.

use maud::{Markup, html};
use thalweg_client::ConsumedRecord;
use thalweg_operations::find::GroupPosition;
use thalweg_operations::{timestamp, values};
use thalweg_schemas::Decoder;

use super::content::Content;
use crate::pages::ui::{self, Icon, links};

/// The most groups that a row names.
const GROUPS_MAX: usize = 3;

/// The table for `rows`. The style sheet shows the column of groups only for the hits of a search.
pub(in crate::pages) fn table(rows: &Markup) -> Markup {
    html! {
        div.scroll { table #records {
            thead { tr {
                th.time { "Time (UTC)" } th.num.place { "Partition" } th.num.offset { "Offset" }
                th.key { "Key" } th.value { "Value" } th.num.size.wide { "Size" }
                th.groups { "Passed by" }
            } }
            tbody { (rows) }
        } }
    }
}

pub(in crate::pages) async fn row(
    decoder: &Decoder,
    record: &ConsumedRecord,
    groups: Option<&[GroupPosition]>,
) -> Markup {
    let (key, value) = (record.key.as_deref(), record.value.as_deref());
    let decoded = decoder.record(key, value).await;
    let (partition, offset) = (record.partition.get(), record.offset.get());
    let time = timestamp::print(record.timestamp);
    let (date, clock) = time.split_once('T').unwrap_or(("", &time));
    html! {
        tr data-partition=(partition) data-offset=(offset) data-timestamp=(record.timestamp.get()) {
            td.time.mono {
                a.record-link href=(links::record(record.topic.as_str(), partition, offset)) {
                    span.date { (date) " " } (clock.trim_end_matches('Z'))
                }
            }
            td.num.place { (partition) }
            td.num.offset { (offset) }
            td.key.mono { (Content::new(key, decoded.key.as_ref()).preview()) }
            td.value.mono { (Content::new(value, decoded.value.as_ref()).preview()) }
            td.num.size.dim.wide { (value.map(|it| values::size(it.len() as u64)).unwrap_or_default()) }
            td.groups { @if let Some(groups) = groups { (readers(groups)) } }
        }
    }
}

/// Names the groups that have passed the record, and counts the others.
fn readers(groups: &[GroupPosition]) -> Markup {
    let passed: Vec<_> = groups.iter().filter(|it| it.passed).collect();
    html! {
        @if groups.is_empty() {
            span.absent { "no group reads it" }
        } @else {
            span.dim { (passed.len()) " of " (groups.len()) }
            @for it in passed.iter().take(GROUPS_MAX) {
                " " span.passed { (ui::icon(Icon::Check)) (ui::name(&it.group)) }
            }
            @if passed.len() > GROUPS_MAX { " …" }
        }
    }
}
