//! The state that results from the records of `_schemas`, with its indexes.
//!
//! A version's *reference targets* are the versions to which it refers. The same key or schema may
//! have several [spellings](crate::spellings).
//!
//! Records of another registry may contradict each other. The replay accepts them and notes a
//! *fault*, such as an *ambiguous* id, which names different schemas, or an *overwritten* version,
//! whose former id has lost its schema.

mod invariants;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, Offset};
use uuid::Uuid;

use crate::definitions::DefinitionCache;
use crate::faults::{ContextId, Faults};
use crate::identities::Identities;
use crate::ids::Ids;
use crate::record::{RegistryEntry, RegistryKey, RegistryRecord};
use crate::schema::Version;
use crate::settings::{Config, Mode};
use crate::spellings::Spellings;
use crate::subject::{DEFAULT_CONTEXT, Subject, VersionKey};
use crate::usage::{RegistryUsage, UsageOwner};

/// An estimate of the memory of a mode, besides its scope.
const MODE_OVERHEAD_BYTES: usize = 160;

/// The versions that have a property `P`.
type Index<P> = BTreeSet<(P, VersionKey)>;

#[derive(Clone, Debug)]
pub struct Registry {
    /// All records below this offset are replayed.
    end: Offset,
    versions: BTreeMap<VersionKey, Version>,
    by_id: Index<ContextId>,
    by_guid: Index<Uuid>,
    /// By each version to which they refer.
    by_target: Index<VersionKey>,
    by_identity: Identities,
    configs: BTreeMap<Subject, Config>,
    modes: BTreeMap<Subject, Mode>,
    spellings: Spellings,
    ids: Ids,
    usage: RegistryUsage,
    faults: Faults,
    definitions: DefinitionCache,
}

impl Default for Registry {
    fn default() -> Self {
        Self {
            end: Offset::ZERO,
            versions: BTreeMap::new(),
            by_id: Index::new(),
            by_guid: Index::new(),
            by_target: Index::new(),
            by_identity: Identities::default(),
            configs: BTreeMap::new(),
            modes: BTreeMap::new(),
            spellings: Spellings::default(),
            ids: Ids::default(),
            usage: RegistryUsage::default(),
            faults: Faults::default(),
            definitions: DefinitionCache::default(),
        }
    }
}

/// Replay.
impl Registry {
    /// Applies a committed record of a batch with this leader epoch. An error says why the record
    /// was skipped.
    pub fn replay(
        &mut self,
        offset: Offset,
        epoch: LeaderEpoch,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<(), String> {
        self.pass(offset.next());
        let result = match key {
            Some(key) => {
                RegistryEntry::decode(offset, key, value).map(|it| self.apply(it, key, epoch))
            }
            None => Err("the record has no key".to_owned()),
        };
        let reason = result.as_ref().err().filter(|_| value.is_some());
        self.faults.note_record(offset, key, reason.map(String::as_str));
        result
    }

    fn apply(&mut self, entry: RegistryEntry, spelling: &[u8], epoch: LeaderEpoch) {
        let has_value = !matches!(entry, RegistryEntry::Tombstone(_));
        let (key, had_value) = match entry {
            RegistryEntry::Version(version) => {
                (RegistryKey::Version(version.key.clone()), self.insert(version))
            }
            RegistryEntry::Config(scope, config) => {
                (RegistryKey::Config(scope.clone()), self.set_config(scope, Some(*config)))
            }
            RegistryEntry::Mode(scope, mode) => {
                (RegistryKey::Mode(scope.clone()), self.set_mode(scope, Some(mode)))
            }
            RegistryEntry::Tombstone(key) => (key.clone(), self.delete(key)),
            RegistryEntry::Mark(mark) => return self.ids.replay_mark(mark, epoch),
            RegistryEntry::DeleteSubject(last) => return self.soft_delete_up_to(&last),
            RegistryEntry::ClearSubject(scope) => return self.clear(&scope),
            RegistryEntry::Nothing => return,
        };
        self.spellings.replay(key, spelling, had_value, has_value);
    }

    /// Compares the schemas of each ambiguous id again, after `identify` has parsed them.
    pub(crate) fn compare_ids(&mut self, identify: impl Fn(&Self, &Version)) {
        for id in std::mem::take(&mut self.faults.uncompared_ids) {
            for version in self.indexed(&self.by_id, id.clone()) {
                identify(self, version);
            }
            self.review_id(&id);
        }
    }

    /// Notes that the log has no further record for the registry below `end`.
    pub fn pass(&mut self, end: Offset) {
        self.end = self.end.max(end);
    }

    /// Notes that the records up to `end` are lost.
    pub fn lose(&mut self, end: Offset) {
        self.pass(end);
        self.ids.forget_mark();
    }

    /// Returns whether the key had a value, as do `set_config`, `set_mode` and `delete`.
    fn insert(&mut self, mut version: Version) -> bool {
        let key = version.key.clone();
        // Versions with the same id share the memory and the identity of their schema.
        let holder = self.with_id(version.context(), version.id).next();
        let mut known = holder.into_iter().chain(self.version(&key)).map(|it| &it.schema);
        let own = &version.schema;
        if let Some(shared) =
            known.find(|schema| schema.guid == own.guid && schema.content == own.content)
        {
            version.schema = Arc::clone(shared);
        }
        let replaced = self.remove(&key);
        self.note_faults(&version, replaced.as_ref());
        self.ids.replay_id(version.context(), version.id);
        self.by_id.insert((context_id(&version), key.clone()));
        self.by_guid.insert((version.schema.guid, key.clone()));
        self.by_target.extend(version.targets().map(|target| (target, key.clone())));
        self.by_identity.update(&version);
        self.usage.add(version.owners(), version.bytes());
        self.versions.insert(key, version);
        replaced.is_some()
    }

    /// Notes the faults that begin or end with `new`, which is not in the indexes yet.
    fn note_faults(&mut self, new: &Version, replaced: Option<&Version>) {
        let context = new.context();
        // The holder is the first version with this id; `None` if no version has the id.
        let is_like_holder = self.with_id(context, new.id).next().map(|it| it.reads_like(new));
        if is_like_holder == Some(false) {
            self.faults.ambiguous_ids.insert(context_id(new));
            self.faults.uncompared_ids.insert(context_id(new));
        }
        if let Some(old) = replaced {
            // Other registries may spell a schema anew when they soft-delete it.
            let is_kept = old.id == new.id && (new.is_deleted || old.reads_like(new));
            if !is_kept && self.with_id(context, old.id).next().is_none() {
                self.faults.note_overwritten(old.key.clone(), old.id);
            }
        } else if is_like_holder.is_none() {
            // The id has a schema again, so it no longer counts as lost.
            let overwritten = &mut self.faults.overwritten;
            overwritten.retain(|key, id| *id != new.id || key.subject.context() != context);
        }
        let missing = new.targets().filter(|target| !self.versions.contains_key(target));
        self.faults.missing_targets.extend(missing);
        self.faults.missing_targets.remove(&new.key);
    }

    fn remove(&mut self, key: &VersionKey) -> Option<Version> {
        let version = self.versions.remove(key)?;
        self.by_id.remove(&(context_id(&version), key.clone()));
        self.by_guid.remove(&(version.schema.guid, key.clone()));
        for target in version.targets() {
            self.by_target.remove(&(target.clone(), key.clone()));
            if self.referring_to(&target).next().is_none() {
                self.faults.missing_targets.remove(&target);
            }
        }
        if self.referring_to(key).next().is_some() {
            self.faults.missing_targets.insert(key.clone());
        }
        if self.is_ambiguous(&version) {
            self.review_id(&context_id(&version));
        }
        self.by_identity.remove(&version);
        self.usage.subtract(version.owners(), version.bytes());
        Some(version)
    }

    /// Ends the fault of an id whose versions agree by now.
    fn review_id(&mut self, id: &ContextId) {
        let versions = || self.indexed(&self.by_id, id.clone());
        if versions().zip(versions().skip(1)).all(|(one, next)| one.reads_like(next)) {
            self.faults.ambiguous_ids.remove(id);
        }
    }

    fn set_config(&mut self, scope: Subject, config: Option<Config>) -> bool {
        let old = self.configs.remove(&scope);
        if let Some(old) = &old {
            self.usage.subtract(UsageOwner::user(old.user.as_deref()), old.bytes(&scope));
            self.faults.unsupported.remove(&scope);
        }
        if let Some(new) = config {
            self.usage.add(UsageOwner::user(new.user.as_deref()), new.bytes(&scope));
            self.faults.unsupported.extend(new.unsupported().map(|_| scope.clone()));
            self.configs.insert(scope, new);
        }
        old.is_some()
    }

    fn set_mode(&mut self, scope: Subject, mode: Option<Mode>) -> bool {
        let bytes = mode_bytes(&scope);
        let had_value = self.modes.remove(&scope).is_some();
        if had_value {
            self.usage.subtract([], bytes);
        }
        if let Some(mode) = mode {
            self.usage.add([], bytes);
            self.modes.insert(scope, mode);
        }
        had_value
    }

    fn delete(&mut self, key: RegistryKey) -> bool {
        match key {
            RegistryKey::Version(key) => {
                self.faults.overwritten.remove(&key);
                self.remove(&key).is_some()
            }
            RegistryKey::Config(scope) => self.set_config(scope, None),
            RegistryKey::Mode(scope) => self.set_mode(scope, None),
            RegistryKey::Mark => {
                self.ids.forget_mark();
                false
            }
        }
    }

    fn soft_delete_up_to(&mut self, last: &VersionKey) {
        let versions = self.versions.range_mut(VersionKey::new(&last.subject, 0)..);
        for (_, version) in versions.take_while(|(key, _)| *key <= last) {
            version.is_deleted = true;
        }
    }

    fn clear(&mut self, scope: &Subject) {
        let cleared = self.versions_in(scope).filter(|version| version.is_deleted);
        for key in cleared.map(|version| version.key.clone()).collect::<Vec<_>>() {
            self.delete(RegistryKey::Version(key));
        }
    }
}

/// Questions. Soft-deleted versions are included.
impl Registry {
    /// The offset of the next record to replay.
    pub const fn end(&self) -> Offset {
        self.end
    }

    /// An estimate of its memory.
    pub const fn bytes(&self) -> usize {
        self.usage.total() + self.spellings.bytes()
    }

    pub fn version_count(&self) -> usize {
        self.versions.len()
    }

    /// The number of ids, versions, settings and records that `GET /faults` reports.
    pub fn fault_count(&self) -> usize {
        self.faults.count() + self.spellings.unfinished().len() + usize::from(self.is_importing())
    }

    /// Whether the whole registry has the mode `IMPORT`, as a killed import leaves it.
    pub(crate) fn is_importing(&self) -> bool {
        self.mode(&Subject::new("")) == Mode::Import
    }

    /// Whether the replay needs [`compare_schemas`](crate::compare_schemas) to be complete.
    pub fn has_uncompared_schemas(&self) -> bool {
        !self.faults.uncompared_ids.is_empty()
    }

    pub(crate) const fn faults(&self) -> &Faults {
        &self.faults
    }

    /// Whether its id also names another schema.
    pub(crate) fn is_ambiguous(&self, version: &Version) -> bool {
        self.faults.ambiguous_ids.contains(&context_id(version))
    }

    /// Whether its id names another schema, or did so before the version was overwritten.
    pub(crate) fn has_unreliable_id(&self, version: &Version) -> bool {
        self.is_ambiguous(version) || self.faults.overwritten.get(&version.key) == Some(&version.id)
    }

    pub(crate) const fn spellings(&self) -> &Spellings {
        &self.spellings
    }

    pub(crate) const fn definitions(&self) -> &DefinitionCache {
        &self.definitions
    }

    pub(crate) const fn usage(&self) -> &RegistryUsage {
        &self.usage
    }

    pub(crate) const fn ids(&self) -> &Ids {
        &self.ids
    }

    pub(crate) const fn identities(&self) -> &Identities {
        &self.by_identity
    }

    pub(crate) fn version(&self, key: &VersionKey) -> Option<&Version> {
        self.versions.get(key)
    }

    /// Ordered by subject and number.
    pub(crate) fn all_versions(&self) -> impl Iterator<Item = &Version> {
        self.versions.values()
    }

    /// The oldest first.
    pub(crate) fn versions_of(
        &self,
        subject: &Subject,
    ) -> impl DoubleEndedIterator<Item = &Version> + use<'_> {
        let numbers = VersionKey::new(subject, 0)..=VersionKey::new(subject, i32::MAX);
        self.versions.range(numbers).map(|(_, version)| version)
    }

    /// The versions of a subject, of a context, or of the whole registry.
    pub(crate) fn versions_in(&self, scope: &Subject) -> impl Iterator<Item = &Version> + use<'_> {
        let is_subject = !scope.name().is_empty();
        let scope = scope.clone();
        let from_scope = self.versions.range(VersionKey::new(&scope, 0)..).map(|(_, it)| it);
        from_scope.take_while(move |version| {
            let subject = &version.key.subject;
            if is_subject {
                *subject == scope
            } else {
                subject.as_str().starts_with(scope.as_str())
            }
        })
    }

    /// The versions of the subjects whose names, with their contexts, begin with `prefix`.
    pub(crate) fn versions_with_prefix<'a>(
        &'a self,
        prefix: &'a Subject,
    ) -> impl Iterator<Item = &'a Version> {
        let following = self.versions.range(VersionKey::new(prefix, 0)..).map(|(_, it)| it);
        following
            .take_while(move |version| version.key.subject.as_str().starts_with(prefix.as_str()))
    }

    /// The scopes with settings of their own whose names begin with `prefix`.
    pub(crate) fn configured_with_prefix<'a>(
        &'a self,
        prefix: &'a Subject,
    ) -> impl Iterator<Item = &'a Subject> {
        let following = self.configs.range(prefix.clone()..).map(|(scope, _)| scope);
        following.take_while(move |scope| scope.as_str().starts_with(prefix.as_str()))
    }

    pub(crate) fn with_id(
        &self,
        context: &str,
        id: i32,
    ) -> impl Iterator<Item = &Version> + use<'_> {
        self.indexed(&self.by_id, (context.into(), id))
    }

    /// The oldest first.
    pub(crate) fn with_id_in(
        &self,
        subject: &Subject,
        id: i32,
    ) -> impl DoubleEndedIterator<Item = &Version> + use<'_> {
        let entry = |number| ((Box::from(subject.context()), id), VersionKey::new(subject, number));
        self.by_id.range(entry(0)..=entry(i32::MAX)).filter_map(|(_, key)| self.versions.get(key))
    }

    /// The subjects with the same name in other contexts, if `subject` is in the default context.
    pub(crate) fn namesakes(&self, subject: &Subject) -> impl Iterator<Item = Subject> {
        let is_plain = subject.context() == DEFAULT_CONTEXT && !subject.name().is_empty();
        let contexts = is_plain.then(|| self.ids.highest().contexts()).into_iter().flatten();
        let others = contexts.filter(|context| *context != DEFAULT_CONTEXT);
        let names = others.map(|context| Subject::within(context, subject.name()));
        names.filter(|namesake| self.versions_of(namesake).next().is_some())
    }

    /// A version in another context that has the id of `version`, and may decode records
    /// differently. With a `name`, only the subjects of that name count.
    pub(crate) fn rival(&self, version: &Version, name: Option<&str>) -> Option<&Version> {
        let others = self.ids.highest().contexts().filter(|context| *context != version.context());
        let mut holders = others.filter_map(|context| match name {
            Some(name) => self.with_id_in(&Subject::within(context, name), version.id).next_back(),
            None => self.with_id(context, version.id).next(),
        });
        holders.find(|holder| !holder.reads_like(version))
    }

    pub(crate) fn with_guid(&self, guid: Uuid) -> impl Iterator<Item = &Version> {
        self.indexed(&self.by_guid, guid)
    }

    pub(crate) fn referring_to(
        &self,
        target: &VersionKey,
    ) -> impl Iterator<Item = &Version> + use<'_> {
        self.indexed(&self.by_target, target.clone())
    }

    fn indexed<'a, P: Clone + Ord>(
        &'a self,
        index: &'a Index<P>,
        wanted: P,
    ) -> impl Iterator<Item = &'a Version> {
        let entries = index.range((wanted.clone(), VersionKey::default())..);
        let entries = entries.take_while(move |(property, _)| *property == wanted);
        entries.filter_map(|(_, key)| self.versions.get(key))
    }

    pub(crate) fn all_configs(&self) -> impl Iterator<Item = (&Subject, &Config)> {
        self.configs.iter()
    }

    pub(crate) fn all_modes(&self) -> impl Iterator<Item = (&Subject, &Mode)> {
        self.modes.iter()
    }

    pub(crate) fn own_config(&self, scope: &Subject) -> Option<&Config> {
        self.configs.get(scope)
    }

    pub(crate) fn own_mode(&self, scope: &Subject) -> Option<Mode> {
        self.modes.get(scope).copied()
    }

    /// The settings that apply. As in Confluent's registry, the nearest scope with any setting
    /// hides the others. Only `level` and `validate_new_schemas` are inherited one by one, and an
    /// alias never is.
    pub(crate) fn config(&self, scope: &Subject) -> Config {
        let nearest = scope.scopes().iter().find_map(|it| self.own_config(it));
        let all = || scope.scopes_and_registry().filter_map(|it| self.own_config(&it));
        Config {
            level: Some(all().find_map(|config| config.level).unwrap_or_default()),
            validate_new_schemas: all().find_map(|config| config.validate_new_schemas),
            alias: self.own_config(scope).and_then(|own| own.alias.clone()),
            user: None,
            ..nearest.cloned().unwrap_or_default()
        }
    }

    pub(crate) fn mode(&self, scope: &Subject) -> Mode {
        let mut global = scope.scopes_and_registry().filter(Subject::is_global);
        if global.any(|scope| self.own_mode(&scope) == Some(Mode::ReadOnlyOverride)) {
            return Mode::ReadOnlyOverride;
        }
        scope.scopes_and_registry().find_map(|it| self.own_mode(&it)).unwrap_or_default()
    }

    /// The subject for which `subject` is an alias. Aliases do not form chains.
    pub(crate) fn aliased(&self, subject: &Subject) -> Option<Subject> {
        let alias = self.own_config(subject)?.alias.as_ref()?;
        Some(Subject::within(subject.context(), alias)).filter(|it| !it.name().is_empty())
    }

    /// The records that delete a key in all its spellings.
    pub(crate) fn tombstones(&self, key: &RegistryKey) -> Vec<RegistryRecord> {
        self.spellings.tombstones(key)
    }
}

fn context_id(version: &Version) -> ContextId {
    (version.context().into(), version.id)
}

fn mode_bytes(scope: &Subject) -> usize {
    MODE_OVERHEAD_BYTES + scope.as_str().len()
}
