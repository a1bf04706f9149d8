//! The routes that list, restore and purge deleted topics. A path has a topic's former name, or its
//! id.

use axum::Json;
use axum::http::StatusCode;
use thalweg_operations::Warned;
use thalweg_operations::trash::{self, RestoreNames, RestoredTopic, TrashEntry};

use super::parameters::NoParameters;
use crate::caller::Caller;
use crate::error::HttpError;
use crate::extract::{JsonBody, Path, Query};
use crate::route::Route;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::get("/v1/trash", list)
            .named("listTrash", "List the deleted topics that can be restored")
            .response::<Vec<TrashEntry>>(StatusCode::OK),
        Route::post("/v1/trash/{topic}/restore", restore)
            .named("restoreTopic", "Restore a deleted topic, by its former name or its id")
            .optional_body::<RestoreNames>()
            .response::<Warned<RestoredTopic>>(StatusCode::OK),
        Route::delete("/v1/trash/{topic}", purge)
            .named("purgeTopic", "Delete a topic in the trash for good, by its name or its id")
            .response::<TrashEntry>(StatusCode::OK),
    ]
}

async fn list(caller: Caller, _: Query<NoParameters>) -> Result<Json<Vec<TrashEntry>>, HttpError> {
    Ok(Json(trash::list(&caller.client().admin()).await?))
}

async fn restore(
    caller: Caller,
    Path(topic): Path<String>,
    _: Query<NoParameters>,
    JsonBody(names): JsonBody<RestoreNames>,
) -> Result<Json<Warned<RestoredTopic>>, HttpError> {
    let admin = caller.client().admin();
    let entry = trash::find(&admin, &topic).await?;
    Ok(Json(trash::restore(&admin, &entry, &names).await?))
}

async fn purge(
    caller: Caller,
    Path(topic): Path<String>,
    _: Query<NoParameters>,
) -> Result<Json<TrashEntry>, HttpError> {
    let admin = caller.client().admin();
    let entry = trash::find(&admin, &topic).await?;
    trash::purge(&admin, &entry).await?;
    Ok(Json(entry))
}
