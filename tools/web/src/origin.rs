//! Keeps foreign web pages out. A browser sends their requests from the user's machine, and with the user's cookies.

use std::net::IpAddr;

use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HOST, ORIGIN, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};

use crate::error::HttpError;
use crate::options::Options;
use crate::route::API_PREFIX;

const PROXY_HEADERS: [&str; 5] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-real-ip"];

const POLICY: &str = "default-src 'self'; img-src 'self' data:; object-src 'none'; base-uri 'none'; \
    form-action 'self'; frame-ancestors 'none'";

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
    if let Some(origin) = headers.get(ORIGIN) {
        let origin = String::from_utf8_lossy(origin.as_bytes());
        // Either scheme, because a proxy may have ended TLS.
        let authority = origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"));
        if !authority.zip(host.as_deref()).is_some_and(|(it, host)| it.eq_ignore_ascii_case(host)) {
            return Err(foreign(format!(
                "the request comes from the foreign origin {origin:?}; a proxy must pass on the header Host unchanged"
            )));
        }
    }
    let is_foreign = |site: &HeaderValue| site != "same-origin" && site != "none";
    if headers.get("sec-fetch-site").is_some_and(is_foreign) && !opens_page(request) {
        return Err(foreign("the request comes from a page of another site".to_owned()));
    }
    Ok(())
}

/// Refuses names whose owner could point them at this server, which would make the owner's pages its origin (DNS rebinding).
fn check_host(host: &str, options: &Options) -> Result<(), HttpError> {
    let authority = host.parse::<Authority>().ok().filter(|_| !host.contains('@'));
    let name = authority.as_ref().map_or("", Authority::host).trim_matches(['[', ']']);
    let is_named = |known: &str| known.eq_ignore_ascii_case(name);
    if is_named("localhost") || options.hosts.iter().any(|known| is_named(known)) {
        return Ok(());
    }
    match name.parse::<IpAddr>() {
        Ok(address) if options.is_local && !address.to_canonical().is_loopback() => {
            Err(not_local(&format!("is for {address}")))
        }
        Ok(_) => Ok(()),
        Err(_) => Err(HttpError::new(
            StatusCode::FORBIDDEN,
            "unknown_host",
            format!(
                "the host {host:?} is unknown here; use an IP address or localhost, or add the name to the broker's \
                 setting http_hosts"
            ),
        )),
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

/// Forbids browsers to show a response to another origin, or to run anything but the console's own script.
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
