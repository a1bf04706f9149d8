//! The uploads of one partition in one leader epoch.
//!
//! Each object is built, stored, and then committed by the controller, which raises the remote end
//! in the [head](Head). The object contains a
//! [list](thalweg_storage::object::ObjectList) of the earlier objects. The planner in `uploads.rs`
//! asks for the next step with `wish`, grants it with `start`, and passes the result back.
//!
//! Invariant: the objects are consecutive from the remote end on, and the list of each continues
//! the head's last object.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use thalweg_cluster::Extension;
use thalweg_protocol::{DirectoryId, LeaderEpoch, Offset};
use thalweg_runtime::{Monotonic, Pauses};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::Head;
use thalweg_storage::object::{BuiltObject, ObjectLimits, ObjectList, ObjectRef, PendingMarker};
use thalweg_tiering::Chain;

use super::arrivals::Arrivals;
use super::building::{BuildOrder, UploadFacts};
use super::{UploadJob, UploadOptions, UploadStep};

/// Objects that are built, and not stored yet.
const UNSTORED_MAX: usize = 4;

/// Objects that wait for their commit. At the limit, uploads wait for the controller.
const UNCOMMITTED_MAX: usize = 1_024;

/// The requests to the store have had their own retries, with jitter.
const PAUSES: Pauses = Pauses::from_millis(100, 10_000);

/// The records of a partition that are not in the store yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UploadBacklog {
    pub bytes: u64,
    /// How long the oldest record has waited at this leader.
    pub age: Duration,
    /// Why the last step has failed.
    pub problem: Option<String>,
}

#[derive(Debug)]
struct Upload {
    object: ObjectRef,
    pending_markers: Vec<PendingMarker>,
    /// `None` once the store has confirmed it.
    content: Option<BuiltObject>,
    job: Option<UploadJob>,
}

/// The next step that a partition could take.
#[derive(Debug)]
pub(super) enum Wish {
    ReadList(Chain),
    Build { bytes: usize },
    Upload { place: usize, content: Box<BuiltObject> },
}

impl Wish {
    /// The memory that the step holds.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::ReadList(_) => 0,
            Self::Build { bytes } => *bytes,
            Self::Upload { content, .. } => content.bytes.len(),
        }
    }
}

#[derive(Debug)]
pub(super) struct PartitionUploads {
    facts: UploadFacts,
    uploads: VecDeque<Upload>,
    /// The list for the next object, once it is known.
    earlier: Option<ObjectList>,
    /// The job that reads that list, or builds the next object.
    preparing: Option<UploadJob>,
    arrivals: Arrivals,
    failures: u32,
    paused_until: Monotonic,
    problem: Option<String>,
}

impl PartitionUploads {
    pub(super) fn new(facts: UploadFacts) -> Self {
        Self {
            facts,
            uploads: VecDeque::new(),
            earlier: None,
            preparing: None,
            arrivals: Arrivals::default(),
            failures: 0,
            paused_until: Monotonic::ZERO,
            problem: None,
        }
    }

    pub(super) const fn epoch(&self) -> LeaderEpoch {
        self.facts.epoch
    }

    pub(super) const fn directory(&self) -> DirectoryId {
        self.facts.directory
    }

    /// Returns the bytes that have arrived for an upload since the last observation.
    pub(super) fn observe(&mut self, facts: UploadFacts, now: Monotonic) -> u64 {
        self.arrivals.note(facts.head.remote_end, facts.high_watermark, now);
        let old = std::mem::replace(&mut self.facts, facts);
        let committed_bytes = self.take_committed(&old.head);
        let arrived =
            (self.facts.backlog_bytes + committed_bytes).saturating_sub(old.backlog_bytes);
        if self.facts.is_enabled { arrived } else { 0 }
    }

    /// Drops the objects that the head has gained since `old`, and returns the size of their
    /// batches.
    fn take_committed(&mut self, old: &Head) -> u64 {
        let new = self.facts.head;
        if (old.remote_end, old.last) == (new.remote_end, new.last) {
            return 0;
        }
        // Compare the whole name: a late commit may have added a forgotten object with the same
        // offsets.
        let last = self.uploads.iter().position(|upload| Some(upload.object) == new.last);
        let Some(last) = last else {
            self.forget_objects();
            return 0;
        };
        self.uploads.drain(..=last).map(|upload| upload.object.batch_bytes).sum()
    }

    /// Begins again at the remote end.
    pub(super) fn forget_objects(&mut self) {
        self.uploads.clear();
        self.earlier = None;
        self.preparing = None;
        self.problem = None;
    }

    /// The offset at which the next object begins.
    fn next_offset(&self) -> Offset {
        self.uploads.back().map_or(self.facts.head.remote_end, |upload| upload.object.name.end)
    }

    /// The memory of the objects that no job holds.
    pub(super) fn waiting_bytes(&self) -> usize {
        let waiting = self.uploads.iter().filter(|upload| upload.job.is_none());
        waiting.filter_map(|upload| upload.content.as_ref()).map(|it| it.bytes.len()).sum()
    }

    pub(super) fn wish(&self, options: &UploadOptions, now: Monotonic) -> Option<Wish> {
        if now < self.paused_until {
            return None;
        }
        let mut waiting = self.uploads.iter().enumerate().filter(|(_, it)| it.job.is_none());
        if let Some((place, content)) =
            waiting.find_map(|(at, object)| Some((at, object.content.clone()?)))
        {
            return Some(Wish::Upload { place, content: Box::new(content) });
        }
        let unstored = self.uploads.iter().filter(|upload| upload.content.is_some()).count();
        if self.preparing.is_some()
            || unstored >= UNSTORED_MAX
            || self.uploads.len() >= UNCOMMITTED_MAX
        {
            return None;
        }
        let bytes = self.due_bytes(options, now)?;
        Some(match (&self.earlier, Chain::of(self.facts.partition, &self.facts.head)) {
            (None, Some(chain)) => Wish::ReadList(chain),
            _ => Wish::Build { bytes },
        })
    }

    /// The expected size of the next object, if it is due.
    fn due_bytes(&self, options: &UploadOptions, now: Monotonic) -> Option<usize> {
        let facts = &self.facts;
        let next = self.next_offset();
        if next < facts.local_start {
            // Even without uploads: readers cannot pass the gap until it is a lost range.
            return Some(0);
        }
        let built: u64 = self.uploads.iter().map(|upload| upload.object.batch_bytes).sum();
        let pending = facts.uploadable_bytes.saturating_sub(built);
        let is_urgent = pending > facts.slack_bytes;
        let pending = usize::try_from(pending).unwrap_or(usize::MAX);
        let has_waited =
            self.arrivals.time_of(next).is_none_or(|it| now.since(it) >= options.delay);
        let is_due = pending >= options.limits.bytes_max || has_waited || is_urgent;
        (facts.is_enabled && next < facts.uploadable_end && is_due)
            .then(|| pending.min(options.limits.bytes_max))
    }

    pub(super) fn start(
        &mut self,
        wish: Wish,
        job: UploadJob,
        limits: ObjectLimits,
        random: &mut dyn FnMut() -> u64,
    ) -> UploadStep {
        match wish {
            Wish::Upload { place, content } => {
                self.uploads[place].job = Some(job);
                UploadStep::Upload(job, *content)
            }
            Wish::ReadList(chain) => {
                self.preparing = Some(job);
                UploadStep::ReadList(job, chain)
            }
            Wish::Build { .. } => {
                self.preparing = Some(job);
                UploadStep::Build(job, self.build_order(limits, random()))
            }
        }
    }

    fn build_order(&self, limits: ObjectLimits, name_random: u64) -> BuildOrder {
        let facts = &self.facts;
        let last_markers = self.uploads.back().map(|upload| &upload.pending_markers);
        let mut order = BuildOrder {
            leader_epoch: facts.epoch,
            offsets: self.next_offset()..facts.uploadable_end,
            name_epoch: facts.epoch,
            name_random,
            earlier: self.earlier.as_ref().map_or_default(|it| it.since(facts.head.log_start)),
            pending_markers: last_markers.unwrap_or(&facts.pending_markers).clone(),
            thinning: facts.thinning.clone(),
            limits,
        };
        if planted(Defect::ReuseObjectNames) {
            order.name_epoch = LeaderEpoch::FIRST;
            order.name_random = 0;
        }
        order
    }

    pub(super) fn list_read(
        &mut self,
        job: UploadJob,
        list: Result<ObjectList, String>,
        now: Monotonic,
    ) {
        if self.preparing.take_if(|own| *own == job).is_some() {
            self.earlier = self.unless_failed(list, now);
        }
    }

    pub(super) fn built(
        &mut self,
        job: UploadJob,
        built: Result<BuiltObject, String>,
        now: Monotonic,
    ) {
        if self.preparing.take_if(|own| *own == job).is_some()
            && let Some(built) = self.unless_failed(built, now)
        {
            assert_eq!(built.object.name.first, self.next_offset(), "objects are consecutive");
            self.earlier = Some(built.list.clone());
            self.uploads.push_back(Upload {
                object: built.object,
                pending_markers: built.pending_markers.clone(),
                content: Some(built),
                job: None,
            });
        }
    }

    pub(super) fn stored(&mut self, job: UploadJob, stored: Result<(), String>, now: Monotonic) {
        let Some(upload) = self.uploads.iter_mut().find(|it| it.job == Some(job)) else { return };
        upload.job = None;
        if stored.is_ok() {
            upload.content = None;
            self.failures = 0;
            self.problem = None;
        }
        self.unless_failed(stored, now);
    }

    fn unless_failed<T>(&mut self, result: Result<T, String>, now: Monotonic) -> Option<T> {
        let fail = |problem| {
            self.paused_until = now.plus(PAUSES.after(self.failures));
            self.failures = self.failures.saturating_add(1);
            self.problem = Some(problem);
        };
        result.map_err(fail).ok()
    }

    /// The request that commits the stored objects, up to the first object that is not stored yet.
    pub(super) fn extension(&mut self) -> Option<Extension> {
        let mut count = self.uploads.iter().take_while(|upload| upload.content.is_none()).count();
        if planted(Defect::CommitUnstored) {
            count = self.uploads.len();
        }
        let partition = self.facts.partition;
        if planted(Defect::DiscardOnTimeout) {
            for Upload { object, content, .. } in self.uploads.iter_mut().take(count) {
                let object = *object;
                let bytes = Bytes::new();
                let list = ObjectList::default();
                *content = Some(BuiltObject {
                    partition,
                    object,
                    bytes,
                    list,
                    pending_markers: Vec::new(),
                    has_unknown_outcomes: false,
                });
            }
        }
        let objects = || self.uploads.iter().take(count).map(|upload| upload.object);
        Some(Extension {
            partition,
            leader_epoch: self.facts.epoch,
            first: self.facts.head.remote_end,
            last: objects().next_back()?,
            newest: objects().map(|object| object.newest()).max()?,
            bytes: objects().map(|object| object.batch_bytes).sum(),
            pending_markers: self.uploads.get(count.checked_sub(1)?)?.pending_markers.clone(),
        })
    }

    pub(super) fn backlog(&self, now: Monotonic) -> UploadBacklog {
        if !self.facts.is_enabled {
            return UploadBacklog::default();
        }
        let since = self.arrivals.time_of(self.facts.head.remote_end);
        UploadBacklog {
            bytes: self.facts.backlog_bytes,
            age: since.map_or(Duration::ZERO, |since| now.since(since)),
            problem: self.problem.clone(),
        }
    }

    /// The jobs whose results it awaits.
    pub(super) fn jobs(&self) -> impl Iterator<Item = UploadJob> {
        self.uploads.iter().filter_map(|upload| upload.job).chain(self.preparing)
    }

    pub(super) fn check_invariants(&self) -> Result<(), Violation> {
        let topic_partition = self.facts.partition;
        let count = self.uploads.len();
        invariant!(
            count <= UNCOMMITTED_MAX,
            "uncommitted objects are bounded",
            topic_partition,
            count
        );
        let mut end = self.facts.head.remote_end;
        for upload in &self.uploads {
            let name = upload.object.name;
            invariant!(
                name.first == end,
                "objects follow the head without a gap",
                topic_partition,
                name,
                end
            );
            let is_sent_again = upload.job.is_some() && upload.content.is_none();
            invariant!(!is_sent_again, "a stored object has no job", topic_partition, name);
            end = name.end;
        }
        if count > 0 {
            let list_end = self.earlier.as_ref().and_then(ObjectList::end);
            invariant!(
                list_end == Some(end),
                "the list has the last object",
                topic_partition,
                list_end,
                end
            );
        }
        self.arrivals.check_invariants()
    }
}
