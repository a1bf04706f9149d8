//! The pages `/groups` and `/queues`. A queue is a group, so the first page lists queues, too.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use axum::response::Response;
use maud::{Html, ToHtml, html};
use serde::Deserialize;
use thalweg_operations::monitor::{Diagnosed, Metric, MonitoredGroup, Status};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::values::{count, grouped};

use super::command_line::CommandLine;
use super::ui::{self, FilterAndOrder, Icon, PageHead, Paging, Section, Tone, links};
use super::viewer::Viewer;
use super::{form, group};
use crate::error::HttpError;
use crate::extract::Query;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/groups", all_groups), Route::get("/queues", queues)]
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    q: String,
    status: String,
    sort: Option<Sort>,
    page: Option<usize>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Sort {
    Trouble,
    Name,
    Members,
    Read,
    Lag,
    /// By the age of the oldest unread record.
    Behind,
}

impl Sort {
    const fn name(self) -> &'static str {
        match self {
            Self::Trouble => "trouble",
            Self::Name => "name",
            Self::Members => "members",
            Self::Read => "read",
            Self::Lag => "lag",
            Self::Behind => "behind",
        }
    }

    pub(super) fn apply(self, groups: &mut [&Diagnosed]) {
        sort_by_key(groups, |it| &it.group);
        match self {
            Self::Trouble => sort_by_key(groups, |it| it.sort_key()),
            Self::Name => {}
            Self::Members => sort_by_key(groups, |it| Reverse(it.members.len())),
            Self::Read => sort_by_key(groups, |it| Reverse(it.read_per_second)),
            Self::Lag => sort_by_key(groups, |it| Reverse(it.lag_records)),
            Self::Behind => sort_by_key(groups, |it| Reverse(urgency(it))),
        }
    }
}

/// Coarse, so that groups which are behind only until their next commit keep their places. An
/// unknown age counts as high.
fn urgency(group: &MonitoredGroup) -> i64 {
    let unknown = if group.partitions.is_empty() { 0 } else { i64::MAX };
    group.age_ms().unwrap_or(unknown) / 10_000
}

/// The differences between the two pages.
struct List {
    section: Section,
    title: &'static str,
    path: &'static str,
    noun: &'static str,
    includes: fn(&Diagnosed) -> bool,
    table: fn(&Viewer, &FilterAndOrder<'_>, &[&Diagnosed]) -> Html,
    empty: fn(&Viewer) -> Html,
}

async fn all_groups(
    viewer: Viewer,
    Query(query): Query<Parameters>,
) -> Result<Response, HttpError> {
    let list = List {
        section: Section::Groups,
        title: "Groups",
        path: "/groups",
        noun: "group",
        includes: |_| true,
        table: group_table,
        empty: no_groups,
    };
    page(&viewer, &query, &list)
}

async fn queues(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let list = List {
        section: Section::Queues,
        title: "Queues",
        path: "/queues",
        noun: "queue",
        includes: |group| group.queue.is_some(),
        table: queue_table,
        empty: no_queues,
    };
    page(&viewer, &query, &list)
}

fn page(viewer: &Viewer, query: &Parameters, list: &List) -> Result<Response, HttpError> {
    let status = form::optional("status", &query.status, str::parse::<Status>)?;
    let snapshot = &viewer.snapshot;
    let noun = list.noun;
    let sort = query.sort.unwrap_or(Sort::Trouble);
    let others = [("status", status.map_or("", Status::name))];
    let listing =
        FilterAndOrder { path: list.path, filter: &query.q, sort: sort.name(), others: &others };
    let matches = listing.matcher();
    let mut groups: Vec<&Diagnosed> =
        snapshot.figures.groups.iter().filter(|it| matches(&it.group)).collect();
    groups.retain(|group| (list.includes)(group));
    groups.retain(|group| status.is_none_or(|status| group.status == status));
    // A search by name also finds the groups that nobody uses.
    let hidden = groups.extract_if(.., |group| group.is_long_unused && query.q.is_empty()).count();
    sort.apply(&mut groups);
    let paging = Paging::new(query.page, groups.len());
    let body = html! {
        (listing.form(&format!("Filter {noun}s"), &statuses(status)))
        div #list .stack data-live {
            @for reason in snapshot.silence.iter().chain(&snapshot.groups_unknown) {
                (ui::notice(Tone::Unknown, &ui::prose(reason)))
            }
            @if !groups.is_empty() {
                ((list.table)(viewer, &listing, paging.slice(&groups)))
                (listing.pages(paging))
            } @else if status.is_some() {
                (ui::empty(&format!("No such {noun} has this status"), &html! {}))
            } @else if hidden > 0 {
                (ui::empty("No group is in use", &html! {}))
            } @else if query.q.is_empty() {
                ((list.empty)(viewer))
            } @else {
                (ui::empty(&format!("No {noun} has such a name"), &html! {}))
            }
        }
    };
    let summary = html! {
        span.dim {
            (count(groups.len(), noun)) " · "
            (count(groups.iter().map(|it| it.members.len()).sum::<usize>(), "member"))
            @if hidden > 0 { " · " (hidden) " more, unused for a week, can be found by name" }
        }
    };
    let mut page = PageHead::new(list.section, list.title).summary(summary);
    if list.section == Section::Queues && group::may_create(viewer) {
        page = page.actions(html! {
            a #new-queue .button.primary href="/new-queue" data-key="n" data-key-help="Create a queue" {
                (ui::icon(Icon::Plus)) "New queue"
            }
        });
    }
    Ok(viewer.page(page, &body))
}

fn statuses(selected: Option<Status>) -> Html {
    html! {
        select #status name="status" aria-label="Status" {
            option value="" { "any status" }
            @for status in Status::ALL {
                option value=(status.name()) selected[selected == Some(status)] { (group::words(status)) }
            }
        }
    }
}

fn no_groups(viewer: &Viewer) -> Html {
    let hint = html! {
        p { "A group appears when its first consumer starts:" }
        (CommandLine::new("consume", "orders").option("--group", "billing").markup(viewer))
    };
    ui::empty("There are no groups yet", &hint)
}

fn no_queues(viewer: &Viewer) -> Html {
    let hint = html! {
        p { "A queue hands the records of its topics to workers, as jobs:" }
        (CommandLine::new("queue create", "packers").option("--topic", "orders").markup(viewer))
    };
    ui::empty("There are no queues yet", &hint)
}

fn queue_table(viewer: &Viewer, listing: &FilterAndOrder<'_>, queues: &[&Diagnosed]) -> Html {
    let heading = |label, sort: Sort| listing.heading(label, sort.name());
    ui::ColumnTable::new("queues", queues.iter().copied())
        .column(heading("Queue", Sort::Name), "grow", |queue| {
            html! { (ui::link(&links::group(&queue.group), &queue.group)) small.below { (topics(queue)) } }
        })
        .column(heading("Status", Sort::Trouble), "", |queue| group::status(viewer, queue))
        .column(heading("Members", Sort::Members), "num wide", |queue| grouped(queue.members.len()))
        .column(heading("Finished/s", Sort::Read), "num wide", |queue| ui::rate(queue.read_per_second))
        .column("", "spare", |queue| ui::sparkline(&viewer.series(&Metric::GroupLag(queue.group.clone()))))
        .column(heading("Lag", Sort::Lag), "num wide", |queue| ui::number(queue.lag_records))
        .column("Dead jobs", "num wide", |queue| {
            let dead_jobs = queue.queue_findings.unwrap_or_default().dead_jobs;
            html! { a href={ (links::group(&queue.group)) "/letters" } { (grouped(dead_jobs)) } }
        })
        .column(heading("Behind", Sort::Behind), "num", |queue| ui::age(queue.age_ms()))
        .to_html()
}

fn group_table(viewer: &Viewer, listing: &FilterAndOrder<'_>, groups: &[&Diagnosed]) -> Html {
    let heading = |label, sort: Sort| listing.heading(label, sort.name());
    ui::ColumnTable::new("groups", groups.iter().copied())
        .column(heading("Group", Sort::Name), "grow", |group| {
            html! {
                a href=(links::group(&group.group)) { (ui::name(&group.group)) }
                @if group.queue.is_some() { " " span.tag { "queue" } }
            }
        })
        .column(heading("Status", Sort::Trouble), "", |group| group::status(viewer, group))
        .column("Topics", "spare dim wraps", |group| topics(group))
        .column(heading("Members", Sort::Members), "num wide", |group| grouped(group.members.len()))
        .column(heading("Committed/s", Sort::Read), "num wide", |group| {
            ui::rate(group.read_per_second)
        })
        .column("", "spare", |group| {
            ui::sparkline(&viewer.series(&Metric::GroupLag(group.group.clone())))
        })
        .column(heading("Lag", Sort::Lag), "num wide", |group| ui::number(group.lag_records))
        .column(heading("Behind", Sort::Behind), "num", |group| ui::age(group.age_ms()))
        .to_html()
}

/// Names the first topic of a group, and counts the others.
fn topics(group: &MonitoredGroup) -> Html {
    let names = group.partitions.iter().map(|it| it.topic.as_str());
    let names: BTreeSet<&str> = names.filter(|name| !name.is_empty()).collect();
    html! {
        @if let Some(first) = names.first() { (ui::name(first)) }
        @if names.len() > 1 { " +" (names.len() - 1) }
    }
}
