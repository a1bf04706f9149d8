//! Sends a change of the metadata to the controller, which is this broker's metadata thread or another broker.

use std::time::Duration;

use thalweg_protocol::{ErrorCode, Retry};
use tokio::time::Instant;

use super::MetadataHandle;
use crate::controller::Refusal;
use crate::metadata::entry_id::MetadataIndex;
use crate::metadata::request_id::RequestId;
use crate::metadata_error::MetadataError;
use crate::peers::{ClusterCall, ClusterReply, ControllerLink, Failure};
use crate::request::{ControllerRequest, ControllerResponse};

/// The pause before a request is repeated.
const PAUSE: Duration = Duration::from_millis(50);

/// The timeout of one call. Afterwards the same request is sent again, to the broker that is then the controller.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

impl MetadataHandle {
    /// Sends a request to the controller. The response arrives once [`MetadataHandle::image`] includes the change.
    pub async fn submit(
        &self,
        request: ControllerRequest,
        timeout: Duration,
    ) -> Result<ControllerResponse, MetadataError> {
        let id = self.next_request();
        let Some(link) = &self.controller else {
            return self.submit_as(id, request, timeout).await;
        };
        let deadline = Instant::now() + timeout;
        let mut may_have_happened = false;
        if link.is_here() {
            match self.submit_as(id, request.clone(), timeout).await {
                Err(error) if error.is_lost_lead() => {
                    may_have_happened = error.code() == ErrorCode::OutcomeUnknown;
                }
                result => return result,
            }
        }
        let left = deadline.saturating_duration_since(Instant::now());
        forward(link.as_ref(), self, id, &request, left, may_have_happened).await
    }

    /// Like [`submit`](Self::submit), but sends the request through `controller` even if this broker is the controller. Its
    /// service then checks with other brokers whether the request is safe.
    pub async fn submit_through(
        &self,
        controller: &dyn ControllerLink,
        request: ControllerRequest,
        timeout: Duration,
    ) -> Result<ControllerResponse, MetadataError> {
        let id = self.next_request();
        forward(controller, self, id, &request, timeout, false).await
    }
}

/// Sends a request to the controller, and returns once the image here includes its effect. A repeated request keeps its
/// id, so that it takes effect only once. `may_have_happened`: whether an earlier attempt may take effect.
async fn forward(
    controller: &dyn ControllerLink,
    metadata: &MetadataHandle,
    id: RequestId,
    request: &ControllerRequest,
    timeout: Duration,
    mut may_have_happened: bool,
) -> Result<ControllerResponse, MetadataError> {
    let what = request.name();
    let timeout_ms = timeout.as_millis();
    let sent = send(controller, metadata, id, request, &mut may_have_happened);
    match tokio::time::timeout(timeout, sent).await {
        Ok(result) => result,
        Err(_) if may_have_happened => Err(MetadataError::OutcomeUnknown { what, timeout_ms }),
        Err(_) => Err(MetadataError::TimedOut { what, timeout_ms }),
    }
}

async fn send(
    controller: &dyn ControllerLink,
    metadata: &MetadataHandle,
    id: RequestId,
    request: &ControllerRequest,
    may_have_happened: &mut bool,
) -> Result<ControllerResponse, MetadataError> {
    let body = request.encode(metadata.image().metadata_version());
    loop {
        let call = ClusterCall::Submit { id, request: body.clone() };
        // Set this before the call: if it is cancelled at the deadline, the request may still arrive.
        let before = std::mem::replace(may_have_happened, true);
        let asked = metadata.image().controller();
        let mut newest = metadata.subscribe();
        let answer = tokio::select! {
            answer = controller.call(call, CALL_TIMEOUT) => answer,
            // The former controller may be suspended. The next one knows whether the request has taken effect.
            _ = newest.wait_for(|image| image.controller() != asked) => continue,
        };
        match answer {
            Ok(ClusterReply::Submitted { result, index }) => {
                let response = result.map_err(refused)?;
                applied(metadata, index).await;
                return ControllerResponse::decode(response).map_err(|error| {
                    let message = format!("the controller's response cannot be read: {error}");
                    refused(Failure { code: ErrorCode::UnsupportedVersion, message })
                });
            }
            Ok(ClusterReply::Failed(failure)) if failure.code.retry() == Retry::Never => {
                return Err(refused(failure));
            }
            Ok(ClusterReply::Failed(failure)) if failure.code == ErrorCode::OutcomeUnknown => {}
            Ok(_) => *may_have_happened = before,
            Err(error) => *may_have_happened = before || error.may_have_happened(),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Waits until the image here includes an entry.
async fn applied(metadata: &MetadataHandle, index: MetadataIndex) {
    let mut newest = metadata.subscribe();
    // The channel closes only when the broker shuts down.
    drop(newest.wait_for(|image| image.index() >= index).await);
}

fn refused(Failure { code, message }: Failure) -> MetadataError {
    MetadataError::Refused(Refusal::Forwarded { code, message })
}
