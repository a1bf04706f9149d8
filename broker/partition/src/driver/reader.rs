//! Lets a reader wait for changes of several partitions.

use std::sync::Arc;

use tokio::sync::Notify;

use super::partition::Partition;

/// Registers a reader with the waiters of its partitions until it is dropped.
#[derive(Debug)]
pub struct Reader {
    notify: Arc<Notify>,
    partitions: Vec<Arc<Partition>>,
}

impl Reader {
    pub fn new(mut partitions: Vec<Arc<Partition>>) -> Self {
        let notify = Arc::new(Notify::new());
        // Deduplicate, so that an append notifies each request once.
        partitions.sort_unstable_by_key(Arc::as_ptr);
        partitions.dedup_by(|one, other| Arc::ptr_eq(one, other));
        for partition in &partitions {
            partition.waiters().join(&notify);
        }
        Self { notify, partitions }
    }

    /// Waits for the next change of a high watermark or of this broker's role. If there was a change since the last call,
    /// returns at once.
    pub async fn changed(&self) {
        self.notify.notified().await;
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        for partition in &self.partitions {
            partition.waiters().leave(&self.notify);
        }
    }
}
