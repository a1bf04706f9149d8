//! A REST catalog with one table, which checks requirements and logins, and can lose responses.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::{Json, Router};
use iceberg::TableCreation;
use iceberg::spec::{TableMetadata, TableMetadataBuilder};
use iceberg_catalog_rest::{CommitTableRequest, CreateTableRequest};
use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_safeguards::MutexExt;
use tokio::net::TcpListener;

pub(super) const SECRET: &str = "very-secret";

const TABLES: &str = "/v1/main%7Cwarehouse/namespaces/lake%1Ftopics/tables";

pub(super) struct MockCatalog {
    pub(super) url: String,
    pub(super) folder: TempDir,
    pub(super) state: Arc<Mutex<MockState>>,
}

/// The fate of the next commit, whose response is an error.
#[derive(Clone, Copy)]
pub(super) enum CommitFault {
    Unconfirmed,
    /// It takes effect at [`MockState::apply_late`].
    Late,
    Forbidden,
}

#[derive(Default)]
pub(super) struct MockState {
    warehouse: PathBuf,
    has_namespace: bool,
    pub(super) table: Option<TableMetadata>,
    versions: u32,
    pub(super) fault: Option<CommitFault>,
    late: Option<CommitTableRequest>,
    /// `Some` if requests need this token.
    pub(super) token: Option<String>,
    /// Whether the catalog's files are where the exporter cannot see them.
    pub(super) is_elsewhere: bool,
}

impl MockCatalog {
    pub(super) async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let state = MockState { warehouse: folder.path().to_owned(), ..MockState::default() };
        let state = Arc::new(Mutex::new(state));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let router = Router::new().fallback(respond).with_state(Arc::clone(&state));
        tokio::spawn(axum::serve(listener, router).into_future());
        Self { url, folder, state }
    }
}

async fn respond(
    State(state): State<Arc<Mutex<MockState>>>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
    body: String,
) -> (StatusCode, Json<Value>) {
    let login = headers.get("authorization").map_or("", |value| value.to_str().unwrap());
    match state.locked().respond(method.as_str(), uri.path(), login, &body) {
        Ok(value) => (StatusCode::OK, Json(value)),
        // The message repeats the secrets of the request, as a careless server's might.
        Err(status) => {
            (status, Json(json!({"error": {"message": format!("no: {login} {body:.99}")}})))
        }
    }
}

impl MockState {
    fn respond(
        &mut self,
        method: &str,
        path: &str,
        login: &str,
        body: &str,
    ) -> Result<Value, StatusCode> {
        if path == "/v1/oauth/tokens" && body.contains(&format!("client_secret={SECRET}&")) {
            return Ok(json!({"access_token": self.token, "token_type": "bearer"}));
        }
        if self.token.as_ref().is_some_and(|token| login != format!("Bearer {token}")) {
            return Err(StatusCode::UNAUTHORIZED);
        }
        match (method, path.strip_prefix(TABLES).unwrap_or(path)) {
            ("GET", "/v1/config") => Ok(json!({"defaults": {"prefix": "main%7Cwarehouse"}})),
            ("POST", "/v1/main%7Cwarehouse/namespaces") => {
                self.has_namespace = true;
                Ok(json!({}))
            }
            ("GET", "") if self.table.is_some() => {
                Ok(json!({"identifiers": [{"namespace": ["lake", "topics"], "name": "orders"}]}))
            }
            ("POST", "") if self.has_namespace => self.create(serde_json::from_str(body).unwrap()),
            ("GET", "/orders") => self.loaded(),
            ("POST", "/orders") => {
                let request = serde_json::from_str(body).unwrap();
                match self.fault.take() {
                    None => return self.commit(request),
                    Some(CommitFault::Forbidden) => return Err(StatusCode::FORBIDDEN),
                    Some(CommitFault::Late) => self.late = Some(request),
                    Some(CommitFault::Unconfirmed) => drop(self.commit(request)?),
                }
                Err(StatusCode::GATEWAY_TIMEOUT)
            }
            _ => Err(StatusCode::NOT_FOUND),
        }
    }

    fn create(&mut self, mut request: CreateTableRequest) -> Result<Value, StatusCode> {
        assert_eq!(request.properties.remove("format-version").unwrap(), "2");
        let creation = TableCreation::builder()
            .name(request.name)
            .location(format!("file:{}/orders", self.warehouse.display()))
            .schema(request.schema)
            .properties(request.properties)
            .build();
        self.store(TableMetadataBuilder::from_table_creation(creation).unwrap())
    }

    fn commit(&mut self, request: CommitTableRequest) -> Result<Value, StatusCode> {
        if request.requirements.iter().any(|it| it.check(self.table.as_ref()).is_err()) {
            return Err(StatusCode::CONFLICT);
        }
        let builder = self.table.clone().unwrap().into_builder(None);
        let updates = request.updates.into_iter();
        self.store(updates.fold(builder, |builder, update| update.apply(builder).unwrap()))
    }

    /// Returns whether the late commit was accepted.
    pub(super) fn apply_late(&mut self) -> bool {
        let request = self.late.take().expect("no commit is late");
        self.commit(request).is_ok()
    }

    /// Changes the table as its owner.
    pub(super) fn change(
        &mut self,
        change: impl FnOnce(TableMetadataBuilder, &TableMetadata) -> TableMetadataBuilder,
    ) {
        let table = self.table.clone().unwrap();
        self.store(change(table.clone().into_builder(None), &table)).unwrap();
    }

    fn store(&mut self, builder: TableMetadataBuilder) -> Result<Value, StatusCode> {
        self.table = Some(builder.build().unwrap().metadata);
        self.versions += 1;
        std::fs::create_dir_all(self.warehouse.join("orders/metadata")).unwrap();
        if !self.is_elsewhere {
            std::fs::write(self.metadata_path(), serde_json::to_vec(&self.table).unwrap()).unwrap();
        }
        self.loaded()
    }

    fn metadata_path(&self) -> String {
        format!("{}/orders/metadata/v{}.metadata.json", self.warehouse.display(), self.versions)
    }

    fn loaded(&self) -> Result<Value, StatusCode> {
        let table = self.table.as_ref().ok_or(StatusCode::NOT_FOUND)?;
        Ok(
            json!({"metadata-location": format!("file:{}", self.metadata_path()), "metadata": table}),
        )
    }
}
