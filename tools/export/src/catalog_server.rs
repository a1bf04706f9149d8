//! Serves the tables of a folder or a bucket as a read-only Iceberg REST catalog.
//!
//! Each request reads the store, so a standby answers as well as the exporter that commits. The
//! catalog hands out no credentials: its clients need their own access to the store.

use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use axum::http::header::{AUTHORIZATION, HOST};
use axum::http::uri::Authority;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use clap::Args;
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use serde::Deserialize;
use serde_json::{Value, json};
use subtle::ConstantTimeEq;
use thalweg_client::TopicName;
use thalweg_command::context::read_token;
use thalweg_operations::failure::Failure;
use thalweg_operations::values::printable;
use thalweg_tls::{ClientCertificates, Identity, ServerConfig, Stream, server_config};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::table::{Table, TableError, Tables};

const NAMESPACE: &str = "topics";

/// Further connections wait, so that clients cannot take the descriptors that the export needs.
const CONNECTIONS_MAX: usize = 128;

/// A connection serves one request, and is closed after this time in any case.
const CONNECTION_TIME_MAX: Duration = Duration::from_mins(1);

/// The pause after a failed accept, for example without free descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// The options of the served catalog.
#[derive(Clone, Debug, Default, Args)]
#[expect(clippy::struct_field_names, reason = "the fields name the options")]
pub(crate) struct CatalogServerArgs {
    /// Serve the tables as a read-only Iceberg REST catalog, with the namespace topics. An address
    /// beyond loopback needs --serve-cert-file and --serve-token-file
    #[arg(long, value_name = "HOST:PORT", requires = "follow", conflicts_with = "catalog")]
    serve_catalog: Option<String>,

    /// The certificate with which that catalog serves TLS
    #[arg(long, value_name = "FILE", requires = "serve_catalog")]
    serve_cert_file: Option<PathBuf>,

    /// The certificate's key (default: in the file of the certificate)
    #[arg(long, value_name = "FILE", requires = "serve_cert_file")]
    serve_key_file: Option<PathBuf>,

    /// A file with the bearer token that clients of that catalog must send
    #[arg(long, value_name = "FILE", requires = "serve_catalog")]
    serve_token_file: Option<PathBuf>,
}

impl CatalogServerArgs {
    /// `None` if no catalog is wanted.
    pub(crate) async fn bind(&self) -> Result<Option<CatalogServer>, Failure> {
        let Some(wanted) = &self.serve_catalog else { return Ok(None) };
        let failed = |cause: &dyn Display| {
            format!("cannot serve the catalog on {}: {cause}", printable(wanted))
        };
        let addresses =
            lookup_host(wanted).await.map_err(|error| Failure::usage(failed(&error)))?;
        let addresses: Vec<_> = addresses.collect();
        let is_loopback = addresses.iter().all(|address| address.ip().is_loopback());
        let tls = self.tls()?;
        let token = self.serve_token_file.as_deref().map(read_token).transpose()?;
        if token.as_deref() == Some("") {
            return Err(Failure::usage(failed(&"its token is empty")));
        }
        if !is_loopback && (tls.is_none() || token.is_none()) {
            return Err(Failure::usage(failed(&"other machines could read the tables' metadata"))
                .with_hint("add `--serve-cert-file` and `--serve-token-file`, or use 127.0.0.1"));
        }
        let listener = TcpListener::bind(&addresses[..]).await;
        let listener = listener.map_err(|error| Failure::failed(failed(&error)))?;
        let address = listener.local_addr().map_err(|error| Failure::failed(failed(&error)))?;
        let loopback_host = is_loopback.then(|| host_of(wanted).unwrap_or_default());
        let gate = Gate { loopback_host, token };
        Ok(Some(CatalogServer { listener, address, tls, gate }))
    }

    fn tls(&self) -> Result<Option<Arc<ServerConfig>>, Failure> {
        let Some(certificate) = &self.serve_cert_file else { return Ok(None) };
        let identity = Identity::read(certificate, self.serve_key_file.as_deref(), None)?;
        Ok(Some(server_config(&identity, ClientCertificates::Ignored)?))
    }
}

pub(crate) struct CatalogServer {
    listener: TcpListener,
    address: SocketAddr,
    tls: Option<Arc<ServerConfig>>,
    gate: Gate,
}

impl CatalogServer {
    pub(crate) fn url(&self) -> String {
        format!("{}://{}", if self.tls.is_some() { "https" } else { "http" }, self.address)
    }

    /// Never ends. Dropping the future closes all connections.
    pub(crate) async fn serve(self, tables: Tables) {
        let router = router(tables).layer(from_fn_with_state(Arc::new(self.gate), admit));
        let mut connections = JoinSet::new();
        loop {
            // The set also counts the connections that have ended; these are returned at once.
            if connections.len() >= CONNECTIONS_MAX {
                connections.join_next().await;
            }
            let Ok((socket, _)) = self.listener.accept().await else {
                sleep(ACCEPT_RETRY).await;
                continue;
            };
            let connection = serve_connection(socket, self.tls.clone(), router.clone());
            connections.spawn(timeout(CONNECTION_TIME_MAX, connection));
        }
    }
}

/// A failed connection concerns only its client.
async fn serve_connection(socket: TcpStream, tls: Option<Arc<ServerConfig>>, router: Router) {
    let stream = match tls {
        Some(tls) => Stream::accept(socket, tls).await,
        None => Ok(Stream::plain(socket)),
    };
    let Ok(stream) = stream else { return };
    let service = TowerToHyperService::new(router);
    let mut http = http1::Builder::new();
    drop(http.keep_alive(false).serve_connection(TokioIo::new(stream), service).await);
}

/// The conditions that every request must meet.
struct Gate {
    /// On loopback, the host of `--serve-catalog`. A web page could otherwise read the catalog, by
    /// letting its own name resolve to 127.0.0.1.
    loopback_host: Option<String>,
    token: Option<String>,
}

async fn admit(
    State(gate): State<Arc<Gate>>,
    request: Request,
    next: Next,
) -> Result<Response, RestError> {
    let headers = request.headers();
    if let Some(own) = &gate.loopback_host {
        let host = headers.get(HOST).and_then(|host| host_of(host.to_str().ok()?));
        let is_loopback = |host: &str| host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        if !host.is_some_and(|host| host == *own || host == "localhost" || is_loopback(&host)) {
            let message = "the request is for another host; use localhost or 127.0.0.1";
            return Err(RestError::new(StatusCode::FORBIDDEN, "ForbiddenException", message));
        }
    }
    if let Some(token) = &gate.token {
        let sent = headers.get(AUTHORIZATION).and_then(|it| it.to_str().ok()?.split_once(' '));
        let is_valid = sent.is_some_and(|(scheme, sent)| {
            scheme.eq_ignore_ascii_case("bearer") && sent.as_bytes().ct_eq(token.as_bytes()).into()
        });
        if !is_valid {
            let message = "send the token of --serve-token-file as a bearer token";
            let status = StatusCode::UNAUTHORIZED;
            return Err(RestError::new(status, "NotAuthorizedException", message));
        }
    }
    Ok(next.run(request).await)
}

/// The host of `HOST:PORT`, in lower case and without brackets.
fn host_of(authority: &str) -> Option<String> {
    let authority: Authority = authority.parse().ok()?;
    Some(authority.host().trim_matches(['[', ']']).to_ascii_lowercase())
}

fn router(tables: Tables) -> Router {
    Router::new()
        .route("/v1/config", get(config))
        .route("/v1/namespaces", get(list_namespaces))
        .route("/v1/namespaces/{namespace}", get(load_namespace))
        .route("/v1/namespaces/{namespace}/tables", get(list_tables))
        .route("/v1/namespaces/{namespace}/tables/{table}", get(load_table))
        .method_not_allowed_fallback(async || unsupported(StatusCode::METHOD_NOT_ALLOWED))
        .fallback(async || unsupported(StatusCode::NOT_FOUND))
        .with_state(tables)
}

/// Clients use only the listed endpoints, so they send neither commits nor their metrics.
async fn config() -> Json<Value> {
    let endpoints = [
        "GET /v1/{prefix}/namespaces",
        "GET /v1/{prefix}/namespaces/{namespace}",
        "GET /v1/{prefix}/namespaces/{namespace}/tables",
        "GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",
    ];
    Json(json!({ "defaults": {}, "overrides": {}, "endpoints": endpoints }))
}

#[derive(Deserialize)]
struct NamespaceQuery {
    #[serde(default)]
    parent: String,
}

async fn list_namespaces(Query(query): Query<NamespaceQuery>) -> Result<Json<Value>, RestError> {
    if query.parent.is_empty() {
        return Ok(Json(json!({ "namespaces": [[NAMESPACE]] })));
    }
    check_namespace(&query.parent)?;
    Ok(Json(json!({ "namespaces": [] })))
}

async fn load_namespace(Path(namespace): Path<String>) -> Result<Json<Value>, RestError> {
    check_namespace(&namespace)?;
    Ok(Json(json!({ "namespace": [NAMESPACE], "properties": {} })))
}

async fn list_tables(
    State(tables): State<Tables>,
    Path(namespace): Path<String>,
) -> Result<Json<Value>, RestError> {
    check_namespace(&namespace)?;
    let mut identifiers = Vec::new();
    for name in tables.names().await? {
        if open(&tables, &name).await?.is_some() {
            identifiers.push(json!({ "namespace": [NAMESPACE], "name": name }));
        }
    }
    Ok(Json(json!({ "identifiers": identifiers })))
}

async fn load_table(
    State(tables): State<Tables>,
    Path((namespace, name)): Path<(String, String)>,
) -> Result<Json<Value>, RestError> {
    check_namespace(&namespace)?;
    let table = open(&tables, &name).await?.ok_or_else(|| {
        let message = format!("there is no table {}", printable(&name));
        RestError::new(StatusCode::NOT_FOUND, "NoSuchTableException", message)
    })?;
    let location = table.metadata_location();
    Ok(Json(json!({ "metadata-location": location, "metadata": table.metadata(), "config": {} })))
}

/// `None` for anything but the table of a topic. Other names could leave the tables' folder.
async fn open(tables: &Tables, name: &str) -> Result<Option<Table>, TableError> {
    if TopicName::new(name).is_err() {
        return Ok(None);
    }
    match tables.open(name).await {
        Err(TableError::Refused { .. }) => Ok(None),
        opened => opened,
    }
}

fn check_namespace(namespace: &str) -> Result<(), RestError> {
    if namespace == NAMESPACE {
        return Ok(());
    }
    let message = format!("the only namespace is {NAMESPACE}");
    Err(RestError::new(StatusCode::NOT_FOUND, "NoSuchNamespaceException", message))
}

fn unsupported(status: StatusCode) -> RestError {
    let message = "this catalog only lists and loads tables; see /v1/config";
    RestError::new(status, "UnsupportedOperationException", message)
}

/// An error in the form of the REST specification.
struct RestError {
    status: StatusCode,
    kind: &'static str,
    message: String,
}

impl RestError {
    fn new(status: StatusCode, kind: &'static str, message: impl Into<String>) -> Self {
        Self { status, kind, message: message.into() }
    }
}

impl From<TableError> for RestError {
    fn from(error: TableError) -> Self {
        let message = error.to_string();
        if error.is_transient() {
            Self::new(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailableException", message)
        } else {
            Self::new(StatusCode::INTERNAL_SERVER_ERROR, "ServiceFailureException", message)
        }
    }
}

impl IntoResponse for RestError {
    fn into_response(self) -> Response {
        let Self { status, kind, message } = self;
        let error = json!({ "message": message, "type": kind, "code": status.as_u16() });
        (status, Json(json!({ "error": error }))).into_response()
    }
}

#[cfg(test)]
mod tests;
