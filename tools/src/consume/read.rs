//! Runs `thalweg consume`, and reads without a group.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use thalweg_client::{Client, ConsumeError, ConsumedRecord, StartAt};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::runtime::runtime;
use thalweg_operations::export::ExportedRecords;
use thalweg_operations::failure::{Failure, trying_on};
use thalweg_operations::read::{Gap, RangeReader, ReadRequest, Reason, Start};
use thalweg_operations::topics::TopicRegex;
use thalweg_operations::values::shell_word;

use super::deadline::{Deadline, IdleTimer};
use super::format::{Format, Printer};
use super::member;
use super::options::{ConsumeArgs, TopicsToRead};
use super::unread::{has_unread, refuse_held_back, transaction_wait};
use crate::schema_registry::{WarningDecoder, printed_encoding};

impl ConsumeArgs {
    /// Runs the command.
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        if self.count == Some(0) {
            return Ok(());
        }
        let runtime = runtime()?;
        let result = runtime.block_on(self.read(console));
        runtime.shutdown_background();
        result
    }

    async fn read(mut self, console: &mut Console) -> Result<(), Failure> {
        let client = self.client()?;
        // It begins after a prompt for the password, whose interruption would spoil the terminal.
        let deadline = Deadline::start(self.deadline, &client)?;
        let format = self.format.clone().unwrap_or(if console.is_json() {
            Format::Json
        } else {
            Format::Value
        });
        // An age must mean the same time for each step of the command.
        self.from.0 = self.from.0.fixed();
        if let Some(until) = &mut self.until {
            until.0 = until.0.fixed();
        }
        let encoding = printed_encoding(self.encoding, format.is_json(), console);
        let registry = self.registry.decoder(&client)?;
        let parts = |raw| format.parts(raw);
        let decoder =
            WarningDecoder::for_printing(&self.registry, &registry, parts, encoding, console);
        let mut printer = Printer::new(format, &self.csv, encoding, console)?;
        let request = match &self.group {
            Some(group) => self.request_of(group),
            None => self.request(),
        };
        let count_max = self.count.unwrap_or(u64::MAX);
        let records = ExportedRecords::Range { request: &request, count_max };
        let records = self.topic.is_some().then_some(records);
        deadline.limit(printer.prepare(&client, records, &registry)).await?;
        if let Some(group) = &self.group {
            self.read_in_group(group, &client, &mut printer, decoder, &deadline, console).await?;
        } else {
            let reading = self.read_assigned(&client, &mut printer, decoder, &deadline, console);
            deadline.limit(reading).await?;
        }
        printer.finish()
    }

    async fn read_in_group(
        &self,
        group: &str,
        client: &Client,
        printer: &mut Printer,
        decoder: WarningDecoder,
        deadline: &Deadline,
        console: &mut Console,
    ) -> Result<(), Failure> {
        deadline.limit(self.check_for_group(client)).await?;
        let wait_max = transaction_wait(self.connect.timeout, console);
        let held = deadline.limit(self.await_transactions(client, wait_max)).await?;
        printer.begin(console.out())?;
        console.flush()?;
        let read = member::read(self, group, client, printer, decoder, deadline, console).await?;
        if self.follow {
            return Ok(());
        }
        let has_noted_gaps = self.note_deleted(console, &self.gaps_of_group(client, group).await);
        for (topic, gaps) in held.iter().filter(|_| self.count != Some(read.records)) {
            let is_own = |gap: &&Gap| {
                let mut own = read.partitions.iter();
                own.any(|it| it.topic.as_str() == topic && it.partition.get() == gap.partition)
            };
            refuse_held_back(topic, gaps.iter().filter(is_own))?;
        }
        if !has_noted_gaps && read.records == 0 {
            console.note(&format!(
                "note: nothing of {} was left for this member; `thalweg group describe {group}` shows where the group stands",
                self.subject(),
                group = shell_word(group)
            ));
        }
        Ok(())
    }

    /// Waits for the transactions that hold back records of a member with an end. Returns the gaps
    /// that remain in each topic.
    async fn await_transactions(
        &self,
        client: &Client,
        wait_max: Duration,
    ) -> Result<Vec<(String, Vec<Gap>)>, Failure> {
        let topics = match self.subject() {
            _ if !self.ends() => Vec::new(),
            TopicsToRead::Topic(topic) => vec![topic.to_owned()],
            TopicsToRead::Pattern(pattern) => matching_topics(client, pattern).await?,
        };
        let mut ranges = Vec::new();
        for topic in topics {
            let start = Start::At(StartAt::Earliest);
            ranges.extend(ReadRequest { topic, start, ..self.request() }.ranges(client).await?);
        }
        client.await_transactions(&mut ranges, wait_max).await?;
        let by_topic = ranges.chunk_by(|one, next| one.topic == next.topic);
        Ok(by_topic.map(|ranges| (ranges[0].topic.to_string(), Gap::in_ranges(ranges))).collect())
    }

    fn request_of(&self, group: &str) -> ReadRequest {
        let start = Start::Group { name: group.to_owned(), otherwise: self.from.0 };
        ReadRequest { start, ..self.request() }
    }

    /// Says which records no longer exist. Returns whether there are any.
    fn note_deleted(&self, console: &Console, gaps: &[Gap]) -> bool {
        self.note_gaps(console, gaps.iter().filter(|gap| gap.reason == Reason::Deleted))
    }

    /// Says which records were left out. Returns whether there are any.
    fn note_gaps<'a>(&self, console: &Console, gaps: impl IntoIterator<Item = &'a Gap>) -> bool {
        let lines = Gap::describe_all(self.topic.as_deref().unwrap_or_default(), gaps);
        for line in &lines {
            console.note(&format!("note: not read: {line}"));
        }
        !lines.is_empty()
    }

    fn note_no_record(&self, console: &Console) {
        let partition = self.partition.map(|it| format!("partition {it} of "));
        let read = format!("{}{}", partition.unwrap_or_default(), self.subject());
        console.note(&if self.from.0 == StartAt::Earliest && self.until.is_none() {
            format!("note: {read} is empty")
        } else {
            format!("note: {read} has no record there; --from beginning starts at its first")
        });
    }

    fn client(&self) -> Result<Client, Failure> {
        let mut builder = self.connect.builder()?;
        // A member of a group gets new partitions from its coordinator.
        if self.follow && self.group.is_none() {
            builder = builder.metadata_age_max(RangeReader::METADATA_AGE_MAX);
        }
        Connect::build(builder)
    }

    /// The records that the group cannot read from its committed offsets; none if that cannot be
    /// found out.
    async fn gaps_of_group(&self, client: &Client, group: &str) -> Vec<Gap> {
        let TopicsToRead::Topic(_) = self.subject() else { return Vec::new() };
        Gap::in_ranges(&self.request_of(group).ranges(client).await.unwrap_or_default())
    }

    /// Reports an unreachable broker or an unknown topic or offset at once, instead of joining the
    /// group.
    async fn check_for_group(&self, client: &Client) -> Result<(), Failure> {
        let TopicsToRead::Topic(_) = self.subject() else { return Ok(()) };
        let mut request = self.request();
        // With `--follow`, check only the broker and the topic: the group may continue at its
        // committed offset, and never need the offset of `--from`.
        if self.follow {
            request.start = Start::At(StartAt::Earliest);
        }
        request.check(client).await
    }

    /// Prints records without a group.
    async fn read_assigned(
        &self,
        client: &Client,
        printer: &mut Printer,
        mut decoder: WarningDecoder,
        deadline: &Deadline,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let mut records = 0;
        let transaction_wait = transaction_wait(self.connect.timeout, console);
        let request = ReadRequest { transaction_wait, ..self.request() };
        let mut reader = RangeReader::open(client, &request).await?;
        printer.begin(console.out())?;
        // Gaps are usually reported after the last record. A read that may never end reports them
        // first.
        let waits = !self.ends();
        if waits {
            self.note_gaps(console, reader.gaps());
        }
        let mut idle = IdleTimer::new(self.exit_when_idle.filter(|_| waits), client);
        while self.count.is_none_or(|count| records < count) {
            deadline.check()?;
            match next(&mut reader, &mut idle, console).await? {
                None if waits && has_unread(client, self.request(), reader.positions()).await? => {
                    idle.reset();
                }
                None => break,
                Some(Ok(record)) => {
                    let decoded = decoder.decode(&record).await?;
                    printer.write(console.out(), &record, &decoded)?;
                    records += 1;
                    idle.reset();
                }
                // The consumer keeps retrying. With `--follow`, continue reading after the outage.
                Some(Err(error @ ConsumeError::Unreachable { .. })) if self.follow => {
                    console.note(&format!("warning: {}", trying_on(error)));
                }
                Some(Err(error)) => {
                    console.flush()?;
                    return Err(error.into());
                }
            }
        }
        console.flush()?;
        if waits {
            return Ok(());
        }
        let has_noted_gaps = self.note_deleted(console, reader.gaps());
        if self.count != Some(records) && self.last != Some(0) {
            refuse_held_back(&request.topic, reader.gaps())?;
        }
        if !has_noted_gaps && records == 0 && self.last != Some(0) {
            self.note_no_record(console);
        }
        Ok(())
    }
}

/// The topics that a group with this pattern reads. The coordinator refuses an invalid pattern.
async fn matching_topics(client: &Client, pattern: &str) -> Result<Vec<String>, Failure> {
    let Ok(whole_name) = pattern.parse::<TopicRegex>() else { return Ok(Vec::new()) };
    let names = client.admin().list_topics().await?.into_iter().map(|topic| topic.name);
    Ok(names.filter(|name| whole_name.matches(name)).collect())
}

/// Waits for the next record. Flushes the output first, and returns an error if the reader of the
/// output closes it. `None` at the end, or if the wait has lasted too long.
async fn next(
    reader: &mut RangeReader,
    idle: &mut IdleTimer,
    console: &mut Console,
) -> Result<Option<Result<ConsumedRecord, ConsumeError>>, Failure> {
    let mut next = pin!(reader.next());
    poll_fn(|context| match next.as_mut().poll(context) {
        Poll::Ready(record) => Poll::Ready(Ok(record)),
        Poll::Pending => match console.poll_closed(context) {
            Poll::Ready(error) => Poll::Ready(Err(error.into())),
            Poll::Pending => idle.poll_elapsed(context).map_ok(|()| None),
        },
    })
    .await
}
