//! The page `/login`, the way to an OIDC provider and back, and logging out.

use axum::http::Uri;
use axum::http::header::SET_COOKIE;
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use maud::{Html, html};
use serde::Deserialize;

use super::ui::{self, Tone};
use crate::caller::Visitor;
use crate::credentials::RequestCredentials;
use crate::error::HttpError;
use crate::extract::{Form, Query};
use crate::link;
use crate::provider::Callback;
use crate::route::Route;
use crate::web::Web;

const PROVIDER_PATH: &str = "/login/provider";

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/login", page),
        Route::post("/login", log_in).changes_nothing(),
        Route::get(PROVIDER_PATH, leave_for_provider),
        Route::get(Callback::PATH, return_from_provider),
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

async fn page(web: Web, visitor: Visitor, Query(query): Query<Parameters>) -> Response {
    if !web.has_logins() {
        return Redirect::to("/").into_response();
    }
    form(&web, "", &query.next, &certificate_notice(&visitor)).into_response()
}

async fn log_in(web: Web, visitor: Visitor, Form(fields): Form<Fields>) -> Response {
    let Fields { user, password, token, next } = fields;
    let credentials = match token.trim() {
        "" => RequestCredentials::Password { user: user.clone(), password },
        token => RequestCredentials::Token(token.to_owned()),
    };
    match visitor.log_in(credentials).await {
        Ok(cookie) => ([(SET_COOKIE, cookie)], Redirect::to(link::local(&next))).into_response(),
        Err(error) => failed(&web, &user, &next, &error),
    }
}

/// A link leads here, because the content security policy keeps forms on this site.
async fn leave_for_provider(
    web: Web,
    visitor: Visitor,
    Query(query): Query<Parameters>,
) -> Response {
    if !web.has_logins() {
        return Redirect::to("/").into_response();
    }
    match visitor.leave_for_provider(&query.next).await {
        Ok((url, cookie)) => ([(SET_COOKIE, cookie)], Redirect::to(&url)).into_response(),
        Err(error) => failed(&web, "", &query.next, &error),
    }
}

async fn return_from_provider(web: Web, visitor: Visitor, uri: Uri) -> Response {
    if !web.has_logins() {
        return Redirect::to("/").into_response();
    }
    let callback = Callback::parse(uri.query().unwrap_or_default());
    let (login, ended) = match visitor.pending_login(&callback) {
        Ok(pending) => pending,
        Err(error) => return failed(&web, "", "/", &error),
    };
    match visitor.return_from_provider(&login, &callback).await {
        Ok(session) => {
            let cookies = AppendHeaders([(SET_COOKIE, session), (SET_COOKIE, ended)]);
            (cookies, Redirect::to(&login.next)).into_response()
        }
        Err(error) => {
            ([(SET_COOKIE, ended)], failed(&web, "", &login.next, &error)).into_response()
        }
    }
}

async fn log_out(visitor: Visitor) -> Response {
    ([(SET_COOKIE, visitor.log_out())], Redirect::to("/login")).into_response()
}

fn failed(web: &Web, user: &str, next: &str, error: &HttpError) -> Response {
    let notice = html! {
        div #login-error role="alert" { (ui::notice(Tone::Bad, &ui::prose(&error.message))) }
    };
    (error.status, form(web, user, next, &notice)).into_response()
}

/// Explains why a browser that has shown a certificate is still asked to log in.
fn certificate_notice(visitor: &Visitor) -> Html {
    let Some(user) = visitor.certificate_user() else { return html! {} };
    let notice = html! {
        "Your certificate names the user " code { (ui::name(user)) } ", but a certificate alone cannot log in here. "
        "Use a password or a token, or run " code { "thalweg console" } " with that certificate on your machine."
    };
    html! { div #login-certificate { (ui::notice(Tone::Warn, &notice)) } }
}

/// The name by which people know the provider.
fn host_of(issuer: &str) -> &str {
    issuer.trim_start_matches("https://").split('/').next().unwrap_or(issuer)
}

fn form(web: &Web, user: &str, next: &str, notice: &Html) -> Html {
    let provider = web.provider().map(|provider| host_of(provider.issuer()));
    let body = html! {
        main.entrance {
            div.brand { (ui::logo()) "Thalweg" }
            form #login .form method="post" action="/login" {
                h1 { "Log in" }
                (notice)
                @if let Some(provider) = provider {
                    a #provider .button.primary href=(link::with_query(PROVIDER_PATH, &[("next", next)])) autofocus[user.is_empty()] {
                        "Log in with " (provider)
                    }
                    p.dim.alternative { "or with a password" }
                }
                input type="hidden" name="next" value=(next);
                label.field {
                    span { "User" }
                    input #user name="user" value=(user) autocomplete="username" autocapitalize="none"
                        spellcheck="false" autofocus[user.is_empty() && provider.is_none()];
                }
                label.field {
                    span { "Password" }
                    input #password type="password" name="password" autocomplete="current-password"
                        autofocus[!user.is_empty()];
                }
                button.primary[provider.is_none()] { "Log in" }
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
    ui::document("Log in", &body)
}
