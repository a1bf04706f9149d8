//! Explains the cause of a group's lag, and what helps.

use maud::{Markup, html};
use thalweg_operations::monitor::{Followed, Group, Metric};
use thalweg_operations::values;

use super::cause::{Cause, trend};
use crate::pages::ui::{self, Tone, links};
use crate::pages::viewer::Viewer;

pub(super) fn diagnosis(group: &Group, cause: Cause<'_>) -> Markup {
    let (tone, headline) = headline(cause);
    html! {
        div #diagnosis data-cause=(cause.name()) {
            (ui::verdict(tone, &headline, &detail(group, cause)))
        }
    }
}

/// The diagnosis in a word or two, for lists.
pub(in crate::pages) fn status(viewer: &Viewer, group: &Group) -> Markup {
    if viewer.snapshot.silence.is_some() {
        return ui::badge(Tone::Unknown, "unknown");
    }
    let lags = viewer.series(&Metric::GroupLag(group.group.clone()));
    let cause = Cause::of(group, trend(&lags.points));
    let words = match cause {
        Cause::NoOffsets => "not started",
        Cause::NoLeader(_) => "no leader",
        Cause::CaughtUp | Cause::KeepingUp => "keeps up",
        Cause::NoMembers => "no members",
        Cause::Rebalancing => "rebalancing",
        Cause::StuckPartition(_) => "stuck",
        Cause::CatchingUp { .. } => "catching up",
        Cause::HotPartition(_) => "hot partition",
        Cause::Measuring => "behind",
        Cause::SlowConsumers => "too slow",
    };
    ui::badge(headline(cause).0, words)
}

fn headline(cause: Cause<'_>) -> (Tone, String) {
    let (tone, text) = match cause {
        Cause::NoOffsets => (Tone::Plain, "The group has not read anything yet"),
        Cause::NoLeader(it) => {
            return (Tone::Bad, format!("Partition {} has no leader that answers", name(it)));
        }
        Cause::CaughtUp => (Tone::Good, "The group has read every record"),
        Cause::NoMembers => (Tone::Warn, "The group is behind, because it has no members"),
        Cause::Rebalancing => (Tone::Warn, "The group is rebalancing"),
        Cause::StuckPartition(it) => {
            return (Tone::Bad, format!("Partition {} is stuck", name(it)));
        }
        Cause::KeepingUp => (Tone::Good, "The group keeps up"),
        Cause::CatchingUp { .. } => (Tone::Good, "The group is catching up"),
        Cause::HotPartition(it) => return (Tone::Warn, format!("Partition {} is hot", name(it))),
        Cause::Measuring => (Tone::Unknown, "The group is behind"),
        Cause::SlowConsumers => (Tone::Warn, "The consumers are too slow"),
    };
    (tone, text.to_owned())
}

fn detail(group: &Group, cause: Cause<'_>) -> Markup {
    let lag = values::count(group.lag_records.unwrap_or(0), "record");
    match cause {
        Cause::NoOffsets => html! { "It has no committed offset, and no member owns a partition." },
        Cause::NoLeader(_) => html! {
            "Nobody can read this partition, and its lag is not known. The "
            a href="/" { "overview" } " names the broker that is missing."
        },
        Cause::CaughtUp => html! { "Its committed offsets are at the end of each partition." },
        Cause::NoMembers => html! {
            "Its lag is " (lag) ". A consumer that joins the group continues at the committed offsets."
            @if group.commits_per_minute > 0 {
                " Offsets were committed in the last minute: by a member that has left, by a reset, "
                "or by a consumer that assigns its partitions itself."
            }
        },
        Cause::Rebalancing => html! {
            "Partitions are not read while they change their owner. Its coordinator has counted "
            (values::count(group.rebalances, "rebalance"))
            ". If that number keeps rising, look for a member that restarts or misses heartbeats."
        },
        Cause::StuckPartition(partition) => stuck(partition),
        Cause::KeepingUp => html! { "Its lag of " (lag) " is from the last few seconds." },
        Cause::CatchingUp { remaining_ms } => html! {
            "At this pace, its lag of " (lag) " is gone in " (ui::age(Some(remaining_ms))) "."
        },
        Cause::HotPartition(partition) => html! {
            "It gets " (ui::rate(partition.written_per_second)) " of the group's "
            (ui::rate(group.written_per_second)) " records a second, and has most of the lag. "
            "More members do not help, because one member reads a partition. Look for a frequent key in "
            a href={ (links::topic(&partition.topic)) "?partition=" (partition.partition) } {
                "its newest records"
            } "."
        },
        Cause::Measuring => html! {
            "Its lag is " (lag) ". The next samples will show whether the lag shrinks."
        },
        Cause::SlowConsumers => slow(group),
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

fn slow(group: &Group) -> Markup {
    let (members, partitions) = (group.members.len(), group.partitions.len());
    html! {
        "Producers write " (ui::rate(group.written_per_second)) " records a second, and the group reads "
        (ui::rate(group.read_per_second)) ". "
        @if members < partitions {
            "It has " (values::count(members, "member")) " for " (values::count(partitions, "partition"))
            ": add members, or process the records faster."
        } @else {
            "It has a member for each partition already: process the records faster, or add partitions and members."
        }
    }
}

fn name(partition: &Followed) -> String {
    format!("{}:{}", partition.topic, partition.partition)
}
