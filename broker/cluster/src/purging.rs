//! Decides which topics leave the trash without an operator's request.
//!
//! Pure. Every broker asks for its own log directories, and the controller also for the time and
//! the limits. A topic without an expiry is never chosen.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_protocol::{TimestampMs, TopicId};
use thalweg_safeguards::defects::{Defect, planted};

use crate::controller::Rules;
use crate::metadata::image::{Image, Topic};
use crate::metadata::trashed::Trashed;
use crate::request::PurgeTopics;
use crate::usage::DiskUsage;

/// The most topics of one decision, which become one entry of the metadata log.
const PURGES_MAX: usize = 1_000;

/// Why a topic leaves the trash for good.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PurgeReason {
    /// Its expiry has passed.
    Time,
    /// A log directory needs its space.
    Space,
    /// The cluster has more topics or partitions than its limits allow.
    Limits,
    /// A user has asked for it.
    Request,
}

impl PurgeReason {
    /// The name in metrics and logs.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Time => "time",
            Self::Space => "space",
            Self::Limits => "limits",
            Self::Request => "request",
        }
    }
}

/// The decision to purge one topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purge {
    pub topic: TopicId,
    /// The mark on which the decision is based.
    pub trashed: Trashed,
    pub reason: PurgeReason,
}

impl Purge {
    /// The request that carries these decisions out.
    pub fn request(purges: &[Self]) -> PurgeTopics {
        let topics = purges.iter().map(|purge| (purge.topic, purge.trashed.clone()));
        PurgeTopics { topics: topics.collect() }
    }
}

/// One disk of a broker, and the part of the trash in it.
#[derive(Clone, Debug)]
pub struct TrashOnDisk {
    pub usage: DiskUsage,
    /// Whether it refuses writes for lack of space.
    pub is_read_only: bool,
    /// The bytes of each trashed topic in this directory.
    pub bytes: BTreeMap<TopicId, u64>,
}

/// The knowledge of the broker that decides.
#[derive(Clone, Copy, Debug)]
pub struct PurgeFacts<'a> {
    pub is_controller: bool,
    /// The value of [`Clock::expiry_time`](thalweg_runtime::Clock::expiry_time).
    pub expiry_time: Option<TimestampMs>,
    pub rules: &'a Rules,
    /// Its log directories, except those that still have files of purged topics.
    pub disks: &'a [TrashOnDisk],
}

/// The topics to purge now.
pub fn due_purges(image: &Image, facts: &PurgeFacts<'_>) -> Vec<Purge> {
    let expiring = image.trash().filter_map(|(topic, trashed)| {
        Some(Candidate { topic, trashed, expiry: trashed.expiry?, reason: None })
    });
    let mut candidates: Vec<Candidate<'_>> = expiring.collect();
    candidates.sort_by_key(|candidate| candidate.expiry);
    if facts.is_controller {
        choose_expired(&mut candidates, facts.expiry_time);
    }
    for disk in facts.disks {
        choose_for_space(&mut candidates, disk);
    }
    if facts.is_controller {
        choose_for_limits(&mut candidates, image, facts.rules);
    }
    candidates.iter().filter_map(Candidate::purge).take(PURGES_MAX).collect()
}

/// A topic in the trash that has an expiry.
struct Candidate<'a> {
    topic: &'a Topic,
    trashed: &'a Trashed,
    expiry: TimestampMs,
    /// Set once the topic is chosen.
    reason: Option<PurgeReason>,
}

impl Candidate<'_> {
    fn purge(&self) -> Option<Purge> {
        let reason = self.reason?;
        Some(Purge { topic: self.topic.id, trashed: self.trashed.clone(), reason })
    }
}

fn choose_expired(candidates: &mut [Candidate<'_>], expiry_time: Option<TimestampMs>) {
    let Some(now) = expiry_time else { return };
    for candidate in candidates.iter_mut().filter(|candidate| candidate.expiry <= now) {
        candidate.reason = Some(PurgeReason::Time);
    }
}

/// Chooses the largest topics, until the directory is no longer overfull without them.
///
/// While the directory takes writes, a purge that destroys much and frees little can wait. That
/// spares tiered topics, and the smallest topics once they together take less than a hundredth of
/// the capacity.
fn choose_for_space(candidates: &mut [Candidate<'_>], disk: &TrashOnDisk) {
    if planted(Defect::KeepTrashOnFullDisk) {
        return;
    }
    let bytes_of = |topic: &Topic| disk.bytes.get(&topic.id).copied().unwrap_or(0);
    let mut freed: u64 = 0;
    let mut open = Vec::new();
    for candidate in candidates {
        let bytes = bytes_of(candidate.topic);
        if candidate.reason.is_some() {
            freed += bytes;
        } else if bytes > 0 && (disk.is_read_only || !candidate.topic.is_tiered()) {
            open.push((bytes, candidate));
        }
    }
    open.sort_by_key(|(bytes, candidate)| (candidate.topic.is_tiered(), Reverse(*bytes)));
    let mut left: u64 = open.iter().map(|(bytes, _)| *bytes).sum();
    for (bytes, candidate) in open {
        let kept = disk.usage.log_bytes.saturating_sub(freed);
        let is_overfull = disk.usage.is_exceeded_by(kept, DiskUsage::FULL_PERCENT);
        let is_blocked = disk.is_read_only && freed == 0;
        let frees_little = !disk.is_read_only && left < disk.usage.capacity() / 100;
        if !is_blocked && (!is_overfull || frees_little) {
            return;
        }
        candidate.reason = Some(PurgeReason::Space);
        freed += bytes;
        left -= bytes;
    }
}

/// Chooses the earliest expiries, until live and trashed topics together are within the limits.
fn choose_for_limits(candidates: &mut [Candidate<'_>], image: &Image, rules: &Rules) {
    let mut topics = image.topic_count();
    let mut partitions = image.partition_count();
    let (chosen, open): (Vec<_>, Vec<_>) =
        candidates.iter_mut().partition(|candidate| candidate.reason.is_some());
    for candidate in chosen.into_iter().chain(open) {
        if topics <= rules.topics_max && partitions <= rules.partitions_max {
            return;
        }
        candidate.reason = candidate.reason.or(Some(PurgeReason::Limits));
        topics -= 1;
        partitions -= candidate.topic.partitions.len();
    }
}
