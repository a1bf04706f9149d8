//! Keeps foreign web pages out. A browser sends their requests from the user's machine, and with
//! the user's cookies.
//!
//! The pages of the origins in `http_origins` may use the API, but never with those cookies.

use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_METHOD,
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HOST, ORIGIN, REFERRER_POLICY, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use thalweg_config::{known_host, unknown_host_message};

use crate::error::HttpError;
use crate::options::Options;
use crate::prefix::PREFIX_HEADER;
use crate::route::API_PREFIX;

const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", PREFIX_HEADER, "x-real-ip"];

const POLICY: &str = "default-src 'self'; img-src 'self' data:; object-src 'none'; base-uri 'none'; \
    form-action 'self'; frame-ancestors 'none'";

/// Another origin that the operator has admitted to the API.
pub(crate) struct ListedOrigin(HeaderValue);

impl ListedOrigin {
    pub(crate) fn of(request: &Parts, options: &Options) -> Option<Self> {
        let origin = request.headers.get(ORIGIN)?;
        let is_listed = |listed: &String| listed.as_bytes().eq_ignore_ascii_case(origin.as_bytes());
        let is_for_api =
            request.uri.path().strip_prefix(API_PREFIX).is_some_and(|it| it.starts_with('/'));
        (is_for_api && options.origins.iter().any(is_listed)).then(|| Self(origin.clone()))
    }

    /// The response if a browser asks whether it may send a request (a preflight of CORS).
    pub(crate) fn preflight(request: &Parts) -> Option<Response> {
        let allowed = [
            (ACCESS_CONTROL_ALLOW_METHODS, "GET, POST, PUT, PATCH, DELETE"),
            (ACCESS_CONTROL_ALLOW_HEADERS, "authorization, content-type, last-event-id, *"),
            (ACCESS_CONTROL_MAX_AGE, "600"),
        ];
        let is_preflight = request.method == Method::OPTIONS
            && request.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD);
        is_preflight.then(|| (StatusCode::NO_CONTENT, allowed).into_response())
    }

    /// Lets the page read a response, unless its request had the browser's own credentials.
    pub(crate) fn share(self, response: &mut HeaderMap) {
        response.insert(ACCESS_CONTROL_ALLOW_ORIGIN, self.0);
        response.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("*"));
        response.append(VARY, HeaderValue::from_static("origin"));
    }
}

pub(crate) fn check(request: &Parts, options: &Options) -> Result<(), HttpError> {
    let headers = &request.headers;
    if options.is_local
        && let Some(name) = PROXY_HEADERS.into_iter().find(|name| headers.contains_key(*name))
    {
        return Err(not_local(&format!("has the header {name} of a proxy")));
    }
    let host = headers.get(HOST).map(|host| String::from_utf8_lossy(host.as_bytes()));
    // Every browser sends the header.
    if let Some(host) = &host {
        check_host(host, options)?;
    }
    if ListedOrigin::of(request, options).is_some() {
        return Ok(());
    }
    if let Some(origin) = headers.get(ORIGIN) {
        let origin = String::from_utf8_lossy(origin.as_bytes());
        // Either scheme, because a proxy may have ended TLS.
        let authority = origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"));
        if !authority.zip(host.as_deref()).is_some_and(|(it, host)| it.eq_ignore_ascii_case(host)) {
            return Err(foreign(format!(
                "the request comes from the foreign origin {origin:?}; the broker's setting http_origins admits other pages \
                 to the API, and a proxy must pass on the header Host unchanged"
            )));
        }
    }
    let is_foreign = |site: &HeaderValue| site != "same-origin" && site != "none";
    if headers.get("sec-fetch-site").is_some_and(is_foreign) && !opens_page(request) {
        return Err(foreign("the request comes from a page of another site".to_owned()));
    }
    Ok(())
}

fn check_host(host: &str, options: &Options) -> Result<(), HttpError> {
    let Some(address) = known_host(host, &options.hosts) else {
        let message = unknown_host_message(host);
        return Err(HttpError::new(StatusCode::FORBIDDEN, "unknown_host", message));
    };
    let is_listed = options.hosts.contains(&address.host);
    match address.ip() {
        Some(ip) if options.is_local && !ip.is_loopback() && !is_listed => {
            Err(not_local(&format!("is for {ip}")))
        }
        _ => Ok(()),
    }
}

/// Whether a link opens a page of the console in a window of its own.
fn opens_page(request: &Parts) -> bool {
    let has = |name: &str, value: &str| request.headers.get(name).is_some_and(|it| it == value);
    request.method == Method::GET
        && has("sec-fetch-mode", "navigate")
        && has("sec-fetch-dest", "document")
        && !request.uri.path().starts_with(API_PREFIX)
}

fn not_local(sign: &str) -> HttpError {
    let message = format!(
        "http_api is \"local\", but this request {sign}; set http_api to \"read\" or \"write\" to serve other machines"
    );
    HttpError::new(StatusCode::FORBIDDEN, "not_local", message)
}

fn foreign(message: String) -> HttpError {
    HttpError::new(StatusCode::FORBIDDEN, "foreign_origin", message)
}

/// Forbids browsers to show a response to another origin, or to run anything but the console's own
/// script.
pub(crate) fn protect(response: &mut HeaderMap) {
    for (name, value) in [
        (CONTENT_SECURITY_POLICY, POLICY),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (HeaderName::from_static("cross-origin-resource-policy"), "same-origin"),
        // With `no-referrer`, browsers would send the origin `null` with the console's own forms.
        (REFERRER_POLICY, "same-origin"),
        (CACHE_CONTROL, "no-store"),
    ] {
        response.entry(name).or_insert(HeaderValue::from_static(value));
    }
}
