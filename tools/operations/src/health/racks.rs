//! Says that the cluster survives the loss of any rack, if the check has proven that.

use thalweg_client::admin::DescribedBroker;
use thalweg_problems::ProblemKind;

use super::list::Health;
use crate::cluster::racks_of;
use crate::values;

/// With one of these warnings, some partitions or voters may not survive.
const RESERVATIONS: [ProblemKind; 6] = [
    ProblemKind::RackNotSpared,
    ProblemKind::RackMissing,
    ProblemKind::SingleReplica,
    ProblemKind::MissingReplicas,
    ProblemKind::VotersMissing,
    ProblemKind::PartlyChecked,
];

/// `None` also for a cluster without several racks.
pub(super) fn survival(health: &Health, brokers: &[DescribedBroker]) -> Option<String> {
    let racks = racks_of(brokers);
    let is_proven = health.passes()
        && racks.losable().next().is_some()
        && RESERVATIONS.iter().all(|kind| !health.warnings.iter().any(|it| it.is(*kind)));
    let names = values::names(racks.losable().map(values::printable));
    is_proven.then(|| format!("it survives the loss of any one rack: {names}"))
}
