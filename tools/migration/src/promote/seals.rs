//! Asks the leaders of mirrors whether a promotion would append a seal.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_client::admin::{MirrorAppend, MirrorError};
use thalweg_client::{Admin, TopicName};
use thalweg_operations::migration::MirrorStatus;
use thalweg_operations::{Failure, values};
use thalweg_verdicts::Verdict;
use tokio::time::timeout;

use super::verdict::{SealAnswer, seals};
use crate::mirrors::partition;

/// A leader that is down must not hold up a failover for long.
const SEARCH_MAX: Duration = Duration::from_secs(5);

/// Names the partitions that get a seal if they are promoted now.
pub(super) async fn find_seals(admin: &Admin, mirrors: &[MirrorStatus]) -> Verdict {
    let answers = match timeout(SEARCH_MAX, Box::pin(ask_leaders(admin, mirrors))).await {
        Ok(answers) => answers.map_err(Failure::into_text),
        Err(_) => Err(format!("a leader has not answered within {}", values::span(SEARCH_MAX))),
    };
    seals(answers)
}

async fn ask_leaders(admin: &Admin, mirrors: &[MirrorStatus]) -> Result<Vec<SealAnswer>, Failure> {
    let topics = admin.list_topics().await?;
    let ids: BTreeMap<_, _> = topics.iter().map(|topic| (topic.name.as_str(), topic.id)).collect();
    let mut appends = Vec::new();
    for mirror in mirrors {
        // The promotion itself reports a topic that is gone.
        let Some(&id) = ids.get(mirror.topic.as_str()) else { continue };
        let Ok(name) = TopicName::new(&mirror.topic) else { continue };
        for index in 0..mirror.partitions {
            appends.push(MirrorAppend::new(name.clone(), id, partition(index)));
        }
    }
    let results = admin.append_mirrored(&appends).await;
    let mut answers = Vec::new();
    for (append, result) in appends.iter().zip(results) {
        let needs_seal = match result {
            Ok(ends) => ends.needs_seal.ok_or_else(|| "a broker is too old to tell".to_owned()),
            Err(MirrorError::NotMirror) => Ok(false),
            Err(error) => Err(error.to_string()),
        };
        let topic = append.topic.to_string();
        answers.push(SealAnswer { topic, partition: append.partition, needs_seal });
    }
    Ok(answers)
}
