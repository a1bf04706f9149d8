//! Reads as a member of a consumer group: prints the records of its partitions, commits those that
//! are [done](super::handover), and reports group events on standard error.
//!
//! Offsets are committed every second, before a partition is revoked, and at the end. So a kill or
//! a failing reader can repeat lines. A reader can miss a line only if it reads ahead, or is still
//! working on its last line when the member ends or gives the partition up.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future, poll_fn};
use std::io;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use futures_util::FutureExt;
use thalweg_client::admin::GroupState;
use thalweg_client::{
    Client, ConsumeError, ConsumedRecord, Consumer, Event, GroupEvent, GroupPartition, Offset,
    StartAt, TimestampMs,
};
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_operations::failure::{Failure, trying_on};
use thalweg_operations::read::{End, Positions, ReadRequest};
use thalweg_operations::values;
use tokio::task::yield_now;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval, timeout};

use super::deadline::{Deadline, IdleTimer};
use super::format::Printer;
use super::handover::{CHECK_EVERY, Handover};
use super::options::{ConsumeArgs, TopicsToRead};
use super::unread::has_unread;
use crate::schema_registry::WarningDecoder;

/// The interval between commits.
const COMMIT_EVERY: Duration = Duration::from_secs(1);

/// How long a revoked partition may wait for a slow reader of the output.
const DRAIN_MAX: Duration = Duration::from_secs(10);

/// The time limit for the last commit and for leaving.
const CLOSE_MAX: Duration = Duration::from_secs(3);

/// The wait for the reader of the output after a signal or at the deadline.
const INTERRUPTED_WAIT_MAX: Duration = Duration::from_millis(600);

/// At the end, the longest time in which the reader of the output may take nothing.
const STALL_MAX: Duration = Duration::from_mins(5);

/// The figures of a member at its end.
pub(super) struct MemberReport {
    pub(super) records: u64,
    /// Its partitions at the end.
    pub(super) partitions: Vec<GroupPartition>,
}

/// The state of a running member.
struct Member<'a> {
    args: &'a ConsumeArgs,
    group: &'a str,
    client: &'a Client,
    consumer: Consumer,
    commits: Interval,
    checks: Interval,
    idle: IdleTimer,
    decoder: WarningDecoder,
    output: Handover,
    records: u64,
    /// The number of records before `--until` that follow a newer record, and so are not printed.
    deferred: u64,
    /// The partitions that have begun at `--from`, and not at a committed offset.
    uncommitted: BTreeSet<GroupPartition>,
    /// The result of reading, once the member only waits for the reader of the output.
    ending: Option<Result<(), Failure>>,
}

/// The next event.
enum Step {
    /// By a signal, or by the failure at the deadline.
    Interrupted(Interruption),
    Idle(Result<(), Failure>),
    Commit,
    CheckOutput,
    Event(Option<Result<Event, ConsumeError>>),
}

type Interruption = Result<&'static str, Failure>;

/// Prints the records of the member's partitions.
pub(super) async fn read(
    args: &ConsumeArgs,
    group: &str,
    client: &Client,
    printer: &mut Printer,
    decoder: WarningDecoder,
    deadline: &Deadline,
    console: &mut Console,
) -> Result<MemberReport, Failure> {
    let mut interrupted = pin!(interruption(deadline)?);
    let consumer = tokio::select! {
        joined = join(args, group, client) => joined?,
        cause = &mut interrupted => {
            let nothing = MemberReport { records: 0, partitions: Vec::new() };
            return result_of(cause, args).map(|()| nothing);
        }
    };
    let id = consumer.member_id().unwrap_or_default();
    console.note(&format!("group {}: joined as member {id}", values::printable(group)));
    let mut checks = interval(CHECK_EVERY);
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut member = Member {
        args,
        group,
        client,
        consumer,
        commits: interval(COMMIT_EVERY),
        checks,
        idle: IdleTimer::new(args.exit_when_idle.filter(|_| !args.ends()), client),
        decoder,
        output: Handover::new(),
        records: 0,
        deferred: 0,
        uncommitted: BTreeSet::new(),
        ending: None,
    };
    let result = member.print_all(printer, console, interrupted).await;
    member.close(result, console).await
}

/// A signal is the ordinary end only of `--follow`.
fn result_of(interruption: Interruption, args: &ConsumeArgs) -> Result<(), Failure> {
    let signal = interruption?;
    if args.follow && args.count.is_none() {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "ended by {signal} before all records were read; the next run continues at the group's offsets"
    )))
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
fn interruption(deadline: &Deadline) -> Result<impl Future<Output = Interruption>, Failure> {
    let mut signals = EndSignals::watch()?;
    Ok(deadline.limit(async move { Ok(signals.next().await) }))
}

impl Member<'_> {
    /// Returns when reading has ended and all printed records are done, or when it cannot go on.
    async fn print_all(
        &mut self,
        printer: &mut Printer,
        console: &mut Console,
        mut interrupted: Pin<&mut impl Future<Output = Interruption>>,
    ) -> Result<(), Failure> {
        while self.ending.is_none() || self.output.waiting() > 0 {
            let cause = match self.step(console, interrupted.as_mut()).await? {
                Step::Interrupted(cause) => cause,
                // A record that was cancelled halfway would be neither printed nor skipped.
                Step::Event(Some(Ok(Event::Record(record)))) => {
                    self.handle_record(&record, printer, console).await;
                    continue;
                }
                // Do not let an unreachable broker delay an interrupt.
                step => tokio::select! {
                    biased;
                    handled = self.handle(step, console) => {
                        handled?;
                        continue;
                    }
                    cause = interrupted.as_mut() => cause,
                },
            };
            // The signal may have ended the reader of the output, too.
            self.output.let_idle_reader_end();
            drop(self.await_reader(INTERRUPTED_WAIT_MAX, console).await);
            return result_of(cause, self.args);
        }
        self.ending.take().unwrap_or(Ok(()))
    }

    /// Waits for the next event. Flushes the output first, so that printed records are visible
    /// meanwhile.
    async fn step(
        &mut self,
        console: &mut Console,
        mut interrupted: Pin<&mut impl Future<Output = Interruption>>,
    ) -> io::Result<Step> {
        let Self { consumer, commits, checks, idle, output, ending, .. } = self;
        let mut next = pin!(consumer.next_event().fuse());
        poll_fn(|context| {
            if let Poll::Ready(cause) = interrupted.as_mut().poll(context) {
                return Poll::Ready(Ok(Step::Interrupted(cause)));
            }
            if commits.poll_tick(context).is_ready() {
                return Poll::Ready(Ok(Step::Commit));
            }
            if output.is_full() || (output.waiting() > 0 && checks.poll_tick(context).is_ready()) {
                return Poll::Ready(Ok(Step::CheckOutput));
            }
            // A member that only waits for its reader goes on polling, so that it stays in its
            // group.
            match next.as_mut().poll(context) {
                Poll::Ready(None) | Poll::Pending if ending.is_some() => Poll::Pending,
                Poll::Ready(event) => Poll::Ready(Ok(Step::Event(event))),
                Poll::Pending => match console.poll_closed(context) {
                    Poll::Ready(error) => Poll::Ready(Err(error)),
                    Poll::Pending => idle.poll_elapsed(context).map(Step::Idle).map(Ok),
                },
            }
        })
        .await
    }

    async fn handle(&mut self, step: Step, console: &mut Console) -> Result<(), Failure> {
        match step {
            Step::CheckOutput => {
                self.output.advance(console)?;
                let is_stalled = self.output.waiting() > 0 && self.output.stalled_for() > STALL_MAX;
                if self.ending.is_some() && is_stalled {
                    let time = values::time(STALL_MAX);
                    return Err(Failure::failed(format!(
                        "the reader of the output has taken nothing for {time}; it must read while this command runs"
                    )));
                }
                // A full pipe never lets the loop wait, and timers need the task to yield.
                yield_now().await;
            }
            Step::Commit => self.commit(console).await,
            Step::Idle(Ok(())) => match self.has_unread().await {
                Ok(true) => self.idle.reset(),
                result => self.end(result.map(drop)),
            },
            Step::Idle(Err(failure)) => self.end(Err(failure)),
            Step::Event(None) => self.end(Ok(())),
            Step::Event(Some(Ok(Event::Group(event)))) => {
                self.handle_group_event(&event, console).await?;
            }
            // The consumer keeps retrying. With `--follow`, continue reading after the outage.
            Step::Event(Some(Err(error @ ConsumeError::Unreachable { .. })))
                if self.args.follow =>
            {
                self.output.make_room_for_note()?;
                console.note(&format!("warning: {}", trying_on(error)));
            }
            Step::Event(Some(Err(error))) => self.end(Err(error.into())),
            Step::Interrupted(_) | Step::Event(Some(Ok(Event::Record(_)))) => {
                unreachable!("`print_all` handles these steps")
            }
        }
        Ok(())
    }

    /// Stops printing. The first result counts.
    fn end(&mut self, result: Result<(), Failure>) {
        self.ending.get_or_insert(result);
    }

    async fn handle_record(
        &mut self,
        record: &ConsumedRecord,
        printer: &mut Printer,
        console: &mut Console,
    ) {
        let until = self.args.until.and_then(|until| until.0.time());
        if self.ending.is_some() {
            self.output.skip(record);
            // A revoked partition returns no further record anyway.
            drop(self.consumer.pause(record.topic.as_str(), record.partition));
        } else if until.is_some_and(|until| record.timestamp >= until) {
            self.output.skip(record);
        } else if self.output.follows_skipped(record) {
            // The group has one offset, so a later run would print this record again.
            self.deferred += 1;
        } else if !self.is_before_start(record)
            && let Err(failure) = self.print(record, printer, console).await
        {
            self.output.skip(record);
            self.end(Err(failure));
        }
    }

    /// Whether the record is older than the time at which the group has begun a range.
    fn is_before_start(&self, record: &ConsumedRecord) -> bool {
        let is_older = |from: TimestampMs| record.timestamp < from;
        self.args.ends() && self.args.from.0.time().is_some_and(is_older) && {
            let topic = record.topic.clone();
            self.uncommitted.contains(&GroupPartition { topic, partition: record.partition })
        }
    }

    async fn print(
        &mut self,
        record: &ConsumedRecord,
        printer: &mut Printer,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let decoded = self.decoder.decode(record).await?;
        printer.write(self.output.out(console), record, &decoded)?;
        // A commit would keep the value from every later run.
        printer
            .check_values()
            .map_err(|failure| failure.with_hints(way_past(record, self.group)))?;
        self.output.add(record);
        self.records += 1;
        self.idle.reset();
        if self.args.count == Some(self.records) {
            self.output.expect_reader_to_end();
            self.end(Ok(()));
        }
        Ok(())
    }

    /// Waits until all printed records are done, or for `wait_max`.
    async fn await_reader(&mut self, wait_max: Duration, console: &mut Console) -> io::Result<()> {
        let started_at = Instant::now();
        loop {
            self.output.advance(console)?;
            if self.output.waiting() == 0 || started_at.elapsed() >= wait_max {
                return Ok(());
            }
            self.checks.tick().await;
        }
    }

    /// Commits the records that are done. A failed commit is repeated with the next one.
    async fn commit(&mut self, console: &Console) {
        let offsets = self.output.offsets();
        // The consumer's own positions have also passed markers and aborted records.
        let committed = match (self.output.is_all_done(), offsets.is_empty()) {
            (true, _) => self.consumer.commit().await,
            (false, false) => self.consumer.commit_offsets(offsets).await,
            (false, true) => Ok(()),
        };
        match committed {
            Ok(()) => self.output.committed(),
            Err(error) if error.is_partition_lost() => {
                self.output.committed();
                console.note(&format!(
                    "warning: {error}; what was not committed is read again, maybe by another member"
                ));
            }
            Err(error) => console.note(&format!("warning: {error}")),
        }
    }

    /// Commits, leaves the group, and turns the `result` of reading into that of the command.
    async fn close(
        mut self,
        result: Result<(), Failure>,
        console: &mut Console,
    ) -> Result<MemberReport, Failure> {
        let group = values::printable(self.group);
        let written = self.output.advance(console).and_then(|()| self.output.end_line());
        for (at, offset) in self.output.take_back() {
            // Only a seek lets a commit go back. If it fails, so does the commit, which warns.
            let start = StartAt::Offset(offset);
            drop(self.consumer.seek(at.topic.as_str(), at.partition, start).await);
        }
        if timeout(CLOSE_MAX, self.commit(console)).await.is_err() {
            console.note(
                "warning: the last commit was not acknowledged; its records may be read again",
            );
        }
        let report = MemberReport { records: self.records, partitions: self.consumer.assignment() };
        match self.consumer.close().await {
            Ok(()) => console.note(&format!("group {group}: ended")),
            Err(error) => console.note(&format!("warning: {error}")),
        }
        if self.deferred > 0 {
            console.note(&format!(
                "note: the group stays before the first record after --until, and leaves {} behind it for a run with a later --until",
                values::count(self.deferred, "older record")
            ));
        }
        let waiting = self.output.waiting();
        let left =
            format!("group {group} will read {} again", values::count(waiting, "printed record"));
        match (result, written) {
            // A reader that ends `--follow` may still have the last record.
            (Err(Failure::OutputClosed), _) if waiting > 1 || !self.args.follow => {
                let text = format!("the reader of the output has ended early, so {left}");
                Err(Failure::failed(text).with_hint("`--count` reads only a number of records"))
            }
            (Ok(()), Err(error)) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            (result, _) => {
                if waiting > 0 {
                    console.note(&format!("warning: {left}"));
                }
                result.map(|()| report)
            }
        }
    }

    /// See [`has_unread`]. A member that waits for its partitions has not read them either.
    async fn has_unread(&self) -> Result<bool, Failure> {
        let mut topics: BTreeMap<String, Positions> = BTreeMap::new();
        for lag in self.consumer.lag() {
            topics.entry(lag.topic.to_string()).or_default().0.insert(lag.partition, lag.position);
        }
        if topics.is_empty() {
            return Ok(!self.has_nothing_to_read().await);
        }
        for (topic, positions) in topics {
            if has_unread(self.client, ReadRequest { topic, ..self.args.request() }, positions)
                .await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Reports a group event. Commits before it gives up revoked partitions.
    async fn handle_group_event(
        &mut self,
        event: &GroupEvent,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let group = values::printable(self.group);
        self.output.make_room_for_note()?;
        if let GroupEvent::Revoked { partitions, .. } | GroupEvent::Lost { partitions, .. } = event
        {
            self.output.forget(partitions);
        }
        match event {
            GroupEvent::Assigned { partitions } => {
                self.idle.reset();
                for one in partitions {
                    let partition =
                        GroupPartition { topic: one.topic.clone(), partition: one.partition };
                    if one.committed {
                        self.uncommitted.remove(&partition);
                    } else {
                        self.output.begin(partition.clone(), one.offset);
                        self.uncommitted.insert(partition);
                    }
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
                self.await_reader(DRAIN_MAX / 2, console).await?;
                self.commit(console).await;
                self.output.forget(partitions);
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
        let mut members = described.group.members.iter();
        let own = members.find(|member| Some(&member.member) == own.as_ref());
        described.group.state == GroupState::Stable && own.is_some_and(|own| own.target.is_empty())
    }
}

/// The commands that show one record and move the group past it. Both name its partition, because
/// a member with `--count 1` might take a record of another partition.
fn way_past(record: &ConsumedRecord, group: &str) -> [String; 2] {
    let ConsumedRecord { topic, partition, offset, .. } = record;
    let group = values::shell_word(group);
    let start = offset.next();
    [
        format!(
            "the group stays before that record; `thalweg consume {topic} --partition {partition} --from {offset} --count 1 --format json` shows it"
        ),
        format!(
            "while no member runs, `thalweg group reset {group} --topic {topic}:{partition} --to-offset {start} --execute` skips only that record"
        ),
    ]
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
