//! Works on several partitions at a time, with a progress bar on a terminal.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};

use indicatif::{ProgressBar, ProgressStyle};
use thalweg_command::console::Console;
use thalweg_command::stderr;
use thalweg_operations::failure::Failure;
use thalweg_runtime::parallel_for_each;
use thalweg_safeguards::MutexExt;
use thalweg_verdicts::Verdict;

use super::verdict;

/// The number of partitions that are worked on at a time. Some wait for a sync or a response while
/// others copy.
const THREADS: usize = 4;

/// The number while records come from the store. A quiet partition has many small objects, so its
/// copy mostly waits. With fewer threads, each update of a backup could take longer than the last.
const REMOTE_THREADS: usize = 16;

const TEMPLATE: &str =
    "{wide_bar} {percent:>3}%  {binary_bytes}  {binary_bytes_per_sec}  {eta} left";

pub(super) struct BackupProgress {
    bar: ProgressBar,
    threads: usize,
    bytes: AtomicU64,
    /// The first failure, which ends all work.
    failure: OnceLock<Failure>,
    /// The codes of the printed warnings.
    codes: Mutex<BTreeSet<&'static str>>,
    /// The printed warnings, which a later pass does not repeat.
    warnings: Mutex<BTreeSet<String>>,
}

impl BackupProgress {
    /// `bytes` may be an estimate.
    pub(super) fn new(bytes: u64, console: &Console) -> Self {
        let is_watched = console.errors_are_terminal();
        let bar = if is_watched { ProgressBar::new(bytes) } else { ProgressBar::hidden() };
        if let Ok(style) = ProgressStyle::with_template(TEMPLATE) {
            bar.set_style(style);
        }
        Self {
            bar,
            threads: THREADS,
            bytes: AtomicU64::new(0),
            failure: OnceLock::new(),
            codes: Mutex::default(),
            warnings: Mutex::default(),
        }
    }

    pub(super) const fn add_threads_for_remote_reads(&mut self) {
        self.threads = REMOTE_THREADS;
    }

    /// Does the work for each item, and then removes the bar. Returns the results in order, or the
    /// first failure.
    pub(super) fn each<T: Sync, R: Send>(
        &self,
        items: &[T],
        work: impl Fn(&T) -> Result<R, Failure> + Sync,
    ) -> Result<Vec<R>, Failure> {
        let results = parallel_for_each(items, self.threads, |item| {
            let result = self.check().and_then(|()| work(item));
            result.map_err(|failure| drop(self.failure.set(failure))).ok()
        });
        self.bar.finish_and_clear();
        self.check()?;
        Ok(results.into_iter().flatten().collect())
    }

    /// Counts bytes as done. Fails if the work on another item has failed.
    pub(super) fn advance(&self, bytes: usize) -> Result<(), Failure> {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.bar.inc(bytes as u64);
        self.check()
    }

    /// Advances the bar for bytes that an earlier run has done.
    pub(super) fn skip(&self, bytes: u64) {
        self.bar.inc(bytes);
    }

    pub(super) fn check(&self) -> Result<(), Failure> {
        self.failure.get().map_or(Ok(()), |failure| Err(failure.clone()))
    }

    /// The number of bytes that are done.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Fails if the verdict refuses, and otherwise prints its warnings.
    pub(super) fn enforce(&self, verdict: &Verdict, given_options: &[&str]) -> Result<(), Failure> {
        let codes = verdict::enforce(verdict, given_options, |line| {
            if self.warnings.locked().insert(line.to_owned()) {
                self.note(line);
            }
        })?;
        self.codes.locked().extend(codes);
        Ok(())
    }

    /// The codes of the printed warnings.
    pub(super) fn codes(&self) -> BTreeSet<&'static str> {
        self.codes.locked().clone()
    }

    /// Writes a line to standard error, above the bar.
    pub(super) fn note(&self, text: &str) {
        self.bar.suspend(|| stderr::note(text));
    }
}
