//! Commits the state of each partition in the copier's group, and announces the stops of topics.

use std::collections::BTreeMap;
use std::sync::Arc;

use thalweg_client::{Admin, CommitOffset, ErrorCode, TimestampMs, TopicId, TopicName};
use thalweg_foundation::MutexExt;
use thalweg_operations::Failure;
use thalweg_operations::clock::wall_clock;
use thalweg_operations::migration::{CopyState, MirrorStatus, PROGRESS_GROUP, Report, Reported};

use crate::context::Context;
use crate::mirrors::partition;

/// The interval for changed figures, and for the first partition of each topic. A new state is
/// reported at once.
const INTERVAL_MS: i64 = 5_000;
/// The interval for all other partitions.
const RENEWAL_MS: i64 = 5 * 60_000;
/// The most offsets in one commit.
const COMMIT_MAX: usize = 256;

pub(crate) struct Reporter {
    context: Arc<Context>,
    topics: BTreeMap<TopicId, Known>,
}

struct Known {
    name: TopicName,
    /// The last committed report of each partition, with its time.
    committed: Vec<Option<(TimestampMs, Reported)>>,
    state: CopyState,
}

impl Reporter {
    pub(crate) const fn new(context: Arc<Context>) -> Self {
        Self { context, topics: BTreeMap::new() }
    }

    /// Commits the reports that are due; for the last report, all that have changed.
    pub(crate) async fn run(&mut self, is_last: bool) -> Result<(), Failure> {
        let (now, admin) = (wall_clock(), self.context.admin.clone());
        let mut current = BTreeMap::new();
        for mirror in self.context.mirrors.locked().current() {
            current.insert(mirror.head.id, (mirror.head.name.clone(), mirror.reports(now)));
        }
        let ended: Vec<_> = self.topics.extract_if(.., |id, _| !current.contains_key(id)).collect();
        let mut due = Vec::new();
        for (id, (name, reports)) in current {
            let new = Known { name, committed: Vec::new(), state: CopyState::Copying };
            let known = self.topics.entry(id).or_insert(new);
            announce(&self.context, known, &reports);
            known.committed.resize(reports.len(), None);
            for (index, (report, last)) in reports.into_iter().zip(&known.committed).enumerate() {
                let is_due = |(at, last): &(TimestampMs, Reported)| {
                    let age_ms = now.since(*at).abs();
                    is_due(
                        &report,
                        last,
                        if is_last { age_ms.max(INTERVAL_MS) } else { age_ms },
                        index,
                    )
                };
                if last.as_ref().is_none_or(is_due) {
                    let offset =
                        CommitOffset::new(known.name.as_str(), partition(index), report.end);
                    due.push((offset.metadata(report.report.encode()), (id, index, report)));
                }
            }
        }
        // A mirror that was deleted needs nothing.
        let listed = if ended.is_empty() { Vec::new() } else { admin.list_topics().await? };
        for (id, known) in ended {
            if listed.iter().any(|topic| topic.id == id) {
                forget_reports(&admin, known.name.as_str(), known.committed.len()).await?;
            }
        }
        for chunk in due.chunks(COMMIT_MAX) {
            let offsets: Vec<_> = chunk.iter().map(|it| it.0.clone()).collect();
            admin.commit_group_offsets(PROGRESS_GROUP, offsets).await?;
            for (_, (id, index, report)) in chunk {
                let known = self.topics.get_mut(id).and_then(|it| it.committed.get_mut(*index));
                if let Some(last) = known {
                    *last = Some((now, report.clone()));
                }
            }
        }
        Ok(())
    }
}

fn is_due(new: &Reported, last: &Reported, age_ms: i64, index: usize) -> bool {
    // The checked time of an idle partition changes with each fetch.
    let checked_end = |it: &Reported| it.report.checked.map(|(end, _)| end);
    let figures =
        |it: &Reported| (it.end, checked_end(it), Report { checked: None, ..it.report.clone() });
    new.report.state != last.report.state
        || age_ms >= RENEWAL_MS
        || (age_ms >= INTERVAL_MS && (index == 0 || figures(new) != figures(last)))
}

fn announce(context: &Context, known: &mut Known, reports: &[Reported]) {
    let status = MirrorStatus::of(known.name.as_str(), "", reports.len(), reports);
    let name = &known.name;
    let before = std::mem::replace(&mut known.state, status.state);
    if status.state.is_stopped() && status.state != before {
        let state = status.state.name();
        let problem = status.problem.unwrap_or_default();
        context.notes.note(&format!("warning: topic {name} has stopped ({state}): {problem}"));
    } else if before.is_stopped() && !status.state.is_stopped() {
        context.notes.note(&format!("topic {name} is copied again"));
    }
    if status.skipped_records > 0 {
        context.notes.warn(&format!(
            "topic {name}: the source has deleted records before they were copied; \
             `thalweg migrate status` counts them"
        ));
    }
}

/// Deletes the reports about a topic that is no mirror any more, so that the group shows no lag.
pub(crate) async fn forget_reports(
    admin: &Admin,
    topic: &str,
    partitions: usize,
) -> Result<(), Failure> {
    let partitions: Vec<_> = (0..partitions).map(partition).collect();
    match admin.delete_group_offsets(PROGRESS_GROUP, topic, partitions).await {
        Err(error) if error.code() == Some(ErrorCode::UnknownGroup) => Ok(()),
        deleted => Ok(deleted?),
    }
}
