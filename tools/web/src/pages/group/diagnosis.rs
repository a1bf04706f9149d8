//! Explains the cause of a group's lag, and what helps.

use maud::{Markup, html};
use thalweg_operations::migration::PROGRESS_GROUP;
use thalweg_operations::monitor::{Diagnosed, Followed, Group, QueueFindings, Severity, Status};
use thalweg_operations::values;

use crate::pages::ui::{self, Tone, links};
use crate::pages::viewer::Viewer;

pub(super) fn diagnosis(group: &Diagnosed) -> Markup {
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
pub(in crate::pages) fn status(viewer: &Viewer, group: &Diagnosed) -> Markup {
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
pub(super) fn note(partition: &Followed) -> Markup {
    let note = ui::name(&partition.note());
    html! { @if partition.findings.is_held { a href="/transactions" { (note) } } @else { (note) } }
}

fn tone(group: &Diagnosed) -> Tone {
    let needs_attention = |findings: QueueFindings| findings.has_failures() || findings.is_paused();
    match (group.status, group.status.severity()) {
        (_, Severity::Grave) => Tone::Bad,
        _ if group.queue_findings.is_some_and(needs_attention) => Tone::Warn,
        (Status::NoOffsets, _) => Tone::Plain,
        (Status::Behind | Status::HiddenTopics, _) => Tone::Unknown,
        (Status::CatchingUp, _) | (_, Severity::Fine) => Tone::Good,
        (_, Severity::Lagging) => Tone::Warn,
    }
}

fn detail(group: &Diagnosed) -> Markup {
    let lag = values::count(group.lag_records.unwrap_or(0), "record");
    let advice = || ui::prose(group.advice().unwrap_or_default());
    let is_queue = group.queue.is_some();
    match group.status {
        Status::KeepingUp if group.group == PROGRESS_GROUP => advice(),
        Status::CaughtUp | Status::Behind if group.advice().is_some() => advice(),
        Status::CaughtUp if is_queue => html! { "No record is ready, locked or delayed." },
        Status::NoMembers if is_queue => advice(),
        Status::StuckPartition if is_queue => html! {
            "The workers are blocked, fail on every record, or need minutes for each."
            (oldest_record(group))
        },
        Status::KeepingUp if is_queue => {
            html! { "No record waits long for a worker. Its lag is " (lag) "." }
        }
        Status::SlowConsumers if is_queue => html! {
            (rates(group, "the workers finish")) "Add workers: their number does not depend on the partitions."
        },
        Status::UnwrittenLetters | Status::HeldByKey | Status::Retrying => {
            html! { (advice()) (oldest_record(group)) }
        }
        Status::NoOffsets => {
            html! { "It has no committed offset, and no member owns a partition. " (advice()) }
        }
        Status::RecordsDeleted
        | Status::BeyondEnd
        | Status::FullDisk
        | Status::Paused
        | Status::AtLimit
        | Status::Unreadable
        | Status::IdleLocks
        | Status::LocksExpire
        | Status::Working
        | Status::HiddenTopics
        | Status::AtSource
        | Status::Unattended => advice(),
        Status::NoLeader => html! {
            "Nobody can read this partition, and its lag is not known. The "
            a href="/" { "overview" } " names the broker that is missing."
        },
        Status::CaughtUp => html! { "Its committed offsets are at the end of each partition." },
        Status::NoMembers => html! {
            "Its lag is " (lag) ". A consumer that joins the group continues at the committed offsets."
            @if group.commits_per_minute > 0 {
                " Offsets were committed in the last minute: by a member that has left, by a reset, "
                "or by a consumer that assigns its partitions itself."
            }
        },
        Status::Rebalancing => html! {
            "Partitions are not read while they change their owner. Its coordinator has counted "
            (values::count(group.rebalances, "rebalance"))
            ". If that number keeps rising, look for a member that restarts or misses heartbeats."
        },
        Status::OpenTransaction => html! {
            (advice()) " See the " a #open-transactions href="/transactions" { "open transactions" } "."
        },
        Status::StuckPartition => group.culprit().map(stuck).unwrap_or_default(),
        Status::KeepingUp => html! { "It reads the records within seconds. Its lag is " (lag) "." },
        Status::CatchingUp => html! {
            "At this pace, its lag of " (lag) " is gone in " (ui::age(group.remaining_ms())) "."
        },
        Status::HotPartition => group.culprit().map(|it| hot(group, it)).unwrap_or_default(),
        Status::Behind => html! {
            "Its lag is " (lag) ". The next samples will show whether the lag shrinks."
        },
        Status::SlowConsumers => slow(group),
    }
}

/// Links to the jobs of a queue, and to the record at its start offset in the partition that causes
/// its status.
fn oldest_record(group: &Diagnosed) -> Markup {
    let Some(partition) = group.culprit() else { return Markup::default() };
    let start = partition.committed.unwrap_or(0);
    let href = links::record(&partition.topic, partition.partition, start);
    html! {
        " See " a #show-jobs href={ (links::group(&group.group)) "/jobs" } { "the jobs" } ", or "
        a #next-record href={ (href) "?seek=next" } { "the oldest unfinished record" }
        " of " (ui::name(&partition.name())) "."
    }
}

fn hot(group: &Group, partition: &Followed) -> Markup {
    html! {
        "It gets " (ui::rate(partition.written_per_second)) " of the group's "
        (ui::rate(group.written_per_second)) " records a second, and has most of the lag. "
        "More members do not help, because one member reads a partition. Look for a frequent key in "
        a href={ (links::topic(&partition.topic)) "?partition=" (partition.partition) } {
            "its newest records"
        } "."
    }
}

fn stuck(partition: &Followed) -> Markup {
    let next =
        links::record(&partition.topic, partition.partition, partition.committed.unwrap_or(0));
    html! {
        "Its member " code { (ui::name(partition.owner.as_deref().unwrap_or_default())) }
        " has made no progress for " (ui::age(partition.stalled_ms)) ". It may fail on "
        a #next-record href={ (next) "?seek=next" } { "the next record" } ", or one shortly after it."
    }
}

/// Compares the rates of the last seconds. They may be unknown, or contradict the longer trend,
/// because a group's offsets move only with its commits.
fn rates(group: &Group, reading: &str) -> Markup {
    html! {
        @if group.written_per_second > group.read_per_second {
            "Producers write " (ui::rate(group.written_per_second)) " records a second, and " (reading) " "
            (ui::rate(group.read_per_second)) ". "
        } @else {
            "The lag does not shrink. "
        }
    }
}

fn slow(group: &Group) -> Markup {
    let members = group.members.len();
    let partitions = group.partitions.len();
    html! {
        (rates(group, "the group reads"))
        @if members < partitions {
            "It has " (values::count(members, "member")) " for " (values::count(partitions, "partition"))
            ": add members, or process the records faster."
        } @else {
            "It has a member for each partition already: process the records faster, or add partitions and members."
        }
    }
}
