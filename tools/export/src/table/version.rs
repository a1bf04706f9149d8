//! One version of a table, as a reader or a commit has found it.

use std::iter::successors;
use std::sync::Arc;

use iceberg::spec::{FormatVersion, TableMetadata};
use thalweg_tiering::Condition;

use super::error::TableError;

/// The property with the id of the last change that an exporter has committed. Other programs keep
/// it, whatever they merge or expire.
pub(super) const COMMIT_PROPERTY: &str = "thalweg.commit";

/// In a foreign catalog, the property with the sequence number of an exporter's last snapshot.
pub(super) const SEQUENCE_PROPERTY: &str = "thalweg.sequence-number";

#[derive(Clone)]
pub(super) struct TableVersion {
    /// In a foreign catalog, the last sequence number.
    pub(super) number: u64,
    pub(super) metadata: Arc<TableMetadata>,
    pub(super) metadata_location: String,
    /// The condition for replacing the pointer, which a foreign catalog does not have.
    pub(super) unchanged: Condition,
}

/// The parts of a version that no other program may change between the reading of rows and their
/// commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ChangeBase {
    pub(super) last_change: Option<String>,
    schema_id: i32,
    last_column_id: i32,
}

impl TableVersion {
    pub(super) fn base(&self) -> ChangeBase {
        ChangeBase {
            last_change: self.metadata.properties().get(COMMIT_PROPERTY).cloned(),
            schema_id: self.metadata.current_schema_id(),
            last_column_id: self.metadata.last_column_id(),
        }
    }

    /// Refuses the table of another program, a format that the exporter does not write, and a
    /// rollback.
    pub(super) fn checked(self) -> Result<Self, TableError> {
        let location = self.metadata.location();
        if !self.metadata.properties().contains_key(COMMIT_PROPERTY) {
            return Err(TableError::in_use(location, "it has the table of another program"));
        }
        if self.metadata.format_version() != FormatVersion::V2 {
            let problem = "was upgraded from Iceberg's format 2, the only one that the exporter writes; export to a new table";
            return Err(TableError::invalid(location, problem));
        }
        if self.is_rolled_back() {
            let problem = "was rolled back, and lacks rows that were exported; make the exporter's last snapshot current again, or export to a new table";
            return Err(TableError::invalid(location, problem));
        }
        Ok(self)
    }

    /// Whether the ancestors of the current snapshot pass over an exporter's last snapshot. A
    /// rollback keeps the properties, so the export would continue behind the lost rows.
    fn is_rolled_back(&self) -> bool {
        let stored = self.metadata.properties().get(SEQUENCE_PROPERTY);
        let Some(ours) = stored.and_then(|text| text.parse::<i64>().ok()) else { return false };
        let Some(current) = self.metadata.current_snapshot() else { return true };
        let ancestors = successors(Some(current), |snapshot| {
            let parent = self.metadata.snapshot_by_id(snapshot.parent_snapshot_id()?)?;
            (parent.sequence_number() < snapshot.sequence_number()).then_some(parent)
        });
        let mut numbers = ancestors.map(|snapshot| snapshot.sequence_number());
        numbers.find(|number| *number <= ours).is_some_and(|number| number < ours)
    }
}
