//! Removes deleted or erased records from one object. The sweep calls it for the object with the
//! log start, and leaders for the objects that an order names. Reads no clock.

use thalweg_protocol::TopicPartition;
use thalweg_runtime::run_blocking;
use thalweg_storage::object::{ObjectRef, Thinning};
use thalweg_tiering::{Condition, Objects, RemoteError};

/// The place for decompressing and compressing batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ThinningThread {
    /// One of the runtime's threads for blocking work.
    Blocking,
    /// The caller's own, because the simulator has no runtime.
    Current,
}

impl ThinningThread {
    async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> T {
        match self {
            Self::Blocking => run_blocking(work).await,
            Self::Current => work(),
        }
    }
}

/// The removal of some records from the objects of one partition.
pub(super) struct ObjectThinner<'a> {
    pub(super) objects: &'a Objects,
    pub(super) partition: TopicPartition,
    pub(super) thinning: Thinning,
    pub(super) thread: ThinningThread,
}

impl ObjectThinner<'_> {
    /// Loads the whole object. Rewrites it if it has a named record, and returns its new size then.
    /// Fails with a conflict if another broker has replaced it meanwhile.
    pub(super) async fn rewrite(&self, object: &ObjectRef) -> Result<Option<u64>, RemoteError> {
        let writer = self.objects.writer();
        let (whole, version) = writer.load_whole(self.partition, object.name).await?;
        let thinning = self.thinning.clone();
        let thinned = self.thread.run(move || whole.thinned(&thinning)).await;
        let unreadable = |block| RemoteError::unreadable(self.partition, object.name, block);
        let Some(built) = thinned.map_err(unreadable)? else { return Ok(None) };
        writer.replace(&built, Condition::Unchanged(version)).await?;
        Ok(Some(built.object.bytes))
    }

    /// Whether the object has a named record. Loads only the blocks that may have one.
    pub(super) async fn has_named(&self, object: &ObjectRef) -> Result<bool, RemoteError> {
        let trailer = self.objects.stored_trailer(self.partition, object).await?;
        for entry in &trailer.blocks {
            if !self.thinning.may_touch_block(&trailer, entry) {
                continue;
            }
            if entry.offsets.end <= self.thinning.log_start {
                return Ok(true);
            }
            let block = self.objects.block(&trailer, entry).await?;
            let thinning = self.thinning.clone();
            if self.thread.run(move || block.needs(&thinning)).await {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
