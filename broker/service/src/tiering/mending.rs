//! Stores the records again that the store has lost, as far as the leader's disk has them.
//!
//! A [suspicion](thalweg_storage::Suspicion) makes the leader run this check. Missing objects whose
//! names are unknown appear as a [hole](thalweg_storage::object::ObjectRef::hole), and the offsets
//! that an object has lost as a [loss mark](thalweg_tiering::loss_mark).
//!
//! | the object | what is stored |
//! |---|---|
//! | is missing or damaged, and the disk has all its records | the same object, under its name |
//! | is missing, and the disk has only its later records | those records, under its name, and a loss mark |
//! | has a damaged block, and also records that the disk lacks | the same object, with that block from the disk |
//! | has a damaged trailer, and also records that the disk lacks | nothing; the suspicion stays |
//! | lacks only records that are lost on the disks, too | nothing |
//! | has no known name, because its list is lost, too | new objects, once the suspicion has its own leader epoch |
//!
//! A late write must not bring erased records back. So each write requires that the object is as it
//! was before the disk was read, and deleted or erased records are left out. The heads stay as they
//! are. Reads no clock and starts no task.

use thalweg_protocol::{Offset, TopicPartition};
use thalweg_storage::object::{BuiltObject, ObjectLimits, ObjectName, ObjectRef, Trailer};
use thalweg_tiering::{
    Chain, Condition, Depth, ObjectRange, Objects, RemoteError, StoreErrorKind, loss_mark,
};

use super::led::Led;
use super::uploads::BuildOrder;

const LOSS_NOTE: &str = "The object with this first offset was lost, and stored again without the offsets of this name.\n";

/// The outcome of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mended {
    /// The store has all records that the disk has below the remote end.
    Wholly { stored_objects: u64 },
    /// Submit `RestartUploads`, and check again.
    AwaitsEpoch { stored_objects: u64 },
}

/// One check of the objects of a partition.
pub struct Mending<'a, B> {
    pub objects: &'a Objects,
    pub led: &'a Led,
    pub limits: ObjectLimits,
    /// For the names of new objects.
    pub random: u64,
    /// Calls [`BuildOrder::rebuild`], which blocks on the disk.
    pub rebuild: B,
}

impl<B: Fn(BuildOrder) -> F, F: Future<Output = Result<BuiltObject, String>>> Mending<'_, B> {
    pub async fn run(&self) -> Result<Mended, String> {
        let head = self.led.head;
        let Some(chain) =
            head.and_then(|head| Chain::of(self.led.partition.topic_partition(), &head))
        else {
            return Ok(Mended::Wholly { stored_objects: 0 });
        };
        let suspicion = head.and_then(|head| head.suspicion);
        let reads_records = suspicion.is_some_and(|it| it.reads_records);
        let depth = if reads_records { Depth::Records } else { Depth::Trailer };
        let mut from = chain.log_start.max(self.led.partition.reader().local_start());
        let mut stored_objects = 0;
        let mut first_error = None;
        while from < chain.last.name.end {
            let oldest = self.objects.oldest(&Chain { log_start: from, ..chain }).await;
            for object in oldest.map_err(|error| error.to_string())?.objects {
                if object.is_hole() && !suspicion.is_some_and(|it| it.has_own_epoch) {
                    return Ok(Mended::AwaitsEpoch { stored_objects });
                }
                match self.objects.verify_repairable(chain.partition, from, &object, depth).await {
                    Ok(()) | Err(RemoteError::Lost { .. }) => {}
                    Err(RemoteError::Store(error)) => return Err(error.to_string()),
                    Err(damage @ RemoteError::Damaged { .. }) => {
                        // The disk may have the only copy of later objects, too.
                        match self.store_again(&chain, &object).await {
                            Ok(stored) => stored_objects += stored,
                            Err(error) => {
                                self.objects.known_damage().note(chain.partition, &damage);
                                first_error = first_error.or(Some(error));
                            }
                        }
                    }
                }
                from = object.name.end;
            }
        }
        first_error.map_or(Ok(Mended::Wholly { stored_objects }), Err)
    }

    /// Applies the table at the top of this file to one object. Returns the number of stored
    /// objects.
    async fn store_again(&self, chain: &Chain, object: &ObjectRef) -> Result<u64, String> {
        let name = object.name;
        let earlier = self.objects.list_before(chain, name.first).await;
        let mut order = BuildOrder {
            leader_epoch: self.led.epoch,
            offsets: name.first..name.end,
            name_epoch: name.epoch,
            name_random: self.random,
            earlier: earlier.map_err(|it| it.to_string())?.since(chain.log_start),
            pending_markers: Vec::new(),
            thinning: self.led.thinning.clone(),
            limits: self.limits,
        };
        let local_start = self.led.partition.reader().local_start();
        match self.objects.stored_trailer(chain.partition, object).await {
            Ok(trailer) if has_records_below(&trailer, chain, local_start) => {
                return self.replace_blocks(&trailer, local_start, order).await;
            }
            Err(RemoteError::Store(error)) => return Err(error.to_string()),
            _ => {}
        }
        let mut condition = Condition::Absent;
        if !object.is_hole() {
            condition = self.current(chain.partition, name).await?;
            // Bytes besides the batches and the trailer show that the original had a key index.
            let indexes_keys = object.batch_bytes + u64::from(object.trailer_bytes) < object.bytes;
            order.limits = ObjectLimits { bytes_max: usize::MAX, indexes_keys, ..self.limits };
            order.name_random = name.random;
            if name.first.max(chain.log_start) < local_start {
                self.check_is_missing(&name.key(chain.partition)).await?;
                let key = loss_mark(name, local_start).key(chain.partition);
                let marked = self.objects.store().put(&key, LOSS_NOTE.into(), Condition::Always);
                marked.await.map_err(|error| error.to_string())?;
            }
        }
        let mut stored = 0;
        while order.offsets.start < name.end {
            let built = (self.rebuild)(order.clone()).await?;
            let end = built.object.name.end;
            if !object.is_hole() && end < name.end {
                return Err(unreadable(end));
            }
            let writer = self.objects.writer();
            writer.replace(&built, condition.clone()).await.map_err(|error| error.to_string())?;
            tracing::warn!(
                key = built.object.name.key(chain.partition),
                "stored a missing or damaged object again"
            );
            order.offsets.start = end;
            order.earlier = built.list;
            stored += 1;
        }
        Ok(stored)
    }

    async fn current(
        &self,
        partition: TopicPartition,
        name: ObjectName,
    ) -> Result<Condition, String> {
        self.objects.writer().current(partition, name).await.map_err(|error| error.to_string())
    }

    /// An object with a damaged trailer may still have the only copy of its first records.
    async fn check_is_missing(&self, key: &str) -> Result<(), String> {
        match self.objects.store().get(key, ObjectRange::Suffix(1)).await {
            Err(error) if error.cause == StoreErrorKind::Missing => Ok(()),
            Err(error) => Err(error.to_string()),
            Ok(content) if content.object_bytes == 0 => Ok(()),
            Ok(_) => Err(format!(
                "/{key} is damaged, and the disk lacks its first records; restore the object from a copy, or move it out of the store"
            )),
        }
    }

    /// Replaces the damaged blocks that have records from `local_start` on. Returns 1 if there were
    /// any.
    async fn replace_blocks(
        &self,
        trailer: &Trailer,
        local_start: Offset,
        order: BuildOrder,
    ) -> Result<u64, String> {
        let limits = ObjectLimits { bytes_max: usize::MAX, indexes_keys: false, ..self.limits };
        let mut stored = 0;
        for entry in trailer.blocks_from(local_start) {
            match self.objects.block(trailer, entry).await {
                Err(RemoteError::Damaged { .. }) => {}
                Err(error) => return Err(error.to_string()),
                Ok(_) => continue,
            }
            let Trailer { partition, object: ObjectRef { name, .. }, .. } = *trailer;
            let condition = self.current(partition, name).await?;
            let offsets = entry.offsets.clone();
            let built = (self.rebuild)(BuildOrder { offsets, limits, ..order.clone() }).await?;
            let length = usize::try_from(built.object.batch_bytes).unwrap_or_default();
            let batches = built.bytes.slice(..length);
            let writer = self.objects.writer();
            let replaced =
                writer.replace_block(partition, name, entry.offsets.clone(), batches, condition);
            replaced.await.map_err(|error| error.to_string())?;
            stored = 1;
        }
        Ok(stored)
    }
}

fn has_records_below(trailer: &Trailer, chain: &Chain, local_start: Offset) -> bool {
    let first = trailer.blocks_from(chain.log_start).iter().find(|entry| !entry.is_lost());
    first.is_some_and(|first| first.offsets.start.max(chain.log_start) < local_start)
}

fn unreadable(offset: Offset) -> String {
    format!("the store lacks offset {offset}, and the disk cannot read it")
}
