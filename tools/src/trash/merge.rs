//! `thalweg trash restore --merge`, for one topic whose name is taken.

use std::cell::RefCell;

use futures_util::TryFutureExt;
use thalweg_client::Admin;
use thalweg_command::confirm::consent_to_losses;
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_migration::{Merge, MergeStage};
use thalweg_operations::failure::Failure;
use thalweg_operations::trash::{MergedTopic, TrashEntry};
use thalweg_operations::values;

use crate::migrate::StatusLine;

const REPEAT: &str = "the newer topic keeps the name, and the same command continues the merge";
const KEEP_APART: &str = "--displace NAME or --as NAME keeps both topics with their settings";

/// Says what the merge will do, and does it unless this is a dry run.
pub(super) async fn merge(
    admin: &Admin,
    entry: &TrashEntry,
    is_dry_run: bool,
    has_consent: bool,
    signals: &mut EndSignals,
    console: &Console,
) -> Result<MergedTopic, Failure> {
    let line = RefCell::new(None);
    let report = |stage| {
        let mut line = line.borrow_mut();
        let line = line.get_or_insert_with(|| StatusLine::new(console));
        line.show(format!("{}: {}", entry.topic, describe(stage)));
    };
    let merge = Merge::new(admin, entry, &report).await?;
    let planned = tokio::select! {
        planned = merge.check() => planned?,
        _ = signals.next() => return Err(Failure::failed("interrupted")),
    };
    line.take();
    for dropped in merge.effects().await?.dropped_settings {
        console.note(&format!("note: {dropped}"));
    }
    let losses = || merge.effects().map_ok(|effects| effects.losses);
    let consent = consent_to_losses(console, losses, has_consent || is_dry_run).await;
    consent.map_err(|it| it.with_hint(KEEP_APART))?;
    if !is_dry_run {
        let records = values::count(planned.result.records, "record");
        console.note(&format!("appending {records} of the newer topic {}", entry.topic));
    }
    for warning in &planned.warnings {
        console.note(&format!("note: {warning}"));
    }
    if is_dry_run {
        return Ok(planned.result);
    }
    let merged = tokio::select! {
        merged = merge.run() => merged,
        _ = signals.next() => {
            merge.release().await;
            Err(Failure::failed("interrupted"))
        }
    };
    line.take();
    let merged = merged.map_err(|it| it.with_hint(REPEAT))?;
    // The application has gone on since the check.
    for warning in merged.warnings.iter().filter(|warning| !planned.warnings.contains(warning)) {
        console.note(&format!("note: in the end, {warning}"));
    }
    Ok(merged.result)
}

fn describe(stage: MergeStage) -> String {
    let records = |count: u64| values::count(count, "record");
    match stage {
        MergeStage::Checking(count) => format!("checked {}", records(count)),
        MergeStage::Copying(count) => format!("copied {}", records(count)),
        MergeStage::Verifying(count) => format!("verified {}", records(count)),
        MergeStage::StoppingWrites => "stopping the writes".to_owned(),
        MergeStage::MovingOffsets => "moving the offsets".to_owned(),
        MergeStage::Finishing => "restoring the topic".to_owned(),
    }
}
