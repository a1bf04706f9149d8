//! The preview of a reset: how many records each partition will repeat or skip.

use std::cmp::Reverse;

use maud::{Html, html};
use thalweg_operations::groups::{ResetPartition, ResetPlan};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::values;

use crate::pages::ui::{self, Paging, Tone, links};

/// Positive if records are skipped, negative if they are repeated. Deleted records count in neither
/// case.
fn shift(partition: &ResetPartition) -> Option<i64> {
    let before = partition.before?.max(partition.log_start).min(partition.high_watermark);
    Some(partition.after - before)
}

pub(super) fn effect(plan: &ResetPlan) -> String {
    if !plan.is_queue {
        return summary(&plan.partitions);
    }
    let delivered: i64 =
        plan.partitions.iter().map(|reset| reset.high_watermark - reset.after).sum();
    format!(
        "The queue will deliver {} from the new offsets on, and give up its unfinished jobs before them.",
        values::count(delivered, "record")
    )
}

fn summary(partitions: &[ResetPartition]) -> String {
    let shifts = || partitions.iter().filter_map(shift);
    let repeated: i64 = shifts().map(|shift| (-shift).max(0)).sum();
    let skipped: i64 = shifts().map(|shift| shift.max(0)).sum();
    let [repeat, skip] = [repeated, skipped].map(|count| values::count(count, "record"));
    let effect = match (repeated, skipped) {
        (0, 0) => "neither repeat nor skip a record".to_owned(),
        (_, 0) => format!("repeat {repeat}"),
        (0, _) => format!("skip {skip}"),
        _ => format!("repeat {repeat} and skip {skip}"),
    };
    match partitions.len() - shifts().count() {
        0 => format!("The group will {effect}."),
        new => format!(
            "The group will {effect}, and get its first offset in {}.",
            values::count(new, "partition")
        ),
    }
}

pub(super) fn table(partitions: &[ResetPartition]) -> Html {
    let mut sorted: Vec<&ResetPartition> = partitions.iter().collect();
    sort_by_key(&mut sorted, |reset| Reverse(shift(reset).map(i64::abs)));
    let shown = Paging::new(None, sorted.len()).slice(&sorted);
    html! {
        div.scroll { table #reset-plan {
            thead { tr {
                th { "Partition" } th.num { "Now" } th.num { "After the reset" } th { "Effect" }
                th.num.spare { "Log start" } th.num.wide { "High watermark" } th.grow.wide { "Note" }
            } }
            tbody { @for partition in shown { (row(partition)) } }
        } }
        @if shown.len() < sorted.len() {
            p.dim {
                "These are the largest changes. The reset applies to "
                (values::count(sorted.len(), "partition")) "."
            }
        }
    }
}

fn row(it: &ResetPartition) -> Html {
    let effect = match shift(it) {
        None => ui::badge(Tone::Plain, "first offset"),
        Some(0) => html! { span.dim { "none" } },
        Some(back @ ..0) => ui::badge(Tone::Plain, &format!("repeats {}", values::grouped(-back))),
        Some(ahead) => ui::badge(Tone::Warn, &format!("skips {}", values::grouped(ahead))),
    };
    html! {
        tr data-topic=(it.topic) data-partition=(it.partition) data-before=[it.before] data-after=(it.after) {
            td.mono.wraps { (it.topic) ":" (it.partition) }
            td.num { (ui::number(it.before)) }
            td.num {
                @if it.after < it.high_watermark {
                    a href={ (links::record(&it.topic, it.partition, it.after)) "?seek=next" } {
                        (values::grouped(it.after))
                    }
                } @else {
                    (values::grouped(it.after))
                }
            }
            td { (effect) }
            td.num.spare { (values::grouped(it.log_start)) }
            td.num.wide { (values::grouped(it.high_watermark)) }
            td.dim.grow.wide { (it.note.as_deref().unwrap_or_default()) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The summary for partitions with the offsets 100 to 200.
    fn said(changes: &[(Option<i64>, i64)]) -> String {
        let partition = |&(before, after): &(Option<i64>, i64)| ResetPartition {
            topic: "events".to_owned(),
            partition: 0,
            before,
            after,
            log_start: 100,
            high_watermark: 200,
            note: None,
        };
        summary(&changes.iter().map(partition).collect::<Vec<_>>())
    }

    #[test]
    fn repeated_and_skipped_records_do_not_cancel() {
        let both = said(&[(Some(150), 140), (Some(150), 160)]);
        assert_eq!(both, "The group will repeat 10 records and skip 10 records.");
    }

    #[test]
    fn deleted_records_are_not_skipped() {
        assert_eq!(said(&[(Some(5), 101)]), "The group will skip 1 record.");
        assert!(said(&[(Some(5), 100), (None, 200)]).ends_with("first offset in 1 partition."));
    }
}
