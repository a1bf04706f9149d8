//! The rules for replicas whose broker is stopping or sick, or whose directory is full or slow:
//! they are in an ISR only while it has too few healthy members.

use thalweg_protocol::{BrokerEpoch, BrokerId};

use super::partition_draft::PartitionDraft;
use super::{Refusal, election};
use crate::metadata::image::{Image, Partition, Replica, Topic};
use crate::metadata::record::{MetadataRecord, SicknessChanged};
use crate::metadata::sickness::Sickness;

/// Whether the replica may join the ISR once it has caught up. A troubled replica may if the ISR
/// needs it: otherwise one quarantine and one failure would stop all writes.
pub fn may_join_isr(
    image: &Image,
    topic: &Topic,
    partition: &Partition,
    replica: &Replica,
) -> bool {
    election::is_healthy(image, replica)
        || election::is_running(image, replica) && !has_enough(image, topic, partition)
}

/// Removes the followers that are not healthy from the ISR, if it has enough members without them.
pub(super) fn shed_troubled(image: &Image, topic: &Topic, draft: &mut PartitionDraft<'_>) {
    let partition = draft.entry();
    if !has_enough(image, topic, partition) {
        return;
    }
    let is_troubled = |replica: &&Replica| {
        replica.broker != partition.leader && !election::is_healthy(image, replica)
    };
    let troubled: Vec<BrokerId> =
        members(partition).filter(is_troubled).map(|it| it.broker).collect();
    for broker in troubled {
        draft.fence(broker);
    }
}

/// Records why a broker is in quarantine. Its troubled directories have the effect, and are
/// reported separately.
pub(crate) fn report_sickness(
    image: &Image,
    broker: BrokerId,
    epoch: BrokerEpoch,
    sickness: Option<Sickness>,
) -> Result<Vec<MetadataRecord>, Refusal> {
    let known = image.broker(broker).ok_or(Refusal::UnknownBroker { broker })?;
    let is_news = known.epoch == epoch && known.sickness != sickness;
    Ok(Vec::from_iter(is_news.then(|| SicknessChanged { broker, epoch, sickness }.into())))
}

/// Whether the ISR has `min.insync.replicas` healthy members.
pub(super) fn has_enough(image: &Image, topic: &Topic, partition: &Partition) -> bool {
    let healthy = members(partition).filter(|replica| election::is_healthy(image, replica));
    healthy.count() >= topic.insync_replicas_min().max(1)
}

fn members(partition: &Partition) -> impl Iterator<Item = &Replica> {
    partition.replicas.iter().filter(|replica| partition.isr.contains(&replica.broker))
}
