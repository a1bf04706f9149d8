//! Asks all brokers about the cluster at once, without depending on any single one.
//!
//! A broker is *unwell* if the cluster lists it as fenced, stopping or sick (it runs, but others
//! take over its duties). Such a broker may be silent, or answer with outdated metadata. So
//! [`Admin::overview`] takes the newest description, and waits only briefly for brokers that it
//! shows as unwell. Its result then serves the questions about the cluster's problems.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{
    AppliedSetting, BrokerSettingsRequest, BrokerSettingsResponse, CheckClusterRequest,
    CheckClusterResponse, DescribeClusterRequest, DescribeClusterResponse, DescribedBroker,
    DiagnosticsRequest, DiagnosticsResponse, ListProblemsRequest, ListedProblem, Request,
};
use tokio::time::timeout_at;

use super::Admin;
use super::cluster::ANSWER_MAX;
use crate::attendance::responder;
use crate::clock::{now, wall_clock};
use crate::error::{AdminError, CallError};
use crate::metadata::address;

/// The least time for an unwell broker to answer.
const UNWELL_ANSWER_MIN: Duration = Duration::from_millis(500);

/// On a slow network, such a broker gets this many times what the quickest broker took: it needs a
/// new connection.
const ROUND_TRIPS: u32 = 4;

/// The cluster, as all brokers that respond describe it together.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClusterOverview {
    /// The newest description, with the log directories and connections of each broker that
    /// responds.
    pub cluster: DescribeClusterResponse,
    /// The brokers that do not respond, in ascending order. Another broker at the same address does
    /// not count.
    pub silent: Vec<BrokerId>,
    /// The wall clocks of the brokers that report theirs.
    pub clocks: Vec<BrokerClock>,
    /// For further questions. It asks only brokers that have responded and are up to date.
    pub admin: Admin,
}

/// The difference between the wall clocks of a broker and this client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerClock {
    /// The broker.
    pub broker: BrokerId,
    /// How far its clock is ahead, in milliseconds; negative if it is behind.
    pub ahead_ms: i64,
    /// The largest possible error of that figure, because the request took time.
    pub error_ms: i64,
}

/// The response of one broker.
struct Answer {
    address: Arc<str>,
    cluster: DescribeClusterResponse,
    clock: Option<BrokerClock>,
}

/// The result of a check of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterProblems {
    /// The problems, and then the warnings.
    pub problems: Vec<ClusterProblem>,
    /// The number of mirrors, including those that the user may not see. The brokers do not check
    /// their copiers.
    pub mirrors: u32,
}

/// Something that an operator should solve or know of.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterProblem {
    /// Its kind, for programs, such as `no-majority`. Later releases may add kinds.
    pub code: String,
    /// Whether the check passes despite it.
    pub is_warning: bool,
    /// The broker that has the problem, unless it concerns several.
    pub broker: Option<BrokerId>,
    /// A message for people.
    pub message: String,
    /// The steps that solve the problem.
    pub remedy: String,
    /// Up to 1,000 of the affected topics that the user may describe.
    pub topics: Vec<String>,
}

impl ClusterOverview {
    /// Checks the cluster like [`Admin::check_cluster`], without asking all brokers again. Each
    /// problem has its remedy, its broker and its topics.
    pub async fn problems(&self, stop: Option<BrokerId>) -> Result<ClusterProblems, AdminError> {
        let admin = &self.admin;
        let request = ListProblemsRequest { stop };
        let accept = |response, _| Ok(response);
        let response =
            admin.router.ask_cluster("check the cluster", admin.any(), &request, accept).await?;
        let problems = response.problems.into_iter().map(listed).collect();
        Ok(ClusterProblems { problems, mirrors: response.mirrors })
    }
}

/// A setting that a broker applies.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrokerSetting {
    /// The full name, such as `storage.free_bytes_min`.
    pub key: String,
    /// The value as text; empty if the setting is not set. Passwords are hidden.
    pub value: String,
    /// `default` for the built-in value, `broker`, or `cluster`.
    pub source: String,
    /// The description of the setting.
    pub doc: String,
}

/// The machine and the metrics of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrokerDiagnostics {
    /// Such as `linux 6.1.0 x86_64`.
    pub system: String,
    /// The text of the broker's `/metrics`.
    pub metrics: String,
}

impl Admin {
    /// Describes the cluster as all its brokers see it. Takes about half a second if a broker is
    /// fenced or sick, and at most two seconds more than the quickest broker needs.
    pub async fn overview(&self) -> Result<ClusterOverview, AdminError> {
        self.ask_all_brokers().await
    }

    fn ask_all_brokers(&self) -> BoxFuture<'_, Result<ClusterOverview, AdminError>> {
        Box::pin(async move {
            let request = DescribeClusterRequest {};
            let (first_address, mut newest) =
                self.router.ask_hedged("describe the cluster", &request).await?;
            if newest.brokers.len() <= 1 {
                let admin = self.among(vec![first_address]);
                return Ok(ClusterOverview {
                    cluster: newest,
                    silent: vec![],
                    clocks: vec![],
                    admin,
                });
            }
            let answers = self.ask_brokers(&mut newest).await;
            let mut silent = Vec::new();
            let mut useful = Vec::new();
            let is_any_current = answers.values().any(|answer| answer.cluster.is_current);
            for broker in &mut newest.brokers {
                broker.fenced_ms = fenced_ms(broker, &answers);
                let Some(answer) = answers.get(&broker.id) else {
                    silent.push(broker.id);
                    self.router.pool().suspect(&address(&broker.host, broker.port));
                    continue;
                };
                take_own_figures(broker, &answer.cluster);
                let is_outdated = is_any_current && !answer.cluster.is_current;
                if broker.leaders == 0 && (is_outdated || is_unwell(broker)) {
                    self.router.pool().suspect(&answer.address);
                } else {
                    let rank = (is_outdated, is_unwell(broker));
                    useful.push((rank, Arc::clone(&answer.address)));
                }
            }
            useful.sort();
            let mut useful: Vec<_> = useful.into_iter().map(|(_, address)| address).collect();
            if useful.is_empty() {
                useful.push(first_address);
            }
            let clocks = answers.values().filter_map(|answer| answer.clock).collect();
            Ok(ClusterOverview { cluster: newest, silent, clocks, admin: self.among(useful) })
        })
    }

    /// Checks that the broker `stop` may be stopped: that no partition would lose its leader or
    /// fall below `min.insync.replicas`, and that the voters would keep their majority. Without a
    /// broker, checks that nothing is wrong at all. The check passes if the response has no
    /// problems.
    pub async fn check_cluster(
        &self,
        stop: Option<BrokerId>,
    ) -> Result<CheckClusterResponse, AdminError> {
        let admin = self.overview().await?.admin;
        let request = CheckClusterRequest { stop };
        admin.router.ask_cluster("check the cluster", admin.any(), &request, |it, _| Ok(it)).await
    }

    /// Asks each broker that `newest` lists, and replaces `newest` by each newer description.
    async fn ask_brokers(
        &self,
        newest: &mut DescribeClusterResponse,
    ) -> BTreeMap<BrokerId, Answer> {
        let started_at = now();
        let limit = self.router.options().request_timeout.min(ANSWER_MAX);
        let mut unwell_limit = limit;
        let mut asked = BTreeSet::new();
        let mut ended = BTreeSet::new();
        let mut calls = FuturesUnordered::new();
        let mut answers = BTreeMap::new();
        loop {
            for broker in &newest.brokers {
                let at = (broker.id, address(&broker.host, broker.port));
                if asked.insert(at.clone()) {
                    calls.push(self.ask_broker(at.0, at.1, limit));
                }
            }
            let is_awaited = |broker: &DescribedBroker| {
                !is_unwell(broker)
                    && !ended.contains(&(broker.id, address(&broker.host, broker.port)))
            };
            let wait = if newest.brokers.iter().any(is_awaited) { limit } else { unwell_limit };
            let Ok(Some((at, answer))) = timeout_at(started_at + wait, calls.next()).await else {
                return answers;
            };
            if let Some(answer) = answer {
                let round_trips = (now() - started_at) * ROUND_TRIPS;
                unwell_limit = unwell_limit.min(round_trips.max(UNWELL_ANSWER_MIN));
                if recency(&answer.cluster) > recency(newest) {
                    newest.clone_from(&answer.cluster);
                }
                answers.insert(at.0, answer);
            }
            ended.insert(at);
        }
    }

    /// Returns the broker and its address, and its response if it is this broker that responds
    /// there.
    async fn ask_broker(
        &self,
        broker: BrokerId,
        address: Arc<str>,
        limit: Duration,
    ) -> ((BrokerId, Arc<str>), Option<Answer>) {
        let request = DescribeClusterRequest {};
        let sent = wall_clock().get();
        let answer = self.router.pool().call_within(&address, &request, limit).await;
        let error_ms = (wall_clock().get() - sent) / 2;
        let answer = answer.ok().filter(|it| responder(it) == Some(broker)).map(|cluster| {
            let clock = cluster.time_ms.map(|time_ms| BrokerClock {
                broker,
                ahead_ms: time_ms.saturating_sub(sent + error_ms),
                error_ms,
            });
            Answer { address: Arc::clone(&address), cluster, clock }
        });
        ((broker, address), answer)
    }

    /// The settings of a broker from [`Admin::overview`]. Only that broker knows them, so it is
    /// asked once, for at most two seconds.
    pub async fn broker_settings(
        &self,
        broker: &DescribedBroker,
    ) -> Result<Vec<BrokerSetting>, AdminError> {
        let request = BrokerSettingsRequest {};
        let responder = |response: &BrokerSettingsResponse| response.broker;
        let response = self.ask_only(broker, "settings", &request, ANSWER_MAX, responder).await?;
        let setting =
            |AppliedSetting { key, value, source, doc }| BrokerSetting { key, value, source, doc };
        Ok(response.settings.into_iter().map(setting).collect())
    }

    /// The machine and the metrics of a broker from [`Admin::overview`], which is asked once. Needs
    /// the right to alter the cluster, because the metrics name all topics, groups and users.
    pub async fn broker_diagnostics(
        &self,
        broker: &DescribedBroker,
    ) -> Result<BrokerDiagnostics, AdminError> {
        let request = DiagnosticsRequest {};
        let limit = self.router.options().api_timeout;
        let responder = |response: &DiagnosticsResponse| response.broker;
        let response = self.ask_only(broker, "metrics", &request, limit, responder).await?;
        let metrics = String::from_utf8_lossy(&response.metrics).into_owned();
        Ok(BrokerDiagnostics { system: response.system, metrics })
    }

    /// Asks one broker once about a `subject` that only it knows. Fails if the `responder` is
    /// another broker, which has taken over the address.
    pub(super) async fn ask_only<R: Request + Sync>(
        &self,
        broker: &DescribedBroker,
        subject: &str,
        request: &R,
        limit: Duration,
        responder: impl FnOnce(&R::Response) -> BrokerId,
    ) -> Result<R::Response, AdminError> {
        let address = address(&broker.host, broker.port);
        let started_at = now();
        let failed = |error: CallError| {
            let operation = format!("describe the {subject} of broker {}", broker.id);
            AdminError::after(&operation, 1, now() - started_at, error)
        };
        let response = self.router.pool().call_within(&address, request, limit).await;
        let response = response.map_err(failed)?;
        let responder = responder(&response);
        if responder != broker.id {
            let reason = format!("broker {responder} responds there");
            return Err(failed(CallError::Handshake { address: address.to_string(), reason }));
        }
        Ok(response)
    }
}

/// Whether the cluster knows that something is wrong with the broker.
fn is_unwell(broker: &DescribedBroker) -> bool {
    broker.sickness.is_some() || matches!(broker.state.as_str(), "fenced" | "stopping")
}

/// Orders descriptions from the oldest to the newest.
const fn recency(cluster: &DescribeClusterResponse) -> (bool, u64) {
    (cluster.is_current, cluster.metadata_index)
}

/// The longest time for which any broker has seen this start of `broker` fenced. Brokers that
/// started later know none.
fn fenced_ms(broker: &DescribedBroker, answers: &BTreeMap<BrokerId, Answer>) -> Option<u64> {
    let views = answers.values().flat_map(|answer| &answer.cluster.brokers);
    let views =
        views.filter(|view| broker.is_fenced && (view.id, view.epoch) == (broker.id, broker.epoch));
    views.filter_map(|it| it.fenced_ms).max()
}

/// Adds what only the broker itself knows.
fn take_own_figures(broker: &mut DescribedBroker, its_view: &DescribeClusterResponse) {
    if let Some(own) = its_view.brokers.iter().find(|it| it.id == broker.id) {
        broker.directories.clone_from(&own.directories);
        broker.native_connections = own.native_connections;
        broker.kafka_connections = own.kafka_connections;
    }
}

fn listed(problem: ListedProblem) -> ClusterProblem {
    let ListedProblem { code, is_warning, broker, message, remedy, topics } = problem;
    ClusterProblem { code, is_warning, broker, message, remedy, topics }
}
