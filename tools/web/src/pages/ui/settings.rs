//! The table of the settings of a topic or a broker.

use maud::{Html, html};

use super::text::{name, prose};

#[derive(Debug)]
pub(crate) struct SettingRow<'a> {
    pub(crate) key: &'a str,
    pub(crate) value: String,
    pub(crate) source: &'a str,
    pub(crate) doc: &'a str,
    pub(crate) is_changed: bool,
}

pub(crate) fn settings_table<'a>(id: &str, rows: impl Iterator<Item = SettingRow<'a>>) -> Html {
    html! {
        div.scroll { table.settings id=(id) {
            thead { tr { th { "Setting" } th { "Value" } th { "From" } th.wide { "Meaning" } } }
            tbody { @for row in rows {
                tr.changed[row.is_changed] {
                    td.mono.setting-key { (name(row.key)) }
                    td.mono.setting-value { @if row.value.is_empty() { span.dim { "not set" } } @else { (name(&row.value)) } }
                    td.dim { (name(row.source)) }
                    td.meaning.dim.wide { (prose(row.doc)) }
                }
            } }
        } }
    }
}
