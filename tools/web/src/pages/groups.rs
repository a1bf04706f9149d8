//! The page `/groups`.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;
use thalweg_operations::monitor::{Group, Metric};
use thalweg_operations::values::{count, grouped};

use super::group;
use super::ui::{self, Listing, Page, Paging, Section, Tone, links};
use super::viewer::Viewer;
use crate::extract::Query;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/groups", page)]
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    q: String,
    sort: Option<Sort>,
    page: Option<usize>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Sort {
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
            Self::Name => "name",
            Self::Members => "members",
            Self::Read => "read",
            Self::Lag => "lag",
            Self::Behind => "behind",
        }
    }

    pub(super) fn apply(self, groups: &mut [&Group]) {
        groups.sort_unstable_by_key(|it| &it.group);
        match self {
            Self::Name => {}
            Self::Members => groups.sort_by_key(|it| Reverse(it.members.len())),
            Self::Read => groups.sort_by_key(|it| Reverse(it.read_per_second)),
            Self::Lag => groups.sort_by_key(|it| Reverse(it.lag_records)),
            Self::Behind => groups.sort_by_key(|it| Reverse(urgency(it))),
        }
    }
}

/// Coarse, so that groups which are behind only until their next commit keep their places. An unknown age counts as high.
fn urgency(group: &Group) -> i64 {
    let unknown = if group.partitions.is_empty() { 0 } else { i64::MAX };
    group.age_ms().or_else(|| group.estimated_age_ms()).unwrap_or(unknown) / 10_000
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Response {
    let (snapshot, sort) = (&viewer.snapshot, query.sort.unwrap_or(Sort::Behind));
    let listing = Listing { path: "/groups", filter: &query.q, sort: sort.name(), others: &[] };
    let matches = listing.matcher();
    let mut groups: Vec<&Group> =
        snapshot.figures.groups.iter().filter(|it| matches(&it.group)).collect();
    sort.apply(&mut groups);
    let paging = Paging::new(query.page, groups.len());
    let body = html! {
        (listing.form("Filter groups", &html! {}))
        div #list .stack data-live {
            @for reason in snapshot.silence.iter().chain(&snapshot.groups_unknown) {
                (ui::notice(Tone::Unknown, &ui::prose(reason)))
            }
            @if !groups.is_empty() {
                (table(&viewer, &listing, paging.slice(&groups)))
                (listing.pages(paging))
            } @else if query.q.is_empty() {
                (no_groups())
            } @else {
                (ui::empty("No group has such a name", &html! {}))
            }
        }
    };
    let summary = html! {
        span.dim {
            (count(groups.len(), "group")) " · "
            (count(groups.iter().map(|it| it.members.len()).sum::<usize>(), "member"))
        }
    };
    viewer.page(Page::new(Section::Groups, "Groups").summary(summary), &body)
}

pub(super) fn no_groups() -> Markup {
    let hint = html! {
        p { "A group appears when its first consumer starts:" }
        (ui::command(&["consume", "orders", "--group", "billing"]))
    };
    ui::empty("There are no groups yet", &hint)
}

fn table(viewer: &Viewer, listing: &Listing<'_>, groups: &[&Group]) -> Markup {
    let heading = |label, sort: Sort| listing.heading(label, sort.name());
    html! {
        div.scroll { table #groups {
            thead { tr {
                th.grow { (heading("Group", Sort::Name)) }
                th { "Status" }
                th.wide { "Topics" }
                th.num.wide { (heading("Members", Sort::Members)) }
                th.num.wide { (heading("Read/s", Sort::Read)) }
                th.wide {}
                th.num.wide { (heading("Lag", Sort::Lag)) }
                th.num { (heading("Behind", Sort::Behind)) }
            } }
            tbody { @for it in groups {
                tr {
                    td.grow { a href=(links::group(&it.group)) { (ui::name(&it.group)) } }
                    td { (group::status(viewer, it)) }
                    td.wide.dim { (topics(it)) }
                    td.num.wide { (grouped(it.members.len())) }
                    td.num.wide { (ui::rate(it.read_per_second)) }
                    td.wide { (ui::sparkline(&viewer.series(&Metric::GroupLag(it.group.clone())))) }
                    td.num.wide { (ui::number(it.lag_records)) }
                    td.num { (ui::behind(it)) }
                }
            } }
        } }
    }
}

/// Names the first topic of a group, and counts the others.
fn topics(group: &Group) -> Markup {
    let names = group.partitions.iter().map(|it| it.topic.as_str());
    let names: BTreeSet<&str> = names.filter(|name| !name.is_empty()).collect();
    html! {
        @if let Some(first) = names.first() { span.clipped { (ui::name(first)) } }
        @if names.len() > 1 { " +" (names.len() - 1) }
    }
}
