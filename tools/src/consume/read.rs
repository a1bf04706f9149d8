//! The options of `thalweg consume`, and reading without a group.

use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::{
    Client, ConsumeError, ConsumedRecord, Consumer, ConsumerBuilder, DescribedPartition,
    DescribedTopic, Offset, StartAt,
};

use super::format::{Encoding, Format, Printer};
use super::last::Tail;
use super::start::{EndBefore, StartFrom};
use crate::complete;
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::runtime::runtime;
use crate::values;

/// Options of `thalweg consume`.
#[derive(Debug, Args)]
#[command(
    after_help = "Without --follow and --count it ends at the end that the log has when it starts.\n\n\
    Examples:\n  \
    thalweg consume events --from beginning --count 10 --format json\n  \
    thalweg consume events --from 2018-02-01 --until 2018-02-02T12:00:00Z --format '%d %k %v'\n  \
    thalweg consume events --last 10 --follow\n  \
    thalweg consume events --group alerts --follow\n  \
    thalweg consume --pattern 'orders\\..*' --group billing --follow"
)]
pub(crate) struct ConsumeArgs {
    /// The topic (or --pattern)
    #[arg(required_unless_present = "pattern", add = ArgValueCandidates::new(complete::topics))]
    topic: Option<String>,

    /// Read all topics whose whole name matches this regular expression, including topics that are created later
    #[arg(long, value_name = "REGEX", requires = "group", conflicts_with = "topic")]
    pattern: Option<String>,

    /// Where to start: beginning, end, an offset, a time (2018-02-01T12:30:00Z, @milliseconds), or how long ago (1h)
    #[arg(long, value_name = "WHERE", default_value = "beginning", allow_negative_numbers = true)]
    pub(super) from: StartFrom,

    /// Where to stop, written as for --from; the record at this position is not printed
    #[arg(long, value_name = "WHERE", conflicts_with = "follow", allow_negative_numbers = true)]
    pub(super) until: Option<EndBefore>,

    /// Print the newest records, ordered by time; with --follow then also new ones
    #[arg(long, value_name = "RECORDS", value_parser = values::whole::<usize>, allow_negative_numbers = true,
        conflicts_with_all = ["from", "until", "count", "group"])]
    last: Option<usize>,

    /// The partition (default: all of them)
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,

    /// Stop after this number of records; wait for them if necessary
    #[arg(short = 'n', long, value_name = "RECORDS", value_parser = values::whole::<u64>, allow_negative_numbers = true)]
    pub(super) count: Option<u64>,

    /// Do not stop at the end of the log: print new records as they arrive
    #[arg(short, long)]
    pub(super) follow: bool,

    /// The output format: value, json, or a pattern such as '%k %v' with the fields %t topic, %p partition, %o offset, %d
    /// date and time, %T time in ms, %k key, %v value, %h headers
    #[arg(long, value_name = "FORMAT")]
    format: Option<Format>,

    /// How keys, values and headers are printed
    #[arg(long, value_enum, default_value = "text")]
    encoding: Encoding,

    /// Read as a member of this consumer group: its members share the partitions and continue at the committed offsets;
    /// --from applies only to partitions without a committed offset
    #[arg(short, long, value_name = "GROUP", conflicts_with = "partition", add = ArgValueCandidates::new(complete::groups))]
    pub(super) group: Option<String>,

    /// A fixed name for the member: if it restarts before its session times out, it keeps its partitions
    #[arg(long, value_name = "NAME", requires = "group")]
    pub(super) instance: Option<String>,

    /// How the group assigns partitions to members; if members request different assignors, the most frequent one is used
    /// (default: the assignor that the group uses, at first sticky)
    #[arg(long, value_enum, requires = "group")]
    pub(super) assignor: Option<Assignor>,

    /// Time without a heartbeat after which the member counts as dead, and others take over its partitions
    #[arg(long, value_name = "TIME", default_value = "3s", value_parser = values::wait, requires = "group")]
    pub(super) session_timeout: Duration,

    #[command(flatten)]
    connect: Connect,
}

/// Assignors of a consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Assignor {
    /// Balanced, with as few partitions moved as possible
    Sticky,
    /// Contiguous: the first partitions of each topic for the first member, and so on
    Range,
}

impl Assignor {
    /// The assignor's name in requests.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Sticky => "sticky",
            Self::Range => "range",
        }
    }
}

/// The topics to read.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject<'a> {
    Topic(&'a str),
    Pattern(&'a str),
}

impl fmt::Display for Subject<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic {name}"),
            Self::Pattern(pattern) => write!(f, "the topics that match {pattern}"),
        }
    }
}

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

    pub(super) fn subject(&self) -> Subject<'_> {
        match (&self.topic, &self.pattern) {
            (_, Some(pattern)) => Subject::Pattern(pattern),
            (topic, None) => Subject::Topic(topic.as_deref().unwrap_or_default()),
        }
    }

    /// Whether reading stops at or before the log end of the time when the command started.
    pub(super) const fn ends(&self) -> bool {
        !self.follow && (self.count.is_none() || self.until.is_some())
    }

    /// Sets the requested end of reading.
    pub(super) fn ending(&self, builder: ConsumerBuilder) -> ConsumerBuilder {
        match self.until {
            Some(EndBefore(place)) => builder.stop_before(place),
            None if self.ends() => builder.stop_at_end(),
            None => builder,
        }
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
        let builder = client.consumer();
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
            let tail = Tail::find(client, topic, self.partition).await?;
            records = tail.print(count, client, printer, console).await?;
            if !self.follow {
                return Ok(records);
            }
            client.consumer().assign(tail.ends()).build().await?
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

/// The warning about an outage during which the consumer keeps retrying.
pub(super) fn trying_on(error: ConsumeError) -> String {
    let text = Failure::from(error).into_text();
    format!("{}; trying on", text.lines().next().unwrap_or_default())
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
