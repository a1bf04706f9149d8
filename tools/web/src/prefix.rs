//! Serves the console and the API below a proxy's path, such as `/thalweg`.
//!
//! Routes and pages know only paths from the root. The prefix is removed from a request before it
//! is routed, and is added to the links and the redirect of each response. So no page can forget
//! the prefix.

use std::convert::Infallible;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{FromRequestParts, Request};
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE, LOCATION};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, Uri};
use axum::response::{IntoResponse, Response};

/// The header in which a proxy names the prefix.
pub(crate) const PREFIX_HEADER: &str = "x-forwarded-prefix";

/// The attributes of the console's markup whose values are addresses.
const LINK_ATTRIBUTES: [&str; 7] =
    ["href", "src", "action", "formaction", "data-url", "data-search", "data-command"];

const BYTES_MAX: usize = 255;

/// Empty, or a path without a final slash. Needs no escapes in HTML, in a header or in a cookie.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PathPrefix(String);

impl FromStr for PathPrefix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let path = text.strip_suffix('/').unwrap_or(text);
        let is_plain = |sign: char| sign.is_ascii_alphanumeric() || "-._~%@:".contains(sign);
        let is_segment =
            |segment: &str| !matches!(segment, "" | "." | "..") && segment.chars().all(is_plain);
        let is_path = path.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_segment));
        if path.is_empty() || (is_path && path.len() <= BYTES_MAX) {
            return Ok(Self(path.to_owned()));
        }
        Err(format!(
            "{text:?} is not a path such as \"/thalweg\": begin with a slash, leave out scheme and host, and use at \
             most {BYTES_MAX} letters, digits, single slashes and characters of -._~%@:"
        ))
    }
}

impl fmt::Display for PathPrefix {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl PathPrefix {
    /// The prefix below which the sender of the request sees this server.
    pub(crate) fn of(request: &Parts) -> Self {
        request.extensions.get().cloned().unwrap_or_default()
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The rest of a path that begins with the prefix.
    fn strip(&self, uri: &Uri) -> Option<Uri> {
        let rest = uri.path_and_query()?.as_str().strip_prefix(&self.0)?;
        match rest.chars().next() {
            Some('/') => rest.parse().ok(),
            None | Some('?') => format!("/{rest}").parse().ok(),
            Some(_) => None,
        }
    }

    /// Adds the prefix to each link from the root. Texts and values cannot look like such a link,
    /// because the markup escapes their quotes.
    pub(crate) fn add_to_links(&self, mut html: String) -> String {
        if !self.is_empty() {
            for name in LINK_ATTRIBUTES {
                html = html.replace(&format!(" {name}=\"/"), &format!(" {name}=\"{self}/"));
            }
        }
        html
    }

    /// Adds the prefix to a redirect within this site, and to the links of a page.
    pub(crate) async fn add_to_response(&self, response: Response) -> Response {
        if self.is_empty() {
            return response;
        }
        let (mut parts, body) = response.into_parts();
        let text = |name| parts.headers.get(name).and_then(|value| value.to_str().ok());
        let is_page = text(CONTENT_TYPE).is_some_and(|media| media.starts_with("text/html"));
        let target = text(LOCATION).filter(|target| target.starts_with('/'));
        if let Some(Ok(target)) = target.map(|path| HeaderValue::try_from(format!("{self}{path}")))
        {
            parts.headers.insert(LOCATION, target);
        }
        if !is_page {
            return Response::from_parts(parts, body);
        }
        // A page is never a stream, so it is in memory already.
        let Ok(page) = axum::body::to_bytes(body, usize::MAX).await else {
            return StatusCode::INTERNAL_SERVER_ERROR.into_response();
        };
        parts.headers.remove(CONTENT_LENGTH);
        let page = self.add_to_links(String::from_utf8_lossy(&page).into_owned());
        Response::from_parts(parts, Body::from(page))
    }
}

impl<S: Send + Sync> FromRequestParts<S> for PathPrefix {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Infallible> {
        Ok(Self::of(parts))
    }
}

/// Finds the prefix of each request, and removes the prefix unless the proxy has done so.
#[derive(Clone)]
pub(crate) struct PrefixRemover {
    configured: PathPrefix,
    /// The first segment of each route.
    roots: Arc<[&'static str]>,
}

impl PrefixRemover {
    pub(crate) fn new(configured: PathPrefix, paths: impl Iterator<Item = &'static str>) -> Self {
        Self { configured, roots: paths.map(first_segment).collect() }
    }

    /// Leaves the prefix in the request's extensions.
    pub(crate) fn apply(&self, mut request: Request) -> Request {
        let prefix = if self.configured.is_empty() {
            // A forged header changes only the links in the response to its sender.
            let header = request.headers().get(PREFIX_HEADER);
            header.and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or_default()
        } else {
            self.configured.clone()
        };
        // Below the prefix `/topics`, the path `/topics/a` has two meanings. The route wins.
        if !self.roots.contains(&first_segment(&prefix.0))
            && let Some(rest) = prefix.strip(request.uri())
        {
            *request.uri_mut() = rest;
        }
        request.extensions_mut().insert(prefix);
        request
    }
}

fn first_segment(path: &str) -> &str {
    path.split('/').nth(1).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use maud::html;

    use super::*;

    /// The prefix and the routed path of a request.
    fn routed(configured: &str, header: &str, path: &str) -> String {
        let routes = ["/", "/topics/{topic}"].into_iter();
        let request = Request::builder().uri(path).header(PREFIX_HEADER, header);
        let request = request.body(Body::empty()).unwrap();
        let request = PrefixRemover::new(configured.parse().unwrap(), routes).apply(request);
        let (parts, _) = request.into_parts();
        format!("{} {}", PathPrefix::of(&parts), parts.uri)
    }

    #[test]
    fn prefix_is_removed_unless_the_proxy_has_done_so() {
        for (path, rest) in [
            ("/a/b/topics/x%2Fy?q=1", "/topics/x%2Fy?q=1"),
            ("/topics/a/b", "/topics/a/b"),
            ("/a/b", "/"),
            ("/a/b?token=1", "/?token=1"),
            ("/a/bc", "/a/bc"),
        ] {
            assert_eq!(routed("/a/b/", "/other", path), format!("/a/b {rest}"));
            assert_eq!(routed("", "/a/b", path), format!("/a/b {rest}"));
        }
        assert_eq!(routed("/topics", "", "/topics/a"), "/topics /topics/a");
    }

    #[test]
    fn prefix_is_a_plain_path_on_this_site() {
        for wrong in ["a", "//a.test", "https://a.test/a", "/a/../b", "/a\"", "/a;b", "/\\a", "/a?"]
        {
            assert!(wrong.parse::<PathPrefix>().is_err(), "{wrong}");
            assert_eq!(routed("/", wrong, "/topics/a"), " /topics/a");
        }
    }

    #[test]
    fn only_links_get_the_prefix() {
        let text = r#" href="/b""#;
        let page = |root: &str| {
            let markup = html! {
                a href={ (root) "/b" } title=(text) data-key="/" { (text) }
                a href="?page=2" {}
                button formaction={ (root) "/" } value="/b" {}
            };
            markup.into_string()
        };
        assert_eq!("/a".parse::<PathPrefix>().unwrap().add_to_links(page("")), page("/a"));
    }
}
