//! Calls of the cluster's schema registry.

use bytes::Bytes;
use thalweg_protocol::native::CallRegistryRequest;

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
    /// Calls the cluster's schema registry, which has Confluent's REST API, with the rights of this client. `path` is
    /// percent-encoded, and may have a query. `body` is JSON, or empty.
    ///
    /// A refusal by the registry is a response, too. The call is repeated if its response is lost, so a deletion may find
    /// that it has happened already.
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
        let (method, path) = (method.to_owned(), path.to_owned());
        let request = CallRegistryRequest { method, path, body: body.into() };
        let response = self.router.ask_registry(&request).await?;
        Ok(RegistryResponse { status: response.status, body: response.body })
    }
}
