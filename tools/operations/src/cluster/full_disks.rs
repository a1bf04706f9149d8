//! Full disks in the results of commands: tells whether a change has freed space on them.

use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::Admin;
use thalweg_client::admin::{DescribedBroker, DescribedDirectory};

use crate::broker_state::full_directories;
use crate::clock::Started;

/// A broker looks for space to free twice a second, and may have to copy a part of a segment.
const FREEING_MAX: Duration = Duration::from_secs(4);

const PAUSE: Duration = Duration::from_millis(250);

/// The free space changes by less than this when a broker writes only checkpoints and metadata.
const FREED_BYTES_MIN: u64 = 256 * 1024;

/// The brokers with a full disk at one moment.
#[derive(Debug)]
pub struct FullDisks {
    brokers: Vec<DescribedBroker>,
}

impl FullDisks {
    /// Finds none if the cluster cannot be described, for example for lack of rights.
    pub async fn find(admin: &Admin) -> Self {
        let mut brokers = admin.overview().await.map_or_default(|it| it.cluster.brokers);
        brokers.retain(|broker| full_directories(broker).next().is_some());
        Self { brokers }
    }

    /// Like [`Self::find`], among the brokers that have replicas of `topic`.
    pub fn of_topic<'a>(admin: &'a Admin, topic: &'a str) -> BoxFuture<'a, Self> {
        Box::pin(async move {
            let mut full = Self::find(admin).await;
            if !full.is_empty()
                && let Ok(topic) = admin.describe_topic_metadata(topic).await
            {
                full.brokers.retain(|broker| {
                    topic.partitions.iter().any(|one| one.replicas.contains(&broker.id))
                });
            }
            full
        })
    }

    pub(crate) fn brokers(&self) -> &[DescribedBroker] {
        &self.brokers
    }

    pub const fn is_empty(&self) -> bool {
        self.brokers.is_empty()
    }

    /// Call this after a change that may delete records. Waits a moment for space, and returns a
    /// warning for each full disk that has got none.
    pub fn not_freed(mut self, admin: &Admin) -> BoxFuture<'_, Vec<String>> {
        Box::pin(async move {
            let started = Started::now();
            while !self.brokers.is_empty() && started.elapsed() < FREEING_MAX {
                tokio::time::sleep(PAUSE).await;
                let later = Self::find(admin).await;
                for broker in &mut self.brokers {
                    broker.directories.retain(|before| later.has_no_more_space(before));
                }
                self.brokers.retain(|broker| !broker.directories.is_empty());
            }
            let warnings = self.brokers.iter().flat_map(|broker| {
                full_directories(broker).map(|directory| {
                    format!(
                        "warning: nothing was freed so far in {} of broker {}, whose disk is still \
                         full. The broker may still be copying the rest of a segment; if \
                         `thalweg cluster status` shows no change within a minute, delete more records",
                        directory.path, broker.id
                    )
                })
            });
            warnings.collect()
        })
    }

    fn has_no_more_space(&self, before: &DescribedDirectory) -> bool {
        let mut full = self.brokers.iter().flat_map(full_directories);
        full.any(|now| now.id == before.id && now.free_bytes < before.free_bytes + FREED_BYTES_MIN)
    }
}
