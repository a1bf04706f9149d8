//! The options and the output of `thalweg export run`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use indicatif::ProgressBar;
use thalweg_client::{Client, StartAt};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_command::runtime::spawn;
use thalweg_command::signals::EndSignals;
use thalweg_operations::erase::EXPORT_GROUP_PREFIX;
use thalweg_operations::read::StartFrom;
use thalweg_operations::topics::TopicRegex;
use thalweg_operations::{Failure, FailureSubject, values};
use tokio::sync::mpsc;

use super::resources::{Addition, ExportEvent, ExportOptions, ExportResources};
use super::topics::export_topics;
use crate::catalog_server::CatalogServerArgs;
use crate::destination::DestinationArgs;
use crate::registry::registry_name;
use crate::spinner::show_spinner;

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// The topics
    #[arg(value_name = "TOPIC", required_unless_present = "pattern", conflicts_with = "pattern")]
    topics: Vec<String>,
    /// All topics whose whole name matches this regular expression; with --follow, also later ones
    #[arg(long, value_name = "REGEX")]
    pattern: Option<TopicRegex>,
    #[command(flatten)]
    destination: DestinationArgs,
    /// Where a new table or a new history begins: beginning (the default), end, an offset, a moment
    /// such as 2018-02-01, or how long ago, such as 1h
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    #[arg(value_parser = StartFrom::parse_without_last)]
    from: Option<StartFrom>,
    /// Go on with new records until a signal arrives
    #[arg(short, long)]
    follow: bool,
    /// The time between two commits
    #[arg(long, value_name = "TIME", default_value = "1min", value_parser = interval)]
    interval: Duration,
    /// The group `export.NAME` shows the progress (default: the last part of --to, or the catalog's
    /// namespace)
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    /// If the topic has another history than its table, keep all rows, and begin the partitions
    /// that differ at --from
    #[arg(long, requires = "from", conflicts_with = "follow")]
    new_history: bool,
    /// Store a gap for damaged records, instead of waiting for their repair
    #[arg(long)]
    skip_damaged: bool,
    /// Give plain JSON the columns of this JSON Schema; the table remembers the subject, until you
    /// name another, or off
    #[arg(long, value_name = "SUBJECT[@VERSION]")]
    value_schema: Option<String>,
    #[command(flatten)]
    registry: RegistryArgs,
    #[command(flatten)]
    server: CatalogServerArgs,
}

fn interval(text: &str) -> Result<Duration, String> {
    let interval = values::duration_with_unit(text)?;
    let is_useful = !interval.is_zero() && interval <= Duration::from_hours(24);
    is_useful.then_some(interval).ok_or_else(|| "expected a time from 1ms to 24h".to_owned())
}

impl RunArgs {
    pub(crate) async fn run(
        self,
        connect: &Connect,
        is_verbose: bool,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let client = self.client(connect)?;
        let tables = self.destination.create()?;
        let decoder = self.registry.decoder(&client)?;
        if let Some(server) = self.server.bind().await? {
            console.note(&format!("the catalog is at {}", server.url()));
            spawn(server.serve(tables.clone()));
        }
        let name = self.name.clone().unwrap_or_else(|| self.destination.name());
        let from = self.from.map(|from| from.0.fixed());
        let options = ExportOptions {
            follow: self.follow,
            interval: self.interval,
            group: Some(format!("{EXPORT_GROUP_PREFIX}{name}")),
            new_history: from.filter(|_| self.new_history),
            schema_registry: registry_name(&self.registry),
            is_registry_chosen: self.registry.is_given(),
            skip_damaged: self.skip_damaged,
            value_schema: self.value_schema.clone(),
            transaction_wait_max: connect.timeout,
            is_for_erasure: false,
        };
        let (resources, events) = ExportResources::new(client, tables, decoder, options);
        let mut report = RunReport::new(&self, resources.progress.clone(), is_verbose, console);
        let result = self.export(&resources, from, events, &mut report).await;
        resources.progress.finish_and_clear();
        result.and_then(|()| report.conclude())
    }

    /// With --follow, each table reports its own waits, and a stalled round must end, because other
    /// tables wait for its turn.
    fn client(&self, connect: &Connect) -> Result<Client, Failure> {
        if self.follow {
            Ok(connect.builder()?.limit_stalls(true).build()?)
        } else {
            connect.client()
        }
    }

    async fn export(
        &self,
        resources: &Arc<ExportResources>,
        from: Option<StartAt>,
        mut events: mpsc::Receiver<ExportEvent>,
        report: &mut RunReport<'_>,
    ) -> Result<(), Failure> {
        let mut signals = EndSignals::watch()?;
        let topics = self.topics.iter().cloned().collect();
        let mut tables =
            spawn(export_topics(Arc::clone(resources), topics, self.pattern.clone(), from));
        loop {
            tokio::select! {
                biased;
                _ = signals.next() => {
                    if resources.stop.is_cancelled() {
                        return Err(Failure::failed("interrupted; the next run continues"));
                    }
                    resources.stop.cancel();
                }
                Some(event) = events.recv() => report.show(event)?,
                ended = &mut tables => {
                    while let Ok(event) = events.try_recv() {
                        report.show(event)?;
                    }
                    return ended.map_err(Failure::from_error)?;
                }
            }
        }
    }
}

/// Prints the events of all tables, and forms the result of the run.
struct RunReport<'a> {
    console: &'a mut Console,
    progress: ProgressBar,
    /// Whether each commit is printed, instead of a sum at the end of each table.
    shows_commits: bool,
    /// Whether a failure is printed at once, because other tables go on.
    has_many_tables: bool,
    sums: BTreeMap<String, Addition>,
    /// The tables that have stopped or lost records, each with the reason.
    failures: BTreeMap<String, Failure>,
}

impl<'a> RunReport<'a> {
    fn new(
        args: &RunArgs,
        progress: ProgressBar,
        is_verbose: bool,
        console: &'a mut Console,
    ) -> Self {
        if !args.follow {
            show_spinner(&progress, console);
        }
        Self {
            console,
            progress,
            shows_commits: args.follow || is_verbose,
            has_many_tables: args.topics.len() != 1,
            sums: BTreeMap::new(),
            failures: BTreeMap::new(),
        }
    }

    fn show(&mut self, event: ExportEvent) -> Result<(), Failure> {
        let progress = self.progress.clone();
        let shown = progress.suspend(|| match event {
            ExportEvent::Added(addition) => self.added(&addition),
            ExportEvent::Note(line) => {
                self.console.note(&line);
                Ok(())
            }
            ExportEvent::Ended { topic, result } => self.ended(topic, result),
        });
        match shown {
            // The exit code 0 must mean that the tables are complete.
            Err(Failure::OutputClosed) => Ok(()),
            shown => shown,
        }
    }

    fn added(&mut self, addition: &Addition) -> Result<(), Failure> {
        addition.warnings().iter().for_each(|warning| self.console.note(warning));
        let sum = self.sums.entry(addition.topic.clone()).or_default();
        sum.rows += addition.rows;
        sum.undecoded += addition.undecoded;
        sum.gaps.extend(&addition.gaps);
        if self.shows_commits { self.print(addition) } else { Ok(()) }
    }

    fn ended(&mut self, topic: String, result: Result<(), Failure>) -> Result<(), Failure> {
        let sum = Addition { topic: topic.clone(), ..self.sums.remove(&topic).unwrap_or_default() };
        let has_news = result.is_ok() || sum.rows > 0 || !sum.gaps.is_empty();
        if let Some(failure) = result.err().or_else(|| sum.loss()) {
            let failure = failure.map_text(|cause| format!("{topic}: {cause}"));
            if self.has_many_tables {
                self.console.note(&format!("error: {}", failure.clone().into_advised_text()));
            }
            self.failures.insert(topic, failure);
        }
        if has_news && !self.shows_commits { self.print(&sum) } else { Ok(()) }
    }

    fn print(&mut self, addition: &Addition) -> Result<(), Failure> {
        if self.console.is_json() {
            self.console.json(addition)?;
        } else {
            let Addition { topic, rows, undecoded, .. } = addition;
            let undecoded = match undecoded {
                0 => String::new(),
                count => format!(", {} of them undecoded", values::grouped(*count)),
            };
            self.console
                .line(&format!("{topic}: added {}{undecoded}", values::count(*rows, "row")))?;
        }
        Ok(self.console.flush()?)
    }

    fn conclude(mut self) -> Result<(), Failure> {
        if !self.has_many_tables || self.failures.is_empty() {
            return self.failures.pop_first().map_or(Ok(()), |(_, failure)| Err(failure));
        }
        let codes = self.failures.values().flat_map(Failure::codes).collect();
        let mut subjects = self.failures.values().filter_map(Failure::subject);
        let unknown = subjects.find(|it| matches!(it, FailureSubject::UnknownTopic(_))).cloned();
        let topics = values::names(self.failures.into_keys());
        let failure = Failure::failed(format!("the export of {topics} is incomplete"));
        let failure = failure.with_codes(codes);
        Err(match unknown {
            // The program then suggests a similar topic.
            Some(subject) => failure.about(subject),
            None => failure,
        })
    }
}
