//! Compares the last value of each key in a compacted mirror and its source.
//!
//! A partition is `unverified` if the source may have compacted a tombstone or a marker away before
//! it was copied. It is compared once it has caught up, and an equal result ends that state.

use std::sync::Arc;
use std::time::Duration;

use thalweg_operations::clock::wall_clock;
use thalweg_safeguards::MutexExt;
use tokio::time::sleep;

use crate::compare::{ComparedPartition, Logs};
use crate::context::Context;
use crate::mirrors::{MirrorPartition, PlannerSlot};
use crate::plan::Checked;
use crate::verify::compare_keys;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A comparison reads both logs, so a partition gets at most one in this time.
const INTERVAL_MS: i64 = 60 * 60_000;

/// Works on one partition at a time, which bounds the memory.
pub(crate) async fn compare_unverified(context: Arc<Context>) {
    loop {
        sleep(POLL_INTERVAL).await;
        let mut logs = Logs::new(&context.admin, &context.source, &context.figures.compared_bytes);
        for slot in due(&context) {
            let Some((mut place, checked)) = begin(&context, slot) else { continue };
            let compared = compare_keys(&mut logs, &mut place, checked.end).await;
            let mut mirrors = context.mirrors.locked();
            let Some((_, partition)) = mirrors.get(slot) else { continue };
            match compared {
                Ok(compared) => {
                    partition.compared_at = Some(wall_clock());
                    partition.difference = compared.err();
                    match &partition.difference {
                        Some(difference) => context.notes.warn(&format!("{place}: {difference}")),
                        None => partition.planner.keys_compared(checked),
                    }
                }
                Err(failure) => {
                    context.notes.still_trying("compare keys", &failure.into_advised_text());
                }
            }
        }
    }
}

/// The unverified partitions whose turn it is. A promotion does not wait for the interval.
fn due(context: &Context) -> Vec<PlannerSlot> {
    let mut mirrors = context.mirrors.locked();
    let now = wall_clock();
    let mut due = Vec::new();
    let compacted =
        mirrors.current().filter(|mirror| mirror.head.limits.tombstone_retention_ms.is_some());
    for mirror in compacted {
        for (index, partition) in mirror.partitions.iter().enumerate() {
            let has_turn = match &context.promoting {
                Some(_) => {
                    context.promotes(mirror.head.name.as_str()) && partition.difference.is_none()
                }
                None => partition.compared_at.is_none_or(|at| now.since(at).abs() >= INTERVAL_MS),
            };
            if has_turn && partition.planner.progress(now).is_unverified {
                due.push(mirror.head.slot(index));
            }
        }
    }
    due
}

/// The partition, and the end that an equal result would confirm. `None` until it has caught up.
fn begin(context: &Context, slot: PlannerSlot) -> Option<(ComparedPartition, Checked)> {
    let mut mirrors = context.mirrors.locked();
    let now = wall_clock();
    let (head, partition) = mirrors.get(slot)?;
    let progress = partition.planner.progress(now);
    let checked = Checked { end: progress.mirror?.high_watermark, at: progress.caught_up_at? };
    let place = ComparedPartition {
        name: head.name.to_string(),
        topic_partition: slot.topic_partition,
        source_id: head.source_id,
        leader: partition.source_leader,
    };
    (progress.is_following && MirrorPartition::is_recent(&progress, now))
        .then_some((place, checked))
}
