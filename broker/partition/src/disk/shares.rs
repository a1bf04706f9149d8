//! Counts what each topic appends to a disk between two measurements of its space.
//!
//! A flood can fill a small disk within a fraction of a second. So each measurement gives a topic
//! an allowance. Appends ask for the next measurement once a quarter of it is used, and leaders
//! refuse records once all of it is. A broker that measures in time therefore refuses nothing here,
//! except for a stop that is not in the metadata yet.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use thalweg_protocol::TopicId;
use thalweg_safeguards::MutexExt;
use thalweg_storage::LogDir;
use tokio::sync::Notify;

/// The shares of all topics on one disk.
#[derive(Debug)]
pub struct DiskShares {
    dir: Arc<LogDir>,
    /// The replicas of a topic own its share.
    topics: Mutex<BTreeMap<TopicId, Weak<TopicShare>>>,
    /// A topic that appends no more than this is no flood.
    flood_bytes_min: AtomicU64,
    has_limits: AtomicBool,
    /// The free bytes that ordered copies must leave.
    copy_floor_bytes: AtomicU64,
    /// Whether anything was appended since the last measurement.
    is_written: AtomicBool,
    /// Whether a log on the disk may be under pressure. It spares other disks the search for those.
    pressure_mark: AtomicBool,
    wanted: Notify,
    /// The limits that are nearly reached, in words.
    near_limits: Mutex<Vec<String>>,
}

/// The appends of one topic to one disk.
#[derive(Debug)]
pub struct TopicShare {
    /// The bytes that in-sync replicas have appended since the last measurement.
    unmeasured: AtomicU64,
    /// The bytes that the last measurement has allowed.
    bytes_max: AtomicU64,
    /// The explanation for producers once those bytes are used up.
    explanation: Mutex<Option<Arc<str>>>,
    /// Whether the topic must leave free space for other topics.
    leaves_space: AtomicBool,
    is_measured: AtomicBool,
}

impl DiskShares {
    pub(crate) fn new(dir: Arc<LogDir>) -> Self {
        Self {
            dir,
            topics: Mutex::default(),
            flood_bytes_min: AtomicU64::new(u64::MAX),
            has_limits: AtomicBool::new(false),
            copy_floor_bytes: AtomicU64::new(0),
            is_written: AtomicBool::new(false),
            pressure_mark: AtomicBool::new(false),
            wanted: Notify::new(),
            near_limits: Mutex::default(),
        }
    }

    /// The share of a topic, for a replica on this disk.
    pub(crate) fn of(&self, topic: TopicId) -> Arc<TopicShare> {
        let mut topics = self.topics.locked();
        if let Some(share) = topics.get(&topic).and_then(Weak::upgrade) {
            return share;
        }
        // A broker that stops no topics never measures, so the map also shrinks here.
        if topics.len().is_power_of_two() {
            topics.retain(|_, share| share.strong_count() > 0);
        }
        let share = Arc::new(TopicShare {
            unmeasured: AtomicU64::new(0),
            bytes_max: AtomicU64::new(u64::MAX),
            explanation: Mutex::default(),
            leaves_space: AtomicBool::new(true),
            is_measured: AtomicBool::new(false),
        });
        topics.insert(topic, Arc::downgrade(&share));
        share
    }

    /// Counts bytes that an in-sync replica has appended.
    pub(crate) fn count(&self, share: &TopicShare, bytes: u64) {
        let unmeasured = share.unmeasured.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if !self.is_written() {
            self.is_written.store(true, Ordering::Relaxed);
        }
        let soon = unmeasured.saturating_mul(4);
        let may_have_limit =
            !share.is_measured.load(Ordering::Relaxed) && self.has_limits.load(Ordering::Relaxed);
        if may_have_limit || share.is_used_up_by(soon) || self.is_flood(share, soon) {
            self.wanted.notify_one();
        }
    }

    /// Why a leader must not append to the topic now, with the remedy.
    pub(crate) fn refusal(&self, share: &TopicShare) -> Option<Arc<str>> {
        let unmeasured = share.unmeasured();
        if share.is_used_up_by(unmeasured) {
            return share.explanation.locked().clone();
        }
        self.is_flood(share, unmeasured).then(|| {
            self.wanted.notify_one();
            let path = self.dir.path().display();
            let remedy = "if this lasts, see `thalweg cluster check`";
            format!("it takes the space on {path} that other topics need; {remedy}").into()
        })
    }

    /// Whether these bytes are more than half of the space that is still free. That bounds several
    /// floods together, too.
    fn is_flood(&self, share: &TopicShare, bytes: u64) -> bool {
        bytes > self.flood_bytes_min.load(Ordering::Relaxed)
            && share.leaves_space.load(Ordering::Relaxed)
            && bytes > self.dir.bytes_left() / 2
    }

    /// Whether a copy that somebody has ordered may append these bytes.
    pub(crate) fn has_room_for_copy(&self, bytes: u64) -> bool {
        let floor = self.copy_floor_bytes.load(Ordering::Relaxed);
        bytes == 0 || floor == 0 || self.dir.bytes_left() >= floor.saturating_add(bytes)
    }

    /// Pauses ordered copies before they leave fewer free bytes than this.
    pub fn set_copy_floor(&self, bytes: u64) {
        self.copy_floor_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Notes that a replica on the disk is stopped, or near a stop.
    pub(crate) fn mark_pressure(&self) {
        self.pressure_mark.store(true, Ordering::Release);
    }

    /// Whether pressure was marked since the last call.
    pub(crate) fn take_pressure_mark(&self) -> bool {
        self.pressure_mark.swap(false, Ordering::AcqRel)
    }

    /// Waits until an append asks for a measurement.
    pub async fn wanted(&self) {
        self.wanted.notified().await;
    }

    /// Whether anything was appended since the last measurement.
    pub fn is_written(&self) -> bool {
        self.is_written.load(Ordering::Relaxed)
    }

    /// Returns the shares of all topics on the disk. Read their [bytes](TopicShare::unmeasured)
    /// before the sizes of the logs, so that no append is missed.
    pub fn begin_measurement(&self) -> Vec<(TopicId, Arc<TopicShare>)> {
        self.is_written.store(false, Ordering::Relaxed);
        let mut topics = self.topics.locked();
        topics.retain(|_, share| share.strong_count() > 0);
        topics.iter().filter_map(|(topic, share)| Some((*topic, share.upgrade()?))).collect()
    }

    /// Sets what applies to all topics, also to those that come before the next measurement.
    pub fn end_measurement(
        &self,
        flood_bytes_min: Option<u64>,
        has_limits: bool,
        near_limits: Vec<String>,
    ) {
        self.flood_bytes_min.store(flood_bytes_min.unwrap_or(u64::MAX), Ordering::Relaxed);
        self.has_limits.store(has_limits, Ordering::Relaxed);
        *self.near_limits.locked() = near_limits;
    }

    /// The limits that were nearly reached at the last measurement, in words.
    pub fn near_limits(&self) -> Vec<String> {
        self.near_limits.locked().clone()
    }
}

impl TopicShare {
    /// The bytes that in-sync replicas have appended since the last measurement.
    pub fn unmeasured(&self) -> u64 {
        self.unmeasured.load(Ordering::Relaxed)
    }

    /// Gives the topic a new allowance, after a measurement that has included `measured` of the
    /// unmeasured bytes. `bytes_left` has the explanation for producers once they are used up.
    pub fn renew(&self, measured: u64, bytes_left: Option<(u64, Arc<str>)>, leaves_space: bool) {
        let (bytes_max, explanation) = bytes_left.unzip();
        *self.explanation.locked() = explanation;
        // In this order, an append in between is at worst admitted, and never refused by mistake.
        self.unmeasured.fetch_sub(measured, Ordering::Relaxed);
        self.bytes_max.store(bytes_max.unwrap_or(u64::MAX), Ordering::Relaxed);
        self.leaves_space.store(leaves_space, Ordering::Relaxed);
        self.is_measured.store(true, Ordering::Relaxed);
    }

    fn is_used_up_by(&self, bytes: u64) -> bool {
        bytes >= self.bytes_max.load(Ordering::Relaxed)
    }
}
