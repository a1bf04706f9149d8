//! Says that the states of brokers and partitions are old: without a majority or a controller, the
//! metadata cannot change.

use thalweg_client::BrokerId;
use thalweg_client::admin::{ClusterDescription, VoterAttendance};

use crate::failure::NO_MAJORITY;

/// A broker loses its contact within seconds after the loss of the majority.
const STILL_IN_CONTACT: &str = "But a broker that answers still has contact with a controller. If that lasts, the cluster \
    has its majority, and only this command fails to reach the other brokers: check their addresses, and whether they \
    accept its TLS and login.\n";

/// `silent` are the brokers that do not answer.
pub(super) fn headline(
    cluster: &ClusterDescription,
    silent: &[BrokerId],
    voters: Option<&VoterAttendance>,
) -> Option<String> {
    voters
        .and_then(|voters| lost_majority(cluster, voters))
        .or_else(|| silent_controller(cluster, silent))
        .or_else(|| unconfirmed(cluster))
}

/// `None` for a single voter, which is the controller.
fn lost_majority(cluster: &ClusterDescription, voters: &VoterAttendance) -> Option<String> {
    if voters.voters() <= 1 || voters.has_majority() {
        return None;
    }
    let controller = if voters.silent.contains(&cluster.controller) {
        "is among them, and no other one can be elected"
    } else {
        "answers, but cannot change anything"
    };
    let caveat = if cluster.is_current { STILL_IN_CONTACT } else { "" };
    Some(format!(
        "NO MAJORITY: {voters}. The controller, broker {}, {controller}.\n{caveat}\
         Elections, groups and changes of topics wait, and so do writes with acks=all where a broker that is down is in \
         sync. Committed records can be read where the leader runs (`thalweg consume` with --follow or --count). \
         The states below are the last known ones.\n  \
         hint: {NO_MAJORITY}\n",
        cluster.controller
    ))
}

fn silent_controller(cluster: &ClusterDescription, silent: &[BrokerId]) -> Option<String> {
    let controller = cluster.brokers.iter().find(|it| it.id == cluster.controller);
    controller.filter(|it| silent.contains(&it.id)).map(|broker| {
        format!(
            "controller {id} DOES NOT ANSWER at {}:{}. Until it is back, or the voters have elected another one, there \
             are no elections and no changes of topics, and writes with acks=all wait where broker {id} is in sync. \
             The states below are the last known ones.\n",
            broker.host,
            broker.port,
            id = broker.id
        )
    })
}

/// The warning that no broker has current metadata, although the voters answer this client.
fn unconfirmed(cluster: &ClusterDescription) -> Option<String> {
    (!cluster.is_current).then(|| {
        format!(
            "NO CONTROLLER: no broker has contact with broker {} as the controller. If this lasts, check the network \
             between the voters, and their disks. The states below are the last known ones.\n",
            cluster.controller
        )
    })
}

#[cfg(test)]
mod tests {
    use thalweg_harness::samples;

    use super::*;

    /// The headline for three brokers, of which the first one is the controller.
    fn said(answering: &[i32], silent: &[i32], is_current: bool) -> Option<String> {
        let cluster = samples::cluster((1..=3).map(|id| samples::broker(id, "online")).collect());
        let cluster = ClusterDescription { is_current, ..cluster };
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId::new).collect();
        let voters = VoterAttendance { answering: ids(answering), silent: ids(silent) };
        headline(&cluster, &voters.silent, Some(&voters))
    }

    #[test]
    fn silent_controller_or_lost_majority_comes_first() {
        assert_eq!(said(&[1, 2], &[3], true), None);
        let said = |answering, silent| said(answering, silent, true).unwrap();
        assert!(said(&[1], &[2, 3]).contains("broker 1, answers, but"));
        assert!(said(&[3], &[1, 2]).contains("broker 1, is among them"));
        assert!(said(&[2, 3], &[1]).starts_with("controller 1 DOES NOT ANSWER at 10.0.0.1:9092"));
        assert!(said(&[], &[1]).starts_with("controller 1 DOES NOT ANSWER"));
    }

    #[test]
    fn contact_with_a_controller_questions_the_lost_majority() {
        for is_current in [true, false] {
            let headline = said(&[3], &[1, 2], is_current).unwrap();
            assert_eq!(headline.contains("only this command fails"), is_current, "{headline}");
        }
    }

    #[test]
    fn outdated_states_are_announced() {
        assert_eq!(said(&[1, 2, 3], &[], true), None);
        assert!(said(&[1, 2, 3], &[], false).unwrap().starts_with("NO CONTROLLER"));
    }
}
