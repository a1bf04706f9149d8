//! Lists groups.

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, GroupState};

use super::show;
use crate::failure::Failure;
use crate::results::Listing;

/// A group in a list.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupSummary {
    pub group: String,
    /// `empty`, `assigning`, `reconciling` or `stable`.
    pub state: &'static str,
    /// `consumer` or `classic`.
    pub kind: &'static str,
    pub members: u32,
}

/// The groups that the user may see, by name: those in one of the `states`, or all groups if no state is given.
pub async fn list(admin: &Admin, states: &[GroupState]) -> Result<Listing<GroupSummary>, Failure> {
    let listing = admin.list_groups(states).await?;
    let groups = listing.groups.into_iter().map(|it| GroupSummary {
        group: it.group,
        state: show::state(it.state),
        kind: show::kind(it.kind),
        members: it.members,
    });
    Ok(Listing::new(groups.collect(), "groups", &listing.missing))
}

/// The state with this name.
pub fn parse_state(name: &str) -> Result<GroupState, String> {
    let all =
        [GroupState::Empty, GroupState::Assigning, GroupState::Reconciling, GroupState::Stable];
    let found = all.into_iter().find(|state| show::state(*state) == name);
    found.ok_or_else(|| format!("expected one of {}", all.map(show::state).join(", ")))
}
