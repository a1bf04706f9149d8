//! Asks a broker for the list of the cluster's problems.

use std::sync::Arc;

use thalweg_protocol::BrokerId;
use thalweg_protocol::native::{CheckClusterResponse, Finding, ListProblemsRequest, ListedProblem};

use super::survey::ClusterSurvey;
use crate::error::{AdminError, CallError};
use crate::metadata::address;

/// Brokers that support this metadata version know the request.
const LISTED_SINCE: u16 = 6;

/// The result of a check of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterProblems {
    /// The problems, and then the warnings.
    pub problems: Vec<ClusterProblem>,
    /// The number of mirrors, including those that the user may not see. The brokers do not check
    /// their copiers. `None` from brokers up to 0.3.0.
    pub mirrors: Option<u32>,
}

/// Something that an operator should solve or know of. Brokers up to 0.3.0 report no broker, remedy
/// or topics.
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
    pub remedy: Option<String>,
    /// Up to 1,000 of the affected topics that the user may describe.
    pub topics: Vec<String>,
}

impl ClusterSurvey {
    /// Like [`Self::check`], with the remedy, the broker and the topics of each finding.
    pub async fn problems(&self, stop: Option<BrokerId>) -> Result<ClusterProblems, AdminError> {
        let addresses = self.addresses_that_list();
        if !addresses.is_empty() {
            let admin = self.admin.among(addresses);
            let request = ListProblemsRequest { stop };
            let accept = |response, _| Ok(response);
            match admin.router.ask_cluster("check the cluster", admin.any(), &request, accept).await
            {
                Ok(response) => {
                    let problems = response.problems.into_iter().map(listed).collect();
                    return Ok(ClusterProblems { problems, mirrors: Some(response.mirrors) });
                }
                Err(AdminError::Unreachable { last: CallError::Unsupported { .. }, .. }) => {}
                Err(error) => return Err(error),
            }
        }
        self.check(stop).await.map(of_older_release)
    }

    /// Leaves out older brokers, which would not ask the other brokers for their problems.
    fn addresses_that_list(&self) -> Vec<Arc<str>> {
        let older =
            self.cluster.brokers.iter().filter(|broker| broker.metadata_version_max < LISTED_SINCE);
        let older: Vec<_> = older.map(|broker| address(&broker.host, broker.port)).collect();
        let answering = self.admin.among.as_deref().unwrap_or_default();
        answering.iter().filter(|address| !older.contains(address)).cloned().collect()
    }
}

fn listed(problem: ListedProblem) -> ClusterProblem {
    let ListedProblem { code, is_warning, broker, message, remedy, topics } = problem;
    ClusterProblem { code, is_warning, broker, message, remedy: Some(remedy), topics }
}

fn of_older_release(check: CheckClusterResponse) -> ClusterProblems {
    let brief = |Finding { code, message }, is_warning| ClusterProblem {
        code,
        is_warning,
        broker: None,
        message,
        remedy: None,
        topics: Vec::new(),
    };
    let problems = check.problems.into_iter().map(|finding| brief(finding, false));
    let warnings = check.warnings.into_iter().map(|finding| brief(finding, true));
    ClusterProblems { problems: problems.chain(warnings).collect(), mirrors: None }
}
