//! The parts from which all pages are built: the layout, small components, charts and formats.
//!
//! Pure: values in, markup out. The classes are those of the style sheets in `assets/`. No part has
//! an inline style or script, which the content security policy forbids.

mod chart;
mod figure;
mod health;
mod icon;
mod layout;
pub(crate) mod links;
mod listing;
mod offline;
mod parts;
mod plot;
mod settings;
mod table;
mod text;

pub(crate) use chart::{chart, sparkline};
pub(crate) use figure::{Figure, stats};
pub(crate) use health::{group_state, problem, strip, topic_health, topic_marks, topic_tone};
pub(crate) use icon::{Icon, icon, logo};
pub(crate) use layout::{PageHead, Section, Sidebar, Updates, document};
pub(crate) use listing::{FilterAndOrder, Paging};
pub(crate) use offline::PageSource;
pub(crate) use parts::{
    Tone, badge, command_line, empty, link, meter, notice, result_footer, section, verdict,
};
pub(crate) use settings::{SettingRow, settings_table};
pub(crate) use table::ColumnTable;
pub(crate) use text::{Sizes, age, byte_rate, capitalised, name, number, prose, rate, size, time};
pub(crate) use thalweg_operations::values::{distance, shell_word as quote};
