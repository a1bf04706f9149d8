//! Stores objects, and replaces them.
//!
//! A write that has failed may take effect much later, and would then bring erased records back. So
//! a first write requires that the object is absent, and any other that it is unchanged. A store
//! without conditional writes gets plain writes, and refuses erasure.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::object::{BuiltObject, ObjectName, UnreadableBlock, WholeObject};

use super::error::RemoteError;
use super::loader::{Loader, load_trailer};
use crate::store::{
    Condition, ConditionSupport, ObjectRange, ObjectVersion, Store, StoreError, StoreErrorKind,
    StoreOperation,
};

/// The writing side of [`Objects`](super::Objects).
#[derive(Clone, Debug)]
pub struct ObjectWriter {
    pub(super) loader: Arc<Loader>,
    pub(super) support: Arc<ConditionSupport>,
}

impl ObjectWriter {
    fn store(&self) -> &dyn Store {
        &*self.loader.store
    }

    /// Whether the store honours the conditions of writes. Tests it, unless it has passed already.
    pub async fn has_conditional_writes(&self) -> Result<bool, StoreError> {
        self.support.renew(self.store()).await
    }

    /// Stores a new object and reads its trailer back. After a failure, upload the same object
    /// again, but never once it is committed.
    pub async fn upload(&self, built: &BuiltObject) -> Result<(), RemoteError> {
        let mut condition = Condition::Absent;
        if planted(Defect::UnconditionalUpload) {
            condition = Condition::Always;
        }
        match self.put(built, condition).await {
            // An earlier attempt has taken effect, and the store may have damaged it.
            Err(error) if error.cause == StoreErrorKind::Conflict => {
                let stored = self.store().get(&error.key, ObjectRange::All).await?;
                if stored.bytes != built.bytes {
                    self.put(built, Condition::Unchanged(stored.version)).await?;
                }
            }
            written => written?,
        }
        load_trailer(self.store(), built.partition, &built.object).await.map(drop)
    }

    /// The condition that the object stays as it is now, or stays missing. Take it before reading
    /// what the replacement is made from.
    pub async fn current(
        &self,
        partition: TopicPartition,
        name: ObjectName,
    ) -> Result<Condition, StoreError> {
        match self.store().get(&name.key(partition), ObjectRange::Range(0..0)).await {
            Err(error) if error.cause == StoreErrorKind::Missing => Ok(Condition::Absent),
            found => Ok(Condition::Unchanged(found?.version)),
        }
    }

    /// Stores an object in the place of a missing object, or of another version. After a conflict,
    /// read the object and decide again.
    pub async fn replace(
        &self,
        built: &BuiltObject,
        condition: Condition,
    ) -> Result<(), RemoteError> {
        let written = self.put(built, condition).await;
        self.loader.forget_trailer(built.partition, built.object.name);
        self.loader.forget_names(built.partition);
        written?;
        load_trailer(self.store(), built.partition, &built.object).await.map(drop)
    }

    /// Replaces the damaged block with these `offsets` by the disk's `batches`.
    pub async fn replace_block(
        &self,
        partition: TopicPartition,
        name: ObjectName,
        offsets: Range<Offset>,
        batches: Bytes,
        condition: Condition,
    ) -> Result<(), RemoteError> {
        let (whole, _) = self.load_whole(partition, name).await?;
        let Some(built) = whole.with_block(&offsets, batches) else {
            let problem = "the disk does not have all batches of its damaged block".to_owned();
            return Err(RemoteError::unreadable(
                partition,
                name,
                UnreadableBlock { offsets, problem },
            ));
        };
        self.replace(&built, condition).await
    }

    /// Loads an object for its rewrite. Damage counts only if two reads agree, because a read with
    /// wrong bits must not become the object.
    pub async fn load_whole(
        &self,
        partition: TopicPartition,
        name: ObjectName,
    ) -> Result<(WholeObject, ObjectVersion), RemoteError> {
        let key = name.key(partition);
        let damaged = |problem: &str| RemoteError::Damaged {
            key: key.clone(),
            offsets: name.first..name.end,
            problem: problem.to_owned(),
        };
        let mut earlier = None;
        for _ in 0..2 {
            let content = match self.store().get(&key, ObjectRange::All).await {
                Err(error) if error.cause == StoreErrorKind::Missing => {
                    return Err(damaged("it does not exist"));
                }
                content => content?,
            };
            let is_confirmed =
                earlier.replace(content.bytes.clone()) == Some(content.bytes.clone());
            match WholeObject::decode(content.bytes) {
                Ok(whole)
                    if (whole.trailer().partition, whole.trailer().object.name)
                        != (partition, name) =>
                {
                    return Err(damaged("it has the content of another object"));
                }
                Ok(whole) if is_confirmed || whole.is_intact() => {
                    return Ok((whole, content.version));
                }
                Err(damage) if is_confirmed => return Err(damaged(&damage.to_string())),
                _ => {}
            }
        }
        let detail = "two reads of it differ";
        Err(StoreError::new(StoreOperation::Get, &key, StoreErrorKind::Failed, detail).into())
    }

    async fn put(&self, built: &BuiltObject, condition: Condition) -> Result<(), StoreError> {
        let is_supported = self.support.get(self.store()).await?;
        let condition = if is_supported { condition } else { Condition::Always };
        let key = built.object.name.key(built.partition);
        self.store().put(&key, built.bytes.clone(), condition).await.map(drop)
    }
}
