//! The head that all tabs of a topic share.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_client::access::Operation;
use thalweg_operations::values;

use crate::pages::ui::{self, Icon, PageHead, Section, Sizes, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Tab {
    #[default]
    Records,
    Partitions,
    Groups,
    Clients,
    Settings,
}

struct TabLink {
    tab: Tab,
    label: &'static str,
    query: &'static str,
}

const TABS: [TabLink; 5] = [
    TabLink { tab: Tab::Records, label: "Records", query: "" },
    TabLink { tab: Tab::Partitions, label: "Partitions", query: "?tab=partitions" },
    TabLink { tab: Tab::Groups, label: "Groups", query: "?tab=groups" },
    TabLink { tab: Tab::Clients, label: "Clients", query: "?tab=clients" },
    TabLink { tab: Tab::Settings, label: "Settings", query: "?tab=settings" },
];

/// The number of problems above a tab. The overview has all.
const PROBLEMS_MAX: usize = 3;

/// The whole page, with `body` below the tabs.
pub(super) fn frame(viewer: &Viewer, topic: &str, current: Tab, body: &Html) -> Response {
    let href = links::topic(topic);
    let summary = html! {
        @if let Some(it) = viewer.snapshot.figures.topic(topic) {
            (ui::topic_health(it, viewer.snapshot.problem_of(topic))) (ui::topic_marks(it))
            span.dim {
                (values::count(it.partitions.len(), "partition")) " · "
                (it.record_count) " · " (Sizes::of(&[it]).phrase()) " · "
                (ui::rate(it.records_per_second)) " records/s"
            }
        }
    };
    let actions = html! {
        @if viewer.may(Operation::Write, AclResource::Topic(topic)) {
            a #publish .button href={ (href) "/publish" } data-key="p" data-key-help="Publish a record" {
                (ui::icon(Icon::Send)) "Publish"
            }
        }
    };
    let page = PageHead::new(Section::Topics, topic).crumb("Topics", "/topics");
    let mut page = page.summary(summary).actions(actions);
    for TabLink { tab, label, query } in TABS {
        page = page.tab(label, &format!("{href}{query}"), tab == current);
    }
    // A mirror has a notice of its own.
    let problems = viewer.snapshot.problems();
    let problems = problems
        .filter(|(_, problem)| problem.afflicts(topic) && !problem.code.starts_with("mirror-"));
    let body = html! {
        div #topic-problems data-live {
            @for (tone, problem) in problems.take(PROBLEMS_MAX) { (ui::problem(tone, problem)) }
        }
        (body)
    };
    viewer.page(page, &body)
}
