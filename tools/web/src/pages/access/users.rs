//! The page `/users`: all users with their roles.

use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::access::{self, ListedUser};

use super::{acls, frame, new_user, quotas, user};
use crate::error::HttpError;
use crate::extract::Query;
use crate::pages::command_line::CommandLine;
use crate::pages::ui::{self, Paging, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

pub(in crate::pages) fn routes() -> Vec<Route> {
    let own = vec![Route::get("/users", page)];
    [own, new_user::routes(), user::routes(), acls::routes(), quotas::routes()]
        .into_iter()
        .flatten()
        .collect()
}

#[derive(Debug, Deserialize)]
struct Parameters {
    /// Leads to the page of this user.
    user: Option<String>,
    page: Option<usize>,
}

async fn page(viewer: Viewer, Query(query): Query<Parameters>) -> Result<Response, HttpError> {
    if let Some(user) = query.user {
        return Ok(Redirect::to(&links::user(&user)).into_response());
    }
    let body = access::users(&viewer.client.admin()).await.map(|users| {
        if !users.is_empty() {
            return table(&users, query.page);
        }
        let hint = html! {
            p { @if frame::may_change_users(&viewer) { "Add a user here, or in a terminal:" } @else { "An admin adds a user with:" } }
            (CommandLine::new("user add", "NAME").markup(&viewer))
        };
        ui::empty("There are no users besides admin yet", &hint)
    });
    frame::tab(&viewer, "/users", body)
}

fn table(users: &[ListedUser], page: Option<usize>) -> Html {
    let paging = Paging::new(page, users.len());
    let table = ui::ColumnTable::new("users", paging.slice(users))
        .column("User", "mono wraps", |user| ui::link(&links::user(&user.user), &user.user))
        .column("Login", "", |user| {
 html! { @if user.blocked { (ui::badge(Tone::Bad, "blocked")) } @else { (user.login()) } }
})
        .column("ACLs", "num wide", |user| user.acls.len())
        .column("Roles", "grow", |user| ui::name(&user.roles.join("; ")));
    html! { (table) (paging.links(|page| format!("/users?page={page}"))) }
}
