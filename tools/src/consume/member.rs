//! Reads as a member of a consumer group: prints the records of its partitions, commits what was
//! printed, and reports group events on standard error.
//!
//! A record counts as processed when its line was written to standard output. Offsets of processed
//! records are committed every second, before a partition is revoked, and at the end. So a kill can
//! repeat lines, but never skips one.

use std::future::{Future, poll_fn};
use std::io;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use thalweg_client::{
    Client, CommitError, ConsumeError, Consumer, Event, GroupEvent, GroupPartition, GroupState,
    Offset,
};
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_operations::failure::{Failure, trying_on};
use thalweg_operations::read::End;
use tokio::time::{Interval, interval, timeout};

use super::deadline::{Deadline, IdleTimer};
use super::format::Printer;
use super::options::{ConsumeArgs, TopicsToRead};
use crate::schema_registry::WarningDecoder;

/// The interval between commits.
const COMMIT_EVERY: Duration = Duration::from_secs(1);

/// How long a revoked partition may wait for a slow reader of the output.
const DRAIN_MAX: Duration = Duration::from_secs(10);

/// The time limit for the last commit and for leaving.
const CLOSE_MAX: Duration = Duration::from_secs(3);

/// The state of a running member.
struct Member<'a> {
    args: &'a ConsumeArgs,
    group: &'a str,
    client: &'a Client,
    consumer: Consumer,
    commits: Interval,
    idle: IdleTimer,
    decoder: WarningDecoder,
    records: u64,
    /// Whether the consumer has returned a record that was not printed. A commit would skip that
    /// record.
    has_unprinted: bool,
}

/// The next event.
enum Step {
    /// By a signal or a time limit, with the result of the command.
    Interrupted(Result<(), Failure>),
    Commit,
    Event(Option<Result<Event, ConsumeError>>),
}

/// Prints the records of the member's partitions; returns how many were printed.
pub(super) async fn read(
    args: &ConsumeArgs,
    group: &str,
    client: &Client,
    printer: &Printer,
    decoder: WarningDecoder,
    deadline: &Deadline,
    console: &mut Console,
) -> Result<u64, Failure> {
    let mut interrupted = pin!(interruption(deadline)?);
    let consumer = tokio::select! {
        joined = join(args, group, client) => joined?,
        result = &mut interrupted => return result.map(|()| 0),
    };
    let id = consumer.member_id().unwrap_or_default();
    console.note(&format!("group {group}: joined as member {id}"));
    let commits = interval(COMMIT_EVERY);
    let mut member = Member {
        args,
        group,
        client,
        consumer,
        commits,
        idle: IdleTimer::new(args.exit_when_idle, client),
        decoder,
        records: 0,
        has_unprinted: false,
    };
    let result = member.print_all(printer, console, interrupted).await;
    let result = match result {
        // Do not commit: the reader of the output is gone, and it is unknown which of the last
        // lines it has read.
        Err(Failure::OutputClosed) => Err(Failure::OutputClosed),
        result if member.has_unprinted => result,
        result => {
            let done = timeout(CLOSE_MAX, member.flush_and_commit(console)).await;
            let unanswered = |_| {
                console.note(
                    "warning: the last commit was not acknowledged; its records may be read again",
                );
                Ok(())
            };
            done.unwrap_or_else(unanswered).and(result)
        }
    };
    let records = member.records;
    match member.consumer.close().await {
        Ok(()) => console.note(&format!("group {group}: ended")),
        Err(error) => console.note(&format!("warning: {error}")),
    }
    result.map(|()| records)
}

async fn join(args: &ConsumeArgs, group: &str, client: &Client) -> Result<Consumer, ConsumeError> {
    let request = args.request();
    let builder = request.builder(client).group(group);
    // A member learns its partitions later, so its consumer resolves their ends.
    let builder = match request.end {
        End::Now => builder.stop_at_end(),
        End::Before(place) => builder.stop_before(place),
        End::Never => builder,
    };
    let builder = match args.subject() {
        TopicsToRead::Topic(topic) => builder.subscribe([topic]),
        TopicsToRead::Pattern(pattern) => builder.subscribe_pattern(pattern),
    };
    let mut builder = builder
        .start_at(args.from.0)
        .session_timeout(args.session_timeout)
        .drain_timeout(DRAIN_MAX)
        .close_timeout(CLOSE_MAX)
        .manual_commit();
    if let Some(name) = &args.instance {
        builder = builder.instance(name);
    }
    if let Some(assignor) = args.assignor {
        builder = builder.assignor(assignor.name());
    }
    builder.build().await
}

/// Completes when a signal asks the command to end, such as the closing of the terminal, and fails
/// at the deadline. The member then leaves at once.
fn interruption(deadline: &Deadline) -> Result<impl Future<Output = Result<(), Failure>>, Failure> {
    let mut signals = EndSignals::watch()?;
    Ok(deadline.limit(async move {
        signals.next().await;
        Ok(())
    }))
}

impl Member<'_> {
    async fn print_all(
        &mut self,
        printer: &Printer,
        console: &mut Console,
        mut interrupted: Pin<&mut impl Future<Output = Result<(), Failure>>>,
    ) -> Result<(), Failure> {
        while self.args.count.is_none_or(|count| self.records < count) {
            match self.step(console, interrupted.as_mut()).await? {
                Step::Interrupted(result) => return result,
                Step::Event(None) => break,
                Step::Commit => {
                    // Do not let an unreachable coordinator delay an interrupt.
                    tokio::select! {
                        done = self.flush_and_commit(console) => done?,
                        result = interrupted.as_mut() => return result,
                    }
                    if self.args.ends() && self.has_nothing_to_read().await {
                        break;
                    }
                }
                Step::Event(Some(Ok(Event::Record(record)))) => {
                    self.has_unprinted = true;
                    let decoded = self.decoder.decode(&record).await?;
                    printer.write(console.out(), &record, &decoded)?;
                    self.has_unprinted = false;
                    self.records += 1;
                    self.idle.reset();
                }
                Step::Event(Some(Ok(Event::Group(event)))) => tokio::select! {
                    handled = self.handle_group_event(&event, console) => handled?,
                    result = interrupted.as_mut() => return result,
                },
                // The consumer keeps retrying. With `--follow`, continue reading after the outage.
                Step::Event(Some(Err(error @ ConsumeError::Unreachable { .. })))
                    if self.args.follow =>
                {
                    console.note(&format!("warning: {}", trying_on(error)));
                }
                Step::Event(Some(Err(error))) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Waits for the next event. Flushes the output first, so that printed records are visible
    /// meanwhile.
    async fn step(
        &mut self,
        console: &mut Console,
        mut interrupted: Pin<&mut impl Future<Output = Result<(), Failure>>>,
    ) -> io::Result<Step> {
        let mut next = pin!(self.consumer.next_event());
        let commits = &mut self.commits;
        let idle = &mut self.idle;
        poll_fn(|context| {
            if let Poll::Ready(result) = interrupted.as_mut().poll(context) {
                return Poll::Ready(Ok(Step::Interrupted(result)));
            }
            if commits.poll_tick(context).is_ready() {
                return Poll::Ready(Ok(Step::Commit));
            }
            match next.as_mut().poll(context) {
                Poll::Ready(event) => Poll::Ready(Ok(Step::Event(event))),
                Poll::Pending => match console.poll_closed(context) {
                    Poll::Ready(error) => Poll::Ready(Err(error)),
                    Poll::Pending => idle.poll_elapsed(context).map(Step::Interrupted).map(Ok),
                },
            }
        })
        .await
    }

    /// Flushes the output and commits the offsets of all printed records. A failed commit is
    /// repeated with the next one.
    async fn flush_and_commit(&mut self, console: &mut Console) -> Result<(), Failure> {
        console.flush()?;
        match self.consumer.commit().await {
            Ok(()) => {}
            Err(error @ CommitError::NotMember { .. }) => console.note(&format!(
                "warning: {error}; what was not committed is read again, maybe by another member"
            )),
            Err(error) => console.note(&format!("warning: {error}")),
        }
        Ok(())
    }

    /// Reports a group event. Commits before it gives up revoked partitions.
    async fn handle_group_event(
        &mut self,
        event: &GroupEvent,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let group = self.group;
        match event {
            GroupEvent::Assigned { partitions } => {
                self.idle.reset();
                for one in partitions {
                    let why = if one.committed {
                        "where the group has committed"
                    } else {
                        "as the group has committed nothing there"
                    };
                    console.note(&format!(
                        "group {group}: reads {}:{} from offset {}, {why}",
                        one.topic, one.partition, one.offset
                    ));
                }
            }
            GroupEvent::Revoking { partitions, .. } => {
                self.flush_and_commit(console).await?;
                console.note(&format!("group {group}: gives up {}", named(partitions)));
            }
            GroupEvent::Revoked { in_time: true, .. } => {}
            GroupEvent::Revoked { partitions, in_time: false } => console.note(&format!(
                "warning: group {group}: {} went to others before all was printed, and is read again",
                named(partitions)
            )),
            GroupEvent::Lost { partitions, reason } => console.note(&format!(
                "warning: group {group}: lost {}: {reason}; what was not committed is read again",
                named(partitions)
            )),
            GroupEvent::OffsetOutOfRange { partition, wanted, next } => console.note(&format!(
                "warning: group {group}: {partition} does not hold offset {wanted} any more, so reading goes on at offset \
                 {next}; {}",
                missing(*wanted, *next)
            )),
            GroupEvent::PollOverdue { waited } => console.note(&format!(
                "warning: group {group}: the output was not taken for {} s, so the member left; it joins again now",
                waited.as_secs()
            )),
            other => console.note(&format!("group {group}: {other:?}")),
        }
        Ok(())
    }

    /// Whether the group is stable and has no partition for this member, because there are more
    /// members than partitions.
    async fn has_nothing_to_read(&self) -> bool {
        if !self.consumer.assignment().is_empty() {
            return false;
        }
        let Ok(described) = self.client.admin().describe_group(self.group).await else {
            return false;
        };
        let own = self.consumer.member_id();
        let mut members = described.members.iter();
        let own = members.find(|member| Some(&member.member) == own.as_ref());
        described.state == GroupState::Stable && own.is_some_and(|own| own.target.is_empty())
    }
}

/// Describes the records that the group misses because its committed offset is not in the log.
fn missing(wanted: Offset, next: Offset) -> String {
    match next.since(wanted) {
        count @ 1.. => format!("up to {count} records were deleted before their commit"),
        _ => "the log has lost its end".to_owned(),
    }
}

fn named(partitions: &[GroupPartition]) -> String {
    let names = partitions.iter().map(|owned| format!("{}:{}", owned.topic, owned.partition));
    names.collect::<Vec<_>>().join(", ")
}
