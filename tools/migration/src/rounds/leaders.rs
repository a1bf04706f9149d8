//! Applies the source's metadata to the mirrors: new leaders, and topics that are gone or back.
//!
//! The copier asks up to four brokers for the leaders, and takes the highest epochs. A broker that
//! has lost its controller would name itself for ever.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_foundation::MutexExt;
use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;
use thalweg_protocol::{TimestampMs, TopicId};
use tokio::time::sleep;

use crate::context::Context;
use crate::inventory::by_name;
use crate::mirrors::{Halt, MirrorPartition, Mirrors};
use crate::source::{SourceErrorKind, Topic};

/// The shortest time between two reads, however many fetches fail.
const PAUSE: Duration = Duration::from_millis(500);

/// Reads the leaders again whenever a fetch asks for that.
pub(crate) async fn follow_leaders(context: Arc<Context>) {
    loop {
        context.leaders_wanted.notified().await;
        if let Err(failure) = read_leaders(&context).await {
            context.notes.trouble("read the source's topics", &failure.into_text());
        }
        sleep(PAUSE).await;
    }
}

/// Applies the source's topics to the mirrors, and returns them.
pub(super) async fn read_leaders(context: &Context) -> Result<BTreeMap<String, Topic>, Failure> {
    let topics = by_name(context.source.topics().await.map_err(|it| context.source_failed(&it))?);
    let mut unlisted = Vec::new();
    let mut names = Vec::new();
    {
        let (mut mirrors, now) = (context.mirrors.locked(), wall_clock());
        let all: Vec<_> = mirrors.current().map(|it| (it.head.id, it.head.name.clone())).collect();
        for (id, name) in all {
            if let Some(topic) = topics.get(name.as_str()) {
                apply(&mut mirrors, id, topic, now);
            } else {
                unlisted.push(id);
                names.push(name.to_string());
            }
        }
    }
    if unlisted.is_empty() {
        return Ok(topics);
    }
    // The list also lacks the topics that this user may not describe.
    let named = context.source.topics_named(&names).await;
    let named = named.map_err(|it| context.source_failed(&it))?;
    let (mut mirrors, now) = (context.mirrors.locked(), wall_clock());
    for (id, topic) in unlisted.into_iter().zip(named) {
        let mirror = mirrors.by_id.get_mut(&id).filter(|it| it.head.halt.is_none());
        match (topic, mirror) {
            (Err(error), Some(mirror)) if error.kind == SourceErrorKind::UnknownTopic => {
                mirror.halt(Halt::Gone);
            }
            (Err(error), Some(mirror)) if error.kind == SourceErrorKind::Denied => {
                for partition in &mut mirror.partitions {
                    partition.refusal = Some((now, error.to_string()));
                }
            }
            _ => {}
        }
    }
    Ok(topics)
}

pub(super) fn apply(mirrors: &mut Mirrors, id: TopicId, topic: &Topic, now: TimestampMs) {
    let Some(mirror) = mirrors.by_id.get_mut(&id) else { return };
    let is_other =
        mirror.head.origin.excludes(topic) || topic.partitions.len() < mirror.partitions.len();
    match mirror.head.halt {
        Some(Halt::Diverged | Halt::Promoted) => {}
        _ if is_other => mirror.halt(Halt::Recreated),
        None => mirror.set_leaders(topic),
        // A broker of the source may only have been behind.
        Some(Halt::Gone | Halt::Recreated) => {
            let reports = mirror.reports(now);
            let head = mirror.head.clone();
            mirrors.by_id.remove(&id);
            let mirror = mirrors.adopt(head.name, id, head.origin.clone());
            let partition = |earlier| MirrorPartition::new(now, &head.origin, earlier);
            mirror.partitions = reports.into_iter().map(partition).collect();
            mirror.configure(head.limits);
            mirror.set_leaders(topic);
        }
    }
}
