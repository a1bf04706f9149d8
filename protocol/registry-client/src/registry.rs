//! Calls the REST API of a registry: the cluster's own through a client, or another registry over
//! HTTP.
//!
//! Each context has its own ids, so an id alone may be ambiguous. A context is passed as the prefix
//! of its subjects, `:.NAME:`, which is empty for the default context.

use std::collections::{BTreeSet, HashSet};
use std::fmt;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thalweg_schema_formats::{
    IMPORTS_MAX, Import, SOURCE_BYTES_MAX, SchemaId, SchemaKey, SchemaWithReferences, cause,
};
use tokio::time::timeout;

use crate::document::{Document, RecordPart, Version, VersionName, escaped, split_context};
use crate::error::RegistryError;
use crate::remote::{OptionsError, RegistryOptions, Remote};

pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The longest wait of work that may turn out not to need the registry.
const PROBE_MAX: Duration = Duration::from_secs(2);

/// A client that reaches the cluster's registry. `thalweg-client` implements this trait for its
/// `Admin`.
pub trait ClusterClient: Send + Sync + 'static {
    /// Returns the HTTP status and the body of the response.
    fn exchange<'a>(
        &'a self,
        method: &'a str,
        path: &'a str,
        body: Bytes,
    ) -> BoxFuture<'a, Result<(u16, Bytes), RegistryError>>;
}

pub struct Registry(Backend);

enum Backend {
    Cluster(Box<dyn ClusterClient>),
    Remote(Remote),
}

#[derive(Deserialize)]
struct ErrorBody {
    error_code: u32,
    message: String,
}

#[derive(Deserialize)]
struct IdInContext {
    context: String,
    id: u32,
}

#[derive(Deserialize)]
struct DocumentOfSubject {
    subject: String,
    #[serde(flatten)]
    document: Document,
}

impl Registry {
    /// The cluster's registry, with the rights of this client.
    pub fn of_cluster(client: impl ClusterClient) -> Self {
        Self(Backend::Cluster(Box::new(client)))
    }

    /// Reads the files of the options, and blocks meanwhile. Does not contact the registry.
    pub fn remote(options: &RegistryOptions) -> Result<Self, OptionsError> {
        Ok(Self(Backend::Remote(Remote::new(options)?)))
    }

    pub(crate) const fn is_of_cluster(&self) -> bool {
        matches!(self.0, Backend::Cluster(_))
    }

    /// `path` begins with a slash, and its names are [escaped](crate::escaped).
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, RegistryError> {
        self.call("GET", path, Bytes::new()).await
    }

    /// Like [`Self::get`], with `None` for the status 404.
    pub async fn find<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, RegistryError> {
        RegistryError::optional(self.get(path).await)
    }

    /// A version of exactly this subject, and not of its namesake in another context.
    pub async fn version(
        &self,
        name: &VersionName,
        with_deleted: bool,
    ) -> Result<Option<Version>, RegistryError> {
        let found =
            self.find::<Version>(&format!("{}?deleted={with_deleted}", name.path())).await?;
        Ok(found.filter(|version| !version.is_substitute_for(&name.subject)))
    }

    /// Only for the cluster's registry, as [`Self::delete`] is.
    pub async fn send<T: DeserializeOwned>(
        &self,
        method: &str,
        path: &str,
        body: &(impl Serialize + Sync),
    ) -> Result<T, RegistryError> {
        let body = serde_json::to_vec(body).expect("all keys are texts");
        self.call(method, path, body.into()).await
    }

    pub async fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T, RegistryError> {
        self.call("DELETE", path, Bytes::new()).await
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: &str,
        path: &str,
        body: Bytes,
    ) -> Result<T, RegistryError> {
        let body = self.exchange(method, path, body).await?;
        let url = match &self.0 {
            Backend::Cluster(_) => "",
            Backend::Remote(remote) => remote.url.as_str(),
        };
        serde_json::from_slice(&body).map_err(|error| {
            let problem = "did not return a schema registry's JSON";
            RegistryError::Unexpected(format!("{url}{path} {problem}: {}", cause(error)))
        })
    }

    /// Returns the body of the response. Boxed, so that the futures of all callers stay small, and
    /// only this package compiles the call.
    fn exchange<'a>(
        &'a self,
        method: &'a str,
        path: &'a str,
        body: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, RegistryError>> {
        match &self.0 {
            Backend::Cluster(client) => Box::pin(call(&**client, method, path, body)),
            Backend::Remote(remote) => {
                assert_eq!(method, "GET", "another registry is only read");
                Box::pin(remote.get(path))
            }
        }
    }

    /// False if this is the cluster's registry, and it is known to have no schema that the client
    /// may read.
    pub async fn may_have_schemas(&self) -> bool {
        if !self.is_of_cluster() {
            return true;
        }
        let probe = self.may_list("/subjects?deleted=true&limit=1&subjectPrefix=:*:", |_| true);
        timeout(PROBE_MAX, probe).await.unwrap_or(true)
    }

    /// False if no context has the subject `TOPIC-key`. True also if the lookup fails.
    pub async fn may_have_key_subject(&self, topic: &str) -> bool {
        let subject = RecordPart::Key.subject(topic);
        let path = format!("/subjects?subjectPrefix=:*:{}", escaped(&subject));
        self.may_list(&path, |name| split_context(name).1 == subject).await
    }

    /// False only if the list has no wanted subject, or the cluster has no registry.
    async fn may_list(&self, path: &str, is_wanted: impl Fn(&str) -> bool + Send) -> bool {
        match self.get::<Vec<String>>(path).await {
            Ok(subjects) => subjects.iter().any(|name| is_wanted(name)),
            Err(error) => !error.shows_no_registry(),
        }
    }

    /// The schema that a key or value of a topic names, and the context of its references, as the
    /// prefix of its subjects.
    pub(crate) async fn document(
        &self,
        schema: SchemaKey,
        owner: Option<(&str, RecordPart)>,
    ) -> Result<(String, Document), RegistryError> {
        // Other registries need not have the routes that tell a context.
        if !self.is_of_cluster() {
            return Ok((String::new(), self.get(&path_of(schema)).await?));
        }
        if let Some((topic, part)) = owner {
            let path = format!("{}?subject={}", path_of(schema), escaped(&part.subject(topic)));
            match self.get(&path).await {
                Ok(DocumentOfSubject { subject, document }) => {
                    return Ok((split_context(&subject).0.to_owned(), document));
                }
                Err(error) if !matches!(error.status(), Some(403 | 404)) => return Err(error),
                Err(_) => {}
            }
        }
        let (context, _) = self.locate(schema, owner.map(|(topic, _)| topic)).await?;
        let document =
            self.get(&format!("{}?subject={}", path_of(schema), escaped(&context))).await?;
        Ok((context, document))
    }

    /// The context of a schema that a record of `topic` names, as the prefix of its subjects, and
    /// its id there.
    pub async fn locate(
        &self,
        schema: SchemaKey,
        topic: Option<&str>,
    ) -> Result<(String, u32), RegistryError> {
        match (schema, topic) {
            (SchemaKey::Id(id), None) => Ok((String::new(), id.get())),
            (SchemaKey::Id(id), Some(topic)) => Ok((self.context_of(id, topic).await?, id.get())),
            (SchemaKey::Guid(_), _) => {
                let ids: Vec<IdInContext> = self.get(&format!("{}/ids", path_of(schema))).await?;
                let first = ids.first().map(|found| (format!(":{}:", found.context), found.id));
                first.ok_or_else(|| RegistryError::Unexpected(format!("schema {schema} has no id")))
            }
        }
    }

    /// The first context in which a subject of the topic has the id. The default context comes
    /// first, and is the last resort.
    async fn context_of(&self, id: SchemaId, topic: &str) -> Result<String, RegistryError> {
        let is_of_topic = |subject: &&String| {
            matches!(split_context(subject).1.strip_prefix(topic), Some("-key" | "-value"))
        };
        let path = format!("/subjects?deleted=true&subjectPrefix=:*:{}-", escaped(topic));
        let subjects: Vec<String> = self.get(&path).await?;
        let contexts: BTreeSet<_> =
            subjects.iter().filter(is_of_topic).map(|it| split_context(it).0).collect();
        if contexts.iter().all(|it| it.is_empty()) {
            return Ok(String::new());
        }
        for context in contexts {
            let path =
                format!("/schemas/ids/{id}/subjects?deleted=true&subject={}", escaped(context));
            let holders: Vec<String> = match self.get(&path).await {
                Err(error) if matches!(error.status(), Some(403 | 404)) => continue,
                holders => holders?,
            };
            if holders.iter().any(|it| is_of_topic(&it)) {
                return Ok(context.to_owned());
            }
        }
        Ok(String::new())
    }

    /// Whether a key of `topic` may have this schema: its subject belongs to that topic, to no
    /// topic, or to the topic of the value's schema, as in a copied record.
    pub(crate) async fn is_key_schema(
        &self,
        key: SchemaId,
        topic: &str,
        value: Option<SchemaId>,
    ) -> Result<bool, RegistryError> {
        if !self.context_of(key, topic).await?.is_empty() {
            return Ok(true);
        }
        let value_subjects = match value {
            Some(value) => self.subjects_of(value).await?,
            None => Vec::new(),
        };
        let fits = |subject: &String| match subject.strip_suffix("-key") {
            Some(owner) => {
                owner == topic || value_subjects.contains(&RecordPart::Value.subject(owner))
            }
            None => !subject.ends_with("-value"),
        };
        Ok(self.subjects_of(key).await?.iter().any(fits))
    }

    async fn subjects_of(&self, id: SchemaId) -> Result<Vec<String>, RegistryError> {
        let path = format!("/schemas/ids/{id}/subjects?deleted=true");
        Ok(self.find(&path).await?.unwrap_or_default())
    }

    /// Fetches the references of a schema, depth first. Only the context of its `subject` matters.
    ///
    /// As in Confluent's clients, the first reference with a name decides its version, and versions
    /// that were soft-deleted still count.
    pub async fn source(
        &self,
        subject: &str,
        root: Document,
    ) -> Result<SchemaWithReferences, RegistryError> {
        let format = root.format();
        let mut bytes = root.schema.len();
        if bytes > SOURCE_BYTES_MAX {
            return Err(RegistryError::Unusable(format!(
                "it has more than {SOURCE_BYTES_MAX} bytes"
            )));
        }
        let mut source = SchemaWithReferences { format, text: root.schema, imports: Vec::new() };
        let mut seen = HashSet::new();
        let mut path =
            vec![(None, subject.to_owned(), root.references.unwrap_or_default().into_iter())];
        while let Some((import, referrer, mut references)) = path.pop() {
            let Some(reference) = references.next() else {
                source.imports.extend(import);
                continue;
            };
            let target = reference.target().seen_from(&referrer);
            path.push((import, referrer, references));
            if !seen.insert(reference.name.clone()) {
                continue;
            }
            let location = format!("{}?deleted=true", target.path());
            let document: Document = self.get(&location).await?;
            bytes += document.schema.len();
            if seen.len() > IMPORTS_MAX || bytes > SOURCE_BYTES_MAX {
                return Err(RegistryError::Unusable(format!(
                    "it refers to more than {IMPORTS_MAX} schemas or {SOURCE_BYTES_MAX} bytes"
                )));
            }
            let import = Import { name: reference.name, text: document.schema };
            path.push((
                Some(import),
                target.subject,
                document.references.unwrap_or_default().into_iter(),
            ));
        }
        Ok(source)
    }
}

impl fmt::Display for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match &self.0 {
            Backend::Cluster(_) => "the cluster's registry",
            Backend::Remote(remote) => &remote.url,
        })
    }
}

fn path_of(schema: SchemaKey) -> String {
    match schema {
        SchemaKey::Id(id) => format!("/schemas/ids/{id}"),
        SchemaKey::Guid(guid) => format!("/schemas/guids/{guid}"),
    }
}

async fn call(
    client: &dyn ClusterClient,
    method: &str,
    path: &str,
    body: Bytes,
) -> Result<Bytes, RegistryError> {
    let (status, body) = client.exchange(method, path, body).await?;
    if matches!(status, 200..300) {
        return Ok(body);
    }
    Err(match serde_json::from_slice(&body) {
        Ok(ErrorBody { error_code, message }) => {
            RegistryError::Refused { status, code: Some(error_code), message }
        }
        Err(_) => RegistryError::Unexpected(format!("{path}: status {status}")),
    })
}
