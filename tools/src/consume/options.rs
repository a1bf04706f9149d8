//! The options of `thalweg consume`.

use std::fmt;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use clap_complete::ArgValueCandidates;
use thalweg_client::Isolation;
use thalweg_command::connect::Connect;
use thalweg_command::registry::RegistryArgs;
use thalweg_operations::read::{
    Encoding, End, EndBefore, IsolationName, ReadRequest, Start, StartFrom,
};
use thalweg_operations::values;

use super::format::{CsvArgs, Format};
use crate::complete;

/// The memory for the records of `--last`.
const NEWEST_BYTES_MAX: usize = 512 * 1024 * 1024;

/// Options of `thalweg consume`.
#[derive(Debug, Args)]
#[command(
    after_help = "Without --follow, --count and --exit-when-idle it ends at the end that the log has when it starts. It waits up to --timeout for open transactions before that end, and fails if its result is incomplete."
)]
pub(crate) struct ConsumeArgs {
    /// The topic (or --pattern)
    #[arg(required_unless_present = "pattern", add = ArgValueCandidates::new(complete::topics))]
    pub(super) topic: Option<String>,

    /// Read all topics whose whole name matches this regular expression, including topics that are
    /// created later
    #[arg(long, value_name = "REGEX", requires = "group", conflicts_with = "topic")]
    pub(super) pattern: Option<String>,

    /// Where to start: beginning, end, an offset, a time (2018-02-01T12:30:00Z, @milliseconds), or
    /// how long ago (1h)
    #[arg(long, value_name = "POSITION", default_value = "beginning", allow_hyphen_values = true)]
    pub(super) from: StartFrom,

    /// Where to stop, written as for --from; the record at this position is not printed. Times
    /// select exactly the records whose timestamps lie between them, but a group stops at the first
    /// newer record of each partition
    #[arg(long, value_name = "POSITION", conflicts_with = "follow", allow_hyphen_values = true)]
    pub(super) until: Option<EndBefore>,

    /// Print the newest records, ordered by time; with --follow then also new ones
    #[arg(long, value_name = "RECORDS", value_parser = values::whole::<usize>, allow_negative_numbers = true,
        conflicts_with_all = ["from", "until", "count", "group"])]
    pub(super) last: Option<usize>,

    /// The partition (default: all of them)
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    pub(super) partition: Option<i32>,

    /// Stop after this number of records; wait for them if necessary, until --deadline
    #[arg(short = 'n', long, value_name = "RECORDS", value_parser = values::whole::<u64>, allow_negative_numbers = true)]
    pub(super) count: Option<u64>,

    /// Do not stop at the end of the log: print new records as they arrive
    #[arg(short, long)]
    pub(super) follow: bool,

    /// Wait for new records, and stop when none has come for this time, such as 5s
    #[arg(long, value_name = "TIME", value_parser = thalweg_command::wait::parse)]
    pub(super) exit_when_idle: Option<Duration>,

    /// Stop with the exit code 124 if the command still runs after this time, such as 30s; a
    /// blocked output or broker adds at most a second
    #[arg(long, value_name = "TIME", value_parser = thalweg_command::wait::parse)]
    pub(super) deadline: Option<Duration>,

    /// The output format: value, json (keeps every byte), json-object (the value is a JSON object),
    /// csv, or a pattern such as '%k %v' with the fields %t topic, %p partition, %o offset, %d date
    /// and time, %T time in ms, %k key, %v value, %h headers, %y the type of a value with a schema.
    /// %#k, %#v and %#h show binary data as a number or in hex. A line break follows each record,
    /// unless the pattern ends with \0 (a NUL) or \c (nothing)
    #[arg(long, value_name = "FORMAT")]
    pub(super) format: Option<Format>,

    #[command(flatten)]
    pub(super) csv: CsvArgs,

    /// How keys, values and headers are printed (default: readable on a terminal, but text in a
    /// pipe and in JSON)
    #[arg(long, value_enum)]
    pub(super) encoding: Option<Encoding>,

    /// Read as a member of this consumer group: its members share the partitions and continue at
    /// the committed offsets; --from applies only to partitions without a committed offset
    #[arg(short, long, value_name = "GROUP", conflicts_with = "partition", add = ArgValueCandidates::new(complete::groups))]
    pub(super) group: Option<String>,

    /// A fixed name for the member: if it restarts before its session times out, it keeps its
    /// partitions
    #[arg(long, value_name = "NAME", requires = "group")]
    pub(super) instance: Option<String>,

    /// How the group assigns partitions to members; if members request different assignors, the
    /// most frequent one is used (default: the assignor that the group uses, at first sticky)
    #[arg(long, value_enum, requires = "group")]
    pub(super) assignor: Option<Assignor>,

    /// Time without a heartbeat after which the member counts as dead, and others take over its
    /// partitions
    #[arg(long, value_name = "TIME", default_value = "3s", value_parser = thalweg_command::wait::parse, requires = "group")]
    pub(super) session_timeout: Duration,

    /// Which records of transactions are printed
    #[arg(long, value_enum, value_name = "LEVEL", default_value = "read_committed")]
    isolation: IsolationName,

    /// The rack or zone of this reader: read from replicas in that rack instead of the leaders
    #[arg(long, value_name = "RACK", value_parser = NonEmptyStringValueParser::new())]
    rack: Option<String>,

    #[command(flatten)]
    pub(super) registry: RegistryArgs,

    #[command(flatten)]
    pub(super) connect: Connect,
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
pub(super) enum TopicsToRead<'a> {
    Topic(&'a str),
    Pattern(&'a str),
}

impl fmt::Display for TopicsToRead<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic {name}"),
            Self::Pattern(pattern) => write!(f, "the topics that match {pattern}"),
        }
    }
}

impl ConsumeArgs {
    pub(super) fn subject(&self) -> TopicsToRead<'_> {
        match (&self.topic, &self.pattern) {
            (_, Some(pattern)) => TopicsToRead::Pattern(pattern),
            (topic, None) => TopicsToRead::Topic(topic.as_deref().unwrap_or_default()),
        }
    }

    pub(super) fn isolation(&self) -> Isolation {
        self.isolation.into()
    }

    /// The records that the options ask for, apart from the group. The topic is empty with
    /// `--pattern`.
    pub(super) fn request(&self) -> ReadRequest {
        ReadRequest {
            partition: self.partition,
            start: self.last.map_or(Start::At(self.from.0), Start::Last),
            end: match self.until {
                Some(EndBefore(place)) => End::Before(place),
                None if self.ends() => End::Now,
                None => End::Never,
            },
            isolation: self.isolation(),
            rack: self.rack.clone(),
            prefetch_bytes_max: None,
            newest_bytes_max: NEWEST_BYTES_MAX,
            ..ReadRequest::new(self.topic.as_deref().unwrap_or_default())
        }
    }

    /// Whether reading stops at or before the log end of the time when the command started.
    pub(super) const fn ends(&self) -> bool {
        let waits = self.count.is_some() || self.exit_when_idle.is_some();
        !self.follow && (!waits || self.until.is_some())
    }
}
