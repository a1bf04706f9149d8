//! Sums up the problems of a queue that its lag does not show, and puts them into words with
//! remedies.
//!
//! A job is *dead* if it was rejected, skipped or out of attempts, and *lost* if retention deleted
//! it unfinished. A *limit* is anything that keeps a leader from delivering: a bound on locks or
//! memory, but also a pause, damage, or a store that does not respond.

use std::iter::Sum;

use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use thalweg_client::admin::{QueueLimit, QueuePartition};

use super::status::Status;
use crate::values::{count, grouped};

/// The dead and lost jobs of a queue, the age of its oldest due job, and the limit that holds it
/// up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct QueueFindings {
    /// The jobs that were finished as dead and not redriven, since the last reset. They are no part
    /// of the lag.
    pub dead_jobs: u64,
    /// The unfinished jobs that retention has deleted, since the last reset.
    pub lost_jobs: u64,
    /// The time for which the oldest due job has waited for a worker; null if no such job is known.
    pub oldest_due_ms: Option<i64>,
    /// `paused`, `locks`, `entries`, `memory`, `saved-state`, `store` or `damage`. Of several
    /// limits, a pause or else the last.
    #[serde(serialize_with = "serialize_limit")]
    #[schemars(with = "Option<String>")]
    pub limit: Option<QueueLimit>,
    /// Those of the waiting records that a limit holds up.
    pub limited_records: u64,
    /// Those of the ready records that lie beyond the leader's look ahead. They may turn out to be
    /// delayed, or to wait behind their keys.
    pub unexamined_records: u64,
}

impl QueueFindings {
    pub(super) fn of(it: &QueuePartition) -> Self {
        Self {
            dead_jobs: it.dead_jobs,
            lost_jobs: it.lost_jobs,
            oldest_due_ms: it.due_age.and_then(|age| age.as_millis().try_into().ok()),
            limit: it.limit.filter(|limit| *limit == QueueLimit::Paused || it.limited > 0),
            limited_records: it.limited,
            unexamined_records: it.unexamined,
        }
    }

    pub fn is_paused(self) -> bool {
        self.limit == Some(QueueLimit::Paused)
    }

    /// Whether jobs have ended without being accepted.
    pub const fn has_failures(self) -> bool {
        self.dead_jobs > 0 || self.lost_jobs > 0
    }

    /// Such as `37 dead jobs` and `1 lost job`, without the kinds that have no job.
    pub(super) fn failures(self) -> Vec<String> {
        let kinds = [(self.dead_jobs, "dead job"), (self.lost_jobs, "lost job")].into_iter();
        kinds.filter(|(jobs, _)| *jobs > 0).map(|(jobs, noun)| count(jobs, noun)).collect()
    }

    /// The findings in a few words each, for a table.
    pub(super) fn notes(self) -> Vec<String> {
        let limit = self.limit.map(|limit| match limit {
            QueueLimit::Paused => limit.name().to_owned(),
            _ => format!("{} held up by {}", grouped(self.limited_records), words(limit).brief),
        });
        let unexamined = Some(self.unexamined_records).filter(|records| *records > 0);
        let unexamined = unexamined.map(|records| format!("{} unexamined", grouped(records)));
        limit.into_iter().chain(unexamined).chain(self.failures()).collect()
    }

    /// A sentence with a remedy for each kind of failure, and the caveat about a long backlog.
    pub(super) fn remarks(self) -> Vec<String> {
        let mut remarks = Vec::new();
        if self.dead_jobs > 0 {
            remarks.push(format!(
                "{}: rejected, skipped or out of attempts. `thalweg queue redrive` runs those again that have a dead letter.",
                count(self.dead_jobs, "dead job")
            ));
        }
        if self.lost_jobs > 0 {
            remarks.push(format!(
                "{}: deleted from the topic while unfinished. Publish such jobs again if their source still has them, and \
                 keep a `retention.ms` or `retention.bytes` that you set above the longest backlog. A job that was lost after a redrive may have a \
                 copy in its dead letter, which `thalweg republish --as-jobs` publishes.",
                count(self.lost_jobs, "lost job")
            ));
        }
        if self.unexamined_records > 0 {
            remarks.push(format!(
                "The queue has not examined the last {} yet. Such records may turn out to be \
                 delayed, or to wait behind their keys.",
                count(self.unexamined_records, "ready record")
            ));
        }
        remarks
    }
}

impl Sum for QueueFindings {
    fn sum<I: Iterator<Item = Self>>(findings: I) -> Self {
        // A pause covers all partitions. The other limits are declared in the order of their
        // gravity.
        let gravity = |limit: &QueueLimit| (*limit == QueueLimit::Paused, *limit);
        findings.fold(Self::default(), |sum, part| Self {
            dead_jobs: sum.dead_jobs + part.dead_jobs,
            lost_jobs: sum.lost_jobs + part.lost_jobs,
            oldest_due_ms: sum.oldest_due_ms.max(part.oldest_due_ms),
            limit: sum.limit.into_iter().chain(part.limit).max_by_key(gravity),
            limited_records: sum.limited_records + part.limited_records,
            unexamined_records: sum.unexamined_records + part.unexamined_records,
        })
    }
}

#[expect(clippy::ref_option, clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
fn serialize_limit<S: Serializer>(limit: &Option<QueueLimit>, out: S) -> Result<S::Ok, S::Error> {
    limit.map(QueueLimit::name).serialize(out)
}

/// The explanation of one limit.
pub(super) struct LimitWords {
    pub(super) status: Status,
    /// Follows "held up by" in a table.
    brief: &'static str,
    /// Follows "held up by" in a sentence.
    pub(super) cause: &'static str,
    pub(super) remedy: &'static str,
}

pub(super) const fn words(limit: QueueLimit) -> LimitWords {
    match limit {
        QueueLimit::Paused => LimitWords {
            status: Status::Paused,
            brief: "the pause",
            cause: "the pause of the queue",
            remedy: "The setting `share.paused` stops the deliveries, while workers stay connected and finish the jobs that \
                     they have. `thalweg queue resume` continues the deliveries.",
        },
        QueueLimit::Locks => LimitWords {
            status: Status::AtLimit,
            brief: "the limit of locks",
            cause: "the limit of locks in a partition",
            remedy: "More workers do not help. Raise `share.partition.max.record.locks` with `thalweg queue alter --config`, \
                     or let each worker take fewer jobs at a time. `thalweg queue jobs` lists the locked jobs.",
        },
        QueueLimit::Entries => LimitWords {
            status: Status::AtLimit,
            brief: "the limit of a partition",
            cause: "the limit of 40,000 delayed, locked or retried jobs in a partition",
            remedy: "With key order, each key with unfinished records counts. The queue looks at no later record until some \
                     of these jobs finish. `thalweg queue jobs` lists them, `thalweg queue retry` runs delayed jobs now, and \
                     `thalweg queue skip` gives jobs up. Give far delays a topic of their own, with enough partitions.",
        },
        QueueLimit::Memory => LimitWords {
            status: Status::AtLimit,
            brief: "the limit of memory",
            cause: "the limit of the memory for queues at the partition's leader",
            remedy: "All queues at that broker share the memory for their delayed, locked and retried jobs. `thalweg group \
                     list` shows the queues with a lag. Finish such jobs with `thalweg queue retry` or `thalweg queue skip`, \
                     delete unused queues, or add brokers.",
        },
        QueueLimit::SavedState => LimitWords {
            status: Status::AtLimit,
            brief: "the limit of saved state",
            cause: "the limit of the saved state of queues at the coordinator",
            remedy: "All queues of that broker share the memory for saving their delayed, locked and retried jobs. Finish \
                     such jobs with `thalweg queue retry` or `thalweg queue skip`, delete unused queues, or add brokers.",
        },
        QueueLimit::Store => LimitWords {
            status: Status::Unreadable,
            brief: "the store",
            cause: "a store that does not respond",
            remedy: "The next records are only in tiered storage. `thalweg remote status` says why the store fails. The \
                     queue continues when the store responds.",
        },
        QueueLimit::Damage => LimitWords {
            status: Status::Unreadable,
            brief: "damage",
            cause: "a damaged batch",
            remedy: "Intact partitions continue. `thalweg cluster check` names the damaged offsets, and says whether another \
                     replica can repair them. If not, `thalweg queue skip` gives up a damaged job that `thalweg queue jobs` \
                     lists. For other damage, stop the workers, and move the partition past it with `thalweg group reset`, \
                     which also gives up its earlier unfinished jobs.",
        },
        _ => LimitWords {
            status: Status::AtLimit,
            brief: "a limit",
            cause: "a limit that this release does not know",
            remedy: "Use the tools of the brokers' release.",
        },
    }
}
