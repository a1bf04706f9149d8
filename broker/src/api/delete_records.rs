//! Raises the log start. Readers lose access to the records below it at once; their disk space is freed soon after.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{ErrorCode, Offset, TopicPartition};

use super::in_pool::answer_each;
use super::{Call, Context, Failure, Services, Started, Wait};

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) items: Vec<Item>,
}

/// Deletes the records of one partition below `before`, or below the high watermark.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Item {
    pub(crate) partition: TopicPartition,
    pub(crate) before: Option<Offset>,
}

/// The new log starts, in the order of the request.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) items: Vec<(TopicPartition, Result<Offset, Failure>)>,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    /// Runs in the read pool, because the log start is synced before the response. By then every in-sync replica has it, too:
    /// none may bring the records back when it is elected.
    fn begin(self, services: Arc<Services>, context: Context) -> Started<Response> {
        Started::pending(async move {
            let items = answer_each(Arc::clone(&services), self.items, |services, item| {
                (item.partition, delete(services, item))
            });
            let mut items = items.await;
            let deadline = tokio::time::Instant::now() + context.timeout;
            for (at, outcome) in &mut items {
                if let Ok(log_start) = *outcome {
                    let replicated = replicated(&services, *at, log_start);
                    let replicated = tokio::time::timeout_at(deadline, replicated).await;
                    *outcome = replicated
                        .unwrap_or_else(|_elapsed| Err(not_replicated(*at, context.timeout)));
                }
            }
            Ok(Response { items })
        })
    }
}

async fn replicated(
    services: &Services,
    at: TopicPartition,
    log_start: Offset,
) -> Result<Offset, Failure> {
    services.table.get(at)?.deleted_in_sync(log_start).await?;
    Ok(log_start)
}

fn not_replicated(at: TopicPartition, timeout: Duration) -> Failure {
    let message = format!(
        "{at}: deleted here, but not by all in-sync replicas within {} ms; send the request again",
        timeout.as_millis()
    );
    Failure::new(ErrorCode::TimedOut, message)
}

fn delete(services: &Services, item: &Item) -> Result<Offset, Failure> {
    let partition = services.table.get(item.partition)?;
    super::refuse_internal(&partition, "deleted from")?;
    if let Some(before) = item.before.filter(|before| *before < Offset::ZERO) {
        let message = format!(
            "{partition}: offset {before} is below 0; -1 deletes all below the high watermark"
        );
        return Err(Failure::new(ErrorCode::InvalidRequest, message));
    }
    Ok(services.table.ask(item.partition, |partition| partition.delete_below(item.before))?)
}
