//! As much of HTTP/1.1 as the clients of stand-in servers need.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{self, BufRead, Read, Write};
use std::ops::Range;
use std::sync::Arc;

pub struct Request {
    pub method: String,
    /// The path and the query, as they were sent.
    pub target: String,
    /// Without percent-encoding.
    pub path: String,
    /// Whether its first line has a whole URL.
    pub is_for_proxy: bool,
    pub query: BTreeMap<String, String>,
    /// The names are in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
}

impl Request {
    pub(crate) fn read(stream: &mut impl BufRead) -> io::Result<Self> {
        let mut lines = stream.by_ref().lines();
        let mut line = || lines.next().unwrap_or_else(|| Err(io::ErrorKind::UnexpectedEof.into()));
        let first = line()?;
        let mut headers = BTreeMap::new();
        while let Some((name, value)) = line()?.split_once(':') {
            headers.insert(name.to_ascii_lowercase(), value.trim().to_owned());
        }
        let mut words = first.split(' ');
        let method = words.next().unwrap_or_default();
        let target = words.next().unwrap_or_default();
        let after_scheme = target.strip_prefix("http://");
        let target = after_scheme.and_then(|rest| rest.get(rest.find('/')?..)).unwrap_or(target);
        let is_for_proxy = after_scheme.is_some();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
        let query = pairs
            .map(|(name, value)| (name.to_owned(), decode(&value.replace('+', " "))))
            .collect();
        let length = headers.get("content-length").and_then(|it| it.parse().ok()).unwrap_or(0);
        let mut body = Vec::new();
        if stream.take(length).read_to_end(&mut body)? as u64 != length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(Self {
            method: method.to_owned(),
            target: target.to_owned(),
            path: decode(path),
            is_for_proxy,
            query,
            headers,
            body,
        })
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(String::as_str)
    }
}

fn decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2).unwrap_or(("", part));
        bytes.extend(u8::from_str_radix(digits, 16));
        bytes.extend(rest.as_bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

pub struct Response {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub bytes: Arc<Vec<u8>>,
    /// The part of `bytes` that is the body.
    pub range: Range<usize>,
}

impl Response {
    pub fn text(status: u16, text: String) -> Self {
        Self {
            status,
            headers: Vec::new(),
            range: 0..text.len(),
            bytes: Arc::new(text.into_bytes()),
        }
    }

    pub(crate) fn write(&self, stream: &mut impl Write, has_body: bool) -> io::Result<()> {
        let mut head =
            format!("HTTP/1.1 {} X\r\nContent-Length: {}\r\n", self.status, self.range.len());
        for (name, value) in &self.headers {
            let _ = write!(head, "{name}: {value}\r\n");
        }
        stream.write_all((head + "\r\n").as_bytes())?;
        stream.write_all(if has_body { &self.bytes[self.range.clone()] } else { &[] })
    }
}
