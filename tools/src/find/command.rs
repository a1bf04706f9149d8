//! The options of `thalweg find`, and its run: prints hits as they arrive, the progress, and the
//! summary.

use bytes::Bytes;
use clap::{ArgGroup, Args};
use clap_complete::ArgValueCandidates;
use indicatif::ProgressBar;
use thalweg_client::SearchCursor;
use thalweg_command::console::{Console, Paint};
use thalweg_command::runtime::runtime;
use thalweg_command::signals::EndSignals;
use thalweg_operations::clock::Started;
use thalweg_operations::export::ExportedRecords;
use thalweg_operations::failure::Failure;
use thalweg_operations::find::{
    self, FieldTest, FindRequest, FindSummary, Finder, Hit, Line, PROGRESS_INTERVAL, SearchKey,
};
use thalweg_operations::read::{Encoding, EndBefore, IsolationName, JsonRecord, Reason, StartFrom};
use thalweg_operations::values::{self, printable};
use thalweg_registry_client::{DecodedRecord, Decoder};

use super::text;
use crate::complete;
use crate::connect::Connect;
use crate::consume::{CsvArgs, Format, HELD_BACK_HINT, Printer, transaction_wait};
use crate::schema_registry::{RegistryArgs, WarningDecoder, printed_encoding};

/// Options of `thalweg find`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("condition").required(true).multiple(true),
    after_help = "A record must meet all conditions. A key is looked up in an index; without a key the brokers read the whole \
    range. The exit code is 0 only if the search is complete, or has found --count hits. Ctrl-C prints the cursor for --resume."
)]
pub(crate) struct FindArgs {
    /// The topic
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    topic: String,

    /// The record has exactly this key
    #[arg(short, long, value_name = "TEXT", group = "condition", allow_negative_numbers = true)]
    key: Option<String>,

    /// The same for a binary key, in Base64
    #[arg(long, value_name = "BASE64", group = "condition", conflicts_with = "key", value_parser = find::key_base64)]
    key_base64: Option<Bytes>,

    /// The key contains this text
    #[arg(long, value_name = "TEXT", group = "condition", conflicts_with_all = ["key", "key_base64"], allow_negative_numbers = true)]
    key_contains: Option<String>,

    /// The record has this header; may be repeated
    #[arg(long, value_name = "NAME=VALUE", group = "condition", value_parser = values::pair)]
    header: Vec<(String, String)>,

    /// The value is JSON with this field, such as customer.id=42, 'items[].sku!=A7',
    /// 'total>=100' or 'due<2030-01-31'; may be repeated
    #[arg(long, value_name = "PATH=VALUE", group = "condition")]
    field: Vec<FieldTest>,

    /// The value contains this text; may be repeated
    #[arg(long, value_name = "TEXT", group = "condition", allow_negative_numbers = true)]
    contains: Vec<String>,

    /// The oldest position to search: beginning, an offset, a time (2018-02-01T12:30:00Z,
    /// @milliseconds), or how long ago (1h)
    #[arg(long, value_name = "POSITION", default_value = "beginning", allow_hyphen_values = true)]
    from: StartFrom,

    /// Search only before this position, written as for --from. Times select exactly the records
    /// whose timestamps lie between them
    #[arg(long, value_name = "POSITION", default_value = "end", allow_hyphen_values = true)]
    until: EndBefore,

    /// The partition (default: all of them)
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..), allow_negative_numbers = true)]
    partition: Option<i32>,

    /// Stop after this number of hits (default: no limit, but 100 on a terminal without --format)
    #[arg(short = 'n', long, value_name = "HITS", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// Stop when the brokers have read about this much (default: no limit, but 10GiB on a terminal
    /// without --format)
    #[arg(long, value_name = "SIZE", value_parser = find::bytes_max)]
    bytes_max: Option<u64>,

    /// Continue a search with the same options at the cursor that it has printed
    #[arg(long, value_name = "CURSOR")]
    resume: Option<SearchCursor>,

    /// Which records of transactions are searched
    #[arg(long, value_enum, value_name = "LEVEL", default_value = "read_committed")]
    isolation: IsolationName,

    /// Do not look up which groups have passed the hits
    #[arg(long)]
    no_groups: bool,

    /// Print only the records, as `thalweg consume` does: value, json, json-object, csv, or a
    /// pattern such as '%p %o %v'
    #[arg(long, value_name = "FORMAT")]
    format: Option<Format>,

    #[command(flatten)]
    csv: CsvArgs,

    /// How keys, values and headers are printed (default: readable on a terminal, but text in a
    /// pipe and in JSON)
    #[arg(long, value_enum)]
    encoding: Option<Encoding>,

    #[command(flatten)]
    registry: RegistryArgs,

    #[command(flatten)]
    connect: Connect,
}

/// The end of a search.
struct Ending {
    summary: FindSummary,
    /// The signal that has stopped the search.
    signal: Option<&'static str>,
    hits_max: u64,
    /// Whether the output has all values of the hits.
    printed: Result<(), Failure>,
}

impl FindArgs {
    /// Runs the command.
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        let is_watched = console.errors_are_terminal() && !self.prints_json(console);
        let spinner = if is_watched { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        let ending = runtime.block_on(self.search(console, &spinner));
        runtime.shutdown_background();
        spinner.finish_and_clear();
        self.print_summary(console, ending?)
    }

    /// The search that the options describe.
    fn request(&self, decoder: Decoder, console: &Console) -> FindRequest {
        // Only a person who reads the hits wants a search to stop by itself.
        let mut default = FindRequest::new(&self.topic);
        if !console.is_terminal() || self.format.is_some() {
            default.hits_max = u64::MAX;
            default.bytes_max = u64::MAX;
        }
        FindRequest {
            topic: self.topic.clone(),
            key: self
                .key
                .clone()
                .map(SearchKey::Text)
                .or_else(|| self.key_base64.clone().map(SearchKey::Bytes)),
            key_contains: self.key_contains.clone(),
            headers: self.header.clone(),
            fields: self.field.clone(),
            contains: self.contains.clone(),
            from: self.from.0,
            until: self.until.0,
            partition: self.partition,
            hits_max: self.count.unwrap_or(default.hits_max),
            bytes_max: self.bytes_max.unwrap_or(default.bytes_max),
            resume: self.resume.clone(),
            isolation: self.isolation.into(),
            transaction_wait: transaction_wait(self.connect.timeout, console),
            with_groups: !self.no_groups && self.format.is_none(),
            decoder,
        }
    }

    fn prints_json(&self, console: &Console) -> bool {
        console.is_json() && self.format.is_none()
    }

    fn encoding(&self, console: &Console) -> Encoding {
        let is_json =
            self.prints_json(console) || self.format.as_ref().is_some_and(Format::is_json);
        printed_encoding(self.encoding, is_json, console)
    }

    async fn search(
        &self,
        console: &mut Console,
        spinner: &ProgressBar,
    ) -> Result<Ending, Failure> {
        let client = self.connect.client()?;
        let request = self.request(self.registry.decoder(&client)?, console);
        let encoding = self.encoding(console);
        let parts = |raw| self.format.as_ref().map_or_default(|format| format.parts(raw));
        let mut decoder = self.registry.for_printing(&request.decoder, parts, encoding, console);
        let printer =
            self.format.clone().map(|format| Printer::new(format, &self.csv, encoding, console));
        let mut printer = printer.transpose()?;
        let mut finder = Finder::start(&client, &request).await?;
        if let Some(printer) = &mut printer {
            printer
                .prepare(&client, Some(ExportedRecords::Hits(&request)), &request.decoder)
                .await?;
            printer.begin(console.out())?;
        }
        let mut signals = EndSignals::watch()?;
        let mut reported: Option<Started> = None;
        let signal = loop {
            let hits = tokio::select! {
                biased;
                signal = signals.next() => break Some(signal),
                hits = finder.next() => hits?,
            };
            let Some(hits) = hits else { break None };
            self.print_hits(console, spinner, printer.as_mut(), &mut decoder, &hits).await?;
            spinner.set_message(finder.progress().to_string());
            let is_due = reported.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL);
            if is_due && self.prints_json(console) {
                console.json(&Line::Progress(finder.progress()))?;
                console.flush()?;
                reported = Some(Started::now());
            }
        };
        self.print_hits(console, spinner, printer.as_mut(), &mut decoder, &finder.take_held())
            .await?;
        let printed = printer.as_ref().map_or(Ok(()), Printer::finish);
        Ok(Ending { summary: finder.summary(), signal, hits_max: request.hits_max, printed })
    }

    async fn print_hits(
        &self,
        console: &mut Console,
        spinner: &ProgressBar,
        mut printer: Option<&mut Printer>,
        decoder: &mut WarningDecoder,
        hits: &[Hit],
    ) -> Result<(), Failure> {
        // `suspend` holds the lock that `is_hidden` takes.
        let is_hidden = spinner.is_hidden();
        for hit in hits {
            let decoded = decoder.decode(&hit.record).await?;
            spinner.suspend(|| {
                match &mut printer {
                    Some(printer) => printer.write(console.out(), &hit.record, &decoded)?,
                    None => self.print_hit(console, hit, &decoded)?,
                }
                if is_hidden { Ok(()) } else { console.flush().map_err(Failure::from) }
            })?;
        }
        Ok(console.flush()?)
    }

    fn print_hit(
        &self,
        console: &mut Console,
        hit: &Hit,
        decoded: &DecodedRecord,
    ) -> Result<(), Failure> {
        if console.is_json() {
            let record = &JsonRecord::new(&hit.record, decoded, self.encoding(console));
            return console.json(&Line::Hit { record, groups: hit.groups.as_deref() });
        }
        console.painted_line("", Paint::Bold, &text::heading(hit), "")?;
        for (label, text) in text::details(hit, decoded, self.encoding(console)) {
            writeln!(console.out(), "  {label:<7}{text}")?;
        }
        Ok(())
    }

    fn print_summary(&self, console: &mut Console, ending: Ending) -> Result<(), Failure> {
        let Ending { ref summary, signal, hits_max, printed } = ending;
        if self.prints_json(console) {
            console.json(&Line::End(summary))?;
            console.flush()?;
        } else {
            if let Some(error) = &summary.groups_error {
                console.note(&format!("warning: groups may be missing: {}", printable(error)));
            }
            console.note(&text::summary(&self.topic, summary, hits_max, signal.is_some()));
        }
        self.check_complete(summary, signal).and(printed)
    }

    /// Fails unless the output has every hit that still exists, or the number that was asked for.
    fn check_complete(&self, summary: &FindSummary, signal: Option<&str>) -> Result<(), Failure> {
        let failures = text::failures(&self.topic, &summary.gaps);
        let undecoded = summary.undecoded.as_ref().filter(|it| it.is_failure);
        let undecoded = undecoded.map(|it| printable(&it.to_string()));
        let interruption = signal.map(|signal| format!("ended by {signal}"));
        if let Some(text) = failures.or(undecoded).or(interruption) {
            return Err(Failure::failed(text));
        }
        let has_gap = |reason| summary.gaps.iter().any(|gap| gap.reason == reason);
        let incomplete = |cause: &str| Failure::failed(format!("hits may be missing: {cause}"));
        if self.count == Some(summary.progress.hits) {
            Ok(())
        } else if has_gap(Reason::OpenTransaction) {
            Err(incomplete("an open transaction holds back records").with_hint(HELD_BACK_HINT))
        } else if summary.undecoded.is_some() && !self.registry.is_off() {
            Err(incomplete("records seem to have a schema that the registry lacks")
                .with_hint("`--schema-registry URL` names their registry, and `--schema-registry off` accepts a search of their bytes"))
        } else if !has_gap(Reason::Limit) {
            Ok(())
        } else if self.bytes_max.is_some() {
            Err(incomplete("the search has stopped at a limit")
                .with_hint("continue it with `--resume`"))
        } else {
            // A person reads the summary, and has made no mistake.
            Err(Failure::Logged(1))
        }
    }
}
