//! The routes that reset, commit and delete the offsets of a group.

use axum::Json;
use axum::http::StatusCode;
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::admin::ResetTo;
use thalweg_client::{Offset, PartitionIndex, StartAt};
use thalweg_operations::groups::{
    self, GroupDone, OffsetDeletion, Offsets, ResetPlan, ResetTarget, TopicScope,
};
use thalweg_operations::{Warned, values};

use super::parameters::{NoParameters, parsed};
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{JsonBody, Path, Query};
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::post("/v1/groups/{group}/reset", reset)
            .named("resetGroup", "Show the offsets after a reset, and with `execute` commit them")
            .query::<Reset>()
            .response::<Warned<ResetPlan>>(StatusCode::OK)
            .changes_if("execute"),
        Route::put("/v1/groups/{group}/offsets", commit)
            .named("commitOffsets", "Commit offsets for a group without members")
            .body::<Commit>()
            .response::<GroupDone>(StatusCode::OK),
        Route::delete("/v1/groups/{group}/offsets", delete)
            .named("deleteOffsets", "Delete a group's committed offsets of some partitions")
            .query::<Partitions>()
            .response::<GroupDone>(StatusCode::OK),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct Reset {
    /// Only this topic, or some of its partitions: `events`, `events:0,3`. By default all
    /// partitions that the group reads.
    #[serde(default)]
    topic: Vec<String>,
    /// To the first record that the log still has. Exactly one position must be given.
    #[serde(default)]
    to_earliest: bool,
    /// To the end of the log, after the last record.
    #[serde(default)]
    to_latest: bool,
    /// To this offset.
    #[schemars(with = "Option<i64>", range(min = 0))]
    to_offset: Option<String>,
    /// To the first record with this timestamp or a later one: `2018-02-01T12:30:00Z`,
    /// `2018-02-01`, `@1517443200000`.
    to_time: Option<String>,
    /// To the first record that is not older than this: `1h`, `7d`.
    by_duration: Option<String>,
    /// By this number of records: forward, or back if it is negative.
    #[schemars(with = "Option<i64>")]
    shift_by: Option<String>,
    /// Commit the new offsets; the group must have no members.
    #[serde(default)]
    execute: bool,
}

impl Reset {
    fn position(&self) -> Result<ResetTo, HttpError> {
        let ends = [(self.to_earliest, StartAt::Earliest), (self.to_latest, StartAt::Latest)];
        let mut given: Vec<_> =
            ends.into_iter().filter_map(|(is, at)| is.then_some(ResetTo::At(at))).collect();
        if let Some(text) = &self.to_offset {
            given.push(ResetTo::At(StartAt::Offset(parsed("to_offset", text, groups::offset)?)));
        }
        if let Some(text) = &self.to_time {
            given.push(ResetTo::At(StartAt::Time(parsed("to_time", text, groups::moment)?)));
        }
        if let Some(text) = &self.by_duration {
            given.push(ResetTo::At(StartAt::Ago(parsed("by_duration", text, values::past)?)));
        }
        if let Some(text) = &self.shift_by {
            // A plus sign that is not encoded arrives as a space.
            given.push(ResetTo::By(parsed("shift_by", text.trim(), groups::shift)?));
        }
        match given.as_slice() {
            [only] => Ok(*only),
            _ => Err(HttpError::invalid(
                "give exactly one of the parameters to_earliest, to_latest, to_offset, to_time, by_duration and shift_by",
            )),
        }
    }
}

fn scopes(topics: &[String]) -> Result<Vec<TopicScope>, HttpError> {
    topics.iter().map(|text| parsed("topic", text, str::parse)).collect()
}

async fn reset(
    caller: Caller,
    Path(group): Path<String>,
    Query(reset): Query<Reset>,
    JsonBody(NoParameters {}): JsonBody<NoParameters>,
) -> Result<Json<Warned<ResetPlan>>, HttpError> {
    let scopes = scopes(&reset.topic)?;
    let target = ResetTarget::Everywhere(reset.position()?);
    let admin = caller.client().admin();
    let mut planned = groups::plan_reset(&admin, &group, &scopes, target).await?;
    if reset.execute {
        planned.result.execute(&admin).await?;
    }
    Ok(Json(planned))
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Commit {
    /// At most one offset for each partition.
    #[schemars(length(min = 1))]
    offsets: Vec<NewOffset>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct NewOffset {
    topic: String,
    #[schemars(range(min = 0))]
    partition: i32,
    /// The next offset to read: that of the last processed record, plus 1.
    #[schemars(range(min = 0))]
    offset: i64,
}

impl Commit {
    fn into_offsets(self) -> Result<Offsets, HttpError> {
        let mut offsets = Offsets::new();
        for NewOffset { topic, partition, offset } in self.offsets {
            let named = format!("partition {partition} of topic {topic}");
            if offset < 0 {
                return Err(HttpError::invalid(format!("the offset of {named} is negative")));
            }
            if offsets
                .insert((topic, PartitionIndex::new(partition)), Offset::new(offset))
                .is_some()
            {
                return Err(HttpError::invalid(format!("{named} is listed twice")));
            }
        }
        if offsets.is_empty() {
            return Err(HttpError::invalid("`offsets` is empty: there is nothing to commit"));
        }
        Ok(offsets)
    }
}

async fn commit(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
    JsonBody(commit): JsonBody<Commit>,
) -> Result<Json<GroupDone>, HttpError> {
    Ok(Json(groups::commit(&caller.client().admin(), &group, &commit.into_offsets()?).await?))
}

#[derive(Deserialize, JsonSchema)]
struct Partitions {
    /// A topic, or some of its partitions: `events`, `events:0,3`. No member may be subscribed to
    /// the topic.
    #[schemars(length(min = 1))]
    topic: Vec<String>,
}

async fn delete(
    caller: Caller,
    Path(group): Path<String>,
    Query(partitions): Query<Partitions>,
) -> Result<Json<GroupDone>, HttpError> {
    let admin = caller.client().admin();
    let scopes = scopes(&partitions.topic)?;
    let deletion = OffsetDeletion::plan(&admin, &group, &scopes).await?;
    Ok(Json(deletion.execute(&admin).await?))
}
