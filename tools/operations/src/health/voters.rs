//! Counts the voters that answer. Voters are the brokers that keep the metadata and elect the
//! controller, which takes a majority of them.

use thalweg_client::admin::{ClusterOverview, DescribedBroker, VoterAttendance};
use thalweg_client::{AdminError, BrokerId};
use thalweg_problems::{Problem, ProblemKind};

/// The voters that have answered. In a cluster of one broker, the controller is the only one.
pub async fn attendance(overview: &ClusterOverview) -> Result<VoterAttendance, AdminError> {
    let mut voters = vec![overview.cluster.controller];
    if overview.cluster.brokers.len() > 1 {
        let listed = overview.admin.voters().await?.voters;
        voters = listed.into_iter().filter(|it| it.role != "learner").map(|it| it.broker).collect();
    }
    // A removed broker may still have its vote.
    let is_known = |voter: &BrokerId| overview.cluster.brokers.iter().any(|it| it.id == *voter);
    let answers = |voter: &BrokerId| is_known(voter) && !overview.silent.contains(voter);
    let (answering, silent) = voters.into_iter().partition(answers);
    Ok(VoterAttendance { answering, silent })
}

/// Says what the absence of voters means while the other voters are a majority.
/// `brokers` are those that the cluster lists.
pub(super) fn problem(voters: &VoterAttendance, brokers: &[DescribedBroker]) -> Option<Problem> {
    let spare = voters.answering.len().checked_sub(voters.majority())?;
    let next = if spare == 0 { "another voter fails" } else { "the majority is lost" };
    let message = format!(
        "{} of the {} voters answer, which is enough; if {next}, elections and changes of topics wait",
        voters.answering.len(),
        voters.voters(),
    );
    let problem = Problem::new(ProblemKind::VotersMissing, message);
    let is_listed = |voter: &BrokerId| brokers.iter().any(|broker| broker.id == *voter);
    if voters.silent.iter().any(is_listed) {
        return Some(problem);
    }
    // A removed broker cannot be started again.
    let remedy = "wait: the controller takes the vote of a removed broker away by itself";
    (!voters.silent.is_empty()).then(|| problem.with_remedy(remedy))
}

#[cfg(test)]
mod tests {
    use thalweg_harness::samples;

    use super::*;

    fn problem_of(answering: &[i32], silent: &[i32]) -> Option<Problem> {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId::new).collect();
        let voters = VoterAttendance { answering: ids(answering), silent: ids(silent) };
        problem(&voters, &[1, 2, 3].map(|id| samples::broker(id, "online")))
    }

    #[test]
    fn nobody_is_told_to_start_a_removed_voter() {
        assert!(problem_of(&[1, 2], &[3]).unwrap().remedy.ends_with("start it"));
        assert!(problem_of(&[1, 2], &[4]).unwrap().remedy.starts_with("wait"));
    }

    #[test]
    fn silent_voters_are_counted() {
        let message = |answering: &[i32], silent: &[i32]| {
            problem_of(answering, silent).map(|problem| problem.message)
        };
        assert_eq!(message(&[1, 2, 3], &[]), None);
        let enough = message(&[1, 2], &[3]).unwrap();
        assert!(enough.starts_with("2 of the 3 voters answer, which is enough; if another"));
        assert_eq!(message(&[1], &[2, 3]), None);
    }
}
