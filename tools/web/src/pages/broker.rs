//! The pages `/brokers` and `/brokers/N`: all brokers, and the disks and the settings of each.

use axum::response::Response;
use maud::{Html, html};
use thalweg_operations::broker_state::Fullness;
use thalweg_operations::cluster::{self, BrokerDescription, BrokerStatus, ShownSetting};
use thalweg_operations::monitor::MonitoredBroker;
use thalweg_operations::values::{self, grouped};

use super::command_line::CommandLine;
use super::disks;
use super::snapshot::Snapshot;
use super::ui::{self, Figure, Icon, PageHead, Section, SettingRow, Tone, links};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::Path;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/brokers", list), Route::get("/brokers/{broker}", page)]
}

async fn list(viewer: Viewer) -> Response {
    let snapshot = &viewer.snapshot;
    let count = snapshot.brokers().count();
    let problems = snapshot.problems().filter(|(_, problem)| problem.broker.is_some());
    let body = html! {
        div #list .stack data-live {
            @if let Some(reason) = snapshot.silence.as_ref().or(snapshot.refusal.as_ref()) {
                (ui::notice(Tone::Unknown, &ui::prose(reason)))
            } @else {
                @for (tone, problem) in problems { (ui::problem(tone, problem)) }
            }
            @if count > 0 { (table(&viewer)) }
        }
        (CommandLine::without_name("cluster status").markup(&viewer))
    };
    let summary = html! { @if count > 0 { span.dim { (values::count(count, "broker")) } } };
    let actions = html! {
        a #show-disks .button href="/disks" { (ui::icon(Icon::Brokers)) "Disks" }
        a #show-moves .button href="/moves" { (ui::icon(Icon::Moves)) "Moves" }
    };
    viewer.page(PageHead::new(Section::Brokers, "Brokers").summary(summary).actions(actions), &body)
}

/// The state of a broker as a badge.
pub(super) fn state(snapshot: &Snapshot, it: &MonitoredBroker) -> Html {
    let (tone, state) = match it.health.health {
        _ if snapshot.silence.is_some() => (Tone::Unknown, "unknown"),
        "sick" if it.health.has_full_disk => (Tone::Bad, "disk full"),
        "online" if it.trouble.is_some() => (Tone::Warn, "disk problem"),
        "online" => (Tone::Good, "online"),
        "silent" => (Tone::Unknown, it.state.as_str()),
        "down" | "sick" => (Tone::Bad, it.state.as_str()),
        _ => (Tone::Warn, it.state.as_str()),
    };
    ui::badge(tone, state)
}

async fn page(viewer: Viewer, Path(id): Path<i32>) -> Result<Response, HttpError> {
    let head =
        PageHead::new(Section::Brokers, &format!("Broker {id}")).crumb("Brokers", "/brokers");
    let head = head.summary(summary(&viewer.snapshot, id));
    if viewer.is_refresh {
        // Only the head is live.
        return Ok(viewer.page(head, &html! {}));
    }
    let broker = cluster::describe_broker(&viewer.client.admin(), id).await?;
    let status = &broker.status;
    let number = id.to_string();
    let body = html! {
        @if let Some(problem) = &broker.problem { (ui::notice(Tone::Warn, &ui::prose(problem))) }
        @if status.draining == Some(true) {
            (ui::notice(Tone::Plain, &html! { "This broker is draining; see " a href="/moves" { "Moves" } "." }))
        }
        (ui::stats(&[("Leaders", Figure::count(status.leaders)), ("Replicas", Figure::count(status.replicas))]))
        @if let Some(rack) = &status.rack { p #rack { "This broker is in the rack " code { (ui::name(rack)) } "." } }
        @if !status.directories.is_empty() {
            @let topics = html! { a #show-disks href=(disks::href(id)) { "Their topics →" } };
            (ui::section("Log directories", &topics, &directories(status)))
        }
        (ui::section("Settings", &html! { "Those that differ from the default" }, &settings(&broker)))
        (CommandLine::new("cluster broker", &number).flag("--all").markup(&viewer))
    };
    Ok(viewer.page(head, &body))
}

fn summary(snapshot: &Snapshot, id: i32) -> Html {
    html! {
        @if let Some(it) = snapshot.brokers().find(|it| it.broker == id) {
            (state(snapshot, it))
            span.dim {
                (ui::name(&it.address)) " · release " (ui::name(&it.version))
                @if id == snapshot.figures.controller { " · controller" }
            }
        }
    }
}

fn directories(status: &BrokerStatus) -> Html {
    html! {
        div.scroll { table #directories {
            thead { tr { th.grow { "Path" } th { "State" } th.num.wide { "Replicas" } th.num { "Disk" } } }
            tbody { @for it in &status.directories {
                @let state = if it.hangs { "hangs" } else { it.state.as_str() };
                tr {
                    td.grow.mono { (ui::name(&it.path)) }
                    td title=(it.reason) { (ui::badge(if state == "online" { Tone::Good } else { Tone::Bad }, state)) }
                    td.num.wide { (grouped(it.replicas)) }
                    td.num { (disks::free_space(Fullness::new(&it.state, it.free_bytes, it.total_bytes), it.free_bytes)) }
                }
            } }
        } }
    }
}

fn settings(broker: &BrokerDescription) -> Html {
    if let Some(error) = &broker.settings_error {
        return ui::notice(
            Tone::Unknown,
            &ui::prose(&format!("The settings are not shown: {error}")),
        );
    }
    let (defaults, changed): (Vec<_>, Vec<_>) =
        broker.settings.iter().partition(|it| it.is_default());
    html! {
        div.stack {
            (ui::settings_table("settings", changed.into_iter().map(row)))
            details #defaults .panel {
                summary { (values::count(defaults.len(), "setting")) " with the default value" }
                (ui::settings_table("default-settings", defaults.iter().copied().map(row)))
            }
            p.dim {
                (ui::prose("`thalweg cluster set` changes the settings of the cluster at once. All others change with a restart of the broker."))
            }
        }
    }
}

fn row(setting: &ShownSetting) -> SettingRow<'_> {
    SettingRow {
        key: &setting.key,
        value: setting.readable_value(),
        source: &setting.source,
        doc: &setting.doc,
        is_changed: !setting.is_default(),
    }
}

pub(super) fn table(viewer: &Viewer) -> Html {
    let has_several_disks = viewer.snapshot.brokers().any(|broker| broker.disks > 1);
    html! {
        div.scroll { table #brokers {
            thead { tr {
                th { "Broker" } th { "State" } th.grow.wide { "Address" } th.num.wide { "Leaders" }
                th.num.spare { "Replicas" } th.num.wide { "Connections" } th.num.wide { "Records/s" }
                th.num { @if has_several_disks { "Fullest disk" } @else { "Disk" } }
            } }
            tbody { @for it in viewer.snapshot.brokers() { (table_row(&viewer.snapshot, it)) } }
        } }
    }
}

fn table_row(snapshot: &Snapshot, it: &MonitoredBroker) -> Html {
    let connections = i64::from(it.native_connections) + i64::from(it.kafka_connections);
    let writes = snapshot.figures.user_writes(|partition| partition.leader == it.broker);
    html! {
        tr data-broker=(it.broker) {
            td {
                a href=(links::broker(it.broker)) { b { (it.broker) } }
                @if it.broker == snapshot.figures.controller { " " span.tag { "controller" } }
            }
            td title=[it.trouble.as_ref()] { (state(snapshot, it)) }
            td.grow.wide.dim { span.mono { (ui::name(&it.address)) } " " span.tag { (ui::name(&it.version)) } }
            td.num.wide { (grouped(it.leaders)) }
            td.num.spare { (grouped(it.replicas)) }
            td.num.wide { (ui::number((!it.is_gone).then_some(connections))) }
            td.num.wide { (ui::rate(writes.records)) }
            @if let Some(disk) = &it.fullest_disk {
                td.num title={ (disk.path) ": " (disk.fullness.used_percent) " % of " (values::size(disk.total_bytes)) " used" } {
                    a href=(disks::href(it.broker)) { (disks::free_space(disk.fullness, disk.free_bytes)) }
                }
            } @else {
                td.num { (ui::number(None)) }
            }
        }
    }
}
