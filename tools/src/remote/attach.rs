//! `thalweg remote attach`: shows what attaching the store changes, asks, and attaches it.

use std::time::Duration;

use clap::Args;
use thalweg_client::Admin;
use thalweg_command::confirm::{as_previewed, ask};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::stderr::note;
use thalweg_operations::failure::Failure;
use thalweg_operations::remote::{self, AttachOptions, Attachment};
use thalweg_verdicts::Code;
use thalweg_verdicts::table;

use crate::accept::{Accept, HasCodes};

const STILL_WORKING: &str = "still working: the attach first reads all objects whose records it may delete on the disks. \
    To skip that, copy the data folders, and use --accept-unread";

/// Options of `thalweg remote attach`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "independent switches of a command")]
pub(crate) struct AttachArgs {
    /// Write to the store from now on; any other cluster with this store stops its uploads
    /// (default: only read the store, as in a drill)
    #[arg(long)]
    take_over: bool,
    /// Keep this cluster's own lists of objects, although the newest catalog is unknown, damaged or
    /// missing; for an original whose store another cluster has taken over
    #[arg(long)]
    ignore_catalog: bool,
    /// Accept that records which still exist are replaced or hidden (default: refuse, and name
    /// their offsets)
    #[arg(long)]
    discard_local: bool,
    /// Go on after a third of the timeout, although a damaged object that is still unread may lose
    /// its last good copy on the disks (default: first read all such objects)
    #[arg(long)]
    accept_unread: bool,
    #[command(flatten)]
    accept: Accept<Self>,
    /// Continue from this catalog of `thalweg remote catalogs` (default: the newest)
    #[arg(long, value_name = "NAME", conflicts_with = "ignore_catalog")]
    catalog: Option<String>,
    /// Only show what would change
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl HasCodes for AttachArgs {
    const CODES: &'static [&'static Code] = table::attach::ALL;
}

impl AttachArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let Self { dry_run, yes, connect, .. } = self;
        let admin = connect.client()?.admin();
        let options = AttachOptions {
            catalog: self.catalog.as_deref(),
            take_over: self.take_over,
            ignore_catalog: self.ignore_catalog,
            discard_local: self.discard_local,
            accept_unread: self.accept_unread,
            // The client's options are `Copy`, so they keep the codes for the life of the process.
            accepted: self.accept.codes().leak(),
            dry_run,
        };
        let mut shown = Vec::new();
        if !dry_run && !yes {
            let planning = AttachOptions { dry_run: true, ..options };
            let preview = || attach(&admin, planning, connect.timeout);
            let first = preview().await?;
            let plan = as_previewed(console, first, preview, |it| confirm(it, console)).await?;
            if !plan.changed {
                return show(&Attachment { dry_run, ..plan }, console);
            }
            shown = plan.warnings;
        }
        let attachment = attach(&admin, options, connect.timeout).await?;
        warn(&attachment, &shown, console);
        show(&attachment, console)
    }
}

fn confirm(plan: &Attachment, console: &Console) -> Result<(), Failure> {
    if !plan.changed {
        return Ok(());
    }
    console.note(&format!("After this change:\n  {}", plan.effects().join("\n  ")));
    warn(plan, &[], console);
    ask(console, "Attach the store?")
}

/// Explains the wait if it exceeds the `timeout` of one request.
async fn attach(
    admin: &Admin,
    options: AttachOptions<'_>,
    timeout: Duration,
) -> Result<Attachment, Failure> {
    let mut attaching = Box::pin(remote::attach(admin, options));
    // A broker that does not respond fails the request before this note is due.
    if let Ok(result) =
        tokio::time::timeout(timeout.saturating_add(Duration::from_secs(1)), &mut attaching).await
    {
        return result;
    }
    note(STILL_WORKING);
    attaching.await
}

fn warn(attachment: &Attachment, shown: &[String], console: &Console) {
    for warning in attachment.warnings.iter().filter(|warning| !shown.contains(warning)) {
        console.note(&format!("warning: {warning}"));
    }
}

fn show(attachment: &Attachment, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() {
        return console.json(attachment);
    }
    console.line(match (attachment.changed, attachment.dry_run) {
        (false, _) => "this cluster owns the store already; nothing was done",
        (true, true) => "nothing was done; without --dry-run:",
        (true, false) => "attached the store:",
    })?;
    for effect in attachment.effects() {
        console.line(&format!("  {effect}"))?;
    }
    Ok(())
}
