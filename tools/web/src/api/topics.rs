//! The routes that list, describe, create, change and delete topics, and delete old records.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use schemars::JsonSchema;
use serde::Deserialize;
use thalweg_client::StartAt;
use thalweg_operations::clients;
use thalweg_operations::read::KeepFrom;
use thalweg_operations::remote::Tiers;
use thalweg_operations::topics::{
    self, DeletionOptions, DeletionPreview, ListedTopic, NewStart, TopicChange, TopicCreation,
    TopicDeletion, TopicDescription, TopicDone, TopicRequest,
};
use thalweg_operations::{Warned, values};

use super::parameters::{Consent, NoParameters, parsed};
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{JsonBody, Path, Query};
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/v1/topics", list)
            .named("listTopics", "List all topics")
            .response::<Vec<ListedTopic>>(StatusCode::OK),
        Route::post("/v1/topics", create)
            .named("createTopic", "Create a topic")
            .body::<TopicRequest>()
            .response::<Warned<TopicCreation>>(StatusCode::CREATED)
            .response::<Warned<TopicCreation>>(StatusCode::OK),
        Route::get("/v1/topics/{topic}", describe)
            .named("describeTopic", "Show partitions with their offsets and sizes, and settings")
            .response::<TopicDescription>(StatusCode::OK),
        Route::patch("/v1/topics/{topic}", alter)
            .named("alterTopic", "Add partitions, change settings or the number of replicas")
            .query::<Consent>()
            .body::<TopicChange>()
            .response::<Warned<TopicDone>>(StatusCode::OK),
        Route::delete("/v1/topics/{topic}", delete)
            .named("deleteTopic", "Delete a topic with all its records")
            .query::<DeletionOptions>()
            .response::<TopicDeletion>(StatusCode::OK),
        Route::delete("/v1/topics/{topic}/records", delete_records)
            .named("deleteRecords", "Delete the records below an offset")
            .query::<OldRecords>()
            .response::<Vec<NewStart>>(StatusCode::OK),
    ]
}

async fn list(caller: Caller, _: Query<NoParameters>) -> Result<Json<Vec<ListedTopic>>, HttpError> {
    Ok(Json(topics::list(&caller.client().admin()).await?))
}

async fn create(
    caller: Caller,
    _: Query<NoParameters>,
    JsonBody(request): JsonBody<TopicRequest>,
) -> Result<(StatusCode, Json<Warned<TopicCreation>>), HttpError> {
    let creation = topics::create(&caller.client().admin(), &request).await?;
    let status = if creation.result.created { StatusCode::CREATED } else { StatusCode::OK };
    Ok((status, Json(creation)))
}

async fn describe(
    caller: Caller,
    Path(topic): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<TopicDescription>, HttpError> {
    let admin = caller.client().admin();
    let topic = admin.describe_topic(&topic).await?;
    let tiers = Tiers::find(&admin, &topic).await;
    let validation = topics::Validation::find(&admin, &topic).await;
    let limits = Box::pin(admin.topic_limits(&topic.name)).await?;
    let clients = clients::of_topic(&admin, &topic.name).await;
    Ok(Json(TopicDescription::of(topic, &tiers, validation, clients, limits)))
}

async fn alter(
    caller: Caller,
    Path(topic): Path<String>,
    Query(Consent { yes }): Query<Consent>,
    JsonBody(change): JsonBody<TopicChange>,
) -> Result<Json<Warned<TopicDone>>, HttpError> {
    let admin = caller.client().admin();
    topics::refuse_seconds(&change.configs)?;
    let losses = match topics::losses(&admin, std::slice::from_ref(&topic), &change).await {
        Err(_) if yes || change.validate => Vec::new(),
        losses => losses?.sentences,
    };
    if !yes && !change.validate && !losses.is_empty() {
        // Nobody is asked about a change that the brokers would refuse.
        topics::alter(&admin, &topic, &TopicChange { validate: true, ..change }).await?;
        return Err(HttpError::consent_required(&losses));
    }
    let mut altered = topics::alter(&admin, &topic, &change).await?;
    let losses = losses.iter().map(|loss| format!("warning: after this change: {loss}"));
    altered.warnings.extend(losses);
    Ok(Json(altered))
}

async fn delete(
    caller: Caller,
    Path(topic): Path<String>,
    Query(options): Query<DeletionOptions>,
) -> Result<Json<TopicDeletion>, HttpError> {
    Ok(Json(topics::delete(&caller.client().admin(), &topic, options).await?))
}

#[derive(Deserialize, JsonSchema)]
struct OldRecords {
    /// The first record to keep: an offset, a time, how long ago (`30d`), or `end` to delete all
    /// records.
    before: String,
    /// By default all partitions.
    #[schemars(with = "Option<i32>", range(min = 0))]
    partition: Option<String>,
    /// Apply an offset to all partitions, although each has its own offsets.
    #[serde(default)]
    yes: bool,
}

async fn delete_records(
    caller: Caller,
    Path(topic): Path<String>,
    Query(old): Query<OldRecords>,
) -> Result<Response, HttpError> {
    let KeepFrom(before) = parsed("before", &old.before, str::parse::<KeepFrom>)?;
    // Read as text, because an empty number would count as missing, and thus select all partitions.
    let partition =
        old.partition.map(|text| parsed("partition", &text, values::whole)).transpose()?;
    let admin = caller.client().admin();
    let plan = topics::plan_deletion(&admin, &topic, partition, before).await?;
    if let StartAt::Offset(offset) = before
        && plan.len() > 1
        && !old.yes
    {
        topics::refuse_protected(&admin, std::slice::from_ref(&topic)).await?;
        let preview = DeletionPreview::of(&admin, &topic, &plan).await?;
        let losses = topics::losses_by_offset(&topic, offset, &preview);
        if !losses.is_empty() {
            return Err(HttpError::consent_required(&losses));
        }
    }
    let starts = topics::delete_records(&admin, &topic, plan).await?;
    let freed: Option<u64> = starts.iter().map(|it| it.freed_bytes).sum();
    let header = freed.map(|bytes| [("thalweg-freed-bytes", bytes.to_string())]);
    Ok((header, Json(starts)).into_response())
}
