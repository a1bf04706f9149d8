//! Requests the figures from the brokers at regular intervals, with a deadline for each round of
//! requests.
//!
//! A broker is *silent* if it does not answer this client, and *sick* if it runs, but other brokers
//! take over its duties.

use std::time::Duration;

use futures_util::TryFutureExt;
use futures_util::future::BoxFuture;
use thalweg_client::admin::{
    ClientListing, ClientQuery, ClusterDescription, ClusterId, DescribedGroup, ListedGroup,
};
use thalweg_client::{Admin, AdminError, BrokerId, ErrorCode};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use super::queue::Queues;
use super::sample::{RoundResult, Sample};
use super::unknown::{self, Unknown};
use crate::clock::Started;
use crate::failure::Failure;
use crate::health::{self, Health};
use crate::remote::remote_sizes;
use crate::transactions::Holds;

/// The time for the groups while a broker is silent or sick. It may be their coordinator, and must
/// not delay the other figures.
const GROUPS_WHILE_UNHEALTHY_MAX: Duration = Duration::from_secs(1);

/// The time for the moves. Their progress comes from the controller, which must not delay the other
/// figures either.
const MOVES_MAX: Duration = Duration::from_secs(1);

/// The time for open transactions and for the disks of queues, whose coordinators may be loading,
/// and for sizes in the store.
const HOLDS_MAX: Duration = Duration::from_secs(1);

/// The time for the clients, and the most clients from each broker.
const CLIENTS_TIME_MAX: Duration = Duration::from_secs(1);
const CLIENTS_MAX: u32 = 200;

/// The least pause between two checks of the cluster, each of which opens a connection to every
/// broker.
const CHECK_PAUSE_MIN: Duration = Duration::from_secs(1);

/// The most groups without members that [`GroupChoice::Cheap`] describes.
const EMPTY_GROUPS_MAX: usize = 200;

/// The subject of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Brokers, moves, clients, topics and groups.
    Cluster,
    /// For a user who may not describe the cluster.
    TopicsAndGroups,
}

/// The groups that a round describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupChoice {
    All,
    /// For a round that nobody looks at: leaves out the groups without members if there are many.
    Cheap,
}

/// Runs until the receiver is dropped, or the brokers refuse this client. The channel is bounded,
/// so a slow screen slows the rounds down.
pub async fn rounds(
    admin: Admin,
    started: Started,
    (interval, deadline): (Duration, Duration),
    results: mpsc::Sender<RoundResult>,
) -> Result<(), AdminError> {
    let samples = async {
        let next = || round(&admin, Scope::Cluster, GroupChoice::All, started, deadline);
        while results.send(next().await?).await.is_ok() {
            sleep(interval).await;
        }
        Ok(())
    };
    let checks = async {
        loop {
            let health = Box::pin(health::ask_and_find(&admin)).await;
            if results.send(RoundResult::Health(Box::new(health))).await.is_err() {
                return;
            }
            sleep(interval.max(CHECK_PAUSE_MIN)).await;
        }
    };
    tokio::select! {
        ended = Box::pin(samples) => ended,
        () = Box::pin(checks) => Ok(()),
    }
}

/// One round of requests. Fails only if the brokers refuse this client.
pub async fn round(
    admin: &Admin,
    scope: Scope,
    choice: GroupChoice,
    started: Started,
    deadline: Duration,
) -> Result<RoundResult, AdminError> {
    let is_refusal = |error: &AdminError| {
        matches!(error.code(), Some(ErrorCode::AuthenticationFailed | ErrorCode::NotAuthorized))
    };
    // A shard that does not load is retried for long, and must not make the whole cluster look
    // silent.
    let groups_max = deadline * 2 / 3;
    Ok(match timeout(deadline, sample(admin, scope, choice, started, Some(groups_max))).await {
        Ok(Ok(sample)) => RoundResult::Sample(Box::new(sample)),
        Ok(Err(error)) if is_refusal(&error) => return Err(error),
        Ok(Err(error)) => RoundResult::Silence { reason: error.to_string() },
        Err(_) => RoundResult::Silence { reason: format!("no answer within {deadline:?}") },
    })
}

fn sample(
    admin: &Admin,
    scope: Scope,
    choice: GroupChoice,
    started: Started,
    groups_max: Option<Duration>,
) -> BoxFuture<'_, Result<Sample, AdminError>> {
    Box::pin(async move {
        let (cluster, silent, admin) = match scope {
            Scope::Cluster => admin
                .overview()
                .await
                .map(|overview| (overview.cluster, overview.silent, overview.admin))?,
            Scope::TopicsAndGroups => (unknown_cluster(), Vec::new(), admin.clone()),
        };
        let is_unhealthy =
            !silent.is_empty() || cluster.brokers.iter().any(|it| it.sickness.is_some());
        let groups = async {
            let groups = groups(&admin, choice).map_err(|error| error.to_string());
            let Some(limit) = is_unhealthy.then_some(GROUPS_WHILE_UNHEALTHY_MAX).or(groups_max)
            else {
                return groups.await;
            };
            let late = format!("a coordinator does not answer within {limit:.0?}");
            timeout(limit, groups).await.unwrap_or(Err(late))
        };
        let moves = async {
            if !cluster.is_current {
                return None;
            }
            timeout(MOVES_MAX, admin.describe_moves()).await.ok()?.ok()
        };
        let clients = Box::pin(clients(&admin, scope));
        let (topics, groups, moves, clients) =
            tokio::join!(admin.describe_topics(), groups, moves, clients);
        let (groups, mut queues, groups_unknown) = match groups {
            Ok(PolledGroups { described, queues, unknown }) => (Ok(described), queues, unknown),
            Err(reason) => (Err(reason), Queues::default(), Vec::new()),
        };
        let at = started.elapsed();
        let topics = topics?;
        let (holds, _, remote_bytes) = tokio::join!(
            Holds::find(&admin, groups.as_deref().unwrap_or_default(), HOLDS_MAX),
            timeout(HOLDS_MAX, Box::pin(queues.find_causes(&admin, &cluster.brokers))),
            timeout(HOLDS_MAX, Box::pin(remote_sizes(&admin, &topics)))
        );
        let remote_bytes = remote_bytes.unwrap_or_default();
        Ok(Sample {
            at,
            cluster,
            silent,
            topics,
            remote_bytes,
            groups,
            groups_unknown,
            queues,
            holds,
            moves,
            clients,
        })
    })
}

async fn clients(admin: &Admin, scope: Scope) -> Option<ClientListing> {
    if scope != Scope::Cluster {
        return None;
    }
    let mut query = ClientQuery::default();
    query.limit = Some(CLIENTS_MAX);
    timeout(CLIENTS_TIME_MAX, admin.list_clients(&query)).await.ok()?.ok()
}

const fn unknown_cluster() -> ClusterDescription {
    ClusterDescription {
        cluster: ClusterId::NONE,
        controller: BrokerId::NONE,
        brokers: Vec::new(),
        topics: 0,
        partitions: 0,
        partitions_leaderless: 0,
        partitions_under_replicated: 0,
        partitions_below_min_isr: 0,
        topics_with_one_replica: 0,
        metadata_version: 0,
        metadata_index: 0,
        is_current: false,
        time_ms: None,
    }
}

/// The groups that can be listed and described, and the errors for the others.
struct PolledGroups {
    described: Vec<DescribedGroup>,
    queues: Queues,
    unknown: Vec<Unknown>,
}

async fn groups(admin: &Admin, choice: GroupChoice) -> Result<PolledGroups, AdminError> {
    let mut listing = admin.list_groups(&[]).await?;
    let left_out = choose(&mut listing.groups, choice);
    let names: Vec<String> = listing.groups.into_iter().map(|it| it.group).collect();
    let details = if names.is_empty() { Vec::new() } else { admin.describe_groups(&names).await? };
    let (mut described, queues) = Queues::split(details);
    let mut unknown = unknown::by_cause(&listing.missing, &described);
    unknown.extend(left_out);
    described.retain(|it| it.error.is_none());
    Ok(PolledGroups { described, queues, unknown })
}

/// Removes the groups that are not to be described, and explains their absence.
fn choose(groups: &mut Vec<ListedGroup>, choice: GroupChoice) -> Option<Unknown> {
    let empty = groups.iter().filter(|group| group.members == 0).count();
    if choice == GroupChoice::All || empty <= EMPTY_GROUPS_MAX {
        return None;
    }
    groups.retain(|group| group.members > 0);
    Some(Unknown::groups(empty, "groups without members are sampled only while a page is open"))
}

/// Requests two samples, from which rates can be computed, and the list of problems. Any error is
/// final.
pub async fn twice(admin: &Admin, interval: Duration) -> Result<([Sample; 2], Health), Failure> {
    let started = Started::now();
    let first = sample(admin, Scope::Cluster, GroupChoice::All, started, None).await?;
    sleep(interval).await;
    let health = Box::pin(health::ask_and_find(admin));
    let (second, health) =
        tokio::join!(sample(admin, Scope::Cluster, GroupChoice::All, started, None), health);
    Ok(([first, second?], health))
}

#[cfg(test)]
mod tests {
    use thalweg_client::admin::{GroupKind, GroupState};

    use super::*;

    #[test]
    fn cheap_round_leaves_out_only_many_empty_groups() {
        let group = |members| ListedGroup {
            group: String::new(),
            kind: GroupKind::Consumer,
            state: GroupState::Empty,
            members,
        };
        let chosen = |empty, choice| {
            let mut groups = vec![group(0); empty];
            groups.extend([group(1), group(7)]);
            let left_out = choose(&mut groups, choice);
            (groups.len(), left_out.is_some())
        };
        assert_eq!(chosen(200, GroupChoice::Cheap), (202, false));
        assert_eq!(chosen(201, GroupChoice::Cheap), (2, true));
        assert_eq!(chosen(201, GroupChoice::All), (203, false));
    }
}
