//! Accepts, releases and rejects records by their receipts, and renews their locks.

use std::time::Duration;

use axum::Json;
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::{Acknowledgement, LockReceipt, Verdict};
use thalweg_operations::queues::{self, Acknowledged};
use thalweg_operations::{Failure, values};

use crate::api::parameters::parsed;
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{Path, Query};

const RECEIPTS_MAX: usize = 500;

#[derive(Deserialize, JsonSchema)]
pub(super) struct Receipts {
    /// The receipt of a received record. Repeat the parameter for up to 500 records.
    receipt: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Release {
    /// The receipt of a received record. Repeat the parameter for up to 500 records.
    receipt: Vec<String>,
    /// The time until the next attempt, such as `10min`. By default the queue's back-off.
    delay: Option<String>,
    /// The text of the dead letter, if this was the last attempt. Its first 1,024 bytes count.
    reason: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Rejection {
    /// The receipt of a received record. Repeat the parameter for up to 500 records.
    receipt: Vec<String>,
    /// The text of the dead letter. Its first 1,024 bytes count.
    reason: Option<String>,
}

/// The part that all acknowledgements of a request share.
struct Decision {
    verdict: Verdict,
    delay: Option<Duration>,
    reason: Option<String>,
}

/// The response if an acknowledgement has failed.
#[derive(Serialize)]
struct Incomplete {
    #[serde(flatten)]
    error: HttpError,
    #[serde(flatten)]
    acknowledged: Acknowledged,
}

pub(super) async fn accept(
    caller: Caller,
    Path(group): Path<String>,
    Query(query): Query<Receipts>,
) -> Result<Response, HttpError> {
    Decision::plain(Verdict::Accept).send(&caller, &group, &query.receipt).await
}

pub(super) async fn renew(
    caller: Caller,
    Path(group): Path<String>,
    Query(query): Query<Receipts>,
) -> Result<Response, HttpError> {
    Decision::plain(Verdict::Renew).send(&caller, &group, &query.receipt).await
}

pub(super) async fn release(
    caller: Caller,
    Path(group): Path<String>,
    Query(Release { receipt, delay, reason }): Query<Release>,
) -> Result<Response, HttpError> {
    let delay = delay.map(|text| parsed("delay", &text, values::duration_with_unit)).transpose()?;
    Decision { verdict: Verdict::Release, delay, reason }.send(&caller, &group, &receipt).await
}

pub(super) async fn reject(
    caller: Caller,
    Path(group): Path<String>,
    Query(Rejection { receipt, reason }): Query<Rejection>,
) -> Result<Response, HttpError> {
    Decision { reason, ..Decision::plain(Verdict::Reject) }.send(&caller, &group, &receipt).await
}

impl Decision {
    const fn plain(verdict: Verdict) -> Self {
        Self { verdict, delay: None, reason: None }
    }

    /// Sends nothing if a receipt is malformed.
    async fn send(
        self,
        caller: &Caller,
        group: &str,
        receipts: &[String],
    ) -> Result<Response, HttpError> {
        if !(1..=RECEIPTS_MAX).contains(&receipts.len()) {
            let count = receipts.len();
            let message = format!("the request has {count} receipts: expected 1 to {RECEIPTS_MAX}");
            return Err(HttpError::invalid(message));
        }
        let all = receipts.iter().map(|text| self.about(text)).collect::<Result<_, _>>()?;
        let mut acknowledged = queues::acknowledge(&caller.client().queue(group), all).await;
        acknowledged.lock_ms.take_if(|_| self.verdict != Verdict::Renew);
        // A failure that a repetition may end takes precedence.
        let failed = &acknowledged.failed;
        let Some(cause) = failed.iter().find(|it| it.kind.is_retriable()).or(failed.first()) else {
            return Ok(Json(acknowledged).into_response());
        };
        let message = match receipts.len() {
            1 => cause.message.clone(),
            count => format!("{} of {count} receipts failed: {}", failed.len(), cause.message),
        };
        let error = HttpError::from(Failure::new(cause.kind, message));
        Ok((error.status, Json(Incomplete { error, acknowledged })).into_response())
    }

    fn about(&self, text: &str) -> Result<(LockReceipt, Acknowledgement), HttpError> {
        let receipt = parsed("receipt", text, |text| {
            text.parse::<LockReceipt>().map_err(|it| it.to_string())
        })?;
        let reason = self.reason.as_deref().unwrap_or_default();
        let mut acknowledgement = Acknowledgement::new(&receipt, self.verdict).reason(reason);
        if let Some(delay) = self.delay {
            acknowledgement = acknowledgement.delay(delay);
        }
        Ok((receipt, acknowledgement))
    }
}
