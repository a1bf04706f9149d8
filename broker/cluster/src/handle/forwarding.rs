//! Sends a change of the metadata to the controller, on this broker or on another broker.

use std::time::Duration;

use tokio::time::Instant;

use super::MetadataHandle;
use crate::metadata_error::MetadataError;
use crate::peers::ControllerLink;
use crate::request::{ControllerRequest, ControllerResponse};
use crate::submission::Submission;

impl MetadataHandle {
    /// Sends a request to the controller. The response arrives once [`MetadataHandle::image`]
    /// includes the change.
    pub async fn submit(
        &self,
        request: ControllerRequest,
        timeout: Duration,
    ) -> Result<ControllerResponse, MetadataError> {
        request.check_version(&self.image())?;
        let id = self.next_request();
        let Some(link) = &self.controller else {
            return self.submit_as(id, request, timeout).await;
        };
        let deadline = Instant::now() + timeout;
        let here = match link.execute_here(id, &request, timeout).await {
            Some(Err(error)) if error.is_lost_lead() => Some(error),
            Some(result) => return result,
            None => None,
        };
        let left = deadline.saturating_duration_since(Instant::now());
        let submission = Submission::new(id, &request, &self.image(), here.as_ref());
        self.forward(link.as_ref(), submission, left).await
    }

    /// Sends a request to the controller, and returns once the image here includes its effect.
    async fn forward(
        &self,
        controller: &dyn ControllerLink,
        mut submission: Submission,
        timeout: Duration,
    ) -> Result<ControllerResponse, MetadataError> {
        let mut newest = self.subscribe();
        let send = async {
            loop {
                let (call, timeout) = submission.call(&self.image());
                let answer = tokio::select! {
                    answer = controller.call(call, timeout) => answer,
                    _ = newest.wait_for(|image| submission.is_misdirected(image)) => continue,
                };
                if let Some((result, index)) = submission.answered(answer) {
                    // The channel closes only when the broker shuts down.
                    drop(newest.wait_for(|image| image.index() >= index).await);
                    return result;
                }
                tokio::time::sleep(Submission::PAUSE).await;
            }
        };
        let sent = tokio::time::timeout(timeout, send).await;
        sent.unwrap_or_else(|_| Err(submission.timed_out(timeout)))
    }
}
