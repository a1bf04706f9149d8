//! The operations on groups, restricted to queues.

use thalweg_client::admin::{GroupDetails, GroupState};
use thalweg_client::{Admin, ErrorCode};

use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::groups::{self, GroupOrder, GroupSummary};
use crate::monitor::Status;
use crate::preview::Fingerprint;
use crate::results::Listing;

/// The queues among the groups of [`groups::list`].
pub async fn list(
    admin: &Admin,
    states: &[GroupState],
    statuses: &[Status],
    order: GroupOrder,
) -> Result<Listing<GroupSummary>, Failure> {
    let mut listing = groups::list(admin, states, statuses, order).await?;
    listing.items.retain(|group| group.kind == "queue");
    Ok(listing)
}

/// Fails unless the group is a queue.
pub async fn require(admin: &Admin, group: &str) -> Result<GroupDetails, Failure> {
    let error = match admin.describe_queue(group).await {
        Ok(details) => return Ok(details),
        Err(error) => error,
    };
    let (text, hint) = match error.code() {
        Some(ErrorCode::GroupKind) => (
            format!("{group} is a consumer group, not a queue"),
            "`thalweg group` has the commands for consumer groups",
        ),
        Some(ErrorCode::UnknownGroup) => {
            (format!("there is no queue {group:?}"), "`thalweg queue list` shows what there is")
        }
        _ => return Err(error.into()),
    };
    Err(Failure::new(FailureKind::of_code(error.code()), text).with_hint(hint))
}

/// Changes if a position names another job than before, because a topic was created anew. Fails
/// unless the group is a queue.
pub async fn identity(admin: &Admin, group: &str) -> Result<Fingerprint, Failure> {
    let topics = require(admin, group).await?.group.offsets;
    Ok(Fingerprint::of(&topics.iter().map(|topic| topic.topic).collect::<Vec<_>>()))
}
