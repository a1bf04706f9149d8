//! Plans a new cluster from a copy of one broker's disks, such as a backup.
//!
//! The new cluster has another id and this broker only, so it knows no address of the original, and
//! the brokers of the two clusters refuse each other. The topics stay, each partition with one
//! replica, and so do users, ACLs, quotas, and the settings of groups and queues. The defaults of
//! the cluster stay, too, because other defaults could delete records. So do its rules for topics
//! and `share_disks`.

use std::sync::Arc;

use thalweg_config::Defaults;
use thalweg_protocol::mirror::EPOCHS_SKIPPED;
use thalweg_protocol::{BrokerId, ClusterId, DirectoryId};

use super::partition_draft::PartitionDraft;
use super::plan::ControllerPlan;
use super::{Refusal, attachment, producer_ids, registration, trash};
use crate::metadata::cluster_settings::{HELD_DEFAULTS, SettingEdit};
use crate::metadata::image::{Image, MIN_INSYNC_REPLICAS, Replica, Topic};
use crate::metadata::record::{
    BrokerRegistered, ClusterCreated, MetadataRecord, OPERATIONS_SINCE, SettingsChanged,
    TopicConfigChanged,
};

/// The records that lead from the empty image to cluster `cluster`, with `broker` as its only
/// broker. A partition of which the broker has no replica begins empty.
pub fn plan_new_cluster(
    image: &Image,
    broker: BrokerId,
    cluster: ClusterId,
) -> Result<Vec<MetadataRecord>, Refusal> {
    if image.broker(broker).is_none() {
        return Err(Refusal::UnknownBroker { broker });
    }
    let mut plan = ControllerPlan::on(image);
    plan.change_partitions(|_| true, |_, topic, draft| keep_only(broker, topic, draft))?;
    attachment::await_store(&mut plan, false)?;
    plan.add(trash::remove_expiries(image))?;
    let lower_minimum = |topic: &Arc<Topic>| {
        let changes = [(MIN_INSYNC_REPLICAS.to_owned(), Some(1.to_string()))].into();
        MetadataRecord::from(TopicConfigChanged { topic: topic.id, changes })
    };
    let needs_others = image.topics().filter(|topic| topic.insync_replicas_min() > 1);
    plan.add(needs_others.map(lower_minimum).collect())?;
    plan.add(vec![producer_ids::skip_lost(image)])?;
    // The copy is not migrated before its first start, so its version may lack settings.
    if image.metadata_version() >= OPERATIONS_SINCE {
        plan.add(registration::set_access_choice(image, true))?;
    }
    let keep = |record: MetadataRecord| match record {
        MetadataRecord::ClusterCreated(created) => {
            Some(ClusterCreated { cluster, controller: broker, ..created }.into())
        }
        MetadataRecord::BrokerRegistered(registered) if registered.broker == broker => {
            // The original of this broker may still listen at these addresses.
            Some(BrokerRegistered { endpoints: Vec::new(), ..registered }.into())
        }
        MetadataRecord::TopicCreated(_)
        | MetadataRecord::TopicsGone(_)
        | MetadataRecord::GroupConfigChanged(_)
        | MetadataRecord::HeadsChanged(_)
        | MetadataRecord::StoreClaimChanged(_)
        | MetadataRecord::ProducerIdsReserved(_) => Some(record),
        MetadataRecord::SettingsChanged(SettingsChanged { mut edits }) => {
            // With the broker's own report, a start without its former defaults deletes nothing.
            let is_kept = |edit: &SettingEdit| {
                Defaults::is_name(&edit.name)
                    || edit.name == HELD_DEFAULTS
                    || edit.is_of_sharing()
                    || *edit == SettingEdit::access_choice(true)
            };
            edits.retain(|edit| [BrokerId::NONE, broker].contains(&edit.broker) && is_kept(edit));
            (!edits.is_empty()).then(|| SettingsChanged { edits }.into())
        }
        other => other.is_of_access().then_some(other),
    };
    Ok(plan.image().to_records().into_iter().filter_map(keep).collect())
}

/// Makes the broker the only replica and the leader. The copy of the log may be newer than the copy
/// of the metadata, so leader epochs are skipped as in a recovery. A tiered partition gets its
/// leader when the store is attached.
fn keep_only(broker: BrokerId, topic: &Topic, draft: &mut PartitionDraft<'_>) {
    let empty = Replica { broker, directory: DirectoryId::NONE };
    let replica = draft.entry().replica(broker).cloned().unwrap_or(empty);
    draft.set_replicas(vec![replica]);
    draft.set_move(None);
    draft.set_pinned(false);
    if topic.is_tiered() {
        return draft.compare_again(EPOCHS_SKIPPED);
    }
    draft.recover(BrokerId::NONE);
    draft.lead_uncleanly(broker);
}
