//! The question before a new queue takes the place of a consumer group with its name.

use thalweg_client::admin::DescribedGroup;
use thalweg_client::{Admin, ErrorCode};

use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::preview::{Fingerprint, Preview};
use crate::{groups, values};

/// The effect that the creation of a queue has on a consumer group of the same name.
#[derive(Clone, Debug)]
pub struct GroupConversion {
    /// Sentences; empty if there is no such group.
    pub losses: Vec<String>,
    progress: Option<Fingerprint>,
}

impl Preview for GroupConversion {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&self.progress)
    }
}

impl GroupConversion {
    /// Fails if that group has members.
    pub async fn find(admin: &Admin, group: &str) -> Result<Self, Failure> {
        let (existing, is_queue) = find_existing(admin, group).await?;
        let converted = existing.filter(|_| !is_queue);
        Ok(Self {
            losses: converted.as_ref().map_or_default(losses),
            progress: converted.as_ref().map(groups::fingerprint),
        })
    }
}

fn losses(group: &DescribedGroup) -> Vec<String> {
    let name = values::printable(&group.group);
    let mut losses = vec![format!(
        "Consumer group {name} becomes a queue, and its consumers can no longer join or commit."
    )];
    for topic in group.offsets.iter().filter(|topic| !topic.name.is_empty()) {
        losses.push(format!(
            "The records of topic {} become jobs, from the group's offsets on.",
            topic.name
        ));
    }
    losses
}

/// The queue or the consumer group of this name, and whether it is a queue. Fails for a consumer
/// group with members.
pub(super) async fn find_existing(
    admin: &Admin,
    group: &str,
) -> Result<(Option<DescribedGroup>, bool), Failure> {
    match admin.describe_queue(group).await {
        Ok(queue) => return Ok((Some(queue.group), true)),
        Err(error) => match error.code() {
            Some(ErrorCode::UnknownGroup) => return Ok((None, false)),
            Some(ErrorCode::GroupKind) => {}
            _ => return Err(error.into()),
        },
    }
    let described = admin.describe_group(group).await?.group;
    if described.members.is_empty() {
        return Ok((Some(described), false));
    }
    let members = values::count(described.members.len(), "member");
    let text = format!(
        "{group} is a consumer group with {members}; stop the group first, or choose another name"
    );
    Err(Failure::new(FailureKind::Refused(ErrorCode::GroupNotEmpty), text))
}
