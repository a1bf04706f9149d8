//! The wait before a promotion, which makes mirrors writable. Runs a copier of its own, and polls
//! the source until no record and no group's offset would be left behind.
//!
//! An end of the source is *proven* if all its in-sync replicas have reported their log ends; see
//! `evidence.rs`. Only `--accept-unproven` goes on without that.
//!
//! All groups must have the source's offsets, in all mirrors. If a mirror is far behind, a group
//! that still has members in the source only causes a warning. If the target refuses a setting that
//! the promotion must copy, as a tiered mirror refuses compaction, the command waits.
//!
//! The result lists a group only if it has no members in the source, and all its offsets here are
//! copies. It lists no queue that has got only its start offsets.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use thalweg_client::{Admin, Offset};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::{Failure, FailureKind, values};
use thalweg_safeguards::MutexExt;
use thalweg_verdicts::table::promote::UNPROVEN_END;
use thalweg_verdicts::{Subject, Verdict};
use tokio::time::{Instant, sleep, timeout};

use super::choosing::WantedTopics;
use super::evidence::{self, Evidence, Minimums, NamedSourcePartition};
use super::verdict::{Audited, deleted_in_mirror, inexact_groups, unproven_ends};
use crate::audit::{Audit, run_audit};
use crate::context::Context;
use crate::copier::Copier;
use crate::inventory::{Inventory, of_source};
use crate::mirrors::PlannerSlot;
use crate::notes::{Notes, WaitNotes};
use crate::options::{CopyOptions, Scope};
use crate::plan::{Promotion, PromotionBlocker, PromotionStep, Readiness};
use crate::rounds::{Demand, GroupCopy};
use crate::source::{Boundary, Source};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The pause after a round for the groups that has failed.
const ROUND_PAUSE: Duration = Duration::from_millis(500);

#[derive(Clone, Debug)]
pub struct PromoteOptions {
    pub scope: Scope,
    pub wanted: WantedTopics,
    pub wait: Duration,
    /// The codes and the options that accept findings.
    pub given: Vec<&'static str>,
}

/// The result of the wait. `readiness` has the order of `partitions`.
#[derive(Default)]
pub(super) struct WaitOutcome {
    pub(super) partitions: Vec<NamedSourcePartition>,
    pub(super) readiness: Vec<Readiness>,
    /// The groups with exactly the source's offsets.
    pub(super) groups: Vec<String>,
    /// The findings about groups and deleted records, and those of the last audit.
    pub(super) accepted: Verdict,
    /// The partitions without evidence.
    pub(super) unproven: Verdict,
    /// The records that earlier promotions have left in the source.
    pub(super) records_left: Verdict,
    minimums: Minimums,
    accepts_unproven: bool,
}

impl WaitOutcome {
    /// The source's ends, as far as they are proven or the user accepts them.
    pub(super) async fn ends_now(&self, source: &Source) -> Vec<Evidence> {
        let mut ends = evidence::gather(source, &self.partitions, &self.minimums).await;
        if self.accepts_unproven {
            fill_unproven_ends(source, &self.partitions, &mut ends).await;
        }
        ends
    }

    /// The records that the source has, and that only the mirrors have deleted.
    async fn find_deletions(&self, source: &Source) -> Verdict {
        let starts = source.offsets(&self.partitions, Boundary::Start).await;
        let mirrors = self.partitions.iter().zip(&self.readiness).zip(starts);
        let found = mirrors.map(|((at, before), start)| deleted_in_mirror(at, before, start.ok()));
        found.flatten().collect()
    }

    /// Fails if the promotion would leave records, a wanted topic or a group behind.
    fn account(&mut self, audited: &Audited<'_>, given: &[&str]) -> Result<(), Failure> {
        let verdict = audited.before_promotion();
        for finding in verdict.findings() {
            if let Subject::Group(named) = &finding.subject {
                self.groups.retain(|group| group != named);
            }
        }
        self.accepted.extend(verdict);
        self.records_left = audited.records_left();
        require_accepted(&self.accepted, given)
    }
}

pub(super) fn require_accepted(verdict: &Verdict, given: &[&str]) -> Result<(), Failure> {
    let ruling = verdict.rule(given);
    if ruling.refusals.is_empty() {
        return Ok(());
    }
    let text = format!("nothing was promoted:\n  {}", ruling.refusals.join("\n  "));
    Err(Failure::new(FailureKind::Conflict, text).with_codes(ruling.codes))
}

/// Fills in the unproven ends with the leaders' log ends, or else with their high watermarks.
async fn fill_unproven_ends(
    source: &Source,
    partitions: &[NamedSourcePartition],
    ends: &mut [Evidence],
) {
    let open = partitions.iter().zip(ends).filter(|(_, end)| end.is_err());
    let (asked, open): (Vec<_>, Vec<_>) = open.map(|(at, end)| (at.clone(), end)).unzip();
    for (end, found) in open.into_iter().zip(source.leaders_ends(&asked).await) {
        *end = found.map_err(|error| error.to_string());
    }
}

pub(super) async fn await_readiness(
    admin: &Admin,
    source: &Source,
    topics: &[String],
    options: &PromoteOptions,
    notes: &Notes,
) -> Result<WaitOutcome, Failure> {
    let accepts_unproven = UNPROVEN_END.is_accepted(&options.given);
    let mut ready = WaitOutcome { accepts_unproven, ..WaitOutcome::default() };
    if topics.is_empty() {
        let inventory = Inventory::take(admin, source).await?;
        let audit = run_audit(admin, source, &inventory, &options.scope).await.complete()?;
        let wanted = &options.wanted;
        let audited = Audited { wanted, topics, inventory: &inventory, audit: &audit.verdict };
        ready.account(&audited, &options.given)?;
        return Ok(ready);
    }
    let scope = Scope { promoting: topics.to_vec(), ..options.scope.clone() };
    let copying = CopyOptions { scope, ..CopyOptions::default() };
    let promoting = Some(topics.to_vec());
    let copier =
        Copier::start_for(admin.clone(), source.clone(), copying, notes.clone(), promoting).await?;
    let mut waiting = Waiting {
        copier: &copier,
        topics,
        options,
        ready,
        reason: "the clusters have not answered".to_owned(),
        noted: WaitNotes::new(Instant::now()),
    };
    let Ok(result) = timeout(options.wait, copier.guard(waiting.until_ready())).await else {
        let unproven = waiting.ready.unproven.rule(&options.given);
        let codes = if unproven.refusals.is_empty() { BTreeSet::new() } else { unproven.codes };
        return Err(Failure::failed(format!(
            "nothing was promoted within {}: {}",
            values::span(options.wait),
            waiting.reason
        ))
        .with_hint("--wait waits longer")
        .with_codes(codes));
    };
    result?;
    copier.stop().await?;
    Ok(waiting.ready)
}

struct Waiting<'a> {
    copier: &'a Copier,
    topics: &'a [String],
    options: &'a PromoteOptions,
    ready: WaitOutcome,
    /// The last reason for waiting.
    reason: String,
    noted: WaitNotes,
}

impl Waiting<'_> {
    async fn until_ready(&mut self) -> Result<(), Failure> {
        let context = self.copier.context();
        self.ready.minimums = loop {
            match evidence::minimums(&context.source, self.topics).await {
                Ok(minimums) => break minimums,
                Err(error) if error.is_retriable() => {
                    self.wait(error.to_string(), ROUND_PAUSE).await;
                }
                Err(error) => return Err(of_source(&error)),
            }
        };
        let mut promotion = Promotion::default();
        let mut has_failed = false;
        let mut round = GroupCopy::new(Arc::clone(context));
        loop {
            if let Err(reason) = self.read().await? {
                promotion = Promotion::default();
                self.wait(reason, POLL_INTERVAL).await;
                continue;
            }
            match promotion.step(wall_clock(), &self.ready.readiness) {
                PromotionStep::Wait(index, blocker) => {
                    self.wait(describe(&self.ready.partitions[index], blocker), POLL_INTERVAL)
                        .await;
                }
                PromotionStep::CommitGroups => {
                    if !has_failed {
                        "the offsets of groups are being copied".clone_into(&mut self.reason);
                    }
                    match self.commit_groups(&mut round).await {
                        Ok((inventory, audit)) => {
                            let audited = Audited {
                                wanted: &self.options.wanted,
                                topics: self.topics,
                                inventory: &inventory,
                                audit: &audit.verdict,
                            };
                            self.ready.account(&audited, &self.options.given)?;
                            promotion.groups_committed();
                        }
                        Err(failure) => {
                            has_failed = true;
                            self.wait(failure.into_advised_text(), ROUND_PAUSE).await;
                        }
                    }
                }
                PromotionStep::Promote => return Ok(()),
            }
        }
    }

    async fn commit_groups(
        &mut self,
        round: &mut GroupCopy,
    ) -> Result<(Inventory, Audit), Failure> {
        // The source may have new topics and partitions, or a longer retention.
        let inventory = self.copier.run_topics().await?;
        let Context { admin, source, options, .. } = &**self.copier.context();
        if options.scope.skips_groups() {
            self.ready.accepted = inexact_groups(None);
        } else {
            let promoted =
                inventory.promoted.keys().filter(|name| inventory.has_promoted_topic(name));
            let promoted: BTreeSet<_> = promoted.cloned().collect();
            let copied =
                round.run(Demand::Promotion { topics: self.topics, promoted: &promoted }).await?;
            self.ready.groups = copied.exact;
            self.ready.accepted = inexact_groups(Some(copied.inexact.as_slice()));
        }
        let deletions = self.ready.find_deletions(source).await;
        self.ready.accepted.extend(deletions);
        let audit = run_audit(admin, source, &inventory, &options.scope).await.complete()?;
        Ok((inventory, audit))
    }

    async fn wait(&mut self, reason: String, pause: Duration) {
        if self.noted.admit(&reason, Instant::now()) {
            self.copier.context().notes.note(&format!("waiting: {reason}"));
        }
        self.reason = reason;
        sleep(pause).await;
    }

    /// Reads the source's ends, or returns the reason why an end is not known. Fails if a partition
    /// will never be ready.
    async fn read(&mut self) -> Result<Result<(), String>, Failure> {
        let context = self.copier.context();
        let (partitions, slots): (Vec<_>, Vec<_>) =
            slots(context, self.topics)?.into_iter().unzip();
        let mut ends = evidence::gather(&context.source, &partitions, &self.ready.minimums).await;
        self.ready.unproven = unproven_ends(&partitions, &ends);
        if let Some(reason) = self.ready.unproven.rule(&self.options.given).refusals.pop() {
            return Ok(Err(reason));
        }
        if !self.ready.unproven.findings().is_empty() {
            fill_unproven_ends(&context.source, &partitions, &mut ends).await;
        }
        let ends: Vec<Offset> = match ends.into_iter().collect() {
            Ok(ends) => ends,
            Err(reason) => return Ok(Err(reason)),
        };
        let mut mirrors = context.mirrors.locked();
        let now = wall_clock();
        let readiness = slots.into_iter().zip(ends).map(|(slot, source_end)| {
            Some(Readiness { source_end, progress: mirrors.get(slot)?.1.planner.progress(now) })
        });
        let Some(readiness) = readiness.collect() else {
            return Ok(Err("a mirror has changed".to_owned()));
        };
        self.ready.partitions = partitions;
        self.ready.readiness = readiness;
        Ok(Ok(()))
    }
}

/// Fails if a partition will never be ready.
fn slots(
    context: &Context,
    topics: &[String],
) -> Result<Vec<(NamedSourcePartition, PlannerSlot)>, Failure> {
    let mirrors = context.mirrors.locked();
    let now = wall_clock();
    let mut slots = Vec::new();
    for topic in topics {
        let mirror = mirrors.by_id.values().find(|it| it.head.name.as_str() == topic);
        let mirror =
            mirror.ok_or_else(|| refuse(topic, "it is no mirror of this source any more"))?;
        if let Some(lack) = mirror.head.lack() {
            return Err(refuse(topic, &lack));
        }
        for (index, partition) in mirror.partitions.iter().enumerate() {
            let stop = partition.stop(&mirror.head, now).map(|(_, text)| text);
            if let Some(text) = stop.or_else(|| partition.difference.clone()) {
                return Err(refuse(topic, &format!("partition {index}: {text}")));
            }
            let slot = mirror.head.slot(index);
            slots.push(((topic.clone(), slot.topic_partition.partition), slot));
        }
    }
    Ok(slots)
}

fn refuse(topic: &str, cause: &str) -> Failure {
    let text = format!("nothing was promoted, because of topic {topic}: {cause}");
    Failure::new(FailureKind::Conflict, text)
}

fn describe((topic, partition): &NamedSourcePartition, blocker: PromotionBlocker) -> String {
    let finding = match blocker {
        PromotionBlocker::Settling => {
            return "the source's ends must stand still for 3 s".to_owned();
        }
        PromotionBlocker::Stopped(stop) => format!("has stopped: {stop}"),
        PromotionBlocker::Unconfirmed => "is being compared with the source".to_owned(),
        PromotionBlocker::Behind { records } => {
            format!("is {} behind", values::count(records, "record"))
        }
        PromotionBlocker::OpenTransaction { first_offset } => format!(
            "has an open transaction from offset {first_offset}; its producer or its timeout must \
             end it in the source"
        ),
        PromotionBlocker::Unverified => "is unverified, so its keys are being compared".to_owned(),
        PromotionBlocker::Written => {
            "has just been written in the source; stop its producers".to_owned()
        }
    };
    format!("partition {partition} of topic {topic} {finding}")
}
