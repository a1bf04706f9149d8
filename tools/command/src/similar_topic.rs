//! Suggests a topic when a command has failed because of a mistyped name, or the restore of a
//! topic that is in the trash.
//!
//! Works on the failure of any command, and asks with that command's connection. So it names only
//! topics that the user may see.

use std::time::Duration;

use thalweg_client::admin::TopicListing;
use thalweg_config::nearest;
use thalweg_operations::failure::Failure;
use thalweg_operations::{FailureSubject, trash};

use crate::connect;
use crate::runtime::runtime;

/// The longest delay of the error.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// A shorter name is similar to others by chance.
const NAME_CHARS_MIN: usize = 4;

/// Adds a hint to the failure, if that is about an unknown topic. Call it outside of a runtime.
pub fn suggest(failure: Failure) -> Failure {
    let Some(FailureSubject::UnknownTopic(name)) = failure.subject() else { return failure };
    match hint_for(name) {
        Some(hint) => failure.with_first_hint(hint),
        None => failure,
    }
}

fn hint_for(typed: &str) -> Option<String> {
    let builder = connect::first_builder()?.api_timeout(WAIT_MAX);
    let runtime = runtime().ok()?;
    let hint = runtime.block_on(async {
        let admin = builder.build().ok()?.admin();
        let (restore, topics) =
            tokio::join!(trash::restore_hint(&admin, typed), admin.list_topics());
        if restore.is_some() {
            return restore;
        }
        let topics = topics.ok()?;
        similar_to(typed, &topics).map(|similar| format!("did you mean {similar:?}?"))
    });
    runtime.shutdown_background();
    hint
}

fn similar_to(typed: &str, topics: &[TopicListing]) -> Option<String> {
    if typed.chars().count() < NAME_CHARS_MIN {
        return None;
    }
    let names = topics.iter().filter(|topic| !topic.internal).map(|topic| topic.name.as_str());
    // The topic may have been created meanwhile.
    nearest(typed, names).filter(|name| *name != typed).map(str::to_owned)
}
