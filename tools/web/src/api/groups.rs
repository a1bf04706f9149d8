//! The routes that list, describe and delete groups.

use axum::Json;
use axum::http::StatusCode;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::admin::GroupState;
use thalweg_operations::groups::{self, GroupDescription, GroupDone, GroupOrder, GroupSummary};
use thalweg_operations::monitor::Status;

use super::parameters::{NoParameters, parsed};
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/v1/groups", list)
            .named("listGroups", "List all groups, with their status and lag")
            .query::<GroupFilter>()
            .response::<Vec<GroupSummary>>(StatusCode::OK),
        Route::get("/v1/groups/{group}", describe)
            .named(
                "describeGroup",
                "Show members, their partitions, the lag of a group, and its cause",
            )
            .response::<GroupDescription>(StatusCode::OK),
        Route::delete("/v1/groups/{group}", delete)
            .named("deleteGroup", "Delete a group without members, with all its offsets")
            .response::<GroupDone>(StatusCode::OK),
    ]
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct GroupFilter {
    /// Only groups in one of these states.
    #[serde(default)]
    #[schemars(inner(pattern(r"^(empty|assigning|reconciling|stable)$")))]
    state: Vec<String>,
    /// Only groups with one of these statuses.
    #[serde(default)]
    #[schemars(inner(pattern(
        r"^(records-deleted|beyond-end|no-leader|full-disk|unreadable|open-transaction|stuck-partition|restarting|paused|at-limit|no-members|unknown-topic|silent-member|locks-expire|idle-locks|unattended|rebalancing|unwritten-letters|held-by-key|retrying|hot-partition|slow-consumers|behind|catching-up|working|keeping-up|caught-up|between-runs|at-source|coordinating|no-commits|no-offsets|hidden-topics)$"
    )))]
    status: Vec<String>,
    /// Also the groups that have had neither a member nor a commit for a week.
    #[serde(default)]
    all: bool,
    /// The order of the groups; by default `name`.
    sort: Option<GroupOrder>,
}

impl GroupFilter {
    pub(super) fn states(&self) -> Result<Vec<GroupState>, HttpError> {
        self.state.iter().map(|name| parsed("state", name, groups::parse_state)).collect()
    }

    pub(super) fn statuses(&self) -> Result<Vec<Status>, HttpError> {
        self.status.iter().map(|name| parsed("status", name, str::parse)).collect()
    }

    pub(super) fn order(&self) -> GroupOrder {
        self.sort.unwrap_or_default()
    }
}

async fn list(
    caller: Caller,
    Query(wanted): Query<GroupFilter>,
) -> Result<Json<Vec<GroupSummary>>, HttpError> {
    let admin = caller.client().admin();
    let mut listing =
        groups::list(&admin, &wanted.states()?, &wanted.statuses()?, wanted.order()).await?;
    listing.check()?;
    listing.items.retain(|group| wanted.all || !group.is_long_unused);
    Ok(Json(listing.items))
}

async fn describe(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<GroupDescription>, HttpError> {
    Ok(Json(GroupDescription::of(groups::inspect(&caller.client().admin(), &group).await?)))
}

async fn delete(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<GroupDone>, HttpError> {
    Ok(Json(groups::delete(&caller.client().admin(), &group).await?))
}
