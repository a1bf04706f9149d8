//! Suggests a topic when a command has failed because of a mistyped name.
//!
//! Works on the failure of any command, and asks with that command's connection. So it names only
//! topics that the user may see.

use std::time::Duration;

use thalweg_broker::config::nearest;
use thalweg_client::ErrorCode;
use thalweg_operations::FailureKind;
use thalweg_operations::failure::Failure;

use crate::connect;
use crate::runtime::runtime;

/// The longest delay of the error.
const WAIT_MAX: Duration = Duration::from_secs(2);

/// A shorter name is similar to others by chance.
const NAME_CHARS_MIN: usize = 4;

/// Adds the most similar topic to the failure, if that is about an unknown topic.
pub(crate) fn suggest(failure: Failure) -> Failure {
    if failure.kind() != FailureKind::Refused(ErrorCode::UnknownTopic) {
        return failure;
    }
    failure.map_text(|text| {
        let Some(similar) = unknown_name(&text).and_then(similar_to) else { return text };
        let (error, hints) = text.split_at(text.find('\n').unwrap_or(text.len()));
        format!("{error}\n  hint: did you mean {similar:?}?{hints}")
    })
}

/// The name in a message of a broker or of the client library.
fn unknown_name(text: &str) -> Option<&str> {
    if let Some((_, rest)) = text.split_once("there is no topic \"") {
        return rest.split('"').next();
    }
    let (before, _) = text.split_once(" does not exist")?;
    before.rsplit_once("topic ").map(|(_, name)| name)
}

fn similar_to(typed: &str) -> Option<String> {
    if typed.chars().count() < NAME_CHARS_MIN {
        return None;
    }
    let builder = connect::first_builder()?.api_timeout(WAIT_MAX);
    let runtime = runtime().ok()?;
    let topics = runtime.block_on(async { builder.build().ok()?.admin().list_topics().await.ok() });
    runtime.shutdown_background();
    let topics = topics?;
    let names = topics.iter().filter(|topic| !topic.internal).map(|topic| topic.name.as_str());
    // The topic may have been created meanwhile.
    nearest(typed, names).filter(|name| *name != typed).map(str::to_owned)
}
