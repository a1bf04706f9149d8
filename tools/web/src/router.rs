//! Joins the routes of the API and the console, behind the checks that every request passes.

use std::sync::LazyLock;

use axum::extract::{Request, State};
use axum::http::header::{ACCEPT, CONTENT_TYPE, COOKIE, SET_COOKIE, WWW_AUTHENTICATE};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, Uri};
use axum::middleware::{Next, from_fn_with_state, map_request};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{MethodRouter, any};
use axum::{Json, Router};
use serde_json::{Value, json};
use thalweg_operations::Failure;

use crate::caller::Visitor;
use crate::changes::{RouteEffect, guard_changes};
use crate::credentials::RequestCredentials;
use crate::error::HttpError;
use crate::forms::{ResultFooter, act_once};
use crate::options::{Access, Options};
use crate::origin::ListedOrigin;
use crate::prefix::{PathPrefix, PrefixRemover};
use crate::registry::{REGISTRY_PREFIX, RegistryTarget};
use crate::route::{API_PREFIX, Route};
use crate::web::Web;
use crate::{api, link, openapi, origin, pages, registry};

const LOGIN_PATH: &str = "/login";

/// The HTTP API and the console. Must be called on the runtime that serves them. Each request needs
/// an [`HttpConnection`](crate::HttpConnection) as an extension.
pub fn router(options: Options) -> Result<Router, Failure> {
    let web = Web::start(options)?;
    pages::start_sampling(&web);
    let mut routes = api::routes();
    routes.push(document_route());
    routes.extend(pages::routes());
    let paths = routes.iter().map(|route| route.path).chain([REGISTRY_PREFIX]);
    let remover = PrefixRemover::new(web.options().path_prefix.clone(), paths);
    let add = |router: Router<Web>, route: Route| {
        let guard = from_fn_with_state((web.clone(), route.effect), guard_changes);
        let mut handler = route.handler.route_layer(guard);
        if route.is_form {
            handler = handler.route_layer(from_fn_with_state(web.clone(), act_once));
        }
        router.route(route.path, handler)
    };
    let router = routes.into_iter().fold(Router::new(), add);
    let paths = ["", "/", "/{*path}"].map(|rest| format!("{REGISTRY_PREFIX}{rest}"));
    let router = paths.iter().fold(router, |router, path| router.route(path, registry_route(&web)));
    let router = router.fallback(unknown_path).method_not_allowed_fallback(unknown_method);
    let router: Router =
        router.layer(from_fn_with_state((web.clone(), REGISTRY_PREFIX), serve)).with_state(web);
    // A layer runs after the routing, so only an outer router can change the path in time.
    let remove_prefix = move |request: Request| std::future::ready(remover.apply(request));
    Ok(Router::new().fallback_service(router).layer(map_request(remove_prefix)))
}

/// Like [`router`], with only the schema registry, at its root.
pub fn registry_router(options: Options) -> Result<Router, Failure> {
    let web = Web::start(options)?;
    let router = Router::new().fallback(registry_route(&web));
    Ok(router.layer(from_fn_with_state((web.clone(), ""), serve)).with_state(web))
}

fn registry_route(web: &Web) -> MethodRouter<Web> {
    any(registry::call)
        .layer(from_fn_with_state((web.clone(), RouteEffect::OfRegistry), guard_changes))
}

/// Makes the document at its first request, because that would be a quarter of a broker's start.
fn document_route() -> Route {
    static DOCUMENT: LazyLock<Value> = LazyLock::new(|| openapi::document(&api::routes()));
    Route::get("/v1/openapi.json", |prefix: PathPrefix| {
        let mut document = DOCUMENT.clone();
        if !prefix.is_empty() {
            document["servers"] = json!([{ "url": prefix.to_string() }]);
        }
        std::future::ready(Json(document))
    })
}

async fn unknown_path(uri: Uri, prefix: PathPrefix) -> HttpError {
    let hint = if prefix.is_empty() {
        "; below a proxy's path, set the broker's http_path_prefix"
    } else {
        ""
    };
    HttpError::not_found(format!(
        "there is nothing at {prefix}{}; the console is at {prefix}/, the schema registry is at \
         {prefix}{REGISTRY_PREFIX}, and {prefix}/v1/openapi.json describes the API{hint}",
        uri.path()
    ))
}

async fn unknown_method(method: Method, uri: Uri) -> HttpError {
    let message =
        format!("{} does not take {method}; the header Allow has its methods", uri.path());
    HttpError::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", message)
}

async fn serve(
    State((web, registry_prefix)): State<(Web, &'static str)>,
    request: Request,
    next: Next,
) -> Response {
    let (mut parts, body) = request.into_parts();
    if let Some(target) = RegistryTarget::of(&parts.method, &parts.uri, registry_prefix) {
        parts.extensions.insert(target);
    }
    let listed = ListedOrigin::of(&parts, web.options());
    if listed.is_some() {
        // A browser adds the console's cookie even to the requests of a page on another port.
        parts.headers.remove(COOKIE);
    }
    let audience = Audience::of(&parts, &web);
    let prefix = PathPrefix::of(&parts);
    let response = if let Err(error) = origin::check(&parts, web.options()) {
        error.into_response()
    } else if let Some(allowed) = listed.as_ref().and_then(|_| ListedOrigin::preflight(&parts)) {
        allowed
    } else if lacks_registry_prefix(&parts) {
        registry::misdirected(parts.uri.path(), &prefix).into_response()
    } else if let Some(token) = token_in_link(&parts, &web) {
        trade_token(token, &parts, &web).await.into_response()
    } else {
        next.run(Request::from_parts(parts, body)).await
    };
    let mut response = prefix.add_to_response(audience.present(response, &web)).await;
    origin::protect(response.headers_mut());
    if let Some(listed) = listed {
        listed.share(response.headers_mut());
    }
    response
}

/// Whether a client of the registry has a URL without the registry's path. Some of its requests,
/// such as `/schemas`, would get a page of the console.
fn lacks_registry_prefix(request: &Parts) -> bool {
    registry::is_from_client(request)
        && request.extensions.get::<RegistryTarget>().is_none()
        && !request.uri.path().starts_with(API_PREFIX)
}

/// The token in the link that `thalweg console` prints.
fn token_in_link(request: &Parts, web: &Web) -> Option<String> {
    let has_token = matches!(web.options().access, Access::Token { .. });
    let query = request.uri.query().filter(|_| has_token && request.uri.path() == "/")?;
    query.strip_prefix("token=").map(str::to_owned)
}

/// Moves the token from the address bar into a cookie.
async fn trade_token(token: String, request: &Parts, web: &Web) -> Result<Response, HttpError> {
    let cookie = Visitor::of(request, web)?.log_in(RequestCredentials::Token(token)).await?;
    Ok(([(SET_COOKIE, cookie)], Redirect::to("/")).into_response())
}

/// The reader of a response, who determines the form of an error.
enum Audience {
    Program,
    /// A client of the schema registry.
    RegistryClient,
    /// A script in a browser. A challenge would make the browser ask for a password.
    Script,
    Person {
        /// `None` if the person has sent a form.
        page: Option<Uri>,
        user: Option<String>,
    },
}

impl Audience {
    fn of(request: &Parts, web: &Web) -> Self {
        let accept =
            request.headers.get(ACCEPT).and_then(|it| it.to_str().ok()).unwrap_or_default();
        let wants_data = accept.contains("json") || accept.contains("text/event-stream");
        if request.extensions.get::<RegistryTarget>().is_some() || lacks_registry_prefix(request) {
            Self::RegistryClient
        } else if !wants_data && !request.uri.path().starts_with(API_PREFIX) {
            Self::Person {
                page: (request.method == Method::GET).then(|| request.uri.clone()),
                user: Visitor::of(request, web).ok().and_then(|visitor| visitor.session_user()),
            }
        } else if request.headers.contains_key("sec-fetch-site")
            || request.headers.contains_key("referer")
        {
            Self::Script
        } else {
            Self::Program
        }
    }

    fn present(self, mut response: Response, web: &Web) -> Response {
        let Some(error) = response.extensions_mut().remove::<HttpError>() else { return response };
        let needs_login = error.status == StatusCode::UNAUTHORIZED && web.has_logins();
        if matches!(self, Self::RegistryClient) {
            response = registry::present(&error);
        }
        match self {
            Self::Program | Self::RegistryClient if needs_login => {
                let challenge =
                    HeaderValue::from_static(r#"Basic realm="thalweg", charset="UTF-8""#);
                response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
                response
            }
            Self::Program | Self::RegistryClient | Self::Script => response,
            Self::Person { page, .. } if needs_login => {
                let next =
                    page.as_ref().and_then(Uri::path_and_query).map_or("/", |it| it.as_str());
                Redirect::to(&link::with_query(LOGIN_PATH, &[("next", next)])).into_response()
            }
            Self::Person { page, user } => {
                let error = if page.is_some() && error.status == StatusCode::METHOD_NOT_ALLOWED {
                    let message = "This address only takes a form, and has no page of its own.";
                    HttpError::new(error.status, "method_not_allowed", message)
                } else {
                    error
                };
                let (mut parts, _json) = response.into_parts();
                parts.headers.remove(CONTENT_TYPE);
                parts.headers.remove("content-length");
                let footer: Option<ResultFooter> = parts.extensions.remove();
                let page = pages::error_page(&error, user.as_deref(), footer.as_ref());
                (parts, page).into_response()
            }
        }
    }
}
