//! Changes the settings of the schema registry or of one subject, and deletes subjects and
//! versions. A subject inherits the registry's settings unless it has its [own](super).

use std::fmt;

use clap::ValueEnum;
use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use thalweg_registry_client::{Registry, RegistryError, VersionName, escaped, split_context};

use crate::{Failure, Warned};

/// The scope whose settings apply to all contexts. Without settings of its own, it shows those of
/// the registry.
pub(super) const GLOBAL: &str = ":.__GLOBAL:";

const STRICT: &str = "STRICT";

const NOT_PERMITTED: u32 = 42205;

/// The versions with which a new version must be compatible.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[value(rename_all = "snake_case")]
pub enum CompatibilitySetting {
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

/// The rules by which versions of a JSON Schema are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "UPPERCASE")]
pub enum JsonPolicy {
    /// The reader must accept every value that the writer allows
    Strict,
    /// Optional properties may also be added to open objects, and removed
    Lenient,
    /// Remove the own policy
    Default,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Switch {
    #[value(alias = "true")]
    On,
    #[value(alias = "false")]
    Off,
    Default,
}

/// `None` keeps a setting.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SettingChanges {
    pub level: Option<CompatibilitySetting>,
    pub json_policy: Option<JsonPolicy>,
    pub normalize: Option<Switch>,
    pub check_defaults: Option<Switch>,
    pub mode: Option<Mode>,
}

impl SettingChanges {
    /// The first own setting of a subject hides the inherited policies, and the removal of its last
    /// setting brings them back.
    fn side_effects(self, before: &SubjectSettings, after: &SubjectSettings) -> Vec<String> {
        let reason = "it is inherited only by a subject without any setting of its own";
        let mut warnings = Vec::new();
        if self.json_policy.is_none() && before.json_policy != after.json_policy {
            warnings.push(format!("the JSON policy is now {}: {reason}", after.json_policy));
        }
        if self.normalize.is_none() && before.normalize != after.normalize {
            let state = if after.normalize { "on" } else { "off" };
            warnings.push(format!("normalization is now {state}: {reason}"));
        }
        warnings
    }

    /// The body for `/config`, in which null removes a setting.
    fn config(self) -> Map<String, Value> {
        let flag = |switch| json!((switch != Switch::Default).then_some(switch == Switch::On));
        let level = |level| json!((level != CompatibilitySetting::Default).then_some(level));
        let policy = |policy| json!((policy != JsonPolicy::Default).then_some(policy));
        let members = [
            ("compatibility", self.level.map(level)),
            ("compatibilityPolicy", self.json_policy.map(policy)),
            ("normalize", self.normalize.map(flag)),
            ("validateNewSchemas", self.check_defaults.map(flag)),
        ];
        members.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }
}

/// The settings that apply, in the registry's spelling.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct SubjectSettings {
    /// The level that applies, such as `BACKWARD`.
    pub compatibility: String,
    /// `READWRITE`, `READONLY` or `IMPORT`.
    pub mode: String,
    /// `STRICT` or `LENIENT`.
    pub json_policy: String,
    /// Whether new schemas are normalized.
    pub normalize: bool,
    /// Whether the defaults of new Avro schemas are checked.
    pub check_defaults: bool,
}

/// Names the policies only where they differ from their defaults.
impl SubjectSettings {
    /// The settings for people, without those that are usually off.
    pub fn in_words(&self) -> Vec<String> {
        let parts = [
            Some(format!("compatibility {}", self.compatibility)),
            Some(format!("mode {}", self.mode)),
            (self.json_policy != STRICT).then(|| format!("JSON policy {}", self.json_policy)),
            self.normalize.then(|| "schemas are normalized".to_owned()),
            self.check_defaults.then(|| "Avro's defaults are checked".to_owned()),
        ];
        parts.into_iter().flatten().collect()
    }
}

impl fmt::Display for SubjectSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.in_words().join(", "))
    }
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Deleted {
    pub subject: String,
    pub versions: Vec<i32>,
    pub permanent: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ModeBody {
    pub(super) mode: String,
}

/// The path of the `config` or the `mode` of a subject, or of the whole registry.
pub(super) fn setting_path(kind: &str, subject: Option<&str>) -> String {
    subject.map_or_else(|| format!("/{kind}"), |subject| format!("/{kind}/{}", escaped(subject)))
}

/// The settings of a subject, or of the whole registry.
pub fn settings<'a>(
    registry: &'a Registry,
    subject: Option<&'a str>,
) -> BoxFuture<'a, Result<SubjectSettings, Failure>> {
    Box::pin(async move {
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Config {
            compatibility_level: String,
            compatibility_policy: Option<String>,
            normalize: Option<bool>,
            validate_new_schemas: Option<bool>,
        }
        let path = |kind| format!("{}?defaultToGlobal=true", setting_path(kind, subject));
        let config: Config = registry.get(&path("config")).await?;
        let ModeBody { mode } = registry.get(&path("mode")).await?;
        Ok(SubjectSettings {
            compatibility: config.compatibility_level,
            mode,
            json_policy: config.compatibility_policy.unwrap_or_else(|| STRICT.to_owned()),
            normalize: config.normalize.unwrap_or_default(),
            check_defaults: config.validate_new_schemas.unwrap_or_default(),
        })
    })
}

/// Returns the settings that apply afterwards. `force` allows the mode `IMPORT` where there are
/// schemas.
pub fn set<'a>(
    registry: &'a Registry,
    subject: Option<&'a str>,
    changes: SettingChanges,
    force: bool,
) -> BoxFuture<'a, Result<Warned<SubjectSettings>, Failure>> {
    Box::pin(async move {
        let before = settings(registry, subject).await?;
        let mut warnings = Vec::new();
        if let Some(subject) = subject.filter(|_| changes != SettingChanges::default()) {
            warnings.extend(subject_warning(registry, subject).await?);
        }
        let mode = changes.mode;
        // A read-only subject refuses changes of its settings. So set that mode last, and any other
        // mode first.
        let (mode_before, mode_after) =
            if mode == Some(Mode::Readonly) { (None, mode) } else { (mode, None) };
        set_mode(registry, subject, mode_before, force).await?;
        set_config(registry, subject, changes).await?;
        set_mode(registry, subject, mode_after, force).await?;
        let after = settings(registry, subject).await?;
        warnings.extend(changes.side_effects(&before, &after));
        Ok(Warned { result: after, warnings })
    })
}

/// The warning if the settings of this name apply to no version.
async fn subject_warning(registry: &Registry, subject: &str) -> Result<Option<String>, Failure> {
    if split_context(subject).1.is_empty() {
        return Ok(None);
    }
    if let Some(real) = aliased(registry, subject).await? {
        return Ok(Some(format!(
            "{subject} is an alias for {real}, to which these settings do not apply"
        )));
    }
    let path = format!("/subjects/{}/versions?deleted=true", escaped(subject));
    let is_missing = matches!(registry.find::<IgnoredAny>(&path).await, Ok(None));
    Ok(is_missing.then(|| format!("there is no subject {subject} yet")))
}

/// The other subject for which this name is an alias.
async fn aliased(registry: &Registry, subject: &str) -> Result<Option<String>, Failure> {
    let path = setting_path("config", Some(subject));
    let config: Value = registry.find(&path).await?.unwrap_or_default();
    let alias = config["alias"].as_str().filter(|alias| !alias.is_empty());
    let real = alias.map(|alias| VersionName::new(alias, None).seen_from(subject).subject);
    Ok(real.filter(|real| real != subject))
}

/// The name with the subject that a deletion affects, which differs for an alias.
pub async fn real_name(registry: &Registry, name: &VersionName) -> Result<VersionName, Failure> {
    let real = aliased(registry, &name.subject).await?;
    Ok(VersionName { subject: real.unwrap_or_else(|| name.subject.clone()), version: name.version })
}

async fn set_config(
    registry: &Registry,
    subject: Option<&str>,
    changes: SettingChanges,
) -> Result<(), Failure> {
    let config = changes.config();
    if config.is_empty() {
        return Ok(());
    }
    let path = setting_path("config", subject);
    Ok(registry.send::<IgnoredAny>("PUT", &path, &config).await.map(drop)?)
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

/// Deletes a version, or without a number the whole subject. A permanent deletion includes the soft
/// deletion.
pub fn delete<'a>(
    registry: &'a Registry,
    name: &'a VersionName,
    permanent: bool,
) -> BoxFuture<'a, Result<Deleted, Failure>> {
    Box::pin(async move {
        let subject = real_name(registry, name).await?.subject;
        let versions = if permanent {
            delete_permanently(registry, name).await?
        } else {
            delete_once(registry, name, false).await?
        };
        Ok(Deleted { subject, versions, permanent })
    })
}

/// Tries the permanent deletion first, so that its refusal leaves no soft deletion behind.
async fn delete_permanently(
    registry: &Registry,
    name: &VersionName,
) -> Result<Vec<i32>, RegistryError> {
    match delete_once(registry, name, true).await {
        Err(RegistryError::Refused { code, .. }) if code != Some(NOT_PERMITTED) => {}
        result => return result,
    }
    RegistryError::optional(delete_once(registry, name, false).await)?;
    delete_once(registry, name, true).await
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
