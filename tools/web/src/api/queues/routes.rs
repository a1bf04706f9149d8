//! The table of the routes for queues, and the routes that concern a whole queue.

use axum::Json;
use axum::http::StatusCode;
use thalweg_operations::Warned;
use thalweg_operations::groups::{self, GroupDescription, GroupDone, GroupSummary};
use thalweg_operations::queues::{
    self, Acknowledged, ChangedJobs, JobChoice, JobFilter, JobListing, JsonJob, LetterFilter,
    LetterListing, QueueChange, QueueDone, QueuePause, QueueRequest, RedriveReport, RedriveRequest,
    SkipRequest,
};

use super::acknowledge::{
    ReceiptList, Receipts, Rejection, Release, accept, reject, release, renew,
};
use super::jobs::{RedriveQuery, jobs, letters, redrive, retry, skip};
use super::receive::{ReceiveQuery, receive};
use crate::api::groups::GroupFilter;
use crate::api::parameters::{Consent, NoParameters};
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{JsonBody, Path, Query};
use crate::route::Route;

pub(in crate::api) fn routes() -> Vec<Route> {
    [queue_routes(), job_routes(), worker_routes()].into_iter().flatten().collect()
}

fn queue_routes() -> Vec<Route> {
    vec![
        Route::post("/v1/queues", create)
            .named("createQueue", "Create a queue, and its dead-letter topic")
            .query::<Consent>()
            .body::<QueueRequest>()
            .response::<Warned<QueueDone>>(StatusCode::CREATED)
            .response::<Warned<QueueDone>>(StatusCode::OK),
        Route::patch("/v1/queues/{group}", alter)
            .named("alterQueue", "Change the settings of a queue, or add topics")
            .query::<Consent>()
            .body::<QueueChange>()
            .response::<Warned<QueueDone>>(StatusCode::OK),
        Route::get("/v1/queues", list)
            .named("listQueues", "List all queues, with their status and lag")
            .query::<GroupFilter>()
            .response::<Vec<GroupSummary>>(StatusCode::OK),
        Route::get("/v1/queues/{group}", describe)
            .named(
                "describeQueue",
                "Show workers, settings, unfinished jobs by state, and why a queue is behind",
            )
            .response::<GroupDescription>(StatusCode::OK),
        Route::delete("/v1/queues/{group}", delete)
            .named("deleteQueue", "Delete a queue without workers; its topics and settings stay")
            .response::<GroupDone>(StatusCode::OK),
        Route::post("/v1/queues/{group}/pause", set_paused::<true>)
            .named("pauseQueue", "Stop the deliveries, and wait until every leader has done so")
            .response::<Warned<QueuePause>>(StatusCode::OK),
        Route::post("/v1/queues/{group}/resume", set_paused::<false>)
            .named("resumeQueue", "Continue the deliveries after a pause")
            .response::<Warned<QueuePause>>(StatusCode::OK),
    ]
}

fn job_routes() -> Vec<Route> {
    vec![
        Route::get("/v1/queues/{group}/jobs", jobs)
            .named("listJobs", "List locked, delayed and blocking jobs")
            .query::<JobFilter>()
            .response::<JobListing>(StatusCode::OK),
        Route::post("/v1/queues/{group}/retry", retry)
            .named("retryJobs", "Run delayed jobs now")
            .body::<JobChoice>()
            .response::<ChangedJobs>(StatusCode::OK),
        Route::post("/v1/queues/{group}/skip", skip)
            .named("skipJobs", "Finish jobs without running them, as dead letters")
            .body::<SkipRequest>()
            .response::<ChangedJobs>(StatusCode::OK),
        Route::get("/v1/queues/{group}/letters", letters)
            .named("listLetters", "List the newest dead letters, with their jobs and reasons")
            .query::<LetterFilter>()
            .response::<LetterListing>(StatusCode::OK),
        Route::post("/v1/queues/{group}/redrive", redrive)
            .named("redriveJobs", "Run the jobs of dead letters again, without publishing them")
            .query::<RedriveQuery>()
            .body::<RedriveRequest>()
            .response::<RedriveReport>(StatusCode::OK),
    ]
}

fn worker_routes() -> Vec<Route> {
    let acknowledges = |route: Route| {
        route.optional_body::<ReceiptList>().response::<Acknowledged>(StatusCode::OK).publishes()
    };
    vec![
        Route::post("/v1/queues/{group}/receive", receive)
            .named("receiveJobs", "Lock and return records; 204 if there are none")
            .query::<ReceiveQuery>()
            .lines::<JsonJob<'_>>()
            .empty_response(StatusCode::NO_CONTENT)
            .publishes(),
        acknowledges(Route::post("/v1/queues/{group}/accept", accept))
            .named("acceptJobs", "Finish records")
            .query::<Receipts>(),
        acknowledges(Route::post("/v1/queues/{group}/release", release))
            .named("releaseJobs", "Fail the attempts, so that the records are delivered again")
            .query::<Release>(),
        acknowledges(Route::post("/v1/queues/{group}/reject", reject))
            .named("rejectJobs", "Make records dead letters")
            .query::<Rejection>(),
        acknowledges(Route::post("/v1/queues/{group}/renew", renew))
            .named("renewLocks", "Begin the time of locks again")
            .query::<Receipts>(),
    ]
}

async fn create(
    caller: Caller,
    Query(Consent { yes }): Query<Consent>,
    JsonBody(request): JsonBody<QueueRequest>,
) -> Result<(StatusCode, Json<Warned<QueueDone>>), HttpError> {
    request.check()?;
    let admin = caller.client().admin();
    if !yes {
        let losses = queues::GroupConversion::find(&admin, &request.group).await?.losses;
        if !losses.is_empty() {
            return Err(HttpError::consent_required(&losses));
        }
    }
    let done = queues::create(&admin, &request).await?;
    Ok((if done.result.created { StatusCode::CREATED } else { StatusCode::OK }, Json(done)))
}

async fn alter(
    caller: Caller,
    Path(group): Path<String>,
    Query(Consent { yes }): Query<Consent>,
    JsonBody(change): JsonBody<QueueChange>,
) -> Result<Json<Warned<QueueDone>>, HttpError> {
    let admin = caller.client().admin();
    if !yes {
        let losses = queues::losses(&admin, &group, &change).await?.sentences;
        if !losses.is_empty() {
            return Err(HttpError::consent_required(&losses));
        }
    }
    Ok(Json(queues::alter(&admin, &group, &change).await?))
}

async fn list(
    caller: Caller,
    Query(wanted): Query<GroupFilter>,
) -> Result<Json<Vec<GroupSummary>>, HttpError> {
    let admin = caller.client().admin();
    let listing =
        queues::list(&admin, &wanted.states()?, &wanted.statuses()?, wanted.order()).await?;
    listing.check()?;
    Ok(Json(listing.items))
}

async fn describe(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<GroupDescription>, HttpError> {
    let admin = caller.client().admin();
    queues::require(&admin, &group).await?;
    Ok(Json(GroupDescription::of(groups::inspect(&admin, &group).await?)))
}

async fn delete(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<GroupDone>, HttpError> {
    let admin = caller.client().admin();
    queues::require(&admin, &group).await?;
    Ok(Json(groups::delete(&admin, &group).await?))
}

async fn set_paused<const PAUSED: bool>(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
    JsonBody(NoParameters {}): JsonBody<NoParameters>,
) -> Result<Json<Warned<QueuePause>>, HttpError> {
    Ok(Json(queues::set_paused(&caller.client().admin(), &group, PAUSED).await?))
}
