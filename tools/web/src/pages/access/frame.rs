//! The parts that the pages about access share.

use axum::response::Response;
use maud::{Html, html};
use thalweg_client::ErrorCode;
use thalweg_client::access::Acl;
use thalweg_operations::{Failure, FailureKind, Warned};

use crate::error::HttpError;
use crate::pages::form;
use crate::pages::ui::{self, Icon, PageHead, Section, Tone, links};
use crate::pages::viewer::Viewer;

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
        @if viewer.may_change {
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
                (ui::notice(Tone::Good, &html! { "This is the password of the user. It is shown only once." }))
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
