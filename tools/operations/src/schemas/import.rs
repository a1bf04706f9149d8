//! Copies another registry into the cluster's, with its ids, versions, soft deletions, levels and
//! modes.
//!
//! The other registry is the *source registry*, and the cluster's is the *target registry*. Only
//! the mode `IMPORT` accepts given ids.
//!
//! Everything is read before anything is written. Each step looks at the target first, so an import
//! can be repeated. A version that the target refuses is reported, and so are those that refer to
//! it: the target may have another schema under that name. At the end, both registries are read
//! again and compared.
//!
//! Each text is stored as it is, even if it could not be registered here; only a compiled Protobuf
//! file becomes text, which is not compared. The subjects and contexts that are written to have no
//! mode of their own meanwhile. Each response of the source may have 32 MiB. If the source limits
//! its rate, a request is repeated for a minute.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use schemars::JsonSchema;
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use thalweg_registry_client::{
    Registry, RegistryError, Version, VersionName, escaped, split_context,
};

use super::change::{GLOBAL, delete, setting_path, settings};
use super::comparison::{is_descriptor, other_part, targets};
use super::listing::{VersionsByName, highest_id};
use super::modes::TargetModes;
use super::snapshot::{Config, LEVEL, Snapshot};
use crate::values::{count, shell_word};
use crate::{Failure, FailureKind};

/// `NONE` is Apicurio's default, so its users may not have chosen it.
const UNCHECKED_WARNING: &str = "the registry now has the source's level NONE, and checks no new version; \
    `thalweg schema set --compatibility backward` changes that";

/// A registry reports this level also if nobody has set a level.
const DEFAULT_LEVEL: &str = "BACKWARD";

/// The most subjects that a warning names.
const NAMED_MAX: usize = 20;

/// A schema that decodes no record.
const PLACEHOLDER: &str = r#"{"type":"enum","name":"Reserved","symbols":[]}"#;

const REUSE: &str = "new schemas may get ids that the source has used";

const REPLACE: &str =
    "if no record was written with it here, delete it permanently, and import again";

#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct ImportReport {
    pub subjects: usize,
    /// The number of versions that were copied.
    pub imported: usize,
    /// The number of versions that the target had already.
    pub unchanged: usize,
    /// The number of versions that both registries returned alike afterwards.
    pub verified: usize,
    /// The versions and settings that were not copied, each with its reason.
    pub conflicts: Vec<String>,
    /// The features of the source that the target lacks, and risky states of the target.
    pub warnings: Vec<String>,
}

/// The content of the source, and the progress of its copy.
#[derive(Debug, Default)]
pub struct Import {
    source: Snapshot,
    /// By context, the source's highest id. Records may name it even if its version is gone.
    highest_ids: BTreeMap<String, u32>,
    /// The ids that the target has, each with the prefix of its context.
    ids: BTreeSet<(String, u32)>,
    /// The versions whose texts are not compared, because the target may spell them differently:
    /// compiled Protobuf files, and schemas whose id it had already, with an equivalent text.
    respelled: BTreeSet<VersionName>,
    /// The versions that have a conflict in the report.
    reported: BTreeSet<VersionName>,
    /// Whether the target had another level than the default before the import. Later, its level
    /// may be inherited from the copied scope `GLOBAL`.
    had_chosen_level: bool,
    target_modes: TargetModes,
    report: ImportReport,
}

impl Import {
    /// Reads the whole source. Tells `progress` how many subjects are read, and how many there are.
    pub async fn read(source: &Registry, progress: impl Fn(usize, usize)) -> Result<Self, Failure> {
        let mut snapshot = Snapshot::of_source(source, progress).await?;
        let mut warnings = mem::take(&mut snapshot.warnings);
        let mut highest_ids = BTreeMap::<String, u32>::new();
        for (context, id) in snapshot.versions.values().map(id_in_context) {
            let highest = highest_ids.entry(context).or_default();
            *highest = id.max(*highest);
        }
        for (context, highest) in &mut highest_ids {
            match highest_id(source, context, *highest).await {
                Ok(id) => *highest = id.max(*highest),
                Err(error) => warnings.push(format!("{REUSE}: {error}")),
            }
        }
        let report =
            ImportReport { subjects: snapshot.subjects, warnings, ..ImportReport::default() };
        Ok(Self { source: snapshot, highest_ids, report, ..Self::default() })
    }

    /// Tells `progress` how many versions are done, and how many there are. [`Self::finish`] must
    /// follow, also after a failure.
    pub async fn write(
        &mut self,
        target: &Registry,
        progress: impl Fn(usize, usize),
    ) -> Result<(), Failure> {
        let before = Snapshot::of_target(target).await?;
        self.ids = before.versions.values().map(id_in_context).collect();
        self.had_chosen_level = settings(target, None).await?.compatibility != DEFAULT_LEVEL;
        let versions = references_first(mem::take(&mut self.source.versions));
        let mut refused: BTreeSet<_> = self.source.unreadable.keys().cloned().collect();
        for (done, version) in (1..).zip(&versions) {
            let name = version.name();
            let lacking = targets(version).into_iter().find(|it| refused.contains(it));
            let copied = match lacking {
                Some(lacking) => Err(format!("it refers to {lacking}, which was not copied")),
                None => conflict(self.copy(target, version, before.versions.get(&name)).await)?,
            };
            if let Err(reason) = copied {
                self.report_conflict(version, &reason);
                refused.insert(name);
            } else if self.source.deleted.contains(&name) && !before.deleted.contains(&name) {
                self.copy_deletion(target, &name).await?;
            }
            progress(done, versions.len());
        }
        for (scope, config) in mem::take(&mut self.source.configs) {
            self.copy_config(target, scope.as_deref(), config).await?;
        }
        for (alias, config) in mem::take(&mut self.source.aliases) {
            if before.versions.keys().any(|name| name.subject == alias) {
                let reason = "it would hide the subject of that name";
                let warning = format!("the alias {alias} is left out: {reason}; {REPLACE}");
                self.report.warnings.push(warning);
            } else {
                self.copy_config(target, Some(&alias), config).await?;
            }
        }
        for (scope, mode) in mem::take(&mut self.source.modes) {
            if let Err(reason) = conflict(self.target_modes.set(target, &scope, &mode).await)? {
                self.report.conflicts.push(format!("the mode of {scope}: {reason}"));
            }
        }
        Ok(())
    }

    /// Reserves the ids of the source. Then restores the modes that the target had before the
    /// import, except where a mode of the source was copied.
    pub async fn finish(&mut self, target: &Registry) -> Result<(), Failure> {
        let reserved = self.reserve_ids(target).await;
        let way_out = "`thalweg schema set --mode readwrite` lets producers register schemas";
        self.target_modes.restore(target).await.map_err(|failure| {
            failure.with_hint(format!("if the mode is still IMPORT, {way_out}"))
        })?;
        if settings(target, None).await?.mode == "IMPORT" {
            self.report.warnings.push(format!("the registry stays in mode IMPORT; {way_out}"));
        }
        reserved
            .map_err(|failure| failure.map_text(|text| format!("{REUSE}, so import again: {text}")))
    }

    /// Compares the target with the present state of the source. `progress` is that of
    /// [`Self::read`].
    pub async fn verify(
        mut self,
        source: &Registry,
        target: &Registry,
        progress: impl Fn(usize, usize),
    ) -> Result<ImportReport, Failure> {
        let source = Snapshot::of_source(source, progress).await?;
        let target = Snapshot::of_target(target).await?;
        for (name, reason) in &source.unreadable {
            self.report.conflicts.push(format!("{name}: the source does not return it: {reason}"));
        }
        for (name, original) in &source.versions {
            if self.reported.contains(name) {
                continue;
            }
            match self.compare(original, source.deleted.contains(name), &target) {
                Ok(()) => self.report.verified += 1,
                Err(reason) => self.report_conflict(original, &reason),
            }
        }
        self.report.warnings.extend(surplus_warnings(&source, &target));
        Ok(self.report)
    }

    fn compare(
        &mut self,
        original: &Version,
        is_deleted: bool,
        target: &Snapshot,
    ) -> Result<(), String> {
        const REPEAT: &str = "stop all changes at the source, and import again";
        let name = original.name();
        let copy =
            target.versions.get(&name).ok_or_else(|| format!("it is missing here; {REPEAT}"))?;
        let has_other_text =
            original.document.schema != copy.document.schema && !self.respelled.contains(&name);
        if let Some(part) = other_part(original, copy).or(has_other_text.then_some("another text"))
        {
            return Err(format!("it has {part} here; {REPLACE}"));
        }
        if original.document.guid.is_some() && original.document.guid != copy.document.guid {
            self.report.warnings.push(format!(
                "{name} has another guid here, which matters if the source's records name it in \
                 their headers; {REPLACE}"
            ));
        }
        match (is_deleted, target.deleted.contains(&name)) {
            (true, false) => Err(format!("it is soft-deleted only at the source; {REPEAT}")),
            (false, true) => {
                // The import brings the same schema back, so its records are safe.
                let remedy = "delete it here permanently, and import again";
                Err(format!("it is soft-deleted only here; {remedy}"))
            }
            _ => Ok(()),
        }
    }

    fn report_conflict(&mut self, version: &Version, reason: &str) {
        let name = version.name();
        self.report.conflicts.push(format!("{name} with id {}: {reason}", version.id));
        self.reported.insert(name);
    }

    /// `known` is the target's version of the same name.
    async fn copy(
        &mut self,
        target: &Registry,
        version: &Version,
        known: Option<&Version>,
    ) -> Result<(), Failure> {
        let is_same = |known: &Version| {
            known.document.schema == version.document.schema && other_part(version, known).is_none()
        };
        if !known.is_some_and(is_same) {
            self.target_modes.allow_import(target, &version.subject).await?;
            let path = format!("/subjects/{}/versions", escaped(&version.subject));
            target.send::<IgnoredAny>("POST", &path, version).await?;
            let is_new_id = self.ids.insert(id_in_context(version));
            if !is_new_id || is_descriptor(version) {
                self.respelled.insert(version.name());
            }
        }
        let report = &mut self.report;
        *(if known.is_none() { &mut report.imported } else { &mut report.unchanged }) += 1;
        Ok(())
    }

    /// Keeps new schemas from the ids that were not copied: those of versions that the source has
    /// deleted, that the target has refused, or that an interrupted import has not reached.
    async fn reserve_ids(&mut self, target: &Registry) -> Result<(), Failure> {
        for (context, id) in mem::take(&mut self.highest_ids) {
            if let Err(reason) = conflict(self.reserve(target, &context, id).await)? {
                self.report.warnings.push(format!("{REUSE}: {reason}"));
            }
        }
        Ok(())
    }

    /// Makes the target assign only higher ids. No route sets its counter, so this imports a
    /// placeholder and deletes it again. A later import can still use the id.
    async fn reserve(&mut self, target: &Registry, context: &str, id: u32) -> Result<(), Failure> {
        let known = self.ids.iter().rfind(|entry| entry.0 == context).map(|entry| entry.1);
        if let Some(known) = known
            && (known >= id || highest_id(target, context, known).await? >= id)
        {
            return Ok(());
        }
        let subject = format!("{context}thalweg-reserved-id-{id}");
        self.target_modes.allow_import(target, &subject).await?;
        let path = format!("/subjects/{}/versions", escaped(&subject));
        let version = json!({"id": id, "version": 1, "schema": PLACEHOLDER});
        target.send::<IgnoredAny>("POST", &path, &version).await?;
        delete(target, &VersionName::new(&subject, 1), true).await?;
        Ok(())
    }

    async fn copy_deletion(
        &mut self,
        target: &Registry,
        name: &VersionName,
    ) -> Result<(), Failure> {
        // Only this mode allows deleting a version that others refer to.
        self.target_modes.allow_import(target, &name.subject).await?;
        let deleted = RegistryError::optional(target.delete::<IgnoredAny>(&name.path()).await);
        if let Err(reason) = conflict(deleted.map_err(Failure::from))? {
            self.report.conflicts.push(format!("the deletion of {name}: {reason}"));
            self.reported.insert(name.clone());
        }
        Ok(())
    }

    async fn copy_config(
        &mut self,
        target: &Registry,
        scope: Option<&str>,
        mut config: Config,
    ) -> Result<(), Failure> {
        let path = setting_path("config", scope);
        let owner = scope.unwrap_or("the registry");
        let known: Config = target.find(&path).await?.unwrap_or_default();
        config
            .retain(|key, value| !value.is_null() && *value != "" && known.get(key) != Some(value));
        let has_chosen_level = match scope {
            None => self.had_chosen_level,
            Some(GLOBAL) => known.get(LEVEL).and_then(Value::as_str) != Some(DEFAULT_LEVEL),
            Some(_) => true,
        };
        if scope.is_none() && has_chosen_level {
            self.report.warnings.extend(keep_chosen_level(&mut config, &known));
        }
        // One request for each setting, so that a setting which the target lacks does not take the
        // others with it.
        for (key, value) in config {
            if let Some(scope) = scope {
                self.target_modes.lift(target, scope).await?;
            }
            let is_level = key == LEVEL;
            let name = if is_level { "compatibility" } else { &key };
            let sent = target.send::<IgnoredAny>("PUT", &path, &json!({ name: value })).await;
            let ImportReport { conflicts, warnings, .. } = &mut self.report;
            if sent.is_ok()
                && (has_chosen_level || !is_level)
                && let Some(former) = known.get(&key)
            {
                warnings.push(replacement_warning(name, owner, former, &value));
            }
            match conflict(sent.map_err(Failure::from))? {
                Err(reason) if is_level => {
                    conflicts.push(format!("the level of {owner}: {reason}"));
                }
                Err(reason) if value != false => {
                    warnings.push(format!("the setting {key} of {owner} is left out: {reason}"));
                }
                Ok(_) if is_level && scope.is_none() && value == "NONE" => {
                    warnings.push(UNCHECKED_WARNING.to_owned());
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Removes the default level from the settings to copy if it would end a check that the target has
/// chosen. Returns the warning about that.
fn keep_chosen_level(changes: &mut Config, known: &Config) -> Option<String> {
    let chosen = known.get(LEVEL)?.as_str()?;
    if changes.get(LEVEL)?.as_str()? != DEFAULT_LEVEL || chosen == "NONE" {
        return None;
    }
    changes.remove(LEVEL);
    Some(format!(
        "the registry keeps its level {chosen}, although the source has the default, \
         {DEFAULT_LEVEL}; `thalweg schema set --compatibility backward` changes that"
    ))
}

fn replacement_warning(name: &str, owner: &str, former: &Value, value: &Value) -> String {
    let warning = format!("the source has replaced the setting {name} of {owner}");
    // Metadata and rules may be long or secret.
    if former.is_object() { warning } else { format!("{warning}: {former} is now {value}") }
}

/// Names the live versions that only the target has. They stay, because they may have been
/// registered here, or the source may hide them from this user.
fn surplus_warnings(source: &Snapshot, target: &Snapshot) -> Vec<String> {
    let known: BTreeSet<_> = source.versions.keys().chain(source.unreadable.keys()).collect();
    let subjects: BTreeSet<_> = known.iter().map(|name| name.subject.as_str()).collect();
    let mut warnings = Vec::new();
    let mut own = BTreeSet::new();
    for name in target.versions.keys() {
        if known.contains(name) || target.deleted.contains(name) {
            continue;
        }
        if subjects.contains(name.subject.as_str()) {
            let version = shell_word(&name.to_string());
            warnings.push(format!(
                "{version} exists only here, so the latest versions may differ; if the source has \
                 withdrawn it, run `thalweg schema delete {version}`"
            ));
        } else {
            own.insert(name.subject.as_str());
        }
    }
    if !own.is_empty() {
        let named: Vec<_> = own.iter().copied().take(NAMED_MAX).collect();
        warnings.push(format!(
            "the source lacks {} of this registry, such as {}; `thalweg schema delete` removes a \
             subject that the source has withdrawn",
            count(own.len(), "subject"),
            named.join(", ")
        ));
    }
    warnings
}

fn id_in_context(version: &Version) -> (String, u32) {
    (split_context(&version.subject).0.to_owned(), version.id)
}

/// Separates a refusal of one change from a failure that ends the import.
fn conflict<T>(result: Result<T, Failure>) -> Result<Result<T, String>, Failure> {
    match result {
        Err(failure) if matches!(failure.kind(), FailureKind::Invalid | FailureKind::Conflict) => {
            Ok(Err(failure.into_text()))
        }
        result => result.map(Ok),
    }
}

/// Keeps the order of the names as far as the references allow.
fn references_first(mut waiting: VersionsByName) -> Vec<Version> {
    let mut ordered = Vec::new();
    while let Some((_, first)) = waiting.pop_first() {
        let mut path = vec![first];
        while let Some(version) = path.pop() {
            match targets(&version).iter().find_map(|target| waiting.remove(target)) {
                Some(referred) => path.extend([version, referred]),
                None => ordered.push(version),
            }
        }
    }
    ordered
}
