//! The things that a queue has beyond the offsets of a group: its entries, and its settings.
//!
//! The digest of the [entries](super::groups) is stored as commit metadata, so that the next round
//! can tell whether they have changed.

use thalweg_client::{AdminError, ErrorCode};
use thalweg_config::QUEUE_PAUSED;
use thalweg_operations::Failure;
use thalweg_operations::migration::CopiedPause;
use thalweg_protocol::native::job_checksum;

use crate::context::Context;
use crate::source::SourceGroup;

/// The commit metadata of a queue whose entries were cut, which equals no digest.
pub(super) const PARTIAL: &str = "entries:partial";

/// The commit metadata of a queue with these entries.
pub(crate) fn digest(entries: &[u8]) -> String {
    if entries.is_empty() {
        String::new()
    } else {
        format!("entries:{:016x}", job_checksum(None, Some(entries)))
    }
}

/// Copies all settings, but keeps a pause that an operator has set in the target.
pub(super) async fn copy_settings(context: &Context, queue: &SourceGroup) -> Result<(), Failure> {
    let Context { admin, source, notes, .. } = context;
    let name = &queue.name;
    let read = source.group_settings(std::slice::from_ref(queue)).await;
    let theirs = match read.and_then(|mut all| all.pop().unwrap_or(Ok(Vec::new()))) {
        Ok(theirs) => theirs,
        Err(error) if error.is_retriable() => return Err(context.source_failed(&error)),
        Err(error) => {
            notes.warn(&format!("queue {name}: its settings are not copied: {error}"));
            return Ok(());
        }
    };
    let ours = admin.group_settings(name).await?;
    let mut changes = Vec::new();
    for setting in theirs {
        if setting.name.starts_with("consumer.") || setting.name.starts_with("streams.") {
            continue;
        }
        match ours.iter().find(|ours| ours.key == setting.name) {
            Some(ours) if ours.value != setting.value => {
                changes.push((setting.name, Some(setting.value)));
            }
            None if setting.is_own => {
                notes.warn(&format!("queue {name}: its setting {} is unknown here", setting.name));
            }
            _ => {}
        }
    }
    let pause = changes.iter().find(|(key, _)| key == QUEUE_PAUSED);
    let is_paused_there = pause.map(|(_, value)| value.as_deref() == Some("true"));
    match is_paused_there {
        Some(true) => store_pause(context, name, true).await?,
        Some(false) => {
            if is_pause_copied(context, name).await? {
                alter(context, name, changes).await?;
                return store_pause(context, name, false).await;
            }
            changes.retain(|(key, _)| key != QUEUE_PAUSED);
        }
        None => {}
    }
    alter(context, name, changes).await
}

async fn is_pause_copied(context: &Context, queue: &str) -> Result<bool, Failure> {
    let mut state = context.pauses.lock().await;
    state.refresh(&context.admin).await?;
    Ok(state.get::<CopiedPause>(context.source.cluster_id(), queue).is_some())
}

/// Only warns of a refusal, so that a copier without the right to store still pauses the queue.
async fn store_pause(context: &Context, queue: &str, is_copied: bool) -> Result<(), Failure> {
    let change = CopiedPause::change(context.source.cluster_id(), queue, is_copied);
    let mut state = context.pauses.lock().await;
    state.refresh(&context.admin).await?;
    match state.store(&context.admin, vec![change]).await {
        Err(failure) if !failure.kind().is_retriable() => {
            context.notes.warn(&failure.into_advised_text());
            Ok(())
        }
        stored => stored,
    }
}

/// Tries all changes at once, and then one by one, with a warning for each refused setting.
async fn alter(
    context: &Context,
    name: &str,
    changes: Vec<(String, Option<String>)>,
) -> Result<(), Failure> {
    let Context { admin, notes, .. } = context;
    if changes.is_empty() || admin.alter_group_settings(name, changes.clone()).await.is_ok() {
        return Ok(());
    }
    for (key, value) in changes {
        match admin.alter_group_settings(name, [(key.clone(), value)]).await {
            Err(AdminError::Refused { code: ErrorCode::InvalidConfig, message, .. }) => {
                notes.warn(&format!(
                    "queue {name}: the target refuses its setting {key}: {message}"
                ));
            }
            altered => drop(altered?),
        }
    }
    Ok(())
}
