//! Sends calls to the schema registry, wherever it moves.
//!
//! Every broker names the leader of `_schemas` in its refusal. The metadata would not do: it hides
//! that topic from most users.

use std::sync::{Arc, PoisonError};

use futures_util::future::BoxFuture;
use thalweg_protocol::Retry;
use thalweg_protocol::native::{Api, CallRegistryRequest, CallRegistryResponse};

use super::attempts::Attempts;
use super::{BrokerCall, BrokerRole, Router, TargetBroker};
use crate::error::{AdminError, CallError};
use crate::metadata::address;
use crate::pool::Lane;

impl Router {
    /// Repeats the call while a broker refuses it for a temporary cause. At the API timeout,
    /// returns the last refusal.
    pub(crate) fn ask_registry<'a>(
        &'a self,
        request: &'a CallRegistryRequest,
    ) -> BoxFuture<'a, Result<CallRegistryResponse, AdminError>> {
        Box::pin(async move {
            let mut attempts = self.attempts("call the schema registry");
            let mut known = self.registry.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let mut may_skip_pause = true;
            loop {
                let (asked, response) =
                    match self.try_registry(&mut attempts, known.take(), request).await {
                        Ok(answered) => answered,
                        Err(error) => {
                            self.remember_registry(None);
                            let failure = attempts.failed(error)?;
                            attempts.pause(failure).await?;
                            may_skip_pause = true;
                            continue;
                        }
                    };
                let Some(error) = response.error.clone().filter(|it| it.code.is_retriable()) else {
                    // Only a success identifies the leader: any broker refuses a missing right.
                    if response.error.is_none() {
                        self.remember_registry(Some(asked));
                    }
                    return Ok(response);
                };
                known = response.leader.as_ref().map(|leader| address(&leader.host, leader.port));
                if let Some(leader) = &known {
                    let image = self.image();
                    if !image.lists(leader) {
                        // Only the metadata can tell later that a silent leader was replaced.
                        let _ = attempts.run(self.refresh(image.version)).await;
                    }
                    // Follow only one redirect without a pause, because two brokers may name each
                    // other for a moment.
                    if std::mem::take(&mut may_skip_pause) {
                        continue;
                    }
                } else if error.code.retry() == Retry::Later {
                    known = Some(Arc::clone(&asked));
                }
                let address = asked.to_string();
                let api = Api::CallRegistry.name();
                let failure = attempts.failed(CallError::Refused { address, api, error })?;
                if attempts.pause(failure).await.is_err() {
                    return Ok(response);
                }
                may_skip_pause = true;
            }
        })
    }

    /// Asks the broker at `known`, or else one broker after the other until one responds.
    async fn try_registry(
        &self,
        attempts: &mut Attempts<'_>,
        known: Option<Arc<str>>,
        request: &CallRegistryRequest,
    ) -> Result<(Arc<str>, CallRegistryResponse), CallError> {
        let mut failure = CallError::NoLeader;
        for address in known.map_or_else(|| self.candidates(TargetBroker::Any), |known| vec![known])
        {
            let call = BrokerCall {
                address: &address,
                lane: Lane::Produce,
                role: BrokerRole::Member,
                timeout: attempts.timeout(),
                wait_max: std::time::Duration::ZERO,
                watcher: None,
            };
            match attempts.run(self.call(call, request)).await {
                Ok(response) => {
                    self.note_response(&address);
                    return Ok((address, response));
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    fn remember_registry(&self, address: Option<Arc<str>>) {
        *self.registry.lock().unwrap_or_else(PoisonError::into_inner) = address;
    }
}
