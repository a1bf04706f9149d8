//! `thalweg produce`: its options, and the setup of a run with a plain producer or in one
//! transaction.
//!
//! The options become a `LineFormat`, which turns a line into a record. `InputChunks` reads the
//! lines, and `Run` sends them.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use clap_complete::ArgValueCandidates;
use thalweg_client::admin::TransactionState;
use thalweg_client::{Admin, Client, DescribedTopic, Producer, ProducerBuilder};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::producer_options::{AcksName, CompressionName};
use thalweg_command::runtime::runtime;
use thalweg_command::signals::EndSignals;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::publish::{
    self, EncoderCache, Encoders, FieldPath, Format, KeySource, LineFormat, SchemaOptions,
    TopicRules,
};
use thalweg_operations::text::{self, CsvOptions};
use thalweg_operations::values;
use thalweg_registry_client::{DecimalMark, VersionName};

use super::lines::{InputChunks, total_bytes};
use super::progress::{Audience, ProduceProgress};
use super::run::Run;
use super::summary::ProduceSummary;
use super::timeout::Reminder;
use crate::complete;

/// Options of `thalweg produce`.
#[derive(Debug, Args)]
pub(crate) struct ProduceArgs {
    /// The topic; it must exist
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    topic: String,

    /// A file with one record per line, in UTF-8 or UTF-16, and compressed if it ends with .gz;
    /// may be given several times (default: standard input)
    #[arg(short, long = "file", value_name = "FILE")]
    files: Vec<PathBuf>,

    /// The format of each line
    #[arg(long, value_enum, default_value = "value")]
    format: Format,

    /// The key of every record
    #[arg(long, value_name = "TEXT", group = "key_source")]
    key: Option<String>,

    /// The text that separates key and value in each line, such as : or \t
    #[arg(long, value_name = "TEXT", group = "key_source", value_parser = publish::separator)]
    key_separator: Option<String>,

    /// The field of each JSON line, or the column, that becomes the record's key, such as
    /// properties.net
    #[arg(short, long, value_name = "FIELD", group = "key_source")]
    key_field: Option<FieldPath>,

    /// The field or column that becomes the record's timestamp, in milliseconds or seconds since
    /// 1970 or in RFC 3339
    #[arg(long, value_name = "FIELD")]
    timestamp_field: Option<FieldPath>,

    /// Encode each value, which is JSON or a row of CSV, with this schema of the cluster's registry
    /// (default version: the latest)
    #[arg(long, value_name = "SUBJECT[@VERSION]", add = ArgValueCandidates::new(complete::subjects))]
    value_schema: Option<VersionName>,

    /// Encode each key with this schema; a key is JSON, or the content of a string
    #[arg(long, value_name = "SUBJECT[@VERSION]", add = ArgValueCandidates::new(complete::subjects))]
    key_schema: Option<VersionName>,

    /// The Protobuf message of the values, or their record in an Avro union; without
    /// --value-schema, that of the keys (default: the type that a line of --format json names, or
    /// else the first)
    #[arg(long, value_name = "TYPE")]
    message: Option<String>,

    /// A header for every record; may be given several times
    #[arg(long = "header", value_name = "NAME=VALUE", value_parser = values::pair)]
    headers: Vec<(String, String)>,

    /// The time until queues deliver each record, such as 30s or 10min; consumers read it at once
    #[arg(long, value_name = "TIME", value_parser = values::duration_with_unit, allow_hyphen_values = true)]
    delay: Option<Duration>,

    /// The partition for every record (default: chosen by key; records without a key are spread
    /// over all)
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,

    /// With --format json, publish each record to the partition that its line names
    #[arg(long)]
    keep_partitions: bool,

    /// Publish records without a schema although the topic has a subject, copies whose schema ids
    /// name other schemas here, and records that override or miss keys of a compacted topic
    #[arg(long)]
    yes: bool,

    /// When a record counts as delivered
    #[arg(short, long, value_enum, default_value = "all")]
    acks: AcksName,

    /// The codec of the batches
    #[arg(short, long, value_enum, default_value = "none")]
    compression: CompressionName,

    /// The separator of the cells of CSV, such as ; or \t (default: the first row shows it)
    #[arg(long, value_name = "SIGN", value_parser = text::cell_separator)]
    csv_separator: Option<u8>,

    /// The names of the columns of CSV without a heading
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    csv_columns: Vec<String>,

    /// The number of lines above the table of CSV, such as a title
    #[arg(long, value_name = "NUMBER")]
    csv_skip_lines: Option<u32>,

    /// The decimal mark of the cells that a schema takes as numbers: point or comma (default: each
    /// number must show it)
    #[arg(long, value_name = "MARK")]
    csv_decimal_mark: Option<DecimalMark>,

    /// How long an incomplete batch waits for more records (default: while other batches are in
    /// flight)
    #[arg(long, value_name = "TIME", value_parser = values::duration)]
    linger: Option<Duration>,

    /// The largest batch before compression; a larger record gets a batch of its own (default 1MiB)
    #[arg(long, value_name = "SIZE", value_parser = values::bytes)]
    batch_bytes: Option<usize>,

    /// Time limit for the delivery of a record, including all retries and a restart of the broker
    #[arg(long, value_name = "TIME", default_value = "2min", value_parser = thalweg_command::wait::parse)]
    delivery_timeout: Duration,

    /// Publish all lines or none, in one transaction with this transactional id; fences any other
    /// producer with the id
    #[arg(long, value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    transaction: Option<String>,

    /// Time from the first record after which the broker aborts the transaction
    #[arg(long, value_name = "TIME", default_value = "1min", value_parser = thalweg_command::wait::parse, requires = "transaction")]
    transaction_timeout: Duration,

    #[command(flatten)]
    connect: Connect,
}

/// The default of `--batch-bytes`.
const BATCH_BYTES: usize = 1024 * 1024;

impl ProduceArgs {
    /// Publishes all lines.
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        let result = runtime.block_on(self.publish(console));
        // Do not wait for the reading thread, which may be blocked on standard input.
        runtime.shutdown_background();
        result
    }

    async fn publish(self, console: &mut Console) -> Result<(), Failure> {
        let mut shape = self.shape()?;
        if self.transaction.is_some() && !matches!(self.acks, AcksName::All) {
            return Err(Failure::usage("--transaction needs --acks all: leave out --acks"));
        }
        let client = self.connect.client()?;
        // Check first, so that an unreachable broker or an unknown topic is reported at once.
        let described = client.admin().describe_topic(&self.topic).await?;
        shape.encoders = EncoderCache::default().get(&client, &self.schemas()).await?;
        let signals = EndSignals::watch()?;
        let rules = TopicRules::new(&described, self.is_compressed());
        let of_schemas = shape.encoders.context_warnings(&client, &self.topic).await;
        for warning in of_schemas {
            console.note(&format!("warning: {warning}"));
        }
        let input = InputChunks::read(&self.files, &shape, rules)?;
        let builder = self.producer(&client, &described);
        let topic = self.topic.as_str();
        let Some(id) = &self.transaction else {
            let mut producer = builder.build().await?;
            let progress = self.progress(Some(producer.clone()), console);
            let started = Started::now();
            let mut run = Run::new(&client, &shape, rules, input, &mut producer, progress);
            let result = run.all(signals).await;
            let counts = run.end();
            let summary =
                ProduceSummary { topic, counts, stats: producer.stats(), time: started.elapsed() };
            result.inspect_err(|_| summary.print_failed(console))?;
            return summary.print(console);
        };
        let builder = builder.transaction_timeout(self.transaction_timeout);
        let mut producer = builder.transactional(id).await?;
        let mut transaction = producer.begin().await?;
        let started = Started::now();
        let mut run =
            Run::new(&client, &shape, rules, input, &mut transaction, self.progress(None, console));
        let result = run.all(signals).await;
        let counts = run.end();
        if result.is_err() {
            // If the abort fails, the transaction's timeout or the next producer with this id ends
            // it.
            drop(tokio::time::timeout(self.connect.timeout, transaction.abort()).await);
            console.note(&format!("nothing was committed to {topic}"));
            return result;
        }
        transaction.commit().await?;
        // The commit is final even if its markers take longer.
        drop(tokio::time::timeout(self.connect.timeout, until_readable(&client.admin(), id)).await);
        ProduceSummary { topic, counts, stats: producer.stats(), time: started.elapsed() }
            .print(console)
    }

    fn progress(&self, producer: Option<Producer>, console: &Console) -> ProduceProgress {
        let audience = match console.errors_are_terminal() {
            false => Audience::Nobody,
            true if self.is_typed() => Audience::Typing,
            true => Audience::Watching,
        };
        if audience == Audience::Typing {
            console.note("type a record and press Enter; Ctrl-D ends");
        }
        let reminder = Reminder::new(self.connect.timeout, self.delivery_timeout);
        let reminder = self.connect.timeout_source.is_given.then_some(reminder);
        ProduceProgress::new(total_bytes(&self.files), audience, producer, reminder)
    }

    /// Whether the records are typed on a terminal.
    fn is_typed(&self) -> bool {
        let reads_input = self.files.is_empty() || self.files.iter().any(|file| file == "-");
        reads_input && std::io::stdin().is_terminal()
    }

    const fn is_compressed(&self) -> bool {
        !matches!(self.compression, CompressionName::None)
    }

    fn producer(&self, client: &Client, topic: &DescribedTopic) -> ProducerBuilder {
        let batch_bytes = self.batch_bytes.unwrap_or(BATCH_BYTES);
        let record_bytes_max = publish::record_bytes_max(topic, self.is_compressed());
        let mut builder = client
            .producer()
            .discard_on_drop()
            .acks(self.acks.into())
            .compression(self.compression.into())
            .batch_bytes(batch_bytes)
            .record_bytes_max(record_bytes_max.max(batch_bytes))
            .delivery_timeout(self.delivery_timeout)
            // While the broker is down, the producer's memory is full. Wait for free memory as long
            // as for a delivery.
            .send_timeout(self.delivery_timeout);
        if let Some(linger) = self.linger {
            builder = builder.linger(linger);
        }
        builder
    }

    fn schemas(&self) -> SchemaOptions {
        let key = self.key_schema.clone();
        let value = self.value_schema.clone();
        SchemaOptions { key, value, message: self.message.clone() }
    }

    fn shape(&self) -> Result<LineFormat, Failure> {
        let key = match (&self.key, &self.key_separator, &self.key_field) {
            (Some(key), _, _) => KeySource::Fixed(key.clone()),
            (_, Some(separator), _) => KeySource::Before(separator.clone()),
            (_, _, Some(field)) => KeySource::Field(field.clone()),
            _ => KeySource::Line,
        };
        let shape = LineFormat {
            topic: self.topic.clone(),
            format: self.format,
            csv: CsvOptions {
                separator: self.csv_separator,
                columns: self.csv_columns.clone(),
                decimal_mark: self.csv_decimal_mark,
                skip_lines: self.csv_skip_lines.unwrap_or_default(),
            },
            key,
            timestamp_field: self.timestamp_field.clone(),
            headers: self.headers.clone(),
            delay: self.delay,
            partition: self.partition,
            keeps_partitions: self.keep_partitions,
            encoders: Encoders::default(),
            is_confirmed: self.yes || self.format == Format::Bytes,
        };
        shape.check()?;
        Ok(shape)
    }
}

/// Waits for the markers of a commit, so that the next command of a script finds the records.
async fn until_readable(admin: &Admin, id: &str) {
    const POLL_INTERVAL: Duration = Duration::from_millis(5);
    while admin
        .describe_transaction(id)
        .await
        .is_ok_and(|transaction| transaction.state == TransactionState::Committing)
    {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
