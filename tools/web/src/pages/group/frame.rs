//! The head that all tabs of a group share, and the parts of the pages that confirm a change.

use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use thalweg_client::access::Operation;
use thalweg_operations::Preview;
use thalweg_operations::monitor::Status;

use crate::pages::form;
use crate::pages::question::{Question, previewed};
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;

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
            @if group.status == Status::Unknown || viewer.snapshot.silence.is_some() {
                (ui::badge(Tone::Unknown, "unknown"))
            } @else if findings.is_some() {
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
        @if let Some(findings) = findings.filter(|_| may(viewer, Operation::AlterConfigs, name)) {
            a #pause .button data-live href={ (href) @if findings.is_paused() { "/resume" } @else { "/pause" } } {
                @if findings.is_paused() { (ui::icon(Icon::Play)) "Resume" } @else { (ui::icon(Icon::Pause)) "Pause" }
            }
        }
        @if may_consume(viewer, name) && group.is_none_or(|it| it.status != Status::Coordinating) {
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

pub(super) fn may(viewer: &Viewer, operation: Operation, group: &str) -> bool {
    viewer.may(operation, AclResource::Group(group))
}

/// Whether the viewer may reset the group, and retry, skip and redrive its jobs.
pub(super) fn may_consume(viewer: &Viewer, group: &str) -> bool {
    may(viewer, Operation::Read, group)
}

/// A change of a group that the user must confirm.
pub(super) struct Step<'a> {
    pub(super) group: &'a str,
    /// The title of the page, and the text of its button.
    pub(super) title: &'a str,
    /// The right on the group that the change needs.
    pub(super) right: Operation,
    pub(super) effect: Html,
    /// The tab for those who cancel, such as `/jobs`.
    pub(super) back: &'a str,
}

impl Step<'_> {
    /// The form that posts the hidden `fields` to `path` below the group.
    pub(super) fn form(
        &self,
        viewer: &Viewer,
        path: &str,
        fields: &Html,
        preview: &impl Preview,
    ) -> Html {
        let href = links::group(self.group);
        html! {
            @if may(viewer, self.right, self.group) {
                form #change .form method="post" action={ (href) (path) } {
                    (self.effect) (fields) (previewed(preview))
                    div.buttons {
                        button #confirm .primary { (self.title) }
                        a.button.quiet href={ (href) (self.back) } { "Cancel" }
                    }
                }
            } @else {
                div #change .form { (self.effect) (form::not_offered(viewer)) }
            }
        }
    }

    /// Like [`Question::unless_confirmed`]. A user without the right gets a refusal instead.
    pub(super) fn unless_confirmed(
        self,
        viewer: &Viewer,
        preview: &impl Preview,
    ) -> Option<Response> {
        let back = format!("{}{}", links::group(self.group), self.back);
        let head = head(viewer, self.group, self.title);
        if !may(viewer, self.right, self.group) {
            let mut page = viewer.page(head, &form::not_offered(viewer));
            *page.status_mut() = StatusCode::FORBIDDEN;
            return Some(page);
        }
        Question { head, effect: self.effect, button: self.title, back: &back }
            .unless_confirmed(viewer, preview)
    }
}
