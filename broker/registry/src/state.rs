//! The state that results from the records of `_schemas`, with its indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use thalweg_foundation::invariant;
use thalweg_foundation::invariants::Violation;
use thalweg_protocol::{LeaderEpoch, Offset};
use uuid::Uuid;

use crate::identities::Identities;
use crate::ids::Ids;
use crate::record::{Entry, Key, Record};
use crate::schema::Version;
use crate::settings::{Config, Level, Mode};
use crate::subject::{Subject, VersionKey};

/// An estimate of the memory of a level, a mode or a spelling, besides its texts.
const ENTRY_OVERHEAD_BYTES: usize = 160;

/// The versions that have a property `P`.
type Index<P> = BTreeSet<(P, VersionKey)>;

#[derive(Clone, Debug)]
pub struct Registry {
    /// All records below this offset are replayed.
    end: Offset,
    versions: BTreeMap<VersionKey, Version>,
    /// By context and id.
    by_id: Index<(Box<str>, i32)>,
    by_guid: Index<Uuid>,
    /// By each version to which they refer.
    by_target: Index<VersionKey>,
    by_identity: Identities,
    configs: BTreeMap<Subject, Config>,
    modes: BTreeMap<Subject, Mode>,
    /// The other spellings in which the log has a key. Each needs its own tombstone, or compaction would keep its value.
    spellings: BTreeMap<Key, BTreeSet<Bytes>>,
    ids: Ids,
    bytes: usize,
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
            spellings: BTreeMap::new(),
            ids: Ids::default(),
            bytes: 0,
        }
    }
}

/// Replay.
impl Registry {
    /// Applies a committed record of a batch with this leader epoch. An error says why the record was skipped.
    pub fn replay(
        &mut self,
        offset: Offset,
        epoch: LeaderEpoch,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<(), String> {
        self.pass(offset.next());
        let spelling = key.ok_or("the record has no key")?;
        let key = match Entry::decode(offset, spelling, value)? {
            Entry::Version(version) => {
                let key = Key::Version(version.key.clone());
                self.insert(version);
                key
            }
            Entry::Config(scope, config) => {
                self.set_config(&scope, Some(config));
                Key::Config(scope)
            }
            Entry::Mode(scope, mode) => {
                self.set_mode(&scope, Some(mode));
                Key::Mode(scope)
            }
            Entry::Mark(mark) => {
                self.ids.replay_mark(mark, epoch);
                return Ok(());
            }
            Entry::Tombstone(key) => {
                self.delete(&key, spelling);
                return Ok(());
            }
            Entry::DeleteSubject(last) => {
                self.soft_delete_up_to(&last);
                return Ok(());
            }
            Entry::ClearSubject(scope) => {
                self.clear(&scope);
                return Ok(());
            }
            Entry::Nothing => return Ok(()),
        };
        if key.encode() != spelling
            && self.spellings.entry(key).or_default().insert(Bytes::copy_from_slice(spelling))
        {
            self.bytes += ENTRY_OVERHEAD_BYTES + spelling.len();
        }
        Ok(())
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

    pub fn check_invariants(&self) -> Result<(), Violation> {
        let (versions, ids, guids) = (self.versions.len(), self.by_id.len(), self.by_guid.len());
        let identities = self.by_identity.len();
        let are_indexed = [ids, guids, identities] == [versions; 3];
        invariant!(
            are_indexed,
            "each version is in each index once",
            versions,
            ids,
            guids,
            identities
        );
        Ok(())
    }

    fn insert(&mut self, mut version: Version) {
        let (context, key) = (version.key.subject.context(), &version.key);
        // Versions with the same id share the memory and the identity of their schema.
        let holder = self.with_id(context, version.id).next().map(|it| Arc::clone(&it.schema));
        let own = &version.schema;
        if let Some(shared) = holder.filter(|it| it.guid == own.guid && it.content == own.content) {
            version.schema = shared;
        }
        self.remove(key);
        self.ids.replay_id(context, version.id);
        self.by_id.insert(((context.into(), version.id), key.clone()));
        self.by_guid.insert((version.schema.guid, key.clone()));
        self.by_target.extend(version.targets().map(|target| (target, key.clone())));
        self.by_identity.update(&version);
        self.bytes += version.bytes();
        self.versions.insert(key.clone(), version);
    }

    fn remove(&mut self, key: &VersionKey) {
        let Some(version) = self.versions.remove(key) else { return };
        self.by_id.remove(&((version.context().into(), version.id), key.clone()));
        self.by_guid.remove(&(version.schema.guid, key.clone()));
        for target in version.targets() {
            self.by_target.remove(&(target, key.clone()));
        }
        self.by_identity.remove(&version);
        self.bytes -= version.bytes();
    }

    fn set_config(&mut self, scope: &Subject, config: Option<Config>) {
        let bytes = |config: &Config| {
            ENTRY_OVERHEAD_BYTES
                + scope.as_str().len()
                + config.alias.as_ref().map_or(0, String::len)
        };
        self.bytes -= self.configs.remove(scope).as_ref().map_or(0, bytes);
        self.bytes += config.as_ref().map_or(0, bytes);
        self.configs.extend(config.map(|config| (scope.clone(), config)));
    }

    fn set_mode(&mut self, scope: &Subject, mode: Option<Mode>) {
        let bytes = |_: Mode| ENTRY_OVERHEAD_BYTES + scope.as_str().len();
        self.bytes -= self.modes.remove(scope).map_or(0, bytes);
        self.bytes += mode.map_or(0, bytes);
        self.modes.extend(mode.map(|mode| (scope.clone(), mode)));
    }

    fn delete(&mut self, key: &Key, spelling: &[u8]) {
        match key {
            Key::Version(key) => self.remove(key),
            Key::Config(scope) => self.set_config(scope, None),
            Key::Mode(scope) => self.set_mode(scope, None),
            Key::Mark => self.ids.forget_mark(),
        }
        let Some(spellings) = self.spellings.get_mut(key) else { return };
        if spellings.remove(spelling) {
            self.bytes -= ENTRY_OVERHEAD_BYTES + spelling.len();
        }
        if spellings.is_empty() {
            self.spellings.remove(key);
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
            self.remove(&key);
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
        self.bytes
    }

    pub fn version_count(&self) -> usize {
        self.versions.len()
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
        let (scope, is_subject) = (scope.clone(), !scope.name().is_empty());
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

    pub(crate) fn with_id(
        &self,
        context: &str,
        id: i32,
    ) -> impl Iterator<Item = &Version> + use<'_> {
        self.indexed(&self.by_id, (context.into(), id))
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

    pub(crate) fn level(&self, scope: &Subject) -> Level {
        scope.scopes().iter().find_map(|it| self.own_config(it)?.level).unwrap_or_default()
    }

    pub(crate) fn mode(&self, scope: &Subject) -> Mode {
        let overriding =
            self.own_mode(&Subject::default()).filter(|it| *it == Mode::ReadOnlyOverride);
        let nearest = || scope.scopes().iter().find_map(|it| self.own_mode(it));
        overriding.or_else(nearest).unwrap_or_default()
    }

    /// The subject for which `subject` is an alias. Aliases do not form chains.
    pub(crate) fn aliased(&self, subject: &Subject) -> Option<Subject> {
        let alias = self.own_config(subject)?.alias.as_ref()?;
        Some(Subject::within(subject.context(), alias)).filter(|it| !it.name().is_empty())
    }

    /// The records that delete a key in all its spellings.
    pub(crate) fn tombstones(&self, key: &Key) -> Vec<Record> {
        let others = self.spellings.get(key).into_iter().flatten().cloned();
        others.chain([key.encode()]).map(|key| Record { key, value: None }).collect()
    }
}
