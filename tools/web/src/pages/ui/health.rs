//! Shows the health of partitions, topics and groups, and entries of the list of problems.

use maud::{Html, html};
use thalweg_operations::health::ShownProblem;
use thalweg_operations::monitor::{MonitoredPartition, MonitoredTopic, Rate};
use thalweg_operations::values;

use super::parts::{Tone, badge, notice};
use super::{links, text};

/// With more partitions, a cell stands for several neighbours.
const CELLS_MAX: usize = 500;

/// The number of shades for the write rates of healthy partitions. An idle partition has shade 0;
/// any other rate is rounded up to its share of the fastest rate.
const SHADES: i64 = 3;

/// Ordered from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Health {
    InSync,
    /// A move adds replicas, and all former replicas are in sync.
    Moving,
    Unknown,
    UnderReplicated,
    Leaderless,
}

impl Health {
    const fn of(partition: &MonitoredPartition) -> Self {
        if partition.leader < 0 {
            Self::Leaderless
        } else if partition.is_under_replicated {
            Self::UnderReplicated
        } else if partition.error.is_some() {
            Self::Unknown
        } else if partition.is_moving {
            Self::Moving
        } else {
            Self::InSync
        }
    }

    fn of_topic(topic: &MonitoredTopic) -> Self {
        topic.partitions.iter().map(Self::of).max().unwrap_or(Self::Unknown)
    }

    const fn tone(self) -> Tone {
        match self {
            Self::InSync | Self::Moving => Tone::Good,
            Self::Unknown => Tone::Unknown,
            Self::UnderReplicated => Tone::Warn,
            Self::Leaderless => Tone::Bad,
        }
    }

    const fn words(self) -> &'static str {
        match self {
            Self::InSync => "in sync",
            Self::Moving => "moving",
            Self::Unknown => "not known",
            Self::UnderReplicated => "under-replicated",
            Self::Leaderless => "without a leader",
        }
    }
}

/// The tone of the topic's worst partition.
pub(crate) fn topic_tone(topic: &MonitoredTopic) -> Tone {
    Health::of_topic(topic).tone()
}

/// An entry of the list of problems, with its remedy.
pub(crate) fn problem(tone: Tone, problem: &ShownProblem) -> Html {
    let remedy = html! { div.dim { (text::prose(&text::capitalised(&problem.remedy))) } };
    // A capital would change the topic's name.
    let first_word = problem.message.split([' ', ',', ':']).next();
    let is_named = problem.topics.iter().any(|topic| first_word == Some(topic.as_str()));
    let message = html! { div data-code=(problem.code) data-named[is_named] { (text::prose(&problem.message)) } };
    notice(tone, &html! { (message) (remedy) })
}

/// Marks a topic whose records come from another cluster, or go to the store.
pub(crate) fn topic_marks(topic: &MonitoredTopic) -> Html {
    html! {
        @if topic.is_mirror { " " span.tag { "mirror" } }
        @if topic.is_tiered { " " span.tag { "tiered" } }
    }
}

/// `problem` is the gravest entry about the topic in the list of problems.
pub(crate) fn topic_health(topic: &MonitoredTopic, problem: Option<(Tone, &ShownProblem)>) -> Html {
    let worst = Health::of_topic(topic);
    if let Some((tone, problem)) = problem.filter(|_| worst <= Health::Moving) {
        return badge(tone, &problem.code.replace('-', " "));
    }
    if worst == Health::InSync {
        return badge(worst.tone(), worst.words());
    }
    let count = topic.partitions.iter().filter(|it| Health::of(it) == worst).count();
    badge(worst.tone(), &format!("{} {}", values::grouped(count), worst.words()))
}

pub(crate) fn group_state(state: &str) -> Html {
    match state {
        "stable" => badge(Tone::Good, state),
        "empty" => badge(Tone::Plain, "no members"),
        _ => badge(Tone::Warn, state),
    }
}

/// One cell for each partition, coloured by its health and shaded by its write rate.
pub(crate) fn strip(topics: &[&MonitoredTopic]) -> Html {
    let all = topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (*topic, it)));
    let all: Vec<(&MonitoredTopic, &MonitoredPartition)> = all.collect();
    let tenths =
        |partition: &MonitoredPartition| partition.records_per_second.map_or(0, Rate::tenths);
    let fastest = all.iter().map(|(_, it)| tenths(it)).max().unwrap_or(0).max(1);
    let per_cell = all.len().div_ceil(CELLS_MAX).max(1);
    let cells = all.chunks(per_cell).filter_map(|cell| {
        cell.iter().max_by_key(|(_, partition)| (Health::of(partition), tenths(partition)))
    });
    let present = |health: &Health| all.iter().any(|(_, it)| Health::of(it) == *health);
    let problems = [Health::Leaderless, Health::UnderReplicated, Health::Unknown];
    html! { div {
        div.strip.dense[all.len() > CELLS_MAX / 5] {
            @for (topic, it) in cells {
                @let health = Health::of(it);
                @let place = format!("{}:{}", topic.topic, it.partition);
                @if health <= Health::Moving {
                    @let shade = (tenths(it).max(0).saturating_mul(SHADES) - 1).div_euclid(fastest) + 1;
                    i class={ "s" (shade) } title={ (place) ", " (text::rate(it.records_per_second)) "/s" } {}
                } @else {
                    a data-tone=(health.tone().name()) title={ (place) " " (health.words()) }
                        href={ (links::topic(&topic.topic)) "?tab=partitions" } {}
                }
            }
        }
        div.strip.legend {
            span { "idle " @for shade in 0..=SHADES { i class={ "s" (shade) } {} } " busiest" }
            @for health in problems.into_iter().filter(present) {
                span { i data-tone=(health.tone().name()) {} (health.words()) }
            }
            @if per_cell > 1 { span { "Each cell shows the worst of " (per_cell) " partitions." } }
        }
    } }
}
