//! Explains the cause of a group's lag, and what helps.

use maud::{Html, html};
use thalweg_operations::monitor::{Diagnosed, Followed, QueueFindings, Severity, Status};
use thalweg_operations::values;

use crate::pages::ui::{self, Tone, links};
use crate::pages::viewer::Viewer;

pub(super) fn diagnosis(group: &Diagnosed) -> Html {
    let explanation = html! {
        div { (detail(group)) }
        @for remark in group.remarks() { p { (ui::prose(&remark)) } }
    };
    html! {
        div #diagnosis data-cause=(group.status.name()) {
            (ui::verdict(tone(group), &group.diagnosis, &explanation))
        }
    }
}

/// The diagnosis in a word or two, for lists.
pub(in crate::pages) fn status(viewer: &Viewer, group: &Diagnosed) -> Html {
    if viewer.snapshot.silence.is_some() {
        return ui::badge(Tone::Unknown, "unknown");
    }
    let note = group.note();
    html! {
        (ui::badge(tone(group), &words(group.status)))
        @if !note.is_empty() && note != group.status.name() { div.finding { (note) } }
    }
}

pub(in crate::pages) fn words(status: Status) -> String {
    status.name().replace('-', " ")
}

/// The findings in one partition. A transaction links to the list of transactions.
pub(super) fn note(partition: &Followed) -> Html {
    let note = ui::name(&partition.note());
    html! { @if partition.findings.is_held { a href="/transactions" { (note) } } @else { (note) } }
}

fn tone(group: &Diagnosed) -> Tone {
    let needs_attention = |findings: QueueFindings| findings.has_failures() || findings.is_paused();
    match (group.status, group.status.severity()) {
        (_, Severity::Grave) => Tone::Bad,
        (Status::Unknown, _) => Tone::Unknown,
        _ if group.queue_findings.is_some_and(needs_attention) => Tone::Warn,
        (Status::NoOffsets | Status::NoCommits | Status::Coordinating, _) => Tone::Plain,
        (Status::Behind | Status::HiddenTopics, _) => Tone::Unknown,
        (Status::CatchingUp, _) | (_, Severity::Fine) => Tone::Good,
        (_, Severity::Lagging) => Tone::Warn,
    }
}

/// The advice that all tools show, with links. Where there is none, a plain description.
fn detail(group: &Diagnosed) -> Html {
    html! {
        @match group.advice() {
            Some(advice) => (ui::prose(&advice)),
            None => (description(group)),
        }
        (further_links(group))
    }
}

fn description(group: &Diagnosed) -> Html {
    let lag = values::count(group.lag_records.unwrap_or(0), "record");
    let is_queue = group.queue.is_some();
    match group.status {
        Status::CaughtUp if is_queue => html! { "No record is ready, locked or delayed." },
        Status::CaughtUp => html! { "Each committed offset is at the end of its partition." },
        Status::KeepingUp if is_queue => {
            html! { "No record waits long for a worker. Its lag is " (lag) "." }
        }
        Status::NoLeader => html! {
            "Nobody can read this partition, and its lag is not known. The "
            a href="/" { "overview" } " names the broker that is missing."
        },
        Status::NoMembers => html! {
            "Its lag is " (lag) ". A consumer that joins the group continues at the committed offsets."
        },
        _ => html! { "Its lag is " (lag) "." },
    }
}

fn further_links(group: &Diagnosed) -> Html {
    let Some(partition) = group.culprit() else { return Html::default() };
    match group.status {
        Status::OpenTransaction => html! {
            " See the " a #open-transactions href="/transactions" { "open transactions" } "."
        },
        Status::StuckPartition if group.queue.is_none() => html! {
            @if let Some(offset) = partition.committed {
                @let next = links::record(&partition.topic, partition.partition, offset);
                " See " a #next-record href={ (next) "?seek=next" } { "the next record" } "."
            }
        },
        Status::StuckPartition | Status::UnwrittenLetters | Status::HeldByKey | Status::Delayed => {
            oldest_record(group, partition)
        }
        Status::HotPartition => html! {
            " See " a href={ (links::topic(&partition.topic)) "?partition=" (partition.partition) } {
                "its newest records"
            } "."
        },
        _ => Html::default(),
    }
}

/// Links to the jobs of a queue, and to the record at its start offset in the partition that causes
/// its status.
fn oldest_record(group: &Diagnosed, partition: &Followed) -> Html {
    let start = partition.committed.unwrap_or(0);
    let href = links::record(&partition.topic, partition.partition, start);
    html! {
        " See " a #show-jobs href={ (links::group(&group.group)) "/jobs" } { "the jobs" } ", or "
        a #next-record href={ (href) "?seek=next" } { "the oldest unfinished record" }
        " of " (ui::name(&partition.name())) "."
    }
}
