//! The page `/login`, and logging out.

use axum::http::header::SET_COOKIE;
use axum::response::{Html, IntoResponse, Redirect, Response};
use maud::html;
use serde::Deserialize;

use super::ui::{self, Tone};
use crate::caller::{Credentials, Visitor};
use crate::error::HttpError;
use crate::extract::{Form, Query};
use crate::link;
use crate::route::Route;
use crate::web::Web;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/login", page),
        Route::post("/login", log_in).changes_nothing(),
        Route::post("/logout", log_out).changes_nothing(),
    ]
}

#[derive(Deserialize)]
struct Parameters {
    /// The page that has asked for the login.
    #[serde(default)]
    next: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    user: String,
    password: String,
    token: String,
    next: String,
}

async fn page(web: Web, Query(query): Query<Parameters>) -> Response {
    if !web.has_logins() {
        return Redirect::to("/").into_response();
    }
    form("", &query.next, None).into_response()
}

async fn log_in(visitor: Visitor, Form(fields): Form<Fields>) -> Response {
    let Fields { user, password, token, next } = fields;
    let credentials = match token.trim() {
        "" => Credentials::Password { user: user.clone(), password },
        token => Credentials::Token(token.to_owned()),
    };
    match visitor.log_in(credentials).await {
        Ok(cookie) => ([(SET_COOKIE, cookie)], Redirect::to(link::local(&next))).into_response(),
        Err(error) => (error.status, form(&user, &next, Some(&error))).into_response(),
    }
}

async fn log_out(visitor: Visitor) -> Response {
    ([(SET_COOKIE, visitor.log_out())], Redirect::to("/login")).into_response()
}

fn form(user: &str, next: &str, error: Option<&HttpError>) -> Html<String> {
    let body = html! {
        main.entrance {
            div.brand { (ui::logo()) "Thalweg" }
            form #login .form method="post" action="/login" {
                h1 { "Log in" }
                @if let Some(error) = error {
                    div #login-error role="alert" { (ui::notice(Tone::Bad, &ui::prose(&error.message))) }
                }
                input type="hidden" name="next" value=(next);
                label.field {
                    span { "User" }
                    input #user name="user" value=(user) autocomplete="username" autocapitalize="none"
                        spellcheck="false" autofocus[user.is_empty()];
                }
                label.field {
                    span { "Password" }
                    input #password type="password" name="password" autocomplete="current-password"
                        autofocus[!user.is_empty()];
                }
                button.primary { "Log in" }
                details {
                    summary { "Use a token instead" }
                    label.field {
                        span { "Token" }
                        input #token type="password" name="token" autocomplete="off";
                    }
                }
            }
            p.dim { "The console has the rights of your user, as any other client." }
        }
    };
    Html(ui::document("Log in", &body).into_string())
}
