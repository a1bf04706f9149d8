//! The kinds in the list of problems match the alerts, in both directions.

use std::collections::BTreeSet;

use thalweg_problems::ProblemKind;

use super::queries::of_alerts;

/// The kinds that no alert can show, by reason.
const WITHOUT_ALERT: &[(&str, &[ProblemKind])] = &[
    (
        "about the check itself",
        &[ProblemKind::NotChecked, ProblemKind::PartlyChecked, ProblemKind::UnknownBroker],
    ),
    (
        "about a stop that has not happened",
        &[
            ProblemKind::LastIntactCopy,
            ProblemKind::NoSpareReplica,
            ProblemKind::SingleVoter,
            ProblemKind::Starting,
        ],
    ),
    ("found once, in the segments of earlier releases", &[ProblemKind::ReplicasDiffer]),
    ("the mistake of a client, which gets an error", &[ProblemKind::RequestsRefused]),
    ("follows from a missing disk, which has an alert", &[ProblemKind::FolderUnconfirmed]),
    ("harmless, and ends by itself", &[ProblemKind::ExpiryDelayed]),
    ("a choice of the operator", &[ProblemKind::SingleReplica, ProblemKind::RuleBroken]),
    (
        "intended by every test suite that creates its topics again",
        &[ProblemKind::TopicCreatedAgain],
    ),
];

/// The alerts that have no entry, by reason.
const WITHOUT_ENTRY: &[(&str, &str)] = &[
    (
        "a rate, a trend or a past event, which needs the history that Prometheus keeps",
        "Restarts ProduceSlow SyncSlow Errors ConnectionsRefused MalformedRequests MovesStuck IsrUnstable \
         UncleanElection LoginsFailing TokenKeysStale AuditIncomplete",
    ),
    (
        "a limit that is near, while everything still works",
        "ConnectionsNearLimit CertificateExpires GroupSeriesLeftOut",
    ),
    (
        "the problem of an application, which the diagnosis of its group shows",
        "GroupStuck GroupLagGrows GroupAbandoned GroupMissedRecords GroupBeyondEnd QueueJobsDie QueueLostRecords \
         QueueJobsWait QueueLocksExpire QueueLimited QueueStalled QueuePaused DeadLettersFail TransactionHoldsReaders",
    ),
    ("known only to the copier's process", "MirrorGroupsBehind WritesAtOldSource"),
];

#[test]
fn every_kind_of_problem_has_an_alert() {
    let alerts: BTreeSet<_> = of_alerts().into_iter().map(|(name, _)| name).collect();
    for kind in ProblemKind::ALL {
        let is_exempt = WITHOUT_ALERT.iter().any(|(_, kinds)| kinds.contains(kind));
        assert_eq!(kind.alerts().is_empty(), is_exempt, "{kind:?} needs an alert, or a reason");
        for alert in kind.alerts() {
            assert!(alerts.contains(*alert), "{kind:?} names {alert}, which does not exist");
        }
    }
}

#[test]
fn every_alert_has_a_kind_of_problem() {
    let is_listed = |alert: &str| ProblemKind::ALL.iter().any(|it| it.alerts().contains(&alert));
    let alerts = of_alerts().into_iter().map(|(name, _)| name);
    let unlisted: BTreeSet<_> = alerts.filter(|alert| !is_listed(alert)).collect();
    let exempt = WITHOUT_ENTRY.iter().flat_map(|(_, names)| names.split_whitespace());
    let exempt: BTreeSet<_> = exempt.map(|name| format!("Thalweg{name}")).collect();
    let wrong: Vec<_> = unlisted.symmetric_difference(&exempt).collect();
    assert!(wrong.is_empty(), "each of {wrong:?} needs either a kind of problem or a reason");
}

#[test]
fn every_kind_of_problem_has_a_remedy() {
    assert!(ProblemKind::ALL.iter().all(|kind| !kind.remedy().is_empty()));
}
