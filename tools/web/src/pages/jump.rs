//! The results of the dialog that Ctrl-K opens.

use maud::{Html, html};
use serde::Deserialize;

use super::ui::{self, Icon, links};
use super::viewer::Viewer;
use crate::extract::Query;
use crate::route::Route;

const RESULTS_MAX: usize = 12;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/jump", results)]
}

#[derive(Deserialize)]
struct Parameters {
    #[serde(default)]
    q: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Topic,
    Group,
    InternalTopic,
}

async fn results(viewer: Viewer, Query(query): Query<Parameters>) -> Html {
    let figures = &viewer.snapshot.figures;
    let typed = query.q.trim().to_lowercase();
    let kind = |is_internal| if is_internal { Kind::InternalTopic } else { Kind::Topic };
    let topics = figures.topics.iter().map(|topic| (kind(topic.internal), topic.topic.as_str()));
    let groups = figures.groups.iter().map(|group| (Kind::Group, group.group.as_str()));
    let mut found: Vec<_> = topics
        .chain(groups)
        .filter_map(|(kind, name)| Some((rank(&name.to_lowercase(), &typed)?, kind, name)))
        .collect();
    found.sort_unstable();
    let list = html! {
        @for (_, kind, name) in found.iter().take(RESULTS_MAX) {
            @if *kind == Kind::Group {
                a href=(links::group(name)) { (ui::icon(Icon::Groups)) span { (ui::name(name)) } small { "Group" } }
            } @else {
                a href=(links::topic(name)) { (ui::icon(Icon::Topics)) span { (ui::name(name)) } small { "Topic" } }
            }
        }
        @if found.is_empty() { p.dim { "No topic or group has such a name." } }
    };
    list
}

/// Lower is better: the whole name, its beginning, a part, or some of its characters in order.
fn rank(name: &str, typed: &str) -> Option<usize> {
    let mut rest = name.chars();
    let is_scattered = typed.chars().all(|wanted| rest.any(|it| it == wanted));
    [name == typed, name.starts_with(typed), name.contains(typed), is_scattered]
        .iter()
        .position(|it| *it)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closer_matches_come_first() {
        let ranks = ["pay", "payments", "repay", "display", "yap"].map(|name| rank(name, "pay"));
        assert_eq!(ranks, [Some(0), Some(1), Some(2), Some(3), None]);
    }
}
