//! The page `/`, which answers whether the cluster is healthy.
//!
//! It is rendered from the sampler's latest snapshot, without a request to a broker. `silence` is
//! the reason why the latest sample has failed; the figures are then marked as old. The browser's
//! script refreshes the element with `data-live`.

use std::cmp::Reverse;

use axum::response::Response;
use maud::{Html, ToHtml, html};
use thalweg_operations::monitor::{Diagnosed, Metric, MonitoredTopic};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::values::{self, grouped};

use super::snapshot::Snapshot;
use super::ui::{self, Figure, PageHead, Section, Sizes, Tone, links};
use super::viewer::Viewer;
use super::{broker, clients, group, groups, topics};
use crate::route::Route;

/// The number of topics, groups and clients in the short lists.
const ROWS_MAX: usize = 6;

/// The number of lines in a chart.
const LINES_MAX: usize = 4;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/", page)]
}

async fn page(viewer: Viewer) -> Response {
    let snapshot = &viewer.snapshot;
    let all_topics: Vec<&MonitoredTopic> = snapshot.figures.topics.iter().collect();
    let mut topics: Vec<&MonitoredTopic> =
        all_topics.iter().copied().filter(|it| !it.internal).collect();
    let mut groups: Vec<&Diagnosed> = snapshot.figures.groups_in_use().collect();
    topics::Sort::Rate.apply(&mut topics);
    groups::Sort::Trouble.apply(&mut groups);
    let all = |href: &str, label: &str| html! { a href=(href) { (label) " →" } };
    let body = html! {
        div #overview data-live {
            (verdict(snapshot))
            (problems(snapshot))
            div.stack.old[snapshot.silence.is_some()] {
                (stats(snapshot, &topics))
                div.charts { (writes(&viewer, &topics)) (lags(&viewer, &groups)) }
                div.columns {
                    (ui::section("Busiest topics", &all("/topics", "All topics"), &busiest(&viewer, &topics)))
                    (ui::section("Groups by severity", &all("/groups", "All groups"), &slowest(&viewer, &groups)))
                }
                @if let Some(heaviest) = snapshot.figures.clients.as_ref().and_then(|all| all.chunks(ROWS_MAX).next()) {
                    (ui::section("Heaviest clients", &all("/clients", "All clients"), &clients::table(heaviest, None)))
                }
                @if snapshot.brokers().next().is_some() {
                    (ui::section("Brokers", &html! { "Cluster " (snapshot.figures.cluster) }, &broker::table(&viewer)))
                }
                @if !all_topics.is_empty() {
                    (ui::section("Partitions", &internal(&all_topics), &ui::strip(&all_topics)))
                }
            }
        }
    };
    viewer.page(PageHead::new(Section::Overview, "Overview"), &body)
}

/// Explains why the strip and the brokers have more partitions than the figure at the top.
fn internal(topics: &[&MonitoredTopic]) -> Html {
    let internal = topics.iter().filter(|topic| topic.internal);
    let count: usize = internal.map(|topic| topic.partitions.len()).sum();
    html! { @if count > 0 { "With " (values::count(count, "partition")) " of internal topics" } }
}

fn verdict(snapshot: &Snapshot) -> Html {
    let (tone, headline) = snapshot.verdict();
    let figures = &snapshot.figures;
    let all = snapshot.brokers().count();
    let answering = snapshot.brokers().filter(|it| !it.is_gone).count();
    let detail = html! {
        @if let Some(reason) = snapshot.silence.as_ref().or(snapshot.refusal.as_ref()) {
            (ui::prose(reason))
        } @else if all > 0 {
            @if all == 1 { "The broker answers. " }
            @else if answering == all { "All " (all) " brokers answer. " }
            @else { (answering) " of " (all) " brokers " @if answering == 1 { "answers. " } @else { "answer. " } }
            @match (figures.partitions_leaderless, figures.partitions_under_replicated) {
                (0, 0) if tone == Tone::Good => { "Every partition has a leader, and every replica is in sync." }
                (0, 0) => {}
                (none, under) => {
                    "Partitions, internal ones included: " (grouped(none)) " without a leader, "
                    (grouped(under)) " under-replicated."
                }
            }
            @if snapshot.activity().is_some() {
                " " a href="/moves" { "Moves" } " copy replicas in the background."
            }
        }
    };
    ui::verdict(tone, &headline, &detail)
}

fn problems(snapshot: &Snapshot) -> Html {
    let headline = snapshot.health.as_ref().and_then(|health| health.headline.as_ref());
    let lacks_broker = snapshot.problems().any(|(_, problem)| problem.is_missing_broker());
    let (effects, shown): (Vec<_>, Vec<_>) =
        snapshot.problems().partition(|(_, problem)| lacks_broker && problem.is_lost_redundancy());
    html! {
        div #problems {
            @if snapshot.silence.is_none() {
                @if let Some(text) = headline { (ui::notice(Tone::Bad, &ui::prose(text))) }
                @for (tone, problem) in shown { (ui::problem(tone, problem)) }
                @if !effects.is_empty() {
                    details #effects {
                        summary { (values::count(effects.len(), "usual effect")) " of a missing broker" }
                        @for (tone, problem) in effects { (ui::problem(tone, problem)) }
                    }
                }
                @for text in &snapshot.groups_unknown { (ui::notice(Tone::Unknown, &ui::prose(text))) }
            }
        }
    }
}

fn stats(snapshot: &Snapshot, topics: &[&MonitoredTopic]) -> Html {
    let writes = snapshot.figures.user_writes(|_| true);
    let sizes = Sizes::of(topics);
    let mut figures = vec![
        ("Records", Figure::rate(writes.records)),
        ("Written", Figure::byte_rate(writes.bytes)),
    ];
    if let Some(read) = snapshot.figures.read_bytes_per_second() {
        figures.push(("Read", Figure::byte_rate(Some(read))));
    }
    figures.push(("Stored", Figure::size(Some(sizes.on_disk))));
    if sizes.is_tiered {
        figures.push(("Tiered store", Figure::size(sizes.in_store)));
    }
    figures.extend([
        ("Topics", Figure::count(topics.len())),
        ("Partitions", Figure::count(topics.iter().map(|it| it.partitions.len()).sum::<usize>())),
        ("Groups", Figure::count(snapshot.figures.groups_in_use().count())),
    ]);
    ui::stats(&figures)
}

/// The busiest topics are chosen by their rates, but drawn in the order of their names, so that
/// each keeps its colour.
fn writes(viewer: &Viewer, topics: &[&MonitoredTopic]) -> Html {
    let mut shown = topics.to_vec();
    sort_by_key(&mut shown, |it| Reverse(it.records_per_second));
    shown.truncate(LINES_MAX);
    sort_by_key(&mut shown, |it| &it.topic);
    let series = |topic: &MonitoredTopic| viewer.series(&Metric::TopicRecords(topic.topic.clone()));
    let mut lines: Vec<_> =
        shown.iter().map(|topic| (topic.topic.as_str(), series(topic))).collect();
    if topics.is_empty() || topics.len() > LINES_MAX {
        lines.insert(0, ("all topics", viewer.series(&Metric::Records)));
    }
    ui::chart("Records per second", &lines)
}

fn lags(viewer: &Viewer, groups: &[&Diagnosed]) -> Html {
    if groups.is_empty() {
        return ui::chart("Bytes per second", &[("all topics", viewer.series(&Metric::Bytes))]);
    }
    let mut shown: Vec<&Diagnosed> = groups.iter().copied().take(LINES_MAX).collect();
    sort_by_key(&mut shown, |it| &it.group);
    let series = |group: &Diagnosed| viewer.series(&Metric::GroupLag(group.group.clone()));
    let lines: Vec<_> = shown.iter().map(|group| (group.group.as_str(), series(group))).collect();
    ui::chart("Lag in records", &lines)
}

fn busiest(viewer: &Viewer, topics: &[&MonitoredTopic]) -> Html {
    if topics.is_empty() {
        return topics::no_topics(viewer);
    }
    ui::ColumnTable::new("topics", topics.iter().take(ROWS_MAX))
        .column("Topic", "grow", |topic| {
            html! { (ui::link(&links::topic(&topic.topic), &topic.topic)) (ui::topic_marks(topic)) }
        })
        .column("", "", |topic| {
            let problem = viewer.snapshot.problem_of(&topic.topic);
            if ui::topic_tone(topic) == Tone::Good && problem.is_none() {
                ui::sparkline(&viewer.series(&Metric::TopicRecords(topic.topic.clone())))
            } else {
                ui::topic_health(topic, problem)
            }
        })
        .column("Records/s", "num", |topic| ui::rate(topic.records_per_second))
        .column("Size", "num wide", |topic| Sizes::of(&[topic]).cell())
        .to_html()
}

fn slowest(viewer: &Viewer, groups: &[&Diagnosed]) -> Html {
    if groups.is_empty() {
        return ui::empty(
            "There are no groups yet",
            &html! { "A group appears when its first consumer starts." },
        );
    }
    ui::ColumnTable::new("groups", groups.iter().take(ROWS_MAX))
        .column("Group", "grow", |group| ui::link(&links::group(&group.group), &group.group))
        .column("Status", "", |group| group::status(viewer, group))
        .column("", "spare", |group| {
            ui::sparkline(&viewer.series(&Metric::GroupLag(group.group.clone())))
        })
        .column("Behind", "num", |group| ui::age(group.age_ms()))
        .to_html()
}
