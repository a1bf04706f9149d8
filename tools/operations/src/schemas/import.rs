//! Copies another registry into the cluster's, with its ids, versions, soft deletions, levels and modes.
//!
//! Everything is read before anything is written. Each step looks at the target first, so an import can be repeated. A version
//! that the target refuses is reported, and so are those that refer to it: the target may have another schema under that name.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use thalweg_schemas::{
    Reference, Registry, RegistryError, Version, VersionName, escaped, split_context,
};

use super::change::{setting_path, settings};
use super::modes::{self, TargetModes};
use crate::{Failure, FailureKind};

/// The number of subjects that are read at a time.
const SUBJECTS_AT_ONCE: usize = 8;

/// The settings that are copied, by their names in a response and in a request.
const SETTINGS: [(&str, &str); 3] =
    [("compatibilityLevel", "compatibility"), ("normalize", "normalize"), ("alias", "alias")];

/// `NONE` is Apicurio's default, so its users may not have chosen it.
const UNCHECKED_WARNING: &str = "the registry now has the source's level NONE, and checks no new version; \
    `thalweg schema set --compatibility backward` changes that";

type Config = Map<String, Value>;

#[derive(Clone, Debug, Default, Serialize)]
pub struct ImportReport {
    pub subjects: usize,
    /// The number of versions that were copied.
    pub imported: usize,
    /// The number of versions that the target had already.
    pub unchanged: usize,
    /// The versions and settings that were not copied, each with its reason.
    pub conflicts: Vec<String>,
    /// The features of the source that the target lacks, and risky states of the target.
    pub warnings: Vec<String>,
}

/// The content of the source, and the progress of its copy.
#[derive(Debug, Default)]
pub struct Import {
    /// Each version comes after those that it refers to.
    versions: Vec<Version>,
    deleted: BTreeSet<VersionName>,
    /// The key `None` stands for the whole registry.
    configs: BTreeMap<Option<String>, Config>,
    /// The own modes of contexts and subjects.
    modes: BTreeMap<String, String>,
    target_modes: TargetModes,
    report: ImportReport,
}

struct Subject {
    versions: Vec<Version>,
    live: Vec<i32>,
    config: Option<Config>,
    mode: Option<String>,
    has_associations: bool,
}

impl Import {
    /// Reads the whole source. Tells `progress` how many subjects are read, and how many there are.
    pub async fn read(source: &Registry, progress: impl Fn(usize, usize)) -> Result<Self, Failure> {
        let (mut import, mut versions) = (Self::default(), BTreeMap::new());
        let (contexts, names) = list(source).await?;
        // Some registries have no modes, and refuse the question with any status.
        let registry_mode = match offered(modes::own(source, None).await) {
            Err(error @ RegistryError::Refused { .. }) => {
                import.report.warnings.push(format!("the modes are left out: {error}"));
                None
            }
            mode => mode?.flatten(),
        };
        let has_modes = registry_mode.is_some();
        for context in contexts.iter().filter(|_| has_modes) {
            let mode = offered(modes::own(source, Some(context)).await)?.flatten();
            import.add_mode(context, mode, registry_mode.as_deref());
        }
        for scope in contexts.into_iter().map(Some).chain([None]) {
            let config = offered(source.get(&setting_path("config", scope.as_deref())).await)?;
            import.configs.extend(config.map(|config| (scope, config)));
        }
        for chunk in names.chunks(SUBJECTS_AT_ONCE) {
            let reads: Vec<_> =
                chunk.iter().map(|name| read_subject(source, name, has_modes)).collect();
            for (name, subject) in chunk.iter().zip(try_join_all(reads).await?) {
                for version in subject.versions {
                    if !subject.live.contains(&version.version) {
                        import.deleted.insert(version.name());
                    }
                    versions.insert(version.name(), version);
                }
                import.configs.extend(subject.config.map(|config| (Some(name.clone()), config)));
                import.add_mode(name, subject.mode, registry_mode.as_deref());
                if subject.has_associations {
                    import.report.warnings.push(format!(
                        "the associations of {name} are left out; serializers then use TOPIC-key and TOPIC-value"
                    ));
                }
                import.report.subjects += 1;
            }
            progress(import.report.subjects, names.len());
        }
        import.versions = references_first(versions);
        Ok(import)
    }

    /// Some registries show the default as the mode of each subject. Here it would override a later mode of the registry.
    fn add_mode(&mut self, scope: &str, mode: Option<String>, registry_mode: Option<&str>) {
        let inherited =
            self.modes.get(split_context(scope).0).map(String::as_str).or(registry_mode);
        let mode = mode.filter(|mode| mode != "READWRITE" || inherited != Some("READWRITE"));
        self.modes.extend(mode.map(|mode| (scope.to_owned(), mode)));
    }

    /// Tells `progress` how many versions are done, and how many there are. [`Self::finish`] must follow, also after a failure.
    pub async fn write(
        &mut self,
        target: &Registry,
        progress: impl Fn(usize, usize),
    ) -> Result<(), Failure> {
        let versions = std::mem::take(&mut self.versions);
        let mut refused = BTreeSet::new();
        for (done, version) in (1..).zip(&versions) {
            let name = version.name();
            let lacking = targets(version).into_iter().find(|it| refused.contains(it));
            let copied = match lacking {
                Some(lacking) => Err(format!("it refers to {lacking}, which was not copied")),
                None => conflict(self.copy(target, version).await)?,
            };
            if let Err(reason) = copied {
                self.report.conflicts.push(format!("{name} with id {}: {reason}", version.id));
                refused.insert(name);
            } else if self.deleted.contains(&name) {
                self.copy_deletion(target, &name).await?;
            }
            progress(done, versions.len());
        }
        for (scope, config) in std::mem::take(&mut self.configs) {
            self.copy_config(target, scope.as_deref(), config).await?;
        }
        for (scope, mode) in std::mem::take(&mut self.modes) {
            if let Err(reason) = conflict(self.target_modes.set(target, &scope, &mode).await)? {
                self.report.conflicts.push(format!("the mode of {scope}: {reason}"));
            }
        }
        Ok(())
    }

    /// Gives the target the former modes back that the source has not replaced.
    pub async fn finish(mut self, target: &Registry) -> Result<ImportReport, Failure> {
        let way_out = "`thalweg schema set --mode readwrite` lets producers register schemas";
        self.target_modes.restore(target).await.map_err(|failure| {
            failure
                .map_text(|text| format!("{text}\n  hint: if the mode is still IMPORT, {way_out}"))
        })?;
        if settings(target, None).await?.mode == "IMPORT" {
            self.report.warnings.push(format!("the registry stays in mode IMPORT; {way_out}"));
        }
        Ok(self.report)
    }

    async fn copy(&mut self, target: &Registry, version: &Version) -> Result<(), Failure> {
        let path = format!("{}?deleted=true", version.name().path());
        let known: Option<Version> = target.find(&path).await?;
        let is_same = |known: &Version| {
            known.id == version.id
                && known.document.schema == version.document.schema
                && known.document.references() == version.document.references()
        };
        if !known.as_ref().is_some_and(is_same) {
            self.target_modes.allow_import(target, &version.subject).await?;
            let path = format!("/subjects/{}/versions", escaped(&version.subject));
            target.send::<IgnoredAny>("POST", &path, version).await?;
        }
        let report = &mut self.report;
        *(if known.is_none() { &mut report.imported } else { &mut report.unchanged }) += 1;
        Ok(())
    }

    async fn copy_deletion(
        &mut self,
        target: &Registry,
        name: &VersionName,
    ) -> Result<(), Failure> {
        if target.find::<IgnoredAny>(&name.path()).await?.is_none() {
            return Ok(());
        }
        // Only this mode allows deleting a version that others refer to.
        self.target_modes.allow_import(target, &name.subject).await?;
        let deleted = RegistryError::optional(target.delete::<IgnoredAny>(&name.path()).await);
        if let Err(reason) = conflict(deleted.map_err(Failure::from))? {
            self.report.conflicts.push(format!("the deletion of {name}: {reason}"));
        }
        Ok(())
    }

    async fn copy_config(
        &mut self,
        target: &Registry,
        scope: Option<&str>,
        mut config: Config,
    ) -> Result<(), Failure> {
        let (path, owner) = (setting_path("config", scope), scope.unwrap_or("the registry"));
        let known: Config = target.find(&path).await?.unwrap_or_default();
        config.retain(|_, value| !value.is_null());
        let mut changes = Config::new();
        for (shown, sent) in SETTINGS {
            let value = config.remove(shown).filter(|value| known.get(shown) != Some(value));
            changes.extend(value.map(|value| (sent.to_owned(), value)));
        }
        let others = config.iter().filter(|(_, value)| **value != false);
        let left_out = others.map(|(key, _)| format!("the setting {key} of {owner} is left out"));
        self.report.warnings.extend(left_out);
        if changes.is_empty() {
            return Ok(());
        }
        if let Some(scope) = scope {
            self.target_modes.lift(target, scope).await?;
        }
        let sent = target.send::<IgnoredAny>("PUT", &path, &changes).await;
        if let Err(reason) = conflict(sent.map_err(Failure::from))? {
            self.report.conflicts.push(format!("the settings of {owner}: {reason}"));
        } else if scope.is_none() && changes.get("compatibility").is_some_and(|it| it == "NONE") {
            self.report.warnings.push(UNCHECKED_WARNING.to_owned());
        }
        Ok(())
    }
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

/// `None` if the source has no such item, or lacks the route. Registries differ in their status for that.
fn offered<T>(result: Result<T, RegistryError>) -> Result<Option<T>, RegistryError> {
    match result {
        Err(RegistryError::Refused { status: 400 | 404 | 405 | 501, .. }) => Ok(None),
        result => result.map(Some),
    }
}

/// The prefixes of the contexts other than the default, and the subjects of all contexts.
async fn list(source: &Registry) -> Result<(Vec<String>, Vec<String>), Failure> {
    let mut names: BTreeSet<String> = source.get("/subjects?deleted=true").await?;
    let contexts: Vec<String> = offered(source.get("/contexts").await)?.unwrap_or_default();
    let contexts = contexts.iter().map(|it| it.trim_matches(':')).filter(|it| *it != ".");
    let prefixes: Vec<String> = contexts.map(|context| format!(":{context}:")).collect();
    for prefix in &prefixes {
        let path = format!("/subjects?deleted=true&subjectPrefix={}", escaped(prefix));
        names.extend(source.get::<Vec<String>>(&path).await?);
    }
    Ok((prefixes, names.into_iter().collect()))
}

async fn read_subject(source: &Registry, name: &str, has_modes: bool) -> Result<Subject, Failure> {
    let path = format!("/subjects/{}/versions", escaped(name));
    // In this order, a version that is registered meanwhile is not taken for deleted.
    let all: Vec<i32> = source.find(&format!("{path}?deleted=true")).await?.unwrap_or_default();
    let live: Vec<i32> = source.find(&path).await?.unwrap_or_default();
    let mut versions = Vec::new();
    for number in all {
        let mut version: Version = source.get(&format!("{path}/{number}?deleted=true")).await?;
        name.clone_into(&mut version.subject);
        versions.push(version);
    }
    let config = offered(source.get(&setting_path("config", Some(name))).await)?;
    let mode =
        if has_modes { offered(modes::own(source, Some(name)).await)?.flatten() } else { None };
    let associations =
        source.get::<Vec<IgnoredAny>>(&format!("/associations/subjects/{}", escaped(name))).await;
    let has_associations = associations.is_ok_and(|it| !it.is_empty());
    Ok(Subject { versions, live, config, mode, has_associations })
}

/// The versions that a version refers to, with the names that a list of subjects has.
fn targets(version: &Version) -> Vec<VersionName> {
    let listed = |reference: &Reference| {
        let VersionName { subject, version } = reference.target().seen_from(&version.subject);
        VersionName::new(subject.strip_prefix(":.:").unwrap_or(&subject), version)
    };
    version.document.references().iter().map(listed).collect()
}

/// Keeps the order of the names as far as the references allow. The target refuses the versions of a cycle.
fn references_first(mut waiting: BTreeMap<VersionName, Version>) -> Vec<Version> {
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
