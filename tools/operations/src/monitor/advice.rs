//! Explains the status of a group with the figures that prove it, and says what helps. Where the
//! figures leave the cause open, it says what to look at. Commands stand between backticks.

use std::time::Duration;

use thalweg_client::admin::QueueLimit;

use super::group::{Followed, MonitoredGroup};
use super::queue_findings::words;
use super::sentence::{limit_sentence, lost_locks_sentence, missing_sentence};
use super::status::Status;
use crate::migration::PROGRESS_GROUP;
use crate::rate;
use crate::values::{self, age, count};

/// From this age on, a lag needs an explanation even if it is normal for the group.
const EXPLAINED_MS_MIN: i64 = 10_000;

/// A shorter time without a reader is no pause of a schedule.
const PAUSE_MIN: Duration = Duration::from_mins(1);

/// The records that the advice for a stuck partition offers to show.
const NEXT_RECORDS_MAX: i64 = 10;

const LOST_LOCKS_REMEDY: &str = "These jobs run again or die, even if they have succeeded. Unless a worker has \
     crashed, lengthen the lock with `thalweg queue alter --lock`, or let the workers renew their locks or take fewer \
     jobs at a time (`max.poll.records`).";

const RESTARTS_REMEDY: &str = "Look in their logs for a record that makes them crash, or for work that outlasts \
     `max.poll.interval.ms`.";

const TOPICS_REMEDY: &str = "Compare the spelling with `thalweg topic list`, or create the topic.";

/// `culprit` is the partition that causes the status.
pub(super) fn advice(
    group: &MonitoredGroup,
    status: Status,
    culprit: Option<&Followed>,
) -> Option<String> {
    fixed_advice(group, status).map(str::to_owned).or_else(|| with_figures(group, status, culprit))
}

/// The advice that needs no figures. `direct_age` is the time since a reader that is no member of
/// the group was last active.
fn fixed_advice(group: &MonitoredGroup, status: Status) -> Option<&'static str> {
    Some(match status {
        Status::NoOffsets if group.members.is_empty() => {
            "Offsets in deleted topics are hidden. Keep the group if `thalweg trash list` shows one of its topics."
        }
        Status::NoOffsets => {
            "Its members own no partition. They are still joining, or their subscription matches no topic."
        }
        Status::UnknownTopic => TOPICS_REMEDY,
        Status::Restarting if group.partitions.iter().all(|it| it.committed.is_none()) => {
            "If you restart them because they get no records, they may begin at the end: see `auto.offset.reset`. Otherwise \
             look in their logs for a record that makes them crash, or for work that outlasts `max.poll.interval.ms`."
        }
        Status::Coordinating => {
            "Its members share work through it, so it has no offsets and no lag."
        }
        Status::RecordsDeleted => {
            "Retention or a request has deleted them. The number counts offsets, so it includes the markers of \
             transactions and records that compaction had removed. Publish the records again if their source still has \
             them, and raise the retention if the group needs more time."
        }
        Status::BeyondEnd => {
            "The log has lost its end, or the offset was committed for another log. Once the log has grown to that \
             offset, the group skips the records before it without an error. Reset the group's offsets."
        }
        Status::OpenTransaction => {
            "Members that read only committed records wait until the producer ends the transaction, its timeout \
             expires, or `thalweg transaction abort` aborts it. If the producer hangs, restart it."
        }
        Status::AtSource => {
            "Its lag is that of the last copied offsets. To move it, stop its consumers, run `thalweg migrate --once`, and \
             start them here. If its topics are promoted, it has its last offsets already: start its consumers here."
        }
        Status::Unattended => {
            "The mirrors get no records. Start `thalweg migrate` again; `thalweg migrate status` shows each mirror."
        }
        Status::KeepingUp if group.group == PROGRESS_GROUP => {
            "Its lag says nothing about the mirrors. `thalweg migrate status` shows whether they are being copied."
        }
        _ if group.queue.is_some() => return queue_advice(group, status),
        Status::HiddenTopics => "Its figures need the right `describe` on its topics.",
        Status::NoMembers if group.progress.direct_age.is_some() => {
            "Its last commit came from a reset, or from a reader that assigns its partitions itself, as Flink does. Check \
             whether that reader runs, and completes its checkpoints."
        }
        _ => return None,
    })
}

fn queue_advice(group: &MonitoredGroup, status: Status) -> Option<&'static str> {
    Some(match status {
        Status::FullDisk => {
            "The queue delivers nothing while it cannot store its locks. Free space on that broker, for example with a \
             shorter retention or `thalweg topic delete-records`."
        }
        Status::NoMembers => {
            "Start workers, for example with `thalweg work`. A worker that receives over HTTP shows once it takes a job."
        }
        Status::Paused | Status::AtLimit | Status::Unreadable => words(group.limit()?).remedy,
        Status::CaughtUp if group.limit() == Some(QueueLimit::Paused) => {
            words(QueueLimit::Paused).remedy
        }
        Status::Working => {
            "That is normal for long jobs. `thalweg queue jobs` shows their attempts, and when their locks expire."
        }
        Status::LocksExpire => LOST_LOCKS_REMEDY,
        Status::StuckPartition => {
            "The workers are blocked, fail on every job, or need longer than usual. `thalweg queue jobs` shows \
             the locked jobs and their attempts."
        }
        Status::IdleLocks | Status::Behind if group.has_only_locks() => {
            "The workers that hold the locks are no members: they are gone, or receive over HTTP. `thalweg queue jobs` \
             shows when each lock expires. Start workers for the ready records, for example with `thalweg work`."
        }
        Status::HiddenTopics => {
            "A worker with these rights gets no job. It needs the right `read` on the queue's topics."
        }
        Status::UnwrittenLetters => {
            "The dead-letter topic must exist, take writes, and not be compacted. Until then these records hold up \
             their keys. The log of the partition's leader names the reason."
        }
        Status::HeldByKey => {
            "The records of a key are delivered one at a time, so more workers do not help. Other keys are not held \
             up. `thalweg queue jobs` lists the jobs that block their keys; `thalweg queue retry` runs a delayed job now, \
             and `thalweg queue skip` gives a job up."
        }
        Status::Delayed => {
            "Workers have released them or let their locks expire, or producers have delayed them. The queue delivers \
             them when they are due. `thalweg queue jobs` lists them, and `thalweg queue retry` runs a job now."
        }
        _ => return None,
    })
}

fn with_figures(
    group: &MonitoredGroup,
    status: Status,
    culprit: Option<&Followed>,
) -> Option<String> {
    let progress = &group.progress;
    Some(match status {
        Status::Unknown => format!(
            "Its coordinator does not answer, and these figures are {} old. `thalweg cluster check` names the cause.",
            age(group.outdated_for?)
        ),
        Status::NoMembers => format!(
            "Its last member or commit was {} ago. A consumer that joins continues at the committed offsets. If the group \
             runs on a schedule, this is normal: it counts as between runs once its coordinator has seen two pauses.",
            age(group.unused_for.filter(|time| *time >= PAUSE_MIN)?)
        ),
        Status::NoCommits => without_commits(progress.uncommitted_records),
        Status::SilentMember => {
            let member = group.owner(culprit?)?;
            let left_ms =
                u64::from(member.session_timeout_ms).saturating_sub(member.heartbeat_age_ms);
            format!(
                "It has crashed, hangs or is cut off. No other member gets its partitions until its session expires in {} \
                 (`session.timeout.ms`).",
                age(Duration::from_millis(left_ms))
            )
        }
        Status::Restarting => {
            let unread = group.partitions.iter().filter(|it| it.lag_records > Some(0));
            let oldest = unread.max_by_key(|it| it.lag_ms);
            let skipping = oldest.and_then(|it| skipping(group, it)).unwrap_or_default();
            format!("{RESTARTS_REMEDY}{skipping}")
        }
        Status::StuckPartition if progress.restarts > 0 => format!(
            "Its members have restarted {} in a row. {RESTARTS_REMEDY}{}",
            count(progress.restarts, "time"),
            skipping(group, culprit?).unwrap_or_default()
        ),
        Status::StuckPartition => format!(
            "{} {} hangs, fails on the next record or one shortly after it, or no longer commits. Look in its log.{}",
            commit_interval_sentence(group),
            culprit?
                .owner
                .as_deref()
                .map_or("Its reader".to_owned(), |it| format!("Member {}", values::printable(it))),
            skipping(group, culprit?).unwrap_or_default()
        ),
        // The group runs on a schedule, and may miss one run.
        Status::BetweenRuns => format!(
            "The last run ended {} ago. After two pauses without a run, the {} counts as stopped.",
            age(progress.absent_for?),
            group.noun()
        ),
        Status::Rebalancing => format!(
            "Partitions are not read while they change their owner. The coordinator has counted {}. If that number keeps \
             rising, look for a member that restarts or misses heartbeats.",
            count(group.rebalances, "rebalance")
        ),
        Status::KeepingUp if group.queue.is_none() && group.lag_ms > Some(EXPLAINED_MS_MIN) => {
            format!(
                "{} So records from the last {} may have been read already.",
                commit_interval_sentence(group),
                age(progress.delay_limit)
            )
        }
        _ => return trend(group, status, culprit),
    })
}

/// Further sentences that say how to find a record on which readers fail, and how to get past it.
/// A queue gives such a job up by itself.
fn skipping(group: &MonitoredGroup, followed: &Followed) -> Option<String> {
    let Followed { topic, partition, .. } = followed;
    let from = followed.committed.filter(|_| group.queue.is_none() && !topic.is_empty())?;
    let until = followed.high_watermark?.min(from.saturating_add(NEXT_RECORDS_MAX));
    let name = values::shell_word(&group.group);
    Some(format!(
        " `thalweg consume {topic} --partition {partition} --from {from} --until {until} --format json` shows the \
         next records. To skip a record and all before it, stop the members, and run \
         `thalweg group reset {name} --topic {topic}:{partition} --to OFFSET --execute` with the offset after that record."
    ))
}

/// The advice for the statuses that depend on whether the lag grows or shrinks.
fn trend(group: &MonitoredGroup, status: Status, culprit: Option<&Followed>) -> Option<String> {
    let progress = &group.progress;
    let growth = progress.growth_per_hour.unwrap_or(0).unsigned_abs();
    let per_hour = |records: u64| rate::per_hour(records, growth);
    let written = per_hour(group.partitions.iter().map(|it| it.written_per_hour).sum());
    Some(match status {
        Status::CatchingUp => {
            let seconds_left =
                group.lag_records?.unsigned_abs().saturating_mul(3_600).checked_div(growth)?;
            format!(
                "Its lag shrinks by {}. At this pace, it is gone in {}.",
                per_hour(growth),
                age(Duration::from_secs(seconds_left))
            )
        }
        Status::HotPartition => format!(
            "It gets {} of {written}, and has most of the lag, which grows by {}. More members do not help, because one \
             member reads a partition. Look for a frequent key.",
            per_hour(culprit?.written_per_hour),
            per_hour(growth)
        ),
        Status::SlowConsumers => {
            format!(
                "Producers write {written}, and the lag grows by {}. {}",
                per_hour(growth),
                speeding_up(group)
            )
        }
        Status::Behind if progress.growth_per_hour.is_some() => {
            "Its lag neither grows nor shrinks steadily.".to_owned()
        }
        Status::Behind if group.queue.is_none() && progress.commit_interval.is_none() => {
            "It is not known yet whether its lag grows or shrinks, nor how often the group commits."
                .to_owned()
        }
        Status::Behind => "It is not known yet whether its lag grows or shrinks.".to_owned(),
        _ => return None,
    })
}

fn without_commits(arrived: u64) -> String {
    let start = "Kafka's clients begin at the end of each partition, and skip the earlier records, unless \
         `auto.offset.reset` is `earliest`.";
    let missing =
        "check `enable.auto.commit`, and whether the members fail before their first commit.";
    if arrived == 0 {
        format!(
            "{start} They commit only after a record, and the coordinator has seen none arrive since they joined. If they \
             do get records, the first commit can take a minute. If the commits stay missing, {missing}"
        )
    } else {
        format!(
            "The coordinator has seen {} arrive since the members joined. The first commit can take a minute. If the commits \
             stay missing, {missing} {start}",
            count(arrived, "record")
        )
    }
}

fn commit_interval_sentence(group: &MonitoredGroup) -> String {
    match group.progress.commit_interval {
        Some(interval) => format!("The group usually commits within {}.", age(interval)),
        None => {
            "The group's commit interval is not known yet, and is taken to be a minute.".to_owned()
        }
    }
}

fn speeding_up(group: &MonitoredGroup) -> &'static str {
    if group.queue.is_some() {
        "Add workers: their number does not depend on the partitions."
    } else if group.members.is_empty() {
        "Process the records faster, or read more partitions in parallel."
    } else if group.members.len() < group.partitions.len() {
        "The group has fewer members than partitions: add members, or process the records faster."
    } else {
        "The group has a member for each partition already: process the records faster, or add partitions and members."
    }
}

/// The findings that the advice for the status does not cover, each with its remedy.
pub(super) fn remarks(group: &MonitoredGroup, status: Status) -> Vec<String> {
    let mut remarks = Vec::new();
    let is_queue = group.queue.is_some();
    if let Some(time) = group.progress.direct_age.filter(|_| group.has_active_readers()).map(age) {
        remarks.push(if is_queue {
            format!("Workers that do not join, such as those that use HTTP, took or finished a job {time} ago.")
        } else {
            format!("Its reader assigns its partitions itself, and committed {time} ago.")
        });
    }
    for limit in QueueLimit::ALL.iter().copied() {
        let remedy = words(limit).remedy;
        if fixed_advice(group, status) != Some(remedy) {
            remarks.extend(limit_sentence(group, limit).map(|held| format!("{held}. {remedy}")));
        }
    }
    if group.lost_locks.expired > 0 && status != Status::LocksExpire {
        remarks.push(format!("{}. {LOST_LOCKS_REMEDY}", lost_locks_sentence(group)));
    }
    remarks.extend(group.queue_findings.unwrap_or_default().remarks());
    if !group.progress.missing_topics.is_empty() && status != Status::UnknownTopic {
        remarks.push(format!("{}. {TOPICS_REMEDY}", missing_sentence(group)));
    }
    if group.without_position() > 0 && group.lag_records.is_some() {
        remarks.push(format!(
            "The lag leaves out {} without a committed offset, where `auto.offset.reset` decides where the group begins.",
            count(group.without_position(), "partition")
        ));
    }
    if !group.former_topics.is_empty() {
        remarks.push(format!(
            "The lag leaves out {}, which the group no longer reads. \
             `thalweg group delete-offsets` deletes these offsets.",
            values::names(group.former_topics.iter().cloned())
        ));
    }
    if group.hidden_topics > 0 && status != Status::HiddenTopics {
        let topics = count(group.hidden_topics, "topic");
        let worker =
            if is_queue { " A worker with these rights gets no job from there." } else { "" };
        remarks.push(format!(
            "The figures leave out {topics} of the {} that you may not describe.{worker}",
            group.noun()
        ));
    }
    remarks
}
