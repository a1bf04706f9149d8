//! Moves replicas into the folders that a file of `thalweg cluster move` names for them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use thalweg_client::admin::DescribedBroker;
use thalweg_client::{Admin, BrokerId, PartitionIndex};
use thalweg_command::console::Console;
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use thalweg_protocol::DirectoryId;

use super::disks::{LIST, is_same_folder, remaining_of};
use super::plan_file::Placement;
use super::watch::WaitLimit;

/// The longest wait for a broker to create the replicas that move to it.
const CREATION_WAIT_MAX: Duration = Duration::from_secs(30);

const POLL: Duration = Duration::from_millis(100);

/// The replicas that are to move into one folder.
pub(super) struct FolderOrder {
    broker: DescribedBroker,
    folder: String,
    replicas: Vec<(String, PartitionIndex)>,
}

impl FolderOrder {
    /// Changes nothing. Leaves out the replicas that are in their folders, and fails for a folder
    /// that its broker lacks.
    pub(super) async fn plan(
        admin: &Admin,
        placements: &[Placement],
    ) -> Result<Vec<Self>, Failure> {
        let mut named: BTreeMap<(BrokerId, &str), Vec<_>> = BTreeMap::new();
        for Placement { topic, partition, folders, .. } in placements {
            for (broker, folder) in folders {
                let replica = (topic.clone(), PartitionIndex::new(*partition));
                named.entry((*broker, folder)).or_default().push(replica);
            }
        }
        let mut orders = Vec::new();
        if named.is_empty() {
            return Ok(orders);
        }
        let brokers = admin.overview().await?.cluster.brokers;
        for ((id, folder), replicas) in named {
            let broker = brokers.iter().find(|broker| broker.id == id);
            let mut directories = broker.into_iter().flat_map(|broker| &broker.directories);
            let directory = directories.find(|it| is_same_folder(folder, &it.path));
            let Some((broker, directory)) = broker.zip(directory) else {
                let folder = values::printable(folder);
                let text = format!("broker {id} shows no folder {folder}; nothing was changed");
                let hint = "name a folder that `thalweg cluster disks` lists, or write \"any\"";
                return Err(Failure::failed(text).with_hint(hint));
            };
            // A broker with one folder has no choice.
            if broker.directories.len() > 1 {
                let folder = directory.path.clone();
                let mut order = Self { broker: broker.clone(), folder, replicas };
                order.replicas = order.absent(admin, |it| it == directory.id).await?;
                orders.extend((!order.replicas.is_empty()).then_some(order));
            }
        }
        Ok(orders)
    }

    /// Such as `events:0 into /disk2 on broker 1`.
    pub(super) fn describe(&self) -> String {
        let replicas = self.replicas.iter().map(|(topic, index)| (topic.as_str(), index.get()));
        let folder = values::printable(&self.folder);
        format!("{} into {folder} on broker {}", values::partitions(replicas), self.broker.id)
    }

    /// Call this after the moves between brokers have begun.
    pub(super) async fn start(&self, admin: &Admin) -> Result<(), Failure> {
        let created = async {
            while !self.absent(admin, |_| true).await.is_ok_and(|absent| absent.is_empty()) {
                tokio::time::sleep(POLL).await;
            }
        };
        // After the timeout, the broker's refusal names the replica that it lacks.
        _ = tokio::time::timeout(CREATION_WAIT_MAX, created).await;
        let ordered = admin.move_to_disk(self.broker.id, &self.folder, self.replicas.clone()).await;
        let hint = "the moves between brokers go on; repeat the command for the folders";
        ordered.map_err(|error| Failure::from(error).with_hint(hint))
    }

    pub(super) async fn wait(
        &self,
        admin: &Admin,
        limit: WaitLimit,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let remaining = async || {
            let mut moves = admin.disk_moves_of(self.broker.id).await?.moves;
            moves
                .retain(|moving| self.replicas.contains(&(moving.topic.clone(), moving.partition)));
            Ok(remaining_of(&moves, &[]))
        };
        limit.poll(console, LIST, remaining).await
    }

    /// The replicas that are in none of the directories which `counts` selects.
    async fn absent(
        &self,
        admin: &Admin,
        counts: impl Fn(DirectoryId) -> bool,
    ) -> Result<Vec<(String, PartitionIndex)>, Failure> {
        let contents = admin.disk_contents(&self.broker).await?;
        let topics = contents.iter().filter(|it| counts(it.directory)).flat_map(|it| &it.topics);
        let mut present = BTreeSet::new();
        for topic in topics.filter(|topic| !topic.is_trashed) {
            present.extend(topic.partitions.keys().map(|index| (topic.name.as_deref(), *index)));
        }
        let mut absent = self.replicas.clone();
        absent.retain(|(topic, index)| !present.contains(&(Some(topic.as_str()), *index)));
        Ok(absent)
    }
}
