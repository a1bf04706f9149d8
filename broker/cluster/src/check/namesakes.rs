//! Names the topics that were created again while the deleted topic is still in the trash.
//!
//! A running client creates its deleted topic again at once. The application then seems to work,
//! and nobody may notice the deletion before the purge.

use std::collections::BTreeSet;

use thalweg_problems::{Problem, ProblemKind};

use crate::metadata::image::{Image, Topic};

/// The number of topics that a message names. It counts the others.
const NAMED_MAX: usize = 3;

/// One warning for the pairs that can be merged, and one for the other pairs.
pub(super) fn warnings(image: &Image, shows: impl Fn(&str) -> bool) -> Vec<Problem> {
    let mut equal = BTreeSet::new();
    let mut unequal = BTreeSet::new();
    for (deleted, trashed) in image.trash() {
        let name = trashed.name.as_str();
        let newer = image.topic_named(name).filter(|live| is_newer(live, deleted) && shows(name));
        match newer {
            Some(newer) if newer.partitions.len() == deleted.partitions.len() => equal.insert(name),
            Some(_) => unequal.insert(name),
            None => continue,
        };
    }
    let merge = warning(&equal, "", "--merge", "joins both topics");
    let displace = warning(
        &unequal,
        " with another number of partitions",
        "--displace NAME",
        "brings the deleted topic back",
    );
    merge.into_iter().chain(displace).collect()
}

/// After a restore, the live topic is the older topic of the pair.
fn is_newer(live: &Topic, deleted: &Topic) -> bool {
    live.created.is_none() || live.created >= deleted.created
}

fn warning(
    names: &BTreeSet<&str>,
    difference: &str,
    option: &str,
    effect: &str,
) -> Option<Problem> {
    let first = names.first()?;
    let mut list = names.iter().copied().take(NAMED_MAX).collect::<Vec<_>>().join(", ");
    if names.len() > NAMED_MAX {
        list = format!("{list} and {} more", names.len() - NAMED_MAX);
    }
    let message = format!(
        "deleted and created again{difference}, while the former records and settings are in the trash: {list}"
    );
    let topic = if names.len() == 1 { *first } else { "TOPIC" };
    let remedy = format!(
        "if the deletion was a mistake, `thalweg trash restore {topic} {option}` {effect}; if it was intended, as in a reset of Kafka Streams, `thalweg trash purge {topic}` ends this warning"
    );
    let problem = Problem::new(ProblemKind::TopicCreatedAgain, message).with_remedy(remedy);
    Some(problem.with_topics(names.iter().map(ToString::to_string)))
}
