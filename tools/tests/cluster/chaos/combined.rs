//! The work that `ALL=1` adds to a run, in a secured cluster.

use std::time::Duration;

use thalweg_client::Client;
use thalweg_harness::say;
use thalweg_test::history::Journal;

use super::backups::Backups;
use super::erasures::Erasures;
use super::features::FeatureCounts;
use super::kafka::KafkaClients;
use super::mirrors::Mirrors;
use super::users::Users;
use super::visitors::Visitors;
use crate::cluster::brokers::{BROKERS, Cluster, lead};
use crate::cluster::registry::{self, Rivals};
use crate::cluster::stored;
use crate::cluster::workload::{COMPACTED, create_topics, start_load_with_pause};
use crate::load::Load;

/// Makes 50 records per second.
const COMPACTED_PAUSE: Duration = Duration::from_millis(500);

/// The interval at which the rivals register a schema.
const RIVALS_PACE: Duration = Duration::from_secs(1);

pub struct Combined {
    users: Users,
    compacted: Load,
    rivals: Rivals,
    mirrors: Mirrors,
    backups: Backups,
    erasures: Erasures,
    visitors: Visitors,
    kafka: KafkaClients,
}

impl Combined {
    pub async fn start(
        cluster: &Cluster,
        users: Users,
        application: &Client,
        journal: &Journal,
    ) -> Self {
        create_topics(application, &[COMPACTED]).await;
        let addresses = cluster.addresses();
        let anonymous = users.keys.client(&addresses).build().unwrap();
        Self {
            compacted: start_load_with_pause(application, &[COMPACTED], COMPACTED_PAUSE).await,
            rivals: Rivals::start(|place| users.application(&cluster.address(place)), RIVALS_PACE),
            mirrors: Mirrors::start(cluster, application, journal).await,
            erasures: Erasures::start(cluster).await,
            backups: Backups::start(cluster, journal),
            visitors: Visitors::start(users.visitor(&addresses), anonymous, journal.clone()),
            kafka: KafkaClients::start(cluster.client(), || users.kafka_application(&addresses))
                .await,
            users,
        }
    }

    pub fn counts(&self) -> FeatureCounts {
        vec![
            ("records written to the compacted topic", self.compacted.acknowledged()),
            ("subjects won by one of three rival schemas", self.rivals.subjects()),
            ("mirrored records delivered by a queue", self.mirrors.delivered()),
            ("backups completed", self.backups.completed()),
            ("erasures completed", self.erasures.completed()),
            ("rounds in which all visitors were refused", self.visitors.refused()),
            ("records acknowledged with Kafka's acks=1", self.kafka.acknowledged()),
            ("restarts of a group that begins at the end", self.kafka.restarts()),
        ]
    }

    /// Call this after the last fault, so that the last backup has begun during the faults.
    pub fn stop_backups(&self) {
        self.backups.stop();
    }

    /// Ends the work, and checks the result. No transaction may be open.
    pub async fn finish(self, cluster: &Cluster) {
        drop(self.visitors);
        let client = cluster.client();
        let backup = self.backups.finish().await;
        let schemas = self.rivals.finish().await;
        let sent = self.compacted.acknowledged();
        let compacted = self.compacted.finish().await.journal;
        self.kafka.finish().await;
        self.erasures.finish(cluster).await;
        self.mirrors.finish(cluster).await;
        let mut stored = Vec::new();
        for place in 0..BROKERS {
            lead(&client.admin(), &[COMPACTED, registry::TOPIC], place).await;
            schemas.check(&client.admin()).await;
            stored.push(stored::check(&client, &compacted).await as u64);
        }
        let summary = format!("compaction has left {stored:?} of {sent} records on the brokers");
        assert!(stored.iter().any(|count| *count < sent), "vacuous: {summary}");
        say(&summary);
        backup.check(cluster, &self.users, &compacted).await;
    }
}
