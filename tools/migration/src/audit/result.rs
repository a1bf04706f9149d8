//! The input and the result of an audit, which lists the things in the source that are neither
//! copied nor excluded. The result is stored in the target, for `status` and for later audits.

use std::collections::BTreeMap;

use thalweg_client::Admin;
use thalweg_operations::Failure;
use thalweg_operations::migration::{Change, Finding, Findings, MigrationState};

use crate::inventory::Inventory;
use crate::options::Scope;
use crate::source::Source;

#[derive(Debug, Default)]
pub(crate) struct Audit {
    /// The differences come first.
    pub(crate) findings: Vec<Finding>,
    /// For each promoted topic whose source has answered, the offsets that only the source has.
    pub(crate) records_left: BTreeMap<String, i64>,
    /// The ACLs that both clusters have.
    pub(crate) equal_acls: usize,
    /// A sentence about a queue's setting that is not copied yet, or cannot be read in the target.
    pub(crate) pending_setting: Option<String>,
    /// The facts that later audits need.
    pub(super) changes: Vec<Change>,
    /// The equal offsets of groups. Only a command stores them: a continuous copier's commits could
    /// overtake them.
    pub(crate) equal_offsets: Vec<Change>,
    /// The first reason why the findings are incomplete.
    pub(super) failure: Option<Failure>,
}

/// The things that all parts of an audit read.
pub(super) struct Clusters<'a> {
    pub(super) admin: &'a Admin,
    pub(super) source: &'a Source,
    pub(super) inventory: &'a Inventory,
    pub(super) scope: &'a Scope,
}

impl Audit {
    /// Fails if any part of the audit has failed.
    pub(crate) fn complete(mut self) -> Result<Self, Failure> {
        self.failure.take().map_or(Ok(self), Err)
    }

    /// Stores the findings for `status`.
    pub(crate) async fn store(
        &self,
        admin: &Admin,
        source: &str,
        state: &mut MigrationState,
    ) -> Result<(), Failure> {
        let mut changes = [&self.changes[..], &self.equal_offsets].concat();
        changes.push(if self.findings.is_empty() {
            Change::remove::<Findings>(source, "")
        } else {
            Change::set(source, "", &Findings::new(&self.findings))
        });
        state.refresh(admin).await?;
        state.store(admin, changes).await
    }
}
