//! `thalweg schema import`.

use std::path::PathBuf;

use clap::Args;
use indicatif::ProgressBar;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_operations::failure::Failure;
use thalweg_operations::schemas::{self, Import, ImportReport};
use thalweg_operations::values::{count, grouped, printable};
use thalweg_registry_client::{Registry, RegistryOptions};

/// Options of `thalweg schema import`.
#[derive(Debug, Args)]
#[command(
    after_help = "While it writes, the cluster's registry is in mode IMPORT, and refuses new schemas of producers.\n\
    A later run copies only what is new. The exit code is 1 unless each version of the source is the same here afterwards."
)]
pub(crate) struct ImportArgs {
    /// The registry to copy, with the REST API of Confluent's Schema Registry; it is only read
    #[arg(long, value_name = "URL")]
    from: String,
    /// A file with USER:PASSWORD or a bearer token for that registry
    #[arg(long, value_name = "FILE")]
    from_login_file: Option<PathBuf>,
    /// The CAs that have signed that registry's certificate (default: the CAs of the system)
    #[arg(long, value_name = "FILE")]
    from_ca_file: Option<PathBuf>,
    #[command(flatten)]
    connect: Connect,
}

impl ImportArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { from: url, from_login_file: login_file, from_ca_file: ca_file, connect } = self;
        // Below such a URL, some routes list one context, and others list all contexts.
        if url.contains("/contexts/.") || url.contains("/contexts/:") {
            console.note(
                "warning: this URL does not keep other contexts out, and their subjects may be \
                 reported as missing; the URL without /contexts/.NAME copies all contexts",
            );
        }
        let source = Registry::remote(&RegistryOptions { url, login_file, ca_file })
            .map_err(|error| Failure::usage(error.to_string()))?;
        let target = Registry::of_cluster(connect.client()?.admin());
        // Report a cluster without a registry before the long read.
        schemas::settings(&target, None).await?;
        let is_watched = console.errors_are_terminal();
        let spinner = if is_watched { ProgressBar::new_spinner() } else { ProgressBar::hidden() };
        let copied = copy(&source, &target, &spinner).await;
        spinner.finish_and_clear();
        print(&copied?, console)
    }
}

async fn copy(
    source: &Registry,
    target: &Registry,
    spinner: &ProgressBar,
) -> Result<ImportReport, Failure> {
    let progress = |verb: &'static str, noun: &'static str| {
        move |done: usize, all: usize| {
            spinner.set_message(format!("{verb} {} of {}", grouped(done), count(all, noun)));
        }
    };
    let mut import = Import::read(source, progress("read", "subject")).await?;
    let mut signals = EndSignals::watch()?;
    let written = tokio::select! {
        written = import.write(target, progress("copied", "version")) => written,
        signal = signals.next() => Err(Failure::failed(format!("ended by {signal}; the next run continues"))),
    };
    match (written, import.finish(target).await) {
        (Ok(()), finished) => finished?,
        (Err(failure), Ok(())) => return Err(failure),
        (Err(failure), Err(later)) => {
            return Err(failure.with_postscript(format!("  then: {}", later.into_text())));
        }
    }
    let verified = tokio::select! {
        verified = import.verify(source, target, progress("checked", "subject")) => verified,
        signal = signals.next() => Err(Failure::failed(format!("ended by {signal}"))),
    };
    verified.map_err(|failure| {
        failure.map_text(|text| format!("the copy is not checked, so import again: {text}"))
    })
}

fn print(report: &ImportReport, console: &mut Console) -> Result<(), Failure> {
    let ImportReport { subjects, imported, unchanged, verified, conflicts, warnings } = report;
    for (kind, lines) in [("warning", warnings), ("not copied", conflicts)] {
        for line in lines {
            console.note(&format!("{kind}: {}", printable(line)));
        }
    }
    if console.is_json() {
        console.json(report)?;
    } else {
        console.line(&format!(
            "read {}; imported {}, and found {} here already; checked {} against the source",
            count(*subjects, "subject"),
            count(*imported, "version"),
            grouped(*unchanged),
            grouped(*verified)
        ))?;
    }
    console.flush()?;
    if conflicts.is_empty() {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "the import is incomplete because of {}; records with these ids may be decoded with other schemas here",
        count(conflicts.len(), "conflict")
    )))
}
