//! The head that all tabs of a topic share.

use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;
use thalweg_operations::values;

use crate::pages::ui::{self, Icon, Page, Section, links};
use crate::pages::viewer::Viewer;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Tab {
    #[default]
    Records,
    Partitions,
    Groups,
    Settings,
}

const TABS: [(Tab, &str, &str); 4] = [
    (Tab::Records, "Records", ""),
    (Tab::Partitions, "Partitions", "?tab=partitions"),
    (Tab::Groups, "Groups", "?tab=groups"),
    (Tab::Settings, "Settings", "?tab=settings"),
];

/// The whole page, with `body` below the tabs.
pub(super) fn frame(viewer: &Viewer, topic: &str, current: Tab, body: &Markup) -> Response {
    let href = links::topic(topic);
    let summary = html! {
        @if let Some(it) = viewer.snapshot.figures.topic(topic) {
            (ui::topic_health(it))
            span.dim {
                (values::count(it.partitions.len(), "partition")) " · "
                (it.record_count) " · " (ui::size(it.log_bytes)) " · "
                (ui::rate(it.records_per_second)) " records/s"
            }
        }
    };
    let actions = html! {
        @if viewer.may_change {
            a #publish .button href={ (href) "/publish" } data-key="p" data-key-help="Publish a record" {
                (ui::icon(Icon::Send)) "Publish"
            }
        }
    };
    let page = Page::new(Section::Topics, topic).crumb("Topics", "/topics");
    let page =
        TABS.iter().fold(page.summary(summary).actions(actions), |page, (tab, label, query)| {
            page.tab(label, &format!("{href}{query}"), *tab == current)
        });
    viewer.page(page, body)
}
