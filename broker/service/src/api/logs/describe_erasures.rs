//! Describes the orders of erasure, and the places on this broker that no order covers.
//!
//! A replica checks its broker's disks before it confirms. So the *leftovers* are only the files
//! that are kept for an operator, the disks that cannot be read, and what a replica has left on a
//! broker that it has moved away from.

use std::io;
use std::path::Path;

use thalweg_cluster::{ErasedCopy, Image, Topic};
use thalweg_partition::{Directory, ExplainedWait, PartitionTable};
use thalweg_protocol::native::{
    DescribeErasuresRequest, DescribeErasuresResponse, DescribedCopy, DescribedErasure,
    DescribedLeftover, DescribedOrder, ErasureWait, LeftoverKind,
};
use thalweg_protocol::{BrokerId, PartitionIndex, TopicId, TopicPartition};

use crate::api::in_pool::answer_all;
use crate::api::{Authorized, Call, Checked, Guard, Operation, Permit, Started};

/// Stands for all partitions of a log directory.
pub(in crate::api) const WHOLE_DIRECTORY: TopicPartition =
    TopicPartition::new(TopicId::NONE, PartitionIndex::new(-1));

impl Call for DescribeErasuresRequest {
    type Response = DescribeErasuresResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        self.topics.sort_unstable();
        self.topics.dedup();
        if let Some(view) = guard.view_to_check(Operation::Describe) {
            for topic in &self.topics {
                view.require_by_id(Operation::Describe, *topic)?;
            }
        }
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, .. }: Checked<Self>) -> Started<Self::Response> {
        // `usize::MAX` items always run in the read pool, which may wait for the disk.
        answer_all(services, usize::MAX, move |services| {
            let image = services.metadata.image();
            let table = &*services.table;
            let topics: Vec<&Topic> =
                self.topics.iter().filter_map(|id| image.topic(*id).map(|it| &**it)).collect();
            let partitions = topics.iter().flat_map(|topic| topic.partition_ids());
            let is_listed = self.lists_leftovers && !topics.is_empty();
            Ok(DescribeErasuresResponse {
                broker: table.me(),
                brokers: image.brokers().map(|broker| broker.id).collect(),
                partitions: partitions.filter_map(|it| describe(&image, table, it)).collect(),
                leftovers: if is_listed { leftovers(&image, table, &topics) } else { Vec::new() },
            })
        })
    }
}

fn describe(
    image: &Image,
    table: &PartitionTable,
    topic_partition: TopicPartition,
) -> Option<DescribedErasure> {
    let ended = image.erasures().ended(topic_partition);
    let order = image.erasures().order(topic_partition).map(|order| DescribedOrder {
        number: order.number,
        ordered: order.ordered,
        awaited: awaited_copies(image, table, topic_partition),
    });
    (ended.last > 0 || order.is_some()).then_some(DescribedErasure {
        topic: topic_partition.topic,
        partition: topic_partition.partition,
        ended: ended.last,
        ended_with_records: ended.last_with_records,
        order,
    })
}

/// The copies that have not confirmed, with the causes that this broker knows. Never touches a
/// disk.
pub(in crate::api) fn awaited_copies(
    image: &Image,
    table: &PartitionTable,
    topic_partition: TopicPartition,
) -> Vec<DescribedCopy> {
    let described = |copy| {
        let (broker, wait) = match copy {
            ErasedCopy::Replica { broker } => {
                (broker, replica_wait(image, table, topic_partition, broker))
            }
            ErasedCopy::Store => {
                let entry = image.partition(topic_partition).filter(|it| it.leader == table.me());
                let partition = entry.and_then(|_| table.get(topic_partition).ok());
                (BrokerId::NONE, partition.and_then(|it| it.erasure().store_wait()))
            }
        };
        let (wait, detail) = wait.unwrap_or((ErasureWait::Unknown, String::new()));
        DescribedCopy { broker, wait, detail }
    };
    image.awaited_copies(topic_partition).into_iter().map(described).collect()
}

fn replica_wait(
    image: &Image,
    table: &PartitionTable,
    topic_partition: TopicPartition,
    broker: BrokerId,
) -> Option<ExplainedWait> {
    if image.broker(broker).is_none_or(|known| known.fenced) {
        return Some((ErasureWait::BrokerDown, String::new()));
    }
    if broker != table.me() {
        return None;
    }
    match table.get(topic_partition) {
        Ok(partition) => partition.erasure().replica_wait(),
        Err(error) => Some((ErasureWait::Offline, error.to_string())),
    }
}

fn leftovers(image: &Image, table: &PartitionTable, topics: &[&Topic]) -> Vec<DescribedLeftover> {
    let mut found = Vec::new();
    for directory in table.directories() {
        let dir = directory.dir();
        let listed = (!dir.is_offline()).then(|| leftovers_in(directory, table.me(), topics));
        found.extend(listed.and_then(Result::ok).unwrap_or_else(|| {
            vec![leftover(LeftoverKind::OfflineDirectory, WHOLE_DIRECTORY, dir.path())]
        }));
    }
    // A directory that was unusable at the start is not in the table.
    let registered = image.broker(table.me()).into_iter().flat_map(|me| &me.directories);
    let is_open = |id| table.directories().iter().any(|it| it.dir().directory_id() == id);
    found.extend(registered.filter(|id| !is_open(**id)).map(|id| {
        let name = format!("the log directory with the id {id}");
        leftover(LeftoverKind::OfflineDirectory, WHOLE_DIRECTORY, Path::new(&name))
    }));
    found
}

fn leftovers_in(
    directory: &Directory,
    me: BrokerId,
    topics: &[&Topic],
) -> io::Result<Vec<DescribedLeftover>> {
    let dir = directory.dir();
    let mut found = Vec::new();
    for (topic, entry) in topics.iter().flat_map(|it| it.partitions.iter().map(move |at| (it, at)))
    {
        let topic_partition = TopicPartition::new(topic.id, entry.index);
        let mut add = |kind, path: &Path| found.push(leftover(kind, topic_partition, path));
        if entry.replica(me).is_some() {
            for path in dir.truncated_tails(topic_partition)? {
                add(LeftoverKind::TruncatedTail, &path);
            }
        } else if let Some(folder) = dir.any_folder_of(topic_partition) {
            add(LeftoverKind::FormerReplica, &folder);
        } else if !directory.erase_journal_below(dir.journal_mark(topic_partition)) {
            add(LeftoverKind::Journal, dir.path());
        }
    }
    // Last, because the folder of a former replica may have been set aside meanwhile.
    for (topic_partition, path) in dir.folders()?.strays {
        if topics.iter().any(|topic| topic.id == topic_partition.topic) {
            found.push(leftover(LeftoverKind::StrayFolder, topic_partition, &path));
        }
    }
    let journal = dir.damaged_journal();
    found.extend(journal.map(|it| leftover(LeftoverKind::DamagedJournal, WHOLE_DIRECTORY, &it)));
    Ok(found)
}

fn leftover(kind: LeftoverKind, topic_partition: TopicPartition, path: &Path) -> DescribedLeftover {
    let TopicPartition { topic, partition } = topic_partition;
    DescribedLeftover { kind, topic, partition, path: path.display().to_string() }
}
