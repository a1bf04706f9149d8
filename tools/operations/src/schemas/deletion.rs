//! The preview that people confirm before a version or a subject is deleted.

use futures_util::future::BoxFuture;
use thalweg_registry_client::{Registry, VersionName};

use super::subjects::{ShownVersion, show};
use crate::values::count;
use crate::{Failure, Fingerprint, Preview};

#[derive(Debug)]
pub struct SchemaDeletion {
    /// Has the subject behind an alias, and no number for the whole subject.
    pub name: VersionName,
    /// The named version, or else the latest.
    pub shown: ShownVersion,
    pub is_permanent: bool,
}

impl SchemaDeletion {
    /// Without a choice of `permanent`, only what is soft-deleted is deleted permanently.
    pub fn preview<'a>(
        registry: &'a Registry,
        name: &'a VersionName,
        permanent: Option<bool>,
    ) -> BoxFuture<'a, Result<Self, Failure>> {
        Box::pin(async move {
            let shown = show(registry, name).await?;
            let is_permanent =
                permanent.unwrap_or_else(|| shown.deleted_versions.contains(&shown.version));
            Ok(Self { name: VersionName::new(&shown.subject, name.version), shown, is_permanent })
        })
    }

    /// The consequences, for people.
    pub fn effect(&self) -> String {
        let ShownVersion { subject, version, id, .. } = &self.shown;
        let extent = if self.name.version.is_some() {
            format!("version {version} of subject {subject}, which has the id {id}")
        } else {
            format!("subject {subject} with {}", count(self.versions().len(), "version"))
        };
        if self.is_permanent {
            format!(
                "This deletes {extent}, for good. Records that use it can no longer be decoded, unless another version has the same id. It cannot be undone."
            )
        } else {
            format!(
                "This soft-deletes {extent}. Records that use it can still be decoded. Producers no longer find it, and new versions are not checked against it."
            )
        }
    }

    /// The numbers of the versions that go.
    fn versions(&self) -> Vec<i32> {
        let ShownVersion { version, versions, deleted_versions, .. } = &self.shown;
        match self.name.version {
            Some(_) => vec![*version],
            None if self.is_permanent => [versions.as_slice(), deleted_versions].concat(),
            None => versions.clone(),
        }
    }
}

/// A subject that was created anew has the same numbers, but another id for another schema.
impl Preview for SchemaDeletion {
    fn fingerprint(&self) -> Fingerprint {
        Fingerprint::of(&(&self.shown.subject, self.shown.id, self.versions(), self.is_permanent))
    }
}
