//! Erases the records of an order in the store. The leader does it, and confirms for the store.
//!
//! | step | why |
//! |---|---|
//! | rewrite each object of the chain that has a named record | |
//! | drop the caches | only then does the leader's replica confirm |
//! | wait for all replicas | each confirms after its uploads from before the order have ended |
//! | check that those objects are unchanged | a deposed leader may have mended one from its disk |
//! | list the partition's folder | objects may be expired, uncommitted, or of an earlier tiering |
//!
//! An order begins a leader epoch, and the uploads of that epoch leave its records out. So no
//! object with a named record joins the chain later. Only the sweep deletes the objects outside the
//! chain. Reads no clock and starts no task.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use thalweg_cluster::{ErasedCopy, ErasureConfirmation, ErasureOrder, Image, Ownership};
use thalweg_protocol::native::ErasureWait;
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::object::{ObjectName, ObjectRef, Thinning, partition_folder};
use thalweg_tiering::{
    Chain, Condition, Objects, RemoteError, StoreError, StoreErrorKind, StoreOperation,
    is_loss_mark,
};

use super::catalogs::find_ownership;
use super::take_overs::TakeOvers;
use super::thinning::{ObjectThinner, ThinningThread};

/// After so many rewrites, the other partitions get their turn.
const REWRITES_MAX: u64 = 8;

const NO_CONDITIONS: &str = "the store does not honour conditional writes, so a late upload could \
                             bring erased records back; use a store that honours them";

/// The reason why the store has not confirmed an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreWait {
    pub wait: ErasureWait,
    pub detail: String,
}

impl StoreWait {
    pub(super) fn new(wait: ErasureWait, detail: impl Into<String>) -> Self {
        Self { wait, detail: detail.into() }
    }

    pub(super) fn not_configured() -> Self {
        Self::new(ErasureWait::StoreUnusable, "the partition's leader has no `tiering.url`")
    }
}

impl From<StoreError> for StoreWait {
    fn from(error: StoreError) -> Self {
        let is_conflict = error.cause == StoreErrorKind::Conflict;
        let wait = if is_conflict { ErasureWait::Failed } else { ErasureWait::StoreUnusable };
        Self::new(wait, error.to_string())
    }
}

impl From<RemoteError> for StoreWait {
    fn from(error: RemoteError) -> Self {
        match error {
            RemoteError::Store(error) => error.into(),
            damage => Self::new(ErasureWait::Damaged, damage.to_string()),
        }
    }
}

/// Refuses a store that the cluster does not own, or that lacks conditional writes. `image` returns
/// the current metadata.
pub(crate) async fn check_erasable(
    objects: &Objects,
    image: &(dyn Fn() -> Arc<Image> + Sync),
) -> Result<(), StoreWait> {
    let (_, ownership) = find_ownership(&**objects.store(), image).await?;
    if !matches!(ownership, Ownership::Owner | Ownership::Unused) {
        let detail = "the newest catalog in the store is not this cluster's, so the cluster only \
                      reads the store; see `thalweg remote status`";
        return Err(StoreWait::new(ErasureWait::StoreUnusable, detail));
    }
    if objects.writer().has_conditional_writes().await? {
        return Ok(());
    }
    Err(StoreWait::new(ErasureWait::NoConditionalWrites, NO_CONDITIONS))
}

/// The surroundings of one attempt.
pub struct ErasureContext<'a> {
    pub objects: &'a Objects,
    /// Returns the current metadata.
    pub image: &'a (dyn Fn() -> Arc<Image> + Sync),
    /// Drops the partition's cached records, and lets the leader's replica confirm.
    pub settle: &'a (dyn Fn() + Sync),
    pub thread: ThinningThread,
}

/// The rewrites of one attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ObjectRewrites {
    pub objects: u64,
    pub bytes: u64,
}

/// The progress of one order, in one leader epoch.
#[derive(Debug)]
pub struct StoreErasure {
    partition: TopicPartition,
    epoch: LeaderEpoch,
    order: Arc<ErasureOrder>,
    /// The objects without named records, each with the version in which it had none.
    checked: BTreeMap<ObjectName, Condition>,
    /// Whether the caches were dropped after all objects had been checked.
    is_settled: bool,
    rewrites: ObjectRewrites,
}

impl StoreErasure {
    /// `None` if the partition has no order in `image`.
    pub fn of(image: &Image, partition: TopicPartition) -> Option<Self> {
        Some(Self {
            partition,
            epoch: image.partition(partition)?.leader_epoch,
            order: Arc::clone(image.erasures().order(partition)?),
            checked: BTreeMap::new(),
            is_settled: false,
            rewrites: ObjectRewrites::default(),
        })
    }

    pub fn number(&self) -> u64 {
        self.order.number
    }

    /// Whether `image` has the same order and leader epoch.
    pub fn is_current(&self, image: &Image) -> bool {
        image.erasures().order(self.partition).is_some_and(|it| it.number == self.order.number)
            && image.partition(self.partition).is_some_and(|it| it.leader_epoch == self.epoch)
    }

    /// The rewrites of the last attempt.
    pub const fn rewrites(&self) -> ObjectRewrites {
        self.rewrites
    }

    /// Does what can be done now. Call it once this broker's uploads of earlier epochs have ended.
    ///
    /// Boxed, so that it is compiled once, and not for each caller.
    pub fn attempt<'a>(
        &'a mut self,
        context: &'a ErasureContext<'a>,
    ) -> BoxFuture<'a, Result<ErasureConfirmation, StoreWait>> {
        Box::pin(self.run(context))
    }

    async fn run(
        &mut self,
        context: &ErasureContext<'_>,
    ) -> Result<ErasureConfirmation, StoreWait> {
        self.rewrites = ObjectRewrites::default();
        // The confirmation names the partition epoch from before all requests.
        let image = (context.image)();
        let entry = image.partition(self.partition).filter(|_| self.is_current(&image));
        let entry = entry.ok_or_else(|| StoreWait::new(ErasureWait::Unknown, ""))?;
        let is_last = image.awaited_copies(self.partition) == [ErasedCopy::Store];
        let awaits_replicas = || StoreWait::new(ErasureWait::Replicas, "");
        if self.is_settled && !is_last {
            return Err(awaits_replicas());
        }
        check_erasable(context.objects, context.image).await?;
        let head = image.tiering().head(self.partition);
        let thinning = self.thinning(head.map_or(Offset::ZERO, |head| head.log_start));
        let mut named = match head.and_then(|head| Chain::of(self.partition, &head)) {
            Some(chain) => context.objects.uncached_view().all_with_holes(&chain).await?,
            None => Vec::new(),
        };
        let first_epoch = named.iter().map(|object| object.name.epoch).min().unwrap_or(self.epoch);
        named.retain(|object| thinning.may_touch_object(&object.name));
        if self.is_settled {
            self.forget_changed(context.objects).await?;
        }
        self.thin_all(context, &thinning, &named).await?;
        if !std::mem::replace(&mut self.is_settled, true) {
            (context.settle)();
            // Some objects may have been checked before the replicas confirmed.
            return Err(awaits_replicas());
        }
        let confirmation = ErasureConfirmation {
            partition: self.partition,
            number: self.order.number,
            partition_epoch: entry.partition_epoch,
            copy: ErasedCopy::Store,
        };
        if planted(Defect::ConfirmStoreUnlisted) {
            return Ok(confirmation);
        }
        self.check_folder(context.objects, &image, &thinning, &named, first_epoch).await?;
        Ok(confirmation)
    }

    /// Deleted records count only as far as the order names them: the sweep decides about others.
    fn thinning(&self, log_start: Offset) -> Thinning {
        let ranges = self.order.offsets.ranges();
        let deleted = ranges.filter(|it| it.start == Offset::ZERO && it.includes_earlier_epochs);
        let log_start = deleted.map(|it| it.end).max().unwrap_or(Offset::ZERO).min(log_start);
        Thinning { log_start, erased: Some(Arc::clone(&self.order.offsets)) }
    }

    async fn forget_changed(&mut self, objects: &Objects) -> Result<(), StoreError> {
        for (name, known) in self.checked.clone() {
            if objects.writer().current(self.partition, name).await? != known {
                self.checked.remove(&name);
            }
        }
        Ok(())
    }

    /// Goes on after a damaged object, so that only its records remain.
    async fn thin_all(
        &mut self,
        context: &ErasureContext<'_>,
        thinning: &Thinning,
        named: &[ObjectRef],
    ) -> Result<(), StoreWait> {
        let ErasureContext { objects, thread, .. } = *context;
        let partition = self.partition;
        let thinner = ObjectThinner { objects, partition, thinning: thinning.clone(), thread };
        let mut result = Ok(());
        for (place, object) in named.iter().enumerate() {
            if self.checked.contains_key(&object.name) {
                continue;
            }
            // A reader may have cached what this object had meanwhile.
            self.is_settled = false;
            if self.rewrites.objects >= REWRITES_MAX {
                let detail = format!("{place} of {} objects are done", named.len());
                return Err(StoreWait::new(ErasureWait::Rewriting, detail));
            }
            match self.thin(&thinner, object).await {
                Ok(()) => {}
                Err(RemoteError::Store(error)) => return Err(error.into()),
                Err(damage) => {
                    // That starts the mending, if the disk has the records.
                    objects.known_damage().note(partition, &damage);
                    result = result.and(Err(damage.into()));
                }
            }
        }
        result
    }

    /// Reads a rewritten object again, because only the store's own bytes prove the erasure.
    async fn thin(
        &mut self,
        thinner: &ObjectThinner<'_>,
        object: &ObjectRef,
    ) -> Result<(), RemoteError> {
        let writer = thinner.objects.writer();
        let mut version = writer.current(self.partition, object.name).await?;
        if thinner.has_named(object).await? {
            let bytes = thinner.rewrite(object).await?;
            self.rewrites.objects += u64::from(bytes.is_some());
            self.rewrites.bytes += bytes.unwrap_or(0);
            version = writer.current(self.partition, object.name).await?;
            if thinner.has_named(object).await? {
                let key = object.name.key(self.partition);
                let detail = "it has the erased records again after its rewrite";
                let cause = StoreErrorKind::Conflict;
                return Err(StoreError::new(StoreOperation::Put, &key, cause, detail).into());
            }
        }
        self.checked.insert(object.name, version);
        Ok(())
    }

    /// Fails while a file outside the chain may have a named record, or is from before the
    /// `first_epoch` of the chain.
    ///
    /// The end of tiering begins a leader epoch, so the latter covers the objects of an earlier
    /// tiering. No order names their records if compaction or an erasure has since removed those
    /// from the disks.
    async fn check_folder(
        &self,
        objects: &Objects,
        image: &Image,
        thinning: &Thinning,
        named: &[ObjectRef],
        first_epoch: LeaderEpoch,
    ) -> Result<(), StoreWait> {
        let store = &**objects.store();
        let folder = partition_folder(self.partition);
        let listing = store.list(&folder).await?;
        let checked: BTreeSet<_> = named.iter().map(|object| object.name.to_string()).collect();
        let files = listing.objects.iter().map(|listed| &listed.name).chain(&listing.temporary);
        let leftovers: Vec<_> = files
            .filter(|file| !checked.contains(*file))
            .filter_map(|file| Some((file, ObjectName::parse(file.split('#').next()?)?)))
            .filter(|(_, name)| name.epoch != self.epoch && !is_loss_mark(name))
            .filter(|(_, name)| name.epoch < first_epoch || thinning.may_touch_object(name))
            .collect();
        let Some((first, _)) = leftovers.first() else { return Ok(()) };
        let count = leftovers.len();
        let own = image.tiering().claim().written;
        let take_overs = match own {
            Some(own) => TakeOvers::read(store, own.name).await?,
            None => TakeOvers::default(),
        };
        if let Some((file, _)) =
            leftovers.iter().find(|it| take_overs.spares(self.partition, &it.1))
        {
            let detail = format!(
                "a take-over has spared /{folder}/{file}, whose records were deleted while the cluster did not own the store; delete that object yourself"
            );
            return Err(StoreWait::new(ErasureWait::TakeOver, detail));
        }
        let hold = if own.is_some_and(|own| own.name.era() > 0) {
            "; after a take-over, it deletes nothing for `tiering.take_over_hold_ms`"
        } else {
            ""
        };
        let detail = format!(
            "the sweep has not deleted /{folder}/{first} yet (files in all: {count}){hold}"
        );
        Err(StoreWait::new(ErasureWait::Sweep, detail))
    }
}
