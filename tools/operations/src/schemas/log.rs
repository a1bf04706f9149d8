//! Compares two registries by the records of their topics `_schemas`, and brings the versions that
//! the source of a migration has got after the promotion into the cluster's registry.
//!
//! A *label* is the beginning of a key, value or schema header: a zero and an id, or a one and a
//! guid. Rescued versions keep their labels, and never replace a version.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde::Deserialize;
use serde::de::IgnoredAny;
use thalweg_client::{Admin, Offset};
use thalweg_protocol::batch::RecordRef;
use thalweg_schemas::{
    KEY_SCHEMA_HEADER, Registry, VALUE_SCHEMA_HEADER, Version, VersionName, escaped, schema_id,
    split_context,
};

use super::change::settings;
use super::comparison::targets;
use super::modes::TargetModes;
use crate::{Failure, FailureKind};

const ID_LABEL_BYTES: usize = 5;
const GUID_LABEL_BYTES: usize = 17;

/// The labels of a record's key and value. A header takes precedence.
pub fn schema_labels<'a>(record: &RecordRef<'a>) -> [Option<&'a [u8]>; 2] {
    [(KEY_SCHEMA_HEADER, record.key), (VALUE_SCHEMA_HEADER, record.value)].map(|(name, bytes)| {
        let header = record.headers.last(name).flatten();
        let bytes = header.unwrap_or(bytes?);
        if header.is_some() && bytes.starts_with(&[1]) {
            return bytes.get(..GUID_LABEL_BYTES);
        }
        schema_id(bytes).and(bytes.get(..ID_LABEL_BYTES))
    })
}

#[derive(Deserialize)]
struct StoredKey {
    keytype: String,
    subject: String,
    version: i32,
    /// In Redpanda, a record counts only at this offset.
    seq: Option<i64>,
}

#[derive(Clone, Debug, Deserialize)]
struct StoredVersion {
    #[serde(flatten)]
    version: Version,
    md5: Option<String>,
    #[serde(default)]
    deleted: bool,
    #[serde(skip)]
    offset: i64,
}

impl StoredVersion {
    fn guid(&self) -> Option<[u8; 16]> {
        BASE64_STANDARD.decode(self.md5.as_ref()?).ok()?.try_into().ok()
    }
}

/// A schema of the source that the target does not have under the same label.
#[derive(Clone, Debug)]
pub struct SchemaMismatch {
    /// Such as `id 7 (orders-value@2)`.
    pub name: String,
    /// Whether the label has another schema in the target, and not just none.
    pub is_taken: bool,
}

/// The versions in a topic `_schemas`, including those that are soft-deleted.
#[derive(Debug, Default)]
pub struct SchemaLog {
    versions: BTreeMap<VersionName, StoredVersion>,
}

impl SchemaLog {
    /// Skips unreadable records, as the registry does.
    pub fn replay(&mut self, record: &RecordRef<'_>) {
        let key = serde_json::from_slice::<StoredKey>(record.key.unwrap_or_default());
        let Some(key) = key.ok().filter(|key| key.keytype == "SCHEMA") else { return };
        let name = VersionName::new(&key.subject, key.version);
        let Some(value) = record.value else {
            self.versions.remove(&name);
            return;
        };
        let offset = record.offset.get();
        if let Ok(stored) = serde_json::from_slice::<StoredVersion>(value)
            && key.seq.is_none_or(|seq| seq == offset)
        {
            self.versions.insert(name, StoredVersion { offset, ..stored });
        }
    }

    /// The labels that readers of `topic` would not resolve to the same schemas in `target`.
    pub fn mismatches(&self, target: &Self, topic: &str) -> BTreeMap<Vec<u8>, SchemaMismatch> {
        let known = target.by_label(topic);
        let mut found = BTreeMap::new();
        for (label, theirs) in self.by_label(topic) {
            let ours = known.get(&label);
            if ours.is_none_or(|ours| target.texts(ours) != self.texts(theirs)) {
                let mismatch = SchemaMismatch { name: title(theirs), is_taken: ours.is_some() };
                found.insert(label, mismatch);
            }
        }
        found
    }

    /// Readers prefer the subjects of their topic, and then the default context.
    fn by_label(&self, topic: &str) -> BTreeMap<Vec<u8>, &Version> {
        let mut all: Vec<_> = self.versions.values().collect();
        all.sort_by_key(|stored| {
            let (context, name) = split_context(&stored.version.subject);
            (matches!(name.strip_prefix(topic), Some("-key" | "-value")), context.is_empty())
        });
        let mut found = BTreeMap::new();
        for stored in all {
            let version = &stored.version;
            found.insert([&[0_u8][..], &version.id.to_be_bytes()].concat(), version);
            if let Some(guid) = stored.guid() {
                found.insert([&[1_u8][..], &guid].concat(), version);
            }
        }
        found
    }

    /// The text of a version, and the texts of all that it refers to.
    fn texts<'a>(&'a self, root: &'a Version) -> Vec<&'a str> {
        let mut texts = vec![root.document.schema.as_str()];
        let mut seen = BTreeSet::new();
        let mut waiting = targets(root);
        while let Some(name) = waiting.pop() {
            if let Some(stored) = self.versions.get(&name)
                && seen.insert(name)
            {
                texts.push(&stored.version.document.schema);
                waiting.extend(targets(&stored.version));
            }
        }
        texts
    }

    fn of_subject(&self, subject: &str) -> Vec<&Version> {
        let names = VersionName::new(subject, 0)..=VersionName::new(subject, i32::MAX);
        self.versions.range(names).map(|(_, stored)| &stored.version).collect()
    }

    /// The form in which `target` can take a version; `None` if it has the version already.
    fn adapt(
        &self,
        theirs: &StoredVersion,
        target: &Self,
    ) -> Result<Option<StoredVersion>, String> {
        let Version { subject, id, .. } = &theirs.version;
        let texts = self.texts(&theirs.version);
        let is_taken = target.versions.values().map(|stored| &stored.version).any(|ours| {
            ours.id == *id
                && split_context(&ours.subject).0 == split_context(subject).0
                && target.texts(ours) != texts
        });
        if is_taken {
            return Err("its id has another schema here".to_owned());
        }
        let siblings = target.of_subject(subject);
        if siblings.iter().any(|ours| ours.id == *id) {
            return Ok(None);
        }
        let mut copy = theirs.clone();
        if let Some(guid) = theirs.guid() {
            copy.version.document.guid = Some(format!("{:032x}", u128::from_be_bytes(guid)));
        }
        let references = copy.version.document.references.iter_mut().flatten();
        for (reference, name) in references.zip(targets(&theirs.version)) {
            let wanted = self.versions.get(&name).map(|stored| self.texts(&stored.version));
            let mut equal = target.of_subject(&name.subject);
            equal.retain(|ours| Some(target.texts(ours)) == wanted);
            let found = equal.iter().min_by_key(|ours| ours.version != reference.version);
            reference.version = found.ok_or_else(|| format!("it needs {name}"))?.version;
        }
        // Nobody has checked the compatibility with the target's own versions, so they stay latest.
        let has_forked = siblings.iter().any(|ours| {
            self.versions.get(&ours.name()).is_none_or(|stored| stored.version.id != ours.id)
        });
        if has_forked && let Some(last) = siblings.last() {
            copy.version.version = last.version.saturating_add(1);
            copy.deleted = true;
        }
        Ok(Some(copy))
    }
}

fn title(version: &Version) -> String {
    format!("id {} ({})", version.id, version.name())
}

/// The plan for the versions that only the source has.
#[derive(Debug, Default)]
pub struct SchemaRescue {
    versions: Vec<StoredVersion>,
    /// A sentence for each version that is added.
    pub additions: Vec<String>,
    /// A sentence for each version that is left out.
    pub conflicts: Vec<String>,
}

impl SchemaRescue {
    /// Takes only versions from `start` on, because the target may have deleted earlier versions.
    pub fn plan(source: &SchemaLog, mut target: SchemaLog, start: Offset) -> Self {
        let mut late: Vec<_> =
            source.versions.values().filter(|stored| stored.offset >= start.get()).collect();
        // A version has more texts than each version that it refers to.
        late.sort_by_cached_key(|stored| source.texts(&stored.version).len());
        let mut plan = Self::default();
        for theirs in late {
            let schema = format!("the source's schema with {}", title(&theirs.version));
            match source.adapt(theirs, &target) {
                Ok(None) => {}
                Ok(Some(copy)) => {
                    let name = copy.version.name();
                    let state = if copy.deleted { ", soft-deleted, for readers only" } else { "" };
                    plan.additions.push(format!("{schema} becomes {name}{state}"));
                    target.versions.insert(name, copy.clone());
                    plan.versions.push(copy);
                }
                Err(cause) => plan.conflicts.push(format!("{schema} is left out: {cause}")),
            }
        }
        plan
    }

    pub async fn write(&self, admin: &Admin) -> Result<(), Failure> {
        let target = Registry::of_cluster(admin.clone());
        if settings(&target, None).await?.mode == "IMPORT" {
            let text = "the registry is in the mode IMPORT\n  hint: after an interrupted rescue, \
                        check that the versions which it has announced as soft-deleted are not \
                        live, and run `thalweg schema set --mode readwrite`";
            return Err(Failure::new(FailureKind::Conflict, text));
        }
        let mut modes = TargetModes::default();
        let written = self.import(&target, &mut modes).await;
        written.and(modes.restore(&target).await)
    }

    async fn import(&self, target: &Registry, modes: &mut TargetModes) -> Result<(), Failure> {
        for StoredVersion { version, deleted, .. } in &self.versions {
            modes.allow_import(target, &version.subject).await?;
            let path = format!("/subjects/{}/versions", escaped(&version.subject));
            target.send::<IgnoredAny>("POST", &path, version).await?;
            if *deleted {
                let name = version.name();
                target.delete::<IgnoredAny>(&name.path()).await.map_err(|error| {
                    Failure::failed(format!("{error}\n  hint: run `thalweg schema delete {name}`"))
                })?;
            }
        }
        Ok(())
    }
}
