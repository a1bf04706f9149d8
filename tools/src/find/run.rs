//! Runs `thalweg find`: prints hits as they arrive, the progress, and the summary.

use indicatif::ProgressBar;
use thalweg_operations::clock::Started;
use thalweg_operations::failure::Failure;
use thalweg_operations::find::{Finder, Hit, Line, PROGRESS_INTERVAL, Summary};
use thalweg_operations::read::JsonRecord;
use thalweg_operations::values::printable;
use thalweg_schemas::DecodedRecord;

use super::options::FindArgs;
use super::text;
use crate::console::{Console, Paint};
use crate::consume::Printer;
use crate::runtime::runtime;
use crate::schema_registry::WarningDecoder;
use crate::signals::EndSignals;

/// The end of a search.
struct Ending {
    summary: Summary,
    /// The signal that has stopped the search.
    signal: Option<&'static str>,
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
        self.print_summary(console, &ending?)
    }

    fn prints_json(&self, console: &Console) -> bool {
        console.is_json() && self.format.is_none()
    }

    async fn search(
        &self,
        console: &mut Console,
        spinner: &ProgressBar,
    ) -> Result<Ending, Failure> {
        let client = self.connect.client()?;
        let request = self.request(self.registry.decoder(&client)?);
        let decodes_raw = self.registry.decodes_raw_output(console);
        let parts = self.format.as_ref().map(|it| it.parts(decodes_raw)).unwrap_or_default();
        let mut decoder = WarningDecoder::new(request.decoder.clone().only(parts), self.encoding);
        let format =
            self.format.clone().map(|format| format.with(self.columns.as_ref(), self.encoding));
        let printer = format.transpose()?.map(|format| Printer::new(format, self.encoding));
        let printer = printer.as_ref();
        let mut finder = Finder::start(&client, &request).await?;
        printer.map_or(Ok(()), |printer| printer.begin(console.out()))?;
        let mut signals = EndSignals::watch()?;
        let mut reported: Option<Started> = None;
        let signal = loop {
            let hits = tokio::select! {
                biased;
                signal = signals.next() => break Some(signal),
                hits = finder.next() => hits?,
            };
            let Some(hits) = hits else { break None };
            self.print_hits(console, spinner, printer, &mut decoder, &hits).await?;
            spinner.set_message(finder.progress().to_string());
            let is_due = reported.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL);
            if is_due && self.prints_json(console) {
                console.json(&Line::Progress(finder.progress()))?;
                console.flush()?;
                reported = Some(Started::now());
            }
        };
        self.print_hits(console, spinner, printer, &mut decoder, &finder.take_held()).await?;
        Ok(Ending { summary: finder.summary(), signal })
    }

    async fn print_hits(
        &self,
        console: &mut Console,
        spinner: &ProgressBar,
        printer: Option<&Printer>,
        decoder: &mut WarningDecoder,
        hits: &[Hit],
    ) -> Result<(), Failure> {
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
            let record = &JsonRecord::new(&hit.record, decoded, self.encoding);
            return console.json(&Line::Hit { record, groups: hit.groups.as_deref() });
        }
        console.painted_line("", Paint::Bold, &text::heading(hit), "")?;
        for (label, text) in text::details(hit, decoded, self.encoding) {
            writeln!(console.out(), "  {label:<7}{text}")?;
        }
        Ok(())
    }

    fn print_summary(&self, console: &mut Console, ending: &Ending) -> Result<(), Failure> {
        let Ending { summary, signal } = ending;
        if self.prints_json(console) {
            console.json(&Line::End(summary))?;
            console.flush()?;
        } else {
            if let Some(error) = &summary.groups_error {
                console.note(&format!("warning: groups may be missing: {}", printable(error)));
            }
            console.note(&text::summary(&self.topic, summary, self.count, signal.is_some()));
        }
        let failures = text::failures(&self.topic, &summary.gaps);
        let undecoded = summary.undecoded.as_ref().filter(|it| it.is_failure);
        let undecoded = undecoded.map(|it| printable(&it.to_string()));
        let interruption = signal.map(|signal| format!("ended by {signal}"));
        failures.or(undecoded).or(interruption).map_or(Ok(()), |text| Err(Failure::failed(text)))
    }
}
