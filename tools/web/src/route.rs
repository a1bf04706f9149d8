//! One row of the table from which both the router and the OpenAPI document are made.

use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use futures_util::future::BoxFuture;
use schemars::{JsonSchema, Schema, SchemaGenerator};

use crate::changes::RouteEffect;
use crate::web::Web;

/// The paths of the API begin with this text. All other paths belong to the console.
pub(crate) const API_PREFIX: &str = "/v1";

const JSON: &str = "application/json";

pub(crate) type SchemaOf = fn(&mut SchemaGenerator) -> Schema;

/// The future that axum makes of a function and its extractors.
type Responding = BoxFuture<'static, Response>;

pub(crate) struct Route {
    pub(crate) method: Method,
    /// With parameters in braces: `/v1/topics/{topic}`.
    pub(crate) path: &'static str,
    pub(crate) handler: MethodRouter<Web>,
    pub(crate) effect: RouteEffect,
    /// Whether the route is the action of a form that must act only once.
    pub(crate) is_form: bool,
    pub(crate) operation_id: &'static str,
    pub(crate) summary: &'static str,
    pub(crate) query: Option<SchemaOf>,
    pub(crate) bodies: Vec<BodyForm>,
    pub(crate) needs_body: bool,
    pub(crate) responses: Vec<(StatusCode, Option<BodyForm>)>,
}

/// One form of a body.
pub(crate) struct BodyForm {
    pub(crate) media_type: &'static str,
    /// `None` for any bytes.
    pub(crate) schema: Option<SchemaOf>,
}

impl BodyForm {
    fn of<T: JsonSchema>(media_type: &'static str) -> Self {
        Self { media_type, schema: Some(SchemaGenerator::subschema_for::<T>) }
    }
}

impl Route {
    /// A GET must neither change nor search anything: a foreign page can cause it, though not read
    /// its response.
    pub(crate) fn get<T: 'static>(
        path: &'static str,
        handler: impl Handler<T, Web, Future = Responding>,
    ) -> Self {
        Self::new(Method::GET, path, routing::get(ErasedHandler::new(handler))).changes_nothing()
    }

    pub(crate) fn post<T: 'static>(
        path: &'static str,
        handler: impl Handler<T, Web, Future = Responding>,
    ) -> Self {
        Self::new(Method::POST, path, routing::post(ErasedHandler::new(handler)))
    }

    pub(crate) fn put<T: 'static>(
        path: &'static str,
        handler: impl Handler<T, Web, Future = Responding>,
    ) -> Self {
        Self::new(Method::PUT, path, routing::put(ErasedHandler::new(handler)))
    }

    pub(crate) fn patch<T: 'static>(
        path: &'static str,
        handler: impl Handler<T, Web, Future = Responding>,
    ) -> Self {
        Self::new(Method::PATCH, path, routing::patch(ErasedHandler::new(handler)))
    }

    pub(crate) fn delete<T: 'static>(
        path: &'static str,
        handler: impl Handler<T, Web, Future = Responding>,
    ) -> Self {
        Self::new(Method::DELETE, path, routing::delete(ErasedHandler::new(handler)))
    }

    fn new(method: Method, path: &'static str, handler: MethodRouter<Web>) -> Self {
        Self {
            method,
            path,
            handler,
            effect: RouteEffect::Changes,
            is_form: false,
            operation_id: "",
            summary: "",
            query: None,
            bodies: Vec::new(),
            needs_body: true,
            responses: Vec::new(),
        }
    }

    pub(crate) fn named(self, operation_id: &'static str, summary: &'static str) -> Self {
        Self { operation_id, summary, ..self }
    }

    pub(crate) fn query<T: JsonSchema>(self) -> Self {
        Self { query: Some(T::json_schema), ..self }
    }

    pub(crate) fn body<T: JsonSchema>(mut self) -> Self {
        self.bodies.push(BodyForm::of::<T>(JSON));
        self
    }

    pub(crate) fn optional_body<T: JsonSchema>(self) -> Self {
        Self { needs_body: false, ..self.body::<T>() }
    }

    pub(crate) fn raw_body(mut self, media_type: &'static str) -> Self {
        self.bodies.push(BodyForm { media_type, schema: None });
        self
    }

    pub(crate) fn response<T: JsonSchema>(self, status: StatusCode) -> Self {
        self.responding(status, Some(BodyForm::of::<T>(JSON)))
    }

    /// A response in which each line is a `T`.
    pub(crate) fn lines<T: JsonSchema>(self) -> Self {
        self.responding(StatusCode::OK, Some(BodyForm::of::<T>("application/x-ndjson")))
    }

    pub(crate) fn raw_response(self, media_type: &'static str) -> Self {
        self.responding(StatusCode::OK, Some(BodyForm { media_type, schema: None }))
    }

    pub(crate) fn empty_response(self, status: StatusCode) -> Self {
        self.responding(status, None)
    }

    fn responding(mut self, status: StatusCode, content: Option<BodyForm>) -> Self {
        self.responses.push((status, content));
        self
    }

    pub(crate) fn changes_nothing(self) -> Self {
        Self { effect: RouteEffect::None, ..self }
    }

    /// For a route that only previews unless this parameter of the query is true.
    pub(crate) fn changes_if(self, parameter: &'static str) -> Self {
        Self { effect: RouteEffect::ChangesIf(parameter), ..self }
    }

    pub(crate) fn publishes(self) -> Self {
        Self { effect: RouteEffect::Publishes, ..self }
    }
}

/// Hides the type of a handler, so that axum's services are compiled once, not for each route.
#[derive(Clone)]
struct ErasedHandler(Arc<dyn Fn(Request, Web) -> Responding + Send + Sync>);

impl ErasedHandler {
    fn new<T: 'static>(handler: impl Handler<T, Web, Future = Responding>) -> Self {
        Self(Arc::new(move |request: Request, web: Web| {
            Handler::<T, Web>::call(handler.clone(), request, web)
        }))
    }
}

impl Handler<(), Web> for ErasedHandler {
    type Future = Responding;

    fn call(self, request: Request, web: Web) -> Responding {
        (self.0)(request, web)
    }
}
