//! Suggests the topic's subject if a line is published without a schema.
//!
//! The registry is asked once, at the first such line and in the background, so that no record
//! waits for it. A line that the topic refuses gets no suggestion, because the refusal has a hint.

use std::time::Duration;

use thalweg_client::Client;
use thalweg_command::runtime::spawn;
use thalweg_operations::publish::{Draft, LineFormat, PlainParts, TopicRules};
use thalweg_operations::schemas::subjects_of_topic;
use thalweg_operations::values::shell_word;
use thalweg_registry_client::Registry;
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// The most time that an unreachable registry adds to a short run.
const LOOKUP_MAX: Duration = Duration::from_millis(500);

pub(super) struct Suggestion {
    /// Taken at the first line without a schema.
    registry: Option<Registry>,
    rules: TopicRules,
    lookup: Option<JoinHandle<Option<String>>>,
}

impl Suggestion {
    pub(super) fn new(client: &Client, rules: TopicRules) -> Self {
        Self { registry: Some(Registry::of_cluster(client.admin())), rules, lookup: None }
    }

    /// Begins the lookup if this is the first record without a schema. `line` names the record.
    pub(super) fn observe(
        &mut self,
        shape: &LineFormat,
        draft: &Draft<'_>,
        line: impl FnOnce() -> String,
    ) {
        if self.registry.is_some()
            && let Some(plain) = PlainParts::of(shape, draft)
            && !self.rules.refuses(plain)
            && let Some(registry) = self.registry.take()
        {
            self.lookup = Some(spawn(look_up(registry, shape.topic.clone(), plain, line())));
        }
    }

    pub(super) const fn is_under_way(&self) -> bool {
        self.lookup.is_some()
    }

    /// Waits for the lookup that is under way, and returns its warning. Cancel-safe.
    pub(super) async fn warning(&mut self) -> Option<String> {
        let result = self.lookup.as_mut()?.await;
        self.lookup = None;
        result.ok()?
    }
}

async fn look_up(
    registry: Registry,
    topic: String,
    plain: PlainParts,
    line: String,
) -> Option<String> {
    let subjects = timeout(LOOKUP_MAX, subjects_of_topic(&registry, &topic)).await.ok()?;
    let unused = plain.unused_subject(&subjects)?;
    Some(format!(
        "warning: {line}: {}\n  hint: `--{part}-schema {subject}` encodes JSON with that schema",
        unused.warning(),
        part = unused.part,
        subject = shell_word(&unused.subject)
    ))
}
