//! Collects the records for a request, and the image that results from them.

use super::{Each, Refusal};
use crate::metadata::image::{Image, Partition, Topic};
use crate::metadata::record::{MetadataRecord, PartitionChanged};
use crate::metadata::replay_error::ReplayError;

use super::partition_draft::PartitionDraft;

/// The records planned so far. Each part of a request is planned on the result of the previous
/// parts.
#[derive(Clone, Debug)]
pub(crate) struct ControllerPlan {
    image: Image,
    records: Vec<MetadataRecord>,
}

impl ControllerPlan {
    pub(crate) fn on(image: &Image) -> Self {
        Self { image: image.clone(), records: Vec::new() }
    }

    /// The image that results from the records so far.
    pub(crate) const fn image(&self) -> &Image {
        &self.image
    }

    /// Adds records to the plan and applies them to its image. Refuses a kind of record that the
    /// metadata version lacks, because that record would stop the brokers of an earlier release.
    /// After a refusal the plan must be discarded.
    pub(crate) fn add(&mut self, records: Vec<MetadataRecord>) -> Result<(), Refusal> {
        let mut version = self.image.metadata_version();
        for record in &records {
            version = record.version_after(version);
            // An empty image has the version 0, and takes the records of the first version.
            if record.since() > version.max(1) {
                return Err(Refusal::NotUpgraded { found: version, needed: record.since() });
            }
        }
        let index = self.image.index();
        let term = self.image.term();
        for mut record in records {
            if let MetadataRecord::PartitionChanged(change) = &mut record {
                self.skip_epochs_of_namesakes(change);
            }
            self.image.apply_entry(index, term, std::slice::from_ref(&record))?;
            self.records.push(record);
        }
        Ok(())
    }

    /// Moves a new leader epoch above those of the other topics with the same name. A draft cannot
    /// do that, because one failure changes the leaders of both topics on the same image.
    fn skip_epochs_of_namesakes(&self, change: &mut PartitionChanged) {
        let Some(topic) = self.image.topic(change.topic) else { return };
        let planned = change.leader_epoch;
        if topic.partition(change.partition).is_some_and(|old| old.leader_epoch < planned) {
            let epoch_min = self.image.leader_epoch_min(topic.public_name(), topic.id);
            change.leader_epoch = planned.max(epoch_min);
            if change.unclean_epoch == planned {
                change.unclean_epoch = change.leader_epoch;
            }
        }
    }

    /// Like [`add`](Self::add), for all records of a request: only together must they keep the
    /// invariants. After a refusal the plan is unchanged.
    pub(crate) fn add_request(&mut self, records: Vec<MetadataRecord>) -> Result<(), Refusal> {
        let mut next = Self::on(&self.image);
        next.add(records)?;
        next.image.check_invariants(&self.image, &next.records).map_err(ReplayError::from)?;
        self.image = next.image;
        self.records.append(&mut next.records);
        Ok(())
    }

    /// Plans the parts of a request in order. Each succeeds or fails separately.
    pub(crate) fn each<A, T>(
        &mut self,
        parts: &[A],
        mut plan: impl FnMut(&Image, &A) -> Result<(Vec<MetadataRecord>, T), Refusal>,
    ) -> Result<Each<T>, Refusal> {
        let mut results = Vec::with_capacity(parts.len());
        for part in parts {
            results.push(match plan(&self.image, part) {
                Ok((records, result)) => {
                    self.add(records)?;
                    Ok(result)
                }
                Err(refusal) => Err(refusal),
            });
        }
        Ok(results)
    }

    /// Changes the partitions selected by `concerns`, all based on the current image.
    pub(super) fn change_partitions(
        &mut self,
        concerns: impl Fn(&Partition) -> bool,
        change: impl Fn(&Image, &Topic, &mut PartitionDraft<'_>),
    ) -> Result<(), Refusal> {
        let mut records = Vec::new();
        for (topic, partition) in self.image.partitions().filter(|(_, one)| concerns(one)) {
            let mut draft = PartitionDraft::new(topic, partition);
            change(&self.image, topic, &mut draft);
            records.extend(draft.finish());
        }
        self.add(records)
    }

    pub(crate) fn into_records(self) -> Vec<MetadataRecord> {
        self.records
    }
}
