//! The parts that the pages about access share.

use axum::response::Response;
use maud::{Html, html};
use thalweg_client::ErrorCode;
use thalweg_client::access::{Acl, Operation};
use thalweg_operations::access::{Restriction, RestrictionPreview};
use thalweg_operations::{Failure, FailureKind, Warned};

use crate::error::HttpError;
use crate::pages::form::{self, ChangeNotice};
use crate::pages::question::Question;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;
use crate::rights::AclResource;

const TABS: [(&str, &str); 3] = [("Users", "/users"), ("ACLs", "/acls"), ("Quotas", "/quotas")];

/// The page of the tab at `path`. A cluster without logins gets an explanation instead of `body`.
pub(super) fn tab(
    viewer: &Viewer,
    path: &str,
    body: Result<Html, Failure>,
) -> Result<Response, HttpError> {
    let page = PageHead::new(Section::Users, "Users");
    let body = match body {
        Err(failure) if failure.kind() == FailureKind::Refused(ErrorCode::SecurityDisabled) => {
            let hint = "Everybody who reaches a broker may do everything. `thalweg serve --secure` starts a new \
                        cluster with logins, and `thalweg security init` prepares the files for a running cluster.";
            let body = ui::empty("This cluster has no users, ACLs or quotas", &ui::prose(hint));
            return Ok(viewer.page(page, &body));
        }
        body => body?,
    };
    let actions = html! {
        @if may_change_users(viewer) {
            a #new-user .button.primary href="/new-user" data-key="n" data-key-help="Add a user" {
                (ui::icon(Icon::Plus)) "New user"
            }
        }
    };
    let page = TABS.iter().fold(page, |page, (label, href)| page.tab(label, href, *href == path));
    Ok(viewer.page(page.actions(actions), &body))
}

pub(super) fn head(title: &str) -> PageHead {
    PageHead::new(Section::Users, title).crumb("Users", "/users")
}

/// Whether to offer the forms for users and ACLs.
pub(super) fn may_change_users(viewer: &Viewer) -> bool {
    viewer.may(Operation::Alter, AclResource::Access)
}

/// The question before a step that restricts a user, or `None` if the step may be taken now.
pub(super) async fn question(
    viewer: &Viewer,
    user: &str,
    restriction: Restriction<'_>,
) -> Result<Option<Response>, HttpError> {
    let preview = restriction.preview(&viewer.client.admin(), user).await?;
    if preview.effects.is_empty() {
        return Ok(None);
    }
    let href = links::user(user);
    let (button, back) = match restriction {
        Restriction::Block => ("Block the user", href.as_str()),
        Restriction::ReplacePassword => ("Set a new password", href.as_str()),
        Restriction::EndFormerPassword => ("End the former password", href.as_str()),
        Restriction::RemoveUser => ("Delete the user", href.as_str()),
        Restriction::Revoke(_) => ("Revoke the roles", href.as_str()),
        Restriction::RemoveAcls(_) => ("Remove the ACL", "/acls"),
        Restriction::AddAcls(_) => ("Add the denial", "/acls"),
    };
    let head = head(button).crumb(user, &href);
    let question = Question { head, effect: effect(&preview), button, back };
    Ok(question.unless_confirmed(viewer, &preview))
}

pub(super) fn effect(preview: &RestrictionPreview) -> Html {
    html! {
        div #losses { (ui::notice(Tone::Warn, &ui::prose(&preview.effects.join("\n")))) }
        @if let Some(sentence) = preview.own_login {
            div #own-login { (ui::notice(Tone::Bad, &html! { (sentence) })) }
        }
    }
}

/// The `page` with the status of its report. A change may take the viewer's own right to that page,
/// and is still reported.
pub(super) fn with_report(
    viewer: &Viewer,
    page: Result<Response, HttpError>,
    report: &ChangeNotice,
) -> Result<Response, HttpError> {
    match page {
        Err(error) if report.is_ok() => {
            let reason = html! { p.dim { "The rest of this page cannot be shown: " (ui::prose(&error.message)) } };
            Ok(report_page(viewer, "Users", report, &reason))
        }
        page => Ok(form::with_status_of(page?, Some(report))),
    }
}

/// A page with only a report and a last line.
pub(super) fn report_page(
    viewer: &Viewer,
    title: &str,
    report: &ChangeNotice,
    last_line: &Html,
) -> Response {
    viewer.page(head(title), &html! { div.stack { (form::report(Some(report))) (last_line) } })
}

/// Lists the ACLs that were `Added` or `Removed`.
pub(super) fn acl_report(done: &str, changed: Warned<Vec<Acl>>) -> Warned<String> {
    form::reported(changed, |acls| {
        acls.iter().map(|acl| format!("{done}: {acl}")).collect::<Vec<_>>().join("\n")
    })
}

/// Shows a new password. Asks no broker: a failure would lose the password, and the change may
/// have ended the viewer's own login.
pub(super) fn password_page(
    viewer: &Viewer,
    user: &str,
    password: &str,
    warnings: &[String],
) -> Response {
    let body = html! {
        div.form {
            div #done role="status" {
                (ui::notice(Tone::Good, &html! {
                    "This is the password of the user. Copy it now: only this login can open this page again, "
                    "for at most 12 hours."
                }))
            }
            (form::warnings(warnings))
            div.buttons {
                code #new-password { (password) }
                button type="button" data-copy=(password) { (ui::icon(Icon::Copy)) "Copy" }
            }
            p { a #show-user href=(links::user(user)) { "Show the user" } }
        }
    };
    viewer.page(head(user), &body)
}

/// The button that removes a row of a table.
pub(super) fn removal(action: &str, fields: &[(&str, &str)]) -> Html {
    html! {
        form method="post" action=(action) {
            @for (name, value) in fields { input type="hidden" name=(name) value=(value); }
            button.quiet.remove { "Remove" }
        }
    }
}
