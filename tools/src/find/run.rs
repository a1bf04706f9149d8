//! Runs `thalweg find`: prints hits as they arrive, the progress, and the summary.

use std::time::Duration;

use indicatif::ProgressBar;
use thalweg_client::{ConfigError, TopicName};

use super::finder::{Finder, Hit};
use super::options::FindArgs;
use super::report::{Line, Summary};
use super::text;
use crate::clock::Started;
use crate::console::{Console, Paint};
use crate::consume::{JsonRecord, Printer};
use crate::failure::Failure;
use crate::runtime::runtime;
use crate::values::printable;

/// The shortest time between two lines of progress in JSON.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

impl FindArgs {
    /// Runs the command.
    pub(crate) fn run(self, console: &mut Console) -> Result<(), Failure> {
        let runtime = runtime()?;
        let is_watched = console.errors_are_terminal() && !self.prints_json(console);
        let spinner = if is_watched { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        let summary = runtime.block_on(self.print_hits(console, &spinner));
        runtime.shutdown_background();
        spinner.finish_and_clear();
        self.print_summary(console, &summary?)
    }

    fn prints_json(&self, console: &Console) -> bool {
        console.is_json() && self.format.is_none()
    }

    async fn print_hits(
        &self,
        console: &mut Console,
        spinner: &ProgressBar,
    ) -> Result<Summary, Failure> {
        let topic = TopicName::new(&self.topic).map_err(ConfigError::from)?;
        let client = self.connect.client()?;
        let admin = (!self.no_groups && self.format.is_none()).then(|| client.admin());
        let mut finder = Finder::new(topic, self.search(&client).start().await?, admin);
        let printer = self.format.clone().map(|format| Printer::new(format, self.encoding));
        let mut reported: Option<Started> = None;
        while let Some(hits) = finder.next().await? {
            spinner.suspend(|| {
                for hit in &hits {
                    match &printer {
                        Some(printer) => printer.write(console.out(), &hit.record)?,
                        None => self.print_hit(console, hit)?,
                    }
                }
                console.flush().map_err(Failure::from)
            })?;
            spinner.set_message(text::progress(finder.progress()));
            let is_due = reported.is_none_or(|at| at.elapsed() >= PROGRESS_INTERVAL);
            if is_due && self.prints_json(console) {
                console.json(&Line::Progress(finder.progress()))?;
                console.flush()?;
                reported = Some(Started::now());
            }
        }
        Ok(finder.summary())
    }

    fn print_hit(&self, console: &mut Console, hit: &Hit) -> Result<(), Failure> {
        if console.is_json() {
            let record = &JsonRecord::new(&hit.record, self.encoding);
            return console.json(&Line::Hit { record, groups: hit.groups.as_deref() });
        }
        let heading = console.paint(Paint::Bold, &text::heading(hit));
        writeln!(console.out(), "{heading}")?;
        for (label, text) in text::details(hit, self.encoding) {
            writeln!(console.out(), "  {label:<7}{text}")?;
        }
        Ok(())
    }

    fn print_summary(&self, console: &mut Console, summary: &Summary) -> Result<(), Failure> {
        if self.prints_json(console) {
            console.json(&Line::End(summary))?;
            console.flush()?;
        } else {
            if let Some(error) = &summary.groups_error {
                console.note(&format!("warning: groups may be missing: {}", printable(error)));
            }
            console.note(&text::summary(summary, self.count));
        }
        text::failures(&self.topic, &summary.gaps).map_or(Ok(()), |text| Err(Failure::failed(text)))
    }
}
