//! The console's cookies: with a session's id or the token of `thalweg console`, and with a login
//! at the provider.

use std::time::Duration;

use axum::http::header::{COOKIE, FORWARDED, HOST, ORIGIN};
use axum::http::{HeaderMap, HeaderValue};

use crate::prefix::PathPrefix;

pub(super) struct Cookie {
    /// Contains the port, because browsers share cookies between all ports of a host, and each
    /// broker has its own sessions.
    name: String,
    /// Keeps the cookie from the other programs behind the same proxy.
    path: String,
    is_secure: bool,
    pub(super) value: Option<String>,
}

impl Cookie {
    pub(super) fn read(name: &str, headers: &HeaderMap, is_https: bool, path: &PathPrefix) -> Self {
        // The header `Origin` of a login reveals HTTPS even behind a proxy that adds no header.
        // Other requests lack `Origin`, so it decides only the attribute `Secure`, not the cookie's
        // name.
        let is_secure = is_https
            || headers.get(ORIGIN).is_some_and(|origin| origin.as_bytes().starts_with(b"https://"));
        let host = headers.get(HOST).and_then(|host| host.to_str().ok());
        let port = host.and_then(|host| host.rsplit_once(':')?.1.parse::<u16>().ok());
        // With either prefix, a browser does not accept the cookie over plain HTTP. `__Host-` also
        // excludes sibling domains, but needs the path `/`.
        let prefix = match (is_https, path.is_empty()) {
            (true, true) => "__Host-",
            (true, false) => "__Secure-",
            (false, _) => "",
        };
        let name = format!("{prefix}{name}-{}", port.unwrap_or_default());
        let value = headers.get_all(COOKIE).iter().find_map(|line| {
            // Other programs on this host may have set cookies that are not UTF-8.
            let line = String::from_utf8_lossy(line.as_bytes());
            let mut pairs = line.split(';').filter_map(|pair| pair.trim().split_once('='));
            pairs.find(|(key, _)| *key == name).map(|(_, value)| value.to_owned())
        });
        let path = if path.is_empty() { "/".to_owned() } else { path.to_string() };
        Self { name, path, is_secure, value }
    }

    /// The value of the header `Set-Cookie`. `token` consists of visible ASCII characters.
    pub(super) fn set(&self, token: &str) -> HeaderValue {
        self.header(token, "")
    }

    pub(super) fn set_for(&self, token: &str, lifetime: Duration) -> HeaderValue {
        self.header(token, &format!("; Max-Age={}", lifetime.as_secs()))
    }

    pub(super) fn clear(&self) -> HeaderValue {
        self.set_for("", Duration::ZERO)
    }

    fn header(&self, value: &str, lifetime: &str) -> HeaderValue {
        let secure = if self.is_secure { "; Secure" } else { "" };
        let Self { name, path, .. } = self;
        // `Lax` lets a link in a chat open a page. The check of the origin stops all other foreign
        // requests.
        let text = format!("{name}={value}; Path={path}; HttpOnly; SameSite=Lax{secure}{lifetime}");
        HeaderValue::try_from(text).expect("the name, the path and the token are ASCII")
    }
}

/// Whether the proxy next to the browser has ended TLS. A forged header only restricts the cookie
/// of its sender.
pub(super) fn is_forwarded_https(headers: &HeaderMap) -> bool {
    let first = |name: &str| headers.get(name)?.to_str().ok()?.split(',').next();
    let forwarded = first(FORWARDED.as_str()).and_then(|element| {
        let mut pairs = element.split(';').filter_map(|pair| pair.trim().split_once('='));
        pairs.find(|(name, _)| name.eq_ignore_ascii_case("proto")).map(|(_, value)| value)
    });
    let scheme = forwarded.or_else(|| first("x-forwarded-proto"));
    scheme.is_some_and(|scheme| scheme.trim_matches([' ', '"']).eq_ignore_ascii_case("https"))
}
