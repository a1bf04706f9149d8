//! Lists groups with their lag and their status.

use clap::ValueEnum;
use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::admin::{DescribedGroup, GroupState, ListedGroup};
use thalweg_client::{Admin, ErrorCode};

use super::describe::find_causes;
use super::lag::Lag;
use super::limits::DESCRIBED_MAX;
use super::show;
use crate::failure::Failure;
use crate::monitor::{Diagnosed, QueueFindings, Queues, Status};
use crate::results::Listing;
use crate::sorting::sort_by_key;

/// A group in a list. Status and lag are null if the user may list the group, but not describe it.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupSummary {
    pub group: String,
    /// `empty`, `assigning`, `reconciling` or `stable`.
    pub state: &'static str,
    /// `consumer`, `classic` or `queue`.
    pub kind: &'static str,
    pub members: u32,
    pub status: Option<Status>,
    /// The lag of all partitions together; null unless it is known for every partition with an
    /// offset.
    pub lag_records: Option<i64>,
    /// The largest lag of any partition in milliseconds; null unless it is known for every
    /// partition.
    pub lag_ms: Option<i64>,
    /// Null for other groups than queues.
    pub queue_findings: Option<QueueFindings>,
    /// The number of its topics that the user may not describe. All figures leave them out.
    pub hidden_topics: u32,
    /// Whether it has had neither a member nor a commit for a week. Such a group is listed only on
    /// request.
    pub is_long_unused: bool,
    /// The findings in a few words.
    #[serde(skip)]
    pub note: String,
}

/// The order of a list of groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum GroupOrder {
    #[default]
    Name,
    /// The gravest status first, then the largest lag
    Trouble,
}

/// The groups that the user may see: those in one of the `states` and with one of the `statuses`.
/// An empty list selects all groups. A group whose status is not known may have any status, so it
/// is always listed.
pub fn list<'a>(
    admin: &'a Admin,
    states: &'a [GroupState],
    statuses: &'a [Status],
    order: GroupOrder,
) -> BoxFuture<'a, Result<Listing<GroupSummary>, Failure>> {
    Box::pin(async move {
        let listing = admin.list_groups(states).await?;
        let names: Vec<String> = listing.groups.iter().map(|it| it.group.clone()).collect();
        let mut details = Vec::new();
        for names in names.chunks(DESCRIBED_MAX) {
            details.extend(admin.describe_groups(names).await?);
        }
        let (described, mut queues) = Queues::split(details);
        let holds = find_causes(admin, &described, &mut queues).await;
        let mut groups = Vec::new();
        for (listed, group) in listing.groups.into_iter().zip(&described) {
            let diagnosed = group.error.is_none().then(|| Diagnosed::once(group, &queues, &holds));
            let status = diagnosed.as_ref().map(|it| it.status);
            if statuses.is_empty() || status.is_none_or(|status| statuses.contains(&status)) {
                let kind = show::kind(listed.kind);
                let summary = summary(listed, kind, group, diagnosed.as_ref());
                groups.push((diagnosed.map(|it| it.sort_key()), summary));
            }
        }
        if order == GroupOrder::Trouble {
            sort_by_key(&mut groups, |(key, _)| (key.is_none(), *key));
        }
        let groups = groups.into_iter().map(|(_, summary)| summary).collect();
        Ok(Listing::new(groups, "groups", &listing.missing))
    })
}

fn summary(
    listed: ListedGroup,
    kind: &'static str,
    group: &DescribedGroup,
    diagnosed: Option<&Diagnosed>,
) -> GroupSummary {
    let status = diagnosed.map(|it| it.status);
    let is_known = status.is_some_and(|status| status != Status::HiddenTopics);
    let lag =
        is_known.then(|| Lag::of(group)).filter(|lag| lag.unknown == 0 && !lag.lacks_positions);
    GroupSummary {
        group: listed.group,
        state: show::state(listed.state),
        kind,
        members: listed.members,
        status,
        lag_records: lag.map(|lag| lag.records),
        lag_ms: lag.and_then(|lag| lag.ms),
        queue_findings: diagnosed.and_then(|it| it.queue_findings),
        hidden_topics: diagnosed.map_or(0, |it| it.hidden_topics),
        is_long_unused: diagnosed.is_some_and(|it| it.is_long_unused),
        note: diagnosed.map_or_else(|| missing_note(group), |it| it.note()),
    }
}

/// The reason why a listed group has no figures.
fn missing_note(group: &DescribedGroup) -> String {
    let is_refused =
        group.error.as_ref().is_some_and(|error| error.code == ErrorCode::NotAuthorized);
    String::from(if is_refused { "you may not describe it" } else { "not described" })
}

/// The state with this name.
pub fn parse_state(name: &str) -> Result<GroupState, String> {
    let all =
        [GroupState::Empty, GroupState::Assigning, GroupState::Reconciling, GroupState::Stable];
    let found = all.into_iter().find(|state| show::state(*state) == name);
    found.ok_or_else(|| format!("expected one of {}", all.map(show::state).join(", ")))
}
