//! Gets an issuer's keys over HTTPS. Follows no redirect, and bounds size and time.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::Deserialize;
use thalweg_download::{Get, Url};
use thalweg_tls::Trust;
use tokio::sync::watch;

use super::key_set::KeySet;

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
        let Some(url) = Url::parse(url).filter(Url::is_https) else {
            return Err("expected a URL that begins with https://".to_owned());
        };
        let trust = Arc::clone(&self.trust.borrow());
        let accept = "application/json, application/jwk-set+json";
        let request = Get { url: &url, accept, authorization: None, trust: Some(&trust) };
        request.send().await.map_err(|error| {
            let hint = if error.is_about_certificate() { "; see oidc.ca_file" } else { "" };
            format!("{error}{hint}")
        })
    }
}
