//! The page `/users`: users with their roles, and the ACLs of which the roles consist.

use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;
use thalweg_client::ErrorCode;
use thalweg_client::access::Permission;
use thalweg_operations::FailureKind;
use thalweg_operations::access::{self, ListedUser, ShownAcl};

use super::ui::{self, Page, Paging, Section, Tone, links};
use super::viewer::Viewer;
use crate::error::HttpError;
use crate::extract::Query;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![Route::get("/users", page)]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    /// Selects the ACLs that name this user.
    user: Option<String>,
    page: Option<usize>,
    acl_page: Option<usize>,
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    let users = match access::users(&viewer.client.admin()).await {
        Err(failure) if failure.kind() == FailureKind::Refused(ErrorCode::SecurityDisabled) => {
            Vec::new()
        }
        listed => listed?,
    };
    let is_selected = |it: &&ListedUser| query.user.as_ref().is_none_or(|user| *user == it.user);
    let acls: Vec<_> = users.iter().filter(is_selected).flat_map(|it| &it.acls).collect();
    let selection = html! {
        @if let Some(user) = &query.user {
            "Only those of " (ui::name(user)) " · " a href="/users" { "Show all" }
        }
    };
    let body = html! {
        @if users.is_empty() {
            (ui::empty("No users have been added", &html! {
                "Users and their rights take effect in a cluster that was started with "
                code { "thalweg serve --secure" } "."
            }))
            (ui::command(&["user", "add", "NAME"]))
        } @else {
            (user_table(&users, query.page))
            (ui::section("ACLs", &selection, &acl_table(&acls, &query)))
        }
    };
    Ok(viewer.page(Page::new(Section::Users, "Users"), &body))
}

fn user_table(users: &[ListedUser], page: Option<usize>) -> Markup {
    let paging = Paging::new(page, users.len());
    html! {
        div.scroll { table #users {
            thead { tr { th { "User" } th { "Login" } th.num { "ACLs" } th.grow { "Roles" } } }
            tbody { @for it in paging.slice(users) {
                tr {
                    td.mono {
                        a href=(links::with_query("/users", &[("user", &it.user)])) {
                            (ui::name(&it.user))
                        }
                    }
                    td { @if it.blocked { (ui::badge(Tone::Bad, "blocked")) } @else { (it.login()) } }
                    td.num { (it.acls.len()) }
                    td.grow { (ui::name(&it.roles.join("; "))) }
                }
            } }
        } }
        (paging.links(|page| format!("/users?page={page}")))
    }
}

fn acl_table(acls: &[&ShownAcl], query: &Parameters) -> Markup {
    if acls.is_empty() {
        return html! { p.dim { (ui::prose("There are none; `thalweg user grant` adds ACLs.")) } };
    }
    let paging = Paging::new(query.acl_page, acls.len());
    let user = query.user.as_deref().unwrap_or_default();
    let href = |page: usize| {
        links::with_query("/users", &[("user", user), ("acl_page", &page.to_string())])
    };
    html! {
        div.scroll { table #acls {
            thead { tr {
                th { "User" } th { "Permission" } th { "Operation" } th { "Resource" }
                th.grow { "Name" } th.wide { "Host" }
            } }
            tbody { @for acl in paging.slice(acls) {
                @let is_denial = acl.permission == Permission::Deny.name();
                tr {
                    td.mono { (ui::name(&acl.user)) }
                    td { (ui::badge(if is_denial { Tone::Warn } else { Tone::Plain }, acl.permission)) }
                    td { (acl.operation) }
                    td { (acl.resource) }
                    td.mono.grow { (ui::name(&acl.typed_name())) }
                    td.mono.wide { (ui::name(&acl.host)) }
                }
            } }
        } }
        (paging.links(href))
    }
}
