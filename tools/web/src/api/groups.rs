//! The routes that list, describe and delete groups.

use axum::Json;
use axum::http::StatusCode;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_operations::groups::{self, GroupDescription, GroupDone, GroupSummary};

use super::parameters::{NoParameters, parsed};
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{Path, Query};
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/v1/groups", list)
            .named("listGroups", "List all groups")
            .query::<States>()
            .response::<Vec<GroupSummary>>(StatusCode::OK),
        Route::get("/v1/groups/{group}", describe)
            .named("describeGroup", "Show members, their partitions, and the lag of a group")
            .response::<GroupDescription>(StatusCode::OK),
        Route::delete("/v1/groups/{group}", delete)
            .named("deleteGroup", "Delete a group without members, with all its offsets")
            .response::<GroupDone>(StatusCode::OK),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct States {
    /// Only groups in one of these states.
    #[serde(default)]
    #[schemars(inner(pattern(r"^(empty|assigning|reconciling|stable)$")))]
    state: Vec<String>,
}

async fn list(
    caller: Caller,
    Query(wanted): Query<States>,
) -> Result<Json<Vec<GroupSummary>>, HttpError> {
    let states = wanted.state.iter().map(|name| parsed("state", name, groups::parse_state));
    let states = states.collect::<Result<Vec<_>, _>>()?;
    let listing = groups::list(&caller.client().admin(), &states).await?;
    listing.check()?;
    Ok(Json(listing.items))
}

async fn describe(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<GroupDescription>, HttpError> {
    Ok(Json(GroupDescription::of(caller.client().admin().describe_group(&group).await?)))
}

async fn delete(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<GroupDone>, HttpError> {
    Ok(Json(groups::delete(&caller.client().admin(), &group).await?))
}
