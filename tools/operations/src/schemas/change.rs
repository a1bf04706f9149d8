//! Sets levels and modes, and deletes subjects and versions.

use clap::ValueEnum;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::json;
use thalweg_schemas::{Registry, RegistryError, VersionName, escaped};

use crate::Failure;

/// The versions with which a new version must be compatible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[value(rename_all = "snake_case")]
pub enum Level {
    /// The new schema reads the records of the latest version
    Backward,
    /// The new schema reads the records of all versions
    BackwardTransitive,
    /// The latest version reads the records of the new schema
    Forward,
    /// All versions read the records of the new schema
    ForwardTransitive,
    /// Both backward and forward
    Full,
    /// Both, with all versions
    FullTransitive,
    /// Nothing is checked
    None,
    /// Remove the own level
    Default,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "UPPERCASE")]
pub enum Mode {
    /// Schemas are registered and deleted
    Readwrite,
    /// Changes are refused
    Readonly,
    /// Schemas are registered only with given ids and versions
    Import,
    /// Remove the own mode
    Default,
}

/// The level and the mode that apply, in the registry's spelling.
#[derive(Clone, Debug, Serialize)]
pub struct Settings {
    pub compatibility: String,
    pub mode: String,
}

#[derive(Clone, Debug, Serialize)]
pub struct Deleted {
    pub subject: String,
    pub versions: Vec<i32>,
    pub permanent: bool,
}

/// The path of the `config` or the `mode` of a subject, or of the whole registry.
pub(super) fn setting_path(kind: &str, subject: Option<&str>) -> String {
    subject.map_or_else(|| format!("/{kind}"), |subject| format!("/{kind}/{}", escaped(subject)))
}

/// The settings of a subject, or of the whole registry.
pub async fn settings(registry: &Registry, subject: Option<&str>) -> Result<Settings, Failure> {
    #[derive(Deserialize)]
    struct Setting {
        #[serde(rename = "compatibilityLevel", alias = "mode")]
        value: String,
    }
    let path = |kind| format!("{}?defaultToGlobal=true", setting_path(kind, subject));
    let level: Setting = registry.get(&path("config")).await?;
    let mode: Setting = registry.get(&path("mode")).await?;
    Ok(Settings { compatibility: level.value, mode: mode.value })
}

/// Returns the settings that apply afterwards. `force` allows the mode `IMPORT` where there are schemas.
pub async fn set(
    registry: &Registry,
    subject: Option<&str>,
    (level, mode): (Option<Level>, Option<Mode>),
    force: bool,
) -> Result<Settings, Failure> {
    // A read-only subject refuses a level.
    let (mode_before, mode_after) =
        if mode == Some(Mode::Readonly) { (None, mode) } else { (mode, None) };
    set_mode(registry, subject, mode_before, force).await?;
    let path = setting_path("config", subject);
    match level {
        Some(Level::Default) => remove(registry, &path).await?,
        Some(level) => {
            registry.send::<IgnoredAny>("PUT", &path, &json!({ "compatibility": level })).await?;
        }
        None => {}
    }
    set_mode(registry, subject, mode_after, force).await?;
    settings(registry, subject).await
}

async fn set_mode(
    registry: &Registry,
    subject: Option<&str>,
    mode: Option<Mode>,
    force: bool,
) -> Result<(), Failure> {
    let path = setting_path("mode", subject);
    let mode = match mode {
        None => return Ok(()),
        Some(Mode::Default) if subject.is_some() => return remove(registry, &path).await,
        Some(Mode::Default) => Mode::Readwrite,
        Some(mode) => mode,
    };
    let path = format!("{path}?force={force}");
    registry.send::<IgnoredAny>("PUT", &path, &json!({ "mode": mode })).await?;
    Ok(())
}

async fn remove(registry: &Registry, path: &str) -> Result<(), Failure> {
    RegistryError::optional(registry.delete::<IgnoredAny>(path).await)?;
    Ok(())
}

/// Deletes a version, or without a number the whole subject. A permanent deletion includes the soft deletion.
pub async fn delete(
    registry: &Registry,
    name: &VersionName,
    permanent: bool,
) -> Result<Deleted, Failure> {
    let versions = if permanent {
        RegistryError::optional(delete_once(registry, name, false).await)?;
        delete_once(registry, name, true).await?
    } else {
        delete_once(registry, name, false).await?
    };
    Ok(Deleted { subject: name.subject.clone(), versions, permanent })
}

async fn delete_once(
    registry: &Registry,
    name: &VersionName,
    permanent: bool,
) -> Result<Vec<i32>, RegistryError> {
    let query = format!("?permanent={permanent}");
    if name.version.is_some() {
        return Ok(vec![registry.delete(&(name.path() + &query)).await?]);
    }
    registry.delete(&format!("/subjects/{}{query}", escaped(&name.subject))).await
}
