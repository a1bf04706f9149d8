//! Records as the rows of a table.

use maud::{Html, html};
use thalweg_client::ConsumedRecord;
use thalweg_operations::find::GroupPosition;
use thalweg_operations::read::{Columns, Encoding, RecordAddress};
use thalweg_operations::values;
use thalweg_registry_client::{DecodedRecord, Decoder};
use thalweg_units::timestamp;

use super::content::RecordField;
use crate::pages::ui::{self, Icon, links};

/// The most groups that a row names.
const GROUPS_MAX: usize = 3;

/// A longer key widens the column of keys.
const SHORT_KEY_BYTES_MAX: usize = 16;

/// Renders records with the whole value, or with chosen fields of the value.
#[derive(Debug)]
pub(in crate::pages) struct RecordTable {
    pub(in crate::pages) decoder: Decoder,
    pub(in crate::pages) columns: Columns,
}

impl RecordTable {
    /// The style sheet shows the column of groups only for the hits of a search.
    pub(in crate::pages) fn around(&self, rows: &Html, is_selectable: bool) -> Html {
        html! {
            div.scroll { table #records .selectable[is_selectable] .with-columns[!self.columns.0.is_empty()] {
                thead { tr {
                    th.select { input #select-all type="checkbox" aria-label="Select all records"; }
                    th.time { "Time (UTC)" } th.num.place { "Partition" } th.num.offset { "Offset" }
                    th.key { "Key" }
                    @if self.columns.0.is_empty() { th.value { "Value" } }
                    @for column in &self.columns.0 { th.value title=(column.heading) { (ui::name(&column.heading)) } }
                    th.num.size.wide { "Size" }
                    th.groups { "Passed by" }
                } }
                tbody { (rows) }
            } }
        }
    }

    /// The rows of records, in their order.
    pub(in crate::pages) async fn rows(&self, records: Vec<&ConsumedRecord>) -> Vec<Html> {
        let mut rows = Vec::new();
        for record in records {
            rows.push(self.row(record, None).await);
        }
        rows
    }

    pub(in crate::pages) async fn row(
        &self,
        record: &ConsumedRecord,
        groups: Option<&[GroupPosition]>,
    ) -> Html {
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        let decoded = decode(&self.decoder, record).await;
        let shown_key = decoded.key_json().map(str::as_bytes).or(key);
        let is_long_key = shown_key.is_some_and(|it| it.len() > SHORT_KEY_BYTES_MAX);
        let document = decoded.value_json().map(str::as_bytes).or(value).unwrap_or_default();
        let partition = record.partition.get();
        let offset = record.offset.get();
        let place = RecordAddress { partition, offset };
        let time = timestamp::print(record.timestamp);
        let (date, clock) = time.split_once('T').unwrap_or(("", &time));
        html! {
            tr data-partition=(partition) data-offset=(offset) data-timestamp=(record.timestamp.get()) {
                td.select {
                    input type="checkbox" form="republish" name="record" value=(place) aria-label={ "Select " (place) };
                }
                td.time.mono {
                    button.open-record type="button" aria-expanded="false" aria-label={ "Show record " (place) } {}
                    a.record-link href=(links::record(record.topic.as_str(), partition, offset)) {
                        span.date { (date) " " } (clock.trim_end_matches('Z'))
                    }
                }
                td.num.place { (partition) }
                td.num.offset { (offset) }
                td.key.mono.long[is_long_key] { (RecordField::new(key, decoded.key.as_ref()).preview()) }
                @if self.columns.0.is_empty() {
                    td.value.mono { (RecordField::new(value, decoded.value.as_ref()).preview()) }
                }
                @for column in &self.columns.0 {
                    td.value.mono data-heading=(column.heading) {
                        @if let Some(cell) = column.cell(document) { (RecordField::new(Some(cell.as_bytes()), None).preview()) }
                        @else { span.absent title="The value has no such field" { "–" } }
                    }
                }
                td.num.size.dim.wide { (value.map_or_default(|it| values::size(it.len() as u64))) }
                td.groups { @if let Some(groups) = groups { (readers(groups)) } }
            }
        }
    }
}

/// The beginnings of a record's key and value, for the rows of other tables.
#[derive(Debug)]
pub(in crate::pages) struct Preview {
    pub(in crate::pages) key: Html,
    pub(in crate::pages) value: Html,
}

impl Preview {
    pub(in crate::pages) async fn of(decoder: &Decoder, record: &ConsumedRecord) -> Self {
        let decoded = decode(decoder, record).await;
        Self {
            key: RecordField::new(record.key.as_deref(), decoded.key.as_ref()).preview(),
            value: RecordField::new(record.value.as_deref(), decoded.value.as_ref()).preview(),
        }
    }
}

async fn decode(decoder: &Decoder, record: &ConsumedRecord) -> DecodedRecord {
    Encoding::Readable.decode(decoder, record).await
}

/// Names the groups that have passed the record, and counts the others.
fn readers(groups: &[GroupPosition]) -> Html {
    let passed: Vec<_> = groups.iter().filter(|it| it.passed).collect();
    let uncertain = groups.iter().filter(|it| it.may_have_passed).count();
    html! {
        @if groups.is_empty() {
            span.absent { "no group reads it" }
        } @else {
            span.dim {
                (passed.len()) @if uncertain > 0 { " to " (passed.len() + uncertain) } " of " (groups.len())
            }
            @for it in passed.iter().take(GROUPS_MAX) {
                " " span.passed { (ui::icon(Icon::Check)) (ui::name(&it.group)) }
            }
            @if passed.len() > GROUPS_MAX { " …" }
        }
    }
}
