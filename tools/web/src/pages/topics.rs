//! The page `/topics`.

use std::cmp::Reverse;

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::monitor::{Metric, MonitoredTopic};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::values::{count, grouped};

use super::command_line::CommandLine;
use super::ui::{self, FilterAndOrder, Icon, PageHead, Paging, Section, Sizes, Tone, links};
use super::viewer::Viewer;
use crate::extract::Query;
use crate::rights::AclResource;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/topics", page)]
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    q: String,
    sort: Option<Sort>,
    page: Option<usize>,
    internal: bool,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Sort {
    Name,
    Partitions,
    /// Unhealthy topics come before the busiest topics.
    Rate,
    Bytes,
    Records,
    Size,
}

impl Sort {
    const fn name(self) -> &'static str {
        match self {
            Self::Name => "name",
            Self::Partitions => "partitions",
            Self::Rate => "rate",
            Self::Bytes => "bytes",
            Self::Records => "records",
            Self::Size => "size",
        }
    }

    pub(super) fn apply(self, topics: &mut [&MonitoredTopic]) {
        sort_by_key(topics, |it| &it.topic);
        match self {
            Self::Name => {}
            Self::Partitions => sort_by_key(topics, |it| Reverse(it.partitions.len())),
            Self::Rate => {
                topics.sort_by_cached_key(|topic| {
                    Reverse((ui::topic_tone(topic), topic.records_per_second))
                });
            }
            Self::Bytes => sort_by_key(topics, |it| Reverse(it.bytes_per_second)),
            Self::Records => sort_by_key(topics, |it| Reverse(it.records)),
            Self::Size => sort_by_key(topics, |topic| {
                Reverse(topic.log_bytes.max(topic.remote_bytes.map_or(0, u64::cast_signed)))
            }),
        }
    }
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Response {
    let sort = query.sort.unwrap_or(Sort::Rate);
    let others = [("internal", if query.internal { "true" } else { "" })];
    let listing =
        FilterAndOrder { path: "/topics", filter: &query.q, sort: sort.name(), others: &others };
    let matches = listing.matcher();
    let all = viewer.snapshot.figures.topics.iter();
    let mut topics: Vec<&MonitoredTopic> =
        all.filter(|topic| (query.internal || !topic.internal) && matches(&topic.topic)).collect();
    sort.apply(&mut topics);
    let paging = Paging::new(query.page, topics.len());
    let internal = html! {
        label.check { input type="checkbox" name="internal" value="true" checked[query.internal]; "Internal topics" }
    };
    let body = html! {
        (listing.form("Filter topics", &internal))
        div #list .stack data-live {
            @if let Some(reason) = &viewer.snapshot.silence { (ui::notice(Tone::Unknown, &ui::prose(reason))) }
            @if !topics.is_empty() {
                (table(&viewer, &listing, paging.slice(&topics)))
                (listing.pages(paging))
            } @else if query.q.is_empty() {
                (no_topics(&viewer))
            } @else {
                (ui::empty("No topic has such a name", &html! {}))
            }
        }
    };
    let summary = html! {
        span.dim {
            (count(topics.len(), "topic")) " · "
            (count(topics.iter().map(|it| it.partitions.len()).sum::<usize>(), "partition")) " · "
            (Sizes::of(&topics).phrase())
        }
    };
    let actions = html! {
        a #show-trash .button href="/trash" { (ui::icon(Icon::Trash)) "Trash" }
        @if viewer.may(Operation::Create, AclResource::AnyTopic) {
            a #new-topic .button.primary href="/new-topic" data-key="n" data-key-help="Create a topic" {
                (ui::icon(Icon::Plus)) "New topic"
            }
        }
    };
    viewer.page(PageHead::new(Section::Topics, "Topics").summary(summary).actions(actions), &body)
}

pub(super) fn no_topics(viewer: &Viewer) -> Html {
    let hint = html! {
        p { "Create a topic here, or in a terminal:" }
        (CommandLine::new("topic create", "orders").markup(viewer))
    };
    ui::empty("There are no topics yet", &hint)
}

fn table(viewer: &Viewer, listing: &FilterAndOrder<'_>, topics: &[&MonitoredTopic]) -> Html {
    let heading = |label, sort: Sort| listing.heading(label, sort.name());
    html! {
        div.scroll { table #topics {
            thead { tr {
                th.grow { (heading("Topic", Sort::Name)) }
                th { "Health" }
                th.num.wide { (heading("Partitions", Sort::Partitions)) }
                td.spare {}
                th.num { (heading("Records/s", Sort::Rate)) }
                th.num.wide { (heading("Throughput", Sort::Bytes)) }
                th.num.wide { (heading("Records", Sort::Records)) }
                th.num.wide { (heading("Size", Sort::Size)) }
            } }
            tbody { @for it in topics {
                tr {
                    td.grow { a href=(links::topic(&it.topic)) { (ui::name(&it.topic)) } (ui::topic_marks(it)) }
                    td { (ui::topic_health(it, viewer.snapshot.problem_of(&it.topic))) }
                    td.num.wide { (grouped(it.partitions.len())) }
                    td.spare { (ui::sparkline(&viewer.series(&Metric::TopicRecords(it.topic.clone())))) }
                    td.num { (ui::rate(it.records_per_second)) }
                    td.num.wide { (ui::byte_rate(it.bytes_per_second)) }
                    td.num.wide title=(it.record_count) {
                        @if it.record_count.is_upper_bound() { "≤ " } (grouped(it.records))
                    }
                    td.num.wide { (Sizes::of(&[it]).cell()) }
                }
            } }
        } }
    }
}
