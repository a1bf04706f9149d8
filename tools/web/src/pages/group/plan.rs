//! The preview of a reset: what each partition will repeat or skip.

use std::cmp::Reverse;

use maud::{Html, html};
use thalweg_operations::groups::{ResetEffect, ResetPartition, ResetPlan};
use thalweg_operations::sorting::sort_by_key;
use thalweg_operations::values;

use crate::pages::ui::{self, Paging, Tone, links};

pub(super) fn table(plan: &ResetPlan) -> Html {
    let mut sorted: Vec<&ResetPartition> = plan.partitions.iter().collect();
    sort_by_key(&mut sorted, |reset| Reverse(reset.effect.map(|it| it.repeated + it.skipped)));
    let shown = Paging::new(None, sorted.len()).slice(&sorted);
    html! {
        div.scroll { table #reset-plan {
            thead { tr {
                th { "Partition" } th.num { "Now" } th.num { "After the reset" } th { "Effect" }
                th.num.spare { "Log start" } th.num.wide { "High watermark" } th.grow.wide { "Note" }
            } }
            tbody { @for partition in shown { (row(partition, plan.is_queue)) } }
        } }
        @if shown.len() < sorted.len() {
            p.dim {
                "These are the largest changes. The reset applies to "
                (values::count(sorted.len(), "partition")) "."
            }
        }
    }
}

fn effect(effect: Option<ResetEffect>, is_queue: bool) -> Html {
    let Some(ResetEffect { repeated, skipped, is_bound }) = effect else {
        return ui::badge(Tone::Plain, "first offset");
    };
    let bound = if is_bound { "at most " } else { "" };
    let skips = if is_queue { "gives up" } else { "skips" };
    html! {
        @if repeated > 0 { div { (ui::badge(Tone::Plain, &format!("repeats {bound}{}", values::grouped(repeated)))) } }
        @if skipped > 0 { div { (ui::badge(Tone::Warn, &format!("{skips} {bound}{}", values::grouped(skipped)))) } }
        @if repeated + skipped == 0 { span.dim { "none" } }
    }
}

fn row(it: &ResetPartition, is_queue: bool) -> Html {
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
            td { (effect(it.effect, is_queue)) }
            td.num.spare { (values::grouped(it.log_start)) }
            td.num.wide { (values::grouped(it.high_watermark)) }
            td.dim.grow.wide { (it.note.as_deref().unwrap_or_default()) }
        }
    }
}
