//! The head that all tabs of a group share, and the parts of the pages that confirm a change.

use axum::response::Response;
use maud::{Html, html};
use thalweg_operations::monitor::Status;

use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;

/// Only a queue has tabs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tab {
    Overview,
    Jobs,
    Letters,
}

struct TabLink {
    tab: Tab,
    label: &'static str,
    path: &'static str,
}

const TABS: [TabLink; 3] = [
    TabLink { tab: Tab::Overview, label: "Overview", path: "" },
    TabLink { tab: Tab::Jobs, label: "Jobs", path: "/jobs" },
    TabLink { tab: Tab::Letters, label: "Dead letters", path: "/letters" },
];

/// The whole page, with `body` below the tabs.
pub(super) fn frame(viewer: &Viewer, name: &str, current: Tab, body: &Html) -> Response {
    let href = links::group(name);
    let group = viewer.snapshot.figures.group(name);
    let findings = group.and_then(|it| it.queue_findings);
    let summary = html! {
        @if let Some(group) = group {
            @if findings.is_some() {
                (ui::badge(Tone::Plain, "queue"))
                @if !group.note().is_empty() { (ui::badge(Tone::Warn, &group.note())) }
            } @else if group.members.is_empty() && group.progress.absent_for.is_none() {
                (ui::badge(Tone::Plain, "read without membership"))
            } @else {
                (ui::group_state(group.state))
            }
        }
    };
    let actions = html! {
        @if let Some(findings) = findings {
            a #pause .button data-live href={ (href) @if findings.is_paused() { "/resume" } @else { "/pause" } } {
                @if findings.is_paused() { (ui::icon(Icon::Play)) "Resume" } @else { (ui::icon(Icon::Pause)) "Pause" }
            }
        }
        @if group.is_none_or(|it| it.status != Status::Coordinating) {
            a #reset .button href={ (href) "/reset" } data-key="r" data-key-help="Reset offsets" {
                (ui::icon(Icon::Undo)) "Reset offsets"
            }
        }
    };
    let page = below_list(viewer, name, name);
    let mut page = page.summary(summary).actions(actions);
    if findings.is_some() || current != Tab::Overview {
        for TabLink { tab, label, path } in TABS {
            page = page.tab(label, &format!("{href}{path}"), tab == current);
        }
    }
    viewer.page(page, body)
}

/// The head of a page that changes the group.
pub(super) fn head(viewer: &Viewer, group: &str, title: &str) -> PageHead {
    below_list(viewer, group, title).crumb(group, &links::group(group))
}

/// A page below the list of queues, or below the list of all groups.
fn below_list(viewer: &Viewer, group: &str, title: &str) -> PageHead {
    if viewer.snapshot.figures.group(group).is_some_and(|it| it.queue.is_some()) {
        PageHead::new(Section::Queues, title).crumb("Queues", "/queues")
    } else {
        PageHead::new(Section::Groups, title).crumb("Groups", "/groups")
    }
}

/// The form that confirms a change. `effect` may contain hidden fields, and `back` is the page for
/// those who cancel.
pub(super) fn confirmation(
    viewer: &Viewer,
    action: &str,
    effect: &Html,
    button: &str,
    back: &str,
) -> Html {
    html! {
        form #change .form method="post" action=(action) {
            (effect)
            @if viewer.may_change {
                div.buttons {
                    button #confirm .primary { (button) }
                    a.button.quiet href=(back) { "Cancel" }
                }
            } @else {
                (read_only())
            }
        }
    }
}

pub(super) fn read_only() -> Html {
    ui::notice(Tone::Plain, &html! { "This console changes nothing. Use the command." })
}
