//! The table of the routes for queues, and their creation and change.

use axum::Json;
use axum::http::StatusCode;
use thalweg_operations::Warned;
use thalweg_operations::queues::{
    self, Acknowledged, JsonJob, QueueChange, QueueDone, QueueRequest,
};

use super::acknowledge::{Receipts, Rejection, Release, accept, reject, release, renew};
use super::receive::{ReceiveQuery, receive};
use crate::api::parameters::NoParameters;
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{JsonBody, Path, Query};
use crate::route::Route;

pub(in crate::api) fn routes() -> Vec<Route> {
    let acknowledges = |route: Route| route.response::<Acknowledged>(StatusCode::OK).publishes();
    vec![
        Route::post("/v1/queues", create)
            .named("createQueue", "Create a queue, and its dead-letter topic")
            .body::<QueueRequest>()
            .response::<Warned<QueueDone>>(StatusCode::CREATED)
            .response::<Warned<QueueDone>>(StatusCode::OK),
        Route::patch("/v1/queues/{group}", alter)
            .named("alterQueue", "Change the settings of a queue, or add topics")
            .body::<QueueChange>()
            .response::<Warned<QueueDone>>(StatusCode::OK),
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
    _: Query<NoParameters>,
    JsonBody(request): JsonBody<QueueRequest>,
) -> Result<(StatusCode, Json<Warned<QueueDone>>), HttpError> {
    let done = queues::create(&caller.client().admin(), &request).await?;
    Ok((if done.result.created { StatusCode::CREATED } else { StatusCode::OK }, Json(done)))
}

async fn alter(
    caller: Caller,
    Path(group): Path<String>,
    _: Query<NoParameters>,
    JsonBody(change): JsonBody<QueueChange>,
) -> Result<Json<Warned<QueueDone>>, HttpError> {
    Ok(Json(queues::alter(&caller.client().admin(), &group, &change).await?))
}
