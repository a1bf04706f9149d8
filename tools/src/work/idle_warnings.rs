//! Says why a worker gets no jobs, or only some of them, although its requests succeed.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use thalweg_client::Admin;
use thalweg_client::admin::{GroupDetails, QueueLimit, QueuePartition};
use thalweg_command::stderr::note;
use thalweg_operations::values;

/// The interval at which the queue is described.
const INTERVAL: Duration = Duration::from_secs(10);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum IdleReason {
    NoTopic,
    /// The number of topics on which the user has no right.
    HiddenTopics(u32),
    Paused,
    /// The partition, as `TOPIC:NUMBER`.
    Damage(String),
}

/// The reasons about which the worker has warned.
pub(super) struct IdleWarnings {
    /// The name of the queue, as a word of a command.
    queue: String,
    known: BTreeSet<IdleReason>,
}

impl IdleWarnings {
    pub(super) fn new(queue: &str) -> Self {
        Self { queue: queue.to_owned(), known: BTreeSet::new() }
    }

    /// Warns of new reasons.
    pub(super) fn update(&mut self, details: &GroupDetails) {
        let mut found = idle_reasons(details);
        let is_paused = self.known.contains(&IdleReason::Paused);
        // Only the figures of a partition tell whether the queue is paused.
        if is_paused && details.queue.as_ref().is_none_or(Vec::is_empty) {
            found.insert(IdleReason::Paused);
        }
        for reason in found.difference(&self.known) {
            note(&format!("warning: {}", reason.text(&self.queue)));
        }
        if is_paused && !found.contains(&IdleReason::Paused) {
            note(&format!("note: queue {} is resumed", values::printable(&self.queue)));
        }
        self.known = found;
    }

    pub(super) async fn watch(mut self, admin: Admin, queue: &str) -> Infallible {
        loop {
            tokio::time::sleep(INTERVAL).await;
            // The worker's own requests meet the same errors, and report them.
            if let Ok(details) = admin.describe_queue(queue).await {
                self.update(&details);
            }
        }
    }
}

fn idle_reasons(details: &GroupDetails) -> BTreeSet<IdleReason> {
    let topics = &details.group.offsets;
    let of_partition = |partition: &QueuePartition| match partition.limit? {
        QueueLimit::Paused => Some(IdleReason::Paused),
        QueueLimit::Damage => {
            let topic = topics.iter().find(|topic| topic.topic == partition.topic)?;
            Some(IdleReason::Damage(format!("{}:{}", topic.name, partition.partition)))
        }
        _ => None,
    };
    let mut found: BTreeSet<_> = details.queue.iter().flatten().filter_map(of_partition).collect();
    if details.hidden_topics > 0 {
        found.insert(IdleReason::HiddenTopics(details.hidden_topics));
    } else if topics.iter().all(|topic| topic.name.is_empty()) {
        // The offsets of a deleted topic are kept without its name.
        found.insert(IdleReason::NoTopic);
    }
    found
}

impl IdleReason {
    fn text(&self, queue: &str) -> String {
        let queue = values::shell_word(queue);
        match self {
            Self::NoTopic => format!(
                "queue {queue} has no topic, so this worker gets no job; `thalweg queue alter {queue} --topic TOPIC` adds a topic"
            ),
            Self::HiddenTopics(count) => format!(
                "this user has no right on {} of queue {queue}, whose jobs this worker does not get; an admin allows it with \
                 `thalweg user grant NAME --read TOPIC`",
                values::count(*count, "topic")
            ),
            Self::Paused => format!(
                "queue {queue} is paused, so this worker gets no job before `thalweg queue resume {queue}`"
            ),
            Self::Damage(partition) => format!(
                "a damaged record holds up queue {queue} in partition {partition}, while other partitions go on; \
                 `thalweg queue describe {queue}` says what to do"
            ),
        }
    }
}
