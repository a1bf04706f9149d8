//! The parts of a group's overview that only a queue has: its figures and its settings.

use maud::{Html, html};
use thalweg_operations::groups::{QueueSetting, QueueSettings};
use thalweg_operations::monitor::{MonitoredGroup, QueueRecords};
use thalweg_operations::topics::readable_value;
use thalweg_operations::values::count;

use crate::pages::ui::{self, Figure, SettingRow, Tone, links};

/// A rare state, which gets a large figure only while it has jobs.
const UNWRITTEN: &str = "Unwritten letters";

/// The heading and the meaning of each state, in the order of [`QueueRecords::counts`].
const STATES: [(&str, &str); 5] = [
    ("Ready", "A worker can get them now"),
    ("Locked", "Workers are working on them"),
    ("Delayed", "They wait for their back-off or their time of delivery"),
    ("Waiting", "They are behind an earlier record of their key, an open transaction, or a limit"),
    (UNWRITTEN, "Their dead letters are not written yet"),
];

pub(super) fn stats(group: &MonitoredGroup, records: QueueRecords) -> Html {
    let states = STATES.into_iter().zip(records.counts());
    let states = states.filter(|((label, _), count)| *label != UNWRITTEN || *count > 0);
    let mut jobs: Vec<_> =
        states.map(|((label, _), count)| (label, Figure::count(count))).collect();
    let findings = group.queue_findings.unwrap_or_default();
    jobs.push(("Dead jobs", Figure::count(findings.dead_jobs)));
    let work = [
        ("Behind", Figure::age(group.age_ms())),
        ("Oldest due job", Figure::age(findings.oldest_due_ms)),
        ("Lost jobs", Figure::count(findings.lost_jobs)),
        ("Written", Figure::rate(group.written_per_second)),
        ("Finished", Figure::rate(group.read_per_second)),
        ("Members", Figure::count(group.members.len())),
    ];
    html! {
        div #queue-records { (ui::stats(&jobs)) }
        div #queue-work { (ui::stats(&work)) }
    }
}

/// A phone shows only the first state. The figures of the whole queue have the others.
pub(super) fn state_headings() -> Html {
    html! {
        @for (index, (label, meaning)) in STATES.into_iter().enumerate() {
            th.num.wide[index > 0] title=(meaning) { (label) }
        }
    }
}

pub(super) fn state_cells(records: Option<QueueRecords>) -> Html {
    let counts =
        records.map_or([None; 5], |records| records.counts().map(|count| count.try_into().ok()));
    html! {
        @for (index, count) in counts.into_iter().enumerate() {
            td.num.wide[index > 0].dim[count == Some(0)] { (ui::number(count)) }
        }
    }
}

pub(super) fn settings(settings: Result<&QueueSettings, &String>) -> Html {
    let settings = match settings {
        Ok(settings) => settings,
        Err(reason) => return ui::notice(Tone::Unknown, &ui::prose(reason)),
    };
    let defaults: Vec<_> = settings.0.iter().filter(|it| it.is_default()).collect();
    html! {
        div.stack {
            @if let Some(topic) = settings.dead_letter_topic() {
                p { "Dead letters go to the topic " a #dead-letters href=(links::topic(topic)) { (ui::name(topic)) } "." }
            } @else {
                (ui::notice(Tone::Plain, &html! { "The queue has no dead-letter topic, so it drops records that are rejected or out of attempts." }))
            }
            @if settings.changed().next().is_some() {
                (ui::settings_table("settings", settings.changed().map(row)))
            }
            details #defaults .panel {
                summary { (count(defaults.len(), "setting")) " with the default value" }
                (ui::settings_table("default-settings", defaults.iter().copied().map(row)))
            }
            p.dim { (ui::prose("`thalweg queue alter` changes the settings.")) }
        }
    }
}

fn row(setting: &QueueSetting) -> SettingRow<'_> {
    SettingRow {
        key: &setting.key,
        value: readable_value(&setting.key, &setting.value),
        source: setting.source,
        doc: &setting.doc,
        is_changed: !setting.is_default(),
    }
}
