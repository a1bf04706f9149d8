//! The page `/new-user`. It is not below `/users`, where any word may be the name of a user.

use axum::response::Response;
use maud::{Html, html};
use thalweg_operations::access;

use super::frame;
use super::roles::RoleForm;
use crate::error::HttpError;
use crate::extract::Form;
use crate::pages::command_line::CommandLine;
use crate::pages::form;
use crate::pages::ui::{self, Icon};
use crate::pages::viewer::Viewer;
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/new-user", blank),
        Route::post("/new-user", add),
        Route::post("/new-user/command", typed_command).changes_nothing(),
    ]
}

async fn blank(viewer: Viewer) -> Response {
    page(&viewer, &RoleForm::default(), None)
}

async fn typed_command(viewer: Viewer, Form(new): Form<RoleForm>) -> Html {
    form::command_fragment(&viewer, &command(&new))
}

async fn add(viewer: Viewer, Form(new): Form<RoleForm>) -> Response {
    added(&viewer, &new).await.unwrap_or_else(|error| page(&viewer, &new, Some(&error)))
}

async fn added(viewer: &Viewer, new: &RoleForm) -> Result<Response, HttpError> {
    let name = form::required("name", new.name.trim(), access::user_name)?;
    let password = access::generate_password();
    let added = access::add_user(&viewer.client.admin(), &name, &password, &new.roles()?).await?;
    Ok(frame::password_page(viewer, &name, &password, &added.warnings))
}

fn command(new: &RoleForm) -> CommandLine<'_> {
    new.command("user add", Some(new.name.trim()).filter(|name| !name.is_empty()).unwrap_or("NAME"))
}

fn page(viewer: &Viewer, new: &RoleForm, error: Option<&HttpError>) -> Response {
    let body = html! {
        form #user-form .form method="post" action="/new-user" data-command="/new-user/command" {
            (form::error(error))
            label.field {
                span { "Name" }
                input #user-name .mono name="name" value=(new.name) required autofocus autocomplete="off";
                small { "The next page shows the user's password" }
            }
            (new.fields())
            div.buttons {
                button #user-submit .primary disabled[!frame::may_change_users(viewer)] { (ui::icon(Icon::Plus)) "Add the user" }
                a.button.quiet href="/users" { "Cancel" }
            }
            (command(new).markup(viewer))
        }
    };
    form::with_status(viewer.page(frame::head("New user"), &body), error)
}
