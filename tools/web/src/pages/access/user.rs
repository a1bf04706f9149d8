//! The page `/users/U`: the ACLs of a user, and the forms that change its roles and its login.

use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;
use thalweg_operations::access::{self, ListedUser, Restriction};
use thalweg_operations::values;

use super::roles::RoleForm;
use super::{acls, frame, quotas};
use crate::error::HttpError;
use crate::extract::{Form, Path, Query};
use crate::pages::command_line::CommandLine;
use crate::pages::form::{self, ChangeNotice, DeletionConfirmation};
use crate::pages::question;
use crate::pages::ui::{self, Tone, links};
use crate::pages::viewer::Viewer;
use crate::route::Route;

const FORMER_PASSWORD_KEPT: &str = "7d";

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/users/{user}", show),
        Route::post("/users/{user}/roles", change_roles),
        Route::post("/users/{user}/roles/command", typed_command).changes_nothing(),
        Route::post("/users/{user}/password", set_password),
        Route::post("/users/{user}/end-former-password", end_former_password),
        Route::post("/users/{user}/block", block),
        Route::post("/users/{user}/unblock", unblock),
        Route::post("/users/{user}/delete", delete),
    ]
}

#[derive(Debug, Deserialize)]
struct Parameters {
    page: Option<usize>,
}

async fn show(
    viewer: Viewer,
    Path(name): Path<String>,
    Query(query): Query<Parameters>,
) -> Result<Response, HttpError> {
    if viewer.is_refresh {
        // Only the sidebar is live.
        return Ok(viewer.page(frame::head(&name), &html! {}));
    }
    page(&viewer, &name, &RoleForm::default(), None, query.page).await
}

async fn typed_command(
    viewer: Viewer,
    Path(name): Path<String>,
    Form(roles): Form<RoleForm>,
) -> Html {
    form::command_fragment(&viewer, &command(&roles, &name))
}

async fn change_roles(
    viewer: Viewer,
    Path(name): Path<String>,
    Form(typed): Form<RoleForm>,
) -> Result<Response, HttpError> {
    match grant_or_revoke(&viewer, &name, &typed).await {
        Err(error) => reported(&viewer, &name, &typed, Err(error)).await,
        page => page,
    }
}

async fn grant_or_revoke(
    viewer: &Viewer,
    name: &str,
    typed: &RoleForm,
) -> Result<Response, HttpError> {
    let admin = viewer.client.admin();
    let roles = typed.roles()?;
    let done = if !typed.revoke {
        frame::acl_report("Added", access::grant(&admin, name, &roles).await?)
    } else if let Some(page) = frame::question(viewer, name, Restriction::Revoke(&roles)).await? {
        return Ok(page);
    } else {
        frame::acl_report("Removed", access::revoke(&admin, name, &roles).await?)
    };
    reported(viewer, name, &RoleForm::default(), Ok(done)).await
}

#[derive(Debug, Deserialize)]
struct PasswordForm {
    /// A time such as `1d`; empty if the former password ends at once.
    #[serde(default)]
    keep_former: String,
}

async fn set_password(
    viewer: Viewer,
    Path(name): Path<String>,
    Form(typed): Form<PasswordForm>,
) -> Result<Response, HttpError> {
    let kept = form::optional("keep_former", &typed.keep_former, values::duration_with_unit)?;
    if kept.is_none()
        && let Some(page) = frame::question(&viewer, &name, Restriction::ReplacePassword).await?
    {
        return Ok(page);
    }
    let password = access::generate_password();
    match access::set_password(&viewer.client.admin(), &name, &password, kept).await {
        Ok(changed) => Ok(frame::password_page(&viewer, &name, &password, &changed.warnings)),
        Err(failure) => reported(&viewer, &name, &RoleForm::default(), Err(failure.into())).await,
    }
}

async fn end_former_password(
    viewer: Viewer,
    Path(name): Path<String>,
) -> Result<Response, HttpError> {
    if let Some(page) = frame::question(&viewer, &name, Restriction::EndFormerPassword).await? {
        return Ok(page);
    }
    let ended = access::end_former_password(&viewer.client.admin(), &name).await?;
    let done = form::reported(ended, |_| "The former password no longer works.".to_owned());
    reported(&viewer, &name, &RoleForm::default(), Ok(done)).await
}

async fn block(viewer: Viewer, Path(name): Path<String>) -> Result<Response, HttpError> {
    if let Some(page) = frame::question(&viewer, &name, Restriction::Block).await? {
        return Ok(page);
    }
    let blocked = access::block(&viewer.client.admin(), &name).await?;
    let done = form::reported(blocked, |_| format!("User {name} is blocked."));
    reported(&viewer, &name, &RoleForm::default(), Ok(done)).await
}

async fn unblock(viewer: Viewer, Path(name): Path<String>) -> Result<Response, HttpError> {
    let unblocked = access::unblock(&viewer.client.admin(), &name).await?;
    let done = form::reported(unblocked, |_| format!("User {name} is no longer blocked."));
    reported(&viewer, &name, &RoleForm::default(), Ok(done)).await
}

async fn delete(
    viewer: Viewer,
    Path(name): Path<String>,
    Form(confirmation): Form<DeletionConfirmation>,
) -> Result<Response, HttpError> {
    confirmation.check("user", &name)?;
    if let Some(page) = frame::question(&viewer, &name, Restriction::RemoveUser).await? {
        return Ok(page);
    }
    let removed = access::remove_user(&viewer.client.admin(), &name).await?;
    let done = form::reported(removed, |_| {
        format!("The password, the rights and the quotas of user {name} are deleted.")
    });
    let last_line = html! {
        p {
            a #show-users href="/users" { "Show all users" } ". "
            span.dim { "A name stays in that list while it has denials." }
        }
    };
    Ok(frame::report_page(&viewer, &name, &Ok(done), &last_line))
}

async fn reported(
    viewer: &Viewer,
    name: &str,
    typed: &RoleForm,
    report: ChangeNotice,
) -> Result<Response, HttpError> {
    frame::with_report(viewer, page(viewer, name, typed, Some(&report), None).await, &report)
}

fn command<'a>(typed: &RoleForm, name: &'a str) -> CommandLine<'a> {
    typed.command(if typed.revoke { "user revoke" } else { "user grant" }, name)
}

/// Every name has a page, because the user of a certificate or a token needs no entry.
async fn page(
    viewer: &Viewer,
    name: &str,
    typed: &RoleForm,
    report: Option<&ChangeNotice>,
    acl_page: Option<usize>,
) -> Result<Response, HttpError> {
    let user = access::users(&viewer.client.admin()).await?.into_iter().find(|it| it.user == name);
    let href = links::user(name);
    let user = user.as_ref();
    let own: Vec<_> = user.iter().flat_map(|user| &user.acls).collect();
    let refusal = access::check_changeable(name).err().map(HttpError::from);
    let may_change = frame::may_change_users(viewer) && refusal.is_none();
    let quotas = if refusal.is_none() {
        quotas::of_user(viewer, name).await
    } else {
        html! {}
    };
    let login_forms = match user {
        Some(user) if may_change => login_forms(viewer, user).await?,
        _ => html! {},
    };
    let body = html! {
        div.stack {
            (form::report(report))
            @match (user, &refusal) {
                (Some(user), _) => { (summary(user)) }
                (None, Some(refusal)) => { p { (ui::prose(&refusal.message)) } }
                (None, None) => { p { "No password and no ACL is stored for this name." } }
            }
        }
        (ui::section("ACLs", &html! {}, &acls::table(viewer, &own, &href, acl_page)))
        (quotas)
        @if may_change {
            section { div.columns {
                (ui::section("Change roles", &html! {}, &role_form(viewer, name, typed)))
                (login_forms)
            } }
        }
    };
    Ok(viewer.page(frame::head(name), &body))
}

fn summary(user: &ListedUser) -> Html {
    html! {
        p #user-summary {
            @if user.blocked { (ui::badge(Tone::Bad, "blocked")) " · " }
            "Login: " (user.login()) " · Roles: "
            @if user.roles.is_empty() { "none" } @else { (ui::name(&user.roles.join("; "))) }
        }
    }
}

fn role_form(viewer: &Viewer, name: &str, typed: &RoleForm) -> Html {
    let action = format!("{}/roles", links::user(name));
    html! {
        form #roles-form .form method="post" action=(action) data-command={ (action) "/command" } {
            div.buttons {
                label.check { input #roles-grant type="radio" name="revoke" value="false" checked[!typed.revoke]; "Grant" }
                label.check { input #roles-revoke type="radio" name="revoke" value="true" checked[typed.revoke]; "Revoke" }
            }
            (typed.fields())
            div.buttons { button #roles-submit { "Change the roles" } }
            (command(typed, name).markup(viewer))
        }
    }
}

/// Begins the change of a password without an outage, or ends it.
fn rotation_form(viewer: &Viewer, user: &ListedUser) -> Html {
    let href = links::user(&user.user);
    let command = CommandLine::new("user password", &user.user);
    html! {
        @if user.former_password_until_ms.is_some() {
            form.form method="post" action={ (href) "/end-former-password" } {
                p { "The former password still works. Ending it closes the connections that use it." }
                div.buttons { button #user-end-former { "End the former password" } }
                (command.flag("--end-former").markup(viewer))
            }
        } @else {
            form.form method="post" action={ (href) "/password" } {
                input type="hidden" name="keep_former" value=(FORMER_PASSWORD_KEPT);
                p { "Both passwords work for seven days, so that clients can move without an outage." }
                div.buttons { button #user-rotate { "Add a new password" } }
                (command.option("--keep-former", FORMER_PASSWORD_KEPT).markup(viewer))
            }
        }
    }
}

async fn login_forms(viewer: &Viewer, user: &ListedUser) -> Result<Html, HttpError> {
    let name = user.user.as_str();
    let removal = Restriction::RemoveUser.preview(&viewer.client.admin(), name).await?;
    let href = links::user(&user.user);
    let action = |path: &str, subcommand: &'static str, effect: &str, button: &str| {
        html! {
            form.form method="post" action={ (href) "/" (path) } {
                p { (effect) }
                div.buttons { button id={ "user-" (path) } { (button) } }
                (CommandLine::new(subcommand, name).markup(viewer))
            }
        }
    };
    let deletion = html! {
        (frame::effect(&removal))
        (question::previewed(&removal))
        (CommandLine::new("user remove", name).markup(viewer))
    };
    Ok(html! {
        div {
            @if !user.mechanisms.is_empty() {
                @let effect = "The former password stops working, and the user's connections are closed.";
                (ui::section("Password", &html! {}, &html! {
                    (rotation_form(viewer, user))
                    (action("password", "user password", effect, "Set a new password"))
                }))
            }
            (ui::section("Blocking", &html! {}, &if user.blocked {
                action("unblock", "user unblock", "The user is denied everything, whatever its roles are.", "Unblock the user")
            } else {
                action("block", "user block", "A blocked user is denied everything, and keeps its roles.", "Block the user")
            }))
            (ui::section("Delete the user", &html! {}, &DeletionConfirmation::form(&format!("{href}/delete"), "user", name, &deletion)))
        }
    })
}
