//! Passes or refuses the batches of one produce request. One invalid record refuses its whole
//! batch, because dropping single records would break the sequences of their producer.

use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::Rights;
use thalweg_config::ValidationAction;
use thalweg_partition::Partition;
use thalweg_protocol::ErrorCode;
use thalweg_registry::validation::{
    Arrival, BatchSchemas, BatchValidation, Reason, ValidatedPart, WAIT_MAX,
};
use thalweg_storage::CheckedBatch;
use tokio::time::{Instant, timeout};

use super::validator::{Counted, Validator};
use crate::api::{Failure, Hint};

/// A well-formed batch, with the schemas that it names if its topic is validated.
pub(in crate::api) struct BatchWithSchemas {
    batch: CheckedBatch,
    /// Boxed, so that the batches of other topics do not move its size around.
    schemas: Option<Box<BatchSchemas>>,
}

impl BatchWithSchemas {
    pub(in crate::api) fn new(batch: CheckedBatch, schemas: Option<BatchSchemas>) -> Self {
        Self { batch, schemas: schemas.map(Box::new) }
    }
}

pub(in crate::api) enum Admission {
    Passed(CheckedBatch),
    /// The batch has to wait for the registry.
    Undecided(Box<BatchWithSchemas>),
}

pub(in crate::api) struct RequestValidation {
    /// Set by the first validated batch. All batches of the request then share one call.
    arrival: Option<Arrival>,
    /// The time for which the request may still wait for the registry.
    wait_left: Duration,
}

impl RequestValidation {
    /// The error of a late registry must reach the client before the request's `timeout`.
    pub(in crate::api) fn new(timeout: Duration) -> Self {
        Self { arrival: None, wait_left: WAIT_MAX.min(timeout / 2) }
    }

    /// Decides without waiting.
    #[inline]
    pub(in crate::api) fn admit(
        &mut self,
        validator: &Validator,
        rights: &Arc<Rights>,
        partition: &Arc<Partition>,
        BatchWithSchemas { batch, schemas }: BatchWithSchemas,
    ) -> Result<Admission, Failure> {
        let Some(schemas) = schemas else { return Ok(Admission::Passed(batch)) };
        let verdict = validator.judge(&schemas, &mut self.arrival);
        if verdict.findings.is_empty() {
            return Ok(Admission::Passed(batch));
        }
        if partition.validation().is_none_or(|it| it.action == ValidationAction::Count) {
            let arrival = self.arrival.expect("the verdict has set the arrival");
            let partition = Arc::clone(partition);
            let rights = Arc::clone(rights);
            validator.count(Counted { partition, rights, schemas: *schemas, arrival }, &verdict);
            return Ok(Admission::Passed(batch));
        }
        if verdict.fault().is_none() && !self.wait_left.is_zero() && !validator.is_in_outage() {
            partition.note_failed(batch.bytes());
            return Ok(Admission::Undecided(Box::new(BatchWithSchemas {
                batch,
                schemas: Some(schemas),
            })));
        }
        let failure = refusal(validator, rights, partition, &verdict);
        partition.note_refused(&batch, failure.code);
        Err(failure)
    }

    /// Waits for the registry if the batch needs that.
    pub(in crate::api) async fn admit_slowly(
        &mut self,
        validator: &Validator,
        rights: &Arc<Rights>,
        partition: &Arc<Partition>,
        mut unvalidated: BatchWithSchemas,
    ) -> Result<CheckedBatch, Failure> {
        let mut ends_of_calls = validator.ends_of_calls();
        loop {
            match self.admit(validator, rights, partition, unvalidated)? {
                Admission::Passed(batch) => return Ok(batch),
                Admission::Undecided(undecided) => unvalidated = *undecided,
            }
            let began = Instant::now();
            self.wait_left = match timeout(self.wait_left, ends_of_calls.changed()).await {
                Ok(_) => self.wait_left.saturating_sub(began.elapsed()),
                Err(_elapsed) => Duration::ZERO,
            };
        }
    }
}

/// Reports a verdict with findings, and returns its error. Clients retry only if the records are
/// unchecked.
fn refusal(
    validator: &Validator,
    rights: &Rights,
    partition: &Partition,
    verdict: &BatchValidation,
) -> Failure {
    let report = |finding| validator.report(partition, rights, finding, ValidationAction::Reject);
    let messages: Vec<_> = verdict.faults().map(report).collect();
    if let Some(first) = messages.into_iter().next() {
        let records = verdict.invalid_indexes();
        let hint = match verdict.fault().map(|fault| (fault.reason, fault.part)) {
            Some((Reason::NoSchemaId, ValidatedPart::Key)) => Hint::KeyWithoutSchemaId,
            Some((Reason::NoSchemaId, ValidatedPart::Value)) => Hint::ValueWithoutSchemaId,
            _ => Hint::Nothing,
        };
        return Failure { hint, records, ..Failure::new(ErrorCode::InvalidRecord, first) };
    }
    let unchecked = verdict.unchecked().expect("a finding is a fault or is unchecked");
    Failure::new(ErrorCode::NotEnoughReplicas, report(unchecked))
}
