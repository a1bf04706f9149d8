//! Keeps the mirrors in step with the source's list of topics.
//!
//! Runs in each round for topics, and whenever a fetch has failed or a partition has no leader.
//!
//! | The source | The mirror |
//! |---|---|
//! | lists the same topic | takes its leaders, and resumes if the topic had seemed to be away |
//! | lists another topic of that name | halts as `recreated` |
//! | confirms that it has no such topic | halts as `gone` |
//! | hides the topic from this user | is reported as `refused` |
//!
//! The list is the most recent of those of up to four brokers, because a broker that has lost its
//! controller would name itself as the leader for ever.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;
use thalweg_protocol::TopicId;
use thalweg_safeguards::MutexExt;
use tokio::time::sleep;

use crate::context::Context;
use crate::inventory::by_name;
use crate::mirrors::Halt;
use crate::source::{SourceErrorKind, SourceTopic};

/// The shortest time between two reads, however many fetches fail.
const PAUSE: Duration = Duration::from_millis(500);

/// A mirror whose topic is not in the source's list.
struct Unlisted {
    id: TopicId,
    name: String,
}

/// Reads the leaders again whenever a fetch asks for that.
pub(crate) async fn follow_leaders(context: Arc<Context>) {
    loop {
        context.leaders_wanted.notified().await;
        if let Err(failure) = refresh_leaders(&context).await {
            context.notes.still_trying("read the source's topics", &failure.into_advised_text());
        }
        sleep(PAUSE).await;
    }
}

/// Lists the source's topics, updates all mirrors, and returns the topics by name.
pub(super) async fn refresh_leaders(
    context: &Context,
) -> Result<BTreeMap<String, SourceTopic>, Failure> {
    let topics = context.source.topics().await.map_err(|error| context.source_failed(&error))?;
    let topics = by_name(topics);
    let unlisted = update_listed(context, &topics);
    if !unlisted.is_empty() {
        update_unlisted(context, &unlisted).await?;
    }
    Ok(topics)
}

/// Updates the mirrors of these topics, and returns the other mirrors.
fn update_listed(context: &Context, topics: &BTreeMap<String, SourceTopic>) -> Vec<Unlisted> {
    let mut mirrors = context.mirrors.locked();
    let now = wall_clock();
    let names: BTreeMap<TopicId, String> =
        mirrors.current().map(|mirror| (mirror.head.id, mirror.head.name.to_string())).collect();
    let mut unlisted = Vec::new();
    for (id, name) in names {
        match topics.get(&name) {
            Some(topic) => mirrors.reconcile(id, topic, now),
            None => unlisted.push(Unlisted { id, name }),
        }
    }
    unlisted
}

/// Asks for these topics by name. Their absence from the list proves nothing, because the list also
/// lacks the topics that this user may not describe.
async fn update_unlisted(context: &Context, unlisted: &[Unlisted]) -> Result<(), Failure> {
    let names: Vec<String> = unlisted.iter().map(|mirror| mirror.name.clone()).collect();
    let answers = context.source.topics_named(&names).await;
    let answers = answers.map_err(|error| context.source_failed(&error))?;

    let mut mirrors = context.mirrors.locked();
    let now = wall_clock();
    for (Unlisted { id, .. }, answer) in unlisted.iter().zip(answers) {
        // A topic that exists after all will be in the next list.
        let Err(error) = answer else { continue };
        let Some(mirror) = mirrors.by_id.get_mut(id) else { continue };
        if mirror.head.halt.is_some() {
            continue;
        }
        match error.kind {
            SourceErrorKind::UnknownTopic => mirror.halt(Halt::Gone),
            SourceErrorKind::Denied => {
                for partition in &mut mirror.partitions {
                    partition.note_refusal(now, error.to_string());
                }
            }
            _ => {}
        }
    }
    Ok(())
}
