//! Gets an issuer's keys over HTTPS. Follows no redirect, and bounds size and time.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty, Limited};
use hyper::header::{ACCEPT, HOST, USER_AGENT};
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use thalweg_tls::{HandshakeError, Stream, Trust, client_config, server_name};
use tokio::net::TcpStream;
use tokio::sync::watch;

use super::key_set::KeySet;

const BODY_BYTES_MAX: usize = 1024 * 1024;

/// For discovery and keys together. A login may wait this long.
const DOWNLOAD_MAX: Duration = Duration::from_secs(5);

/// The place from which the keys come.
pub(super) struct Download {
    pub(super) issuer: String,
    /// `None`: the issuer's discovery document names the URL.
    pub(super) keys_url: Option<String>,
    pub(super) trust: watch::Receiver<Arc<Trust>>,
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    jwks_uri: String,
}

impl Download {
    pub(super) async fn keys(&self) -> Result<KeySet, String> {
        let download = async {
            let url = match &self.keys_url {
                Some(url) => url.clone(),
                None => self.discover().await?,
            };
            let keys = self.get(&url).await.and_then(|json| KeySet::parse(&json));
            keys.map_err(|error| format!("{url:?}: {error}"))
        };
        let late = |_elapsed| format!("no answer within {DOWNLOAD_MAX:?}");
        tokio::time::timeout(DOWNLOAD_MAX, download).await.map_err(late)?
    }

    async fn discover(&self) -> Result<String, String> {
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let json = self.get(&url).await.map_err(|error| format!("{url:?}: {error}"))?;
        let Discovery { issuer, jwks_uri } = serde_json::from_slice(&json)
            .map_err(|_| format!("{url:?}: expected JSON with `issuer` and `jwks_uri`"))?;
        if issuer != self.issuer {
            return Err(format!("{url:?} names the issuer {issuer:?}; set oidc.issuer to that"));
        }
        Ok(jwks_uri)
    }

    async fn get(&self, url: &str) -> Result<Bytes, String> {
        let url = url.parse::<Uri>().ok().filter(|url| url.scheme_str() == Some("https"));
        let Some((url, authority)) = url.as_ref().zip(url.as_ref().and_then(Uri::authority)) else {
            return Err("expected a URL that begins with https://".to_owned());
        };
        let stream = self.connect(authority.host(), authority.port_u16().unwrap_or(443)).await?;
        let request = Request::get(url.path_and_query().map_or("/", |path| path.as_str()))
            .header(HOST, authority.as_str())
            .header(ACCEPT, "application/json, application/jwk-set+json")
            .header(USER_AGENT, concat!("thalweg/", env!("CARGO_PKG_VERSION")))
            .body(Empty::new());
        let body = async { exchange(stream, request?).await };
        body.await.map_err(|error| error.to_string())
    }

    async fn connect(&self, host: &str, port: u16) -> Result<Stream, String> {
        let name = server_name(host).map_err(|error| error.to_string())?;
        let socket = TcpStream::connect((host.trim_matches(['[', ']']), port)).await;
        let socket = socket.map_err(|error| format!("cannot connect: {error}"))?;
        let config = client_config(&self.trust.borrow(), None);
        Stream::connect(socket, config, name).await.map_err(|error| {
            let error = HandshakeError::from(error);
            let hint = if error.is_about_certificate() { "; see oidc.ca_file" } else { "" };
            format!("{error}{hint}")
        })
    }
}

async fn exchange(
    stream: Stream,
    request: Request<Empty<Bytes>>,
) -> Result<Bytes, Box<dyn std::error::Error + Send + Sync>> {
    let (mut sender, connection) =
        hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let response = async move {
        let response = sender.send_request(request).await?;
        if response.status() != StatusCode::OK {
            return Err(format!("status {}", response.status()).into());
        }
        Ok(Limited::new(response.into_body(), BODY_BYTES_MAX).collect().await?.to_bytes())
    };
    // The connection moves the bytes. The response reports its errors, and may still be unread when it ends.
    let connection = async {
        let _ = connection.await;
        std::future::pending().await
    };
    tokio::select! {
        body = response => body,
        never = connection => never,
    }
}
