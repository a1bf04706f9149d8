//! The file of contexts, and the order in which options, variables and contexts determine the
//! connection.
//!
//! ```toml
//! current = "staging"
//!
//! [contexts.staging]
//! broker = "10.0.0.1:9092,10.0.0.2:9092"
//! ca_file = "/etc/thalweg/ca.pem"
//! user = "admin"
//! password_file = "/etc/thalweg/admin.password"
//! ```

use std::collections::BTreeMap;
use std::env;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;
use thalweg_operations::failure::Failure;
use thalweg_operations::text;

use super::credentials::CredentialOptions;

/// The address if no option, variable or context specifies one.
const DEFAULT_BROKER: &str = "127.0.0.1:9092";

const FILE: &str = "contexts.toml";

/// All contexts, by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Contexts {
    /// The default context.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current: Option<String>,
    #[serde(default)]
    pub contexts: BTreeMap<String, Context>,
}

/// A stored connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Context {
    pub broker: String,
    #[serde(flatten)]
    pub credentials: CredentialOptions,
}

impl Contexts {
    /// Reads the user's file; without a file there are no contexts.
    pub fn load() -> Result<Self, Failure> {
        load(FILE)
    }

    pub fn save(&self) -> Result<(), Failure> {
        save(FILE, self)
    }

    /// Adds or replaces a context. Returns the former one.
    pub fn insert(&mut self, name: &str, mut context: Context) -> Result<Option<Context>, Failure> {
        let absolute = context.credentials.make_absolute();
        absolute
            .map_err(|error| Failure::failed(format!("cannot store context {name}: {error}")))?;
        Ok(self.contexts.insert(name.to_owned(), context))
    }

    pub fn get(&self, name: &str) -> Result<&Context, Failure> {
        self.contexts.get(name).ok_or_else(|| {
            let names: Vec<&str> = self.contexts.keys().map(String::as_str).collect();
            let known = match names.as_slice() {
                [] => "`thalweg context add NAME --broker HOST:PORT` creates one".to_owned(),
                names => format!("there are {}", names.join(", ")),
            };
            Failure::failed(format!("there is no context {name}")).with_hint(known)
        })
    }
}

/// Reads one of the user's files; a missing file counts as empty.
pub(super) fn load<T: DeserializeOwned + Default>(name: &str) -> Result<T, Failure> {
    let Some(path) = path(name).filter(|path| path.exists()) else { return Ok(T::default()) };
    let text = text::read_file(&path)?;
    toml::from_str(&text).map_err(|error| Failure::failed(format!("{}: {error}", path.display())))
}

/// Replaces one of the user's files atomically.
pub(super) fn save(name: &str, content: &impl Serialize) -> Result<(), Failure> {
    let path = path(name).ok_or_else(|| {
        Failure::failed("there is no folder for the file of contexts: set HOME or XDG_CONFIG_HOME")
    })?;
    let text = toml::to_string(content).map_err(|error| Failure::failed(error.to_string()))?;
    replace(&path, &text)
        .map_err(|error| Failure::failed(format!("cannot write {}: {error}", path.display())))
}

fn replace(path: &Path, text: &str) -> io::Result<()> {
    let folder = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)?;
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.persist(path).map(drop).map_err(|error| error.error)
}

/// `thalweg/NAME` in the user's configuration folder.
fn path(name: &str) -> Option<PathBuf> {
    let folder = |name: &str| env::var_os(name).filter(|it| !it.is_empty()).map(PathBuf::from);
    let config = folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")))?;
    Some(config.join("thalweg").join(name))
}

/// The names of all contexts for completion; none if the file cannot be read.
pub fn names() -> Vec<String> {
    Contexts::load().map_or_default(|file| file.contexts.into_keys().collect())
}

/// The connection to use. Options come before variables, addresses before names, and the context in
/// use before the default.
///
/// A context's credentials go only to its own address: another address gets nothing but
/// `credentials`.
pub fn in_use(
    broker: Option<&str>,
    context: Option<&str>,
    credentials: CredentialOptions,
) -> Result<Context, Failure> {
    if let Some(broker) = broker {
        return Ok(Context { broker: broker.to_owned(), credentials });
    }
    let variable = |name: &str| env::var(name).ok().filter(|value| !value.is_empty());
    let name = match (context, variable("THALWEG_BROKER")) {
        (Some(name), _) => Some(name.to_owned()),
        (None, Some(broker)) => return Ok(Context { broker, credentials }),
        (None, None) => variable("THALWEG_CONTEXT"),
    };
    let contexts = Contexts::load()?;
    let Some(name) = name.as_ref().or(contexts.current.as_ref()) else {
        return Ok(Context { broker: DEFAULT_BROKER.to_owned(), credentials });
    };
    let stored = contexts.get(name)?.clone();
    Ok(Context { broker: stored.broker, credentials: credentials.over(stored.credentials) })
}
