//! The content and the outcome of a commit.

use std::collections::HashMap;

use iceberg::spec::{DataFile, Operation, Schema};

use super::manifests::TableFile;
use super::names::ChangeId;
use super::version::{ChangeBase, TableVersion};

/// Everything that one commit does. It applies only to the version at which it began.
#[derive(Debug)]
pub struct Change {
    /// Files of that version.
    pub removed: Vec<TableFile>,
    /// The table's next schema, whose column ids are kept as they are.
    pub schema: Option<Schema>,
    /// The properties to set. All others stay.
    pub properties: HashMap<String, String>,
    /// The ids of the snapshots to forget. They may include the current snapshot if the change adds
    /// or removes files.
    pub expired: Vec<i64>,
    pub(super) added: Vec<DataFile>,
    pub(super) operation: Operation,
    pub(super) id: ChangeId,
    pub(super) base: ChangeBase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commit {
    Done,
    /// Another exporter has committed, perhaps on top of this very change, or the columns have
    /// changed. The table is at its newest version, and only its properties tell which rows it has.
    Conflict,
}

impl Change {
    pub(super) fn new(version: &TableVersion, operation: Operation) -> Self {
        Self {
            removed: Vec::new(),
            schema: None,
            properties: HashMap::new(),
            expired: Vec::new(),
            added: Vec::new(),
            operation,
            id: ChangeId::new(version.number + 1),
            base: version.base(),
        }
    }

    pub(super) fn has_files(&self) -> bool {
        !self.added.is_empty() || !self.removed.is_empty()
    }

    /// `None` if the change can still be committed on top of this version.
    pub(super) fn outcome_in(&self, version: &TableVersion) -> Option<Commit> {
        let found = version.base();
        if found.last_change.as_ref() == Some(&self.id.text) {
            Some(Commit::Done)
        } else {
            (found != self.base).then_some(Commit::Conflict)
        }
    }
}
