//! The table of the routes for records.

use axum::http::StatusCode;
use thalweg_operations::find::Line;
use thalweg_operations::publish::Publication;
use thalweg_operations::read::JsonRecord;

use super::download::CSV;
use super::find::{FindQuery, find};
use super::publish::{PublishQuery, publish};
use super::read::{ReadQuery, ValueQuery, download, read};
use super::stream::{EVENTS, LINES};
use crate::route::Route;

const BYTES: &str = "application/octet-stream";

pub(in crate::api) fn routes() -> Vec<Route> {
    vec![
        Route::post("/v1/topics/{topic}/records", publish)
            .named(
                "publishRecords",
                "Publish the body as one record, or a record for each line or row",
            )
            .query::<PublishQuery>()
            .raw_body("application/json")
            .raw_body(LINES)
            .raw_body("text/plain")
            .raw_body("text/csv")
            .raw_body(BYTES)
            .response::<Publication>(StatusCode::OK)
            .publishes(),
        Route::get("/v1/topics/{topic}/records", read)
            .named("readRecords", "Read records, or follow a topic")
            .query::<ReadQuery>()
            .lines::<JsonRecord<'_>>()
            .raw_response(EVENTS)
            .raw_response(CSV),
        Route::get("/v1/topics/{topic}/records/{partition}/{offset}", download)
            .named("downloadValue", "Download the value of one record; 204 if it has no value")
            .query::<ValueQuery>()
            .raw_response(BYTES)
            .empty_response(StatusCode::NO_CONTENT),
        Route::post("/v1/topics/{topic}/find", find)
            .named("findRecords", "Find records by key, header, field or text")
            .query::<FindQuery>()
            .lines::<Line<'_>>()
            .raw_response(CSV)
            .changes_nothing(),
    ]
}
