//! Asks the controller for the state of its balancer.

use std::time::Duration;

use thalweg_protocol::ErrorCode;

use super::MetadataHandle;
use crate::balancer::BalanceReport;
use crate::controller::Refusal;
use crate::metadata::record::OPERATIONS_SINCE;
use crate::metadata_error::MetadataError;
use crate::peers::{ClusterCall, ClusterReply};

impl MetadataHandle {
    /// The state of the balancer. The response arrives once [`MetadataHandle::image`] includes all
    /// changes that the controller had made by then. Below metadata version 4 there is no balancer,
    /// and the report is empty.
    pub async fn describe_balance(
        &self,
        timeout: Duration,
    ) -> Result<BalanceReport, MetadataError> {
        let has_balancer = self.image().metadata_version() >= OPERATIONS_SINCE;
        let Some(controller) = self.controller.as_ref().filter(|_| has_balancer) else {
            return Ok(BalanceReport::default());
        };
        let what = ClusterCall::DescribeBalance.name();
        let describe = async {
            let problem = match controller.call(ClusterCall::DescribeBalance, timeout).await {
                Ok(ClusterReply::Balance { report, last }) => {
                    // The channel closes only when the broker shuts down.
                    drop(self.subscribe().wait_for(|image| image.index() >= last).await);
                    return Ok(report);
                }
                Ok(ClusterReply::Failed(failure)) => failure.message,
                Ok(_) => "there is no controller at the moment".to_owned(),
                Err(error) => error.to_string(),
            };
            let message = format!("cannot {what}: {problem}");
            Err(MetadataError::Refused(Refusal::Forwarded {
                code: ErrorCode::NotController,
                message,
            }))
        };
        let described = tokio::time::timeout(timeout, describe).await;
        described.unwrap_or(Err(MetadataError::TimedOut { what, timeout_ms: timeout.as_millis() }))
    }
}
