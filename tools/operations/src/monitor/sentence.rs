//! Puts the status of a group into a sentence, with its partition, number or transaction.

use std::time::Duration;

use thalweg_client::admin::{LostLocks, QueueLimit};

use super::group::{Followed, MonitoredGroup};
use super::queue::QueueRecords;
use super::queue_findings::words;
use super::status::Status;
use crate::migration::PROGRESS_GROUP;
use crate::values;

/// `culprit` is the partition that causes the status.
pub(super) fn sentence(
    group: &MonitoredGroup,
    status: Status,
    culprit: Option<&Followed>,
) -> String {
    queue_sentence(group, status, culprit)
        .or_else(|| reader_sentence(group, status, culprit))
        .unwrap_or_else(|| general_sentence(group, status, culprit))
}

fn general_sentence(group: &MonitoredGroup, status: Status, culprit: Option<&Followed>) -> String {
    let name = culprit.map_or_default(Followed::name);
    let records = group.queue.unwrap_or_default();
    let noun = group.noun();
    match status {
        Status::FullDisk => format!(
            "The disk of broker {}, which stores the state of the queue, is full",
            group.full_broker.unwrap_or_default()
        ),
        Status::UnwrittenLetters => {
            format!("{} for the dead-letter topic", with_verb(records.dead, "waits", "wait"))
        }
        Status::HeldByKey => {
            let count = group.partitions.iter().map(|it| it.behind_keys).sum();
            format!(
                "{} held back by an earlier record of the same key",
                with_verb(count, "is", "are")
            )
        }
        Status::Delayed => {
            format!(
                "{} for a retry or a time of delivery",
                with_verb(records.delayed, "waits", "wait")
            )
        }
        Status::Paused | Status::AtLimit | Status::Unreadable => {
            group.limit().and_then(|limit| limit_sentence(group, limit)).unwrap_or_default()
        }
        Status::HiddenTopics => format!(
            "The {noun} has {} that you may not describe, so its figures are not known",
            values::count(group.hidden_topics, "topic")
        ),
        Status::IdleLocks => format!(
            "{} ready and {} locked, but the queue has no members, and has finished nothing in the last minute",
            with_verb(records.ready, "is", "are"),
            values::grouped(records.locked)
        ),
        Status::Working => format!(
            "{} with the workers, who have finished nothing in the last minute; no record waits",
            with_verb(records.locked, "is", "are")
        ),
        Status::LocksExpire => lost_locks_sentence(group),
        Status::Unknown => format!("The state of the {noun} is not known"),
        Status::NoOffsets => format!("The {noun} has no offsets yet"),
        Status::RecordsDeleted => deleted_sentence(group, culprit),
        Status::BeyondEnd => format!("The {noun}'s offset in {name} is beyond the end of the log"),
        Status::NoLeader => format!("Partition {name} has no leader that answers"),
        Status::CaughtUp => {
            format!("The group has committed up to the end of the log{}", scope_clause(group))
        }
        Status::Rebalancing => "The group is rebalancing".to_owned(),
        Status::OpenTransaction => {
            let transaction = culprit.map_or_default(|it| it.findings.transaction());
            format!("Partition {name} waits for {transaction}")
        }
        Status::AtSource => {
            format!("The {noun} has not run here yet, and has the source's offsets")
        }
        Status::Unattended => "No copier has reported in the last minute".to_owned(),
        Status::KeepingUp if group.group == PROGRESS_GROUP => {
            "The copiers of mirrors report their progress in this group".to_owned()
        }
        Status::KeepingUp => format!("The {noun} keeps up"),
        Status::CatchingUp => format!("The {noun} is catching up"),
        Status::HotPartition => format!("Partition {name} is hot"),
        Status::SlowConsumers => "The consumers are too slow".to_owned(),
        _ => format!("The {noun} is behind"),
    }
}

/// The sentence for a status that concerns the readers and their commits.
fn reader_sentence(
    group: &MonitoredGroup,
    status: Status,
    culprit: Option<&Followed>,
) -> Option<String> {
    let progress = &group.progress;
    Some(match status {
        Status::NoCommits => "The group has members, but has never committed an offset".to_owned(),
        Status::UnknownTopic => missing_sentence(group),
        Status::Coordinating => format!(
            "The group only coordinates {} of the protocol \"{}\"",
            values::count(group.members.len(), "member"),
            values::printable(&progress.protocol_type)
        ),
        Status::SilentMember => {
            let member = group.owner(culprit?)?;
            let silence = values::age(Duration::from_millis(member.heartbeat_age_ms));
            format!(
                "Member {} has sent no heartbeat for {silence}",
                values::printable(&member.member)
            )
        }
        Status::Restarting => format!(
            "The members have restarted {} within {}, without making progress",
            values::count(progress.restarts, "time"),
            values::age(progress.restarting_for)
        ),
        Status::BetweenRuns => format!(
            "The {} is read in runs, and usually pauses for {} between them",
            group.noun(),
            values::age(progress.usual_pause?)
        ),
        Status::NoMembers => match progress.direct_age.map(values::age) {
            Some(time) => format!(
                "The group is behind: it has no members, and has committed nothing for {time}"
            ),
            None => "The group is behind, because it has no members".to_owned(),
        },
        Status::StuckPartition => format!(
            "Partition {} is stuck: its records have waited for {} without progress",
            culprit?.name(),
            values::age(culprit?.stuck_for?)
        ),
        _ => return None,
    })
}

pub(super) fn missing_sentence(group: &MonitoredGroup) -> String {
    let missing = &group.progress.missing_topics;
    let names = values::names(missing.iter().map(|name| values::printable(name)));
    let verb = if missing.len() == 1 { "does" } else { "do" };
    format!("Members subscribe to {names}, which {verb} not exist")
}

pub(super) fn lost_locks_sentence(group: &MonitoredGroup) -> String {
    let LostLocks { expired, late, .. } = group.lost_locks;
    let late = match late {
        0 => String::new(),
        _ => format!(", and {} came too late", values::count(late, "acknowledgement")),
    };
    format!("{} expired in the last minutes{late}", values::count(expired, "lock"))
}

fn deleted_sentence(group: &MonitoredGroup, culprit: Option<&Followed>) -> String {
    // A group that has read everything stands at the marker of the last transaction in each
    // partition.
    let may_be_markers = culprit.is_some_and(|worst| worst.findings.deleted_records == 1);
    let records = if may_be_markers { "records or transaction markers" } else { "records" };
    match group.deleted_records() {
        1 => "1 record or transaction marker was deleted before the group committed it".to_owned(),
        count => {
            format!(
                "{} {records} were deleted before the group committed them",
                values::grouped(count)
            )
        }
    }
}

/// The sentence for a status that means something else in a queue than in a consumer group.
fn queue_sentence(
    group: &MonitoredGroup,
    status: Status,
    culprit: Option<&Followed>,
) -> Option<String> {
    let QueueRecords { ready, locked, .. } = group.queue?;
    Some(match status {
        // The offsets after the start offset include finished records.
        Status::RecordsDeleted => format!(
            "The queue has lost up to {} to deletion",
            values::count(group.deleted_records(), "unfinished record")
        ),
        Status::CaughtUp => caught_up_sentence(group),
        Status::KeepingUp => format!("The queue keeps up{}", failures_clause(group)),
        Status::NoMembers => {
            format!("{} ready, but the queue has no workers", with_verb(ready, "is", "are"))
        }
        Status::StuckPartition => format!(
            "Records are ready, but the workers have finished none for {}",
            values::age(culprit?.stuck_for?)
        ),
        Status::Behind | Status::SlowConsumers if locked > 0 && group.commits_per_minute == 0 => {
            let locked = with_verb(locked, "is", "are");
            format!("{locked} locked, but the workers have finished nothing in the last minute")
        }
        Status::SlowConsumers => "The workers are too slow".to_owned(),
        _ => return None,
    })
}

/// "Finished every record" would suggest that all jobs have succeeded, in all topics, and that the
/// queue has run the records before its start.
fn caught_up_sentence(group: &MonitoredGroup) -> String {
    let is_paused = group.limit() == Some(QueueLimit::Paused);
    let pause = if is_paused { "is paused, and " } else { "" };
    let scope = scope_clause(group);
    format!("The queue {pause}has no unfinished records{scope}{}", failures_clause(group))
}

fn scope_clause(group: &MonitoredGroup) -> &'static str {
    if group.hidden_topics > 0 {
        " in the topics that you may describe"
    } else if group.without_position() > 0 {
        " in the partitions where it has an offset"
    } else {
        ""
    }
}

/// Such as `, but it has 37 dead jobs`; empty without dead and lost jobs.
fn failures_clause(group: &MonitoredGroup) -> String {
    let failures = group.queue_findings.unwrap_or_default().failures();
    if failures.is_empty() {
        String::new()
    } else {
        format!(", but it has {}", failures.join(" and "))
    }
}

/// `None` if no partition has this limit.
pub(super) fn limit_sentence(group: &MonitoredGroup, limit: QueueLimit) -> Option<String> {
    let worst = group.limited_by(limit).max_by_key(|it| it.limited_records())?;
    let records = group.limited_by(limit).map(Followed::limited_records).sum();
    if limit == QueueLimit::Paused {
        let due = with_verb(records, "is", "are");
        return Some(format!("The queue is paused, and {due} held up"));
    }
    let others = match group.limited_by(limit).count() - 1 {
        0 => String::new(),
        count => format!(" and {}", values::count(count, "other partition")),
    };
    let verb = if records == 1 { "is" } else { "are" };
    let records = values::count(records, "record");
    Some(format!("{records} of {}{others} {verb} held up by {}", worst.name(), words(limit).cause))
}

/// Such as `1 record waits` or `2 records wait`.
fn with_verb(records: u64, singular: &str, plural: &str) -> String {
    format!("{} {}", values::count(records, "record"), if records == 1 { singular } else { plural })
}
