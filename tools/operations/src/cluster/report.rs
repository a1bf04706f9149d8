//! Collects what the report of a bug needs. A part that cannot be collected is listed with its
//! reason, and holds up no other part.
//!
//! Invariant: the report has no record and no secret. It asks for neither records, jobs, schemas,
//! the metadata of commits, nor users. Brokers hide the passwords in their settings, and name only
//! the paths of other secrets. [`BugReport::to_json`] hides the logins and queries of URLs.

use std::collections::BTreeMap;

use futures_util::future::{BoxFuture, join_all};
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{ClusterOverview, DescribedBroker};
use thalweg_client::{Admin, AdminError};
use thalweg_units::timestamp;

use super::disks::{DiskList, DiskOrder};
use super::inspection::{Inspection, inspect};
use super::moves::MoveList;
use super::status::ClusterStatus;
use crate::clock::wall_clock;
use crate::groups::{self, GroupOrder, GroupSummary};
use crate::remote::{self, StoreStatus, Tiers, is_tiered};
use crate::topics::TopicDescription;
use crate::{Failure, values};

/// Stands for the login and for the query of a URL.
const HIDDEN: &str = "(hidden)";

/// The state of a cluster, for its developers.
#[derive(Debug, Default, Serialize)]
pub struct BugReport {
    created: String,
    /// The release and the machine of the program that has collected the report.
    tool: String,
    pub missing: Vec<MissingPart>,
    /// With the problems, and the release of each broker.
    status: Option<ClusterStatus>,
    /// The settings that the cluster stores.
    cluster_settings: Option<BTreeMap<String, String>>,
    moves: Option<MoveList>,
    disks: Option<DiskList>,
    topics: Option<Vec<TopicDescription>>,
    groups: Option<Vec<GroupSummary>>,
    /// Only with tiered topics.
    store: Option<StoreStatus>,
    brokers: Vec<ReportedBroker>,
}

/// Something that the report lacks.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct MissingPart {
    /// Such as `the metrics of broker 2`.
    pub part: String,
    pub reason: String,
}

#[derive(Debug, Default, Serialize)]
struct ReportedBroker {
    broker: i32,
    system: Option<String>,
    /// The settings that differ from their defaults.
    changed_settings: BTreeMap<String, String>,
    default_settings: BTreeMap<String, String>,
    /// The lines of `/metrics`, without comments.
    metrics: Vec<String>,
}

impl BugReport {
    /// Never fails: a cluster that does not answer gives a report that says so.
    pub fn collect(admin: &Admin, tool: String) -> BoxFuture<'_, Self> {
        Box::pin(async move {
            let created = timestamp::print(wall_clock());
            let mut report = Self { created, tool, ..Self::default() };
            let (inspection, settings, topics, groups) = tokio::join!(
                inspect(admin),
                admin.cluster_settings(),
                admin.describe_topics(),
                groups::list(admin, &[], &[], GroupOrder::Trouble),
            );
            let inspection =
                report.keep("the status with the brokers and their metrics", inspection);
            report.cluster_settings = report.keep("the cluster's settings", settings).map(|all| {
                let stored = all.into_iter().filter(|setting| !setting.is_default);
                stored.filter_map(|setting| Some((setting.key, setting.value?))).collect()
            });
            if let Some(groups) = report.keep("the groups", groups) {
                report.keep("some groups", groups.check());
                report.groups = Some(groups.items);
            }
            let topics = report.keep("the topics", topics);
            if topics.iter().flatten().any(is_tiered) {
                report.store = report.keep("the store", remote::status(admin).await);
            }
            report.topics = topics.map(|all| all.into_iter().map(with_own_settings).collect());
            if let Some(inspection) = inspection {
                report.add_cluster(&inspection).await;
            }
            report
        })
    }

    /// Whether any broker has answered any question.
    pub const fn has_answers(&self) -> bool {
        self.status.is_some() || self.topics.is_some()
    }

    /// The content of the file.
    pub fn to_json(&self) -> Result<String, Failure> {
        let json = serde_json::to_string_pretty(self).map_err(Failure::from_error)?;
        Ok(hide_in_all_urls(&json) + "\n")
    }

    async fn add_cluster(&mut self, inspection: &Inspection) {
        let overview = &inspection.overview;
        self.status = Some(ClusterStatus::of(inspection));
        self.moves = inspection.moves.as_ref().map(MoveList::of);
        if self.moves.is_none() {
            self.lack("the moves", "no controller has described them".to_owned());
        }
        let all_topics = usize::try_from(overview.cluster.topics).unwrap_or(usize::MAX);
        let shown_topics = self.topics.as_ref().map_or(all_topics, Vec::len);
        if let Some(hidden @ 1..) = all_topics.checked_sub(shown_topics) {
            self.lack(&values::count(hidden, "topic"), "you may not describe them".to_owned());
        }
        let brokers = overview.cluster.brokers.iter();
        let (silent, answering): (Vec<_>, Vec<_>) =
            brokers.partition(|broker| overview.silent.contains(&broker.id));
        for broker in silent {
            let part = format!("the settings, disks and metrics of broker {}", broker.id);
            self.lack(&part, "it does not answer".to_owned());
        }
        let asked: Vec<_> = answering.iter().map(|broker| ask_broker(overview, broker)).collect();
        let (answers, disks) =
            tokio::join!(join_all(asked), DiskList::ask(overview, answering, DiskOrder::Size));
        for (broker, missing) in answers {
            self.brokers.push(broker);
            self.missing.extend(missing);
        }
        for warning in &disks.warnings {
            self.lack("the content of some disks", warning.clone());
        }
        self.disks = Some(disks);
    }

    /// Returns the answer, or notes why `part` is missing.
    fn keep<T>(&mut self, part: &str, answer: Result<T, impl Into<Failure>>) -> Option<T> {
        answer.map_err(|error| self.lack(part, error.into().into_text())).ok()
    }

    fn lack(&mut self, part: &str, reason: String) {
        self.missing.push(MissingPart { part: part.to_owned(), reason });
    }
}

/// The other settings of a topic are among those of the cluster and the brokers.
fn with_own_settings(topic: thalweg_client::DescribedTopic) -> TopicDescription {
    // The report has the rules among the settings, and the stops among the problems.
    let limits = thalweg_client::admin::TopicLimits::default();
    let mut description = TopicDescription::of(topic, &Tiers::default(), None, None, limits);
    description.configs.retain(|setting| setting.source == "topic");
    description
}

async fn ask_broker(
    overview: &ClusterOverview,
    broker: &DescribedBroker,
) -> (ReportedBroker, Vec<MissingPart>) {
    let admin = &overview.admin;
    let (settings, diagnostics) =
        tokio::join!(admin.broker_settings(broker), admin.broker_diagnostics(broker));
    let mut reported = ReportedBroker { broker: broker.id.get(), ..ReportedBroker::default() };
    let mut missing = Vec::new();
    let mut lack = |subject: &str, error: AdminError| {
        let part = format!("the {subject} of broker {}", broker.id);
        missing.push(MissingPart { part, reason: Failure::from(error).into_text() });
    };
    for setting in settings.map_err(|error| lack("settings", error)).unwrap_or_default() {
        // A broker does not check the form of a URL that it does not use.
        let is_url = ["url", "endpoint", "proxy"].iter().any(|end| setting.key.ends_with(end));
        let value = if is_url { hide_in_url(&setting.value) } else { setting.value };
        if setting.source == "default" {
            reported.default_settings.insert(setting.key, value);
        } else {
            reported.changed_settings.insert(setting.key, value);
        }
    }
    match diagnostics {
        Ok(diagnostics) => {
            let series = diagnostics.metrics.lines().filter(|line| !line.starts_with('#'));
            reported.metrics = series.map(str::to_owned).collect();
            reported.system = Some(diagnostics.system);
        }
        Err(error) => lack("metrics", error),
    }
    (reported, missing)
}

/// Messages quote URLs, too. The delimiters keep the quotes and escapes of the JSON intact.
fn hide_in_all_urls(json: &str) -> String {
    const DELIMITERS: [char; 3] = [' ', '"', '\\'];
    let mut hidden = String::with_capacity(json.len());
    for piece in json.split_inclusive(DELIMITERS) {
        if piece.contains("://") {
            let (url, delimiter) = piece.split_at(piece.trim_end_matches(DELIMITERS).len());
            hidden.extend([hide_in_url(url).as_str(), delimiter]);
        } else {
            hidden.push_str(piece);
        }
    }
    hidden
}

/// Hides the login and the query. If the text is ambiguous, it hides too much.
fn hide_in_url(url: &str) -> String {
    let (scheme, rest) = url.split_at(url.find("://").map_or(0, |start| start + "://".len()));
    let login_end = rest.rfind('@');
    let query_start = rest.find(['?', '#']);
    let address_start = login_end.map_or(0, |end| end + 1);
    let address = rest.get(address_start..query_start.unwrap_or(rest.len())).unwrap_or_default();
    let login = if login_end.is_some() { format!("{HIDDEN}@") } else { String::new() };
    let query = if query_start.is_some() { format!("?{HIDDEN}") } else { String::new() };
    format!("{scheme}{login}{address}{query}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn urls_lose_their_login_and_query() {
        for (text, expected) in [
            ("s3://bucket/prefix", "s3://bucket/prefix"),
            ("ann@example.org asks why?", "ann@example.org asks why?"),
            ("http://ann:p@ss/word@proxy:3128", "http://(hidden)@proxy:3128"),
            ("get https://id/keys?key=secret now", "get https://id/keys?(hidden) now"),
            ("https://id/keys?user=a@b&key=secret", "https://(hidden)@?(hidden)"),
            ("\"https://id?key=secret\"\n", "\"https://id?(hidden)\"\n"),
            ("https://ann:pass?word@id", "https://(hidden)@?(hidden)"),
        ] {
            let hidden = hide_in_all_urls(&json!([text, "a@b?"]).to_string());
            assert_eq!(hidden, json!([expected, "a@b?"]).to_string());
        }
        assert_eq!(hide_in_url("ann:two words@proxy:3128"), "(hidden)@proxy:3128");
    }
}
