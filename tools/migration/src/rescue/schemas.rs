//! Finds the late records whose schemas are missing here, or have other ids or meanings.

use std::collections::{BTreeMap, BTreeSet};

use thalweg_client::DescribedTopic;
use thalweg_operations::schemas::{SchemaLog, SchemaMismatch, schema_labels};
use thalweg_operations::values::names;
use thalweg_protocol::batch::RecordRef;
use thalweg_protocol::native::SCHEMAS_TOPIC;

use crate::inventory::{Action, Inventory};
use crate::settings::has_policy;

pub(super) struct UsedSchemas {
    /// By label, or the reason for which the schemas are not compared.
    mismatches: Result<BTreeMap<Vec<u8>, SchemaMismatch>, String>,
    /// The labels among the mismatches that late records have.
    labels: BTreeSet<Vec<u8>>,
    /// The names of the missing schemas whose labels may be just the beginnings of numbers.
    doubtful: BTreeSet<String>,
    /// By label, the names of the key schemas in whose place producers get other ids here.
    superseded: BTreeMap<Vec<u8>, String>,
    /// The names among those that late keys have.
    superseded_used: BTreeSet<String>,
    labelled: u64,
}

impl UsedSchemas {
    pub(super) fn new(schemas: Result<[SchemaLog; 2], String>, ours: &DescribedTopic) -> Self {
        let superseded = match &schemas {
            Ok([there, here]) if has_policy(ours, "compact") => {
                there.superseded_keys(here, &ours.name)
            }
            _ => BTreeMap::new(),
        };
        let mismatches = schemas.map(|[there, here]| there.mismatches(&here, &ours.name));
        Self {
            mismatches,
            labels: BTreeSet::new(),
            doubtful: BTreeSet::new(),
            superseded,
            superseded_used: BTreeSet::new(),
            labelled: 0,
        }
    }

    pub(super) fn note(&mut self, record: &RecordRef<'_>) {
        let labels = schema_labels(record);
        let in_key = labels[0].filter(|label| record.key.is_some_and(|key| key.starts_with(label)));
        self.superseded_used.extend(in_key.and_then(|label| self.superseded.get(label)).cloned());
        for (label, bytes) in labels.into_iter().zip([record.key, record.value]) {
            let Some(label) = label else { continue };
            self.labelled += 1;
            let mismatch = self.mismatches.as_ref().ok().and_then(|all| all.get(label));
            let Some(mismatch) = mismatch else { continue };
            let may_be_number = bytes
                .is_some_and(|bytes| bytes.len() == size_of::<i64>() && bytes.starts_with(label));
            // A missing schema can still be brought afterwards.
            if may_be_number && !mismatch.is_of_topic && !mismatch.is_taken {
                self.doubtful.insert(mismatch.name.clone());
            } else {
                self.labels.insert(label.to_vec());
            }
        }
    }

    pub(super) fn judge(
        &self,
        inventory: &Inventory,
        hazards: &mut Vec<String>,
        warnings: &mut Vec<String>,
    ) {
        if self.labelled == 0 {
            return;
        }
        if !inventory.sources.contains_key(SCHEMAS_TOPIC) {
            warnings.push(format!(
                "records seem to have schema ids, but the source lists no {SCHEMAS_TOPIC}; if the \
                 clusters use different registries, run `thalweg schema import` first"
            ));
        }
        let all = match &self.mismatches {
            Ok(all) => all,
            Err(cause) => return hazards.push(format!("not compared: the schemas: {cause}")),
        };
        let [taken, missing] = [true, false].map(|is_taken| {
            let used = self.labels.iter().filter_map(|label| all.get(label));
            names(used.filter(|it| it.is_taken == is_taken).map(|it| it.name.clone()))
        });
        if !taken.is_empty() {
            hazards.push(format!(
                "records would be misread, because their ids have other schemas here: {taken}; \
                 instead, register their schemas here, and publish their JSON with those"
            ));
        }
        let remedy = match inventory.action(SCHEMAS_TOPIC) {
            Action::Promoted => "migrate rescue _schemas",
            Action::Create | Action::Follow(_) => "migrate --once --topic _schemas",
            Action::Leave(_) => "schema import",
        };
        if !self.superseded_used.is_empty() {
            hazards.push(format!(
                "deleted or replaced values would come back, because producers here write keys with \
                 other schema ids than {}; instead, publish their JSON with this cluster's key schema",
                names(self.superseded_used.iter().cloned())
            ));
        }
        if !self.doubtful.is_empty() {
            warnings.push(format!(
                "keys or values of 8 bytes are taken for numbers; if they have the schemas with {}, \
                 run `thalweg {remedy}`, too",
                names(self.doubtful.iter().cloned())
            ));
        }
        if !missing.is_empty() {
            hazards.push(format!(
                "records would be undecodable, because their schemas are missing here: {missing}; \
                 run `thalweg {remedy}` first"
            ));
        }
    }
}
