//! Requests the figures from the brokers at regular intervals, with a deadline for each round of requests.

use std::time::Duration;

use thalweg_client::{Admin, AdminError, DescribedGroup};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::sample::{RoundResult, Sample};
use super::unknown::{self, Unknown};
use crate::clock::Started;
use crate::failure::Failure;

/// Runs until the receiver is dropped. The channel is bounded, so a slow screen slows the rounds down.
pub(super) async fn rounds(
    admin: Admin,
    started: Started,
    (interval, deadline): (Duration, Duration),
    results: mpsc::Sender<RoundResult>,
) {
    loop {
        let round = match timeout(deadline, sample(&admin, started)).await {
            Ok(Ok(sample)) => RoundResult::Sample(Box::new(sample)),
            Ok(Err(error)) => RoundResult::Silence { reason: error.to_string() },
            Err(_) => RoundResult::Silence { reason: format!("no answer within {deadline:?}") },
        };
        if results.send(round).await.is_err() {
            return;
        }
        sleep(interval).await;
    }
}

pub(super) async fn sample(admin: &Admin, started: Started) -> Result<Sample, AdminError> {
    let (cluster, brokers, topics, groups) = tokio::join!(
        admin.describe_cluster(),
        admin.describe_brokers(),
        admin.describe_topics(),
        groups(admin)
    );
    let (mut cluster, brokers) = (cluster?, brokers?);
    for own in brokers {
        // The broker that answered for the cluster knows only its own directories and connections.
        if let Some(broker) = cluster.brokers.iter_mut().find(|broker| broker.id == own.id) {
            broker.directories = own.directories;
            broker.native_connections = own.native_connections;
            broker.kafka_connections = own.kafka_connections;
        }
    }
    let (groups, groups_unknown) = match groups {
        Ok((groups, unknown)) => (Ok(groups), unknown),
        Err(error) => (Err(error.to_string()), Vec::new()),
    };
    Ok(Sample { cluster, topics: topics?, groups, groups_unknown, at: started.elapsed() })
}

/// The groups that can be listed and described, and the errors for the others.
async fn groups(admin: &Admin) -> Result<(Vec<DescribedGroup>, Vec<Unknown>), AdminError> {
    let listing = admin.list_groups(&[]).await?;
    let names: Vec<String> = listing.groups.into_iter().map(|it| it.group).collect();
    let mut described =
        if names.is_empty() { Vec::new() } else { admin.describe_groups(&names).await? };
    let unknown = unknown::by_cause(&listing.missing, &described);
    described.retain(|it| it.error.is_none());
    Ok((described, unknown))
}

/// Requests two samples, from which rates can be computed. Any error is final.
pub(super) async fn twice(admin: &Admin, interval: Duration) -> Result<[Sample; 2], Failure> {
    let started = Started::now();
    let first = sample(admin, started).await?;
    sleep(interval).await;
    Ok([first, sample(admin, started).await?])
}
