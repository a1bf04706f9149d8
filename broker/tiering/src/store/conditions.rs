//! Tests whether a store honours the conditions of writes. Some stores refuse them, and others
//! ignore them in silence.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};

use bytes::Bytes;
use thalweg_safeguards::MutexExt;

use super::error::{StoreError, StoreErrorKind};
use super::interface::{Condition, ObjectRange, Store};

/// The beginning of the names of the test's objects, which lie at the top of the store.
const TEST_NAME: &str = "test-of-conditional-writes";

/// A negative result holds for so many writes, because passing errors may have caused it.
const WRITES_PER_TEST: u32 = 100;

/// The result of the last test of one store.
#[derive(Debug, Default)]
pub(crate) struct ConditionSupport {
    is_supported: Mutex<Option<bool>>,
    writes: AtomicU32,
    /// Held during a test, so that concurrent writers share it.
    testing: tokio::sync::Mutex<()>,
}

impl ConditionSupport {
    /// Tests the store at the first call, and now and then until it passes.
    pub(crate) async fn get(&self, store: &dyn Store) -> Result<bool, StoreError> {
        if self.writes.fetch_add(1, Ordering::Relaxed).is_multiple_of(WRITES_PER_TEST) {
            return self.renew(store).await;
        }
        self.test_unless(store, |known| known.is_some()).await
    }

    /// Like [`get`](Self::get), but repeats a test that has failed: the store may be newer now.
    pub(crate) async fn renew(&self, store: &dyn Store) -> Result<bool, StoreError> {
        self.test_unless(store, |known| known == Some(true)).await
    }

    async fn test_unless(
        &self,
        store: &dyn Store,
        suffices: fn(Option<bool>) -> bool,
    ) -> Result<bool, StoreError> {
        let known = || *self.is_supported.locked();
        if !suffices(known()) {
            let _testing = self.testing.lock().await;
            if !suffices(known()) {
                // Without the random number, repeated errors are equal.
                let named = |error| StoreError { key: TEST_NAME.to_owned(), ..error };
                let is_supported = test_conditions(store).await.map_err(named)?;
                *self.is_supported.locked() = Some(is_supported);
            }
        }
        Ok(known() == Some(true))
    }
}

/// Whether the store refuses the writes whose conditions do not hold. Writes and deletes an object
/// at the top of the store.
pub async fn test_conditions(store: &dyn Store) -> Result<bool, StoreError> {
    let new_key = || format!("{TEST_NAME}-{:020}", fastrand::u64(..));
    let mut key = new_key();
    let mut result = honours_conditions(store, &key).await;
    let is_refusal =
        |error: &StoreError| !error.is_transient() || error.cause == StoreErrorKind::Failed;
    if result.as_ref().is_err_and(is_refusal) {
        // The conditions are the cause only if the store takes a plain write. That needs another
        // name, because a bucket may forbid replacing objects.
        let may_pass = result.as_ref().is_err_and(StoreError::is_transient);
        drop(store.delete(&key).await);
        key = new_key();
        result = store.put(&key, content(0), Condition::Always).await.map(|_| false);
        if may_pass && result.is_ok() {
            // The store may just have recovered.
            drop(store.delete(&key).await);
            key = new_key();
            result = match honours_conditions(store, &key).await {
                Err(error) if is_refusal(&error) => Ok(false),
                repeated => repeated,
            };
        }
    }
    if result.is_ok() {
        // A store that refuses deletions keeps a few bytes.
        drop(store.delete(&key).await);
    }
    result
}

async fn honours_conditions(store: &dyn Store, key: &str) -> Result<bool, StoreError> {
    let is_written = |step, condition| {
        let written = store.put(key, content(step), condition);
        async {
            match written.await {
                Err(error) if error.cause == StoreErrorKind::Conflict => Ok(false),
                written => written.map(|_| true),
            }
        }
    };
    if !is_written(1, Condition::Absent).await? || is_written(2, Condition::Absent).await? {
        return Ok(false);
    }
    let unchanged = Condition::Unchanged(store.get(key, ObjectRange::All).await?.version);
    Ok(is_written(3, unchanged.clone()).await? && !is_written(4, unchanged).await?)
}

/// Each step has another size, because the clock of a file system may be too coarse to tell them
/// apart.
fn content(step: usize) -> Bytes {
    format!("Thalweg has tested the store. You may delete this object.\n{}", "\n".repeat(step))
        .into()
}
