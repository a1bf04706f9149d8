//! Gets a small document over HTTP or HTTPS, on a connection of its own, also as the response to a
//! form.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Bounds the size of the document and follows no redirect. The caller sets the deadline.

use std::pin::Pin;
use std::{fmt, io};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, HOST, USER_AGENT};
use hyper::http::request::Builder;
use hyper::http::uri::Authority;
use hyper::{Method, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use thalweg_tls::{HandshakeError, Stream, Trust, client_config, server_name};
use tokio::net::TcpStream;

const BODY_BYTES_MAX: usize = 1024 * 1024;

/// Boxed, so that the HTTP client is compiled here, and not in every package that awaits it.
type Boxed<'a, T> = Pin<Box<dyn Future<Output = Result<T, DownloadError>> + Send + 'a>>;

/// A URL that begins with `http://` or `https://` and has a host.
#[derive(Clone, Debug)]
pub struct Url {
    uri: Uri,
    authority: Authority,
}

impl Url {
    pub fn parse(text: &str) -> Option<Self> {
        let uri = text.parse::<Uri>().ok()?;
        let authority = uri.authority()?.clone();
        let has_port = !authority.as_str().ends_with(authority.host());
        let is_valid = matches!(uri.scheme_str(), Some("http" | "https"))
            && !authority.host().is_empty()
            && has_port == authority.port_u16().is_some();
        is_valid.then_some(Self { uri, authority })
    }

    pub fn is_https(&self) -> bool {
        self.uri.scheme_str() == Some("https")
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.uri.fmt(f)
    }
}

/// The reason why a document did not arrive. The caller adds the URL.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error("cannot connect: {0}")]
    Connect(io::Error),
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    #[error("status {0}")]
    Status(StatusCode),
    /// The response is broken or too long.
    #[error("{0}")]
    Exchange(Box<dyn std::error::Error + Send + Sync>),
}

impl DownloadError {
    /// Whether other CAs might help.
    pub fn is_about_certificate(&self) -> bool {
        matches!(self, Self::Handshake(error) if error.is_about_certificate())
    }

    fn exchange(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Exchange(error.into())
    }
}

/// A request for a document.
pub struct Request<'a> {
    pub url: &'a Url,
    pub accept: &'static str,
    /// The value of the header `Authorization`.
    pub authorization: Option<&'a str>,
    /// Must be present for HTTPS.
    pub trust: Option<&'a Trust>,
}

impl Request<'_> {
    /// Returns the body of a response with status 200.
    pub async fn get(self) -> Result<Bytes, DownloadError> {
        self.get_with(&[], BODY_BYTES_MAX).await
    }

    /// Like [`Self::get`], with further headers and another limit for the body.
    pub async fn get_with(
        self,
        headers: &[(&str, &str)],
        bytes_max: usize,
    ) -> Result<Bytes, DownloadError> {
        let mut head = self.head(Method::GET);
        for (name, value) in headers {
            head = head.header(*name, *value);
        }
        let request = head.body(Full::default()).map_err(DownloadError::exchange)?;
        self.send(request, &[StatusCode::OK], bytes_max).await
    }

    /// Sends an encoded form. Also returns the body of a response with status 400 or 401, in which
    /// OAuth explains a refusal.
    pub async fn post(self, form: String) -> Result<Bytes, DownloadError> {
        let head =
            self.head(Method::POST).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let request = head.body(Full::from(form)).map_err(DownloadError::exchange)?;
        let expected = [StatusCode::OK, StatusCode::BAD_REQUEST, StatusCode::UNAUTHORIZED];
        self.send(request, &expected, BODY_BYTES_MAX).await
    }

    fn send<'a>(
        &'a self,
        request: hyper::Request<Full<Bytes>>,
        expected: &'a [StatusCode],
        bytes_max: usize,
    ) -> Boxed<'a, Bytes> {
        Box::pin(async move {
            let stream = self.connect().await?;
            let is_expected = |status| expected.contains(&status);
            let (_status, body) = exchange(stream, request, &is_expected, bytes_max).await?;
            Ok(body)
        })
    }

    fn head(&self, method: Method) -> Builder {
        let Url { uri, authority } = self.url;
        let path = uri.path_and_query().map_or("/", |path| path.as_str());
        head(method, authority.as_str(), path, self.authorization).header(ACCEPT, self.accept)
    }

    async fn connect(&self) -> Result<Stream, DownloadError> {
        let host = self.url.authority.host();
        let is_https = self.url.is_https();
        let port = self.url.authority.port_u16().unwrap_or(if is_https { 443 } else { 80 });
        let socket = TcpStream::connect((host.trim_matches(['[', ']']), port)).await;
        let socket = socket.map_err(DownloadError::Connect)?;
        if !is_https {
            return Ok(Stream::plain(socket));
        }
        let config = client_config(self.trust.expect("the caller has CAs for HTTPS"), None);
        let stream = Stream::connect(socket, config, server_name(host)?).await;
        Ok(stream.map_err(HandshakeError::from)?)
    }
}

/// Gets a path from a host over a connection that is open, and returns any status with its body.
pub fn get_over(
    stream: Stream,
    host: &str,
    path: &str,
    authorization: Option<&str>,
    bytes_max: usize,
) -> Boxed<'static, (StatusCode, Bytes)> {
    let request = head(Method::GET, host, path, authorization).body(Full::default());
    Box::pin(async move {
        exchange(stream, request.map_err(DownloadError::exchange)?, &|_| true, bytes_max).await
    })
}

fn head(method: Method, host: &str, path: &str, authorization: Option<&str>) -> Builder {
    let head = hyper::Request::builder()
        .method(method)
        .uri(path)
        .header(HOST, host)
        .header(USER_AGENT, concat!("thalweg/", env!("CARGO_PKG_VERSION")));
    match authorization {
        Some(authorization) => head.header(AUTHORIZATION, authorization),
        None => head,
    }
}

async fn exchange(
    stream: Stream,
    request: hyper::Request<Full<Bytes>>,
    is_expected: &(dyn Fn(StatusCode) -> bool + Sync),
    bytes_max: usize,
) -> Result<(StatusCode, Bytes), DownloadError> {
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(DownloadError::exchange)?;
    let response = async move {
        let response = sender.send_request(request).await.map_err(DownloadError::exchange)?;
        let status = response.status();
        if !is_expected(status) {
            return Err(DownloadError::Status(status));
        }
        let body = Limited::new(response.into_body(), bytes_max).collect().await;
        Ok((status, body.map_err(DownloadError::Exchange)?.to_bytes()))
    };
    // The connection moves the bytes. The response reports its errors, and may still be unread when
    // it ends.
    let connection = async {
        let _ = connection.await;
        std::future::pending().await
    };
    tokio::select! {
        body = response => body,
        never = connection => never,
    }
}
