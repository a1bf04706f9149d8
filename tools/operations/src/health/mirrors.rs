//! Finds the problems of mirrors: nobody copies them, they have stopped, or they are far behind.
//! Also reports the things in their source that are not copied at all.

use thalweg_client::TimestampMs;
use thalweg_client::admin::ClusterOverview;
use thalweg_problems::{Problem, ProblemKind};

use crate::clock::wall_clock;
use crate::failure::Failure;
use crate::migration::{self, CopyState, MigrationFinding, MirrorStatus, STATE_TOPIC};
use crate::values;

/// The alert about a mirror fires at the same delay.
const DELAY_MS_MAX: i64 = 60_000;

/// The number of mirrors that a message names. It counts the others.
const NAMED_MAX: usize = 3;

/// `count` is the number of all mirrors.
pub(super) async fn problems(
    overview: &ClusterOverview,
    count: u32,
) -> Result<Vec<Problem>, String> {
    if count == 0 {
        return Ok(Vec::new());
    }
    // The times of the reports are a broker's, so this machine's clock must not judge them.
    let now = overview.cluster.time_ms.map_or_else(wall_clock, TimestampMs::new);
    let status =
        migration::status_at(&overview.admin, &[], now).await.map_err(Failure::into_text)?;
    let mut problems = judge(&status.topics, count.try_into().unwrap_or(0));
    if !status.topics.is_empty() {
        problems.extend(incomplete(
            &migration::findings(&overview.admin).await.map_err(Failure::into_text)?,
        ));
    }
    Ok(problems)
}

fn incomplete(findings: &[MigrationFinding]) -> Option<Problem> {
    let first = findings.first()?;
    // A user who may not read the stored findings gets a single finding with this name instead.
    if first.name == STATE_TOPIC {
        let problem = Problem::new(ProblemKind::PartlyChecked, first.message.clone());
        return Some(problem.with_remedy("try again, as a user who may read that topic"));
    }
    let differences: Vec<_> = findings.iter().filter(|finding| finding.is_difference).collect();
    let count = values::count(differences.len(), "difference");
    let message = format!(
        "{count} from the source of the mirrors. The first: {}",
        differences.first()?.message
    );
    Some(Problem::new(ProblemKind::MigrationIncomplete, message))
}

fn judge(mirrors: &[MirrorStatus], count: usize) -> Vec<Problem> {
    let kinds =
        [ProblemKind::MirrorStopped, ProblemKind::MirrorUnattended, ProblemKind::MirrorBehind];
    let mut problems: Vec<_> = kinds.into_iter().filter_map(|it| entry(it, mirrors)).collect();
    if let hidden @ 1.. = count.saturating_sub(mirrors.len()) {
        let message =
            format!("cannot check {} that you may not see", values::count(hidden, "mirror"));
        problems.push(Problem::new(ProblemKind::PartlyChecked, message));
    }
    problems
}

fn kind_of(mirror: &MirrorStatus) -> Option<ProblemKind> {
    if mirror.state.is_stopped() {
        Some(ProblemKind::MirrorStopped)
    } else if mirror.state == CopyState::Unattended {
        Some(ProblemKind::MirrorUnattended)
    } else {
        (mirror.lag_ms > Some(DELAY_MS_MAX)).then_some(ProblemKind::MirrorBehind)
    }
}

/// The first mirror stands for the others.
fn entry(kind: ProblemKind, mirrors: &[MirrorStatus]) -> Option<Problem> {
    let affected: Vec<_> = mirrors.iter().filter(|it| kind_of(it) == Some(kind)).collect();
    let sentence = affected.first()?.sentence();
    let state = match kind {
        ProblemKind::MirrorStopped => "stopped",
        ProblemKind::MirrorUnattended => "without a copier",
        _ => "more than a minute behind",
    };
    let mut names: Vec<_> = affected.iter().take(NAMED_MAX).map(|it| it.topic.as_str()).collect();
    names.extend((affected.len() > NAMED_MAX).then_some("…"));
    let count = values::count(affected.len(), "mirror");
    let message = format!("{count} {state}: {}. {sentence}", names.join(", "));
    Some(Problem::new(kind, message).with_topics(affected.iter().map(|it| it.topic.clone())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::migration::{Report, Reported};

    fn codes(state: CopyState, lag_ms: i64, age_ms: i64, count: usize) -> Vec<String> {
        let report = Report { state, lag_ms, ..Report::default() };
        let reported = Reported { age_ms, report, ..Reported::default() };
        let mirror = MirrorStatus::of("orders", "source", 1, &[reported]);
        judge(&[mirror], count).into_iter().map(|problem| problem.code).collect()
    }

    #[test]
    fn each_state_that_needs_an_operator_is_listed() {
        assert_eq!(codes(CopyState::Following, 0, 0, 1), [""; 0]);
        assert_eq!(codes(CopyState::Following, 0, 40_000, 1), ["mirror-unattended"]);
        assert_eq!(codes(CopyState::Copying, 70_000, 0, 1), ["mirror-behind"]);
        for state in CopyState::ALL.into_iter().filter(|state| state.is_stopped()) {
            assert_eq!(codes(state, 0, 0, 1), ["mirror-stopped"], "{state:?}");
        }
    }

    #[test]
    fn hidden_mirrors_are_not_called_healthy() {
        assert_eq!(codes(CopyState::Following, 0, 0, 2), ["partly-checked"]);
    }
}
