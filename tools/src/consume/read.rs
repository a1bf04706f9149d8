//! Runs `thalweg consume`: checks the request, and reads without a group.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;

use thalweg_client::{
    Client, ConsumeError, ConsumedRecord, Consumer, DescribedPartition, DescribedTopic, Isolation,
    Offset, StartAt,
};

use super::format::{Format, Printer};
use super::last::Tail;
use super::options::{ConsumeArgs, Subject};
use super::start::EndBefore;
use crate::console::Console;
use crate::failure::{Failure, trying_on};
use crate::runtime::runtime;

/// If an offset that the log does not have is at least this large, the user probably meant a time: as seconds since 1970 it
/// would be in 2001 or later.
const TIME_MIN: i64 = 1_000_000_000;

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

    async fn read(self, console: &mut Console) -> Result<(), Failure> {
        let client = self.connect.client()?;
        // Check first, so that an unreachable broker or an unknown topic, partition or offset is reported at once.
        if let Subject::Topic(topic) = self.subject() {
            self.check(topic, &client.admin().describe_topic(topic).await?)?;
        }
        let format = self.format.clone().unwrap_or(if console.is_json() {
            Format::Json
        } else {
            Format::Value
        });
        let printer = Printer::new(format, self.encoding);
        let result = match &self.group {
            Some(group) => super::member::read(&self, group, &client, &printer, console).await,
            None => self.read_assigned(&client, &printer, console).await,
        };
        console.flush()?;
        let subject = self.subject();
        let is_whole = self.from.0 == StartAt::Earliest && self.until.is_none();
        match (result?, &self.group) {
            (0, Some(group)) if !self.follow => console.note(&format!(
                "note: nothing of {subject} was left for this member; `thalweg group describe {group}` shows where the \
                 group stands"
            )),
            (0, None) if self.follow || self.last == Some(0) => {}
            (0, None) if self.is_held_back(&client).await => console.note(&format!(
                "note: an open transaction holds back records of {subject}; `thalweg transaction list` names it"
            )),
            (0, None) => {
                let partition = self.partition.map(|it| format!("partition {it} of "));
                let read = format!("{}{subject}", partition.unwrap_or_default());
                console.note(&if is_whole {
                    format!("note: {read} is empty")
                } else {
                    format!("note: {read} has no record there; --from beginning starts at its first")
                });
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether an open transaction hides records from this reader. False if that cannot be found out.
    async fn is_held_back(&self, client: &Client) -> bool {
        let topic = self.topic.as_deref().unwrap_or_default();
        let find =
            async { Tail::find(client, topic, self.partition).await?.end_at_stable(client).await };
        self.isolation() == Isolation::ReadCommitted && find.await.unwrap_or(false)
    }

    fn check(&self, topic: &str, described: &DescribedTopic) -> Result<(), Failure> {
        let mut read: Vec<&DescribedPartition> = described.partitions.iter().collect();
        if let Some(partition) = self.partition {
            let last = read.len().saturating_sub(1);
            read.retain(|it| it.partition.get() == partition);
            if read.is_empty() {
                return Err(Failure::failed(format!(
                    "topic {topic} has no partition {partition}, only 0 to {last}"
                )));
            }
        }
        let is_missing = |offset: &Offset| {
            !read.iter().any(|it| {
                // A broker without a replica of the partition answers, but does not know the offsets.
                it.high_watermark == Offset::NONE
                    || (it.log_start..=it.high_watermark).contains(offset)
            })
        };
        let from = match self.from.0 {
            // A group may have committed another offset.
            StartAt::Offset(offset) if !self.follow || self.group.is_none() => Some(offset),
            _ => None,
        };
        let until = match self.until {
            // Smaller offsets may well be beyond the end.
            Some(EndBefore(StartAt::Offset(end))) if end.get() >= TIME_MIN => Some(end),
            _ => None,
        };
        let Some(offset) = from.into_iter().chain(until).find(is_missing) else { return Ok(()) };
        let range = |it: &&DescribedPartition| {
            format!(
                "partition {} holds offsets {} up to {}",
                it.partition, it.log_start, it.high_watermark
            )
        };
        let ranges: Vec<String> = read.iter().map(range).collect();
        let hint = match offset.get() {
            ..TIME_MIN => String::new(),
            number => format!("\n  hint: a time is written as @{number}"),
        };
        let ranges = ranges.join("; ");
        Err(Failure::failed(format!("topic {topic} has no offset {offset}: {ranges}{hint}")))
    }

    async fn consumer(&self, client: &Client) -> Result<Consumer, Failure> {
        let builder = self.builder(client);
        let topic = self.topic.as_deref().unwrap_or_default();
        let builder = match (self.from.0, self.partition) {
            (StartAt::Offset(offset), partition) => {
                builder.assign(Tail::find(client, topic, partition).await?.from(offset))
            }
            (start, Some(partition)) => builder.assign([(topic, partition, start)]),
            (start, None) => builder.topic(topic, start),
        };
        Ok(self.ending(builder).build().await?)
    }

    /// Prints records without a group; returns how many were printed.
    async fn read_assigned(
        &self,
        client: &Client,
        printer: &Printer,
        console: &mut Console,
    ) -> Result<u64, Failure> {
        let mut records = 0;
        let mut consumer = if let Some(count) = self.last {
            let topic = self.topic.as_deref().unwrap_or_default();
            let mut tail = Tail::find(client, topic, self.partition).await?;
            if self.isolation() == Isolation::ReadCommitted {
                tail.end_at_stable(client).await?;
            }
            records = tail.print(count, &self.builder(client), printer, console).await?;
            if !self.follow {
                return Ok(records);
            }
            self.builder(client).assign(tail.ends()).build().await?
        } else {
            self.consumer(client).await?
        };
        while self.count.is_none_or(|count| records < count) {
            match next(&mut consumer, console).await? {
                None => break,
                Some(Ok(record)) => {
                    printer.write(console.out(), &record)?;
                    records += 1;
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
        Ok(records)
    }
}

/// Waits for the next record. Flushes the output first, and returns an error if the reader of the output closes it.
async fn next(
    consumer: &mut Consumer,
    console: &mut Console,
) -> Result<Option<Result<ConsumedRecord, ConsumeError>>, Failure> {
    let mut next = pin!(consumer.next());
    poll_fn(|context| match next.as_mut().poll(context) {
        Poll::Ready(record) => Poll::Ready(Ok(record)),
        Poll::Pending => console.poll_closed(context).map(|error| Err(error.into())),
    })
    .await
}
