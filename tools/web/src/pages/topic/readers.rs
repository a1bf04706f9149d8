//! The tab with the groups that read a topic.

use maud::{Html, html};
use thalweg_operations::monitor::Diagnosed;
use thalweg_operations::sorting::sort_by_key;

use crate::pages::command_line::CommandLine;
use crate::pages::group;
use crate::pages::ui::{self, Paging, Tone, links};
use crate::pages::viewer::Viewer;

/// A group with its figures in one topic.
struct Reader<'a> {
    group: &'a Diagnosed,
    partitions: usize,
    /// `None` unless it is known for each partition with a position.
    lag_records: Option<i64>,
    lag_ms: Option<i64>,
}

impl<'a> Reader<'a> {
    fn of(group: &'a Diagnosed, topic: &str) -> Option<Self> {
        let read: Vec<_> = group.partitions.iter().filter(|it| it.topic == topic).collect();
        let lags = read.iter().filter(|it| !it.lacks_position()).map(|it| it.lag_records);
        (!read.is_empty()).then(|| Self {
            group,
            partitions: read.len(),
            lag_records: lags.reduce(|sum, lag| Some(sum? + lag?)).flatten(),
            lag_ms: read.iter().filter_map(|it| it.lag_ms).max(),
        })
    }
}

pub(super) fn tab(viewer: &Viewer, topic: &str, page: Option<usize>) -> Html {
    let groups = viewer.snapshot.figures.groups.iter();
    let mut readers: Vec<_> = groups.filter_map(|group| Reader::of(group, topic)).collect();
    sort_by_key(&mut readers, |it| it.group.sort_key());
    let paging = Paging::new(page, readers.len());
    let unknown = &viewer.snapshot.groups_unknown;
    let table = ui::ColumnTable::new("groups", paging.slice(&readers))
        .column("Group", "grow", |reader| {
            ui::link(&links::group(&reader.group.group), &reader.group.group)
        })
        .column("Status", "", |reader| group::status(viewer, reader.group))
        .column("Members", "num wide", |reader| reader.group.members.len())
        .column("Partitions", "num wide", |reader| html! { (reader.partitions) })
        .column("Lag", "num", |reader| ui::number(reader.lag_records))
        .column("Behind", "num", |reader| ui::age(reader.lag_ms));
    html! {
        div #topic-groups .stack data-live {
            @if let Some(reason) = unknown.first() { (ui::notice(Tone::Warn, &ui::prose(reason))) }
            @if !readers.is_empty() {
                (table)
                (paging.links(|page| format!("?tab=groups&page={page}")))
            } @else if unknown.is_empty() {
                (ui::empty("No group reads this topic", &html! { "A group appears when its first member joins." }))
                (CommandLine::new("consume", topic).option("--group", "GROUP").flag("--follow").markup(viewer))
            }
        }
    }
}
