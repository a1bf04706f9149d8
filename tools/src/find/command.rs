//! The options of `thalweg find`, and its run: prints hits as they arrive, the progress, and the
//! summary.

use clap::{ArgGroup, Args};
use indicatif::ProgressBar;
use thalweg_client::SearchCursor;
use thalweg_command::connect::Connect;
use thalweg_command::console::{Console, Paint};
use thalweg_command::registry::RegistryArgs;
use thalweg_command::runtime::runtime;
use thalweg_command::signals::EndSignals;
use thalweg_operations::clock::Started;
use thalweg_operations::export::ExportedRecords;
use thalweg_operations::failure::Failure;
use thalweg_operations::find::{
    self, FindRequest, FindSummary, Finder, Hit, Line, PROGRESS_INTERVAL,
};
use thalweg_operations::read::{Encoding, IsolationName, JsonRecord, Reason};
use thalweg_operations::topics::count_hidden;
use thalweg_operations::values::printable;
use thalweg_registry_client::{DecodedRecord, Decoder};

use super::conditions::{Conditions, SearchedTopics};
use super::text;
use crate::consume::{CsvArgs, Format, HELD_BACK_HINT, Printer, transaction_wait};
use crate::schema_registry::{WarningDecoder, printed_encoding};

const HIDDEN_TOPICS: &str = "note: the pattern selects only the topics that this user may see; \
                             `thalweg user grant USER --monitor` shows a user all topics";

/// Options of `thalweg find`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("condition").required(true).multiple(true),
    after_help = "A record must meet all conditions. A key is looked up in an index; without a key the brokers read the whole \
    range. The exit code is 0 only if the search is complete, or has found --count hits. Ctrl-C prints the cursor for --resume."
)]
pub(crate) struct FindArgs {
    #[command(flatten)]
    topics: SearchedTopics,

    #[command(flatten)]
    conditions: Conditions,

    /// Stop after this number of hits (default: no limit, but 100 on a terminal without --format)
    #[arg(short = 'n', long, value_name = "HITS", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// Stop when the brokers have read about this much (default: no limit, but 10GiB on a terminal
    /// without --format)
    #[arg(long, value_name = "SIZE", value_parser = find::bytes_max)]
    bytes_max: Option<u64>,

    /// Continue a search with the same options at the cursor that it has printed
    #[arg(long, value_name = "CURSOR", conflicts_with = "pattern")]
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
    /// The summary of each topic whose search has begun.
    summaries: Vec<(String, FindSummary)>,
    /// The signal that has stopped the search.
    signal: Option<&'static str>,
    hits_max: u64,
    /// Whether the pattern may match topics that the user may not see.
    may_miss_topics: bool,
    /// Whether the output has all values of the hits.
    printed: Result<(), Failure>,
}

/// The means by which hits and progress are shown.
struct HitOutput<'a> {
    console: &'a mut Console,
    spinner: &'a ProgressBar,
    printer: Option<Printer>,
    decoder: WarningDecoder,
    /// The time of the last line of progress.
    reported: Option<Started>,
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

    /// The search that the options describe, still without its topic.
    fn request(&self, decoder: Decoder, console: &Console) -> Result<FindRequest, Failure> {
        let mut request = self.conditions.request(decoder)?;
        // Only a person who reads the hits wants a search to stop by itself.
        if !console.is_terminal() || self.format.is_some() {
            request.hits_max = u64::MAX;
            request.bytes_max = u64::MAX;
        }
        Ok(FindRequest {
            hits_max: self.count.unwrap_or(request.hits_max),
            bytes_max: self.bytes_max.unwrap_or(request.bytes_max),
            resume: self.resume.clone(),
            isolation: self.isolation.into(),
            transaction_wait: transaction_wait(self.connect.timeout, console),
            with_groups: !self.no_groups && self.format.is_none(),
            ..request
        })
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
        let mut request = self.request(self.registry.decoder(&client)?, console)?;
        let hits_max = request.hits_max;
        let encoding = self.encoding(console);
        let parts = |raw| self.format.as_ref().map_or_default(|format| format.parts(raw));
        let decoder = WarningDecoder::for_printing(
            &self.registry,
            &request.decoder,
            parts,
            encoding,
            console,
        );
        let printer =
            self.format.clone().map(|format| Printer::new(format, &self.csv, encoding, console));
        let printer = printer.transpose()?;
        let mut output = HitOutput { console, spinner, printer, decoder, reported: None };
        let mut summaries = Vec::new();
        let mut signals = None;
        let mut signal = None;
        let may_miss_topics =
            self.topics.is_pattern() && !matches!(count_hidden(&client.admin()).await, Ok(0));
        for topic in self.topics.chosen().names(&client.admin()).await? {
            request.topic.clone_from(&topic);
            let mut finder = Finder::start(&client, &request).await?;
            if let Some(printer) = output.printer.as_mut().filter(|_| summaries.is_empty()) {
                let hits = (!self.topics.is_pattern()).then_some(ExportedRecords::Hits(&request));
                printer.prepare(&client, hits, &request.decoder).await?;
                printer.begin(output.console.out())?;
            }
            let signals = match &mut signals {
                Some(signals) => signals,
                None => signals.insert(EndSignals::watch()?),
            };
            signal = self.print_all(&mut finder, signals, &mut output).await?;
            let summary = finder.summary();
            // The limits hold for all topics together.
            request.hits_max = request.hits_max.saturating_sub(summary.progress.hits);
            request.bytes_max = request.bytes_max.saturating_sub(summary.progress.read_bytes);
            summaries.push((topic, summary));
            if signal.is_some() {
                break;
            }
        }
        let printed = output.printer.as_ref().map_or(Ok(()), Printer::finish);
        Ok(Ending { summaries, signal, hits_max, may_miss_topics, printed })
    }

    /// Prints the hits of one topic. Returns the signal that has stopped the search.
    async fn print_all(
        &self,
        finder: &mut Finder,
        signals: &mut EndSignals,
        output: &mut HitOutput<'_>,
    ) -> Result<Option<&'static str>, Failure> {
        let signal = loop {
            let hits = tokio::select! {
                biased;
                signal = signals.next() => break Some(signal),
                hits = finder.next() => hits?,
            };
            let Some(hits) = hits else { break None };
            self.print_hits(output, &hits).await?;
            output.spinner.set_message(finder.progress().to_string());
            let is_due = output.reported.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL);
            if is_due && self.prints_json(output.console) {
                output.console.json(&Line::Progress(finder.progress()))?;
                output.console.flush()?;
                output.reported = Some(Started::now());
            }
        };
        self.print_hits(output, &finder.take_held()).await?;
        Ok(signal)
    }

    async fn print_hits(&self, output: &mut HitOutput<'_>, hits: &[Hit]) -> Result<(), Failure> {
        let HitOutput { console, spinner, printer, decoder, .. } = output;
        // `suspend` holds the lock that `is_hidden` takes.
        let is_hidden = spinner.is_hidden();
        for hit in hits {
            let decoded = decoder.decode(&hit.record).await?;
            spinner.suspend(|| {
                match printer {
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
        let Ending { summaries, signal, hits_max, may_miss_topics, printed } = ending;
        let mut total = FindSummary::total(summaries.iter().map(|(_, summary)| summary));
        total.complete &= signal.is_none();
        let only = summaries.first().filter(|_| !self.topics.is_pattern());
        let summary = only.map_or(&total, |(_, summary)| summary);
        if self.prints_json(console) {
            for (topic, summary) in summaries.iter().filter(|_| only.is_none()) {
                console.json(&Line::Topic { topic, summary })?;
            }
            console.json(&Line::End(summary))?;
            console.flush()?;
        } else {
            if let Some(error) = &summary.groups_error {
                console.note(&format!("warning: groups may be missing: {}", printable(error)));
            }
            console.note(&match only {
                Some((topic, summary)) => text::summary(topic, summary, hits_max, signal.is_some()),
                None => text::total(&summaries, &total),
            });
        }
        if may_miss_topics {
            console.note(HIDDEN_TOPICS);
        }
        let has_enough = self.count == Some(total.progress.hits);
        for (topic, summary) in &summaries {
            self.check_complete(topic, summary, signal, has_enough)?;
        }
        printed
    }

    /// Fails unless the output has every hit that still exists, or the number that was asked for.
    fn check_complete(
        &self,
        topic: &str,
        summary: &FindSummary,
        signal: Option<&str>,
        has_enough: bool,
    ) -> Result<(), Failure> {
        let failures = text::failures(topic, &summary.gaps);
        let undecoded = summary.undecoded.as_ref().filter(|it| it.is_failure);
        let undecoded = undecoded.map(|it| printable(&it.to_string()));
        let interruption = signal.map(|signal| format!("ended by {signal}"));
        if let Some(text) = failures.or(undecoded).or(interruption) {
            return Err(Failure::failed(text));
        }
        let has_gap = |reason| summary.gaps.iter().any(|gap| gap.reason == reason);
        let incomplete = |cause: &str| Failure::failed(format!("hits may be missing: {cause}"));
        if has_enough {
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
