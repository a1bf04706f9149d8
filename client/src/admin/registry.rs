//! Calls of the cluster's schema registry.

use bytes::Bytes;
use thalweg_protocol::native::CallRegistryRequest;
#[cfg(feature = "schemas")]
use thalweg_registry_client::{BoxFuture, ClusterClient, RegistryError};

use super::Admin;
use crate::error::AdminError;

/// The most bytes of method and path together. The wire format has little more room.
const TARGET_BYTES_MAX: usize = 16 * 1024;

const TARGET_TOO_LONG: &str = r#"{"error_code":414,"message":"the path has more than 16 KiB"}"#;

/// A response of the schema registry, as HTTP would carry it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RegistryResponse {
    /// The status of HTTP.
    pub status: u16,
    /// JSON, or the text of a schema. An error has the fields `error_code` and `message`.
    pub body: Bytes,
}

impl RegistryResponse {
    /// Whether the call has succeeded.
    pub const fn is_success(&self) -> bool {
        matches!(self.status, 200..300)
    }
}

impl Admin {
    /// Calls the cluster's schema registry, which has Confluent's REST API, with the rights of this
    /// client. `path` is percent-encoded, and may have a query. `body` is JSON, or empty.
    ///
    /// A refusal by the registry is a response, too. The call is repeated if its response is lost,
    /// so a deletion may find that it has happened already. It never deletes a second version, even
    /// if the path says `latest`.
    ///
    /// ```no_run
    /// # async fn example(admin: thalweg_client::Admin) -> Result<(), thalweg_client::AdminError> {
    /// let body = r#"{"schema":"\"string\""}"#;
    /// let response = admin.call_registry("POST", "/subjects/orders-value/versions", body).await?;
    /// assert!(response.is_success(), "{response:?}");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn call_registry(
        &self,
        method: &str,
        path: &str,
        body: impl Into<Bytes>,
    ) -> Result<RegistryResponse, AdminError> {
        if method.len() + path.len() > TARGET_BYTES_MAX {
            return Ok(RegistryResponse { status: 414, body: TARGET_TOO_LONG.into() });
        }
        let deletion = LatestDeletion::of(method, path);
        let Some(deletion) = deletion else {
            return self.ask_registry(method, path, body.into()).await;
        };
        let versions = self.ask_registry("GET", &deletion.path_of_versions(), Bytes::new()).await?;
        match deletion.numbered_path(&versions) {
            Some(path) => self.ask_registry(method, &path, body.into()).await,
            None => Ok(versions),
        }
    }

    async fn ask_registry(
        &self,
        method: &str,
        path: &str,
        body: Bytes,
    ) -> Result<RegistryResponse, AdminError> {
        let request =
            CallRegistryRequest { method: method.to_owned(), path: path.to_owned(), body };
        let response = self.router.ask_registry(&request).await?;
        Ok(RegistryResponse { status: response.status, body: response.body })
    }
}

#[cfg(feature = "schemas")]
impl ClusterClient for Admin {
    fn exchange<'a>(
        &'a self,
        method: &'a str,
        path: &'a str,
        body: Bytes,
    ) -> BoxFuture<'a, Result<(u16, Bytes), RegistryError>> {
        Box::pin(async move {
            let response = self.call_registry(method, path, body).await;
            let response = response.map_err(|error| RegistryError::Cluster(error.into()))?;
            Ok((response.status, response.body))
        })
    }
}

/// The deletion of a subject's latest version. It must name the number instead, because each
/// repetition would delete another version.
struct LatestDeletion<'a> {
    /// The path of the subject's versions.
    versions: &'a str,
    query: &'a str,
}

impl<'a> LatestDeletion<'a> {
    fn of(method: &str, path: &'a str) -> Option<Self> {
        let (path, query) = path.split_once('?').unwrap_or((path, ""));
        let (versions, version) = path.trim_end_matches('/').rsplit_once('/')?;
        let is_latest = version == "-1" || version.eq_ignore_ascii_case("latest");
        let is_of_subject = versions.trim_end_matches('/').ends_with("/versions");
        (method == "DELETE" && is_latest && is_of_subject).then_some(Self { versions, query })
    }

    /// For a permanent deletion, soft-deleted versions count.
    fn path_of_versions(&self) -> String {
        let is_permanent =
            self.query.split('&').any(|parameter| parameter.eq_ignore_ascii_case("permanent=true"));
        format!("{}?deleted={is_permanent}", self.versions)
    }

    /// `None` if the response is a refusal, and not a list such as `[1,2]`.
    fn numbered_path(&self, versions: &RegistryResponse) -> Option<String> {
        let list = str::from_utf8(&versions.body).ok()?.strip_prefix('[')?.strip_suffix(']')?;
        let latest = list.rsplit(',').next()?;
        Some(format!("{}/{latest}?{}", self.versions, self.query))
    }
}
