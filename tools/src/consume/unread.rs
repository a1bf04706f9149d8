//! Finds the records that `consume` was asked for and has not read, so that it does not end with
//! the exit code 0.

use std::time::Duration;

use thalweg_client::Client;
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::read::{End, Gap, Positions, ReadRequest, Reason, Start};

/// A person would rather see the other records soon.
const TERMINAL_WAIT_MAX: Duration = Duration::from_secs(1);

/// How long a command with this `--timeout` waits for open transactions.
pub(crate) fn transaction_wait(timeout: Duration, console: &Console) -> Duration {
    if console.is_terminal() { timeout.min(TERMINAL_WAIT_MAX) } else { timeout }
}

/// The remedies for records that an open transaction holds back.
pub(crate) const HELD_BACK_HINT: &str = "repeat the command when the transaction has ended; into a file or a pipe, it waits as long as \
     `--timeout` says; `--isolation read_uncommitted` also reads open and aborted transactions";

/// Fails if an open transaction has caused one of the gaps.
pub(super) fn refuse_held_back<'a>(
    topic: &str,
    gaps: impl IntoIterator<Item = &'a Gap>,
) -> Result<(), Failure> {
    let held = gaps.into_iter().filter(|gap| gap.reason == Reason::OpenTransaction);
    let lines = Gap::describe_all(topic, held);
    if lines.is_empty() {
        return Ok(());
    }
    let text = format!("the result is incomplete; not read:\n  {}", lines.join("\n  "));
    Err(Failure::failed(text).with_hint(HELD_BACK_HINT))
}

/// For a reader to which no record has come for a while: whether records wait at its `positions`
/// nevertheless. Fails if all of them are behind an open transaction.
pub(super) async fn has_unread(
    client: &Client,
    request: ReadRequest,
    positions: Positions,
) -> Result<bool, Failure> {
    let request = ReadRequest { start: Start::Resume(positions.clone()), end: End::Now, ..request };
    let mut ranges = request.ranges(client).await?;
    ranges.retain(|range| positions.0.contains_key(&range.partition));
    if ranges.iter().any(|range| !range.offsets.is_empty()) {
        return Ok(true);
    }
    refuse_held_back(&request.topic, &Gap::in_ranges(&ranges)).map(|()| false)
}
