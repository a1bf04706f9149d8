//! Selects topics by a name or a prefix, in the notation of ACLs: `orders`, `team01.*` or `*`.

use thalweg_client::access::{ResourceKind, WILDCARD};
use thalweg_client::{Admin, ErrorCode};

use crate::access::{pattern, topic_pattern};
use crate::{Failure, FailureKind};

/// Whether the text is meant to stand for several topics. No topic has `*` in its name.
pub fn is_pattern(text: &str) -> bool {
    text.contains(WILDCARD)
}

/// The names that the text stands for; at least one. A pattern never selects internal topics.
pub async fn select(admin: &Admin, text: &str) -> Result<Vec<String>, Failure> {
    if !is_pattern(text) {
        return Ok(vec![text.to_owned()]);
    }
    if topic_pattern(text).is_err() {
        return Err(Failure::usage(format!(
            "{text:?} is no pattern of topics; write a prefix with a final *, such as 'payments.*'"
        )));
    }
    let pattern = pattern(ResourceKind::Topic, text);
    let mut topics = admin.list_topics().await?;
    topics.retain(|topic| !topic.internal && pattern.matches(ResourceKind::Topic, &topic.name));
    if topics.is_empty() {
        let prefix = text.trim_end_matches(WILDCARD);
        return Err(Failure::new(
            FailureKind::Refused(ErrorCode::UnknownTopic),
            format!(
                "no topic begins with {prefix:?}\n  hint: `thalweg topic list` shows what there is"
            ),
        ));
    }
    Ok(topics.into_iter().map(|topic| topic.name).collect())
}
