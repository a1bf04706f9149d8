//! The page `/disks`: the topics on each disk, by size or by growth.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::broker_state::Fullness;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::cluster::{self, DiskOrder, DiskPart, DiskPartKind, ShownDisk};
use thalweg_operations::values::{self, grouped};

use super::command_line::CommandLine;
use super::ui::{self, PageHead, Section, Tone, links};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::Query;
use crate::route::Route;

/// The share of a disk from which its bar warns.
const WARNING_PERCENT: u8 = 90;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/disks", page)]
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default)]
struct Parameters {
    broker: Option<i32>,
    sort: DiskOrder,
    all: bool,
}

impl Parameters {
    fn broker_text(self) -> String {
        self.broker.map_or_default(|id| id.to_string())
    }

    /// Empty for the default.
    fn sort_text(self) -> &'static str {
        if self.sort == DiskOrder::Growth { "growth" } else { "" }
    }

    fn href(self) -> String {
        let all = if self.all { "true" } else { "" };
        let broker = self.broker_text();
        links::with_query(
            "/disks",
            &[("broker", &broker), ("sort", self.sort_text()), ("all", all)],
        )
    }

    fn command_line(self) -> CommandLine<'static> {
        let mut command =
            CommandLine::without_name("cluster disks").option("--sort", self.sort_text());
        if self.broker.is_some() {
            command = command.argument(&self.broker_text());
        }
        if self.all { command.flag("--all") } else { command }
    }
}

/// The address of the page for one broker.
pub(super) fn href(broker: i32) -> String {
    Parameters { broker: Some(broker), ..Parameters::default() }.href()
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let title =
        query.broker.map_or_else(|| "Disks".to_owned(), |id| format!("Disks of broker {id}"));
    let mut head = PageHead::new(Section::Brokers, &title).crumb("Brokers", "/brokers");
    for (label, sort) in [("By size", DiskOrder::Size), ("By growth", DiskOrder::Growth)] {
        head = head.tab(label, &Parameters { sort, ..query }.href(), sort == query.sort);
    }
    let list = cluster::disks(&viewer.client.admin(), query.broker, query.sort).await?;
    let head = head.summary(html! { span.dim { "as of " (ui::time(wall_clock())) } });
    let has_moves = viewer.snapshot.figures.moves.as_ref().is_some_and(|it| !it.moves.is_empty());
    let body = html! {
        div #disks .stack data-live {
            @if has_moves {
                (ui::notice(Tone::Plain, &html! {
                    a href="/moves" { "Moves" } " are copying replicas. The copies count in the sizes, but not in the growth."
                }))
            }
            @for warning in &list.warnings {
                (ui::notice(Tone::Unknown, &ui::prose(&ui::capitalised(warning))))
            }
            @for disk in &list.disks { (section(disk, query)) }
            p.dim {
                "Sizes include preallocated blocks, and an estimate for each replica's folder. "
                "Other files are indexes, metadata, stray folders, and those of other programs. "
                "The last two columns show the growth, which brokers measure every 20 seconds. It leaves out "
                "replicas that move or catch up, and begins at zero when the broker restarts."
            }
        }
        (query.command_line().markup(&viewer))
    };
    Ok(viewer.page(head, &body))
}

/// The free space of a disk with its bar, for a cell of a table.
pub(super) fn free_space(fullness: Fullness, free_bytes: u64) -> Html {
    let tone = tone(fullness);
    html! {
        @if tone == Tone::Warn { (ui::badge(tone, "nearly full")) " " }
        (values::size(free_bytes)) " free "
        (ui::meter(fullness.used_percent.into(), 100, tone))
    }
}

const fn tone(fullness: Fullness) -> Tone {
    match fullness {
        Fullness { is_full: true, .. } => Tone::Bad,
        Fullness { used_percent: WARNING_PERCENT.., .. } => Tone::Warn,
        _ => Tone::Plain,
    }
}

fn section(disk: &ShownDisk, query: Parameters) -> Html {
    let state = match tone(disk.fullness()) {
        Tone::Bad => Some(ui::badge(Tone::Bad, "full")),
        _ if disk.state != "online" => Some(ui::badge(Tone::Bad, &disk.state)),
        _ if disk.draining => Some(ui::badge(Tone::Warn, "draining")),
        Tone::Warn => Some(ui::badge(Tone::Warn, "nearly full")),
        _ => None,
    };
    let rows = disk.rows(query.all);
    let with_all = Parameters { broker: Some(disk.broker), all: true, ..query };
    html! {
        section {
            header {
                h2 { (ui::name(&disk.path)) " on " a href=(links::broker(disk.broker)) { "broker " (disk.broker) } }
                div.aside { @if let Some(state) = state { (state) " · " } (disk.describe_space()) }
            }
            @if !rows.is_empty() {
                div.scroll { table {
                    thead { tr {
                        th.grow { "Topic" } th.num { "Size" } th.num.wide { "Share" } th.num.wide { "Replicas" }
                        th.num { "Last 2\u{a0}min" } th.num { "Last 30\u{a0}min" }
                    } }
                    tbody { @for part in &rows { (row(part, disk.total_bytes, with_all)) } }
                } }
            }
        }
    }
}

fn row(part: &DiskPart, total_bytes: u64, with_all: Parameters) -> Html {
    let unknown = || ui::number(None);
    let [short, long] = part.describe_growth().unwrap_or_else(|| [unknown(), unknown()]);
    let label = part.label();
    html! {
        tr {
            td.grow {
                @match (&part.topic, part.kind) {
                    (Some(topic), DiskPartKind::Trash) => { a href="/trash" { (ui::name(topic)) } }
                    (Some(topic), _) => { a href=(links::topic(topic)) { (ui::name(topic)) } }
                    (None, DiskPartKind::Topic | DiskPartKind::Internal | DiskPartKind::Trash) => {
                        a href=(with_all.href()) { (label) }
                    }
                    (None, _) => { span.dim { (ui::capitalised(&label)) } }
                }
                @if let Some(remark) = part.remark() { " " span.tag { (remark) } }
            }
            td.num { (values::size(part.disk_bytes)) }
            td.num.wide { (part.describe_share(total_bytes)) (ui::meter(part.disk_bytes, total_bytes, Tone::Plain)) }
            td.num.wide { @if part.replicas > 0 { (grouped(part.replicas)) } @else { (unknown()) } }
            td.num { (short) }
            td.num { (long) }
        }
    }
}
