//! Joins the queue, also if the worker starts during an outage.

use std::time::Duration;

use thalweg_client::admin::GroupDetails;
use thalweg_client::{Admin, AdminError, Worker, WorkerBuilder};
use thalweg_command::stderr::note;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::printable;
use thalweg_protocol::Retry;
use tokio::time::sleep;

/// The shortest time between the starts of two tries, each of which lasts up to `--timeout`.
const TRY_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Returns the worker and the description of its queue. After the first try, gives up when
/// `timeout` has passed.
pub(super) async fn join(
    admin: &Admin,
    queue: &str,
    builder: &WorkerBuilder,
    timeout: Option<Duration>,
) -> Result<(Worker, GroupDetails), Failure> {
    let started = Started::now();
    let try_once = async || {
        let details = admin.describe_queue(queue).await?;
        Ok::<_, AdminError>((builder.clone().build().await?, details))
    };
    let mut last = match try_once().await {
        Err(error) if is_outage(&error) => error,
        result => return Ok(result?),
    };
    let left = timeout.map(|time| time.saturating_sub(started.elapsed()));
    if left == Some(Duration::ZERO) {
        return Err(last.into());
    }
    let text = Failure::from(last.clone()).into_advised_text();
    note(&format!("warning: the worker keeps trying: {text}"));
    let retry = async {
        loop {
            let interval = sleep(TRY_INTERVAL_MIN);
            match try_once().await {
                Err(error) if is_outage(&error) => last = error,
                result => return result,
            }
            interval.await;
        }
    };
    let joined = tokio::select! {
        joined = retry => Some(joined),
        () = sleep(left.unwrap_or_default()), if left.is_some() => None,
    };
    let joined = joined.unwrap_or(Err(last))?;
    note(&format!("note: the worker has joined queue {}", printable(queue)));
    Ok(joined)
}

fn is_outage(error: &AdminError) -> bool {
    matches!(error, AdminError::Unreachable { last, .. } if last.retry() != Retry::Never)
}
